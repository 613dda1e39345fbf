"""Signing in with a real OpenID provider."""

from base64 import urlsafe_b64decode, urlsafe_b64encode
from collections.abc import AsyncIterator
from hashlib import sha256
from uuid import uuid4

import asyncpg
import httpx
import msgspec
import pytest
from structlog.testing import capture_logs

from gateway.access.credentials.conftest import bearer, status_and_code
from gateway.conftest import OpenGateway
from gateway.sending.spared import unchanged
from support.openid_provider import CLIENT, SECRET, OpenIdProviderProcess, openid_provider
from support.ports import free_port

pytestmark = pytest.mark.expensive

SIGN_IN = "/v1/sessions/openid"
ROLES = ("support=operator", "admins=admin", "leads=viewer", "leads=content:read", "legal=content:read")


@pytest.fixture(scope="module")
async def provider() -> AsyncIterator[OpenIdProviderProcess]:
    """An OpenID provider with two people: Ada of support, and Bob, who has no role."""
    async with openid_provider() as provider:
        await provider.add("ada", email="ada@example.com", groups=["staff", "support"])
        await provider.add("bob", email="bob@example.com", groups=["staff"])
        yield provider


@pytest.fixture(scope="module")
async def gateway(
    open_gateway: OpenGateway, provider: OpenIdProviderProcess
) -> AsyncIterator[httpx.AsyncClient]:
    """A gateway that trusts the provider. Requests to sign in contain no API key."""
    settings = {"openid_client_id": CLIENT, "openid_roles_claim": "groups", "openid_roles": ROLES}
    async with open_gateway(openid_issuer=provider.url, **settings) as gateway:
        del gateway.headers["Authorization"]
        yield gateway


async def sign_in(gateway: httpx.AsyncClient, token: str, secret: str = SECRET) -> httpx.Response:
    return await gateway.post(SIGN_IN, json={"id_token": token, "nonce_secret": secret})


async def test_role_from_groups(gateway: httpx.AsyncClient, provider: OpenIdProviderProcess) -> None:
    """A person's groups decide their permissions, and the audit logs contain their address."""
    answer = await sign_in(gateway, await provider.id_token("ada"))
    session = answer.json()
    assert (answer.status_code, session["person"], session["role"]) == (201, "ada@example.com", "operator")
    ada = bearer(session["token"])
    refused = await gateway.put("/v1/partials/x", json={"source": "x"}, headers=ada)
    assert status_and_code(refused) == (403, "missing_scope")
    user_id = (await gateway.post("/v1/users", json={}, headers=ada)).json()["id"]
    query = {"service": "all", "actor": "ada@example.com"}
    entries = (await gateway.get("/v1/audit-log", params=query, headers=ada)).json()["entries"]
    assert [(one["action"], one["subject"]) for one in entries] == [
        ("user.created", user_id),
        ("session.started", session["id"]),
    ]
    assert (await gateway.delete("/v1/sessions/current", headers=ada)).status_code == 204
    assert status_and_code(await gateway.get("/v1/sessions/current", headers=ada)) == (401, "unknown_api_key")


@pytest.mark.parametrize(
    ("groups", "role", "reads_texts"),
    [(["support"], "operator", False), (["support", "legal"], "operator", True), (["leads"], "viewer", True)],
)
async def test_scope_for_texts_from_groups(gateway, provider, groups, role, reads_texts):
    """A group can add `content:read` to a role."""
    name = uuid4().hex
    await provider.add(name, email=f"{name}@example.com", groups=groups)
    headers = bearer((await sign_in(gateway, await provider.id_token(name))).json()["token"])
    session = (await gateway.get("/v1/sessions/current", headers=headers)).json()
    assert (session["role"], "content:read" in session["scopes"]) == (role, reads_texts)


async def test_scope_for_texts_is_not_a_role(gateway, provider):
    """It does not let a person sign in."""
    await provider.add("lou", email="lou@example.com", groups=["legal"])
    assert status_and_code(await sign_in(gateway, await provider.id_token("lou"))) == (403, "no_role")


