"""SQL for closed digests: their changes, their events, and the moves of events to other digests."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Final
from uuid import UUID

import asyncpg

from tidings.contracts.codes import Reason, Status
from tidings.contracts.decoding import known
from tidings.contracts.topics import covers_sql
from tidings.gateway.notifications.fallbacks import PrimaryNotification
from tidings.gateway.notifications.redaction import redact
from tidings.gateway.notifications.states import SETTLED, WAITING
from tidings.gateway.notifications.storage.id_spans import span_of
from tidings.gateway.sending.digests.store import (
    EVENT_COLUMNS,
    MAX_KEYS,
    HeldNotification,
)
from tidings.kit.postgres.database import BACKGROUND_TIMEOUT, Connection, Database

NEXT_CHANGE: Final = "select now() from digest_changes limit 1"
# The request that has noted a digest gets a minute to replace it.
_LEFT_BEHIND: Final = f"""
select user_id, coalesce(updated_at + interval '1 minute', now()) as due_at from withdrawn_digests as noted
left join lateral (select status, updated_at from notifications where id = noted.id offset 0) as n on true
where (status = any('{{{",".join(WAITING)}}}')) is not true
"""
NEXT_LEFT_BEHIND: Final = f"select min(due_at) from ({_LEFT_BEHIND}) as found"
_UNSENT: Final = [status for status in SETTLED if status not in {Status.SENT, Status.DELIVERED}]


@dataclass(frozen=True, slots=True)
class ClosedDigest:
    """A digest (several notifications combined into one) that has stopped collecting and has been built.

    `events` are its notifications that can still be sent. `has_removed`: others are left out, because the
    user was removed from their topic. `is_unfit`: a worker could not send them as a digest, so they must be
    sent separately.
    """

    id: UUID
    template_id: str
    replay_of: UUID | None
    has_address: bool
    is_unfit: bool
    events: list[HeldNotification]
    has_removed: bool


async def read(connection: Connection, digest_id: UUID) -> ClosedDigest | None:
    """A digest with its events; None if it was deleted or redacted."""
    digest = await connection.fetchrow(_DIGEST, digest_id)
    if digest is None:
        return None
    rows = await connection.fetch(_EVENTS, digest_id)
    events = [HeldNotification(*row[2:]) for row in rows if not row["is_removed"] and not row["is_redacted"]]
    return ClosedDigest(**digest, events=events, has_removed=any(row["is_removed"] for row in rows))


async def next_changes(database: Database) -> list[asyncpg.Record]:
    """Read the oldest unprocessed state changes of digests from `digest_changes`, without a lock."""
    return await database.fetch(_CHANGES, MAX_KEYS, timeout=BACKGROUND_TIMEOUT)


async def take_primary_outcomes(
    connection: Connection, changes: Sequence[asyncpg.Record]
) -> list[PrimaryNotification]:
    """Mark these state changes of digests as processed, and return the outcomes of notifications in them.

    Only notifications with a fallback are included. Their outcomes decide whether the fallbacks are sent.
    """
    await connection.execute(_FORGET_CHANGES, [one["number"] for one in changes])
    rows = await connection.fetch(_FIRSTS, list({one["digest_id"] for one in changes}))
    return [
        PrimaryNotification.of(
            fallback_id,
            *_event_outcome(row, is_removed=gone),
            [known(one, Reason) for one in row["remarks"]],
            expects_no_receipt=bool(row["expects_no_receipt"]),
        )
        for row in rows
        for fallback_id, gone in zip(row["fallback_ids"] or (), row["removed"] or (), strict=True)
        if fallback_id
    ]


def _event_outcome(digest: asyncpg.Record, *, is_removed: bool) -> tuple[Status, Reason | None]:
    """Derive the status and reason of one notification from the digest into which it was combined.

    It shares the digest's outcome, unless it was removed (cancelled) or was left out when the digest was
    rebuilt (suppressed).
    """
    if is_removed:
        return Status.CANCELLED, None
    if digest["is_replaced"]:  # the event was left behind, for example because it is muted
        return Status.SUPPRESSED, None
    return Status(digest["status"]), known(digest["reason"], Reason)


async def find_outdated(database: Database, user_ids: Sequence[str]) -> list[UUID]:
    """The digests of these users that may have to be replaced."""
    return [row["id"] for row in await database.fetch(_OUTDATED, user_ids, timeout=BACKGROUND_TIMEOUT)]


async def find_left_behind(database: Database) -> list[str]:
    """Some users with a digest that is finished, but still noted in `withdrawn_digests`."""
    rows = await database.fetch(_USERS_LEFT_BEHIND, MAX_KEYS, timeout=BACKGROUND_TIMEOUT)
    return [row["user_id"] for row in rows]


async def withdraw(connection: Connection, digest_id: UUID) -> ClosedDigest | None:
    """Delete an outdated digest's content so that it cannot be sent, and return the digest for rebuilding.

    The caller must have locked its row. Returns None if the digest has not reached a final state, or needs no
    replacement.
    """
    state = await connection.fetchrow(_STATE, digest_id)
    if state and not Status(state["status"]).settled:
        return None
    is_withdrawn = await connection.fetchval(_TAKE_WITHDRAWN, digest_id)
    is_due = state and (
        state["reason"] == Reason.DIGESTED or (is_withdrawn and state["status"] == Status.CANCELLED)
    )
    old = await read(connection, digest_id) if is_due else None
    if state and old:
        # Otherwise it could be sent again, with the text that the user must not read.
        await redact(connection, [digest_id], erased=False)
        await connection.execute(_EXPLAIN, digest_id, state["status"], state["detail"])
    return old


async def move_events(connection: Connection, digests: Mapping[UUID, UUID]) -> None:
    """Link notifications to new digests, unless their present digest was sent or still waits.

    `digests` maps the id of each notification to that of its new digest.
    """
    span = span_of(digests)
    await connection.execute(_MOVE, *span, [digests[one] for one in span.ids], _UNSENT)


def _is_removed_sql(event: str) -> str:
    """SQL for whether the user of the row `event` was removed from its topic after it was accepted."""
    return f"""exists (
        select from past_removals r
        where r.user_id = {event}.user_id and {event}.accepted_at <= r.removed_at
            and {covers_sql("r.topic", f"{event}.topic")}
    )"""


_DIGEST = """
select id, template_id, replay_of, message ->> 'address' is not null as has_address,
    exists (select from events where notification_id = $1 and trace @> '[["render", "stopped"]]') as is_unfit
