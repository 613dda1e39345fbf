-- Whether the remaining user was a guest, and got the merged user's external id. A repeated request then names one row twice.
alter table merges add gave_external_id boolean not null default false;

-- Replies from a merged user's phone number stay, and so do those from an unconfirmed one.
create or replace function erase_replies() returns trigger language plpgsql set search_path from current as $$
begin
    if new.merged_into is null then
        update replies set deleted_at = now()
        where user_id = old.id or phone = old.phone and coalesce(old.confirmations ? old.phone, true);
    end if;
    return null;
end
$$;

-- Schedules and digests keep the id of a merged user, and use the times of the remaining one.
create or replace function note_move() returns trigger language plpgsql set search_path from current set enable_seqscan = off as $$
declare
    ids uuid[] := new.id || array(select id from users where merged_into = new.id);
begin
    -- Held until the commit, which comes next, so that no number appears below one that is there.
    perform pg_advisory_xact_lock(hashtext(current_schema || '.moves'));
    delete from moves where user_id = any(ids);
    insert into moves (user_id) select unnest(ids);
    return null;
end
$$;
create constraint trigger note_merge after update of merged_into on users deferrable initially deferred
    for each row when (old.merged_into is distinct from new.merged_into) execute function note_move();
