"""Applications play a person's whole life, from an order as a guest to the erasure, with one call a step."""

import asyncio
import sys
from collections.abc import AsyncIterator
from uuid import uuid4

import asyncpg
import pytest

from clients.addresses import CASES
from docs.markdown import ROOT
from support.npm import NODE, run
from support.polling import eventually
from support.stack import Stack
from support.timeouts import TIMEOUT
from tidings_client import AsyncTidings
from typescript.package import PACKAGE, build

pytestmark = pytest.mark.journey

APPLICATIONS = {
    "django-allauth": (sys.executable, "-m", "journeys.allauth_shop"),
    "typescript": (NODE, PACKAGE / "test" / "whole-life.ts"),
}
TABLES = """
    select oid::regclass::text from pg_class
    where relkind in ('r', 'p', 'm') and not relispartition and relpersistence <> 't'
        and relnamespace::regnamespace::text not in ('pg_catalog', 'information_schema')
"""


@pytest.fixture
async def client(stack: Stack) -> AsyncIterator[AsyncTidings]:
    async with AsyncTidings(stack.gateway, stack.ready["api_key"], patience=TIMEOUT) as client:
        yield client


def settings_for(stack: Stack) -> dict[str, str]:
    return {
        "TIDINGS_URL": stack.gateway,
        "TIDINGS_API_KEY": stack.ready["api_key"],
        "TIDINGS_PATIENCE": str(TIMEOUT),
    }


async def find_tables_with(database: asyncpg.Pool, *texts: str) -> set[str]:
    """The tables of all schemas that contain one of the texts. A row shows its `bytea` in hexadecimal."""
    patterns = [f"%{form}%" for text in texts for form in (text, text.encode().hex())]
    query = "select exists (select from {} as whole_row where whole_row::text ilike any($1))"
    tables = await database.fetch(TABLES)
    return {table for (table,) in tables if await database.fetchval(query.format(table), patterns)}


async def list_subjects(stack: Stack, address: str, beginning: str) -> list[str]:
    subjects = [one["subject"] for one in reversed(await stack.inbox(address))]
    return [subject for subject in subjects if subject.startswith(beginning)]


@pytest.mark.parametrize("application", APPLICATIONS)
async def test_whole_life(stack: Stack, client: AsyncTidings, application: str) -> None:
    """Each newsletter reaches the right address, the delayed goodbye arrives, and no address is left."""
    name = f"shop-{uuid4().hex}"
    first, second, stranger = (f"{one}@{name}.example.com" for one in ("ada", "lovelace", "adam"))
    await client.put_audience(name, "News", category="marketing")
    await client.subscribe(name, stranger)
    await stack.close_smtp_connections()
    await asyncio.to_thread(build)
    await asyncio.to_thread(
        run, ROOT / "tests", *APPLICATIONS[application], stack.simulator, name, **settings_for(stack)
    )

    assert await list_subjects(stack, first, "News") == ["News for a guest", "News for an account"]
    assert await list_subjects(stack, second, "News") == ["News at the new address", "News after the opt-in"]
    assert len(await list_subjects(stack, stranger, "News")) == 5
    await eventually(lambda: list_subjects(stack, second, "Goodbye"))
    async with asyncpg.create_pool(stack.ready["database"], min_size=1) as database:
        left = set()

        async def is_erased() -> bool:
            nonlocal left
            left = await find_tables_with(database, first, second)
            return not left

        try:
            await eventually(is_erased)
        finally:
            assert not left, "these tables still contain an address"
        assert await find_tables_with(database, stranger) >= {"users.users", "gateway.notifications"}


@pytest.mark.parametrize("case", CASES)
async def test_rule_for_addresses(client: AsyncTidings, case) -> None:
    """A gateway gives the results and refusals that the test double for Python imitates."""
    await case(client)


async def test_rule_for_addresses_in_typescript(stack: Stack) -> None:
    """A gateway passes the tests of the test double for TypeScript."""
    await asyncio.to_thread(build)
    await asyncio.to_thread(
        run, PACKAGE, NODE, "test/addresses.test.ts", WITH_GATEWAY="1", **settings_for(stack)
    )


@pytest.mark.parametrize("kind", [int, str, lambda one: one], ids=["number", "text", "UUID"])
async def test_each_kind_of_own_id(client: AsyncTidings, kind) -> None:
    """Each operation takes a number, a text or a UUID as the own id, and empty fields as Django has them."""
    ada = kind(uuid4())
    twin = kind(uuid4())
    audience = f"list-{uuid4().hex}"
    await client.put_audience(audience, "News")
    user = await client.identify(ada, name="", email="", phone="", locale="", time_zone="")
    other = await client.put_user(twin, email=f"{twin}@example.com", confirmed=True)
    assert other.confirmed == {"email": True}
    assert (await client.subscribe(audience, twin, category="marketing")).user_id == other.id
    assert (await client.merge(ada, from_user=twin, dry_run=True)).audiences == [audience]
    assert (await client.export_user(ada))["audiences"] == []
    assert (await client.merge(ada, from_user=twin)).user.email == other.email
    assert (await client.unsubscribe(audience, user.id, category="marketing")).user_id == user.id
    assert user.id in (await client.erase(ada, addresses=["", None])).erased
    assert await client.find_user(twin) is None


async def test_generic_call_and_warning(client: AsyncTidings, caplog: pytest.LogCaptureFixture) -> None:
    """`call` imports a file and reads a user, and a switch without effect is logged."""
    name = f"team/{uuid4().hex}"
    file = f"external_id,email,unsubscribed\n{name},{uuid4().hex}@example.com,yes\n"
    assert (await client.call("POST /v1/users/import", body=file))[-1]["summary"]["created"] == 1
    assert (await client.call("GET /v1/users/{user_id}", path={"user_id": name}))["external_id"] == name
    await client.set_preferences(name, categories={"marketing": {"email": True}})
    assert "switch_without_effect" in caplog.text
