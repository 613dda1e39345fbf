"""The scope of a rejection: who waits besides the rejected message, and when it uses up attempts."""

from collections.abc import Awaitable, Callable, Sequence
from socket import socket
from typing import Any
from uuid import uuid4

import pytest
from msgspec import structs
from prometheus_client import REGISTRY

from delivery.conftest import MAX_ATTEMPTS, NewMessage, Ways
from delivery.handler import EmailHandler, delivery_of, open_handler, resting
from delivery.outside import misbehave, provider_of, smtp, times_fired
from simulator.running import Simulator
from support.ports import free_port
from support.world import World
from tidings.contracts.codes import ErrorOwner, Priority, Reason
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.providers import BreakerState
from tidings.delivery.health.diagnosis import provider_checks
from tidings.delivery.outcome import Evidence, ProviderAccepted, Refused
from tidings.delivery.routing.breaker import FAILURES_IN_A_ROW
from tidings.delivery.routing.calls import MANY_REJECTED
from tidings.delivery.routing.scope import BULK_HOLD_SECONDS, RejectionScope
from tidings.delivery.routing.senders import FIRST_PAUSE, REFUSALS_IN_A_ROW
from tidings.delivery.routing.suspected_limit import SUSPICION_SECONDS
from tidings.email.settings import EmailSettings
from tidings.kit.broker.port import Acknowledge, Delay, Reject
from tidings.kit.ids import now
from tidings.kit.redis.cache import open_redis

OUTSIDE = "outside.example.com"
SENDER = "news@example.com"
NO_RELAY = {"provider": "smtp", "smtp_code": 550, "text": "5.7.1 Unable to relay", "match": OUTSIDE}
UNAPPROVED = {"provider": "postmark", "status": 422, "error": 412, "match": OUTSIDE}
SANDBOXED = {"provider": "resend", "status": 403, "error": "unverified_recipient", "match": OUTSIDE}
FORBIDDEN = {"provider": "sendgrid", "status": 403, "match": OUTSIDE}
SERVER_ERROR = {"provider": "sendgrid", "status": 500, "match": OUTSIDE}
DEFERRED = {"provider": "smtp", "smtp_code": 451, "text": "4.3.0 Try again in 9 minutes", "match": OUTSIDE}
LIMITED = DEFERRED | {"smtp_code": 450, "text": "4.7.1 Rate limit exceeded for this recipient"}
UNFAMILIAR = LIMITED | {"text": "Not so fast, please."}
GREYLISTED = DEFERRED | {"text": "4.7.1 Greylisted, please try again in 300 seconds"}
NOT_ALLOWED = Refused("one", ErrorOwner.CREDENTIAL, "not allowed", evidence=Evidence.UNCLEAR)
NOT_VERIFIED = Refused("one", ErrorOwner.CREDENTIAL, "not verified", evidence=Evidence.SENDER)
BROKEN = Refused("one", ErrorOwner.OUTAGE, "broken", evidence=Evidence.UNCLEAR)

Outsiders = Callable[..., Awaitable[list[DeliveryMessage]]]


@pytest.fixture
def outsiders(world: World, new_message: NewMessage) -> Outsiders:
    """Creates that many messages, each for a user of its own whom the faults match."""

    async def create(count: int, **changed: object) -> list[DeliveryMessage]:
        users = [await world.add_user(email=f"{uuid4().hex}@{OUTSIDE}") for _ in range(count)]
        return [new_message(user_id=user, **changed) for user in users]

    return create


def is_unrestricted(handler: EmailHandler) -> bool:
    (route,) = handler.runtime.routes.by_lane[Priority.BULK].values()
    return route.capacity() == float("inf") and not route.senders.paused()


async def attempts_used(handler: EmailHandler, messages: Sequence[DeliveryMessage]) -> int:
    """Deliver messages that must all be delayed, and count those that use up an attempt."""
    used = 0
    for message in messages:
        settlement = await handler.deliver(message)
        assert isinstance(settlement, Delay)
        used += settlement.counted
    return used


