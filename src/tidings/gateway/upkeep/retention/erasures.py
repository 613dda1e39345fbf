"""Polls the user service for erased users, cancels their waiting notifications, and redacts their history.

An erasure removes the content of notifications but keeps their rows, so that the counts still add up. An
alternative is to encrypt each user's data and delete the key, but that would slow down every search.
"""

from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final
from uuid import UUID

import asyncpg
import structlog
from prometheus_client import Counter

from tidings.client.http import ServiceHttp
from tidings.client.internal.merges import MergeFeed
from tidings.client.internal.users import UsersClient
from tidings.contracts.codes import Channel, Reason, Status
from tidings.contracts.messages import StatusEvent
from tidings.contracts.users import Erasure
from tidings.contracts.users.erasures import PendingErasure
from tidings.gateway.notifications.redaction import (
    ERASED,
    redact,
    redact_dead_letter_rows,
    redact_destinations,
)
from tidings.gateway.notifications.states import SETTLED, UNTOUCHED, NotificationStates, lock
from tidings.gateway.sending.broadcasts.recipients import forget_recipient
from tidings.gateway.sending.cancel.ledger import CancelLedger
from tidings.gateway.sending.claims.store import delete_claims, find_unclaimed
from tidings.gateway.sending.schedules.store import end_for_erased
from tidings.gateway.upkeep.retention.actors import caused_by, forget_actor
from tidings.kit.audit.store import ACTOR
from tidings.kit.audit.store import record as audit
from tidings.kit.ids import now, spellings_of
from tidings.kit.jobs import Wakeup
from tidings.kit.postgres.database import Connection, Database
from tidings.kit.postgres.planner import IN_INDEX_ORDER, planned

NEXT_ERASURE: Final = "select min(look_again_at) from erasures"

DONE = Counter("tidings_erased_total", "Redactions because of erased users, by kind", ["what"])
log = structlog.get_logger(__name__)

BATCH_TIMEOUT: Final = 30.0
BATCH: Final = 500
"""Number of a user's notifications in one transaction."""
STRAGGLERS: Final = timedelta(days=7)
"""Data of an erased user may still arrive for this long, such as a dead letter or an unchecked request."""
RECHECK_INTERVAL: Final = timedelta(hours=1)


class HistoryEraser:
    """SQL that erases the history of users."""

    def __init__(self, database: Database, states: NotificationStates, ledger: CancelLedger) -> None:
        self._database = database
        self._states = states
        self._ledger = ledger

    async def last_received(self) -> int:
        """The sequence number of the last user erasure that was fetched from the user service."""
        number: int = await self._database.fetchval(
            "select heard_up_to from data_life", timeout=BATCH_TIMEOUT
        )
        return number

    async def add(self, erasures: Sequence[Erasure]) -> None:
        """Store erasures until they are applied. Storing one twice changes nothing."""
        async with self._database.transaction(timeout=BATCH_TIMEOUT) as connection:
            ids = [one.user_id for one in erasures]
            moments = [one.erased_at for one in erasures]
            await connection.execute(_ADD_ERASURES, ids, moments, now())
            await connection.execute(_NOTE_RECEIVED, erasures[-1].number)

    async def apply_next(self, *, unsettled_after: timedelta) -> bool:
        """Do the next step of an erasure; returns whether there was one.

        The user's schedules end, waiting notifications are cancelled, and finished ones are redacted,
        including the user's id. Other people's notifications lose the user as their actor. Notifications that
        a worker has begun to send are checked again after `unsettled_after`.
        """
        async with self._states.transaction(timeout=BATCH_TIMEOUT) as connection:
            row = await connection.fetchrow(_NEXT, now())
            if row is None:
                return False
            names = await _read_id_spellings(connection, row["user_id"])
            written = [*spellings_of(row["user_id"]), *names]
            await end_for_erased(connection, written, actor=ACTOR)
            await connection.execute(_REPLAY_JOBS, written, ERASED)
            # Read the time before the selection. Notifications that finish in between are then selected now,
            # or checked again soon.
            unsettled = await connection.fetchval(_UNSETTLED, names, SETTLED)
            barred = await self._block_sends(connection, names) if unsettled else []
            batch = await _select_batch(connection, row["user_id"], names, barred)
            waiting, settled = await _lock_batch(connection, batch)
            await self._states.finish(connection, _cancellation_events(waiting))
            await forget_recipient(connection, row["user_id"])
            redacted = [*settled, *waiting]
            await redact(connection, redacted, erased=True)
            await delete_claims(connection, redacted)
            # Including notifications that arrived after the others were redacted.
            letters = await connection.fetch(_LETTERS, batch.letters, names)
            await redact_dead_letter_rows(connection, letters, erased=True)
            await forget_actor(connection, row["user_id"], batch.caused)
            await redact_destinations(connection, row["user_id"])
            await connection.execute(_BROADCASTS, row["user_id"])
            first = batch.is_last and row["applied_at"] is None
            pause = unsettled_after if unsettled else None
            again = _next_check_at(row["erased_at"], pause) if batch.is_last else now()
            await _record_progress(connection, row, (len(waiting), len(redacted)), again, first=first)
        DONE.labels("notifications_cancelled").inc(len(waiting))
        DONE.labels("notifications_redacted").inc(len(redacted))
        if first:
            log.info("history_erased", user_id=str(row["user_id"]))
        return True

    async def _block_sends(self, connection: Connection, names: Sequence[str]) -> list[UUID]:
        """Cancel a batch of the user's published notifications in the ledger, so that no worker sends them.

        Returns their ids, without those that a worker has begun to send.
        """
        ids = [row["id"] for row in await connection.fetch(_TAKEN, names, SETTLED, BATCH)]
        await self._ledger.stop_retries(ids)
        return [one for one, is_barred in (await self._ledger.bar(ids)).items() if is_barred]


