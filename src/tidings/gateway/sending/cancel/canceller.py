"""Decides whether a notification can still be cancelled: always yes or no, never "maybe".

If the sweeper has not taken the notification yet, PostgreSQL decides. If it may be at the broker or with a
worker, the delivery ledger decides, because the worker has to claim it there just before it sends the body.
The state changes only after that, unless a worker without Redis has claimed the send in PostgreSQL. If this
process dies in between, the worker reports the cancellation.
"""

from collections.abc import Sequence
from uuid import UUID

import msgspec
from prometheus_client import Counter

from tidings.contracts.cancels import MAX_CANCELS, CancelAnswer, CancelItem, CancelProblem, NewCancels
from tidings.contracts.codes import Status
from tidings.contracts.secrets import HIDDEN
from tidings.contracts.warnings import RequestWarning
from tidings.gateway.history.search.store import NOTIFICATION
from tidings.gateway.notifications.progress import LockedNotification
from tidings.gateway.notifications.replacing.rules import NOT_CANCELLED_FOR_OTHER_KEY
from tidings.gateway.sending.cancel.ledger import CancelLedger
from tidings.gateway.sending.cancel.store import CancelStore, CancelTerms
from tidings.kit.errors import Conflict, ProblemError, Unavailable
from tidings.kit.formats.chunks import in_chunks
from tidings.kit.ids import time_of, uuid_of
from tidings.kit.security.auth import Principal
from tidings.kit.settings import name_variable

CANCELS = Counter("tidings_cancels_total", "Requests to cancel a notification, by result", ["answer"])

MAX_AUDITED_REQUESTS = 20


class Canceller:
    """Cancels notifications, one or many."""

    def __init__(self, store: CancelStore, ledger: CancelLedger) -> None:
        self._store = store
        self._ledger = ledger

    async def cancel(self, notification_id: UUID, reason: str | None, caller: Principal) -> None:
        """Cancel a notification. After this returns, it is never sent. Repeating it is harmless.

        Raises:
            NotFound: there is no such notification, or a test key cannot see it.
            Conflict: a worker has begun to send it, or it is finished.
            Unavailable: PostgreSQL or Redis is not responding, so it may still be sent.
        """
        decided = await self._try_cancel([notification_id], CancelTerms(reason, caller.sandbox, caller.owner))
        if not decided:
            raise NOTIFICATION.missing(notification_id)
        ((_, problem),) = decided
        if problem is not None:
            raise problem

    async def cancel_many(self, wanted: NewCancels, caller: Principal) -> CancelAnswer:
        """Cancel up to 1,000 of the selected notifications, independently of each other."""
        if wanted.dry_run:
            waiting = await self._store.count(wanted, caller)
            warnings = [] if waiting else await self._warn_of_other_key(wanted, caller)
            return CancelAnswer(cancelled=0, refused=0, left=waiting, unknown=[], items=[], warnings=warnings)
        await self._store.cancel_key(wanted, caller)
        found = await self._store.select(wanted, caller)
        terms = CancelTerms(
            wanted.reason, caller.sandbox, caller.owner, _audit_subject(wanted), describe_selection(wanted)
        )
        items = await self.cancel_each(found.ids, terms)
        refused = sum(item.problem is not None for item in items)
        cancelled = len(items) - refused
        return CancelAnswer(
            cancelled=cancelled,
            refused=refused,
            left=found.left,
            unknown=found.unknown,
            items=items,
            warnings=[] if items else await self._warn_of_other_key(wanted, caller),
        )

    async def cancel_each(self, ids: Sequence[UUID], terms: CancelTerms) -> list[CancelItem]:
        """Cancel up to 1,000 notifications. Unknown ids are left out."""
        return [_build_item_result(state, problem) for state, problem in await self._try_cancel(ids, terms)]

    async def cancel_queued(self, ids: Sequence[UUID], reason: str) -> None:
        """Cancel these notifications, unless a worker is already sending them. The audit log gets no entries.

        The delivery ledger bars them first, which takes about a second for 100,000. Then their states change.
        """
        # Broadcasts create their notifications when these are due.
        decisions = await self._ledger.bar(ids, {one: time_of(one) for one in ids})
        barred = [one for one, is_barred in decisions.items() if is_barred]
        terms = CancelTerms(reason, only_tests=False, replaceable=True)
        for some in in_chunks(barred, MAX_CANCELS):
            await self._store.cancel(some, some, terms)
            CANCELS.labels("cancelled").inc(len(some))

    async def stop_retries(self, ids: Sequence[UUID]) -> list[UUID]:
        """Bar further attempts of the notifications that wait after an unknown outcome; returns their ids."""
        if stopped := await self._ledger.stop_retries(ids):
            await self._store.bar_retries(stopped)
        return stopped

    async def _warn_of_other_key(self, wanted: NewCancels, caller: Principal) -> list[RequestWarning]:
        return [NOT_CANCELLED_FOR_OTHER_KEY] if await self._store.waits_for_other_key(wanted, caller) else []

    async def _try_cancel(
        self, ids: Sequence[UUID], terms: CancelTerms
    ) -> list[tuple[LockedNotification, ProblemError | None]]:
        """Cancel notifications where possible; returns the state of each, with an error if that failed."""
        states = await self._store.cancel(ids, (), terms)
        waiting = {one.id: one.due_at for one in states.values() if not one.status.settled}
        decisions = await self._ledger.bar(list(waiting), waiting)
        barred = [one for one, is_barred in decisions.items() if is_barred]
        if barred:
            states |= await self._store.cancel(barred, barred, terms)
        stopped = await self.stop_retries([one for one in decisions if not decisions[one]])
        # These were claimed in PostgreSQL first. Their mark in Redis still bars further attempts.
        stopped += [one for one in barred if not states[one].status.settled]
        # A stopped notification fails, which would cause its fallback, or the fallbacks of its events.
        fallbacks = [fallback for one in stopped if (fallback := states[one].fallback_id)]
        if stopped and terms.whole_digests:
            fallbacks += await self._store.fallbacks_of_events(stopped)
        for chunk in in_chunks(fallbacks, MAX_CANCELS):
            states |= await self._store.cancel(chunk, (), terms)
        found = [states[one] for one in ids if one in states]
        decided = [(one, _cancel_error(one, decisions, is_stopped=one.id in stopped)) for one in found]
        for _, problem in decided:
            CANCELS.labels("cancelled" if problem is None else problem.code).inc()
        return decided


