"""Several gateways, of which one at a time posts to an endpoint."""

import asyncio
import signal
from uuid import UUID

import httpx
import msgspec
import pytest

from gateway.conftest import NewBody
from gateway.growth.plans import watching
from gateway.keys import add_key
from gateway.notifications.callbacks.conftest import SCOPES, Caller, Hooks, OpenOwnGateway, OwnGateway
from support.polling import eventually
from support.ports import free_port
from support.servers import PATIENCE
from support.serving import service_process
from support.timeouts import TIMEOUT
from tidings.contracts.callbacks import CallbackAttempt
from tidings.contracts.queues import topology
from tidings.gateway.app import open_app
from tidings.gateway.notifications.callbacks.adaptive_limiter import INITIAL_LIMIT, SMALLEST_SAMPLE
from tidings.gateway.notifications.callbacks.lease_store import AttemptOutcome, Lease, LeaseStore
from tidings.gateway.notifications.callbacks.rules import policy_of
from tidings.gateway.notifications.callbacks.sender import PostResult
from tidings.kit.broker import open_broker
from tidings.kit.ids import new_id, now

pytestmark = pytest.mark.expensive


async def test_gateways_share_callbacks(own_gateway: OwnGateway, caller: Caller, hooks: Hooks) -> None:
    """Two gateways together respect an endpoint's limit, and send each event once."""
    hook = hooks.new()
    hook.close()
    endpoint = await caller.add(hook)
    async with open_app(own_gateway.settings) as other:
        await caller.sent(40)
        await caller.wait_for(endpoint, pending=40)
        for app in (own_gateway.app, other):
            await app.state.jobs.run("callbacks")
        await hook.wait_for(INITIAL_LIMIT)
        assert len(hook.got) == INITIAL_LIMIT
        hook.opened.set()
        await caller.wait_for(endpoint, delivered=40)
    assert len(hook.ids) == len(set(hook.ids)) == 40


async def test_gateway_killed_while_posting(
    open_own_gateway: OpenOwnGateway, hooks: Hooks, new_body: NewBody
) -> None:
    """After its lease, the next gateway posts the events that a killed one was posting or had read."""
    hook = hooks.new()
    async with open_own_gateway() as own_gateway:
        key = await add_key(own_gateway.admin, *SCOPES)
        settings = msgspec.structs.replace(own_gateway.settings, port=free_port())
    hook.close()
    async with service_process("gateway", settings) as process:
        base, headers = f"http://127.0.0.1:{settings.port}", {"Authorization": f"Bearer {key}"}
        async with (
            httpx.AsyncClient(base_url=base, headers=headers, timeout=TIMEOUT) as http,
            open_broker(settings.broker_url, topology(), publish_timeout=PATIENCE) as broker,
        ):
            caller = Caller(http, broker, new_body)
            await caller.add(hook)
            await caller.sent(20)
            await hook.wait_for(INITIAL_LIMIT)
        await process.end(signal.SIGKILL)
    hook.opened.set()
    async with open_app(settings), watching(settings.database_url) as database:
        await database.execute("update callback_endpoints set leased_until = leased_until - interval '10 s'")
        await hook.wait_for(INITIAL_LIMIT + 20)
    assert len(set(hook.ids[INITIAL_LIMIT:])) == 20


@pytest.mark.parametrize(("shutdown_seconds", "delivered"), [(PATIENCE, 2), (0, 0)])
async def test_stopping_gateway_releases_its_endpoints(
    open_own_gateway: OpenOwnGateway, hooks: Hooks, shutdown_seconds: float, delivered: int
) -> None:
    """Open requests may finish within the time limit, and no event that is left has lost an attempt."""
    hook = hooks.new()
    hook.close()
    async with (
        open_own_gateway(callback_concurrency=2, shutdown_seconds=shutdown_seconds) as own_gateway,
        own_gateway.caller() as caller,
    ):
        await caller.add(hook)
        await caller.sent(2 if delivered else 9)
        await hook.wait_for(2)
        if delivered:
            asyncio.get_running_loop().call_later(0.2, hook.opened.set)
    async with watching(own_gateway.settings.database_url) as database:
        assert await database.fetchval("select sum(attempts) from callback_deliveries") == delivered
        assert (
            await database.fetchval("select coalesce(leased_until, rest_until) from callback_endpoints")
            is None
        )
    assert len(hook.got) == 2


