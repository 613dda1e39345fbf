"""The inbox as the front end of an application uses it, through the gateway."""

from uuid import uuid4

import httpx
import jwt
import msgspec
import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from inbox.conftest import TEST_API_KEY
from support.polling import eventually
from support.servers import SERVICE_SECRET, open_schema
from support.timeouts import TIMEOUT
from tidings.kit.security.encryption import unseal

pytestmark = pytest.mark.expensive

OWN_ROUTES = (
    ("GET", "/v1/inbox"),
    ("GET", "/v1/inbox/counts"),
    ("GET", "/v1/inbox/stream"),
    ("GET", "/v1/inbox/preferences"),
    ("PATCH", "/v1/inbox/preferences"),
    ("GET", "/v1/inbox/choices"),
    ("GET", "/v1/inbox/mutes"),
    ("POST", "/v1/inbox/mutes"),
    ("PATCH", "/v1/inbox/01990c3e-5d34-7f6e-8f50-1c3d7d1d2f5a"),
    ("POST", "/v1/inbox/01990c3e-5d34-7f6e-8f50-1c3d7d1d2f5a/click"),
    ("POST", "/v1/inbox/mark"),
)


async def listed(browser):
    page = (await browser.get("/v1/inbox")).json()
    return [one["title"] for one in page["items"]]


async def test_message_reaches_a_browser(installation):
    """A user without an address gets a message, which any website can show with the user's token."""
    async with installation.browser(await installation.token_for("customer-1")) as browser:
        assert await listed(browser) == []
        notification = await installation.notify("customer-1", "Shipped")
        await eventually(lambda: listed(browser))
        answer = await browser.patch(f"/v1/inbox/{notification}", json={"read": True})
        assert answer.headers["access-control-allow-origin"] == "*"
        assert answer.json()["counts"]["unread"] == 0

        async def is_reported():
            found = (await installation.api.get(f"/v1/notifications/{notification}")).json()
            return found["status"] == "delivered"

        await eventually(is_reported)


async def test_stream_of_counts(installation):
    """A stream sends the counts immediately, and again after each change, without any content."""
    async with (
        installation.browser(await installation.token_for("customer-2")) as browser,
        browser.stream("GET", "/v1/inbox/stream") as stream,
    ):
        assert stream.headers["x-accel-buffering"] == "no"
        lines = stream.aiter_lines()

        async def counts(revision):
            """The first counts of this revision. Earlier ones may come twice."""
            while True:
                line = await anext(lines)
                found = msgspec.json.decode(line[6:]) if line.startswith("data: ") else None
                if found and found["revision"] == revision:
                    return found

        assert await counts(0) == {"unseen": 0, "unread": 0, "revision": 0, "newest": None}
        notification = await installation.notify("customer-2", "Shipped")
        assert await counts(1) == {"unseen": 1, "unread": 1, "revision": 1, "newest": notification}
        await browser.patch(f"/v1/inbox/{notification}", json={"read": True})
        assert await counts(2) == {"unseen": 0, "unread": 0, "revision": 2, "newest": notification}


async def test_credentials_that_open_no_inbox(installation):
    """No route opens without a valid token of a recipient, and this token opens no other route."""
    token = await installation.token_for("customer-3")
    claims = jwt.decode(token, options={"verify_signature": False})
    forged = jwt.encode({**claims, "aud": "tidings/recipient"}, "s" * 32, algorithm="HS256")
    access = (await installation.api.post("/v1/tokens", json={"scopes": ["*"]})).json()["access_token"]
    refused = {
        "no token": ({}, "missing_credential"),
        "an id": ({"Authorization": f"Bearer {claims['sub']}"}, "invalid_token"),
        "an API key": ({"Authorization": installation.api.headers["authorization"]}, "invalid_token"),
        "an access token": ({"Authorization": f"Bearer {access}"}, "invalid_token"),
        "a forged token": ({"Authorization": f"Bearer {forged}"}, "invalid_token"),
    }
    async with httpx.AsyncClient(base_url=installation.url, timeout=TIMEOUT) as stranger:
        for method, path in OWN_ROUTES:
            for name, (headers, code) in refused.items():
                answer = await stranger.request(method, path, headers=headers, json={})
                assert (answer.status_code, answer.json()["code"]) == (401, code), (method, path, name)
                assert answer.headers["access-control-allow-origin"] == "*"
                assert ("POST /v1/tokens" in answer.json()["detail"]) == (name == "an API key")
    async with installation.browser(token) as browser:
        for path in ("/v1/notifications", f"/v1/users/{claims['sub']}/inbox", "/v1/tokens"):
            assert (await browser.get(path)).status_code in {401, 405}, path
        assert (await browser.post("/v1/tokens", json={})).status_code == httpx.codes.UNAUTHORIZED
        # Without `preferences`, the token opens the inbox alone.
        for part in ("preferences", "choices", "mutes"):
            denied = await browser.get(f"/v1/inbox/{part}")
            assert (denied.status_code, denied.json()["code"]) == (403, "missing_scope")


