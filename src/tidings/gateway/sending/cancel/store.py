"""SQL that cancels notifications."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from uuid import UUID

import asyncpg
import msgspec

from tidings.contracts.cancels import MAX_CANCELS, MAX_LEFT, NewCancels
from tidings.contracts.codes import Status
from tidings.contracts.messages import StatusEvent
from tidings.contracts.notifications import NotificationFilter
from tidings.contracts.scopes import Scope
from tidings.gateway.access.credentials.visibility import owner_filter_for
from tidings.gateway.access.merges.store import read_other_ids
from tidings.gateway.history.search.search import NotificationSearch
from tidings.gateway.notifications.progress import LockedNotification
from tidings.gateway.notifications.replacing.cancelled_keys import all_owners, record_cancel
from tidings.gateway.notifications.replacing.store import lock_keys
from tidings.gateway.notifications.states import WAITING, Locked, NotificationStates, lock
from tidings.gateway.notifications.storage.id_spans import span_of
from tidings.gateway.sending.claims.store import bar_retries, find_unclaimed
from tidings.kit.audit.store import record as audit
from tidings.kit.ids import now
from tidings.kit.postgres.database import DATABASE_TIMEOUT, Connection, Database
from tidings.kit.postgres.planner import PLAN_EACH_TIME, planned
from tidings.kit.security.auth import Principal


@dataclass(frozen=True, slots=True)
class Selection:
    """The result of a bulk request's selection: up to 1,000 ids, the number of others, and unknown ids."""

    ids: list[UUID]
    left: int
    unknown: list[str]


def _selection_sql(wanted: NewCancels, caller: Principal) -> tuple[str, tuple[object, bool, str | None]]:
    """The SQL condition for a request, with its values and the caller's restrictions."""
    if wanted.group_id is not None:
        return _OF_GROUP, (wanted.group_id, caller.sandbox, None)
    if wanted.schedule_id is not None:
        return "schedule_id = $1", (wanted.schedule_id, caller.sandbox, None)
    # Request ids belong to an API key, as idempotency keys do. Notification ids cannot be guessed, so they
    # need no such condition.
    condition = _OF_NAMES_IN_SANDBOX if wanted.withdraw else _OF_NAMES
    return condition, (wanted.request_ids, caller.sandbox, owner_filter_for(caller))


async def _select_by_filter(
    connection: Connection, wanted: NotificationFilter, before: UUID | None, caller: Principal
) -> Selection:
    """Select the waiting notifications that match a filter, for a bulk cancel.

    The newest come first, as in the search. Workers begin with the oldest, so the two seldom meet.
    """
    statuses = [status for status in wanted.status or WAITING if not status.settled]
    if not statuses:
        return Selection([], 0, [])
    max_count = MAX_CANCELS + MAX_LEFT
    waiting = msgspec.structs.replace(wanted, status=statuses)
    other_ids = await read_other_ids(connection, wanted.user_id)
    if wanted.replace_key and wanted.sandbox is None:
        waiting = msgspec.structs.replace(waiting, sandbox=caller.sandbox)
    owner = None if caller.may(Scope.NOTIFICATIONS_READ) or not wanted.replace_key else caller.owner
    search = NotificationSearch(
        waiting, before=before, only_tests=caller.sandbox, limit=max_count, other_ids=other_ids, owner=owner
    )
    ids = await search.find_ids(connection)
    return Selection(ids[:MAX_CANCELS], len(ids[MAX_CANCELS:]), [])


async def _select_by_name(connection: Connection, wanted: NewCancels, caller: Principal) -> Selection:
    """Select the notifications of a group, a schedule or some request ids, for a bulk cancel."""
    condition, terms = _selection_sql(wanted, caller)
    rows = await connection.fetch(_waiting_sql(condition), *terms, WAITING, MAX_CANCELS)
    remaining = MAX_CANCELS - len(rows)
    max_count = MAX_CANCELS + MAX_LEFT
    left = 0 if remaining else await _count_waiting(connection, condition, terms, max_count) - MAX_CANCELS
    if remaining and wanted.request_ids is not None:
        rows += await connection.fetch(_SETTLED_NAMES, *terms, WAITING, remaining)
    elif remaining and wanted.group_id is not None:
        # The last request for a large group must not count those of the earlier requests again.
        settled = await connection.fetch(_SETTLED_GROUP, *terms, WAITING, remaining + 1)
        rows += settled if len(settled) <= remaining else []
    unknown = [] if wanted.request_ids is None else await _find_unknown(connection, terms, rows)
    return Selection([row["id"] for row in rows], left, unknown)


