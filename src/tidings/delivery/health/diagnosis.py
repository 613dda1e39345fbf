"""Checks whether each provider can be reached and accepts our credentials, with a call that sends nothing."""

from collections.abc import Iterable, Sequence
from functools import partial
from time import monotonic
from typing import Any

from tidings.contracts.codes import ErrorOwner, Reason
from tidings.contracts.providers import BreakerState
from tidings.delivery.channel import Proven
from tidings.delivery.health.provider_states.rules import remedy_for
from tidings.delivery.outcome import Refused
from tidings.delivery.routing.calls import DETAIL_CHARS
from tidings.delivery.routing.routes import Route, Routes, rejected_senders
from tidings.kit.diagnosis.check_runner import DiagnosticCheck
from tidings.kit.diagnosis.clocks import compare_clock
from tidings.kit.diagnosis.findings import Area, Finding, Subject
from tidings.kit.ids import now
from tidings.kit.telemetry.logs import mask_address

PROVEN_SECONDS = 300.0
"""How long a successful test counts. Providers count all calls, even harmless ones."""
MANY_REJECTED = 5
"""If this many messages in a row are rejected, the recipients are not the reason."""
_PASSING = frozenset({Reason.BUDGET_SPENT, Reason.PROVIDER_THROTTLED})
REFUSED_SECONDS = 60.0
"""How long a rejected login counts: mail servers lock out clients that keep trying a wrong password."""


def look_at_providers(channel: str, routes: Routes[Any, Any]) -> Sequence[DiagnosticCheck]:
    """Two checks for each provider: whether it accepts our credentials, and how it responds to messages."""
    looks = []
    for name, route in routes.by_name.items():
        subject = Subject(Area.PROVIDERS, name)
        looks.append(DiagnosticCheck(subject, _Proof(channel, route).examine))
        looks.append(DiagnosticCheck(subject, partial(_judge_sends, channel, subject, route), quick=True))
    return looks


async def _judge_sends(channel: str, subject: Subject, route: Route[Any, Any]) -> Iterable[Finding]:
    """Problems that a login does not show: a relay may accept every login, and reject every message."""
    if route.wait() or route.breaker.state is not BreakerState.CLOSED:
        response = mask_address(route.words)[:DETAIL_CHARS]
        if not route.wait() and route.reason is Reason.PROVIDER_UNAVAILABLE:
            detail = f"Its pause has ended, and the next messages test it. It was paused after: {response}"
            return [subject.warning(detail, "Send a notification to see whether it works again")]
        detail = f"The provider is paused ({route.reason}). Its last response: {response}"
        remedy = (remedy_for(route.reason, response) or "Tidings tries it again soon").format(channel=channel)
        judge = subject.warning if route.reason in _PASSING else subject.error
        return [judge(detail, remedy)]
    if rejected := rejected_senders(route):
        return [_judge_sender(subject, one) for one in rejected]
    if route.calls.rejected >= MANY_REJECTED:
        response = route.calls.last_words
        detail = f"It rejected the last {route.calls.rejected} messages. Its last response: {response}"
        remedy = (
            "Do what the response asks for. A relay often needs a login, or permission for this machine's "
            "address or your sender. Then replay the dead letters"
        )
        return [subject.error(detail, remedy)]
    if (held := route.held_lane()).wait():
        detail = f"Notifications with the priority `{held.lane}` or lower cannot use it: {held.words}"
        return [subject.warning(detail, remedy_for(Reason.BUDGET_SPENT, "") or "")]
    return []


def _judge_sender(subject: Subject, route: Route[Any, Any]) -> Finding:
    remedy = (
        "Verify the sender's address or domain there. Tidings tries it again every ten minutes at the latest"
    )
    return subject.error(f"Emails of one sender wait: {mask_address(route.words)[:DETAIL_CHARS]}", remedy)


class _Proof:
    """The last result of testing our credentials with one provider."""

    def __init__(self, channel: str, route: Route[Any, Any]) -> None:
        self._channel = channel
        self._route = route
        self._subject = Subject(Area.PROVIDERS, route.provider.name)
        self._found: Sequence[Finding] = ()
        self._old_at = 0.0

    async def examine(self) -> Iterable[Finding]:
        if monotonic() >= self._old_at:
            asked_at = now()
            proof = await self._route.provider.prove()
            if isinstance(proof, Refused):
                self._found = [_refused(self._channel, self._subject, proof)]
            else:
                clock = [compare_clock(self._subject.name, proof.clock, asked_at)] if proof.clock else []
                self._found = [self._subject.ok(proof.detail), *clock]
            self._old_at = monotonic() + (PROVEN_SECONDS if isinstance(proof, Proven) else REFUSED_SECONDS)
        return self._found


def _refused(channel: str, subject: Subject, refused: Refused) -> Finding:
    if refused.owner is ErrorOwner.CREDENTIAL:
        advice = (remedy_for(Reason.CREDENTIAL_REFUSED, refused.detail) or "").format(channel=channel)
        return subject.error(f"Tidings cannot log in: {refused.detail}", advice)
    if refused.owner in {ErrorOwner.OUTAGE, ErrorOwner.AMBIGUOUS}:
        remedy = "See its status page, and whether this machine may connect to it"
        return subject.error(f"It cannot be reached: {refused.detail}", remedy)
    return subject.unknown(f"The credentials could not be checked: {refused.detail}")
