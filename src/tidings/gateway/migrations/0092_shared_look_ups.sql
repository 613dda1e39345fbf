-- Look-ups that several statements share. PostgreSQL inlines them: it plans each one as a part of the statement that
-- calls it, and computes a column only where that statement uses it (docs/design/foundations.md#sql-without-an-orm).
-- Parameters are qualified with the name of their function, because a column of the same name would silently win.

-- The chances that a notification reaches its user, as one row. `may_have_arrived`: an attempt had an unknown
-- outcome. `may_reach`: the notification was sent, may have arrived, or is still on its way.
create function reach_of(notification uuid, its_status text, its_reason text)
returns table (is_sent_or_waiting boolean, may_have_arrived boolean, may_reach boolean)
language sql stable parallel safe as $$
    select is_sent_or_waiting, may_have_arrived,
        is_sent_or_waiting or reach_of.its_status <> 'bounced' and (
            coalesce(reach_of.its_reason, '') in ('outcome_unknown', 'delivery_limit', 'handler_failed')
            or may_have_arrived
        ) as may_reach
    from (
        select
            reach_of.its_status not in ('failed', 'bounced', 'dead_lettered', 'suppressed', 'expired', 'cancelled')
                as is_sent_or_waiting,
            (
                select true from events e
                where e.notification_id = reach_of.notification and e.reason = 'outcome_unknown' limit 1
            ) is true as may_have_arrived
    ) as known
$$;

-- The replays and repeats of a notification, including the replays and repeats of each of these notifications.
create function repeats_of(original uuid) returns table (id uuid, may_reach boolean)
language sql stable parallel safe as $$
    with recursive repeats as (
        select id, status, reason from notifications where replay_of = repeats_of.original
        union all
        select later.* from repeats cross join lateral (
            select id, status, reason from notifications where replay_of = repeats.id offset 0
        ) as later
    )
    select id, may_reach from repeats cross join reach_of(id, status, reason)
$$;

-- The row of a user among the recipients of a broadcast, if there is one. `revision` is the revision of the broadcast
-- from which the user's notification was created. `of_user` is the `user_id` of a notification, which is not an id
-- after an erasure. The comparisons only fit the primary key (0035_recipients_by_key.sql).
create function recipient_in(broadcast uuid, of_user text)
returns table (round integer, revision bigint, details jsonb, shared_address uuid, holder_notification uuid)
language sql stable parallel safe as $$
    select r.round,
        case when r.round is not null then 1 + (
            select count(*) from broadcast_revisions
            where broadcast_id = recipient_in.broadcast and last_round < r.round
        ) end as revision,
        r.details, r.shared_address, r.holder_notification
    from (select case when length(recipient_in.of_user) = 36 then recipient_in.of_user end::uuid as user_id) as wanted
    join broadcast_recipients r on r.user_id = wanted.user_id
        and (r.user_id, r.broadcast_id) >= (wanted.user_id, recipient_in.broadcast)
        and (r.user_id, r.broadcast_id) <= (wanted.user_id, recipient_in.broadcast)
$$;

-- Describes a notification with which a broadcast may reach a user, under any of the user's ids. The result is one
-- row, with null if there is none. Notifications up to `original` count only if they are sent or waiting, because the
-- caller accepts their unknown outcomes.
create function other_notification_in(broadcast uuid, of_user text, original uuid)
returns table (description text)
language sql stable as $$
    select min(coalesce(
        (
            select format('the notification %s (%s)', id, status)
            from notifications cross join reach_of(id, status, reason)
            where user_id = each_user_id
                and coalesce(
                    broadcast_id, retried_in, case when replay_of is not null then broadcast_of(id) end
                ) = other_notification_in.broadcast
                and may_reach and (id > other_notification_in.original or is_sent_or_waiting)
            limit 1
        ),
        (
            select 'a notification left to send' from broadcast_recipients
            where user_id = each_user_id::uuid
                and broadcast_id is not distinct from other_notification_in.broadcast
                and due_at is not null
        )
    ))
    from unnest(other_notification_in.of_user || other_user_ids(other_notification_in.of_user))
        as each_user_id
$$;

-- The notifications that a digest includes. If a digest is sent again, they still point to the original, so the ids
-- that its message lists count too. The user must also match, because that list can be edited in a dead letter.
-- Without `offset 0`, PostgreSQL may search the user's history or the events of all digests.
create function included_in(digest uuid, its_message jsonb, of_user text) returns setof notifications
language sql stable parallel safe as $$
    select e.* from (
        select id from notifications where digest_id = included_in.digest
        union
        select (listed #>> '{}')::uuid from jsonb_path_query(
            included_in.its_message,
            '$.variables.events[*].id ? (@ like_regex "^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$")'
        ) as listed
    ) as included (event_id)
    cross join lateral (select * from notifications where id = event_id offset 0) as e
    where e.digest_id is not null and e.user_id = included_in.of_user
$$;

-- This trigger wrote to `earlier_release` every minute, and neither release 1.1 nor this one reads that table.
drop trigger earlier_release_is_noted on callback_deliveries;
drop function note_earlier_release();
