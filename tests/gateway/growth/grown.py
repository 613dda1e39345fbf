"""Fills the gateway's tables with SQL, as after years of use."""

from datetime import timedelta
from uuid import UUID

import asyncpg

from tidings.gateway.upkeep.retention.partitions import Week
from tidings.kit.ids import now

BUSY_PERSON = UUID("01990000-0000-7000-8000-00000000beef")
"""The recipient of a tenth of all notifications."""
BUSY_SCHEDULE = UUID("01990000-0000-7000-8000-00000000cafe")
"""The schedule that has created a twentieth of them."""
BUSY_BROADCAST = UUID("01990000-0000-7000-8000-00000000cab1")
"""A stopped broadcast that has created a twentieth of them, and has as many recipients without one."""
ENDPOINT = UUID("01990000-0000-7000-8000-00000000f00d")
"""An endpoint that accepts nearly all of its callbacks."""
DEAD_ENDPOINT = UUID("01990000-0000-7000-8000-00000000dead")
"""An endpoint that accepts none."""


async def fill(
    connection: asyncpg.Connection,
    notifications: int,
    *,
    weeks: int,
    lately: int = 0,
    a_dead_letter_in: int = 10,
) -> None:
    """Insert that many notifications from the last `weeks`, with everything about them, into empty tables.

    The current week is not included; `lately` adds notifications of the last seven days.

    No push notification was ever delivered or bounced, and most templates were never sent by push. So there
    are pairs of filters that each match many notifications, but none together.
    """
    tables = (("notifications", _NOTIFICATIONS, [a_dead_letter_in]), ("events", _EVENTS, []))
    this_week = Week.of(now())
    for number in range(weeks):
        week = Week(this_week.monday - timedelta(weeks=weeks - number))
        numbers = number * notifications // weeks, (number + 1) * notifications // weeks - 1
        for table, rows, more in tables:
            part = f"{table}_{week.suffix}"
            # The partition is filled before it is attached, because its indexes are then built in one step.
            await connection.execute(f"create table {part} (like {table} including defaults)")
            await connection.execute(f"insert into {part} {rows}", week.monday, *numbers, *more)
            bounds = f"from ('{week.first}') to ('{week.end}')"
            await connection.execute(f"alter table {table} attach partition {part} for values {bounds}")
    if lately:
        since = now() - timedelta(days=7)
        for table, rows, more in tables:
            numbers = notifications, notifications + lately - 1
            await connection.execute(f"insert into {table} {rows}", since, *numbers, *more)
    for statement in _WHAT_GOES_WITH_THEM.split(";"):
        await connection.execute(statement)


