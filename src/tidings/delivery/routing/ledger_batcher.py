"""Claims and records sends in the ledger while their providers send them."""

import asyncio
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from math import inf
from time import monotonic
from typing import Any, Final, cast

from tidings.contracts.codes import ErrorOwner
from tidings.delivery.channel import Provider, Send
from tidings.delivery.ledger.arbiter import ClaimArbiter, SendClaimRequest
from tidings.delivery.ledger.claims import SendClaim
from tidings.delivery.ledger.entries import EntryChange
from tidings.delivery.outcome import Outcome, ProviderAccepted, ProviderResponse, Refused
from tidings.delivery.routing.breaker import CallPermit
from tidings.delivery.routing.budget import Budget
from tidings.kit.concurrency.deadline_timer import DeadlineTimer
from tidings.kit.telemetry.logs import current_span, set_log_ids
from tidings.kit.telemetry.tracing.spans import tracing

QUICK_SECONDS: Final = 0.005
"""Connections that get their answers within this time take their turns together, in one call."""
BATCH_SECONDS: Final = 0.002
"""How long one of them waits for the others."""
SLOW_SECONDS: Final = 0.05
"""A provider is slow if its answer comes this long after the claim."""
RESUME_SECONDS: Final = 0.02
"""How long a recorded message may wait while its connection sends others, whose records it would delay."""


@dataclass(slots=True, eq=False, kw_only=True)
class InFlightSend(Send[Any, Any]):
    """A send as the pipeline knows it. Only a test email has no `claim`.

    `prepare_record` turns the provider's answer into the one that is recorded. `result` is that answer, the outcome
    that stopped the claim, or None if the provider was paused before the send was claimed.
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
    """How long the answer took."""

    def begin(self) -> None:
        self.since = monotonic()

    def fail(self, error: Exception) -> None:
        if not self.result.done():
            self.result.set_exception(error)

    @property
    def is_stopped(self) -> bool:
        return self.is_given_up or (self.claim is not None and self.claim.has_expired_for(self.provider))

    @property
    def is_given_up(self) -> bool:
        """Whether the send has ended, was cancelled, or has lost its permit while it waited."""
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
        """Let the message continue."""
        if not self.result.done():
            self.result.set_result(result)


class _LedgerBatch:
    """The turns that share one call to the ledger."""

    __slots__ = ("accepted", "callers", "changes", "following", "is_due")

    def __init__(self) -> None:
        self.is_due = False
        self.accepted: dict[InFlightSend, ProviderAccepted] = {}
        self.changes: list[EntryChange] = []
        self.following: list[InFlightSend] = []
        self.callers: list[asyncio.Future[Exception | None]] = []


class LedgerBatcher:
    """The `Turn` of all providers of a worker. A caller that is cancelled does not stop its records."""

    def __init__(self, arbiter: ClaimArbiter) -> None:
        self._arbiter = arbiter
        self._loop = asyncio.get_running_loop()
        self._batch = _LedgerBatch()
        self._timer = DeadlineTimer(self._schedule_flush)
        self._running: set[asyncio.Task[None]] = set()
        self._awaited: set[InFlightSend] = set()
        """The sends of the last round that have no answer yet."""
        self._recorded: dict[InFlightSend, ProviderAccepted] = {}
        self.providers_are_slow = False
        """Whether the last accepted send had a slow provider."""

    async def __call__(
        self,
        responses: Sequence[tuple[Send[Any, Any], ProviderResponse]],
        following: Sequence[Send[Any, Any]],
    ) -> Sequence[bool]:
        """Record the answers, and claim the following sends. Returns which of these may be sent."""
        sends = cast("Sequence[InFlightSend]", following)
        batch, at, is_quick = self._batch, monotonic(), False
        for send, given in cast("Sequence[tuple[InFlightSend, ProviderResponse]]", responses):
            self._awaited.discard(send)
            send.seconds, response = at - send.since, send.prepare_record(given)
            is_quick = at - send.claimed_at < QUICK_SECONDS
            if send.claim is not None and isinstance(response, ProviderAccepted):
                self.providers_are_slow = at - send.claimed_at > SLOW_SECONDS
                batch.accepted[send] = record = send.claim.finish_accepted(response)
                batch.changes += send.claim.changes_for(record)
            else:
                self.resume()  # the breaker counts failures in a row
                send.end(response)
        if not (is_quick and sends and self._awaited):
            self._schedule_flush()
        elif not batch.callers:
            self._timer.set(BATCH_SECONDS)
        batch.following += sends
        batch.callers.append(done := self._loop.create_future())
        if (bug := await done) is not None:
            raise redacted_bug(bug)
        return [not send.result.done() for send in sends]

    def resume(self) -> None:
        """Let the recorded messages continue."""
        recorded, self._recorded = self._recorded, {}
        for send, response in recorded.items():
            send.end(response)

    def _schedule_flush(self) -> None:
        """Make the call in the next pass of the event loop. Turns can join it until then."""
        if not self._batch.is_due:
            self._batch.is_due = True
            self._running.add(task := self._loop.create_task(self._flush_batch()))
            task.add_done_callback(self._running.discard)

    async def _flush_batch(self) -> None:
        batch, self._batch = self._batch, _LedgerBatch()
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
        requests = _collect_claim_requests(batch.following, batch.changes)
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
        if late := [(one, one.claim) for one in batch.following if one.claim and one.claim.needs_recheck()]:
            await asyncio.gather(*(_recheck_send(send, claim) for send, claim in late))
        at = monotonic()
        for send in batch.following:
            if not send.result.done():
                send.is_claimed, send.claimed_at = True, at


async def _recheck_send(send: InFlightSend, claim: SendClaim) -> None:
    """End a send that has waited, if a change or a limit stops it now. A repeated request continues."""
    if not (send.is_claimed or send.result.done()) and (stopped := await claim.recheck()):
        send.end(stopped)


def _collect_claim_requests(
    sends: Sequence[InFlightSend], changes: list[EntryChange]
) -> list[tuple[InFlightSend, SendClaim, SendClaimRequest]]:
    """End the sends that are stopped. Returns the new claims, and adds moved ones to `changes`."""
    requests = []
    for send in sends:
        if send.is_given_up:
            send.end(None)
        elif send.claim is not None:
            step = send.claim.plan_ledger_step(send.provider, in_batch=send.in_batch)
            if isinstance(step, SendClaimRequest):
                requests.append((send, send.claim, step))
            elif isinstance(step, EntryChange):
                changes.append(step)
            elif step is not None:
                send.end(step)
    return requests


def redacted_bug(error: Exception) -> Exception:
    """An error for the timelines of several sends. It has no text that could quote the secret of one."""
    bug = RuntimeError(f"{type(error).__name__} while it was sent with other messages")
    bug.__cause__ = error
    return bug


def joined_span_ids(sends: Sequence[InFlightSend]) -> str | None:
    """The spans to which a shared call is linked."""
    return ",".join(filter(None, (send.context.get(current_span) for send in sends))) or None
