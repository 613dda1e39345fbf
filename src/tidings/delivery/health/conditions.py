"""Judges a provider's health in one worker. The API, the console, the doctor and the alert all show this."""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any, Final

from tidings.contracts.codes import ErrorOwner, Priority, Reason
from tidings.contracts.providers import ProviderHealth
from tidings.delivery.routing.calls import MANY_REJECTED, CallLog
from tidings.delivery.routing.routes import Route, rejected_senders
from tidings.kit.mail.setup_steps import find_setup_steps

SILENT_SECONDS: Final = 15.0
"""A provider counts as down if it responds to no call for so long. A mail server's time limit is minutes."""
NO_RESPONSE: Final = f"it has not responded for more than {SILENT_SECONDS:g} seconds"

_OF_PAUSE: Final = {
    Reason.CREDENTIAL_REFUSED: ProviderHealth.CREDENTIALS_REJECTED,
    Reason.PROVIDER_UNAVAILABLE: ProviderHealth.DOWN,
    Reason.PROVIDER_THROTTLED: ProviderHealth.THROTTLED,
}


@dataclass(frozen=True, slots=True)
class Condition:
    """A provider's health, which it has had for `age` seconds. `detail` contains its response.

    If notifications wait because of it, `reason` is their code. `paused` is the route that they cannot use.
    """

    health: ProviderHealth
    age: float
    detail: str = ""
    reason: Reason | None = None
    paused: Route[Any, Any] | None = None


def judge_provider(route: Route[Any, Any], *, has_ledger: bool = True) -> Condition:
    """The provider's worst problem. Without one, it is only healthy if it has recently accepted a message.

    Without Redis (`has_ledger`), calls may wait for their claim, so their duration proves nothing.
    """
    calls = route.calls
    found = [*_find_pauses(route), *_find_failures(calls)]
    if (
        has_ledger
        and route.provider.has_shared_server
        and (seconds := calls.silent_seconds()) >= SILENT_SECONDS
    ):
        age = max(seconds, calls.streak_seconds())
        found.append(Condition(ProviderHealth.DOWN, age, NO_RESPONSE, Reason.PROVIDER_UNAVAILABLE))
    if calls.has_rejected_recently:
        last = "call was" if calls.rejected == 1 else f"{calls.rejected} calls were"
        detail = f"the last {last} rejected"
        found.append(Condition(ProviderHealth.LAST_REJECTED, calls.streak_seconds(), detail))
    usual = ProviderHealth.HEALTHY if calls.has_accepted_recently else ProviderHealth.IDLE
    return min([*found, Condition(usual, route.breaker.age())], key=lambda one: one.health.rank)


def _find_pauses(route: Route[Any, Any]) -> Iterator[Condition]:
    """The reasons why all messages, those of a sender or those of a priority cannot use the provider."""
    breaker = route.breaker
    age = route.calls.streak_seconds() or breaker.age()
    # The end of a pause that the provider has asked for needs no proof. The end of a failure does.
    is_over = breaker.reason is Reason.PROVIDER_THROTTLED and not breaker.seconds_until_ready()
    if breaker.reason and not breaker.is_recovering and not is_over:
        yield Condition(_OF_PAUSE[breaker.reason], age, breaker.detail, breaker.reason, route)
    for one in rejected_senders(route):
        detail = route.senders.detail(one.sender)
        seconds = route.senders.age(one.sender)
        yield Condition(ProviderHealth.SENDER_REJECTED, seconds, detail, Reason.CREDENTIAL_REFUSED, one)
    scope = route.scope
    if scope.alert:
        health = ProviderHealth.RECIPIENTS_REJECTED if scope.needs_operator else ProviderHealth.THROTTLED
        yield Condition(health, age, scope.alert, scope.hold_reason, route.for_lane(Priority.BULK))
    for lane in (route, route.first_waiting_lane()):
        if lane.seconds_until_ready() and lane.reason is Reason.BUDGET_SPENT:
            yield Condition(ProviderHealth.BUDGET_SPENT, breaker.age(), lane.detail, lane.reason, lane)


def _find_failures(calls: CallLog) -> Iterator[Condition]:
    """The problems that responses show without a pause. A quiet installation may never start one."""
    age = calls.streak_seconds()
    if login := calls.failed_login:
        if login.owner is ErrorOwner.CREDENTIAL:
            detail = f"Tidings cannot log in: {login.detail}"
            yield Condition(ProviderHealth.CREDENTIALS_REJECTED, age, detail, Reason.CREDENTIAL_REFUSED)
        else:
            detail = f"it cannot be reached: {login.detail}"
            yield Condition(ProviderHealth.DOWN, age, detail, Reason.PROVIDER_UNAVAILABLE)
    if last := calls.last_rejection:
        is_many = calls.rejected >= MANY_REJECTED
        if calls.recent_rejection and find_setup_steps(last.detail):  # never about the recipient
            yield Condition(ProviderHealth.SENDER_REJECTED, age, last.detail)
        elif is_many and calls.lacks_permission:
            health = (
                ProviderHealth.SENDER_REJECTED if last.sender_only else ProviderHealth.RECIPIENTS_REJECTED
            )
            yield Condition(health, age, last.detail)
        elif is_many and last.owner in {ErrorOwner.RECIPIENT, ErrorOwner.CONTENT}:
            yield Condition(ProviderHealth.MESSAGES_REJECTED, age, last.detail)
        elif calls.is_failing:
            yield Condition(ProviderHealth.FAILING, age, last.detail)
    if (seconds := calls.unsteady_seconds()) and calls.last_refusal:
        yield Condition(ProviderHealth.FAILING, seconds, calls.last_refusal.detail)