@pytest.mark.expensive
@pytest.mark.parametrize("fault", [NO_RELAY, UNAPPROVED, FORBIDDEN, SERVER_ERROR, DEFERRED, LIMITED], ids=str)
async def test_one_rejected_user_pauses_nothing(
    *, ways: Ways, simulator: Simulator, outsiders: Outsiders, new_message: NewMessage, fault: dict[str, Any]
) -> None:
    """Neither retries nor further emails to the user delay others, and the rejected email ends."""
    await misbehave(simulator, fault)
    (rejected,) = await outsiders(1)
    async with open_handler(ways(provider_of(fault["provider"], simulator))) as handler:
        for _ in range(REFUSALS_IN_A_ROW):
            await attempts_used(handler, [rejected, new_message(user_id=rejected.user_id)])
            assert is_unrestricted(handler)
        assert await handler.deliver(new_message(priority=Priority.BULK)) == Acknowledge()
        last = await handler.deliver(rejected, attempt=MAX_ATTEMPTS)
    assert isinstance(last, Reject)
    assert last.reason == Reason.ATTEMPTS_EXHAUSTED


@pytest.mark.expensive
@pytest.mark.parametrize(
    "fault",
    [
        {"provider": "smtp", "drop_connection": True, "stage": "rcpt"},
        {"provider": "smtp", "drop_connection": True, "stage": "data"},
        {"provider": "smtp", "smtp_code": 421, "text": "4.3.0 Filter failed, try again in 9 minutes"},
        {"provider": "sendgrid", "status": 504},
    ],
    ids=str,
)
async def test_retries_of_one_failing_email_pause_nothing(
    ways: Ways, simulator: Simulator, outsiders: Outsiders, fault: dict[str, Any]
) -> None:
    """The provider disconnects or times out at every attempt, while nothing else is sent."""
    await misbehave(simulator, {**fault, "match": OUTSIDE})
    (failing,) = await outsiders(1)
    settings = structs.replace(ways(provider_of(fault["provider"], simulator)), max_attempts=10)
    async with open_handler(settings) as handler:
        for attempt in range(1, FAILURES_IN_A_ROW + 1):
            assert isinstance(await handler.deliver(failing, attempt=attempt), Delay)
        assert await times_fired(simulator) >= FAILURES_IN_A_ROW
        assert is_unrestricted(handler)


async def severities_and_alert(handler: EmailHandler) -> tuple[list[str], float | None]:
    """The doctor's warnings and errors about `relay`, and the gauge of its alert."""
    findings = await provider_checks("email", handler.runtime.routes, handler.runtime.providers)[0].examine()
    labels = {"channel": "email", "provider": "relay"}
    gauge = REGISTRY.get_sample_value("tidings_provider_credential_refused", labels)
    return [one.severity for one in findings if one.severity != "ok"], gauge


async def test_quiet_installation_reports_a_missing_permission(
    ways: Ways, simulator: Simulator, outsiders: Outsiders, new_message: NewMessage
) -> None:
    """The retries of one email raise the alert without a pause, also after a restart."""
    await misbehave(simulator, NO_RELAY)
    rejected = await outsiders(1)
    for _ in range(2):
        async with open_handler(ways(smtp("relay", simulator))) as handler:
            assert await attempts_used(handler, rejected) == 0
            assert await severities_and_alert(handler) == (["warning"], 0)
            assert await attempts_used(handler, rejected * (MANY_REJECTED - 1)) == 0
            assert await severities_and_alert(handler) == (["error"], 1)
            assert is_unrestricted(handler)
            assert await handler.deliver(new_message()) == Acknowledge()
            assert await severities_and_alert(handler) == ([], 0)


async def test_greylisting_is_not_a_problem_of_the_provider(
    ways: Ways, simulator: Simulator, outsiders: Outsiders
) -> None:
    """The doctor does not report the retries of a deferred email."""
    await misbehave(simulator, {"smtp_code": 450, "text": "4.7.1 Not now", "match": OUTSIDE})
    async with open_handler(ways(smtp("relay", simulator))) as handler:
        await attempts_used(handler, await outsiders(1) * MANY_REJECTED)
        assert await severities_and_alert(handler) == ([], 0)


