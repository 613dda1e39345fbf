"""Reading the content of notifications and sending them again: from templates, inline, and with secrets.

The tests share one file, because each file starts an email service and a gateway.
"""

import base64
from datetime import timedelta
from typing import Any
from uuid import UUID, uuid4

import asyncpg
import httpx
import msgspec
import pytest

from delivery.outside import emails_to, misbehave
from delivery.situations import no_address
from gateway.conftest import NewBody
from gateway.email_service import EmailService, Followed
from simulator.running import Simulator
from support.file_server import stored_files
from support.world import World
from tidings.contracts.secrets import HIDDEN
from tidings.gateway.notifications.redaction import redact
from tidings.kit.ids import now

FILE = {"filename": "terms.txt", "content": base64.b64encode(b"All rights reserved").decode()}
SUBJECT = "Your order is on its way"
TEXT = "It arrives on {{ day }}.\n"
CODE = "482916"
SECRET = {"type": "string", "writeOnly": True}


@pytest.fixture
async def plain(world: World, new_body: NewBody, address: str) -> dict[str, Any]:
    """A request with a subject and a text, for a user of this test alone."""
    content = {"email": {"subject": SUBJECT, "text": TEXT}}
    user_id = await world.add_user(email=address)
    return new_body(user_id=user_id, template_id=None, variables=None, content=content, category="general")


async def sent(caller: httpx.AsyncClient, explained: Followed, body: dict[str, Any]) -> dict[str, Any]:
    """The result of `explain` for a finished notification."""
    response = await caller.post("/v1/notifications", json=body)
    assert response.status_code == 202, response.text
    return await explained(caller, response.json()["id"], lambda found: found["settled"])


async def sent_id(caller: httpx.AsyncClient, explained: Followed, body: dict[str, Any]) -> str:
    return str((await sent(caller, explained, body))["id"])


async def arrived(simulator: Simulator, address: str) -> list[dict[str, Any]]:
    """The emails at an address, with their original line ends and their headers by name."""
    emails = []
    for one in await emails_to(simulator, address):
        email = (await simulator.http.get(f"/api/inbox/{one['id']}")).json()
        email |= {name: (email[name] or "").replace("\r\n", "\n") for name in ("text", "html")}
        email["headers"] = {header["name"].lower(): header["value"] for header in email["headers"]}
        emails.append(email)
    return emails


async def test_content_equals_the_sent_email(
    *,
    caller: httpx.AsyncClient,
    email_service: EmailService,
    body: dict[str, Any],
    address: str,
    explained: Followed,
) -> None:
    """Subject, bodies and headers are those of the email that has arrived."""
    one = await sent_id(caller, explained, body | {"email": {"reply_to": "shop@example.com"}})
    [email] = await emails_to(email_service.simulator, address)
    response = await caller.get(f"/v1/notifications/{one}/content")
    assert response.status_code == 200, response.text
    content = response.json()
    assert content["email"]["subject"] == email["subject"]
    assert content["email"]["text"].split() == email["text"].split()
    headers = {one["name"]: one["value"] for one in content["headers"]}
    assert (headers["To"], headers["Reply-To"]) == (f"Ada <{address}>", "shop@example.com")
    assert headers["Message-ID"].startswith(f"<{one}@")


async def test_notification_is_sent_again_once(
    *,
    caller: httpx.AsyncClient,
    admin: asyncpg.Connection,
    email_service: EmailService,
    body: dict[str, Any],
    address: str,
    explained: Followed,
) -> None:
    """Two requests with one key send one repeat, which names the original and the reason."""
    one = await sent_id(caller, explained, body)
    headers = {"Idempotency-Key": str(uuid4())}
    asked = {"reason": "She deleted the first one"}
    responses = [
        await caller.post(f"/v1/notifications/{one}/repeat", json=asked, headers=headers) for _ in range(2)
    ]
    assert [response.status_code for response in responses] == [202, 202]
    made = {response.json()["id"] for response in responses}
    again = await explained(caller, made.pop(), lambda found: found["settled"])
    assert (made, again["status"], again["replay_of"]) == (set(), "sent", one)
    assert len(await emails_to(email_service.simulator, address)) == 2
    found = (await caller.get(f"/v1/notifications/{again['id']}")).json()
    assert (found["note"], found["request_id"]) == ("She deleted the first one", body["request_id"])
    log = (await caller.get("/v1/audit-log", params={"subject": one})).json()["entries"]
    assert [(entry["action"], entry["detail"]) for entry in log] == [
        ("notification.repeated", {"notification_id": again["id"]})
    ]
    async with admin.transaction():
        await redact(admin, [UUID(again["id"])], erased=False)
    assert (await caller.get(f"/v1/notifications/{again['id']}")).json()["note"] is None


