"""The state of providers, merged from several workers."""

from contextlib import AsyncExitStack
from datetime import timedelta

import httpx
import msgspec
import pytest

from delivery.handler import open_handler
from delivery.outside import misbehave, publish
from support.polling import eventually
from support.ports import free_port
from support.serving import service_process
from support.timeouts import TIMEOUT
from tidings.contracts.codes import Channel, ErrorOwner, Priority, Reason
from tidings.contracts.providers import (
    BreakerState,
    ChannelStates,
    LanePlace,
    ProviderHealth,
    ProviderRefusal,
)
from tidings.delivery.health.provider_states.reports import ProviderReport, WorkerReport, lane_positions
from tidings.delivery.health.provider_states.rules import merge_reports
from tidings.delivery.outcome import Evidence, ProviderAccepted, Refused
from tidings.delivery.routing.calls import CallLog, latency_percentile
from tidings.email.providers.sendgrid.provider import SendGridConfig
from tidings.email.providers.smtp.config import SmtpConfig
from tidings.kit.ids import now

TAKEN = ProviderAccepted(provider="smtp", at=now())
AT = now()


def reported(**changed):
    """The report on a healthy provider in one worker, with the given changes."""
    calls = CallLog()
    calls.add(TAKEN, 0.1, "ada")
    report = ProviderReport(
        name="smtp", kind="smtp", state=BreakerState.CLOSED, since=AT, calls=calls.counts()
    )
    return msgspec.structs.replace(report, **changed)


def together(*reports):
    """The merged state of one provider, with a different report from each worker."""
    workers = [WorkerReport(worker=f"w{n}", providers=[one]) for n, one in enumerate(reports)]
    (state,) = merge_reports(Channel.EMAIL, workers, {})
    return state


def test_merged_state_shows_worst_report():
    """It names the workers that have paused the provider, and counts the calls of all."""
    rests = {"state": BreakerState.OPEN, "until": AT + timedelta(seconds=9)}
    away = reported(
        reason=Reason.PROVIDER_UNAVAILABLE, health=ProviderHealth.DOWN, detail="5 failures in a row", **rests
    )
    refuses = reported(
        reason=Reason.CREDENTIAL_REFUSED,
        health=ProviderHealth.CREDENTIALS_REJECTED,
        detail="535 Wrong password",
        **rests,
    )
    state = together(reported(), away, refuses)
    assert (state.workers, state.resting, state.reason) == (3, ["w1", "w2"], Reason.CREDENTIAL_REFUSED)
    assert "credentials" in state.remedy
    assert "out of funds" in state.remedy
    assert (state.recent.calls, state.recent.failures, state.recent.share) == (3, 0, 1)
    well = together(reported(), reported())
    assert (well.state, well.reason, well.remedy, well.resting) == (BreakerState.CLOSED, None, None, [])


@pytest.mark.parametrize("health", [ProviderHealth.FAILING, ProviderHealth.MESSAGES_REJECTED])
@pytest.mark.parametrize(
    ("failed_ago", "accepted_ago", "is_over"), [(600, 590, True), (600, 610, False), (-600, -610, False)]
)
def test_message_of_another_worker_ends_old_failures(health, failed_ago, accepted_ago, is_over):
    """A worker may get no further message. While its failures continue, it may be the only one with them."""
    last = ProviderRefusal(at=now() - timedelta(seconds=failed_ago), owner=ErrorOwner.OUTAGE, detail="451")
    failing = reported(health=health, detail="451", last_refusal=last)
    well = reported(health=ProviderHealth.HEALTHY, last_accepted_at=now() - timedelta(seconds=accepted_ago))
    assert together(failing, well).health is (ProviderHealth.HEALTHY if is_over else health)


@pytest.mark.parametrize(("later", "health"), [(1, "healthy"), (-1, "last_rejected")])
def test_last_call_of_all_workers_decides(later, health):
    """A rejection is no alarm, and only shows until another worker has a message accepted."""
    rejected = reported(health=ProviderHealth.LAST_REJECTED, detail="the last call was rejected")
    well = reported(health=ProviderHealth.HEALTHY, last_accepted_at=AT + timedelta(seconds=later))
    state = together(rejected, well)
    assert (state.health, state.problem, state.is_urgent) == (health, "", False)


def test_provider_address_without_login():
    """The provider's address is shown without its login."""
    sendgrid = SendGridConfig(api_key="SG.x", url="http://me:secret@127.0.0.1:8025/sendgrid")
    smtp = SmtpConfig(host="smtp.example.com", port=587, username="me", password="secret")
    assert [sendgrid.address, smtp.address] == ["http://127.0.0.1:8025", "smtp.example.com:587"]
    assert SmtpConfig(preset="gmail").address == "gmail"
    assert together(reported(address=smtp.address)).address == smtp.address


