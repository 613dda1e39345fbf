"""An endpoint's state, cause and start, as the API, the doctor and the metrics report them."""

import re

import msgspec
import pytest

from gateway.conftest import API_KEY
from support.polling import eventually
from support.servers import client_of
from tidings.contracts.callbacks import CallbackEndpoint, EndpointHealth, EndpointState
from tidings.gateway.app import open_app
from tidings.kit.formats.datetimes import format_time

pytestmark = pytest.mark.expensive

EARLIER = ", before it was last changed or resumed"


async def health_of(caller, endpoint):
    return msgspec.convert(await caller.read(endpoint), CallbackEndpoint).health


async def reported(gateway):
    """The doctor's findings, once the metric agrees. Asks a new gateway, because each one keeps them."""
    async with open_app(gateway.settings, background=False) as app, client_of(app, API_KEY) as http:
        found = (await http.get("/v1/diagnosis")).json()["findings"]
        named = [one for one in found if one["subject"].startswith("callback endpoint")]

        async def metric_agrees():
            text = (await http.get("/metrics")).text
            assert 'subject="callback endpoint' not in text  # that would be a second alert
            seconds = float(re.search(r"^tidings_callbacks_failing_seconds (.+)$", text, re.MULTILINE)[1])
            return seconds > 0 if named else seconds == 0

        await eventually(metric_agrees)
    return [(one["subject"], one["detail"]) for one in named]


@pytest.mark.parametrize(
    ("status", "state", "cause"),
    [(500, "failing", "It responded with 500"), (410, "stopped", "It responded with 410 Gone")],
)
async def test_failure_lasts_until_an_event_is_delivered(open_own_gateway, hooks, status, state, cause):
    """All name the same cause and start. Resuming the endpoint is not a repair, but a delivered event is."""
    hook = hooks.new()
    hook.usually = status
    async with open_own_gateway(callback_retry_delays=()) as gateway, gateway.caller() as caller:
        endpoint = await caller.add(hook)
        await caller.sent()
        await caller.wait_for(endpoint, failed=1)
        health = await health_of(caller, endpoint)
        assert (health.state, health.cause) == (state, cause)
        detail = f"No event has been delivered since {format_time(health.since)}. {cause}"
        assert await reported(gateway) == [(f"callback endpoint {hooks.place}", detail)]

        await caller.ask(endpoint, "resume")
        still = EndpointHealth(EndpointState.FAILING, f"It responded with {status}{EARLIER}", health.since)
        assert await health_of(caller, endpoint) == still

        hook.usually = 200
        await caller.ask(endpoint, "recover", since=endpoint["created_at"])
        await caller.wait_for(endpoint, delivered=1)
        assert await health_of(caller, endpoint) == EndpointHealth(EndpointState.HEALTHY)
        assert await reported(gateway) == []


async def test_hanging_endpoint_is_failing(open_own_gateway, hooks):
    """The cause names the receiver. The problem ends when its owner disables the endpoint."""
    hook = hooks.new()
    hook.close()
    settings = {"callback_retry_delays": (), "callback_seconds": 0.2}
    async with open_own_gateway(**settings) as gateway, gateway.caller() as caller:
        endpoint = await caller.add(hook)
        await caller.sent()
        await caller.wait_for(endpoint, failed=1)
        health = await health_of(caller, endpoint)
        assert health.state is EndpointState.FAILING
        assert health.cause.startswith("127.0.0.1")
        await caller.http.patch(f"/v1/callback-endpoints/{endpoint['id']}", json={"enabled": False})
        assert (await health_of(caller, endpoint)).state is EndpointState.OFF
        assert await reported(gateway) == []


async def test_new_url_is_unconfirmed(caller, hooks):
    """The successes of the old URL say nothing about the new one."""
    endpoint = await caller.add(hooks.new())
    assert await health_of(caller, endpoint) == EndpointHealth(EndpointState.UNCONFIRMED)
    await caller.sent()
    await caller.wait_for(endpoint, delivered=1)
    await caller.http.patch(f"/v1/callback-endpoints/{endpoint['id']}", json={"url": hooks.new().url})
    assert await health_of(caller, endpoint) == EndpointHealth(EndpointState.UNCONFIRMED)


async def test_editing_is_no_repair(caller, hooks):
    """A new URL may be wrong too, so the warning stays. The same URL also keeps the count of failures."""
    hook = hooks.new()
    hook.usually = 500
    endpoint = await caller.add(hook)
    path = f"/v1/callback-endpoints/{endpoint['id']}"
    await caller.sent()
    await caller.wait_for(endpoint, failed=1)
    since = (await health_of(caller, endpoint)).since
    described = await caller.http.patch(path, json={"url": hook.url, "description": "Orders"})
    assert described.json()["failures"] > 0
    moved = await caller.http.patch(path, json={"url": hooks.new().url})
    assert moved.json()["failures"] == 0
    still = EndpointHealth(EndpointState.FAILING, f"It responded with 500{EARLIER}", since)
    assert await health_of(caller, endpoint) == still


async def test_resumed_endpoint_is_not_suspended_at_once(own_gateway, caller, hooks):
    """The days until a suspension begin again, although the endpoint has been failing for longer."""
    hook = hooks.new()
    hook.usually = 500
    endpoint = await caller.add(hook)
    await own_gateway.admin.execute(
        """
        update callback_endpoints
        set status = 'suspended', failing_since = now() - interval '9 days',
            updated_at = now() - interval '9 days'
        where id::text = $1
        """,
        endpoint["id"],
    )
    await caller.ask(endpoint, "resume")
    await caller.sent()
    await caller.wait_for(endpoint, failed=1)
    assert (await health_of(caller, endpoint)).state is EndpointState.FAILING
