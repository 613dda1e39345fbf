-- Indexes that came after the first release: see kit/postgres/indexes.py.

-- Many notifications may match each of two filters, but none both. With these indexes, such a search reads no rows.
-- They leave out notifications that were just accepted, so that accepting does not become slower.
create index notifications_by_channel_and_status on notifications (channel, status, id)
    where status not in ('accepted', 'queued');
create index notifications_by_template_and_status on notifications (template_id, channel, status, id)
    where status not in ('accepted', 'queued');
create index notifications_by_user_and_status on notifications (user_id, channel, status, id, template_id)
    where status not in ('accepted', 'queued');
create index notifications_by_reason_and_rest on notifications (reason, id, channel, status, template_id, user_id)
    where reason is not null;
create index notifications_of_tests_by_status on notifications (channel, status, id)
    where (message ->> 'sandbox')::boolean;

-- Ids of people that are not stored as we write them: an erasure finds them (retention/erasures.py).
create index notifications_by_odd_user on notifications
    (right(regexp_replace(lower(user_id), '[^0-9a-f]', '', 'g'), 32))
    where (user_id <> lower(user_id) or user_id not like '________-____-____-____-____________')
        and user_id <> 'erased';
create index dead_letters_by_odd_user on dead_letters
    (right(regexp_replace(lower(user_id), '[^0-9a-f]', '', 'g'), 32))
    where (user_id <> lower(user_id) or user_id not like '________-____-____-____-____________')
        and user_id <> 'erased';
create index schedules_by_odd_user on schedules
    (right(regexp_replace(lower((notification ->> 'user_id')), '[^0-9a-f]', '', 'g'), 32))
    where ((notification ->> 'user_id') <> lower((notification ->> 'user_id'))
            or (notification ->> 'user_id') not like '________-____-____-____-____________')
        and (notification ->> 'user_id') <> 'erased';

-- Lists whose filters may fit little.
create index callback_deliveries_by_status on callback_deliveries (endpoint_id, status, id);
create index audit_log_by_subject on audit_log (subject, id);
create index audit_log_by_correlation on audit_log (correlation_id, id);
create index dead_letters_by_provider on dead_letters (last_provider, id);
create index dead_letters_by_reason_and_channel on dead_letters (reason, channel, id);

-- The schedules of a template: its page in the console shows the newest ones.
create index schedules_by_template on schedules (coalesce(notification ->> 'template_id', 'inline-content'), id);

-- The schedules that can still send: they keep their category, sender and template from being deleted.
create index schedules_ongoing on schedules (owner) where status <> 'ended';

-- What is on hold or being retried, the oldest of each reason first: each reading of the metrics asks for it.
create index notifications_held on notifications (reason, id) where status in ('parked', 'retrying');

-- The notifications of a broadcast by outcome.
create index notifications_by_broadcast on notifications (broadcast_id, status, id) where broadcast_id is not null;
-- Recipients whose notification a pause has cancelled.
create index broadcast_recipients_cancelled on broadcast_recipients (cancelled_by_pause)
    where cancelled_by_pause is not null;
-- Users who are skipped because another recipient holds their address.
create index broadcast_recipients_sharing on broadcast_recipients (broadcast_id, shared_address)
    where shared_address is not null;
create index callback_deliveries_of_replies on callback_deliveries (event_id) where type = 'reply.received';
-- The erasure of a user whose destination was removed.
create index callback_deliveries_of_destinations
    on callback_deliveries (substring(encode(body, 'escape') from '"user_id":"([^"]*)"'))
    where type = 'destination.removed';

-- Searches by topic and by digest, and the erasure of an actor. Other notifications have no entries here.
create index notifications_by_topic on notifications (topic, id) where topic is not null;
create index notifications_by_digest on notifications (digest_id, id) where digest_id is not null;
create index notifications_by_actor on notifications (actor_id, id) where actor_id is not null;

-- Notifications that wait for a digest: the next that are due, and all of one digest.
create index notifications_of_due_digests on notifications (send_at, digest_key)
    where digest_key is not null and status = 'scheduled' and dispatch_at = send_at;
create index notifications_by_digest_key on notifications (digest_key, send_at, id)
    where digest_key is not null and status = 'scheduled' and dispatch_at = send_at;

-- Repeats that do not count in a broadcast. A pause, a stop or a correction of their broadcast cancels them.
create index notifications_repeated on notifications (request_id) where replay_of is not null and broadcast_id is null;

-- Notifications that changed after the week of their id, which begins with its milliseconds. They outlive that
-- week, and retention finds them without reading it. 1 January 2001 was a Monday.
create index notifications_changed_late on notifications (updated_at)
    where date_bin('7 days', updated_at, '2001-01-01 00:00+00')
        > to_timestamp(('x' || translate(left(id::text, 13), '-', ''))::bit(48)::bigint / 1000);

-- Notifications that the broker should have, by the time at which a worker should get them (dispatch/overdue_store.py).
create index notifications_expected on notifications (greatest(updated_at, expected_at))
    where status in ('queued', 'retrying', 'parked') and dispatch_at is null;

-- The notifications that a request with a `replace_key` may replace, and searches by that key.
create index notifications_by_replace_key on notifications (replace_key, user_id) where replace_key is not null;
