"""Emails whose content was in the request: how they are sent and shown."""

from typing import Any
from uuid import UUID

import asyncpg
import httpx
import pytest

from delivery.outside import emails_to
from gateway.conftest import NewBody
from gateway.email_service import EmailService, Followed
from simulator.running import Simulator
from support.world import World
from tidings.gateway.retention.redaction import redact

SUBJECT = "Your order is on its way"
TEXT = "It arrives on {{ day }}.\n"


@pytest.fixture
async def plain(world: World, new_body: NewBody, address: str) -> dict[str, Any]:
    """A request with a subject and a text, for a user of this test alone."""
    content = {"email": {"subject": SUBJECT, "text": TEXT}}
    user_id = await world.add_user(email=address)
    return new_body(user_id=user_id, template_id=None, variables=None, content=content)


async def sent(caller: httpx.AsyncClient, explained: Followed, body: dict[str, Any]) -> dict[str, Any]:
    """The result of `explain` for a finished notification."""
    answer = await caller.post("/v1/notifications", json=body)
    assert answer.status_code == 202, answer.text
    return await explained(caller, answer.json()["id"], lambda found: found["settled"])


async def arrived(simulator: Simulator, address: str) -> list[dict[str, Any]]:
    """The emails at an address, with their original line ends and their headers by name."""
    emails = []
    for one in await emails_to(simulator, address):
        email = (await simulator.http.get(f"/api/inbox/{one['id']}")).json()
        email |= {name: (email[name] or "").replace("\r\n", "\n") for name in ("text", "html")}
        email["headers"] = {header["name"].lower(): header["value"] for header in email["headers"]}
        emails.append(email)
    return emails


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
    rows = "<p>Row {{ n }}</p>" * 27_000
    html = f'<h1>Hello</h1><a href="https://example.com/?a={{b}}">Track it</a>{rows}'
    await sent(caller, explained, plain | {"content": {"email": {"subject": SUBJECT, "html": html}}})
    [email] = await arrived(email_service.simulator, address)
    lines = email["text"].split("\n\n")
    assert lines[:3] == ["Hello", "Track it (https://example.com/?a={b})", "Row {{ n }}"]
    assert len(lines) == 27_002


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
    answer = await world.users.http.put(f"/users/{plain['user_id']}/preferences", json=wishes)
    assert answer.status_code == 200, answer.text
    refused = await sent(caller, explained, plain | {"category": "news"})
    assert (refused["status"], refused["reason"]) == ("suppressed", "category_switched_off")


async def test_dry_run_of_inline_email(caller: httpx.AsyncClient, plain: dict[str, Any]) -> None:
    """The result has each decision, and no template is looked up."""
    answer = await caller.post("/v1/notifications", params={"dry_run": "true"}, json=plain)
    result = answer.json()
    assert result["would"] == "send", result
    assert [step["verdict"] for step in result["steps"] if step["step"] == "template"] == ["skipped"]