def test_last_refusal_is_about_provider():
    """The error of a single recipient is not shown, and is not a failure. Addresses are shortened."""
    clock = [0.0]
    log = CallLog(lambda: clock[0])
    log.add(TAKEN, 0.02, "ada")
    log.add(Refused("smtp", ErrorOwner.RECIPIENT, "550 no such user"), 0.02, "ada")
    log.add(Refused("smtp", ErrorOwner.THROTTLE, "one mailbox", evidence=Evidence.RECIPIENT), 0.02, "ada")
    assert log.last_refusal is None
    log.add(Refused("smtp", ErrorOwner.OUTAGE, "451 for ada@example.com"), 2.0, "ada")
    counts = log.counts()
    assert (counts.calls, counts.failures) == (4, 1)
    assert log.last_refusal.detail == "451 for a…@example.com"
    assert latency_percentile(counts.latencies, 0.5) == pytest.approx(20, rel=0.06)
    assert latency_percentile(counts.latencies, 0.95) == pytest.approx(2_000, rel=0.06)
    clock[0] = 400.0
    assert (log.counts().calls, latency_percentile(log.counts().latencies, 0.5)) == (0, None)


def test_devices_of_another_app_are_not_failures():
    """A healthy provider does not seem to fail because it is asked first for the devices of a second app."""
    log = CallLog()
    log.add(Refused("expo", ErrorOwner.RECIPIENT, "DeviceNotRegistered"), 0.02, "ada")
    log.add(
        Refused("expo", ErrorOwner.CREDENTIAL, "403", evidence=Evidence.UNCLEAR, elsewhere=True), 0.02, "ada"
    )
    log.discount_rejection()
    assert not log.lacks_permission
    assert (log.counts().failures, log.last_refusal) == (0, None)


def test_positions_of_provider_in_lanes():
    """A provider's place is the first step that names it, with its share of that step."""
    lanes = {
        Priority.NORMAL: ((("ses", 3.0), ("relay", 1.0)), (("spare", 1.0),)),
        Priority.BULK: ((("relay", 1.0),),),
    }
    assert lane_positions("ses", lanes) == [LanePlace(lane=Priority.NORMAL, position=1, share=0.75)]
    assert [one.position for one in lane_positions("spare", lanes)] == [2]
    assert [one.share for one in lane_positions("relay", lanes)] == [0.25, 1]


async def test_workers_share_provider_states(settings, simulator, service_token, broker, new_message):
    """One process reports what another one has found out about a provider."""
    ports = (free_port(), free_port())
    token = {"Authorization": f"Bearer {service_token('email')}"}
    async with AsyncExitStack() as stack:
        for port in ports:
            process = service_process("email", msgspec.structs.replace(settings, port=port))
            await stack.enter_async_context(process)
        clients = [httpx.AsyncClient(base_url=f"http://127.0.0.1:{p}", timeout=TIMEOUT) for p in ports]
        first, second = [await stack.enter_async_context(one) for one in clients]

        async def read(http):
            answer = await http.get("/providers", headers=token)
            return msgspec.json.decode(answer.raise_for_status().content, type=ChannelStates)

        async def both():
            return [(await read(http)).workers for http in (first, second)] == [2, 2]

        await eventually(both)
        await misbehave(simulator, {"smtp_code": 535, "stage": "mail", "text": "5.7.8 Wrong password"})
        await publish(broker, new_message())

        async def both_know():
            found = [(await read(http)).providers[0] for http in (first, second)]
            return all(one.reason is Reason.CREDENTIAL_REFUSED and one.resting for one in found)

        await eventually(both_know)
        (state,) = (await read(first)).providers
        assert (state.workers, state.last_refusal.owner) == (2, ErrorOwner.CREDENTIAL)
        assert "5.7.8 Wrong password" in state.last_refusal.detail


async def test_provider_states_without_redis(settings, own_valkey):
    """A single worker reports only its own state, and says that others are missing."""
    on_own_valkey = msgspec.structs.replace(settings, cache_url=own_valkey.url)
    async with open_handler(on_own_valkey) as handler, handler.runtime.providers.reporting():
        assert (await handler.runtime.providers.read()).gap is None
        own_valkey.stop()
        found = await handler.runtime.providers.read()
    assert (found.workers, "Redis" in found.gap, found.providers[0].workers) == (1, True, 1)


async def test_remaining_budget_is_reported(ways, simulator):
    """Each used place reduces the rest of the day's budget."""
    relay = (
        f'[providers.relay]\nkind = "smtp"\nhost = "127.0.0.1"\nport = {simulator.smtp_port}\ntls = "none"'
    )
    async with open_handler(ways(f"{relay}\nper_day = 5\nper_second = 10")) as handler:
        budget = handler.runtime.routes.by_name["relay"].budget
        before = (await handler.runtime.providers.read()).providers[0].budget
        await budget.reserve(1)
        after = (await handler.runtime.providers.read()).providers[0].budget
    assert (before.per_day, before.left_today - after.left_today, after.per_second) == (5, 1, 10)
    assert after.left_this_second <= 10