@pytest.mark.expensive
async def test_workers_share_what_was_rejected(
    ways: Ways, simulator: Simulator, outsiders: Outsiders, new_message: NewMessage
) -> None:
    """Retries in a row pause nothing in another worker. Only an accepted email costs them an attempt."""
    await misbehave(simulator, NO_RELAY)
    rejected = await outsiders(REFUSALS_IN_A_ROW)
    settings = ways(smtp("relay", simulator))
    async with open_handler(settings) as busy, open_handler(settings) as idle:
        for message in rejected:
            assert await attempts_used(busy, [message]) == 0
            assert await busy.deliver(new_message()) == Acknowledge()
        assert await attempts_used(idle, rejected) == 0
        assert await attempts_used(busy, rejected) == len(rejected)
        assert await attempts_used(busy, rejected) == 0
        assert is_unrestricted(busy)
        assert is_unrestricted(idle)


async def test_five_rejected_users_hold_bulk(
    *, ways: Ways, simulator: Simulator, outsiders: Outsiders, new_message: NewMessage
) -> None:
    """The alert fires. Other priorities still try the provider, and a success ends the hold."""
    await misbehave(simulator, NO_RELAY)
    rejected = await outsiders(REFUSALS_IN_A_ROW)
    async with open_handler(ways(smtp("relay", simulator))) as handler:
        routes = handler.runtime.routes
        assert await attempts_used(handler, rejected * 2) == 0
        assert routes.capacity(Priority.BULK) == 0
        (finding,) = await provider_checks("email", routes, handler.runtime.providers)[0].examine()
        assert "5 different recipients" in finding.detail
        (state,) = (await handler.runtime.providers.read()).providers
        assert state.reason is Reason.CREDENTIAL_REFUSED
        assert set(state.reserved_for) == {Priority.CRITICAL, Priority.NORMAL}
        labels = {"channel": "email", "provider": "relay"}
        assert REGISTRY.get_sample_value("tidings_provider_credential_refused", labels) == 1
        assert await handler.deliver(new_message()) == Acknowledge()
        assert is_unrestricted(handler)


@pytest.mark.expensive
@pytest.mark.parametrize("fault", [GREYLISTED, UNFAMILIAR, LIMITED, LIMITED | {"stage": "data"}], ids=str)
async def test_deferrals_hold_only_bulk(
    *, ways: Ways, simulator: Simulator, outsiders: Outsiders, new_message: NewMessage, fault: dict[str, Any]
) -> None:
    """However many recipients are deferred, an email to another user is sent at its first try."""
    await misbehave(simulator, fault)
    async with open_handler(ways(smtp("relay", simulator))) as handler:
        assert await attempts_used(handler, await outsiders(2 * REFUSALS_IN_A_ROW)) == REFUSALS_IN_A_ROW
        (state,) = (await handler.runtime.providers.read()).providers
        assert set(state.reserved_for) == {Priority.CRITICAL, Priority.NORMAL}
        assert state.reason in {Reason.PROVIDER_UNAVAILABLE, Reason.PROVIDER_THROTTLED}
        assert handler.runtime.backpressure.is_open(Priority.NORMAL)
        assert await handler.deliver(new_message()) == Acknowledge()
        assert is_unrestricted(handler)


async def test_wrong_password_parks_for_a_minute(ways: Ways, simulator: Simulator) -> None:
    """The pause is longer, but a restart may end it."""
    async with open_handler(ways(smtp("relay", simulator))) as handler:
        route = handler.runtime.routes.by_name["relay"]
        route.breaker.record_response(Refused("relay", ErrorOwner.CREDENTIAL, "535", retry_after=3600))
        assert handler.runtime.routes.hold_outcome([route]).after == 60


async def test_old_login_error_is_not_reported(
    ways: Ways, simulator: Simulator, outsiders: Outsiders, new_message: NewMessage
) -> None:
    """A newer rejection replaces it, and one accepted email closes the breaker."""
    await misbehave(simulator, NO_RELAY)
    async with open_handler(ways(smtp("relay", simulator))) as handler:
        route = handler.runtime.routes.by_name["relay"]
        route.breaker.record_response(Refused("relay", ErrorOwner.CREDENTIAL, "535", retry_after=0))
        await attempts_used(handler, await outsiders(1))
        assert "Unable to relay" in route.detail
        assert await handler.deliver(new_message()) == Acknowledge()
        assert is_unrestricted(handler)


