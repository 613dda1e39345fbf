"""Reports the health of each provider to the doctor, and tests its login with a call that sends nothing."""

import asyncio
from collections.abc import Iterable, Sequence
from functools import partial
from time import monotonic
from typing import Any

from msgspec.structs import replace

from tidings.contracts.codes import ErrorOwner
from tidings.contracts.providers import ProviderHealth
from tidings.delivery.channel import ProbeResult
from tidings.delivery.health.provider_states.rules import remedy_for
from tidings.delivery.health.provider_states.worker import ChannelProviders
from tidings.delivery.outcome import Refused
from tidings.delivery.routing.routes import Route, Routes
from tidings.kit.diagnosis.check_runner import CHECK_TIMEOUT, DiagnosticCheck
from tidings.kit.diagnosis.clocks import compare_clock
from tidings.kit.diagnosis.findings import Area, Finding, Severity, Subject
from tidings.kit.formats.datetimes import format_time
from tidings.kit.ids import now

SUCCESS_SECONDS = 300.0
"""How long a successful test counts. Providers count all calls, even harmless ones."""
REFUSED_SECONDS = 60.0
"""How long a rejected login counts: mail servers lock out clients that keep trying a wrong password."""
LOGIN_SECONDS = CHECK_TIMEOUT - 1
"""The time limit of a login. The rest is for reading the health, which matters most if the provider hangs."""


def provider_checks(
    channel: str, routes: Routes[Any, Any], states: ChannelProviders
) -> Sequence[DiagnosticCheck]:
    """The checks of each provider: its health in all workers, and whether it keeps throttling this one."""
    checks = []
    for name, route in routes.by_name.items():
        subject = Subject(Area.PROVIDERS, name)
        login = CredentialsCheck(channel, route)
        checks.append(DiagnosticCheck(subject, partial(_check_health, subject, login, states)))
        checks.append(DiagnosticCheck(subject, partial(_check_adaptive_rate, subject, route), quick=True))
    return checks


async def _check_health(
    subject: Subject, login: CredentialsCheck, states: ChannelProviders
) -> Iterable[Finding]:
    """Report the provider's problem, or else its login. A relay may accept every login, but no message."""
    try:
        async with asyncio.timeout(LOGIN_SECONDS):
            tested, *clock = await login.examine()
    except TimeoutError:
        tested = subject.unknown(f"It did not respond to a login within {LOGIN_SECONDS:g} s")
        clock = []
    state = next(one for one in (await states.read()).providers if one.name == subject.name)
    if state.problem:
        judge = subject.error if state.is_urgent else subject.warning
        return [judge(f"It {state.problem}: {state.detail}", state.remedy or ""), *clock]
    # An accepted message disproves an outage, but not a rejected login: open connections need none.
    if tested.severity is Severity.ERROR and not login.is_rejected:
        return [subject.ok("It accepts messages again")]
    if tested.severity is not Severity.UNKNOWN:  # the result may be minutes old
        tested = replace(tested, detail=f"{tested.detail}. Tested at {format_time(login.tested_at)}")
    return [tested, *clock]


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


class CredentialsCheck:
    """Tests our credentials with one provider, and caches the result, which is part of its health."""

    def __init__(self, channel: str, route: Route[Any, Any]) -> None:
        self._channel = channel
        self._route = route
        self._subject = Subject(Area.PROVIDERS, route.provider.name)
        self._found: Sequence[Finding] = ()
        self._expires_at = 0.0
        self.tested_at = now()
        self.is_rejected = False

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
            is_error = self._found[0].severity is Severity.ERROR
            self._route.calls.add_login(result if is_error and isinstance(result, Refused) else None)
            self.tested_at = asked_at
            self.is_rejected = isinstance(result, Refused) and result.owner is ErrorOwner.CREDENTIAL
            self._expires_at = monotonic() + (
                SUCCESS_SECONDS if isinstance(result, ProbeResult) else REFUSED_SECONDS
            )
        return self._found


def _failed_probe_finding(channel: str, subject: Subject, refused: Refused) -> Finding:
    if refused.owner is ErrorOwner.CREDENTIAL:
        advice = remedy_for(ProviderHealth.CREDENTIALS_REJECTED, refused.detail, channel)
        return subject.error(f"Tidings cannot log in: {refused.detail}", advice)
    if refused.owner in {ErrorOwner.OUTAGE, ErrorOwner.AMBIGUOUS}:
        remedy = "See its status page, and whether this machine may connect to it"
        return subject.error(f"It cannot be reached: {refused.detail}", remedy)
    return subject.unknown(f"The credentials could not be checked: {refused.detail}")