async def test_stream_ends_with_its_token(installation):
    """A stream ends when the token that opened it expires."""
    token = await installation.token_for("customer-4", seconds=1)
    async with installation.browser(token) as browser, browser.stream("GET", "/v1/inbox/stream") as stream:
        assert stream.status_code == httpx.codes.OK
        async for _ in stream.aiter_lines():
            pass  # until the gateway ends it


async def test_expired_token(installation, gateway_settings):
    """A token that the gateway's key has signed stops working after its time."""
    token = await installation.token_for("customer-4")
    header, claims = jwt.get_unverified_header(token), jwt.decode(token, options={"verify_signature": False})
    async with open_schema(gateway_settings.database_url, "gateway") as schema, schema.connection() as sql:
        sealed = await sql.fetchval(
            "select sealed_private_key from signing_keys where id = $1", header["kid"]
        )
    key = Ed25519PrivateKey.from_private_bytes(unseal([SERVICE_SECRET], header["kid"], sealed))
    expired = jwt.encode(claims | {"exp": claims["iat"] - 60}, key, algorithm="EdDSA", headers=header)
    async with installation.browser(expired) as browser:
        answer = await browser.get("/v1/inbox")
    assert (answer.status_code, answer.json()["code"]) == (httpx.codes.UNAUTHORIZED, "expired_token")


@pytest.mark.parametrize(
    ("method", "body"), [("DELETE", None), ("PATCH", {"scopes": ["notifications:write"]})]
)
async def test_revoked_key(installation, method, body):
    """The tokens of an API key stop working when it is revoked or loses a scope, and their streams end."""
    scopes = ["notifications:read", "notifications:write"]
    key = await installation.api.post("/v1/api-keys", json={"name": "shop", "scopes": scopes})
    headers = {"Authorization": f"Bearer {key.json()['key']}"}
    issued = await installation.api.post("/v1/tokens", json={"recipient": "customer-5"}, headers=headers)
    async with installation.browser(issued.json()["access_token"]) as browser:
        async with browser.stream("GET", "/v1/inbox/stream") as stream:
            await installation.api.request(method, f"/v1/api-keys/{key.json()['id']}", json=body)
            async for _ in stream.aiter_lines():
                pass  # until the gateway ends it
        assert (await browser.get("/v1/inbox")).json()["code"] == "invalid_token"


async def test_preferences_of_a_recipient(installation):
    """With `preferences`, a token also reads and changes the preferences of that user."""
    token = await installation.token_for("customer-6", preferences=True)
    async with installation.browser(token) as browser:
        changed = await browser.patch("/v1/inbox/preferences", json={"push": False})
        assert changed.status_code == httpx.codes.OK, changed.text
        assert (await browser.get("/v1/inbox/preferences")).json()["push"] is False


async def test_token_of_a_test_key_changes_no_preferences(installation):
    """A recipient's choices also apply to live notifications, so test keys can only read them."""
    wanted = {"recipient": uuid4().hex, "preferences": True}
    test_key = {"Authorization": f"Bearer {TEST_API_KEY}"}
    issued = await installation.api.post("/v1/tokens", json=wanted, headers=test_key)
    async with installation.browser(issued.json()["access_token"]) as browser:
        refused = await browser.patch("/v1/inbox/preferences", json={"email": False})
        assert (refused.status_code, refused.json()["code"]) == (403, "live_key_required")
        assert (await browser.get("/v1/inbox/preferences")).json()["email"] is True
        refused = await browser.post("/v1/inbox/mutes", json={"add": [{"topic": "issue:17"}]})
        assert (refused.status_code, refused.json()["code"]) == (403, "live_key_required")
        assert (await browser.get("/v1/inbox/mutes")).json()["mutes"] == []
    unmute = {"remove": [{"topic": "issue:17"}]}
    refused = await installation.api.post(
        f"/v1/users/{wanted['recipient']}/mutes", json=unmute, headers=test_key
    )
    assert (refused.status_code, refused.json()["code"]) == (403, "live_key_required")


@pytest.mark.parametrize(("method", "path"), [("POST", "mark"), ("PATCH", "preferences")])
@pytest.mark.parametrize("announced", [True, False])
async def test_large_body_is_not_an_outage(installation, method, path, announced):
    """A body of more than 64 KiB gets a 413, with or without a Content-Length."""
    body = b'{"read": true' + b" " * 70_000 + b"}"

    async def parts():
        yield body

    token = await installation.token_for(uuid4().hex, preferences=True)
    async with installation.browser(token) as browser:
        answer = await browser.request(
            method,
            f"/v1/inbox/{path}",
            content=body if announced else parts(),
            headers={"Content-Type": "application/json"},
        )
    assert (answer.status_code, answer.json()["code"]) == (413, "body_too_large")


