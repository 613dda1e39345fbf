"""Decides what a response of the API means for a row, and when the row needs the relay again."""

import random
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from http import HTTPStatus
from typing import Final
from uuid import UUID

from msgspec import Struct

from tidings.client.http import STILL_RUNNING
from tidings.contracts.batches import BatchItem, BatchProblem
from tidings.contracts.channels import MISSING_ADDRESS
from tidings.contracts.codes import Reason, Status
from tidings.contracts.lookups import LookedUp, StateCount

REQUEST_ID_PREFIX: Final = "outbox-"
MAX_REQUEST_BYTES: Final = 16 * 1024 * 1024
KEY_REUSED: Final = "idempotency_key_reused"

CLOCK_SECONDS: Final = 300.0
"""How far the clock of the application's database may be ahead of the gateway's."""
FIRST_POLL_SECONDS: Final = 1.0
LONGEST_RETRY_SECONDS: Final = 60.0
MAX_POLL_INTERVAL_WHILE_WAITING: Final = timedelta(minutes=10)
MAX_POLL_INTERVAL: Final = timedelta(days=2)
LATE_REPORTS: Final = timedelta(days=7)
"""For how long a finished row is followed. Mail servers give up after five days, and only then report it."""

_NOT_ABOUT_THE_ROW: Final = (
    HTTPStatus.UNAUTHORIZED,
    HTTPStatus.FORBIDDEN,
    HTTPStatus.REQUEST_TIMEOUT,
    HTTPStatus.TOO_MANY_REQUESTS,
)
_ARRIVED: Final = (Status.SENT, Status.DELIVERED)
_NEVER_CHANGE: Final = (Status.BOUNCED, Status.SUPPRESSED, Status.EXPIRED)


@dataclass(frozen=True, slots=True)
class ClaimedRow:
    """A row that this relay is sending. `may_be_known`: Tidings may have it, without its idempotency key.

    `was_accepted`: the application has reset an accepted row. A failover would have lost `accepted_at` too.
    `earliest`: the earlier of `created_at`, which may be wrong, and `send_at`, by the database's clock.
    `written_at`: when the row was written, by our clock.
    """

    id: UUID
    attempts: int
    was_waiting: bool
    was_accepted: bool
    may_be_known: bool
    earliest: float
    written_at: float

    @property
    def request_id(self) -> str:
        return f"{REQUEST_ID_PREFIX}{self.id}"

    def could_have_caused(self, found: LookedUp, clock_seconds: float) -> bool:
        """False if the notification is older than the row: the application has used the id before."""
        return found.accepted_at.timestamp() >= self.earliest - clock_seconds


class AttemptResult(Struct, frozen=True):
    """The result of an attempt. After `delay` seconds, the row is tried again or followed."""

    id: UUID
    attempts: int
    status: str
    reason: str | None = None
    problem: object = None
    notification_id: UUID | None = None
    delay: float | None = None
    is_acceptance: bool = False


@dataclass(frozen=True, slots=True)
class FollowedRow:
    """An accepted row. `left_out` is the reason why some of its recipients got no notification."""

    id: UUID
    notification_id: UUID | None
    check_at: datetime
    status: str
    reason: str | None
    left_out: str | None
    age: timedelta
    finished_for: timedelta


class Outcome(Struct, frozen=True, kw_only=True):
    """The state of a row's notifications. Without a `delay`, they are not followed any longer."""

    id: UUID
    check_at: datetime
    status: str
    reason: str | None
    counts: list[StateCount] | None
    finished: bool
    delay: float | None


def written_at(created_at: float | None, clock: float, asked: float, answered: float) -> float:
    """A row's `created_at` by our clock. The database read its `clock` between `asked` and `answered`.

    A row of unknown age counts as very old, so that it undoes no change.
    """
    if created_at is None or not 0 < created_at < clock + CLOCK_SECONDS:
        return 0
    lead = 0 if asked <= clock <= answered else clock - asked
    return min(created_at, clock) - lead


def accepted(
    claim: ClaimedRow, notification_id: UUID, problem: dict[str, object] | None = None
) -> AttemptResult:
    delay = FIRST_POLL_SECONDS
    return AttemptResult(
        claim.id, claim.attempts, "accepted", None, problem, notification_id, delay, is_acceptance=True
    )


def rejected(claim: ClaimedRow, problem: BatchProblem) -> AttemptResult:
    return AttemptResult(claim.id, claim.attempts, "rejected", problem.code, problem)


def replaced(claim: ClaimedRow) -> AttemptResult:
    """The result for a row that is not sent, because a newer one has its `replace_key`."""
    return AttemptResult(claim.id, claim.attempts, Status.CANCELLED)


