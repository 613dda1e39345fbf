"""Writes whose first request is interrupted."""

import asyncio
import signal
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import asyncpg
import httpx
import msgspec
import pytest

from gateway.access.credentials.conftest import status_and_code
from gateway.access.idempotency.conftest import Write, is_replay
from gateway.conftest import API_KEY, OpenGateway
from support.answering import Answering, answering, http
from support.locks import end_waiting
from support.polling import eventually
from support.ports import free_port
from support.serving import service_process
from support.world import World
from tidings.gateway.settings import GatewaySettings

PERSON = {"name": "Ada"}


def was_asked(users: Answering) -> bool:
    """Whether the write has reached its service."""
    return any(request.startswith(b"POST /users ") for request in users.requests)


async def end_lease(admin: asyncpg.Connection, key: str) -> None:
    """Let the lease expire."""
    await admin.execute("update kept_answers set leased_until = now() where key = $1", key)


async def leased(admin: asyncpg.Connection, key: str) -> bool:
    """Whether a running request holds the key."""
    return bool(await admin.fetchval("select leased_until > now() from kept_answers where key = $1", key))


@asynccontextmanager
async def held_back(database_url: str, key: str) -> AsyncIterator[None]:
    """Lock the key's row until the block ends."""
    other = await asyncpg.connect(database_url, server_settings={"search_path": "gateway"})
    try:
        async with other.transaction():
            await other.execute("select from kept_answers where key = $1 for update", key)
            yield
    finally:
        await other.close()


@asynccontextmanager
async def renewals_refused(admin: asyncpg.Connection) -> AsyncIterator[None]:
    """Until the block ends, the database raises an error for each renewal of a key."""
    # The value of a sequence stays when its transaction fails.
    await admin.execute(
        """
        create sequence refusals;
        create function refuse_renewals() returns trigger security definer set search_path from current as $$
        begin
            perform nextval('refusals');
            raise exception 'no renewal';
        end
        $$ language plpgsql;
        create trigger refuse_renewals before update of leased_until on kept_answers
        for each row execute function refuse_renewals();
        """
    )
    try:
        yield
    finally:
        await admin.execute("drop function refuse_renewals cascade; drop sequence refusals")


async def is_refused(admin: asyncpg.Connection) -> bool:
    """Whether the fault has occurred."""
    return bool(await admin.fetchval("select is_called from refusals"))


async def test_long_write_keeps_its_key(
    write: Write,
    open_gateway: OpenGateway,
    gateway: httpx.AsyncClient,
    new_key: str,
    admin: asyncpg.Connection,
) -> None:
    """Work that takes longer than a lease runs once: repeated requests get a 409, and later its response."""
    done = http(201, '{"id": "long"}', Content_Type="application/json")
    async with (
        answering(done) as slow,
        open_gateway(users_url=slow.url) as first,
    ):
        slow.speak.clear()
        running = asyncio.create_task(write(new_key, "/v1/users", json=PERSON, through=first))
        await eventually(lambda: was_asked(slow))
        await end_lease(admin, new_key)
        await first.run("claims")
        assert await leased(admin, new_key)
        meanwhile = [await write(new_key, "/v1/users", json=PERSON, through=one) for one in (first, gateway)]
        slow.speak.set()
        answer = await running
        again = await write(new_key, "/v1/users", json=PERSON)
    assert {status_and_code(one) for one in meanwhile} == {(409, "idempotency_in_progress")}
    assert (answer.status_code, is_replay(answer)) == (201, False)
    assert (again.content, is_replay(again)) == (answer.content, True)
    assert sum(request.startswith(b"POST /users ") for request in slow.requests) == 1


async def test_write_continues_while_database_is_down(
    write: Write, open_gateway: OpenGateway, new_key: str, world: World, admin: asyncpg.Connection
) -> None:
    """Its key cannot be renewed, but its response is stored once that is possible."""
    done = http(201, '{"id": "kept"}', Content_Type="application/json")
    async with (
        answering(done) as slow,
        open_gateway(background=True, users_url=slow.url, idempotency_lease_seconds=1) as first,
    ):
        slow.speak.clear()
        running = asyncio.create_task(write(new_key, "/v1/users", json=PERSON, through=first))
        await eventually(lambda: was_asked(slow))
        async with held_back(world.database_url, new_key):
            await eventually(lambda: end_waiting(admin, "update kept_answers k set leased_until"))
        slow.speak.set()
        answer = await running
        again = await write(new_key, "/v1/users", json=PERSON)
    assert (answer.status_code, is_replay(answer)) == (201, False)
    assert (again.content, is_replay(again)) == (answer.content, True)


async def test_renewal_is_retried_after_error(
    write: Write, open_gateway: OpenGateway, new_key: str, admin: asyncpg.Connection
) -> None:
    """If a key cannot be renewed, for whatever reason, the gateway tries again."""
    done = http(201, '{"id": "renewed"}', Content_Type="application/json")
    async with (
        answering(done) as slow,
        open_gateway(background=True, users_url=slow.url, idempotency_lease_seconds=1) as first,
    ):
        slow.speak.clear()
        running = asyncio.create_task(write(new_key, "/v1/users", json=PERSON, through=first))
        await eventually(lambda: was_asked(slow))
        async with renewals_refused(admin):
            await eventually(lambda: is_refused(admin))
        await end_lease(admin, new_key)
        await eventually(lambda: leased(admin, new_key))
        slow.speak.set()
        assert (await running).status_code == 201