async def test_repeat_shares_attachments(
    caller: httpx.AsyncClient, admin: asyncpg.Connection, body: dict[str, Any]
) -> None:
    """The content lists the files. They stay while the original or a repeat needs them, also those of 1.4."""
    later = (now() + timedelta(hours=1)).isoformat()
    response = await caller.post(
        "/v1/notifications", json=body | {"send_at": later, "email": {"attachments": [FILE]}}
    )
    one = response.json()["id"]
    content = (await caller.get(f"/v1/notifications/{one}/content")).json()
    assert [(file["filename"], file["size"]) for file in content["files"]] == [("terms.txt", 19)]
    await admin.execute("delete from attachment_uses where notification_id = $1", UUID(one))
    again = (await caller.post(f"/v1/notifications/{one}/repeat")).json()["id"]
    assert await stored_files(admin, again) == [b"All rights reserved"]
    async with admin.transaction():
        await redact(admin, [UUID(again)], erased=False)
    assert await stored_files(admin, one) == [b"All rights reserved"]
    await admin.execute("delete from attachments where notification_id = $1", UUID(one))
    refused = await caller.post(f"/v1/notifications/{one}/repeat")
    assert (refused.status_code, refused.json()["code"]) == (409, "content_lost")


async def test_content_that_is_lost_or_redacted(
    *,
    caller: httpx.AsyncClient,
    admin: asyncpg.Connection,
    world: World,
    body: dict[str, Any],
    explained: Followed,
) -> None:
    """Without an address there are no headers. Redacted content is deleted permanently."""
    await no_address(world, body["user_id"])
    one = await sent_id(caller, explained, body)
    content = (await caller.get(f"/v1/notifications/{one}/content")).json()
    assert (content["headers"], content["email"]["subject"] != "") == ([], True)
    async with admin.transaction():
        await redact(admin, [UUID(one)], erased=False)
    for response in (
        await caller.get(f"/v1/notifications/{one}/content"),
        await caller.post(f"/v1/notifications/{one}/repeat"),
    ):
        assert (response.status_code, response.json()["code"]) == (410, "redacted_notification")


async def test_inline_email_is_sent_unchanged(
    caller: httpx.AsyncClient,
    email_service: EmailService,
    explained: Followed,
    plain: dict[str, Any],
    address: str,
) -> None:
    """Nothing is filled in or changed, and the email has the usual link to unsubscribe."""
    html = "<p>It arrives on <b>{{ day }}</b>, {% if late %}late{% endif %} &amp; warm.</p>"
    result = await sent(
        caller, explained, plain | {"content": {"email": plain["content"]["email"] | {"html": html}}}
    )
    [email] = await arrived(email_service.simulator, address)
    assert result["status"] == "sent"
    assert (email["subject"], email["text"], email["html"].strip()) == (SUBJECT, TEXT, html)
    assert email["headers"]["list-unsubscribe-post"] == "List-Unsubscribe=One-Click"


async def test_text_is_generated_from_inline_html(
    caller: httpx.AsyncClient,
    email_service: EmailService,
    explained: Followed,
    plain: dict[str, Any],
    address: str,
) -> None:
    """HTML alone gets a text form as in a template, however long it is. Braces stay text."""
    # Long rows keep the conversion far below its limit of CPU time, also on a slow machine.
    row = "Row {{ n }}".ljust(173, ".")
    rows = f"<p>{row}</p>" * 2_700
    html = f'<h1>Hello</h1><a href="https://example.com/?a={{b}}">Track it</a>{rows}'
    await sent(caller, explained, plain | {"content": {"email": {"subject": SUBJECT, "html": html}}})
    [email] = await arrived(email_service.simulator, address)
    lines = email["text"].split("\n\n")
    assert lines[:3] == ["Hello", "Track it (https://example.com/?a={b})", row]
    assert len(lines) == 2_702


async def test_inline_subject_cannot_add_headers(
    caller: httpx.AsyncClient,
    email_service: EmailService,
    explained: Followed,
    plain: dict[str, Any],
    address: str,
) -> None:
    """Line breaks in a subject, including those of Unicode, become spaces."""
    subject = "Hello\r\nBcc: eve@example.com\nX-One: 1\u2028X-Two: 2\u0085X-Three: 3\r\n\r\nbody"
    await sent(caller, explained, plain | {"content": {"email": {"subject": subject, "text": TEXT}}})
    [email] = await arrived(email_service.simulator, address)
    assert email["subject"] == "Hello Bcc: eve@example.com X-One: 1 X-Two: 2 X-Three: 3 body"
    assert not {"bcc", "x-one", "x-two", "x-three"} & email["headers"].keys()
    assert (email["to"], email["text"]) == ([address], TEXT)


