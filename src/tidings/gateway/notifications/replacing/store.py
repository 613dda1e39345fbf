"""SQL that finds and cancels the notifications that requests with a `replace_key` replace.

A transaction locks the keys, then the idempotency keys, and then the notifications.
"""

from collections import defaultdict
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from uuid import UUID

import asyncpg

from tidings.contracts.codes import Status
from tidings.contracts.messages import StatusEvent
from tidings.gateway.access.merges.store import map_other_ids
from tidings.gateway.access.merges.users import MergedUsers
from tidings.gateway.notifications.progress import LockedNotification
from tidings.gateway.notifications.replacing.cancelled_keys import read_cancels
from tidings.gateway.notifications.replacing.rules import KeyHistory, LatestRequest, ReplacePlan, Slot
from tidings.gateway.notifications.states import WAITING, NotificationStates, lock
from tidings.gateway.notifications.storage.id_spans import span_of
from tidings.gateway.notifications.storage.resolved import ResolvedRequest
from tidings.kit.ids import now
from tidings.kit.postgres.database import Connection

BlockSends = Callable[[Connection, Sequence[LockedNotification]], Awaitable[Collection[UUID]]]
"""Keeps workers from sending locked notifications; returns those for which that is not too late."""
_SENT = (Status.SENT, Status.DELIVERED, Status.BOUNCED)


@dataclass(frozen=True, slots=True)
class Replacer:
    """The steps that a commit takes for requests with a `replace_key`."""

    states: NotificationStates
    merged_users: MergedUsers
    block_sends: BlockSends

    async def catch_up(self, requests: Sequence[ResolvedRequest]) -> None:
        """Fetch the newest merges if a request needs them. Call it before the transaction."""
        if any(one.replacement for one in requests):
            await self.merged_users.feed.try_to_catch_up()

    async def store(self, connection: Connection, plan: ReplacePlan, new_ids: Collection[UUID]) -> set[UUID]:
        """Carry out a plan whose notifications, `new_ids`, are inserted; returns the cancelled ones."""
        changed = [*plan.successors, *plan.superseded, *plan.confirmed]
        if not changed:
            return set()
        locked = await lock(connection, changed)
        if plan.superseded:
            await connection.execute(_SUPERSEDE, *span_of(plan.superseded))
        if plan.confirmed:
            span = span_of(plan.confirmed)
            await connection.execute(_CONFIRM, *span, [plan.confirmed[one] for one in span.ids])
        waiting = [one for one in locked.values() if one.id in plan.successors and not one.status.settled]
        cancelled = {one.id for one in waiting if one.is_untouched or one.id in new_ids}
        if published := [one for one in waiting if one.id not in cancelled]:
            cancelled.update(await self.block_sends(connection, published))
        at = now()
        endings = [
            StatusEvent(
                notification_id=one,
                status=Status.CANCELLED,
                at=at,
                detail=_explain_cancel(plan.successors[one]),
            )
            for one in cancelled
        ]
        await self.states.finish(connection, endings)
        return cancelled


async def lock_keys(connection: Connection, keys: Sequence[str]) -> None:
    """Wait for other transactions with the same `replace_key`s, and make later ones wait."""
    await connection.execute(_LOCK_KEYS, keys)


async def read_plan(connection: Connection, requests: Sequence[ResolvedRequest]) -> ReplacePlan:
    """Begin a plan with the stored notifications that have the keys and recipients of requests."""
    named = [
        (request.replacement.key, one)
        for request in requests
        if request.replacement
        for user_id in request.user_ids
        for one in (user_id, *request.replacement.guests.get(user_id, ()))
    ]
    others = await map_other_ids(connection, [user_id for _, user_id in named])
    persons = {one: min(user_id, *ids) for user_id, ids in others.items() for one in (user_id, *ids)}
    wanted = {(key, one) for key, user_id in named for one in (user_id, *others.get(user_id, ()))}
    request_ids = [one.first.request_id for one in requests]
    rows = await connection.fetch(_READ, *zip(*wanted, strict=True), WAITING, request_ids) if wanted else []
    histories = _histories_of(rows, persons)
    for slot, at in (await read_cancels(connection, requests, others, persons)).items():
        histories.setdefault(slot, KeyHistory()).cancelled_at = at
    return ReplacePlan(histories, persons)


