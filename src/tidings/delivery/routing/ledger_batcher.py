"""Claims and records sends in the ledger while their providers send them."""

import asyncio
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from math import inf
from time import monotonic
from typing import Any, Final, cast

from tidings.contracts.codes import ErrorOwner, Reason
from tidings.delivery.channel import Provider, Send
from tidings.delivery.ledger.arbiter import ClaimArbiter, SendClaimRequest
from tidings.delivery.ledger.claims import SendClaim
from tidings.delivery.ledger.entries import EntryChange
from tidings.delivery.outcome import Outcome, ProviderAccepted, ProviderResponse, Refused, Retry
from tidings.delivery.routing.breaker import CallPermit
from tidings.delivery.routing.budget import Budget
from tidings.kit.concurrency.background import TaskSet
from tidings.kit.concurrency.deadline_timer import DeadlineTimer
from tidings.kit.telemetry.logs import current_span, set_log_ids
from tidings.kit.telemetry.tracing.spans import tracing

QUICK_SECONDS: Final = 0.005
"""Connections that get their responses within this time share one call to the ledger."""
BATCH_SECONDS: Final = 0.002
"""How long one of them waits for the others."""
SLOW_SECONDS: Final = 0.05
"""A provider is slow if its response comes this long after the claim."""
RESUME_SECONDS: Final = 0.02
"""How long a recorded message may wait while its connection sends others, whose records it would delay."""
WORKER_STOPS: Final = Retry(
    Reason.SERVICE_UNAVAILABLE, "The worker was stopped before this send began", after=1.0, counted=False
)


@dataclass(slots=True, eq=False, kw_only=True)
class InFlightSend(Send[Any, Any]):
    """One message on its way to a provider, with the future that receives its result.

    Only a test email has no `claim`. `permit` is the circuit breaker's permission to call the provider.
    `prepare_record` turns the provider's response into the one that is recorded. `result` receives that
    response, or the outcome that prevented the send, or None if the provider was paused before the claim.
    """

    provider: Provider[Any, Any]
    claim: SendClaim | None
    permit: CallPermit | None
    budget: Budget | None = None
    prepare_record: Callable[[ProviderResponse], ProviderResponse]
    result: asyncio.Future[ProviderResponse | Outcome | None]
    is_claimed: bool = False
    since: float = field(default_factory=monotonic)
    claimed_at: float = 0.0
    seconds: float = 0.0
    """How long the response took."""

    def begin(self) -> None:
        self.since = monotonic()

    def fail(self, error: Exception) -> None:
        if not self.result.done():
            self.result.set_exception(error)

    @property
    def is_stopped(self) -> bool:
        return self.is_given_up or (self.claim is not None and self.claim.has_expired_for(self.provider))

    async def is_cancelled(self) -> bool:
        return self.claim is not None and await self.claim.is_cancelled()

    @property
    def is_given_up(self) -> bool:
        """Whether this send must no longer be made.

        It has a result already, was cancelled, or the provider's circuit breaker opened while it waited.
        """
        return self.result.done() or (
            not self.is_claimed and self.permit is not None and self.permit.is_revoked
        )

    @property
    def retry_window(self) -> float:
        return inf if self.claim is None else self.claim.retry_window

    def note_failure(self, refused: Refused) -> None:
        if self.permit is not None:
            self.permit.record_response(refused)

    async def pace(self) -> None:
        if self.budget is not None:
            await self.budget.pace(self.outbound.message.priority)

    def end(self, result: ProviderResponse | Outcome | None) -> None:
        """Set the send's result, which wakes the task that waits for it."""
        if not self.result.done():
            self.result.set_result(result)


class _LedgerBatch:
    """The finished sends to record and the next sends to claim, which share one call to the ledger."""

    __slots__ = ("accepted", "callers", "changes", "following", "is_due")

    def __init__(self) -> None:
        self.is_due = False
        self.accepted: dict[InFlightSend, ProviderAccepted] = {}
        self.changes: list[EntryChange] = []
        self.following: list[InFlightSend] = []
        self.callers: list[asyncio.Future[Exception | None]] = []