async def test_keys_of_people_without_a_role(
    gateway: httpx.AsyncClient, provider: OpenIdProviderProcess, admin: asyncpg.Connection
) -> None:
    """An API key shows whether its creator can still sign in, and continues to work."""
    await provider.add("lee", email="lee@example.com", groups=["admins"])
    lee = bearer((await sign_in(gateway, await provider.id_token("lee"))).json()["token"])
    made = (await gateway.post("/v1/api-keys", json={"name": "shop", "role": "admin"}, headers=lee)).json()
    key, path = bearer(made["key"]), f"/v1/api-keys/{made['id']}"
    assert (made["created_by"], made["creator_active"]) == ("lee@example.com", True)
    left = "update people set signed_in_at = now() - interval '91 days' where owner = 'lee@example.com'"
    await admin.execute(left)
    assert (await gateway.get(path, headers=key)).json()["creator_active"] is False
    await sign_in(gateway, await provider.id_token("lee"))
    assert (await gateway.get(path, headers=key)).json()["creator_active"] is True
    await provider.add("lee", email="lee@example.com", groups=[])
    other = str(uuid4())
    others = {f"colleague {other}": (provider.url, other), f"namesake {other}": (other, "lee")}
    add = "insert into people values ($2, $3, $1, $1, 'admin', now())"
    await admin.executemany(add, [(name, *identity) for name, identity in others.items()])
    async with unchanged(admin, others, "people.owner"):
        assert status_and_code(await sign_in(gateway, await provider.id_token("lee"))) == (403, "no_role")
    assert (await gateway.get(path, headers=key)).json()["creator_active"] is False


async def test_people_with_the_same_name(gateway: httpx.AsyncClient, provider: OpenIdProviderProcess) -> None:
    """Issuer and subject identify a person: namesakes do not share endpoints or stored responses."""
    for subject in ("grace-1", "grace-2"):
        await provider.add(subject, name="Grace Hopper", groups=["support"])
    first, second = [(await sign_in(gateway, await provider.id_token(f"grace-{n}"))).json() for n in (1, 2)]
    assert [first["person"], second["person"]] == ["Grace Hopper", "Grace Hopper (grace-2)"]
    one, other = bearer(first["token"]), bearer(second["token"])
    asked = {"headers": one | {"Idempotency-Key": "same"}, "json": {"url": "https://localhost/x"}}
    endpoint = await gateway.post("/v1/callback-endpoints", **asked)
    path = endpoint.headers["location"]
    assert status_and_code(await gateway.get(path, headers=other)) == (404, "unknown_callback_endpoint")
    asked["headers"] = other | {"Idempotency-Key": "same"}
    assert (await gateway.post("/v1/callback-endpoints", **asked)).json()["id"] != endpoint.json()["id"]
    # Only the name changes.
    await provider.add("grace-1", name="Grace Murray", groups=["support"])
    renamed = (await sign_in(gateway, await provider.id_token("grace-1"))).json()
    assert renamed["person"] == "Grace Murray"
    assert (await gateway.get(path, headers=bearer(renamed["token"]))).status_code == 200
    query = {"subject": endpoint.json()["id"]}
    log = (await gateway.get("/v1/audit-log", params=query, headers=one)).json()
    assert log["names"][log["entries"][0]["actor"]] == "Grace Murray"


async def test_endpoints_stored_under_a_name(
    gateway: httpx.AsyncClient, provider: OpenIdProviderProcess, admin: asyncpg.Connection
) -> None:
    """Endpoints that a build before 1.0 stored under an address belong to the person with it."""
    token = f"tdg_session_{uuid4()}"
    await admin.execute(
        """
        insert into sessions (id, digest, person, owner, role, started_at, ends_at)
        values ($1, $2, 'mary@example.com', 'mary@example.com', 'operator', now(), now() + interval '1 hour')
        """,
        *(uuid4(), sha256(token.encode()).digest()),
    )
    endpoint = await gateway.post(
        "/v1/callback-endpoints", json={"url": "https://localhost/x"}, headers=bearer(token)
    )
    await provider.add("eve", preferred_username="mary@example.com", groups=["support"])
    await provider.add("mary", email="mary@example.com", groups=["support"])
    found = {}
    for subject in ("eve", "mary"):
        session = (await sign_in(gateway, await provider.id_token(subject))).json()
        answer = await gateway.get(endpoint.headers["location"], headers=bearer(session["token"]))
        found[session["person"]] = answer.status_code
    assert found == {"mary@example.com (127.0.0.1)": 404, "mary@example.com": 200}


async def test_roles_in_the_userinfo_response(
    gateway: httpx.AsyncClient, provider: OpenIdProviderProcess
) -> None:
    """Some providers leave groups out of the ID token; the access token of the same person finds them."""
    await provider.add("joan", email="joan@example.com")
    tokens = await provider.tokens("joan")
    others = await provider.tokens("ada")
    await provider.add("joan", email="joan@example.com", groups=["support"])
    body = {"id_token": tokens["id_token"], "nonce_secret": SECRET}
    answers = [
        await gateway.post(SIGN_IN, json=body | more)
        for more in ({}, {"access_token": others["access_token"]}, {"access_token": tokens["access_token"]})
    ]
    assert [status_and_code(answer) for answer in answers[:2]] == [
        (403, "no_role"),
        (401, "invalid_id_token"),
    ]
    assert (answers[2].status_code, answers[2].json()["role"]) == (201, "operator")


