"""Contacts that workers read from the user service's cache in Redis."""

import asyncio
from functools import partial
from uuid import uuid4

from support.servers import PATIENCE
from support.world import SignToken, World, fresh_address
from tidings.client.http import ServiceHttp, open_session
from tidings.client.internal.users import UsersClient
from tidings.contracts.kept_contacts import contact_key
from tidings.kit.redis.cache import open_redis


async def test_changed_contact_is_used_immediately(world: World, service_token: SignToken) -> None:
    """After a user was changed, the cached contact is not used any more."""
    user_id = await world.add_user(email=fresh_address())
    async with open_session() as session, open_redis(world.cache_url, seconds=PATIENCE) as redis:
        http = ServiceHttp(session, world.users.url, partial(service_token, "users"), seconds=PATIENCE)
        users = UsersClient(http, redis)
        await users.contact(user_id)
        assert await redis.get(contact_key(user_id))
        changed = fresh_address()
        answer = await world.users.http.patch(f"/users/{user_id}", json={"email": changed})
        assert answer.status_code == 200, answer.text
        contact = await users.contact(user_id)
        assert contact is not None
        assert contact.email == changed


async def test_lists_share_a_look_up(world: World, service_token: SignToken) -> None:
    """Lists do not wait for one call each. A request names at most 500 users, and each list gets its own."""
    user_id, requests = await world.add_user(email=fresh_address()), []

    def sign() -> str:
        requests.append(None)
        return service_token("users")

    async with open_session() as session:
        users = UsersClient(ServiceHttp(session, world.users.url, sign, seconds=PATIENCE))
        lists = [[*(str(uuid4()) for _ in range(49)), user_id] for _ in range(12)]
        found = await asyncio.gather(*map(users.contacts, lists))
    assert len(requests) == 2
    assert [[bool(one) for one in own] for own in found] == [[False] * 49 + [True]] * 12