async def test_plans_from_a_small_table_use_the_right_indexes(open_own_gateway: OpenOwnGateway) -> None:
    """Plans that are made before the first `analyze`, or after an early one, also suit a large backlog."""
    outcome = AttemptOutcome(
        new_id(),
        1,
        PostResult(CallbackAttempt(at=now(), milliseconds=1), accepted=True),
        None,
        overtaken=False,
    )
    async with open_own_gateway() as own_gateway, watching(own_gateway.settings.database_url) as database:
        store = LeaseStore(database, policy_of(own_gateway.settings))
        async with store.transaction() as connection:
            await store.settle(connection, {new_id(): [outcome]})
            await store.lease(connection)
            paused = Lease(new_id(), "", (), 5, is_active=True)
            await store.read_due(
                connection, {paused.endpoint_id: 1}, [new_id()], {paused.endpoint_id: paused}
            )
        sent = database.forget()
        before = await database.plans(sent, generic=True)
        await own_gateway.admin.execute("analyze callback_deliveries, callback_endpoints")
        for settle, lock, *reads in (before, await database.plans(sent, generic=True)):
            assert "using callback_deliveries_pkey" in settle
            assert "using callback_endpoints_pkey" in lock
            assert ["using callback_deliveries_due" in plan for plan in reads] == [True] * 3


async def test_round_does_not_wait_for_a_free_endpoint(
    open_own_gateway: OpenOwnGateway, hooks: Hooks
) -> None:
    """A round locks its own endpoints, and skips a free one that is locked, so two rounds cannot deadlock."""
    async with open_own_gateway() as own_gateway, own_gateway.caller() as caller:
        endpoints = [await caller.add(hooks.new(), enabled=False) for _ in range(2)]
        await caller.sent()
        for endpoint in endpoints:
            await caller.wait_for(endpoint, missed=1)
    lower, higher = sorted(UUID(endpoint["id"]) for endpoint in endpoints)
    url, policy = own_gateway.settings.database_url, policy_of(own_gateway.settings)
    async with watching(url) as database, watching(url) as other_database:
        await database.execute("update callback_endpoints set status = 'active'")
        await database.execute("update callback_deliveries set status = 'pending', due_at = created_at")
        one, other = LeaseStore(database, policy), LeaseStore(other_database, policy)
        async with one.transaction() as first, other.transaction() as second:
            await one.settle(first, {higher: []})
            await other.settle(second, {lower: []})
            assert list(await one.lease(first)) == [higher]
            assert list(await other.lease(second)) == [lower]


async def test_idle_endpoint_keeps_its_limit(own_gateway: OwnGateway, caller: Caller, hooks: Hooks) -> None:
    """The next burst starts with the limit that the last one reached."""
    hook = hooks.new()
    endpoint = await caller.add(hook)

    async def is_released() -> bool:
        query = "select leased_by is null from callback_endpoints where id = $1"
        return await own_gateway.admin.fetchval(query, UUID(endpoint["id"]))

    hook.close()
    await caller.sent(SMALLEST_SAMPLE)
    await hook.wait_for(INITIAL_LIMIT)
    hook.opened.set()
    await caller.wait_for(endpoint, delivered=SMALLEST_SAMPLE)
    await eventually(is_released)
    hook.close()
    await caller.sent(INITIAL_LIMIT + 1)
    await hook.wait_for(SMALLEST_SAMPLE + INITIAL_LIMIT + 1)
    hook.opened.set()
