"""Test emails to a single address, through the email service."""

from collections.abc import AsyncIterator, Callable
from functools import partial
from typing import Any

import httpx
import msgspec
import pytest

from client.remote import Remote, RemoteServer, Reply, problem, running_server
from support.ports import free_port
from support.servers import SERVICE_SECRET, client_of
from tidings.cli.setup.templates import ready_made
from tidings.kit.security.auth import ServiceTokens
from tidings.templates.app import open_app
from tidings.templates.settings import TemplatesSettings

CONTENT = {
    "en": {"email": {"subject": "Hello {{ name }}", "text": "Leave: {{ unsubscribe_url }}"}},
    "pt": {"email": {"subject": "Olá {{ name }}", "text": "t"}},
}
SENT = Reply({"sent": True, "provider": "smtp", "detail": "250 OK"})


@pytest.fixture(scope="module")
async def server() -> AsyncIterator[RemoteServer]:
    """A real server that replaces the email service."""
    async with running_server() as server:
        yield server


@pytest.fixture
def email_service(server: RemoteServer) -> Remote:
    """The email service, without the requests of earlier tests."""
    return server.fresh()


@pytest.fixture(scope="module")
async def templates(
    templates_settings: TemplatesSettings, server: RemoteServer, service_token: Callable[..., str]
) -> AsyncIterator[httpx.AsyncClient]:
    """A client of the service that uses that email service."""
    settings = msgspec.structs.replace(templates_settings, email_url=server.fresh().url)
    async with (
        open_app(settings, background=False) as app,
        client_of(app, partial(service_token, "templates")) as client,
    ):
        yield client


@pytest.fixture
async def path(templates: httpx.AsyncClient, fresh_id: Callable[[], str]) -> str:
    """The path to test a template with an email in two languages and a sample."""
    body = {"id": fresh_id(), "category": "general", "content": CONTENT, "sample": {"name": "Ada"}}
    answer = await templates.post("/templates", json=body)
    assert answer.status_code == 201, answer.text
    return f"/templates/{body['id']}/test"


async def test_sending_a_test_email(templates: httpx.AsyncClient, email_service: Remote, path: str) -> None:
    """The email service gets the address and the rendered sample, and its provider's response is returned."""
    email_service.replies(SENT)
    answer = await templates.post(path, json={"to": "me@example.com"})
    assert (answer.status_code, answer.json()) == (200, SENT.body)
    [asked] = email_service.asked
    assert (asked.method, asked.path) == ("POST", "/test-emails")
    assert asked.body["to"] == "me@example.com"
    assert asked.body["email"]["subject"] == "Hello Ada"
    assert "{{" not in asked.body["email"]["text"]
    token = asked.headers["authorization"].removeprefix("Bearer ")
    assert ServiceTokens("email", SERVICE_SECRET).check(token).owner == "templates"


async def test_test_email_has_the_sender_of_its_category(
    templates: httpx.AsyncClient, email_service: Remote, path: str
) -> None:
    """The email service gets the category, and the only senders that the API key can use."""
    email_service.replies(SENT)
    token = ServiceTokens("gateway", SERVICE_SECRET).sign("templates", senders=["shop", "shop.news"])
    source = {"content": CONTENT, "category": "orders", "sample": {"name": "Ada"}}
    answer = await templates.post(
        path, json={"to": "me@example.com", "source": source}, headers={"Authorization": f"Bearer {token}"}
    )
    assert answer.status_code == 200, answer.text
    assert email_service.asked[0].query == {"category": "orders", "senders": "shop,shop.news"}


@pytest.mark.parametrize(
    ("reply", "subject"),
    [
        (Reply({"id": "shop", "name": "Shop", "color": None}), "Shop."),
        (problem(404, "not_found"), "Example.#1d4ed8"),
    ],
)
async def test_previews_show_the_real_sender(
    templates: httpx.AsyncClient, email_service: Remote, reply: Reply, subject: str
) -> None:
    """The email service names the sender of the category. If it cannot, the preview shows an example."""
    email_service.replies(reply)
    content = {"en": {"email": {"subject": "{{ sender.name }}.{{ sender.color }}", "text": "t"}}}
    source = {"content": content, "category": "orders"}
    answer = await templates.post("/templates/unsaved/render", json={"source": source})
    assert answer.json()["email"]["subject"] == subject
    assert [one.query for one in email_service.asked] == [{"category": "orders", "senders": ""}]


async def test_previews_keep_the_brand(templates: httpx.AsyncClient, email_service: Remote) -> None:
    """A ready-made partial shows the real sender, although the text has a `sender` of its own."""
    email_service.replies(Reply({"id": "shop", "name": "Shop"}))
    (
        await templates.put("/partials/kept-brand", json={"source": ready_made().partials["brand"]})
    ).raise_for_status()
    content = {"en": {"email": {"subject": '{{ sender.name }} at {% include "kept-brand" %}', "text": "t"}}}
    body = {"source": {"content": content, "category": "orders"}, "variables": {"sender": {"name": "Bo"}}}
    answer = await templates.post("/templates/unsaved/render", json=body)
    assert answer.json()["email"]["subject"] == "Bo at Shop"


