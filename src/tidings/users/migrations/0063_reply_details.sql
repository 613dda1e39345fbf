-- The URLs of a reply's pictures, and the keyword that was applied. Both are null if there are none.
alter table replies add column media text[], add column treated_as text;

create or replace function empty_reply() returns trigger language plpgsql as $$
begin
    new.digest := null;
    new.phone := null;
    new."to" := null;
    new.text := null;
    new.media := null;
    new.treated_as := null;
    new.user_id := null;
    new.pending := true;
    return new;
end
$$;