async def _select_to_withdraw(connection: Connection, wanted: NewCancels, caller: Principal) -> Selection:
    """Select by request ids as a filter does: only waiting notifications, newest first, after `before`."""
    _, terms = _selection_sql(wanted, caller)
    rows = await connection.fetch(_TO_WITHDRAW, *terms, WAITING, MAX_CANCELS + MAX_LEFT, wanted.before)
    ids = [row["id"] for row in rows]
    return Selection(ids[:MAX_CANCELS], len(ids[MAX_CANCELS:]), await _find_unknown(connection, terms, rows))


async def _find_unknown(
    connection: Connection, terms: Sequence[object], selected: Sequence[asyncpg.Record]
) -> list[str]:
    met = {row["request_id"] for row in selected}
    return [row["name"] for row in await connection.fetch(_UNKNOWN, *terms) if row["name"] not in met]


async def _count_waiting(
    connection: Connection, condition: str, terms: Sequence[object], max_count: int
) -> int:
    statement = f"""
    select count(*) from (
        select from notifications where {condition} and {_REACHED} and status = any($4::text[]) limit $5
    ) as waiting
    """
    counted: int = await connection.fetchval(statement, *terms, WAITING, max_count)
    return counted


def _waiting_sql(condition: str) -> str:
    return f"""
    select id, request_id from notifications
    where {condition} and {_REACHED} and status = any($4::text[]) order by id limit $5
    """


def _of_name_sql(name: str) -> str:
    # For finished notifications, only the fact is reported. So this does not read all of them.
    return f"""
    select id, owner, request_id, status, message from notifications where request_id = {name} limit 10000
    """


_OF_GROUP = "(id = $1 or group_id = $1)"
_OF_NAMES = "request_id = any($1::text[])"
_OF_NAMES_IN_SANDBOX = f"{_OF_NAMES} and coalesce((message ->> 'sandbox')::boolean, false) = $2"
_REACHED = "(not $2::boolean or (message ->> 'sandbox')::boolean) and ($3::text is null or owner = $3)"
_TO_WITHDRAW = f"""
select id, request_id from notifications
where {_OF_NAMES_IN_SANDBOX} and {_REACHED} and status = any($4::text[]) and ($6::uuid is null or id < $6)
order by id desc limit $5
"""
_SETTLED_GROUP = f"""
select id, request_id from notifications
where {_OF_GROUP} and {_REACHED} and status <> all($4::text[]) order by id limit $5
"""
_SETTLED_NAMES = f"""
select found.id, found.request_id from (select distinct unnest($1::text[]) as name) as wanted
cross join lateral (
    select id, request_id from ({_of_name_sql("wanted.name")}) as of_name
    where {_REACHED} and status <> all($4::text[]) limit $5
) as found
order by id limit $5
"""
_UNKNOWN = f"""
select name from unnest($1::text[]) as wanted (name)
left join lateral (
    select id from ({_of_name_sql("wanted.name")}) as of_name where {_REACHED} limit 1
) as found on true
where found.id is null
"""


CANCEL_MANY_TIMEOUT = 5.0
"""Time limit for a request that cancels many notifications."""


@dataclass(frozen=True, slots=True)
class CancelTerms:
    """The options for cancelling notifications.

    `actor` is the caller, for the audit log. A bulk request gets one entry with its `subject` and
    `selection`. Without a `subject`, each cancelled notification gets its own.
    `only_tests` limits the cancellation to test notifications, for a test API key. `replaceable` lets a
    paused broadcast create the notifications again when it resumes. With `whole_digests`, cancelling a digest
    also cancels the fallbacks of all notifications that it combines.
    """

    reason: str | None
    only_tests: bool
    actor: str | None = None
    subject: str = ""
    selection: Mapping[str, object] = field(default_factory=dict)
    replaceable: bool = False
    whole_digests: bool = True


