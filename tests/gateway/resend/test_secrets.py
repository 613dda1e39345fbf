"""Secret values of notifications are sent, and never shown to others."""

from datetime import timedelta
from typing import Any

import asyncpg
import httpx
import msgspec
import pytest

from delivery.outside import emails_to
from gateway.email_service import EmailService, Followed
from support.world import World
from tidings.contracts.secrets import HIDDEN
from tidings.kit.ids import now

CODE = "482916"
SECRET = {"type": "string", "writeOnly": True}


@pytest.fixture(scope="module")
async def template(world: World) -> str:
    """A template that shows a secret in its subject, its text and a link."""
    text = "{{ name }}, your code is {{ user.code }}. Or open https://example.com/in/{{ user.code }}"
    schema = {"properties": {"user": {"properties": {"code": SECRET}}}}
    email = {"subject": "{{ user.code }} is your code", "text": text}
    body = {"id": "code-in-an-object", "content": {"en": {"email": email}}, "schema": schema}
    return await world.templates.add("/templates", body)


@pytest.fixture
def coded(body: dict[str, Any], template: str) -> dict[str, Any]:
    """A request with a secret."""
    return body | {"template_id": template, "variables": {"name": "Ada", "user": {"code": CODE}}}


async def test_secrets_are_sent_and_not_shown(
    caller: httpx.AsyncClient,
    email_service: EmailService,
    coded: dict[str, Any],
    address: str,
    explained: Followed,
) -> None:
    """The email contains the code. Its content shows dots instead, also for the address."""
    one = (await caller.post("/v1/notifications", json=coded)).json()["id"]
    await explained(caller, one, lambda found: found["settled"])
    [email] = await emails_to(email_service.simulator, address)
    assert email["subject"] == f"{CODE} is your code"
    answer = await caller.get(f"/v1/notifications/{one}/content")
    assert CODE not in answer.text
    assert address not in answer.text
    shown = answer.json()["email"]
    assert shown["subject"] == f"{HIDDEN} is your code"
    assert f"Ada, your code is {HIDDEN}. Or open https://example.com/in/{HIDDEN}" in shown["text"]


async def stored(admin: asyncpg.Connection, notification_id: str) -> dict[str, Any]:
    """The message of a notification as the gateway stores it."""
    found = await admin.fetchval(
        "select message::text from notifications where id = $1::text::uuid", notification_id
    )
    return dict(msgspec.json.decode(found))


async def test_secrets_are_deleted_after_sending(
    *,
    caller: httpx.AsyncClient,
    admin: asyncpg.Connection,
    email_service: EmailService,
    coded: dict[str, Any],
    address: str,
    explained: Followed,
) -> None:
    """The names of variables stay. Sending again asks for the code, and a repeated request is recognised."""
    one = (await caller.post("/v1/notifications", json=coded)).json()["id"]
    await explained(caller, one, lambda found: found["settled"])
    assert (await stored(admin, one))["variables"] == {"name": "Ada", "user": {"code": None}}
    found = (await caller.get(f"/v1/notifications/{one}")).json()
    assert found["deleted_secrets"] == ["$.variables.user.code"]
    assert (await caller.post("/v1/notifications", json=coded)).json()["id"] == one

    refused = await caller.post(f"/v1/notifications/{one}/repeat")
    problem = refused.json()
    assert (refused.status_code, problem["code"]) == (422, "deleted_secret")
    assert [fault["field"] for fault in problem["errors"]] == found["deleted_secrets"]
    other = await caller.post(f"/v1/notifications/{one}/repeat", json={"variables": {"name": "Grace"}})
    assert other.json()["errors"][0]["field"] == "$.variables.name"
    again = await caller.post(f"/v1/notifications/{one}/repeat", json={"variables": {"user": {"code": "7"}}})
    assert again.status_code == 202, again.text
    await explained(caller, again.json()["id"], lambda found: found["settled"])
    subjects = [email["subject"] for email in await emails_to(email_service.simulator, address)]
    assert subjects == ["7 is your code", f"{CODE} is your code"]


async def test_secrets_of_waiting_and_cancelled_notifications(
    caller: httpx.AsyncClient, admin: asyncpg.Connection, coded: dict[str, Any]
) -> None:
    """A waiting notification keeps its secrets, and a cancelled one does not."""
    later = coded | {"send_at": (now() + timedelta(hours=1)).isoformat()}
    one = (await caller.post("/v1/notifications", json=later)).json()["id"]
    assert (await stored(admin, one))["variables"]["user"] == {"code": CODE}
    (await caller.post(f"/v1/notifications/{one}/cancel")).raise_for_status()
    assert (await stored(admin, one))["variables"]["user"] == {"code": None}


async def test_confidential_content(
    *,
    caller: httpx.AsyncClient,
    admin: asyncpg.Connection,
    email_service: EmailService,
    body: dict[str, Any],
    address: str,
    explained: Followed,
) -> None:
    """Only the recipient can read it. It is deleted after sending, and needed again to send it again."""
    content = {"email": {"subject": "New password", "text": f"https://example.com/reset/{CODE}"}}
    inline = {name: value for name, value in body.items() if name not in {"template_id", "variables"}}
    inline |= {"content": content, "confidential": True, "category": "security"}
    one = (await caller.post("/v1/notifications", json=inline)).json()["id"]
    await explained(caller, one, lambda found: found["settled"])
    [email] = await emails_to(email_service.simulator, address)
    assert CODE in email["text"]
    shown = (await caller.get(f"/v1/notifications/{one}/content")).json()["email"]
    assert (shown["subject"], shown["text"]) == (HIDDEN, HIDDEN)
    kept = (await stored(admin, one))["content"]
    assert kept == {"category": "security", "email": None}
    refused = (await caller.post(f"/v1/notifications/{one}/repeat")).json()
    assert (refused["code"], refused["errors"][0]["field"]) == ("deleted_secret", "$.content")
    again = await caller.post(f"/v1/notifications/{one}/repeat", json={"content": content})
    assert again.status_code == 202, again.text


async def test_confidential_is_refused_for_templates(
    caller: httpx.AsyncClient, coded: dict[str, Any]
) -> None:
    """A template marks its own secret variables."""
    answer = await caller.post("/v1/notifications", json=coded | {"confidential": True})
    assert (answer.status_code, answer.json()["errors"][0]["field"]) == (422, "$.confidential")