async def test_export_contains_the_inbox(installation):
    """The export of a user's data contains their messages, also archived ones and those of test keys."""
    async with installation.browser(token := await installation.token_for("customer-9")) as browser:
        notification = await installation.notify("customer-9", "Private")
        await eventually(lambda: listed(browser))
        await browser.patch(f"/v1/inbox/{notification}", json={"archived": True})
    request = {
        "request_id": "customer-9-test",
        "channel": "inbox",
        "to": {"external_id": "customer-9"},
        "category": "general",
        "content": {"inbox": {"title": "Test"}},
    }
    test_key = {"Authorization": f"Bearer {TEST_API_KEY}"}
    test = (await installation.api.post("/v1/notifications", json=request, headers=test_key)).json()["id"]
    user_id = jwt.decode(token, options={"verify_signature": False})["sub"]

    async def exported(**headers):
        export = (await installation.api.get(f"/v1/users/{user_id}/export", headers=headers)).json()
        return [[one["id"] for one in export[name]] for name in ("inbox_messages", "notifications")]

    async def has_arrived():
        return await exported(**test_key) == [[test], [test]]

    await eventually(has_arrived)
    assert await exported() == [[notification, test], [test, notification]]


async def test_token_for_each_name_of_a_recipient(installation):
    """A token opens the same inbox, whether the user is named by address, phone number or id."""
    person = {"external_id": "customer-10", "email": "ten@example.com", "phone": "+447900900110"}
    user_id = (await installation.api.post("/v1/users", json=person | {"confirmed": True})).json()["id"]
    names = [{field: value} for field, value in person.items()]
    tokens = [await installation.token_for(name) for name in [*names, {"user_id": user_id}]]
    opened = {jwt.decode(token, options={"verify_signature": False})["sub"] for token in tokens}
    assert opened == {user_id}


@pytest.mark.parametrize(
    ("body", "status", "code"),
    [
        ({"recipient": "c", "scopes": ["notifications:read"]}, 422, "invalid_request"),
        ({"preferences": True}, 422, "invalid_request"),
        ({"recipient": None}, 422, "invalid_request"),
        ({"recipient": {}}, 422, "invalid_request"),
        ({"recipient": {"external_id": "c", "email": "a@example.com"}}, 422, "invalid_request"),
        ({"recipient": {"external_id": "c", "phone": "+447900900123"}}, 422, "invalid_request"),
        ({"recipient": {"phone": "+49 30 123456"}}, 422, "invalid_request"),
        ({"recipient": {"user_id": "01990c3e-5d34-7f6e-8f50-1c3d7d1d2f5a"}}, 422, "unknown_user"),
        ({"recipient": "c", "seconds": 3601}, 422, "invalid_request"),
    ],
)
async def test_invalid_token_requests(installation, body, status, code):
    """A request for a token names exactly one user, and no scopes beside them."""
    answer = await installation.api.post("/v1/tokens", json=body)
    assert (answer.status_code, answer.json()["code"]) == (status, code), answer.text


@pytest.mark.parametrize("scope", ["notifications:read", "notifications:write"])
async def test_key_can_only_grant_its_own_permissions(installation, scope):
    """A key must be allowed to read and to send notifications."""
    key = await installation.api.post("/v1/api-keys", json={"name": "shop", "scopes": [scope]})
    headers = {"Authorization": f"Bearer {key.json()['key']}"}
    answer = await installation.api.post("/v1/tokens", json={"recipient": "customer-7"}, headers=headers)
    assert (answer.status_code, answer.json()["code"]) == (403, "cannot_grant")


async def test_preflight_request(installation):
    """Browsers can send the token from any website, and preflight requests need no token."""
    async with httpx.AsyncClient(base_url=installation.url, timeout=TIMEOUT) as browser:
        answer = await browser.options("/v1/inbox/mark", headers={"Origin": "https://shop.example"})
    assert answer.status_code == httpx.codes.NO_CONTENT
    assert answer.headers["access-control-allow-origin"] == "*"
    assert "Authorization" in answer.headers["access-control-allow-headers"]


async def test_fallback_is_cancelled_by_reading(installation):
    """A fallback email is not sent once the message has been read."""
    fallback = {"channel": "email", "after_seconds": 3600, "unless": "displayed"}
    content = {"email": {"subject": "Shipped", "text": "Shipped"}}
    await installation.world.add_user(external_id="customer-8", email="customer-8@example.com")
    notification = await installation.notify("customer-8", "Shipped", content=content, fallback=fallback)
    async with installation.browser(await installation.token_for("customer-8")) as browser:
        await eventually(lambda: listed(browser))
        await browser.post("/v1/inbox/mark", json={"seen": True, "up_to": notification})

    async def is_not_needed():
        both = {"group_id": notification, "channel": "email"}
        found = (await installation.api.get("/v1/notifications", params=both)).json()
        return [one["reason"] for one in found["notifications"]] == ["not_needed"]

    await eventually(is_not_needed)