async def find_renewable(connection: Connection, ids: Sequence[UUID]) -> set[UUID]:
    """Those notifications whose requests were replaced or cancelled for a user, and name no erased one."""
    return {row["id"] for row in await connection.fetch(_RENEWABLE, ids)}


def _explain_cancel(successor: UUID | None) -> str:
    if successor is None:
        return "Its replace_key was cancelled after the request was written"
    return f"Replaced by the notification {successor}, which has the same replace_key"


def _histories_of(rows: Sequence[asyncpg.Record], persons: Mapping[str, str]) -> dict[Slot, KeyHistory]:
    histories: dict[Slot, KeyHistory] = defaultdict(KeyHistory)
    latest: dict[tuple[Slot, str], list[asyncpg.Record]] = defaultdict(list)
    for row in rows:
        user_id = row["user_id"]
        slot = Slot(row["owner"], row["sandbox"], row["replace_key"], persons.get(user_id, user_id))
        if row["status"] in WAITING:
            histories[slot].waiting.append(row["id"])
        if row["replace_fingerprint"] is not None:
            latest[slot, user_id].append(row)
        elif row["status"] == Status.CANCELLED:
            histories[slot].lost.add(row["request_id"])
    for (slot, _), own in latest.items():
        histories[slot].latest.append(
            LatestRequest(
                [row["id"] for row in own],
                own[0]["request_id"],
                own[0]["replace_fingerprint"],
                own[0]["due_at"],
                own[0]["written_at"],
                own[0]["guest_name"],
                all(row["is_cancelled"] for row in own if row["fallback_of"] is None),
                any(row["status"] in _SENT for row in own),
            )
        )
    return histories


# In the order of the hashes, so that two transactions cannot deadlock. All keys share 64 locks, because
# PostgreSQL has room for that many for each connection, and a batch can have 1,000 keys.
_LOCK_KEYS = """
select pg_advisory_xact_lock(hashtext(current_schema || '.replace_keys'), number) from (
    select distinct hashtext(name) & 63 as number from unnest($1::text[]) as name order by number
) as locks
"""
# A notification that was not needed has reached its user on another channel, so a repeat must not send it.
_IS_CANCELLED = "status = 'cancelled' and reason is distinct from 'not_needed'"
# `offset 0` keeps one look-up in the index for each recipient, whatever the statistics say.
_READ = f"""
select found.* from unnest($1::text[], $2::text[]) as wanted (key, user_id)
cross join lateral (
    select id, owner, (message ->> 'sandbox')::boolean as sandbox, replace_key, user_id, request_id, status,
        fallback_of, greatest(accepted_at, send_at) as due_at, written_at, replace_fingerprint,
        message ->> 'guest_name' as guest_name, {_IS_CANCELLED} as is_cancelled
    from notifications n
    where n.replace_key = wanted.key and n.user_id = wanted.user_id
        and (replace_fingerprint is not null or status = any($3::text[]) or request_id = any($4::text[]))
    offset 0
) as found
order by found.id
"""
_SUPERSEDE = """
update notifications set replace_fingerprint = null where id = any($1::uuid[]) and id between $2 and $3
"""
_CONFIRM = """
update notifications n set written_at = confirmed.written_at
from unnest($1::uuid[], $4::timestamptz[]) as confirmed (id, written_at)
where n.id = confirmed.id and n.id = any($1::uuid[]) and n.id between $2 and $3
"""
# An erasure removes the key.
_RENEWABLE = f"""
select asked.id from unnest($1::uuid[]) as asked (id)
cross join lateral (
    select group_id, replace_key, replace_fingerprint, status, reason from notifications
    where id = asked.id limit 1
) as first
where (
    select bool_and(replace_key is not null) and bool_or(replace_fingerprint is null or {_IS_CANCELLED})
    from (
        select first.replace_key, first.replace_fingerprint, first.status, first.reason
        union all
        select replace_key, replace_fingerprint, status, reason from notifications
        where group_id = first.group_id and fallback_of is null
    ) as of_request
)
"""
