-- A broadcast reads `person` from the user service when it creates a notification, so its list keeps no copy.
drop index broadcast_recipients_personal;
drop function make_due_again, recipient_in;
alter table broadcast_recipients drop column details;

-- PostgreSQL has no statistics about a new broadcast. With `broadcast_id =`, it could read all recipients of the
-- broadcast for each notification that a pause cancels. These comparisons mean the same, and only fit the primary key.
create function make_due_again(notification uuid, recipient uuid, of_broadcast uuid) returns boolean
language plpgsql set search_path from current set plan_cache_mode = force_custom_plan as $$
begin
    update broadcast_recipients r
    set due_at = b.started_at, cancelled_by_pause = notification
    from broadcasts b
    where r.user_id = recipient
        and (r.user_id, r.broadcast_id) >= (recipient, of_broadcast)
        and (r.user_id, r.broadcast_id) <= (recipient, of_broadcast)
        and b.id = of_broadcast and r.round < b.round and r.due_at is null;
    return found;
end
$$;

create or replace function leave_broadcast() returns trigger language plpgsql set search_path from current as $$
begin
    if make_due_again(new.id, new.user_id::uuid, new.broadcast_id) then
        insert into broadcast_changes values (old.broadcast_id, 'created', '', -1), (old.broadcast_id, 'pending', '', 1);
        new.retried_in := old.broadcast_id;
        new.broadcast_id := null;
    end if;
    return new;
end
$$;

-- The row of a user among the recipients of a broadcast, if there is one. `revision` is the revision of the broadcast
-- from which the user's notification was created. `of_user` is the `user_id` of a notification, which is not an id
-- after an erasure. The comparisons only fit the primary key.
create function recipient_in(broadcast uuid, of_user text)
returns table (round integer, revision bigint, shared_address uuid, holder_notification uuid)
language sql stable parallel safe as $$
    select r.round,
        case when r.round is not null then 1 + (
            select count(*) from broadcast_revisions
            where broadcast_id = recipient_in.broadcast and last_round < r.round
        ) end as revision,
        r.shared_address, r.holder_notification
    from (select case when length(recipient_in.of_user) = 36 then recipient_in.of_user end::uuid as user_id) as wanted
    join broadcast_recipients r on r.user_id = wanted.user_id
        and (r.user_id, r.broadcast_id) >= (wanted.user_id, recipient_in.broadcast)
        and (r.user_id, r.broadcast_id) <= (wanted.user_id, recipient_in.broadcast)
$$;
