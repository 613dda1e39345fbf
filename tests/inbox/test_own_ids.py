"""The paths of a user's inbox and preferences accept the caller's own id."""

from urllib.parse import quote
from uuid import uuid4

import httpx
import msgspec
import pytest

from inbox.conftest import API_KEY
from inbox.test_back_end import arrived
from support.ports import free_port
from support.serving import serving
from support.timeouts import TIMEOUT
from tidings.gateway.app import open_app


@pytest.mark.expensive
@pytest.mark.parametrize("form", ["{}", "auth0|{}", "{}@example.com", "org/{}/inbox", "Zoë {}?#%2F+"])
async def test_paths_with_own_id(installation, form):
    """An id that is a UUID or has special characters names its user. Withdrawing cancels the fallback."""
    api, name = installation.api, form.format(uuid4())
    notification = await installation.notify(
        name,
        "Offer",
        to={"external_id": name, "email": f"{uuid4().hex}@example.com"},
        fallback={"channel": "email", "after_seconds": 3600},
        content={"email": {"subject": "Offer", "text": "Only today"}},
    )
    first, user = await arrived(installation, notification), f"/v1/users/{quote(name, safe='')}"
    assert (await api.get(f"{user}/inbox/counts")).json()["unread"] == 1
    assert [one["id"] for one in (await api.get(f"{user}/inbox?limit=1")).json()["items"]] == [notification]
    assert (await api.delete(f"{user}/inbox/{notification}")).status_code == httpx.codes.NO_CONTENT
    assert (await api.get(f"/v1/notifications/{first['fallback_id']}")).json()["status"] == "cancelled"

    assert (await api.put(f"{user}/preferences", json={"sms": False})).is_success
    assert (await api.patch(f"{user}/preferences", json={"push": False})).is_success
    stored = (await api.get(f"/v1/users/{first['user_id']}/preferences")).json()
    assert (stored["sms"], stored["push"]) == (False, False)
    assert (await api.get(f"{user}/preferences")).json() == stored
    assert (await api.get(f"{user}/choices")).json()["preferences"] == stored
    assert (await api.post(f"{user}/mutes", json={"add": [{"topic": "issue:17"}]})).json()["added"] == 1
    assert (await api.get(f"{user}/topics")).json()["topics"] == []


@pytest.mark.parametrize("name", ["nobody", "%00", "%ff", "x" * 300], ids=range(4))
async def test_unknown_own_id(installation, name):
    """An id that no user has gets a 404."""
    answer = await installation.api.get(f"/v1/users/{name}/inbox")
    assert (answer.status_code, answer.json()["code"]) == (404, "unknown_user")


async def test_inbox_without_user_service(installation, gateway_settings):
    """Our id still opens the inbox. An own id gets a 503, and never an inbox that seems empty."""
    name = str(uuid4())
    user_id = (await arrived(installation, await installation.notify(name, "Hello")))["user_id"]
    settings = msgspec.structs.replace(gateway_settings, users_url=f"http://127.0.0.1:{free_port()}")
    headers = {"Authorization": f"Bearer {API_KEY}"}
    async with (
        open_app(settings, background=False) as app,
        serving(app, free_port()) as url,
        httpx.AsyncClient(base_url=url, headers=headers, timeout=TIMEOUT) as api,
    ):
        assert (await api.get(f"/v1/users/{user_id}/inbox/counts")).json()["unread"] == 1
        answer = await api.get(f"/v1/users/{name}/inbox/counts")
    assert (answer.status_code, answer.json()["code"]) == (503, "users_unavailable")


async def test_external_id_that_looks_like_an_export(installation):
    """Reading the user with the id `export` returns nothing but the user."""
    stored = (await installation.api.put("/v1/users/external/export", json={})).json()
    assert (await installation.api.get("/v1/users/external/export")).json() == stored