def postponed(claim: ClaimedRow, problem: BatchProblem, *, called: bool = True) -> AttemptResult:
    """Try again later. The row is only `waiting` again if it is certain that it was never accepted.

    The delays differ, so that a row that makes its whole batch fail is soon in a batch of its own.
    """
    refused = not called or (problem.status in _NOT_ABOUT_THE_ROW)
    status = "waiting" if claim.was_waiting and refused else "sending"
    delay = min(max(2.0 ** min(claim.attempts - 1, 10), problem.retry_after or 0), LONGEST_RETRY_SECONDS)
    delay *= random.uniform(1, 1.5)  # noqa: S311 - not a secret
    return AttemptResult(claim.id, claim.attempts, status, problem.code, problem, delay=delay)


def attempt_result(claim: ClaimedRow, item: BatchItem) -> AttemptResult:
    """The result for a row, from its item in the response to a batch."""
    if (problem := item.problem) is not None:
        passing = problem.status in _NOT_ABOUT_THE_ROW or problem.code == STILL_RUNNING
        is_outage = problem.status >= HTTPStatus.INTERNAL_SERVER_ERROR
        return postponed(claim, problem) if passing or is_outage else rejected(claim, problem)
    assert item.id is not None  # noqa: S101 - an item has an id or a problem
    left_out = [one for one in item.left_out if one.reason not in {"actor", "repeated"}]
    missed = next((one.reason for one in left_out if one.reason in {"unknown_user", "rate_limited"}), None)
    given = {"code": missed, "left_out": left_out, "warnings": item.warnings}
    notes: dict[str, object] = {name: value for name, value in given.items() if value}
    return accepted(claim, item.id, notes or None)


def already_accepted() -> BatchProblem:
    detail = "This row was accepted before, so it cannot be sent again. Insert a new row instead"
    return BatchProblem(status=HTTPStatus.UNPROCESSABLE_ENTITY, code="invalid_request", detail=detail)


def unsendable(
    kind: str | None, own_fields: Sequence[str], *, fits: bool, has_replace_key: bool = False
) -> BatchProblem | None:
    """The problem of a request that the relay does not pass on. `kind` is its type in JSON."""
    if kind != "object":
        detail = f"The request must be a JSON object, but it is of the type {kind or 'null'}"
        detail += ". It may have been encoded twice" if kind == "string" else ""
    elif "request_id" in own_fields:
        detail = "Leave `request_id` out: the relay makes it from the row's id. Use `dedupe_key` instead"
    elif "send_at" in own_fields and not has_replace_key:
        detail = "Move `send_at` from the request to the column, so that deleting the row cancels it"
    else:
        return None if fits else too_large()
    return BatchProblem(status=HTTPStatus.UNPROCESSABLE_ENTITY, code="invalid_request", detail=detail)


def too_large() -> BatchProblem:
    detail = f"The request cannot be read as UTF-8 of up to {MAX_REQUEST_BYTES:,} bytes (16 MiB)"
    return BatchProblem(status=HTTPStatus.REQUEST_ENTITY_TOO_LARGE, code="body_too_large", detail=detail)


def outcome_of(row: FollowedRow, found: LookedUp | None) -> Outcome:
    """The state of a row, by all notifications of its request. `found` is None if Tidings has none."""
    if found is None:
        status, reason = (row.status, row.reason) if row.finished_for else ("unknown", "unknown_notification")
        finished = True
        final = False
    else:
        status, reason = _summarize_states(found.counts, row.left_out)
        finished = all(one.status.settled for one in found.counts)
        final = all(one.status in _NEVER_CHANGE for one in found.counts)
    # Each look is a write in the application's database, so the intervals grow quickly.
    delay = (
        min(row.age * 4, MAX_POLL_INTERVAL) if finished else min(row.age / 2, MAX_POLL_INTERVAL_WHILE_WAITING)
    )
    is_over = final or (finished and row.finished_for > LATE_REPORTS)
    return Outcome(
        id=row.id,
        check_at=row.check_at,
        status=status,
        reason=reason,
        counts=None if found is None else found.counts,
        finished=finished,
        delay=None if is_over else max(delay.total_seconds(), FIRST_POLL_SECONDS),
    )


def _summarize_states(counts: Sequence[StateCount], left_out: str | None) -> tuple[str, str | None]:
    """One state for all notifications. It is only `sent` or `delivered` if none of them failed."""
    meant = [one for one in counts if not _is_spare(one)] or counts
    if waiting := [one for one in meant if not one.status.settled]:
        return waiting[0].status, waiting[0].reason
    failed = [one for one in meant if one.status not in _ARRIVED]
    if len(failed) == len(meant):
        return failed[0].status, failed[0].reason
    if failed or left_out:
        return "partly_sent", (failed[0].reason or failed[0].status) if failed else left_out
    return Status.SENT if any(one.status is Status.SENT for one in meant) else Status.DELIVERED, None


def _is_spare(one: StateCount) -> bool:
    """Whether these are fallbacks that were not needed, or channels that a template skipped."""
    return one.reason is Reason.NOT_NEEDED or (
        one.status is Status.SUPPRESSED and one.reason in MISSING_ADDRESS
    )
