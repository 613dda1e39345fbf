"""The keys that sign access tokens, shared by all gateways."""

import asyncio
from collections.abc import AsyncIterator
from dataclasses import replace
from datetime import timedelta

import asyncpg
import httpx
import jwt
import pytest

from gateway.access.credentials.conftest import bearer
from gateway.conftest import API_KEY, OpenGateway
from gateway.sending.spared import unchanged
from support.servers import SERVICE_SECRET, open_schema
from tidings.gateway.access.credentials.signing_keys import TRUSTED_AFTER, SigningStore
from tidings.kit.ids import now

JWKS = "/.well-known/jwks.json"


@pytest.fixture
async def fresh_admin(postgres_admin_url: str, fresh_url: str) -> AsyncIterator[asyncpg.Connection]:
    """The superuser's connection to the new database."""
    url = httpx.URL(postgres_admin_url).copy_with(path=httpx.URL(fresh_url).path)
    connection = await asyncpg.connect(str(url), server_settings={"search_path": "gateway"})
    yield connection
    await connection.close()


async def token_of(client: httpx.AsyncClient) -> str:
    return str(
        (await client.post("/v1/tokens", json={"scopes": ["*"]}, headers=bearer(API_KEY))).json()[
            "access_token"
        ]
    )


async def published(client: httpx.AsyncClient) -> list[str]:
    answer = await client.get(JWKS, headers={"Authorization": ""})
    assert answer.status_code == 200
    return [key["kid"] for key in answer.json()["keys"]]


def signed_with(token: str) -> str:
    return str(jwt.get_unverified_header(token)["kid"])


async def works(client: httpx.AsyncClient, token: str) -> bool:
    return (await client.get("/v1/notifications", headers=bearer(token))).status_code == 200


async def test_published_keys_verify_tokens(fresh: httpx.AsyncClient) -> None:
    """Other software can read the JSON Web Key Set, which contains no private parts."""
    token = await token_of(fresh)
    found = jwt.PyJWKSet.from_dict((await fresh.get(JWKS)).json())[signed_with(token)]
    claims = jwt.decode(token, found, algorithms=["EdDSA"], audience="tidings", issuer="tidings/gateway")
    assert claims["scope"] == "*"
    assert set((await fresh.get(JWKS)).json()["keys"][0]) == {"kid", "x", "kty", "crv", "alg", "use"}


async def test_tokens_stay_valid_after_rotation(fresh: httpx.AsyncClient) -> None:
    """New tokens use the new key, and earlier ones are still accepted."""
    old = await token_of(fresh)
    new_id = (await fresh.post("/v1/tokens/rotate-keys")).json()["kid"]
    new = await token_of(fresh)
    assert signed_with(new) == new_id != signed_with(old)
    assert await published(fresh) == [new_id, signed_with(old)]
    assert await works(fresh, old)
    assert await works(fresh, new)


async def test_old_signing_key_is_deleted(fresh: httpx.AsyncClient, fresh_admin: asyncpg.Connection) -> None:
    """Once all its tokens have expired, a key is not published, and the next rotation deletes it."""
    old = await token_of(fresh)
    await fresh.post("/v1/tokens/rotate-keys")
    await fresh_admin.execute(
        "update signing_keys set retired_at = $1 where retired_at is not null", now() - timedelta(minutes=63)
    )
    assert signed_with(old) not in await published(fresh)
    await fresh.post("/v1/tokens/rotate-keys")
    kept = await fresh_admin.fetch("select id from signing_keys")
    assert len(kept) == 2
    assert signed_with(old) not in {row["id"] for row in kept}


async def test_signing_key_is_replaced_after_30_days(
    open_gateway: OpenGateway, fresh_url: str, fresh_admin: asyncpg.Connection
) -> None:
    """A gateway that finds an old key creates a new one before it signs."""
    async with open_gateway(database_url=fresh_url) as gateway:
        old = await token_of(gateway)
    for age, same in ((timedelta(days=29), True), (timedelta(days=31), False)):
        await fresh_admin.execute("update signing_keys set created_at = $1", now() - age)
        async with open_gateway(database_url=fresh_url) as gateway:
            assert (signed_with(await token_of(gateway)) == signed_with(old)) is same
            assert await works(gateway, old)


async def test_concurrent_gateways_use_one_signing_key(open_gateway: OpenGateway, fresh_url: str) -> None:
    """If two gateways create the first key at the same time, both use the same one."""
    async with (
        open_gateway(database_url=fresh_url) as one,
        open_gateway(database_url=fresh_url) as two,
    ):
        tokens = await asyncio.gather(*(token_of(client) for client in (one, two) * 3))
        assert {signed_with(token) for token in tokens} == set(await published(one))
        assert len(await published(two)) == 1
        rotations = await asyncio.gather(
            *(client.post("/v1/tokens/rotate-keys") for client in (one, two) * 3)
        )
        assert {answer.status_code for answer in rotations} == {200}
        assert await works(one, tokens[0])
        assert await works(two, await token_of(one))


async def test_signing_key_after_changed_service_secret(
    fresh: httpx.AsyncClient, open_gateway: OpenGateway, fresh_url: str
) -> None:
    """While the service secret is replaced, gateways with either secret use the same signing key."""
    old = await token_of(fresh)
    async with open_gateway(
        database_url=fresh_url,
        service_secret="n" * 32,
        old_service_secrets=(SERVICE_SECRET,),
    ) as changed:
        assert signed_with(await token_of(changed)) == signed_with(old)


async def test_signing_keys_are_stored_encrypted(
    fresh: httpx.AsyncClient, fresh_admin: asyncpg.Connection, open_gateway: OpenGateway, fresh_url: str
) -> None:
    """Only the service secret decrypts them. With another secret, a gateway creates a new key."""
    old = await token_of(fresh)
    async with open_gateway(
        database_url=fresh_url, service_secret="another secret, of as many characters"
    ) as changed:
        new = await token_of(changed)
        assert signed_with(new) != signed_with(old)
        assert await works(changed, old)
    private = await fresh_admin.fetchval("select sealed_private_key from signing_keys limit 1")
    assert len(private) == 12 + 32 + 16


async def test_rotation_yields_to_a_faster_one(fresh: httpx.AsyncClient, fresh_url: str) -> None:
    """A gateway that has read an outdated key retires neither the new key, nor the old one again."""
    await token_of(fresh)
    async with open_schema(fresh_url, "gateway", pool_size=1) as database:
        store = SigningStore(database)
        old = await store.find_active()
        new_id = (await fresh.post("/v1/tokens/rotate-keys")).json()["kid"]
        async with unchanged(database, [old.id, new_id], "signing_keys.id"):
            assert not await store.replace(old, replace(old, id="late"), actor="gateway", keep=TRUSTED_AFTER)