async def test_server_errors_for_five_users_are_an_outage(
    ways: Ways, simulator: Simulator, outsiders: Outsiders
) -> None:
    """The provider is paused, and the next one sends each email at its first attempt."""
    await misbehave(simulator, SERVER_ERROR)
    async with open_handler(ways(provider_of("sendgrid", simulator), smtp("relay", simulator))) as handler:
        with resting(handler, "sendgrid"):
            for message in await outsiders(REFUSALS_IN_A_ROW):
                assert await handler.deliver(message) == Acknowledge()
        assert await handler.deliver(*await outsiders(1)) == Acknowledge()
    assert await times_fired(simulator) == REFUSALS_IN_A_ROW


async def test_rejected_email_waits_for_a_paused_provider(
    ways: Ways, simulator: Simulator, outsiders: Outsiders, new_message: NewMessage
) -> None:
    """It keeps its attempts, because only the substitute has rejected it."""
    await misbehave(simulator, NO_RELAY)
    rejected = await outsiders(1)
    async with open_handler(ways(smtp("main", free_port()), smtp("relay", simulator))) as handler:
        wrong_password = Refused("main", ErrorOwner.CREDENTIAL, "535", retry_after=3600)
        handler.runtime.routes.by_name["main"].breaker.record_response(wrong_password)
        for _ in range(2):
            assert await attempts_used(handler, rejected) == 0
            assert await handler.deliver(new_message()) == Acknowledge()


@pytest.mark.parametrize("fault", [UNAPPROVED, SANDBOXED], ids=str)
async def test_rejections_in_a_batch_delay_no_other_email(
    *, ways: Ways, simulator: Simulator, outsiders: Outsiders, new_message: NewMessage, fault: dict[str, Any]
) -> None:
    """Postmark rejects single emails of a batch, and Resend the whole request."""
    await misbehave(simulator, fault)
    rejected = await outsiders(REFUSALS_IN_A_ROW + 1, priority=Priority.BULK)
    messages = [one for bad in rejected for one in (bad, new_message(priority=Priority.BULK))]
    async with open_handler(ways(provider_of(fault["provider"], simulator, batches=True))) as handler:
        settlements = await handler.deliver_list(list(map(delivery_of, messages)))
        assert list(map(type, settlements)) == [Delay, Acknowledge] * len(rejected)
        assert is_unrestricted(handler)


async def reject(scope: RejectionScope, refused: Refused, user: int) -> Refused:
    """Reject the only message of a user."""
    call = scope.begin_call(str(user), SENDER)
    judged = await scope.judge_rejection(call, refused, str(user))
    scope.end_call(call, judged)
    return judged


def longest_pause(scope: RejectionScope) -> float:
    of_sender = scope.senders.seconds_until_ready(SENDER)
    return max(of_sender, scope.breaker.seconds_until_ready(), scope.seconds_until_bulk())


@pytest.mark.parametrize("refused", [NOT_ALLOWED, NOT_VERIFIED, BROKEN], ids=lambda one: one.detail)
async def test_quick_rejections_are_not_a_row(settings: EmailSettings, refused: Refused) -> None:
    """The calls between them are accepted, but their responses come later."""
    async with open_redis(settings.cache_url) as redis:
        scope = RejectionScope(uuid4().hex, redis, lambda: None, lambda: 0.0)
        slow = []
        for user in range(2 * REFUSALS_IN_A_ROW):
            slow.append(scope.begin_call("good", SENDER))
            await reject(scope, refused, user)
        for call in slow:
            assert not longest_pause(scope)
            scope.end_call(call, ProviderAccepted(provider="one", at=now()))
        assert not longest_pause(scope)


@pytest.mark.parametrize("refused", [NOT_ALLOWED, NOT_VERIFIED, BROKEN], ids=lambda one: one.detail)
async def test_only_a_new_message_renews_a_pause(settings: EmailSettings, refused: Refused) -> None:
    """Five users start it. Afterwards, a retry is not the probe, and uses up no attempt."""
    moment = 0.0
    async with open_redis(settings.cache_url) as redis:
        scope = RejectionScope(uuid4().hex, redis, lambda: None, lambda: moment)
        for user in range(REFUSALS_IN_A_ROW):
            assert not longest_pause(scope)
            await reject(scope, refused, user)
        assert longest_pause(scope)
        assert (scope.breaker.state is BreakerState.OPEN) == (refused is BROKEN)
        moment = max(FIRST_PAUSE, BULK_HOLD_SECONDS)
        assert scope.senders.admit(SENDER)
        assert (await reject(scope, refused, 0)).spares_attempt
        assert not longest_pause(scope)
        assert scope.senders.admit(SENDER)
        await reject(scope, refused, REFUSALS_IN_A_ROW)
        assert longest_pause(scope)