async def test_test_email_needs_scope_to_send(
    templates: httpx.AsyncClient, email_service: Remote, path: str
) -> None:
    """Authors of templates can only send test emails if they can send notifications."""
    email_service.replies(SENT)
    tokens = ServiceTokens("gateway", SERVICE_SECRET)
    for scopes, status in (("templates:write",), 403), (("notifications:write", "templates:write"), 200):
        headers = {"Authorization": f"Bearer {tokens.sign('templates', scopes)}"}
        answer = await templates.post(path, json={"to": "me@example.com"}, headers=headers)
        assert answer.status_code == status
    assert len(email_service.asked) == 1


async def test_test_email_with_test_key(
    templates: httpx.AsyncClient, email_service: Remote, path: str
) -> None:
    """The request to the email service asks for the sandbox."""
    email_service.replies(SENT)
    token = ServiceTokens("gateway", SERVICE_SECRET).sign("templates", sandbox=True)
    answer = await templates.post(
        path, json={"to": "me@example.com"}, headers={"Authorization": f"Bearer {token}"}
    )
    assert answer.status_code == 200
    assert email_service.asked[0].body["sandbox"] is True


async def test_draft_in_another_language_can_be_tried(
    templates: httpx.AsyncClient, email_service: Remote, path: str
) -> None:
    """The test email has the same content as the response of a rendering."""
    email_service.replies(SENT)
    content: dict[str, Any] = {
        "pt": {"email": {"subject": "Rascunho {{ name }}", "text": "t"}},
        "en": CONTENT["en"],
    }
    await templates.put(path.replace("/test", "/draft"), json={"content": content})
    body = {"to": "me@example.com", "draft": True, "locale": "pt-BR", "variables": {"name": "Bia"}}
    assert (await templates.post(path, json=body)).status_code == 200
    assert email_service.asked[0].body["email"]["subject"] == "Rascunho Bia"


async def test_template_without_an_email(
    templates: httpx.AsyncClient, email_service: Remote, fresh_id: Callable[[], str]
) -> None:
    """A template with only push notifications is rejected before the email service is called."""
    body = {"id": fresh_id(), "category": "general", "content": {"en": {"push": {"title": "t"}}}}
    await templates.post("/templates", json=body)
    answer = await templates.post(f"/templates/{body['id']}/test", json={"to": "me@example.com"})
    assert (answer.status_code, answer.json()["code"]) == (422, "template_lacks_channel")
    assert email_service.asked == []


async def test_test_email_with_missing_variables(
    templates: httpx.AsyncClient, email_service: Remote, path: str
) -> None:
    """They are named, and nothing is sent."""
    answer = await templates.post(path, json={"to": "me@example.com", "variables": {}})
    assert (answer.status_code, answer.json()["code"]) == (422, "missing_variable")
    assert email_service.asked == []


@pytest.mark.parametrize(
    ("reply", "refusal"),
    [
        (problem(422, "invalid_request"), (422, "invalid_request")),
        (problem(401, "unauthenticated"), (503, "email_unavailable")),
        (problem(503, "cache_unavailable"), (503, "email_unavailable")),
        (Reply(b"<html>"), (503, "email_unavailable")),
    ],
    ids=["bad address", "another secret", "down", "something else"],
)
async def test_error_of_the_email_service(
    templates: httpx.AsyncClient, email_service: Remote, path: str, reply: Reply, refusal: tuple[int, str]
) -> None:
    """A rejected address is the caller's error; anything else is a 503."""
    email_service.replies(reply)
    answer = await templates.post(path, json={"to": "me@example.com"})
    assert (answer.status_code, answer.json()["code"]) == refusal


async def test_email_service_is_down(
    templates_settings: TemplatesSettings, service_token: Callable[..., str], path: str
) -> None:
    """While the email service is down, test emails return 503."""
    settings = msgspec.structs.replace(templates_settings, email_url=f"http://127.0.0.1:{free_port()}")
    async with (
        open_app(settings, background=False) as app,
        client_of(app, service_token("templates")) as client,
    ):
        answer = await client.post(path, json={"to": "me@example.com"})
    assert (answer.status_code, answer.json()["code"]) == (503, "email_unavailable")


async def test_service_without_an_email_service(
    templates_settings: TemplatesSettings, service_token: Callable[..., str], path: str
) -> None:
    """Test emails are then not available."""
    async with (
        open_app(templates_settings, background=False) as app,
        client_of(app, service_token("templates")) as client,
    ):
        answer = await client.post(path, json={"to": "me@example.com"})
        assert (answer.status_code, answer.json()["code"]) == (404, "no_such_path")
        paths = (await client.get("/schema/openapi.json")).json()["paths"]
    assert not any(path.endswith("/test") for path in paths)


async def test_test_email_needs_scope_to_write(
    templates: httpx.AsyncClient, path: str, service_token: Callable[..., str]
) -> None:
    """A caller who may only read templates cannot send test emails."""
    reader = {"Authorization": f"Bearer {service_token('templates', 'templates:read')}"}
    answer = await templates.post(path, json={"to": "me@example.com"}, headers=reader)
    assert (answer.status_code, answer.json()["code"]) == (403, "missing_scope")
