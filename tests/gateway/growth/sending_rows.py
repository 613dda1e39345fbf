"""Numbered rows for the plans of broadcasts, digests and dead letters.

The last digit of its number decides the kind of a notification. Each has an event and a recipient's row.
"""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from uuid import UUID

from gateway.growth.plans import Sent, Watched
from support.migrated import create_migrated_database
from support.servers import drop_database, open_schema, provision
from tidings.kit.postgres.database import Connection, Database

SENT = 0
QUEUED = 1
REFUSED = 2
FAILED = 3
"""The notifications up to this kind belong to a broadcast."""
REPEAT = 4
"""A failed repeat of the previous notification. Its recipient shares the address of `SENT`."""
IN_INBOX = 5
"""From this kind on, the recipients are due, and the notifications go to the user with this number."""
HELD = 6
DIGEST = 7
DIGESTED = 8
DEAD = 9

OWNER = UUID("01990000-0000-7000-8000-00000000000a")
ANALYSE = "analyze notifications, events, broadcasts, broadcast_recipients, dead_letters, merges"
_PREFIX = "01990000-0000-7000-8001-"


@asynccontextmanager
async def new_database(admin_url: str) -> AsyncIterator[Watched]:
    """An empty database without statistics. It has one connection, which keeps its plans."""
    url = await create_migrated_database(admin_url)
    async with open_schema(await provision(url, "gateway"), "gateway", pool_size=1) as database:
        yield Watched(database)
    await drop_database(admin_url, url)


async def statements_of(watched: Watched) -> list[Sent]:
    """The statements since the last call."""
    await asyncio.sleep(0)  # asyncpg reports a statement in the next turn of the loop
    return watched.forget()


def id_of(number: int) -> UUID:
    """The id of the notification, the user and the address with this number."""
    return UUID(f"{_PREFIX}{number:012}")


async def add_rows(target: Database | Connection, broadcast_id: UUID, numbers: range) -> None:
    """Add the rows with these numbers, and their broadcast if it is new."""
    await target.execute(_BROADCAST, broadcast_id)
    await target.execute(_ROWS, broadcast_id, list(numbers))


def _id_sql(number: str) -> str:
    return f"('{_PREFIX}' || lpad(({number})::text, 12, '0'))::uuid"


_BROADCAST = f"""
insert into broadcasts (id, owner, sandbox, key, fingerprint, request, message, status, starts_at, created_at,
    started_at, updated_at, first_notification, last_watched, round, replacing_at)
values ($1, '{OWNER}', false, $1::uuid::text, '',
    '{{"audience": "everyone", "notification": {{"channel": "email", "template_id": "news"}}}}',
    '{{"schema": 1}}', 'running', now(), now(), now(), now(), '{id_of(SENT)}', '{id_of(FAILED)}', 1, now())
on conflict do nothing
"""  # noqa: S608 - constants of ours
_ROWS = f"""
with numbered as (
    select n, n % 10 as kind, {_id_sql("n")} as id, {_id_sql("nullif(n, 0) - 1")} as previous,
        case when n % 10 = {HELD} then now() + (n - {HELD}) * interval '1 hour' end as send_at
    from unnest($2::integer[]) as n
), its_events as (
    insert into events (notification_id, attempt, status, at) select id, 1, 'sent', now() from numbered
), its_recipients as (
    insert into broadcast_recipients (user_id, broadcast_id, address, due_at, round, skipped, shared_address)
    select id, $1, case when kind <> {REPEAT} then id end, case when kind > {REPEAT} then now() end,
        case when kind < {REPEAT} then 0 end, case when kind = {REPEAT} then 'same_address' end,
        case when kind = {REPEAT} then {_id_sql("n - kind")} end
    from numbered
), its_merges as (
    insert into merges select n, id, {_id_sql("n - kind")}, now() from numbered where kind = {DEAD}
)
insert into notifications (id, owner, request_id, channel, user_id, template_id, status, reason, message,
    headers, accepted_at, updated_at, broadcast_id, replay_of, group_id, digest_key, send_at, dispatch_at,
    digest_id)
select id, '{OWNER}', case when kind = {DIGEST} then 'digest-' || n else $1::uuid::text end,
    case when kind = {IN_INBOX} then 'inbox' else 'email' end,
    case when kind < {IN_INBOX} then id else {_id_sql(f"n - kind + {IN_INBOX}")} end, 'news',
    case when kind = {QUEUED} then 'queued' when kind in ({REFUSED}, {FAILED}, {REPEAT}) then 'failed'
        when kind = {HELD} then 'scheduled' when kind = {DIGESTED} then 'suppressed'
        when kind = {DEAD} then 'dead_lettered' else 'sent' end,
    case when kind = {REFUSED} then 'recipient_refused' when kind = {DIGESTED} then 'digested'
        when kind in ({FAILED}, {REPEAT}, {DEAD}) then 'attempts_exhausted' end,
    jsonb_build_object(
        'schema', 1, 'notification_id', id, 'request_id', n::text, 'channel', 'email', 'user_id', id,
        'template_id', 'news', 'template_version', 1, 'variables', '{{}}'::jsonb, 'locale', null,
        'priority', case when kind <= {REPEAT} then 'bulk' else 'normal' end, 'metadata', '{{}}'::jsonb,
        'accepted_at', now(), 'expires_at', null, 'email', null, 'sandbox', false
    ),
    '{{}}', now(), now(), case when kind <= {FAILED} then $1 end, case when kind = {REPEAT} then previous end,
    case when kind in ({IN_INBOX}, {HELD}) then '{id_of(IN_INBOX)}'::uuid end,
    case when kind = {HELD} then ('news/' || n)::bytea end, send_at, send_at,
    case when kind = {DIGESTED} then previous end
from numbered
"""  # noqa: S608 - the same
ADD_DEAD_LETTERS = """
insert into dead_letters (id, fingerprint, notification_id, queue, reason, detail, body, headers, recorded_at,
    channel, user_id, template_id, last_provider)
select id, uuid_send(id), id,
    case message ->> 'priority' when 'bulk' then 'email.bulk' else 'email.queue' end,
    reason, '', '', '{}', now(), channel, user_id, template_id, 'smtp'
from notifications where reason = 'attempts_exhausted'
"""