async def test_unfamiliar_rate_limit_paces_bulk(settings: EmailSettings) -> None:
    """The holds grow until they raise the alert. Retries keep their attempts while other messages pass."""
    limited = Refused("one", ErrorOwner.THROTTLE, "too fast", evidence=Evidence.DEFERRAL)
    holds: list[float] = []
    async with open_redis(settings.cache_url) as redis:
        scope = RejectionScope(uuid4().hex, redis, lambda: None, lambda: sum(holds))
        for user in range(11):
            assert not scope.needs_operator
            await reject(scope, limited, user)
            holds.append(scope.seconds_until_bulk())
        assert holds == [0, 0, 0, 0, 1, 2, 4, 8, 16, 32, 60]
        assert scope.needs_operator
        scope.end_call(scope.begin_call("good", SENDER), ProviderAccepted(provider="one", at=now()))
        assert (await reject(scope, limited, 0)).spares_attempt


@pytest.mark.parametrize("owner", [ErrorOwner.THROTTLE, ErrorOwner.OUTAGE])
async def test_deferral_uses_attempts_once_only_others_pass(
    settings: EmailSettings, owner: ErrorOwner
) -> None:
    """It uses none while the provider accepts nothing, or accepts users whom it had deferred."""
    deferred = Refused("one", owner, "not now", evidence=Evidence.DEFERRAL)
    accepted = ProviderAccepted(provider="one", at=now())
    moment = 0.0
    async with open_redis(settings.cache_url) as redis:
        scope = RejectionScope(uuid4().hex, redis, lambda: None, lambda: moment)
        for user in range(REFUSALS_IN_A_ROW):
            await reject(scope, deferred, user)
        for user_id in ("ada", "bob"):
            call = scope.begin_call(user_id, SENDER)
            scope.end_call(call, await scope.judge_rejection(call, deferred, user_id))
        for user_id in ("ada", "bob"):
            scope.end_call(scope.begin_call(user_id, SENDER), accepted)
            assert (await reject(scope, deferred, 0)).spares_attempt
            moment += SUSPICION_SECONDS
            assert (await reject(scope, deferred, 0)).spares_attempt
        scope.end_call(scope.begin_call("good", SENDER), accepted)
        moment += SUSPICION_SECONDS
        scope.end_call(scope.begin_call("good", SENDER), accepted)
        for user in 2 * list(range(REFUSALS_IN_A_ROW)):
            assert not (await reject(scope, deferred, user)).spares_attempt


async def test_outage_after_one_rejection_raises_no_credential_alert(settings: EmailSettings) -> None:
    """The provider is paused as after any outage."""
    async with open_redis(settings.cache_url) as redis:
        scope = RejectionScope(uuid4().hex, redis, lambda: None, lambda: 0.0)
        for user, refused in enumerate([NOT_ALLOWED, *[BROKEN] * REFUSALS_IN_A_ROW]):
            await reject(scope, refused, user)
    assert (scope.breaker.state, scope.alert) == (BreakerState.OPEN, "")


@pytest.mark.parametrize("refused", [NOT_ALLOWED, NOT_VERIFIED, BROKEN], ids=lambda one: one.detail)
async def test_scope_without_redis(refused: Refused) -> None:
    """The retries of one message still pause nothing, and five users still do."""
    with socket() as refusing:
        refusing.bind(("127.0.0.1", 0))
        async with open_redis(f"redis://127.0.0.1:{refusing.getsockname()[1]}") as redis:
            scope = RejectionScope("one", redis, lambda: None, lambda: 0.0)
            for user in [*[0] * REFUSALS_IN_A_ROW, *range(1, REFUSALS_IN_A_ROW)]:
                assert not longest_pause(scope)
                assert await reject(scope, refused, user) == refused
    assert longest_pause(scope)
