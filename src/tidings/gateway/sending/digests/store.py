"""SQL for held notifications: finds and locks them, and releases or reschedules them.

A held event is a `scheduled` row with a `digest_key`, whose `dispatch_at` equals its `send_at`. A sweeper
changes `dispatch_at` under the row's lock before it publishes, so a row is either swept or digested. The
advisory lock on a key keeps two gateways from splitting its events.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from datetime import datetime
from typing import Final
from uuid import UUID

import asyncpg
import msgspec

from tidings.contracts.channels import CHANNELS
from tidings.contracts.codes import Channel, Reason
from tidings.contracts.digests import BRAND
from tidings.contracts.messages import DeliveryMessage
from tidings.gateway.notifications.dispatch.store import DISPATCHED_COLUMNS, Dispatch, undecided_sql
from tidings.gateway.notifications.states import HELD, UNTOUCHED
from tidings.gateway.notifications.storage.id_spans import span_of
from tidings.gateway.notifications.store import DISPATCH_GRACE
from tidings.gateway.sending.digests.holding import DigestPolicy, category_of
from tidings.kit.ids import first_id_at, now, time_of
from tidings.kit.postgres.database import Connection
from tidings.kit.postgres.planner import IN_INDEX_ORDER, planned

MAX_EVENTS: Final = 10_000
"""How many events one digest takes, and one transaction."""
MAX_KEYS: Final = 250
"""How many digests one transaction closes."""
# Those on channels of a newer release are left to its gateways.
_OURS: Final = f"{HELD} and channel = any('{{{','.join(Channel)}}}'::text[])"
NEXT_DIGEST: Final = f"select send_at from notifications where {_OURS} order by send_at limit 1"
WHILE_HELD: Final = f"select now() from ({NEXT_DIGEST}) as held"
FIXED_ADDRESS: Final = "case when message ->> 'follows_account' is null then message ->> 'address' end"
"""SQL for the address that a held notification goes to, even if its user has another one by then."""
EVENT_COLUMNS: Final = f"""
id, digest_key, user_id, channel, {FIXED_ADDRESS}, message ->> 'guest_name', topic, accepted_at, send_at,
case when fallback_of is not null then (message ->> 'due_at')::timestamptz end,
fallback_id, fallback_of, group_id
"""
"""SQL for the fields of a `HeldNotification`."""

_WITHOUT_ADDRESS: Final = [channel for channel in Channel if CHANNELS[channel].address is None]


class HeldNotification(msgspec.Struct, frozen=True, gc=False):
    """A notification that waits to be combined with others into a digest, or is already in one.

    It must not be sent before `earliest`. That is only set for a fallback that has waited for a digest since
    it was accepted.
    """

    id: UUID
    key: bytes
    user_id: str
    channel: str
    address: str | None
    guest_name: str | None
    topic: str | None
    accepted_at: datetime
    send_at: datetime
    earliest: datetime | None
    fallback_id: UUID | None
    fallback_of: UUID | None
    group_id: UUID | None

    @property
    def has_fixed_time(self) -> bool:
        """Whether this notification keeps its send time, instead of following the user's digest schedule.

        That applies to the fallback of a notification that went into a digest. It is only combined with
        others that are due at the same time.
        """
        return self.fallback_of is not None and self.earliest is None


async def due_keys(connection: Connection) -> dict[bytes, str]:
    """The keys of the next digests that are due, each with the id of its user."""
    async with planned(connection, IN_INDEX_ORDER):
        return {row["digest_key"]: row["user_id"] for row in await connection.fetch(_DUE, now(), MAX_KEYS)}


async def lock_due(connection: Connection, keys: Collection[bytes]) -> list[list[HeldNotification]]:
    """Lock the notifications that wait for some of the digests `keys`, and return them grouped by digest.

    Digests that another gateway has locked are left out.
    """
    # This is a statement of its own, so that the next one sees what the last holder of a key has done.
    mine = await connection.fetchval(_LOCK_KEYS, list(keys))
    rows = await connection.fetch(_OF_KEYS, mine, MAX_EVENTS)
    if len(rows) == MAX_EVENTS and rows[0]["digest_key"] != (cut := rows[-1]["digest_key"]):
        rows = [row for row in rows if row["digest_key"] != cut]
    by_key: defaultdict[bytes, list[HeldNotification]] = defaultdict(list)
    events = await lock(connection, rows)
    moment = now()
    for event in events:
        if not event.has_fixed_time or event.send_at <= moment:
            by_key[event.key].append(event)
    return list(by_key.values())


async def lock(connection: Connection, rows: Sequence[asyncpg.Record]) -> list[HeldNotification]:
    """Lock notifications with their fallbacks, in the order of ids; returns those that are still held."""
    span = span_of(one for row in rows for one in (row["id"], row["fallback_id"]) if one)
    return [HeldNotification(*row[1:]) for row in await connection.fetch(_LOCK, *span) if row[0]]


async def find_seen_events(connection: Connection, events: Sequence[HeldNotification]) -> set[UUID]:
    """Find the notifications in a digest whose content the user has already seen elsewhere.

    That is the case if the same request also went to a channel that needs no address, such as the in-app
    inbox, and was displayed or clicked there.
    """
    wanted = [
        (one.id, one.user_id, one.fallback_of, one.group_id, first_id_at(time_of(one.group_id), shift_ms=1))
        for one in events
        if one.group_id
    ]
    if not wanted:
        return set()
    seen = [Reason.DISPLAYED, Reason.CLICKED]
    async with planned(connection, IN_INDEX_ORDER):
        rows = await connection.fetch(_READ, *zip(*wanted, strict=True), _WITHOUT_ADDRESS, seen)
    return {row["id"] for row in rows}


async def release_singly(connection: Connection, events: Sequence[HeldNotification]) -> list[Dispatch]:
    """Release locked notifications from their digest, so that each is sent alone.

    Returns those to publish after the commit. A fallback that is not due yet is only rescheduled.
    """
    moment = now()
    early = {one.id: at for one in events if (at := one.earliest) and min(at, one.send_at) > moment}
    await reschedule(connection, {one: early.get(one.id, moment) for one in events})
    if early:
        await connection.execute(_FORGET_KEYS, *span_of(early))
    until = moment + DISPATCH_GRACE
    rows = await connection.fetch(_RELEASE, *span_of(one.id for one in events if one.id not in early), until)
    return [Dispatch.leased(row, until) for row in rows]


async def reschedule(connection: Connection, times: Mapping[HeldNotification, datetime]) -> None:
    """Reschedule locked notifications that wait for a digest, and shift their fallbacks equally."""
    shifts = {one: at - event.send_at for event, at in times.items() for one in (event.id, event.fallback_id)}
    span = span_of(one for one in shifts if one)
    await connection.execute(_SHIFT, *span, [shifts[one] for one in span.ids], now())


async def find_unshown_events(
    connection: Connection, events: Iterable[HeldNotification], policies: Mapping[str, DigestPolicy | None]
) -> set[UUID]:
    """The events about which their digest would say nothing, as after a change of its template."""
    wanted = {one.id: policy for one in events if (policy := policies[category_of(one.key)]) and policy.shown}
    rows = await connection.fetch(_NAMES_WITH_VALUES, *span_of(wanted)) if wanted else ()
    return {
        row["id"] for row in rows if not wanted[row["id"]].can_show(Channel(row["channel"]), row["names"])
    }


async def hold_fallbacks(
    connection: Connection, events: Iterable[HeldNotification], policies: Mapping[str, DigestPolicy | None]
) -> None:
    """Group the fallbacks of a digest's notifications into digests too.

    `policies` maps each category to the rules for what its digests may include. Other fallbacks are sent
    alone. The caller must have locked `events`, the digest's notifications.
    """
    wanted = {one.fallback_id: policies[category_of(one.key)] for one in events if one.fallback_id}
    keys = {}
    for row in await connection.fetch(_FALLBACKS, *span_of(wanted), BRAND) if wanted else ():
        with suppress(msgspec.DecodeError):  # it is sent singly
            message = msgspec.json.decode(row["message"], type=DeliveryMessage)
            if (policy := wanted[row["id"]]) and policy.can_include(message):
                # With the ordinary key, it would close the user's open digest on that channel early.
                keys[row["id"]] = policy.digest_key_of(row["owner"], message) + b"/fallback"
    if keys:
        span = span_of(keys)
        await connection.execute(_SET_KEYS, *span, [keys[one] for one in span.ids])


async def keys_of(connection: Connection, user_ids: Sequence[str]) -> list[bytes]:
    """The keys of the digests that wait for these users."""
    return [row["digest_key"] for row in await connection.fetch(_OF_USERS, user_ids, list(Channel))]


async def page_of(
    connection: Connection, prefix: bytes, after: asyncpg.Record | None, limit: int
) -> list[asyncpg.Record]:
    """Read a page of the notifications that wait for digests whose keys begin with `prefix`.

    `after` is the last row of the previous page. The rows are not locked.
    """
    cursor = (after["digest_key"], after["send_at"], after["id"]) if after else (prefix, now(), UUID(int=0))
    async with planned(connection, IN_INDEX_ORDER):
        return await connection.fetch(_PAGE, *cursor, prefix + b"\xff" * 16, limit)


_DUE = f"""
select digest_key, min(user_id) as user_id from (
    select digest_key, user_id, send_at from notifications where {_OURS} and send_at <= $1
    order by send_at, digest_key limit 20 * $2
) as due
group by digest_key limit $2
"""
_LOCK_KEYS = """
select array(
    select key from unnest($1::bytea[]) as key
    where pg_try_advisory_xact_lock(hashtextextended(current_schema || '.digest.' || key::text, 0))
)
"""
_OF_KEYS = f"""
select held.* from unnest($1::bytea[]) as key cross join lateral (
    select id, fallback_id, digest_key from notifications n
    where {HELD} and digest_key = key
        and (fallback_of is null or message ->> 'due_at' is not null or {undecided_sql("n")} is not true)
    order by digest_key, send_at, id limit $2
) as held limit $2
"""
_LOCK = f"""
select {HELD}, {EVENT_COLUMNS}
from notifications where id = any($1::uuid[]) and id between $2 and $3 order by id for update
"""
# The ids of a group begin with its own, and have the same time. So the index by user leads to a few rows,
# however large the group or the user's history is. Only that index has the order; with `=` for the user,
# others would have it too. For the fallback of an inbox message, its `unless` decides.
_READ = """
select n.id from unnest($1::uuid[], $2::text[], $3::uuid[], $4::uuid[], $5::uuid[])
    as n (id, user_id, fallback_of, group_id, later_id)