from notifications where id = $1 and redacted_at is null
"""
_EVENTS = f"""
select found.* from notifications digest cross join lateral (
    select {_is_removed_sql("e")} as is_removed, redacted_at is not null as is_redacted, {EVENT_COLUMNS}
    from included_in(digest.id, digest.message, digest.user_id) as e order by id
) as found
where digest.id = $1
"""
_CHANGES = "select number, digest_id, user_id from digest_changes order by number limit $1"
_FORGET_CHANGES = """
delete from digest_changes
where number = any(array(select number from digest_changes where number = any($1) for update skip locked))
"""
# A digest that a removal has cancelled is redacted (`withdraw`). One that the caller has cancelled is not.
_FIRSTS = f"""
select digest.* from unnest($1::uuid[]) as changed (id) cross join lateral (
    select status, reason, array(select reason from events where notification_id = changed.id) as remarks,
        expects_no_receipt, its.*, reason = 'digested'
            or status = 'cancelled' and redacted_at is not null and true = any(removed) as is_replaced
    from notifications, (
        select array_agg(fallback_id) as fallback_ids, array_agg({_is_removed_sql("e")}) as removed
        from notifications e where digest_id = changed.id
    ) as its
    where id = changed.id offset 0
) as digest
"""
_OUTDATED = """
select id from withdrawn_digests where user_id = any($1::text[])
union select digest_id from digest_changes where user_id = any($1::text[]) and is_outdated
"""
_USERS_LEFT_BEHIND = f"select user_id from ({_LEFT_BEHIND}) as found where due_at <= now() limit $1"
_STATE = """
select status, reason,
    (select max(detail) from events where notification_id = $1 and status = n.status) as detail
from notifications n where id = $1
"""
_TAKE_WITHDRAWN = "delete from withdrawn_digests where id = $1 returning true"
_EXPLAIN = "update events set detail = $3 where notification_id = $1 and status = $2"
_MOVE = """
with locked as (
    select id from notifications e
    where id = any($1::uuid[]) and id between $2 and $3
        and (select status = any($5::text[]) from notifications where id = e.digest_id)
    order by id for update
)
update notifications n set digest_id = moved.digest_id
from locked join unnest($1::uuid[], $4::uuid[]) as moved (id, digest_id) using (id)
where n.id = locked.id and n.id between $2 and $3
"""