@pytest.mark.parametrize("status", [201, 503])
async def test_lost_key_belongs_to_new_request(
    write: Write, open_gateway: OpenGateway, new_key: str, admin: asyncpg.Connection, status: int
) -> None:
    """A request that lost its key gets its response, but neither stores that nor releases the key."""
    async with (
        answering(http(status, '{"id": "late"}', Content_Type="application/json")) as slow,
        open_gateway(users_url=slow.url, idempotency_lease_seconds=3600) as first,
    ):
        slow.speak.clear()
        running = asyncio.create_task(write(new_key, "/v1/users", json=PERSON, through=first))
        await eventually(lambda: was_asked(slow))
        await end_lease(admin, new_key)
        second = await write(new_key, "/v1/users", json=PERSON)
        slow.speak.set()
        late = await running
        again = await write(new_key, "/v1/users", json=PERSON)
    assert (second.status_code, late.status_code) == (201, status)
    assert (again.content, is_replay(again)) == (second.content, True)


async def test_repeating_a_running_request(
    write: Write, open_gateway: OpenGateway, gateway: httpx.AsyncClient, new_key: str
) -> None:
    """The same request gets a 409 at every gateway, and another one with its key is rejected."""
    done = http(201, '{"id": "first"}', Content_Type="application/json")
    async with answering(done) as slow, open_gateway(users_url=slow.url) as first:
        slow.speak.clear()
        running = asyncio.create_task(write(new_key, "/v1/users", json=PERSON, through=first))
        await eventually(lambda: was_asked(slow))
        same = [await write(new_key, "/v1/users", json=PERSON, through=one) for one in (first, gateway)]
        other = await write(new_key, "/v1/users", json={"name": "Grace"})
        slow.speak.set()
        await running
    assert {status_and_code(answer) for answer in same} == {(409, "idempotency_in_progress")}
    assert int(same[0].headers["Retry-After"]) >= 1
    assert status_and_code(other) == (422, "idempotency_key_reused")


@pytest.mark.expensive
async def test_gateway_killed_during_write(
    write: Write, settings: GatewaySettings, new_key: str, admin: asyncpg.Connection
) -> None:
    """Until the lease of a killed gateway ends, its request is rejected; then any gateway runs it."""
    async with answering(None) as slow:
        port = free_port()
        own = msgspec.structs.replace(settings, port=port, users_url=slow.url)
        async with (
            service_process("gateway", own) as process,
            httpx.AsyncClient(
                base_url=f"http://127.0.0.1:{port}", headers={"Authorization": f"Bearer {API_KEY}"}
            ) as killed,
        ):
            running = asyncio.create_task(write(new_key, "/v1/users", json=PERSON, through=killed))
            await eventually(lambda: was_asked(slow))
            await process.end(signal.SIGKILL)
            with pytest.raises(httpx.TransportError):
                await running
    before = await write(new_key, "/v1/users", json=PERSON)
    await end_lease(admin, new_key)
    other = await write(new_key, "/v1/users", json={"name": "Grace"})
    retried = await write(new_key, "/v1/users", json=PERSON)
    again = await write(new_key, "/v1/users", json=PERSON)
    assert status_and_code(before) == (409, "idempotency_in_progress")
    assert status_and_code(other) == (422, "idempotency_key_reused")
    assert (retried.status_code, is_replay(retried)) == (201, False)
    assert (again.content, is_replay(again)) == (retried.content, True)


@pytest.mark.parametrize("status", [429, 500, 503])
async def test_failure_releases_the_key(
    write: Write, open_gateway: OpenGateway, new_key: str, status: int
) -> None:
    """After a 5xx or a 429, the next request runs."""
    async with (
        answering(http(status, "{}")) as failing,
        open_gateway(users_url=failing.url) as through,
    ):
        failed = await write(new_key, "/v1/users", json=PERSON, through=through)
    retried = await write(new_key, "/v1/users", json=PERSON)
    assert (failed.status_code, retried.status_code, is_replay(retried)) == (status, 201, False)


@pytest.mark.parametrize("change", ["claim = gen_random_uuid()", "sealed = ''"])
async def test_renewal_spares_keys_that_are_lost_or_finished(
    write: Write, open_gateway: OpenGateway, new_key: str, admin: asyncpg.Connection, change: str
) -> None:
    """A gateway extends neither the lease of another request, nor that of a stored response."""
    async with answering(http(503, "{}")) as slow, open_gateway(users_url=slow.url) as first:
        slow.speak.clear()
        running = asyncio.create_task(write(new_key, "/v1/users", json=PERSON, through=first))
        await eventually(lambda: was_asked(slow))
        await admin.execute(f"update kept_answers set {change} where key = $1", new_key)  # noqa: S608 - ours
        await end_lease(admin, new_key)
        await first.run("claims")
        is_renewed = await leased(admin, new_key)
        slow.speak.set()
        await running
    assert not is_renewed