where (
    select true from notifications beside
    where beside.user_id = any(array[n.user_id]) and beside.id >= n.group_id and beside.id < n.later_id
        and beside.group_id = n.group_id
        and beside.channel = any($6::text[]) and beside.id is distinct from n.fallback_of
        and (select true from events where notification_id = beside.id and reason = any($7::text[]) limit 1)
    order by beside.user_id, beside.id desc
    limit 1
)
"""
_SHIFT = f"""
update notifications n set send_at = send_at + shift, dispatch_at = send_at + shift, updated_at = $5
from unnest($1::uuid[], $4::interval[]) as moved (id, shift)
where n.id = moved.id and n.id between $2 and $3 and {UNTOUCHED}
"""
# Of the variables, which can be large, a key only needs one.
_FALLBACKS = f"""
select id, owner, jsonb_set(message, '{{variables}}', case when message -> 'variables' ? $4
    then jsonb_build_object($4, message -> 'variables' -> $4) else '{{}}' end)::text as message
from notifications where id = any($1::uuid[]) and id between $2 and $3 and {UNTOUCHED}
"""
_NAMES_WITH_VALUES = """
select id, channel, array(select key from jsonb_each_text(message -> 'variables') where value <> '') as names
from notifications where id = any($1::uuid[]) and id between $2 and $3
"""
_SET_KEYS = """
update notifications n set digest_key = held.key from unnest($1::uuid[], $4::bytea[]) as held (id, key)
where n.id = held.id and n.id between $2 and $3
"""
_FORGET_KEYS = (
    "update notifications set digest_key = null where id = any($1::uuid[]) and id between $2 and $3"
)
_RELEASE = f"""
update notifications set dispatch_at = $4 where id = any($1::uuid[]) and id between $2 and $3
returning {DISPATCHED_COLUMNS}
"""
_OF_USERS = f"""
select distinct digest_key from unnest($1::text[]) as its (user_id) cross join lateral (
    select digest_key from notifications n
    where n.user_id = its.user_id and channel = any($2::text[]) and ({HELD}) is true and status = 'scheduled'
    offset 0
) as held
"""
_PAGE = f"""
select id, fallback_id, digest_key, send_at, user_id from notifications
where {HELD} and (digest_key, send_at, id) > ($1, $2, $3) and digest_key <= $4
order by digest_key, send_at, id limit $5
"""