async def test_inline_email_is_explained_repeated_and_redacted(
    *,
    caller: httpx.AsyncClient,
    admin: asyncpg.Connection,
    email_service: EmailService,
    explained: Followed,
    plain: dict[str, Any],
    address: str,
) -> None:
    """All of this works without a template. Redacting it deletes the content."""
    result = await sent(caller, explained, plain)
    steps = {(step["step"], step["verdict"]) for step in result["steps"]}
    assert ("template", "skipped") in steps
    one = result["id"]
    found = (await caller.get(f"/v1/notifications/{one}")).json()
    assert (found["template_id"], found["template_version"]) == ("inline-content", 0)
    content = (await caller.get(f"/v1/notifications/{one}/content")).json()
    assert content["email"] == {"subject": SUBJECT, "text": TEXT, "html": None}
    again = (await caller.post(f"/v1/notifications/{one}/repeat")).json()["id"]
    await explained(caller, again, lambda found: found["settled"])
    assert [email["text"] for email in await arrived(email_service.simulator, address)] == [TEXT, TEXT]

    async with admin.transaction():
        await redact(admin, [UUID(one)], erased=False)
    assert (await caller.get(f"/v1/notifications/{one}/content")).status_code == 410
    kept = await admin.fetchval("select message::text from notifications where id = $1", UUID(one))
    assert SUBJECT not in kept
    assert "arrives" not in kept


async def test_category_of_inline_email_can_be_turned_off(
    caller: httpx.AsyncClient, world: World, explained: Followed, plain: dict[str, Any]
) -> None:
    """The `category` of the request decides which preference applies."""
    wishes = {"categories": {"news": {"email": False}}}
    response = await world.users.http.put(f"/users/{plain['user_id']}/preferences", json=wishes)
    assert response.status_code == 200, response.text
    refused = await sent(caller, explained, plain | {"category": "news"})
    assert (refused["status"], refused["reason"]) == ("suppressed", "category_switched_off")


async def test_dry_run_of_inline_email(caller: httpx.AsyncClient, plain: dict[str, Any]) -> None:
    """The result has each decision, and no template is looked up."""
    response = await caller.post("/v1/notifications", params={"dry_run": "true"}, json=plain)
    result = response.json()
    assert result["would"] == "send", result
    assert [step["verdict"] for step in result["steps"] if step["step"] == "template"] == ["skipped"]


@pytest.fixture(scope="module")
async def template(world: World) -> str:
    """A template that shows a secret in its subject, its text and a link."""
    text = "{{ name }}, your code is {{ user.code }}. Or open https://example.com/in/{{ user.code }}"
    schema = {"properties": {"user": {"properties": {"code": SECRET}}}}
    email = {"subject": "{{ user.code }} is your code", "text": text}
    body = {
        "id": "code-in-an-object",
        "category": "general",
        "content": {"en": {"email": email}},
        "schema": schema,
    }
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
    response = await caller.get(f"/v1/notifications/{one}/content")
    assert CODE not in response.text
    assert address not in response.text
    shown = response.json()["email"]
    assert shown["subject"] == f"{HIDDEN} is your code"
    for text, found in (("your code", [one]), (CODE, []), (f"{CODE[:2]} code", [])):
        search = {"text": text, "filter": {"user_id": coded["user_id"]}}
        matches = (await caller.post("/v1/notifications/search", json=search)).json()["notifications"]
        assert [match["id"] for match in matches] == found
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
    response = await caller.post("/v1/notifications", json=coded | {"confidential": True})
    assert (response.status_code, response.json()["errors"][0]["field"]) == (422, "$.confidential")


@pytest.mark.parametrize("is_inline", [False, True])
async def test_repeat_has_the_edits_of_the_dead_letter(
    *, caller, outside, body, plain, address, explained, is_inline
):
    """Each repeat sends what was corrected, never the email that has failed."""
    await misbehave(
        outside, {"smtp_code": 550, "text": "5.6.0 Content rejected", "stage": "data", "match": address}
    )
    failed = await sent_id(caller, explained, plain if is_inline else body)
    letter = (await explained(caller, failed, lambda found: found["dead_letter_id"]))["dead_letter_id"]
    (await outside.http.delete("/api/faults")).raise_for_status()
    edit = {"variables": {"name": "Corrected"}}
    if is_inline:
        edit = {"content": {"email": {"subject": SUBJECT, "text": "Corrected"}}}
    (await caller.patch(f"/v1/dead-letters/{letter}", json=edit)).raise_for_status()
    for _ in range(2):
        repeat = (await caller.post(f"/v1/notifications/{failed}/repeat")).raise_for_status()
        await explained(caller, repeat.json()["id"], lambda found: found["settled"])
    assert ["Corrected" in one["text"] for one in await arrived(outside, address)] == [True, True]
