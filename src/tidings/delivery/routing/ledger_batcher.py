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
from tidings.delivery.outcome import Answer, Outcome, ProviderAccepted, Refused
from tidings.delivery.routing.breaker import CallPermit
from tidings.delivery.routing.budget import Budget
from tidings.kit.concurrency.deadline_timer import DeadlineTimer
from tidings.kit.telemetry.logs import current_span, set_log_ids
from tidings.kit.telemetry.tracing.spans import tracing

QUICK_SECONDS: Final = 0.005
"""Connections that get their answers within this time take their turns together, in one call."""
ROUND_SECONDS: Final = 0.002
"""How long one of them waits for the others."""
SLOW_SECONDS: Final = 0.05
"""A provider is slow if its answer comes this long after the claim."""
RESUME_SECONDS: Final = 0.02
"""How long a recorded message may wait while its connection sends others, whose records it would delay."""


@dataclass(slots=True, eq=False, kw_only=True)
class OpenSend(Send[Any, Any]):
    """A send as the pipeline knows it. Only a test email has no `claim`.

    `shown` turns the provider's answer into the one that is recorded. `result` is that answer, the outcome
    that stopped the claim, or None if the provider was paused before the send was claimed.
    """

    provider: Provider[Any, Any]
    claim: SendClaim | None
    permit: CallPermit | None
    budget: Budget | None = None
    shown: Callable[[Answer], Answer]
    result: asyncio.Future[Answer | Outcome | None]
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
        return self.result.done() or (not self.is_claimed and self.permit is not None and self.permit.lapsed)

    @property
    def patience(self) -> float:
        return inf if self.claim is None else self.claim.retry_window

    def note_failure(self, refused: Refused) -> None:
        if self.permit is not None:
            self.permit.note(refused)

    async def pace(self) -> None:
        if self.budget is not None:
            await self.budget.pace(self.outbound.message.priority)

    def end(self, result: Answer | Outcome | None) -> None:
        """Let the message continue."""
        if not self.result.done():
            self.result.set_result(result)


class _Round:
    """The turns that share one call to the ledger."""

    __slots__ = ("accepted", "callers", "changes", "following", "is_due")

    def __init__(self) -> None:
        self.is_due = False
        self.accepted: dict[OpenSend, ProviderAccepted] = {}
        self.changes: list[EntryChange] = []
        self.following: list[OpenSend] = []
        self.callers: list[asyncio.Future[Exception | None]] = []