def _audit_subject(wanted: NewCancels) -> str:
    if wanted.request_ids is not None:
        return "request_ids"
    if wanted.filter is not None:
        return "filter"
    return str(wanted.group_id or wanted.schedule_id)


def describe_selection(wanted: NewCancels) -> dict[str, object]:
    """The first request ids, or the filter, for the audit log.

    An erasure deletes a user's topics and replace keys, but cannot change the log. So they are dots here.
    """
    if wanted.request_ids is not None:
        return {"request_ids": wanted.request_ids[:MAX_AUDITED_REQUESTS]}
    given = msgspec.to_builtins(wanted.filter) or {}
    personal = {"replace_key"}
    if "user_id" in given:
        given["user_id"] = str(uuid_of(given["user_id"]) or HIDDEN)
        personal.add("topic")
    return {name: HIDDEN if name in personal else value for name, value in given.items()}


def _cancel_error(
    state: LockedNotification, decisions: dict[UUID, bool], *, is_stopped: bool
) -> ProblemError | None:
    if state.status is Status.CANCELLED:
        return None
    if state.status.settled:
        message = f"The notification {state.id} is already {state.status}, so it cannot be cancelled"
        return Conflict(message, code="already_settled")
    if state.id in decisions:
        message = (
            f"A worker has already started to send the notification {state.id}, which is "
            f"{state.status}. It may have arrived"
        ) + (", but it gets no further attempt" if is_stopped else "")
        return Conflict(message, code="already_sending")
    message = (
        f"Cannot find out whether the notification {state.id} was sent. Redis is not responding, is full "
        "or has just lost its data, or the workers use another one "
        f"(compare {name_variable('TIDINGS_CACHE_URL')}). The notification may still be sent. Try again"
    )
    return Unavailable(message, code="cache_unavailable")


def _build_item_result(state: LockedNotification, problem: ProblemError | None) -> CancelItem:
    refused = None
    if problem is not None:
        refused = CancelProblem(status=problem.status, code=problem.code, detail=problem.detail)
    return CancelItem(id=state.id, request_id=state.request_id, status=state.status, problem=refused)
