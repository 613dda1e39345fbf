"""Fills an installation with a month of a shop's notifications, their people and their broadcasts."""

import asyncio
from uuid import uuid4

import asyncpg
import msgspec
from engines import Engines
from gateway_rows import in_parts, numbered, open_pool, without_indexes

from support.polling import eventually
from support.stack import Stack
from tidings.client.sdk import Tidings
from tidings.contracts.audiences import NewAudience
from tidings.contracts.broadcasts import NewBroadcast
from tidings.contracts.senders import NewSender
from tidings.contracts.templates import NewTemplate
from tidings.contracts.users import NewCategory, NewUser

DAYS = 30
BROADCASTS = 12
CATEGORIES = ("order", "payment", "account", "review", "offer", "delivery")
TEMPLATES = [
    f"{one}-{end}" for end in ("created", "changed", "reminder", "closed", "late") for one in CATEGORIES
]
"""The most used templates come first."""
SENDERS = ("shop", "billing", "news")


async def add_content(stack: Stack) -> None:
    """Create templates, categories, senders and broadcasts through the API. A broadcast sends one email."""
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        for name in CATEGORIES:
            await tidings.categories.put(name, NewCategory(name=name.capitalize()))
        for name in SENDERS:
            await tidings.senders.put(
                name, NewSender(name=name.capitalize(), address=f"{name}@tidings.example")
            )
        for name in (*TEMPLATES, "newsletter"):
            content = {"en": {"email": {"subject": "Your order", "html": "<p>Hello</p>"}}}
            await tidings.authoring.create(
                msgspec.convert({"id": name, "category": "marketing", "content": content}, NewTemplate)
            )
        await tidings.audiences.put("readers", NewAudience(name="Readers"))
        await tidings.users.import_many([NewUser(email="reader@example.com")], audience="readers")
        for number in range(1, BROADCASTS + 1):
            fields = {"request_id": str(uuid4()), "name": f"Newsletter {number}", "audience": "readers"}
            fields["notification"] = {"channel": "email", "template_id": "newsletter"}
            await tidings.broadcasts.send(msgspec.convert(fields, NewBroadcast))

        async def are_finished() -> bool:
            return all([one.finished_at async for one in tidings.broadcasts.find()])

        await eventually(are_finished)


async def fill(engines: Engines, *, rows: int, users: int) -> None:
    """Add the notifications, while Tidings is stopped. Most are in one partition, which is slowest."""
    tables = ("gateway.notifications", "gateway.events", "gateway.broadcast_recipients", "users.users")
    async with open_pool(engines.database) as pool, without_indexes(pool, *tables):
        await pool.execute(_PLANNED)
        await pool.execute(_PEOPLE, users)
        await in_parts(pool, _PLAN, rows=rows)
        await pool.execute(_COUNT)
        await asyncio.gather(*map(pool.execute, (_NOTIFICATIONS, _EVENTS, _RECIPIENTS)))
        await pool.execute(_DEAD_LETTERS)
        await pool.execute("drop table planned, shoppers")


async def wait_for_counts(pool: asyncpg.Pool) -> None:
    """Wait until the gateway has added up all changes, and clean its tables as PostgreSQL would."""
    for table in ("outcome_changes", "result_changes", "broadcast_changes"):
        while await pool.fetchval(f"select exists (select from {table})"):  # noqa: ASYNC110, S608 - no signal
            await asyncio.sleep(1)
        await pool.execute(f"vacuum full analyze {table}")
    await pool.execute("vacuum analyze outcomes, outcome_totals, results, dead_letters")


def _pick(names: tuple[str, ...] | list[str], place: str) -> str:
    return f"('{{{','.join(names)}}}'::text[])[1 + ({place})::integer % {len(names)}]"