class Turns:
    """The `Turn` of all providers of a worker. A caller that is cancelled does not stop its records."""

    def __init__(self, arbiter: ClaimArbiter) -> None:
        self._arbiter = arbiter
        self._loop = asyncio.get_running_loop()
        self._round = _Round()
        self._alarm = DeadlineTimer(self._start_round)
        self._running: set[asyncio.Task[None]] = set()
        self._awaited: set[OpenSend] = set()
        """The sends of the last round that have no answer yet."""
        self._recorded: dict[OpenSend, ProviderAccepted] = {}
        self.are_slow = False
        """Whether the last accepted send had a slow provider."""

    async def __call__(
        self, answers: Sequence[tuple[Send[Any, Any], Answer]], following: Sequence[Send[Any, Any]]
    ) -> Sequence[bool]:
        """Record the answers, and claim the following sends. Returns which of these may be sent."""
        sends = cast("Sequence[OpenSend]", following)
        own, at, is_quick = self._round, monotonic(), False
        for send, given in cast("Sequence[tuple[OpenSend, Answer]]", answers):
            self._awaited.discard(send)
            send.seconds, answer = at - send.since, send.shown(given)
            is_quick = at - send.claimed_at < QUICK_SECONDS
            if send.claim is not None and isinstance(answer, ProviderAccepted):
                self.are_slow = at - send.claimed_at > SLOW_SECONDS
                own.accepted[send] = record = send.claim.finish_accepted(answer)
                own.changes += send.claim.changes_for(record)
            else:
                self.resume()  # the breaker counts failures in a row
                send.end(answer)
        if not (is_quick and sends and self._awaited):
            self._start_round()
        elif not own.callers:
            self._alarm.set(ROUND_SECONDS)
        own.following += sends
        own.callers.append(done := self._loop.create_future())
        if (bug := await done) is not None:
            raise shared_bug(bug)
        return [not send.result.done() for send in sends]

    def resume(self) -> None:
        """Let the recorded messages continue."""
        recorded, self._recorded = self._recorded, {}
        for send, answer in recorded.items():
            send.end(answer)

    def _start_round(self) -> None:
        """Make the call in the next pass of the event loop. Turns can join it until then."""
        if not self._round.is_due:
            self._round.is_due = True
            self._running.add(task := self._loop.create_task(self._run()))
            task.add_done_callback(self._running.discard)

    async def _run(self) -> None:
        own, self._round = self._round, _Round()
        self._alarm.clear()
        if len(own.callers) > 1:
            set_log_ids({})
        if tracing.begin is not None:
            current_span.set(spans_of([*own.accepted, *own.following]))
        try:
            await self._exchange(own)
            bug = None
        except Exception as error:  # noqa: BLE001 - it belongs to every caller
            bug = error
        for caller in own.callers:
            if not caller.done():
                caller.set_result(bug)
        if own.following and own.accepted and not self._recorded:
            self._loop.call_later(RESUME_SECONDS, self.resume)
        self._recorded.update(own.accepted)
        if not own.following:
            self.resume()

    async def _exchange(self, own: _Round) -> None:
        wanted = _wanted_claims(own.following, own.changes)
        if wanted:
            self._awaited = {send for send, _, _ in wanted}
        responses = await self._arbiter.record_and_claim(own.changes, [claim for _, _, claim in wanted])
        in_vain = []
        for (send, claim, _), response in zip(wanted, responses, strict=True):
            stopped = send.context.copy().run(claim.handle_response, response, send.provider)
            if send.result.done():
                in_vain.append(claim)
            elif stopped is not None:
                send.end(stopped)
            elif send.in_batch and not claim.may_join_batch:
                send.end(
                    Refused(send.provider.name, ErrorOwner.AMBIGUOUS, "It needs its own key", of_batch=True)
                )
        for claim in in_vain:
            await claim.release()
        if late := [(one, one.claim) for one in own.following if one.claim and one.claim.needs_recheck()]:
            await asyncio.gather(*(_recheck(send, claim) for send, claim in late))
        at = monotonic()
        for send in own.following:
            if not send.result.done():
                send.is_claimed, send.claimed_at = True, at


async def _recheck(send: OpenSend, claim: SendClaim) -> None:
    """End a send that has waited, if a change or a limit stops it now. A repeated request continues."""
    if not (send.is_claimed or send.result.done()) and (stopped := await claim.recheck()):
        send.end(stopped)


def _wanted_claims(
    sends: Sequence[OpenSend], changes: list[EntryChange]
) -> list[tuple[OpenSend, SendClaim, SendClaimRequest]]:
    """End the sends that are stopped. Returns the new claims, and adds moved ones to `changes`."""
    wanted = []
    for send in sends:
        if send.is_given_up:
            send.end(None)
        elif send.claim is not None:
            step = send.claim.plan_ledger_step(send.provider, in_batch=send.in_batch)
            if isinstance(step, SendClaimRequest):
                wanted.append((send, send.claim, step))
            elif isinstance(step, EntryChange):
                changes.append(step)
            elif step is not None:
                send.end(step)
    return wanted


def shared_bug(error: Exception) -> Exception:
    """An error for the timelines of several sends. It has no text that could quote the secret of one."""
    bug = RuntimeError(f"{type(error).__name__} while it was sent with other messages")
    bug.__cause__ = error
    return bug


def spans_of(sends: Sequence[OpenSend]) -> str | None:
    """The spans to which a shared call is linked."""
    return ",".join(filter(None, (send.context.get(current_span) for send in sends))) or None
