"""Checks whether each provider can be reached and accepts our credentials, with a call that sends nothing."""

from collections.abc import Iterable, Sequence
from functools import partial
from time import monotonic
from typing import Any

from tidings.contracts.codes import ErrorOwner, Reason
from tidings.contracts.providers import BreakerState
from tidings.delivery.channel import ProbeResult
from tidings.delivery.health.provider_states.rules import PERMISSION_REMEDY, remedy_for
from tidings.delivery.outcome import Refused
from tidings.delivery.routing.calls import DETAIL_CHARS, MANY_REJECTED
from tidings.delivery.routing.routes import Route, Routes, rejected_senders
from tidings.kit.diagnosis.check_runner import DiagnosticCheck
from tidings.kit.diagnosis.clocks import compare_clock
from tidings.kit.diagnosis.findings import Area, Finding, Subject
from tidings.kit.ids import now
from tidings.kit.mail.setup_steps import find_setup_steps
from tidings.kit.telemetry.logs import mask_address

SUCCESS_SECONDS = 300.0
"""How long a successful test counts. Providers count all calls, even harmless ones."""
_TEMPORARY_REASONS = frozenset({Reason.BUDGET_SPENT, Reason.PROVIDER_THROTTLED})
REFUSED_SECONDS = 60.0
"""How long a rejected login counts: mail servers lock out clients that keep trying a wrong password."""


def provider_checks(channel: str, routes: Routes[Any, Any]) -> Sequence[DiagnosticCheck]:
    """The checks of each provider: whether it accepts our credentials, and how it responds to messages."""
    checks = []
    for name, route in routes.by_name.items():
        subject = Subject(Area.PROVIDERS, name)
        checks.append(DiagnosticCheck(subject, CredentialsCheck(channel, route).examine))
        checks.append(
            DiagnosticCheck(subject, partial(_check_recent_sends, channel, subject, route), quick=True)
        )
        checks.append(DiagnosticCheck(subject, partial(_check_adaptive_rate, subject, route), quick=True))
    return checks


async def _check_recent_sends(channel: str, subject: Subject, route: Route[Any, Any]) -> Iterable[Finding]:
    """Report pauses and rejections of real sends. A relay may accept every login, but no message."""
    if route.seconds_until_ready() or route.breaker.state is not BreakerState.CLOSED:
        response = mask_address(route.detail)[:DETAIL_CHARS]
        if not route.seconds_until_ready() and route.reason is Reason.PROVIDER_UNAVAILABLE:
            detail = f"Its pause has ended, and the next messages test it. It was paused after: {response}"
            return [subject.warning(detail, "Send a notification to see whether it works again")]
        detail = f"The provider is paused ({route.reason}). Its last response: {response}"
        advice = remedy_for(route.reason, response, channel) or "Tidings tries it again soon"
        remedy = advice.format(channel=channel)
        judge = subject.warning if route.reason in _TEMPORARY_REASONS else subject.error
        return [judge(detail, remedy)]
    return _find_partial_problems(subject, route)


def _find_partial_problems(subject: Subject, route: Route[Any, Any]) -> list[Finding]:
    """Report the senders, recipients or priorities that cannot use a provider which is not paused."""
    if rejected := rejected_senders(route):
        return [_rejected_sender_finding(subject, one) for one in rejected]
    if alert := route.scope.alert:
        detail = f"Notifications with the priority `bulk` wait: {mask_address(alert)[:DETAIL_CHARS]}"
        judge = subject.error if route.scope.needs_operator else subject.warning
        return [judge(detail, remedy_for(route.scope.hold_reason, alert) or "")]
    response = route.calls.last_detail
    steps = find_setup_steps(response)
    if route.calls.lacks_permission and not steps:
        judge = subject.error if route.calls.rejected >= MANY_REJECTED else subject.warning
        return [
            judge(f"It has accepted no message since it rejected one with: {response}", PERMISSION_REMEDY)
        ]
    if route.calls.rejected >= (1 if steps else MANY_REJECTED):
        messages = "message" if route.calls.rejected == 1 else f"{route.calls.rejected} messages"
        detail = f"It rejected the last {messages}. Its last response: {response}"
        remedy = steps or (
            "Do what the response asks for. A relay often needs a login, or permission for this machine's "
            "address or your sender. Then replay the dead letters"
        )
        return [subject.error(detail, remedy)]
    held = route.first_waiting_lane()
    if held.seconds_until_ready():
        detail = f"Notifications with the priority `{held.priority}` or lower cannot use it: {held.detail}"
        return [subject.warning(detail, remedy_for(Reason.BUDGET_SPENT, "") or "")]
    return []


async def _check_adaptive_rate(subject: Subject, route: Route[Any, Any]) -> Iterable[Finding]:
    """Suggest `per_second` while the provider keeps throttling."""
    limit = route.queue.rate.limit
    if limit is None:
        return []
    detail = (
        f"It keeps throttling, so this worker's requests are limited to about {round(limit, 1):g} a second"
    )
    remedy = "To avoid the pauses, set `per_second` in the providers file slightly below your plan's limit"
    return [subject.warning(detail, remedy)]


def _rejected_sender_finding(subject: Subject, route: Route[Any, Any]) -> Finding:
    remedy = find_setup_steps(route.detail) or (
        "Verify the sender's address or domain there. Tidings tries it again every ten minutes at the latest"
    )
    return subject.error(f"Emails of one sender wait: {mask_address(route.detail)[:DETAIL_CHARS]}", remedy)


class CredentialsCheck:
    """Tests our credentials with one provider, and caches the result."""

    def __init__(self, channel: str, route: Route[Any, Any]) -> None:
        self._channel = channel
        self._route = route
        self._subject = Subject(Area.PROVIDERS, route.provider.name)
        self._found: Sequence[Finding] = ()
        self._expires_at = 0.0

    async def examine(self) -> Iterable[Finding]:
        """Return the cached findings, or probe the provider again if they have expired."""
        if monotonic() >= self._expires_at:
            asked_at = now()
            result = await self._route.provider.probe()
            if isinstance(result, Refused):
                self._found = [_failed_probe_finding(self._channel, self._subject, result)]
            else:
                clock = [compare_clock(self._subject.name, result.clock, asked_at)] if result.clock else []
                self._found = [self._subject.ok(result.detail), *clock]
            self._expires_at = monotonic() + (
                SUCCESS_SECONDS if isinstance(result, ProbeResult) else REFUSED_SECONDS
            )
        return self._found


def _failed_probe_finding(channel: str, subject: Subject, refused: Refused) -> Finding:
    if refused.owner is ErrorOwner.CREDENTIAL:
        advice = (remedy_for(Reason.CREDENTIAL_REFUSED, refused.detail, channel) or "").format(
            channel=channel
        )
        return subject.error(f"Tidings cannot log in: {refused.detail}", advice)
    if refused.owner in {ErrorOwner.OUTAGE, ErrorOwner.AMBIGUOUS}:
        remedy = "See its status page, and whether this machine may connect to it"
        return subject.error(f"It cannot be reached: {refused.detail}", remedy)
    return subject.unknown(f"The credentials could not be checked: {refused.detail}")