_NUMBERED = """
(
    select n, at, (
        lpad(to_hex(floor(extract(epoch from at) * 1000)::bigint), 12, '0') || '7'
        || lpad(to_hex(n % 4096), 3, '0') || '8' || left(md5(n::text), 15)
    )::uuid as id
    from (
        select n, $1::timestamptz + (n - $2::bigint) * interval '7 days' / ($3::bigint - $2 + 1) as at
        from generate_series($2::bigint, $3::bigint) n
    ) as times
) as numbered
"""
_NOTIFICATIONS = f"""
    (id, owner, request_id, channel, user_id, template_id, status, reason, message, headers, accepted_at,
     queued_at, updated_at, schedule_id, broadcast_id)
select id, '01a00000-0000-7000-8000-000000000000', 'grown-' || n, channel, user_id, template_id, status,
    reason,
    jsonb_build_object(
        'schema', 1, 'notification_id', id, 'request_id', 'grown-' || n, 'channel', channel,
        'user_id', user_id, 'template_id', template_id, 'template_version', 1,
        'variables', jsonb_build_object('name', 'Ada Lovelace', 'order', n), 'locale', null,
        'priority', 'normal', 'metadata', '{{}}'::jsonb, 'accepted_at', at, 'expires_at', null, 'email', null,
        'sandbox', n % 100 = 99
    ),
    '{{}}', at, at, at, case when n % 20 = 11 then '{BUSY_SCHEDULE}'::uuid end,
    case when n % 20 = 12 then '{BUSY_BROADCAST}'::uuid end
from {_NUMBERED}
cross join lateral (
    select case when n % 5 = 0 then 'push' else 'email' end as channel,
        case when n % 10 = 7 then '{BUSY_PERSON}'
            else '01990000-0000-7000-8000-' || lpad(to_hex(n % 50000), 12, '0') end as user_id,
        'template-' || case when n % 2 = 0 then 0 else n % 40 end as template_id,
        case when n % 5 = 0 then 'sent' when n % $4::bigint = 3 then 'dead_lettered'
            when n % 50 = 1 then 'bounced' when n % 50 = 2 then 'suppressed' else 'delivered' end as status,
        case when n % 5 = 0 then null when n % $4::bigint = 3 then 'attempts_exhausted'
            when n % 50 = 1 then 'hard_bounce' when n % 50 = 2 then 'address_suppressed' end as reason
) as chosen
"""  # noqa: S608 - constants of ours
_EVENTS = f"""
    (notification_id, attempt, status, at, provider, provider_ref, detail)
select id, 1, 'sent', at, case when n % 5 = 0 then 'fcm' when n % 100 = 3 then 'ses' else 'smtp' end,
    'ref-' || n, '250 queued'
from {_NUMBERED}
"""  # noqa: S608 - the same
_WHAT_GOES_WITH_THEM = f"""
insert into outcomes
select date_trunc('hour', accepted_at, 'UTC'), (message ->> 'sandbox')::boolean, channel, template_id,
    case channel when 'push' then 'fcm' else 'smtp' end, status, count(*)
from notifications group by 1, 2, 3, 4, 5, 6;

insert into outcome_totals
select hour, sandbox, channel, provider, status, sum(count) from outcomes group by 1, 2, 3, 4, 5;

insert into dead_letters (id, fingerprint, notification_id, queue, reason, detail, cause, body, headers,
    recorded_at, channel, user_id, template_id)
select id, sha256(id::text::bytea), id, 'email.queue', reason, '550 no', 'no ' || left(request_id, 7),
    convert_to(message::text, 'UTF8'), '{{}}', accepted_at, channel, user_id, template_id
from notifications where status = 'dead_lettered';

insert into callback_endpoints (id, owner, url, events, channels, status, secret, created_at, updated_at)
select id, '01a00000-0000-7000-8000-000000000000', 'https://example.com', '{{*}}', '{{}}', 'active', 's',
    now(), now()
from unnest('{{{ENDPOINT}, {DEAD_ENDPOINT}}}'::uuid[]) as id;

insert into callback_deliveries (id, endpoint_id, event_id, type, notification_id, body, status, attempts,
    created_at)
select id, endpoint_id, id, 'notification.sent', id, '{{"data": {{}}}}',
    case when endpoint_id = '{ENDPOINT}' and request_id not like '%77' then 'delivered' else 'failed' end, 1,
    accepted_at
from notifications cross join lateral (
    select case when request_id like '%7' then '{DEAD_ENDPOINT}'::uuid else '{ENDPOINT}' end as endpoint_id
) as its
where request_id ~ '[3579]$';

insert into schedules (id, owner, sandbox, name, rrule, start_at_local, notification, status, zone,
    next_local, next_at, due_at, created_at, updated_at)
select id, owner, false, null, 'FREQ=DAILY', accepted_at at time zone 'UTC',
    jsonb_build_object('user_id', user_id, 'template_id', template_id, 'channel', channel),
    case when request_id like '%1' then 'ended' else 'active' end, 'UTC', null, null,
    case when request_id not like '%1' then now() + interval '1 day' end, accepted_at, accepted_at
from notifications where request_id like '%07' or request_id like '%51';

insert into broadcasts (id, owner, sandbox, key, fingerprint, request, message, status, starts_at, created_at,
    started_at, updated_at, first_notification, last_watched)
select broadcast_id, owner, false, 'busy', '',
    jsonb_build_object(
        'request_id', 'busy', 'audience', 'everyone',
        'notification', jsonb_build_object('channel', 'email', 'template_id', 'template-0')
    ),
    '{{}}', 'stopped', now(), now(), now(), now(),
    (array_agg(id order by id))[1], (array_agg(id order by id))[500]
from notifications where broadcast_id is not null group by broadcast_id, owner;

insert into broadcast_recipients (user_id, broadcast_id, address, due_at, skipped)
select gen_random_uuid(), broadcast_id, gen_random_uuid(), case when request_id like '%12' then now() end,
    case when request_id like '%32' then 'no_address' end
from notifications where broadcast_id is not null;

insert into idempotency_keys (owner, key, fingerprint, notification_id, accepted_at, request_id, expires_at)
select owner, request_id, '', id, accepted_at, request_id, now() + interval '1 day'
from notifications where request_id like '%5';

insert into dedupe_keys (owner, key, user_id, notification_id, expires_at)
select owner, request_id, user_id, id, now() + interval '1 day' from notifications where request_id like '%5';

insert into kept_answers (owner, key, fingerprint, claim, leased_until, expires_at)
select owner, request_id, '', id, now(), now() + interval '1 day'
from notifications where request_id like '%5';

insert into attachments (id, notification_id, filename, content_type, content)
select id, id, 'a.txt', 'text/plain', 'a' from notifications where request_id like '%5';

insert into audit_log (id, at, actor, action, subject, detail)
select id, accepted_at, case when request_id like '%5' then owner else 'tidings' end,
    case when request_id like '%5' then 'api_key.created' else 'dead_letter.replayed' end, id, '{{}}'
from notifications where request_id ~ '[56]$'
"""  # noqa: S608 - the same
