-- Repeats and replays follow their broadcast (broadcasts/corrections/repeating.py). `retried_in` is the broadcast in
-- which a retry, a repeat or a pause has replaced the notification.

-- The broadcast that a notification comes from, directly or through repeats. Earlier releases do not set `retried_in`
-- after a pause, so the email or the recipient names the broadcast then. PostgreSQL must not keep a plan for a small
-- table, which would later read all rows.
create function broadcast_of(notification uuid) returns uuid language plpgsql stable strict
set search_path from current set enable_seqscan = off as $$
begin
    return coalesce(
        broadcast_id, retried_in, broadcast_of(replay_of),
        (whole_message(message, shared_part, id, user_id) #>> '{email,broadcast_id}')::uuid,
        (select r.broadcast_id from broadcast_recipients r where cancelled_by_pause = notification)
    ) from notifications where id = notification and message ->> 'priority' = 'bulk';
end
$$;

create or replace function leave_broadcast() returns trigger language plpgsql set search_path from current as $$
begin
    if make_due_again(new.id, new.user_id::uuid, new.broadcast_id, new.message #> '{variables,person}') then
        insert into broadcast_changes values (old.broadcast_id, 'created', '', -1), (old.broadcast_id, 'pending', '', 1);
        new.retried_in := old.broadcast_id;
        new.broadcast_id := null;
    end if;
    return new;
end
$$;
