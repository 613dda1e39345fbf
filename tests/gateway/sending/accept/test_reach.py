"""A test key with every scope only reaches data that test keys have created."""

from typing import Any
from uuid import uuid4

import httpx
import pytest

from gateway.conftest import NewBody
from gateway.sending.schedules.conftest import wall


async def send(client: httpx.AsyncClient, body: dict[str, Any]) -> str:
    """The id of a notification that is accepted."""
    response = await client.post("/v1/notifications", json=body)
    assert response.status_code == 202, response.text
    return str(response.json()["id"])


async def status_of(client: httpx.AsyncClient, notification_id: str) -> str:
    """The state of a notification."""
    return str((await client.get(f"/v1/notifications/{notification_id}")).json()["status"])


@pytest.fixture
def later(new_body: NewBody) -> dict[str, Any]:
    """A request for a scheduled notification."""
    return new_body(request_id=f"reach-{uuid4()}", send_at=f"{wall(days=30)}Z")


@pytest.mark.parametrize(
    ("method", "path"), [("GET", ""), ("GET", "/explain"), ("GET", "/events"), ("POST", "/cancel")]
)
async def test_test_key_cannot_find_live_notification(
    trying: httpx.AsyncClient, gateway: httpx.AsyncClient, later: dict[str, Any], method: str, path: str
) -> None:
    """For a test key a live notification does not exist. A live key finds both kinds."""
    live, test = await send(gateway, later), await send(trying, later)
    refused = await trying.request(method, f"/v1/notifications/{live}{path}")
    assert (refused.status_code, refused.json()["code"]) == (404, "unknown_notification")
    assert await status_of(gateway, live) == "scheduled"
    if path != "/events":  # the stream would continue until the notification is finished
        for client in (trying, gateway):
            assert (await client.request(method, f"/v1/notifications/{test}{path}")).status_code == 200


@pytest.mark.parametrize(
    ("asked", "seen"), [({}, True), ({"sandbox": "true"}, True), ({"sandbox": "false"}, False)]
)
async def test_test_key_lists_only_test_notifications(
    trying: httpx.AsyncClient,
    gateway: httpx.AsyncClient,
    later: dict[str, Any],
    asked: dict[str, str],
    seen: bool,
) -> None:
    """With any filter, a test key only finds notifications of test keys."""
    await send(gateway, later)
    test = await send(trying, later)
    query = {"request_id": later["request_id"], **asked}
    found = (await trying.get("/v1/notifications", params=query)).json()["notifications"]
    assert [one["id"] for one in found] == ([test] if seen else [])


async def test_test_key_cancels_only_test_notifications(
    trying: httpx.AsyncClient, gateway: httpx.AsyncClient, later: dict[str, Any]
) -> None:
    """By request id or by group, a test key only cancels notifications of test keys."""
    live, test = await send(gateway, later), await send(trying, later)
    responses = [
        (await trying.post("/v1/notifications/cancel", json=body)).json()
        for body in ({"request_ids": [later["request_id"]]}, {"group_id": live})
    ]
    assert [[item["id"] for item in response["items"]] for response in responses] == [[test], []]
    assert (await status_of(gateway, live), await status_of(gateway, test)) == ("scheduled", "cancelled")


async def assert_out_of_reach(
    trying: httpx.AsyncClient, gateway: httpx.AsyncClient, path: str, body: dict[str, Any]
) -> None:
    """Check that a test key cannot find what a live key adds at a path, by id or in the list."""
    added = await gateway.post(path, json=body)
    assert added.status_code == 201, added.text
    one = f"{path}/{added.json()['id']}"
    for method in ("GET", "DELETE"):
        refused = await trying.request(method, one)
        assert refused.status_code == 404
        assert refused.json()["code"].startswith("unknown_")
    assert added.json()["id"] not in (await trying.get(path, params={"limit": "200"})).text
    assert (await gateway.delete(one)).is_success


async def test_test_key_cannot_find_live_schedules(
    trying: httpx.AsyncClient, gateway: httpx.AsyncClient, new_body: NewBody
) -> None:
    """A test key sees only its own schedules, although it has the scope `*`."""
    body = {
        "rrule": "FREQ=DAILY",
        "start_at_local": wall(days=1),
        "time_zone": "UTC",
        "notification": new_body(request_id=None),
    }
    await assert_out_of_reach(trying, gateway, "/v1/schedules", body)


async def test_test_key_cannot_find_live_callback_endpoints(
    trying: httpx.AsyncClient, gateway: httpx.AsyncClient
) -> None:
    """A test key sees only its own callback endpoints, although it has the scope `*`."""
    body = {"url": "https://example.com/hook", "events": ["*"]}
    await assert_out_of_reach(trying, gateway, "/v1/callback-endpoints", body)


async def test_test_key_cannot_rotate_signing_keys(trying: httpx.AsyncClient) -> None:
    """A test key cannot replace the keys that sign the tokens of live keys."""
    refused = await trying.post("/v1/tokens/rotate-keys")
    assert (refused.status_code, refused.json()["code"]) == (403, "cannot_grant")


async def test_token_of_test_key_cannot_find_live_notification(
    trying: httpx.AsyncClient, gateway: httpx.AsyncClient, later: dict[str, Any]
) -> None:
    """An access token of a test key does not find live notifications either."""
    live = await send(gateway, later)
    token = (await trying.post("/v1/tokens", json={"scopes": ["notifications:read"]})).json()["access_token"]
    response = await trying.get(f"/v1/notifications/{live}", headers={"Authorization": f"Bearer {token}"})
    assert (response.status_code, response.json()["code"]) == (404, "unknown_notification")
