"""A separate database for each test, because other gateways would change its tables."""

from collections.abc import AsyncIterator
from functools import partial

import pytest

from gateway.conftest import OpenGateway
from gateway.upkeep.retention.stored import Stored, storing
from support.migrated import create_migrated_database
from support.servers import provision


@pytest.fixture
async def database_url(postgres_admin_url: str) -> str:
    """The superuser's URL of a database with empty tables."""
    return await create_migrated_database(postgres_admin_url)


@pytest.fixture
async def broker_url(database_url: str) -> str:
    """A broker for this test alone."""
    return await provision(database_url, "broker")


@pytest.fixture
async def opened(open_gateway: OpenGateway, database_url: str, broker_url: str) -> OpenGateway:
    """Opens a gateway on that database. Its jobs only run on request, unless `background` is set."""
    return partial(
        open_gateway,
        database_url=await provision(database_url, "gateway"),
        broker_url=broker_url,
    )


@pytest.fixture
async def stored(database_url: str) -> AsyncIterator[Stored]:
    """The contents of the gateway's tables."""
    async with storing(database_url) as stored:
        yield stored