class LedgerBatcher:
    """Batches a worker's writes to the ledger.

    Provider adapters call this object between sends. One Redis call then records the finished sends and
    claims the next ones. If a caller is cancelled, its sends are still recorded.
    """

    def __init__(self, arbiter: ClaimArbiter) -> None:
        self._arbiter = arbiter
        self._loop = asyncio.get_running_loop()
        self._batch = _LedgerBatch()
        self._timer = DeadlineTimer(self._schedule_flush)
        self._running = TaskSet()
        self._awaited: set[InFlightSend] = set()
        """The sends of the last batch that have no response yet."""
        self._recorded: dict[InFlightSend, ProviderAccepted] = {}
        self.providers_are_slow = False
        """Whether the last accepted send had a slow provider."""
        self._claims_until = inf

    async def __call__(
        self,
        responses: Sequence[tuple[Send[Any, Any], ProviderResponse]],
        following: Sequence[Send[Any, Any]],
    ) -> Sequence[bool]:
        """Record the provider's `responses` in the ledger, and claim the sends in `following`.

        Returns a flag for each send in `following`: whether it may go to the provider.
        """
        sends = cast("Sequence[InFlightSend]", following)
        batch = self._batch
        at = monotonic()
        is_quick = False
        for send, given in cast("Sequence[tuple[InFlightSend, ProviderResponse]]", responses):
            self._awaited.discard(send)
            send.seconds = at - send.since
            response = send.prepare_record(given)
            is_quick = at - send.claimed_at < QUICK_SECONDS
            if send.claim is not None and isinstance(response, ProviderAccepted):
                self.providers_are_slow = at - send.claimed_at > SLOW_SECONDS
                record = send.claim.finish_accepted(response)
                batch.accepted[send] = record
                batch.changes.append(EntryChange(send.claim.entry_key, record))
            else:
                self.resume()  # the breaker counts failures in a row
                send.end(response)
        if not (is_quick and sends and self._awaited):
            self._schedule_flush()
        elif not batch.callers:
            self._timer.set(BATCH_SECONDS)
        batch.following += sends
        done = self._loop.create_future()
        batch.callers.append(done)
        bug = await done
        if bug is not None:
            raise redacted_bug(bug)
        return [not send.result.done() for send in sends]

    def stop_claiming(self, *, after: float) -> None:
        """Begin no send later than `after` seconds from now, because the worker stops.

        If the worker ended before the provider's response, the next one would repeat that send.
        """
        self._claims_until = min(self._claims_until, monotonic() + after)

    def resume(self) -> None:
        """Wake the tasks whose sends have been recorded in the ledger."""
        recorded = self._recorded
        self._recorded = {}
        for send, response in recorded.items():
            send.end(response)

    def _schedule_flush(self) -> None:
        """Flush the batch in the next iteration of the event loop. Callers can join it until then."""
        if not self._batch.is_due:
            self._batch.is_due = True
            self._running.keep_until_done(self._loop.create_task(self._flush_batch()))

    async def _flush_batch(self) -> None:
        """Write the current batch to the ledger, and wake its callers."""
        batch = self._batch
        self._batch = _LedgerBatch()
        self._timer.clear()
        if len(batch.callers) > 1:
            set_log_ids({})
        if tracing.begin is not None:
            current_span.set(joined_span_ids([*batch.accepted, *batch.following]))
        try:
            await self._record_and_claim(batch)
            bug = None
        except Exception as error:  # noqa: BLE001 - it belongs to every caller
            bug = error
        for caller in batch.callers:
            if not caller.done():
                caller.set_result(bug)
        if batch.following and batch.accepted and not self._recorded:
            self._loop.call_later(RESUME_SECONDS, self.resume)
        self._recorded.update(batch.accepted)
        if not batch.following:
            self.resume()

    async def _record_and_claim(self, batch: _LedgerBatch) -> None:
        """Make the ledger call of a batch, and end each send whose claim is denied."""
        requests = _collect_claim_requests(
            batch.following, batch.changes, is_stopping=monotonic() >= self._claims_until
        )
        if requests:
            self._awaited = {send for send, _, _ in requests}
        claim_results = await self._arbiter.record_and_claim(
            batch.changes, [claim for _, _, claim in requests]
        )
        unused_claims = []
        for (send, claim, _), claim_result in zip(requests, claim_results, strict=True):
            stopped = send.context.copy().run(claim.handle_response, claim_result, send.provider)
            if send.result.done():
                unused_claims.append(claim)
            elif stopped is not None:
                send.end(stopped)
            elif send.in_batch and not claim.may_join_batch:
                send.end(
                    Refused(send.provider.name, ErrorOwner.AMBIGUOUS, "It needs its own key", of_batch=True)
                )
        for claim in unused_claims:
            await claim.release()
        late = [(one, one.claim) for one in batch.following if one.claim and one.claim.needs_recheck()]
        if late:
            await asyncio.gather(*(_recheck_send(send, claim) for send, claim in late))
        at = monotonic()
        for send in batch.following:
            if not send.result.done():
                send.is_claimed = True
                send.claimed_at = at


async def _recheck_send(send: InFlightSend, claim: SendClaim) -> None:
    """After a wait, end a send if the recipient's consent, a limit or its expiry now forbids it.

    A send that is already claimed in the ledger, as when a call to the provider is repeated, is not checked.
    """
    if send.is_claimed or send.result.done():
        return
    stopped = await claim.recheck()
    if stopped:
        send.end(stopped)


def _collect_claim_requests(
    sends: Sequence[InFlightSend], changes: list[EntryChange], *, is_stopping: bool
) -> list[tuple[InFlightSend, SendClaim, SendClaimRequest]]:
    """List the ledger claims to request for these sends, and end the sends that must no longer be made.

    If a send's ledger entry only needs an update, the update is appended to `changes` instead.
    """
    requests = []
    for send in sends:
        if send.is_given_up:
            send.end(None)
        elif send.claim is not None:
            step = send.claim.plan_ledger_step(send.provider, in_batch=send.in_batch)
            if isinstance(step, SendClaimRequest) and is_stopping:
                send.end(WORKER_STOPS)
            elif isinstance(step, SendClaimRequest):
                requests.append((send, send.claim, step))
            elif isinstance(step, EntryChange):
                changes.append(step)
            elif step is not None:
                send.end(step)
    return requests


def redacted_bug(error: Exception) -> Exception:
    """Wrap an unexpected error that several sends share. Its text is left out: it may quote a secret."""
    bug = RuntimeError(f"{type(error).__name__} while it was sent with other messages")
    bug.__cause__ = error
    return bug


def joined_span_ids(sends: Sequence[InFlightSend]) -> str | None:
    """The tracing spans of these sends, separated by commas, to which their shared call is linked."""
    return ",".join(filter(None, (send.context.get(current_span) for send in sends))) or None
