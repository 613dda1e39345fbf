"""Dead letters of a user that no other test uses."""

import httpx
import pytest

from gateway.conftest import NewBody
from gateway.sending.dead_letters.letters import Letters
from support.world import World, fresh_address


@pytest.fixture
async def letters(gateway: httpx.AsyncClient, world: World, new_body: NewBody) -> Letters:
    """Creates and reads dead letters of one user."""
    return Letters(gateway, world, new_body, await world.add_user(email=fresh_address()))
