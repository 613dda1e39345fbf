-- A copy of the user service's list of merges. `is_due`: the merged user may have messages to move.
create table merges (
    number bigint primary key,
    user_id uuid not null unique,
    merged_into uuid not null,
    is_due boolean not null default true
);
create index merges_due on merges (number) where is_due;
create index merges_by_remaining_user on merges (merged_into);

-- A worker that read a contact before the merge can store its message afterwards. It has locked the inbox by
-- now, so either this function sees the merge, or the first move waits for the message.
create function note_late_messages() returns trigger language plpgsql set search_path from current as $$
begin
    update merges set is_due = true where user_id = any(array(select user_id from added)) and not is_due;
    return null;
end
$$;
create trigger note_late_messages after insert on items referencing new table as added
    for each statement execute function note_late_messages();