def _cancellation_events(ids: Sequence[UUID]) -> list[StatusEvent]:
    at = now()
    reason = Reason.USER_ERASED
    return [StatusEvent(notification_id=one, status=Status.CANCELLED, at=at, reason=reason) for one in ids]


@dataclass(frozen=True)
class _ErasureBatch:
    """The ids of an erased user's notifications and dead letters to cancel or redact next.

    The rows are not locked yet. `barred` lists published notifications that are already marked as cancelled
    in the ledger, so no worker can send them.
    """

    scheduled: list[UUID]
    settled: list[UUID]
    letters: list[UUID]
    caused: list[UUID]
    barred: list[UUID]

    @property
    def is_last(self) -> bool:
        """Whether this batch contains all remaining rows of the user."""
        return all(len(ids) < BATCH for ids in vars(self).values())


async def _select_batch(
    connection: Connection, user_id: UUID, names: Sequence[str], barred: list[UUID]
) -> _ErasureBatch:
    """Select the next notifications and dead letters of an erased user, without locking them."""
    async with planned(connection, IN_INDEX_ORDER):
        scheduled = await connection.fetch(_SCHEDULED, names, list(Channel), [Status.SCHEDULED], BATCH)
        settled = await connection.fetch(_SETTLED_ONES, names, list(Channel), SETTLED, BATCH)
        letters = await connection.fetch(_LETTER_IDS, names, BATCH)
    own = [[row["id"] for row in rows] for rows in (scheduled, settled, letters)]
    return _ErasureBatch(*[*own, await caused_by(connection, user_id, limit=BATCH), barred])


async def _lock_batch(connection: Connection, batch: _ErasureBatch) -> tuple[list[UUID], list[UUID]]:
    """Lock each table's rows in the order of ids; returns the notifications to cancel and the finished ones.

    All code locks in this order, which prevents deadlocks: replay jobs, notifications, dead letters.
    """
    own = {*batch.scheduled, *batch.settled, *batch.barred}
    locked = await lock(connection, [*own, *batch.caused])
    await connection.execute(_LOCK_LETTERS, batch.letters, list(locked))
    barred = await find_unclaimed(connection, batch.barred)
    unsent = [
        one for one in locked.values() if one.is_untouched or (one.id in barred and not one.status.settled)
    ]
    # The fallback of a cancelled notification belongs to the same user, even if this step has not chosen it.
    fallbacks = {one.fallback_id for one in unsent if one.id in own}
    waiting = [one.id for one in unsent if one.id in own or one.id in fallbacks]
    return waiting, [one.id for one in locked.values() if one.status.settled and one.id in own]


def _next_check_at(erased_at: datetime, unsettled_after: timedelta | None) -> datetime | None:
    """When to check again for data of an erased user; None if no more can arrive."""
    moment = now()
    if unsettled_after is not None:
        return moment + unsettled_after
    return moment + RECHECK_INTERVAL if moment < erased_at + STRAGGLERS else None


async def _record_progress(
    connection: Connection, row: asyncpg.Record, done: tuple[int, int], again: datetime | None, *, first: bool
) -> None:
    """Add `done`, a batch's counts of cancelled and redacted notifications, to a user's erasure record.

    `again` is the time of the next check. `first`: the erasure has just completed, which is audited.
    """
    cancelled = row["cancelled"] + done[0]
    redacted = row["redacted"] + done[1]
    applied_at = now() if first else row["applied_at"]
    await connection.execute(_NOTE, row["user_id"], cancelled, redacted, applied_at, again)
    if first:
        detail = {"cancelled": cancelled, "redacted": redacted}
        await audit(connection, ACTOR, "user_history.erased", str(row["user_id"]), detail)


async def _read_id_spellings(connection: Connection, user_id: UUID) -> list[str]:
    """All stored forms of a user's id, because builds before 1.0 stored it as callers wrote it."""
    rows = await connection.fetch(_ODD_FORMS, user_id.hex)
    return [str(user_id), *(row["name"] for row in rows)]