_FIRST = ("Amara", "Ben", "Chiara", "Diego", "Elif", "Farid", "Grace", "Hana", "João", "Léa", "Mei")
_LAST = ("Okafor", "Schneider", "Rossi", "Haddad", "Kim", "Novák", "Solberg", "Mensah", "Tanaka", "Sharma")
_MAILBOXES = (*["gmail"] * 8, *["other"] * 4, *["microsoft"] * 3, "yahoo", "apple", "gmx", "proton")
_COUNTRIES = ("GB", "GB", "GB", "DE", "DE", "FR", "US")
# The gateway's own triggers count the rows of `planned`, which are short and have no indexes.
_PLANNED = """
create unlogged table shoppers (number bigint, id uuid, email text, phone text, mailbox text, country text);
create unlogged table planned (like notifications including defaults, n bigint, address text, outcome text);
create trigger outcomes after update on planned
    referencing old table as old_rows new table as new_rows execute function count_outcomes();
create trigger results after update on planned
    referencing old table as old_rows new table as new_rows execute function count_results();
"""
_PEOPLE = f"""
with added as (
    insert into shoppers
    select n, md5(n::text)::uuid, 'shopper' || n || '@' || mailbox || '.example',
        '+4474' || lpad((n * 7919 % 100000000)::text, 8, '0'), mailbox, {_pick(_COUNTRIES, "n")}
    from generate_series(0, $1::bigint - 1) n, lateral (select {_pick(_MAILBOXES, "n")} as mailbox) its
    returning *
)
insert into users.users (id, external_id, name, email, phone, created_at)
select id, 'shopper-' || number, {_pick(_FIRST, "number")} || ' ' || {_pick(_LAST, "number")}, email, phone,
    now() - interval '{DAYS} days' - number * interval '1 minute'
from added
"""  # noqa: S608 - constants of ours
# Broadcasts are 30% of all. One template bounces more than others. Yahoo has rejected many for 3 days.
_PLAN = f"""
with drawn as materialized (
    select *, random() as luck, random() as reaction, random() as way,
        {_pick(TEMPLATES, f"floor({len(TEMPLATES)} * random() ^ 3)")} as template,
        case when n * {BROADCASTS} * 10 / $4::bigint % 10 < 3
            then n * {BROADCASTS} / $4::bigint end as broadcast
    from {numbered(DAYS)}
), chosen as (
    select drawn.*, shoppers.id as user_id, email, phone, mailbox, country,
        (array(select id from broadcasts order by id))[broadcast + 1] as broadcast_id,
        case when broadcast is not null or way < 0.55 then 'email'
            when way < 0.75 then 'inbox' when way < 0.9 then 'push' else 'sms' end as channel
    from drawn join shoppers on number = n % (select count(*) from shoppers)
), ended as (
    select *, case when luck < 0.002 then 'dead_lettered' when luck < 0.004 then 'failed'
        when channel = 'email' and luck < case
            when mailbox = 'yahoo' and at > now() - interval '3 days' then 0.3
            when template = 'payment-reminder' then 0.09 else 0.012 end then 'bounced'
        when luck > 0.98 then 'suppressed' when channel = 'push' then 'sent' else 'delivered' end as outcome
    from chosen
)
insert into planned (
    id, owner, request_id, channel, user_id, template_id, status, reason, message, headers, accepted_at,
    updated_at, provider, broadcast_id, result_labels, reactions, n, address, outcome
)
select id, (select owner from broadcasts limit 1), 'order-' || n, channel, user_id,
    case when broadcast is null then template else 'newsletter' end, 'queued',
    case outcome when 'dead_lettered' then 'attempts_exhausted' when 'failed' then 'recipient_refused'
        when 'bounced' then 'hard_bounce' when 'suppressed' then 'category_switched_off' end,
    '{{}}', '{{}}', at, at,
    case channel when 'email' then 'smtp' when 'push' then 'fcm' when 'sms' then 'twilio' end, broadcast_id,
    concat_ws(' ', case when channel = 'sms' then 1 + n % 3 / 2 else 0 end,
        case when broadcast is null then split_part(template, '-', 1) else 'offer' end,
        case when channel <> 'email' then '' when broadcast is not null then 'news'
            when template like 'payment%' then 'billing' else 'shop' end,
        case when channel = 'email' then mailbox else '' end,
        case when channel = 'sms' then country else '' end),
    case when outcome not in ('sent', 'delivered') then null
        when channel = 'email' then case when reaction < 0.0006 then 1 when reaction < 0.004 then 2 end
        when channel <> 'sms' then case when reaction < 0.15 then 12 when reaction < 0.6 then 4 end end,
    n, case channel when 'email' then email when 'sms' then phone end, outcome
from ended order by id
"""  # noqa: S608 - the same
_COUNT = """
update planned set status = outcome;
insert into broadcast_changes (broadcast_id, status, reason, change)
select broadcast_id, 'created', '', count(*) from planned where broadcast_id is not null group by 1;
update broadcasts set created_at = first, starts_at = first, started_at = first, finished_at = last
from (select broadcast_id, min(accepted_at) as first, max(accepted_at) as last from planned group by 1) as its
where id = broadcast_id;
"""
_COPIED = """id, owner, request_id, channel, user_id, template_id, status, reason, headers, accepted_at,
    updated_at, provider, broadcast_id, result_labels, reactions"""
_NOTIFICATIONS = f"""
insert into notifications ({_COPIED}, queued_at, message)
select {_COPIED}, accepted_at, jsonb_build_object(
    'schema', 1, 'notification_id', id, 'request_id', request_id, 'channel', channel, 'user_id', user_id,
    'template_id', template_id, 'template_version', 1, 'locale', null, 'priority', 'normal',
    'variables', jsonb_build_object('name', 'Ada Lovelace', 'order', n), 'metadata', '{{}}'::jsonb,
    'accepted_at', accepted_at, 'sandbox', false
) from planned
"""  # noqa: S608 - the same
# Lists and searches read the newest traces, so those are copies of a real one. The others are short.
_EVENTS = """
insert into events (notification_id, attempt, status, at, reason, provider, trace, recipient)
select id, step.* from planned, lateral (
    select 1, case when status in ('delivered', 'bounced') then 'sent' else status end, accepted_at,
        case when status <> 'bounced' then reason end, provider,
        replace(
            case when accepted_at > now() - interval '1 day'
                then (select trace::text from events where status = 'sent' and attempt > 0 limit 1)
                else '[["subject", "passed", "Your order"]]' end,
            'Your order', initcap(replace(template_id, '-', ' ')) || ': number ' || n
        )::jsonb,
        jsonb_build_object('address', address)
    union all
    select 0, status, accepted_at + interval '2 seconds', reason, provider, null, null
    where status in ('delivered', 'bounced')
) as step
"""
_RECIPIENTS = """
insert into broadcast_recipients (user_id, broadcast_id, address, round)
select user_id::uuid, broadcast_id, md5(address)::uuid, 1 from planned where broadcast_id is not null
"""
_DEAD_LETTERS = """
insert into dead_letters (
    id, fingerprint, notification_id, queue, reason, detail, cause, body, headers, recorded_at, channel,
    user_id, template_id, last_provider
)
select id, uuid_send(id), id, channel || '.queue', reason, said, said, convert_to(message::text, 'UTF8'),
    '{}', accepted_at, channel, user_id, template_id, coalesce(provider, '')
from notifications, lateral (
    select case status when 'failed' then '550 No such user' else '451 Try again later' end as said
) as its
where status in ('failed', 'dead_lettered')
"""
