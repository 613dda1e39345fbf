"""A provider's health follows from its responses, also if too few messages are sent to start a pause."""

from dataclasses import replace

import pytest

from delivery.handler import open_handler
from tidings.chat.providers.webhook import WebhookProvider
from tidings.contracts.codes import ErrorOwner
from tidings.contracts.providers import ProviderHealth
from tidings.delivery.health.conditions import SILENT_SECONDS, judge_provider
from tidings.delivery.outcome import Evidence, ProviderAccepted, Refused
from tidings.delivery.routing.calls import (
    DENIAL_SECONDS,
    MANY_REJECTED,
    RECENT_SECONDS,
    STEADY_SECONDS,
    UNSTEADY_STREAKS,
    CallLog,
)
from tidings.kit.ids import now

ACCEPTED = ProviderAccepted(provider="smtp", at=now())
OUTAGE = Refused("smtp", ErrorOwner.OUTAGE, "Connection refused")
BOUNCE = Refused("smtp", ErrorOwner.RECIPIENT, "550 No such user", evidence=Evidence.UNCLEAR)


class Calls:
    """The calls to a provider, at the time in `clock`."""

    def __init__(self, route):
        self.clock = 0.0
        self.log = CallLog(lambda: self.clock)
        self.route = replace(route, calls=self.log)

    def add(self, *responses, user_id=None):
        """Add responses, ten seconds apart. By default, each is for another user."""
        for response in responses:
            self.clock += 10
            self.log.add(response, 0, user_id or f"user-{self.clock}")

    @property
    def condition(self):
        """The provider's condition now."""
        return judge_provider(self.route)


@pytest.fixture
async def calls(settings):
    """A provider that has not been used."""
    async with open_handler(settings) as handler:
        yield Calls(handler.runtime.routes.by_name["smtp"])


async def test_only_a_recent_acceptance_proves_health(calls):
    """A provider is idle before its first accepted message, and five minutes after its last."""
    assert calls.condition.health is ProviderHealth.IDLE
    calls.add(ACCEPTED)
    assert calls.condition.health is ProviderHealth.HEALTHY
    calls.clock += RECENT_SECONDS
    assert calls.condition.health is ProviderHealth.IDLE


@pytest.mark.parametrize(
    ("refused", "health"),
    [
        (OUTAGE, ProviderHealth.FAILING),
        (BOUNCE, ProviderHealth.MESSAGES_REJECTED),
        (Refused("smtp", ErrorOwner.CONTENT, "554 Spam"), ProviderHealth.MESSAGES_REJECTED),
        (
            Refused("smtp", ErrorOwner.CREDENTIAL, "554", evidence=Evidence.SENDER),
            ProviderHealth.SENDER_REJECTED,
        ),
    ],
)
async def test_problem_starts_with_its_first_rejection(calls, refused, health):
    """Rejections in a row are a problem since the first of them, and until a message is accepted."""
    calls.add(ACCEPTED, *[refused] * MANY_REJECTED)
    found = calls.condition
    assert (found.health, found.age, found.detail) == (health, 10 * (MANY_REJECTED - 1), refused.detail)
    assert calls.log.last_refusal.detail == refused.detail
    assert calls.log.counts().failures > 0
    calls.add(ACCEPTED)
    assert calls.condition.health is ProviderHealth.HEALTHY


@pytest.mark.parametrize(
    ("responses", "health"),
    [
        ([OUTAGE] * MANY_REJECTED + [BOUNCE], ProviderHealth.LAST_REJECTED),
        ([replace(BOUNCE, dead=True)] * 9, ProviderHealth.HEALTHY),
    ],
)
async def test_wrong_addresses_are_not_a_problem(calls, responses, health):
    """Neither a bounce after an outage nor the old devices of a user mean that every message is rejected."""
    calls.add(ACCEPTED, *responses)
    assert calls.condition.health is health


@pytest.mark.parametrize("refused", [BOUNCE, replace(BOUNCE, dead=True)])
async def test_one_user_is_not_a_problem_in_a_quiet_installation(calls, refused):
    """A user may ask for many codes to a mistyped number, or have many old devices."""
    calls.add(*[refused] * 2 * MANY_REJECTED, user_id="ada")
    assert (calls.condition.health, calls.log.last_refusal) == (ProviderHealth.LAST_REJECTED, None)


@pytest.mark.parametrize(
    ("count", "detail"), [(1, "the last call was rejected"), (4, "the last 4 calls were rejected")]
)
async def test_few_rejections_are_neither_a_problem_nor_healthy(calls, count, detail):
    """They are shown as a fact for five minutes, and as the last error."""
    calls.add(ACCEPTED, *[Refused("smtp", ErrorOwner.CONTENT, "554 Spam for ada@example.com")] * count)
    assert (calls.condition.health, calls.condition.detail) == (ProviderHealth.LAST_REJECTED, detail)
    assert calls.log.last_refusal.detail == "554 Spam for a…@example.com"
    calls.clock += RECENT_SECONDS
    assert calls.condition.health is ProviderHealth.IDLE


async def test_known_error_of_the_setup_is_a_problem_for_a_while(calls):
    """One such response is enough, but it does not page for ever if no message repeats it."""
    calls.add(Refused("smtp", ErrorOwner.CREDENTIAL, "554 5.2.252 SendAsDenied", evidence=Evidence.SENDER))
    assert calls.condition.health is ProviderHealth.SENDER_REJECTED
    calls.clock += DENIAL_SECONDS
    assert calls.condition.health is ProviderHealth.IDLE


async def test_repeated_failures_are_a_problem(calls):
    """A provider whose calls fail again and again is failing, until they have stopped for a minute."""
    calls.add(*[OUTAGE, ACCEPTED] * UNSTEADY_STREAKS)
    assert (calls.condition.health, calls.condition.age) == (ProviderHealth.FAILING, calls.clock - 10)
    calls.clock += STEADY_SECONDS
    assert calls.condition.health is ProviderHealth.HEALTHY


async def test_silent_provider_is_down(calls):
    """A call without a response shows an outage before its time limit, unless it may wait for Redis."""
    calls.add(ACCEPTED)
    calls.log.begin_call()
    calls.clock += SILENT_SECONDS
    assert (calls.condition.health, calls.condition.age) == (ProviderHealth.DOWN, SILENT_SECONDS)
    assert judge_provider(calls.route, has_ledger=False).health is ProviderHealth.HEALTHY


async def test_silent_destination_is_not_an_outage(calls):
    """Anyone can register a server that hangs."""
    calls.log.begin_call()
    calls.clock += SILENT_SECONDS
    route = replace(
        calls.route, provider=WebhookProvider(outbound=None, seconds=2 * SILENT_SECONDS, pace=None)
    )
    assert judge_provider(route).health is ProviderHealth.IDLE


async def test_failed_login_is_a_problem(calls):
    """The doctor's failed login continues an outage, and counts until a message is accepted."""
    calls.add(OUTAGE)
    calls.clock += 20
    calls.log.add_login(OUTAGE)
    assert (calls.condition.health, calls.condition.age) == (ProviderHealth.DOWN, 20)
    calls.add(ACCEPTED)
    assert calls.condition.health is ProviderHealth.HEALTHY