async def test_sign_in_without_a_role(gateway: httpx.AsyncClient, provider: OpenIdProviderProcess) -> None:
    """The error contains the groups that the provider has sent."""
    answer = await sign_in(gateway, await provider.id_token("bob"))
    assert status_and_code(answer) == (403, "no_role")
    assert "bob@example.com" in answer.json()["detail"]
    assert "groups contains staff" in answer.json()["detail"]


async def test_sign_in_with_an_unverified_address(
    open_gateway: OpenGateway, provider: OpenIdProviderProcess
) -> None:
    """Of two accounts with an administrator's address, only the verified one signs in. The log says why."""
    await provider.add("kim", email="kim@example.com", email_verified=True)
    await provider.add("not-kim", email="kim@example.com", email_verified=False)
    settings = {"openid_roles_claim": "email", "openid_roles": ("kim@example.com=admin",)}
    async with open_gateway(openid_issuer=provider.url, openid_client_id=CLIENT, **settings) as gateway:
        assert (await sign_in(gateway, await provider.id_token("kim"))).json()["role"] == "admin"
        with capture_logs() as logs:
            response = await sign_in(gateway, await provider.id_token("not-kim"))
    assert status_and_code(response) == (403, "no_role")
    (line,) = (one for one in logs if one["event"] == "sign_in_without_role")
    assert line["subject"] == "not-kim"
    for text in (response.json()["detail"], line["why"]):
        assert "marks kim@example.com as unverified" in text


async def test_id_tokens_for_others(gateway: httpx.AsyncClient, provider: OpenIdProviderProcess) -> None:
    """Tokens for another client, from another issuer or of another sign-in are rejected."""
    others = {
        "Audience": await sign_in(gateway, await provider.id_token("ada", client="shop")),
        "issuer": await sign_in(gateway, await provider.id_token("ada", url=provider.other_url)),
        "nonce": await sign_in(gateway, await provider.id_token("ada"), secret="t" * 43),
    }
    for what, answer in others.items():
        assert status_and_code(answer) == (401, "invalid_id_token")
        assert what in answer.json()["detail"]


async def test_forged_id_tokens(gateway: httpx.AsyncClient, provider: OpenIdProviderProcess) -> None:
    """Changed and unsigned ID tokens are rejected."""
    header, claims, signature = (await provider.id_token("bob")).split(".")
    promoted = _encoded(_decoded(claims) | {"groups": ["admins"]})
    unsigned = _encoded({"typ": "JWT", "alg": "none"})
    forged = [f"{header}.{promoted}.{signature}", f"{unsigned}.{promoted}.", "nothing of the kind"]
    answers = [await sign_in(gateway, token) for token in forged]
    assert [status_and_code(answer) for answer in answers] == [(401, "invalid_id_token")] * 3


async def test_expired_id_token(open_gateway: OpenGateway) -> None:
    """It is rejected, although the provider has signed it."""
    async with (
        openid_provider("--token-max-age=-120") as provider,
        open_gateway(openid_issuer=provider.url, openid_client_id=CLIENT) as gateway,
    ):
        answer = await sign_in(gateway, await provider.id_token("ada"))
    assert status_and_code(answer) == (401, "invalid_id_token")
    assert "expired" in answer.json()["detail"]


async def test_provider_is_down(open_gateway: OpenGateway, provider: OpenIdProviderProcess) -> None:
    """If the provider is down, signing in returns 503; without a provider, it returns 404."""
    token = await provider.id_token("ada")
    away = f"http://127.0.0.1:{free_port()}"
    async with open_gateway(openid_issuer=away, openid_client_id=CLIENT) as gateway:
        assert status_and_code(await sign_in(gateway, token)) == (503, "openid_unavailable")
    async with open_gateway() as gateway:
        assert status_and_code(await sign_in(gateway, token)) == (404, "no_openid_provider")


def _encoded(part: dict[str, object]) -> str:
    return urlsafe_b64encode(msgspec.json.encode(part)).rstrip(b"=").decode()


def _decoded(part: str) -> dict[str, object]:
    return msgspec.json.decode(urlsafe_b64decode(part + "=="), type=dict[str, object])