class CancelStore:
    """Cancels notifications in PostgreSQL."""

    def __init__(self, database: Database, states: NotificationStates) -> None:
        self._database = database
        self._states = states

    async def cancel_key(self, wanted: NewCancels, caller: Principal) -> None:
        """Stop late requests too, if a cancel names only a `replace_key` and perhaps a user.

        Call it before `select`. A concurrent request then either sees this cancel, or is selected.
        """
        chosen = wanted.filter
        if chosen is None or chosen.replace_key is None or wanted.before is not None:
            return
        key, user, at = chosen.replace_key, chosen.user_id, now()
        if chosen == NotificationFilter(replace_key=key, user_id=user):
            is_for_all = caller.may(Scope.NOTIFICATIONS_READ)
            owner = all_owners(sandbox=caller.sandbox) if is_for_all else caller.owner
            async with self._database.transaction(timeout=CANCEL_MANY_TIMEOUT) as connection:
                await lock_keys(connection, [key])
                await record_cancel(connection, key, owner=owner, user=user, at=at)

    async def waits_for_other_key(self, wanted: NewCancels, caller: Principal) -> bool:
        """Whether a cancel by a `replace_key` misses a waiting notification of another API key.

        Call it if the caller has none of their own. Filters with more than the key and a user are not
        checked, because the result would reveal details of that notification.
        """
        chosen = wanted.filter
        if chosen is None or chosen.replace_key is None or caller.may(Scope.NOTIFICATIONS_READ):
            return False
        if chosen != NotificationFilter(replace_key=chosen.replace_key, user_id=chosen.user_id):
            return False
        waiting = msgspec.structs.replace(chosen, status=list(WAITING), sandbox=caller.sandbox)
        async with self._database.transaction(timeout=CANCEL_MANY_TIMEOUT) as connection:
            other_ids = await read_other_ids(connection, chosen.user_id)
            search = NotificationSearch(
                waiting, before=wanted.before, only_tests=caller.sandbox, limit=1, other_ids=other_ids
            )
            ids = await search.find_ids(connection)
            return bool(ids) and await connection.fetchval(_OWNER, ids[0]) != caller.owner

    async def select(self, wanted: NewCancels, caller: Principal) -> Selection:
        """Select the notifications that a bulk cancellation names: waiting ones first, then the oldest first.

        Waiting notifications are queried by their state, so any number of finished ones does not slow this
        down.
        """
        async with self._database.transaction(timeout=CANCEL_MANY_TIMEOUT) as connection:
            if wanted.filter is not None:
                return await _select_by_filter(connection, wanted.filter, wanted.before, caller)
            # Rare and common names need different indexes, and a cached plan does not know which it has.
            async with planned(connection, PLAN_EACH_TIME):
                select = _select_to_withdraw if wanted.withdraw else _select_by_name
                return await select(connection, wanted, caller)

    async def count(self, wanted: NewCancels, caller: Principal) -> int:
        """Count the selected notifications that are waiting, up to 10,000."""
        async with self._database.transaction(timeout=CANCEL_MANY_TIMEOUT) as connection:
            if wanted.filter is not None:
                found = await _select_by_filter(connection, wanted.filter, wanted.before, caller)
                return min(len(found.ids) + found.left, MAX_LEFT)
            condition, terms = _selection_sql(wanted, caller)
            async with planned(connection, PLAN_EACH_TIME):
                return await _count_waiting(connection, condition, terms, MAX_LEFT)

    async def cancel(self, ids: Sequence[UUID], barred: Collection[UUID], terms: CancelTerms) -> Locked:
        """Cancel those of `ids` that no worker can be sending, in one transaction; returns all their states.

        A notification is cancelled if it has not been picked up for publishing yet. It is also cancelled if
        it is in `barred` (the Redis ledger already blocks its send), and no worker has claimed the send in
        PostgreSQL. Finished notifications keep their state, and unknown ids are left out.
        """
        timeout = DATABASE_TIMEOUT if len(ids) == 1 else CANCEL_MANY_TIMEOUT
        async with self._states.transaction(timeout=timeout) as connection:
            locked = await lock(connection, ids, only_tests=terms.only_tests)
            meant = set(ids)
            found = [one for one in locked.values() if one.id in meant]
            if not terms.replaceable:
                await _prevent_broadcast_replacements(connection, found)
            waiting = [one for one in found if not one.status.settled]
            unsent = await find_unclaimed(connection, barred)
            moving = [one.id for one in waiting if one.is_untouched or one.id in unsent]
            if moving:
                await self._record_cancellations(connection, moving, terms)
            late = [one.id for one in found if one.id in barred and one.status.settled]
            if late and terms.reason:
                await connection.execute(_EXPLAIN, *span_of(late), terms.reason)
            if terms.actor is not None and not terms.subject:
                reported = [one for one in late if locked[one].status is Status.CANCELLED]
                for ended in moving + reported:
                    await audit(connection, terms.actor, "notification.cancelled", str(ended))
        cancelled = {one: msgspec.structs.replace(locked[one], status=Status.CANCELLED) for one in moving}
        return {one.id: one for one in found} | cancelled

    async def bar_retries(self, ids: Sequence[UUID]) -> None:
        """Store that notifications get no further attempt."""
        async with self._database.transaction(timeout=CANCEL_MANY_TIMEOUT) as connection:
            await bar_retries(connection, ids)

    async def fallbacks_of_events(self, digest_ids: Sequence[UUID]) -> list[UUID]:
        """The ids of the fallback notifications of all notifications that were merged into these digests."""
        rows = await self._database.fetch(_OF_EVENTS, digest_ids, timeout=CANCEL_MANY_TIMEOUT)
        return [row["fallback_id"] for row in rows]

    async def _record_cancellations(
        self, connection: Connection, ids: Sequence[UUID], terms: CancelTerms
    ) -> None:
        at = now()
        why = terms.reason
        endings = [
            StatusEvent(notification_id=one, status=Status.CANCELLED, at=at, detail=why) for one in ids
        ]
        await self._states.finish(connection, endings)
        if terms.actor is not None and terms.subject:
            # Without the reason: it may name a person, and the audit log is never erased.
            detail = {"cancelled": len(ids), **terms.selection}
            await audit(connection, terms.actor, "notifications.cancelled", terms.subject, detail)