_ADD_ERASURES = """
insert into erasures (user_id, erased_at, look_again_at)
select user_id, erased_at, $3 from unnest($1::uuid[], $2::timestamptz[]) as heard (user_id, erased_at)
on conflict do nothing
"""
_NOTE_RECEIVED = "update data_life set heard_up_to = greatest(heard_up_to, $1)"
_NEXT = """
select user_id, erased_at, applied_at, cancelled, redacted from erasures where look_again_at <= $1
order by look_again_at limit 1 for update skip locked
"""
# The same expression as in the index of such ids (migrations/indexes.sql).
_ODD_FORM = """
select distinct {name} as name from {table}
where right(regexp_replace(lower({name}), '[^0-9a-f]', '', 'g'), 32) = $1
    and ({name} <> lower({name}) or {name} not like '________-____-____-____-____________')
    and {name} <> 'erased'
"""
_ODD_FORMS = " union ".join(
    _ODD_FORM.format(table=table, name=name)
    for table, name in (
        ("notifications", "user_id"),
        ("dead_letters", "user_id"),
        ("schedules", "(notification ->> 'user_id')"),
    )
)
# In the order of the index. Otherwise PostgreSQL would search the oldest notifications.
_OF_PERSON = """
select found.id from unnest($1::text[]) as its_user (user_id)
cross join unnest($2::text[]) as its_channel (channel) cross join unnest($3::text[]) as its_status (status)
cross join lateral (
    select id from notifications
    where user_id = any(array[its_user.user_id]) and channel = its_channel.channel
        and status = its_status.status
        and status not in ('accepted', 'queued') {and_more}
    order by user_id, channel, status, id limit $4
) as found limit $4
"""
_SETTLED_ONES = _OF_PERSON.format(and_more="")
_SCHEDULED = _OF_PERSON.format(and_more=f"and {UNTOUCHED}")
_TAKEN = f"""
select id from notifications
where user_id = any($1::text[]) and status <> all($2::text[]) and ({UNTOUCHED}) is not true limit $3
"""  # noqa: S608 - a constant of ours
_LETTER_IDS = """
select found.id from unnest($1::text[]) as name cross join lateral (
    select id from dead_letters where user_id >= name and user_id <= name order by user_id, id limit $2
) as found limit $2
"""
_LOCK_LETTERS = """
select from dead_letters where id = any($1::uuid[]) or notification_id = any($2::uuid[])
order by id for update
"""
_LETTERS = "select id, body from dead_letters where id = any($1::uuid[]) and user_id = any($2::text[])"
_REPLAY_JOBS = """
update replay_jobs set filter = jsonb_set(filter, '{user_id}', to_jsonb($2::text))
where filter ->> 'user_id' = any($1::text[])
"""
# Until a broadcast has ended, it needs these ids as cursors in its audience.
_BROADCASTS = """
update broadcasts set listed_after = null, listed_up_to = null
where id = any(array(
    select id from broadcasts where finished_at is not null and $1 in (listed_after, listed_up_to)
    for update skip locked
))
"""
_UNSETTLED = """
select exists (select from notifications where user_id = any($1::text[]) and status <> all($2::text[]))
    or exists (select from notifications where actor_id = any($1::text[]))
"""
_UNFINISHED = "select id from notifications where id = any($1::uuid[]) and status <> all($2::text[])"
_NOTE = """
update erasures set cancelled = $2, redacted = $3, applied_at = $4, look_again_at = $5 where user_id = $1
"""


async def receive_erasures(
    store: HistoryEraser,
    users: UsersClient,
    merges: MergeFeed,
    received: Wakeup,
    release_pending: Callable[[], Awaitable[None]],
) -> bool:
    """Store the next page of erasures of the user service, and new merges; returns whether to continue.

    After the last page, this calls `release_pending` if an erasure waits for a last notification.
    """
    page = await users.erasures(after=await store.last_received())
    if page.erasures:
        await store.add(page.erasures)
        received.wake()
    await merges.catch_up_to(page.last_merge)
    if page.has_pending and not page.erasures:
        await release_pending()
    return bool(page.erasures)


async def release_erasures(database: Database, users: ServiceHttp) -> None:
    """Let the user service complete each erasure whose last notifications (`after`) are finished.

    That service stores the erasure and enforces its deadline, so the gateway keeps no state about it.
    """
    page = await _read_pending(users, after=UUID(int=0))
    while page:
        awaited = [one for erasure in page for one in erasure.notification_ids]
        unfinished = {row["id"] for row in await database.fetch(_UNFINISHED, awaited, SETTLED)}
        for erasure in page:
            if unfinished.isdisjoint(erasure.notification_ids):
                await users.call("POST", f"/erasures/pending/{erasure.id}/completion")
        page = await _read_pending(users, after=page[-1].id)


async def _read_pending(users: ServiceHttp, *, after: UUID) -> list[PendingErasure]:
    return await users.read(list[PendingErasure], "/erasures/pending", params={"after": str(after)})
