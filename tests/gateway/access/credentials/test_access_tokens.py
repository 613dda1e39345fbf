"""Access tokens: their permissions, where they are valid, and their expiry."""

from collections.abc import AsyncIterator
from datetime import timedelta

import httpx
import jwt
import msgspec
import pytest

from gateway.access.credentials.conftest import NewKey, NewToken, bearer, status_and_code
from gateway.conftest import API_KEY, TEST_API_KEY, NewBody, OpenGateway
from support.patience import patient
from support.ports import free_port
from support.servers import SERVICE_SECRET, client_of, provision
from support.serving import serving
from support.world import World
from tidings.gateway.app import open_app
from tidings.gateway.settings import GatewaySettings
from tidings.kit.ids import now
from tidings.users.app import open_app as open_users
from tidings.users.settings import UsersSettings

READING = {"scopes": ["users:read"]}


@pytest.fixture(scope="module")
async def users(settings: GatewaySettings, shared_world: World) -> AsyncIterator[httpx.AsyncClient]:
    """A user service that checks tokens with a gateway on a real port."""
    port = free_port()
    async with (
        open_app(msgspec.structs.replace(settings, port=port), background=False) as app,
        serving(app, port),
    ):
        others = patient(
            UsersSettings,
            port=0,
            service_secret=SERVICE_SECRET,
            database_url=await provision(shared_world.database_url, "users"),
            cache_url=shared_world.cache_url,
            gateway_url=f"http://127.0.0.1:{port}",
        )
        async with open_users(others) as users_app, client_of(users_app) as client:
            yield client


async def test_token_acts_as_its_key(
    gateway: httpx.AsyncClient, new_body: NewBody, new_token: NewToken
) -> None:
    """A token has its key's permissions and owner, so the same request from both is one notification."""
    body = new_body()
    first = await gateway.post("/v1/notifications", json=body)
    token = await new_token(API_KEY)
    again = await gateway.post("/v1/notifications", json=body, headers=bearer(token))
    assert (again.status_code, again.json()["id"]) == (202, first.json()["id"])
    assert again.headers["idempotent-replayed"] == "true"


async def test_token_with_fewer_scopes(gateway: httpx.AsyncClient) -> None:
    """The token has only the requested scopes. The response lists them and is not cached."""
    wanted = {"scopes": ["users:read", "notifications:read"], "seconds": 60}
    answer = await gateway.post("/v1/tokens", json=wanted)
    assert answer.headers["cache-control"] == "no-store"
    token = answer.json().pop("access_token")
    assert {name: value for name, value in answer.json().items() if name != "access_token"} == {
        "token_type": "Bearer",
        "expires_in": 60,
        "scope": "notifications:read users:read",
    }
    assert (await gateway.get("/v1/notifications", headers=bearer(token))).status_code == 200
    assert status_and_code(await gateway.get("/v1/api-keys", headers=bearer(token))) == (403, "missing_scope")


@pytest.mark.parametrize(
    ("body", "code"),
    [
        ({}, "missing_scopes"),
        ({"seconds": 60, "scopes": None}, "missing_scopes"),
        ({"scopes": []}, "invalid_request"),
        ({"preferences": True}, "invalid_request"),
        ({"recipient": None}, "invalid_request"),
        ({"recipient": ""}, "invalid_request"),
        ({"recipient": {}}, "invalid_request"),
        ({"recipient": None, "scopes": ["users:read"]}, "invalid_request"),
    ],
    ids=str,
)
async def test_token_needs_scopes_or_a_recipient(gateway: httpx.AsyncClient, body: object, code: str) -> None:
    """A request that has lost its recipient gets no token for all users."""
    assert status_and_code(await gateway.post("/v1/tokens", json=body)) == (422, code)


async def test_token_with_more_scopes_than_its_key(gateway: httpx.AsyncClient, new_key: NewKey) -> None:
    """A scope that the key does not have is a 403 that names it."""
    key = (await new_key("users:read"))["key"]
    refused = await gateway.post("/v1/tokens", json={"scopes": ["users:write"]}, headers=bearer(key))
    assert status_and_code(refused) == (403, "cannot_grant")
    assert "users:write" in refused.json()["detail"]


async def test_token_cannot_be_exchanged_for_a_token(gateway: httpx.AsyncClient, new_token: NewToken) -> None:
    """Only an API key can be exchanged."""
    token = await new_token(API_KEY)
    assert status_and_code(await gateway.post("/v1/tokens", json=READING, headers=bearer(token))) == (
        403,
        "api_key_required",
    )


async def test_lifetime_of_a_token(gateway: httpx.AsyncClient, new_key: NewKey) -> None:
    """A token is valid between a second and an hour, and no longer than its key."""
    for seconds, status in ((0, 422), (1, 200), (3_600, 200), (3_601, 422)):
        assert (await gateway.post("/v1/tokens", json=READING | {"seconds": seconds})).status_code == status
    key = (await new_key("users:read", expires_at=(now() + timedelta(seconds=90)).isoformat()))["key"]
    answer = await gateway.post("/v1/tokens", json=READING | {"seconds": 3_600}, headers=bearer(key))
    assert answer.json()["expires_in"] <= 90


async def test_token_of_test_key_is_sandboxed(
    gateway: httpx.AsyncClient, new_body: NewBody, new_token: NewToken
) -> None:
    """Notifications sent with a test key's token do not reach a real provider either."""
    headers = bearer(await new_token(TEST_API_KEY))
    sent = await gateway.post("/v1/notifications", json=new_body(), headers=headers)
    found = await gateway.get(f"/v1/notifications/{sent.json()['id']}", headers=headers)
    assert found.json()["sandbox"] is True


async def test_token_works_at_another_gateway(open_gateway: OpenGateway, new_token: NewToken) -> None:
    """All gateways share the signing keys."""
    headers = bearer(await new_token(API_KEY, scopes=["notifications:read"]))
    async with open_gateway() as other:
        assert (await other.get("/v1/notifications", headers=headers)).status_code == 200


async def test_service_verifies_tokens(
    gateway: httpx.AsyncClient, users: httpx.AsyncClient, new_token: NewToken
) -> None:
    """The user service only needs the public keys, also for tokens signed after a rotation."""
    for _ in range(2):
        token = await new_token(API_KEY, scopes=["users:read"])
        assert (await users.get("/users", headers=bearer(token))).status_code == 200
        refused = await users.post("/users", json={"name": "Ada"}, headers=bearer(token))
        assert status_and_code(refused) == (403, "missing_scope")
        assert (await gateway.post("/v1/tokens/rotate-keys")).status_code == 200


async def test_service_rejects_unpublished_signing_key(users: httpx.AsyncClient) -> None:
    """A token signed with a key that the gateway does not publish is rejected everywhere."""
    forged = jwt.encode({"sub": "x"}, SERVICE_SECRET, headers={"typ": "at+jwt", "kid": "unknown"})
    assert status_and_code(await users.get("/users", headers=bearer(forged))) == (401, "invalid_token")