async def _prevent_broadcast_replacements(
    connection: Connection, found: Sequence[LockedNotification]
) -> None:
    """Make the cancellation of the broadcast notifications in `found` permanent.

    A broadcast that resumes after a pause would otherwise create new notifications for their recipients.
    """
    recipients = [
        (one.broadcast_id, one.user_id) for one in found if one.broadcast_id and not one.status.settled
    ]
    if recipients:
        # Do this before the ledger bars them, because a worker or a pause may cancel them first.
        async with planned(connection, PLAN_EACH_TIME):
            await connection.execute(_NEVER_REPLACE, *map(list, zip(*recipients, strict=True)))
    cancelled = [one.id for one in found if one.status is Status.CANCELLED]
    if cancelled:
        async with planned(connection, PLAN_EACH_TIME):
            await connection.execute(_REPLACE_NO_MORE, cancelled)


_OWNER = "select owner from notifications where id = $1"
_OF_EVENTS = "select fallback_id from notifications where digest_id = any($1) and fallback_id is not null"
# These comparisons only fit the primary key (migrations/0035_recipients_by_key.sql).
_NEVER_REPLACE = """
update broadcast_recipients r set round = null
from unnest($1::uuid[], $2::uuid[]) as cancelled (broadcast_id, user_id)
where r.user_id = cancelled.user_id
    and (r.user_id, r.broadcast_id) >= (cancelled.user_id, cancelled.broadcast_id)
    and (r.user_id, r.broadcast_id) <= (cancelled.user_id, cancelled.broadcast_id)
"""
# A paused broadcast would otherwise create another notification for the same recipient.
_REPLACE_NO_MORE = """
with skipped as (
    update broadcast_recipients
    set due_at = null, skipped = 'cancelled', cancelled_by_pause = null
    where cancelled_by_pause = any($1::uuid[]) and due_at is not null
    returning broadcast_id
)
insert into broadcast_changes (broadcast_id, status, reason, change)
select broadcast_id, moved.*
from skipped cross join (values ('pending', '', -1), ('skipped', 'cancelled', 1)) as moved
"""
# A worker that met a barred notification may have reported it first, without the reason.
_EXPLAIN = """
update events set detail = $4
where notification_id = any($1::uuid[]) and notification_id between $2 and $3
    and attempt = 0 and status = 'cancelled' and detail is null
"""
