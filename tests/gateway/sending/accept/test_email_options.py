"""Options that a request sets for an email: reply address, copies, headers, files."""

import secrets
from base64 import b64encode, encodebytes
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from typing import Any
from uuid import UUID, uuid4

import aiohttp
import asyncpg
import httpx
import msgspec
import pytest

from gateway.conftest import Gateway, NewBody
from gateway.http.test_refusals import assert_problem
from gateway.queues import taking
from support.polling import eventually
from support.world import World
from tidings.client.http import RemoteProblem, ServiceHttp
from tidings.contracts.messages import DeliveryMessage
from tidings.email.attachments import fetch_attachment

MIB = 1024 * 1024
CONTENT = bytes(range(256)) * 4


def base64(content: bytes) -> str:
    return b64encode(content).decode()


def attached(*attachments: dict[str, Any]) -> dict[str, Any]:
    return {"email": {"attachments": list(attachments)}}


def plain(content: bytes) -> dict[str, str]:
    return {"filename": "a.txt", "content": base64(content)}


async def send(gateway: httpx.AsyncClient, body: dict[str, Any]) -> str:
    response = await gateway.post("/v1/notifications", json=body)
    assert response.status_code == 202, response.text
    return str(response.json()["id"])


async def test_email_options_in_other_spellings(gateway: httpx.AsyncClient, new_body: NewBody) -> None:
    """Base64 with line breaks, a locale with an underscore and a time without seconds are accepted."""
    lines = encodebytes(CONTENT).decode()
    spelled = {
        "locale": "pt_BR",
        "user_id": None,
        "to": {"email": "ada@spellings.example.com", "time_zone": "UTC"},
        "send_at_local": (datetime.now(UTC) + timedelta(days=3)).strftime("%Y-%m-%dT%H:%M"),
        **attached({"filename": "a.txt", "content": lines}),
    }
    response = await gateway.post("/v1/notifications", json=new_body(**spelled))
    assert (response.status_code, response.json()["status"]) == (202, "scheduled")
    assert (await gateway.get(f"/v1/notifications/{response.json()['id']}")).json()["locale"] == "pt-BR"
    batch = {"notifications": [new_body(**spelled)], "defaults": {"locale": "de_AT"}}
    assert (await gateway.post("/v1/notifications/batch", json=batch)).json()["accepted"] == 1


async def test_message_contains_email_options(
    gateway: Gateway, world: World, new_body: NewBody, files
) -> None:
    """The message contains all options, with normalised addresses. It refers to files, so it stays small."""
    email = {
        "reply_to": ["Ada@EXAMPLE.com", "help@example.com", "Ada@example.com"],
        "cc": ["one@example.com", "two@b\u00fccher.example.com"],
        "bcc": ["three@example.com"],
        "headers": {"X-Order": "7 \u2013 urgent", "List-Unsubscribe": "<https://example.com/leave>"},
        "from_name": "Bo",
        "from_name_for": "shop@b\u00fccher.example",
        "shown_to": [{"address": "root@db1"}],
        "attachments": [
            {"filename": "report.PDF", "content": base64(b"x" * MIB)},
            {"filename": "logo", "content_type": "image/png", "content": "", "content_id": "logo"},
            {"filename": "terms.tar.gz", "url": files.add(b"terms").url},
        ],
    }
    async with taking(world.broker_url, "email.queue") as taken:
        notification_id = await send(gateway, new_body(email=email))
        await gateway.drain()
        await eventually(lambda: notification_id in taken.ids)
        delivery = taken.of(notification_id)[0]

    assert len(delivery.message.body) < 3_000
    parts = msgspec.json.decode(delivery.message.body, type=DeliveryMessage).email
    assert parts is not None
    assert (parts.replies, parts.bcc) == (["Ada@example.com", "help@example.com"], ["three@example.com"])
    assert parts.cc == ["one@example.com", "two@b\u00fccher.example.com"]
    assert parts.headers == {"X-Order": "7 \u2013 urgent"}
    assert parts.unsubscribe_headers == {"List-Unsubscribe": "<https://example.com/leave>"}
    assert (parts.from_name, parts.from_name_for) == ("Bo", "shop@xn--bcher-kva.example")
    report, logo, terms = parts.attachments
    assert (report.content_type, report.size, report.url) == ("application/pdf", MIB, None)
    assert (logo.content_type, logo.size, logo.content_id) == ("image/png", 0, "logo")
    assert (terms.content_type, terms.size, terms.url) == ("application/gzip", 5, None)
    assert report.id is not None
    assert report.id != logo.id


@pytest.mark.parametrize(
    ("filename", "content_type"),
    [
        ("a.docx", "application/vnd.openxmlformats-officedocument.wordprocessingml.document"),
        ("invite.ics", "text/calendar"),
        ("mail.eml", "application/octet-stream"),
        ("no ending", "application/octet-stream"),
        ("\u00fcbersicht.csv", "text/csv"),
    ],
)
async def test_content_type_follows_from_file_name(
    gateway: httpx.AsyncClient, admin: asyncpg.Connection, new_body: NewBody, filename: str, content_type: str
) -> None:
    """Without a content type the file name decides, in the same way on every machine."""
    notification_id = await send(gateway, new_body(**attached({"filename": filename, "content": ""})))
    kept = await admin.fetchrow(
        "select filename, content_type from attachments where notification_id = $1", UUID(notification_id)
    )
    assert kept is not None
    assert tuple(kept) == (filename, content_type)


@pytest.mark.parametrize("size", [0, 1024, MIB, MIB + 1])
async def test_email_service_fetches_attachments(
    *,
    size: int,
    gateway_url: str,
    service_token: Callable[..., str],
    admin: asyncpg.Connection,
    gateway: httpx.AsyncClient,
    new_body: NewBody,
) -> None:
    """The email service gets a file byte for byte, and a 404 for an unknown id."""
    content = secrets.token_bytes(size)
    notification_id = UUID(await send(gateway, new_body(**attached(plain(content)))))
    attachment_id = await admin.fetchval(
        "select id from attachments where notification_id = $1", notification_id
    )
    async with aiohttp.ClientSession() as session:
        allowed = ServiceHttp(session, gateway_url, lambda: service_token("gateway", "attachments:read"))
        assert await fetch_attachment(allowed, attachment_id) == content
        lacking = ServiceHttp(session, gateway_url, lambda: service_token("gateway", "notifications:read"))
        with pytest.raises(RemoteProblem, match="missing_scope"):
            await fetch_attachment(lacking, attachment_id)
        with pytest.raises(RemoteProblem, match="unknown_attachment"):
            await fetch_attachment(allowed, uuid4())


async def test_api_keys_cannot_read_attachments(
    gateway: httpx.AsyncClient, admin: asyncpg.Connection, new_body: NewBody
) -> None:
    """Not even a key with every scope can read attachments, and the API description omits the path."""
    notification_id = UUID(await send(gateway, new_body(**attached(plain(CONTENT)))))
    attachment_id = await admin.fetchval(
        "select id from attachments where notification_id = $1", notification_id
    )
    assert_problem(await gateway.get(f"/v1/attachments/{attachment_id}"), 403, "missing_scope")
    assert "attachments/" not in (await gateway.get("/schema/openapi.json")).text


FILE = {"filename": "a.txt", "content": "aGk="}


@pytest.mark.parametrize(
    ("email", "fields"),
    [
        ({"reply_to": "nobody"}, ["$.email.reply_to"]),
        ({"reply_to": "a@example.com\r\nBcc: b@example.com"}, ["$.email.reply_to"]),
        ({"reply_to": ["a@example.com", "nobody"]}, ["$.email.reply_to[1]"]),
        ({"reply_to": ["a@example.com"] * 21}, ["$.email.reply_to"]),
        ({"cc": ["a@example.com", "@example.com"]}, ["$.email.cc[1]"]),
        ({"bcc": ["a b@example.com"], "cc": ["x"]}, ["$.email.bcc[0]", "$.email.cc[0]"]),
        ({"cc": ["a@example.com"] * 21}, ["$.email.cc"]),
        ({"headers": {"Bcc": "b@example.com"}}, ["$.email.headers.Bcc"]),
        ({"headers": {"X-A": "1\r\nBcc: b@example.com"}}, ["$.email.headers.X-A"]),
        ({"headers": {"X-A": "1", "x-a": "2"}}, ["$.email.headers.x-a"]),
        ({"headers": {"X-A": 7}}, ["$.email.headers[...]"]),
        ({"attachments": [FILE, FILE | {"content": "no base64!"}]}, ["$.email.attachments[1].content"]),
        ({"attachments": [FILE | {"url": "https://example.com/a"}]}, ["$.email.attachments[0]"]),
        ({"attachments": [FILE, {"filename": "a.txt"}]}, ["$.email.attachments[1]"]),
        ({"attachments": [{"filename": "a", "url": "file:///etc/passwd"}]}, ["$.email.attachments[0].url"]),
        ({"attachments": [FILE | {"filename": "a\r\nb"}]}, ["$.email.attachments[0].filename"]),
        ({"attachments": [FILE | {"content_type": "pdf"}]}, ["$.email.attachments[0].content_type"]),
        (
            {"attachments": [FILE | {"content_type": "multipart/mixed"}]},
            ["$.email.attachments[0].content_type"],
        ),
        ({"attachments": [FILE | {"content_id": "<a>"}]}, ["$.email.attachments[0].content_id"]),
        (
            {"attachments": [FILE | {"content_id": "a"}] * 2},
            ["$.email.attachments[0].content_id", "$.email.attachments[1].content_id"],
        ),
        ({"attachments": [FILE] * 21}, ["$.email.attachments"]),
        ({"from_name_for": "nobody"}, ["$.email.from_name_for"]),
        ({"shown_to": [{"address": "a@b>\r\nBcc: c@d"}]}, ["$.email.shown_to[0].address"]),
        ({"subject": "another"}, ["$.email.subject"]),
    ],
    ids=str,
)
async def test_invalid_email_options_are_refused(
    gateway: httpx.AsyncClient, new_body: NewBody, email: dict[str, Any], fields: list[str]
) -> None:
    """The error names each field at fault, with the number of an attachment. Nothing is accepted."""
    response = await gateway.post("/v1/notifications", json=new_body(email=email))
    assert_problem(response, 422, "invalid_request", *fields)


async def test_email_options_are_refused_for_push(gateway: httpx.AsyncClient, new_body: NewBody) -> None:
    """A push notification cannot have email options."""
    variables = {"name": "Ada", "link": "https://example.com"}
    body = new_body(channel="push", variables=variables, email={"reply_to": "a@example.com"})
    assert_problem(await gateway.post("/v1/notifications", json=body), 422, "invalid_request", "$.email")


@pytest.mark.expensive
async def test_attachments_can_have_ten_mebibytes(
    gateway: httpx.AsyncClient, admin: asyncpg.Connection, new_body: NewBody
) -> None:
    """All attachments together can have 10 MiB, decoded. One byte more is refused."""
    taken = attached(plain(b"a" * 6 * MIB), plain(b"b" * 4 * MIB))
    notification_id = UUID(await send(gateway, new_body(**taken)))
    lengths = await admin.fetch(
        "select length(content) as n from attachments where notification_id = $1", notification_id
    )
    assert sorted(row["n"] for row in lengths) == [4 * MIB, 6 * MIB]

    refused = attached(plain(b"a" * 6 * MIB), plain(b"b" * (4 * MIB + 1)))
    response = await gateway.post("/v1/notifications", json=new_body(**refused))
    assert_problem(response, 413, "attachments_too_large", "$.email.attachments")
    assert "10,485,761 bytes" in response.json()["detail"]


async def test_attachment_of_25_mebibytes_is_refused(gateway: httpx.AsyncClient, new_body: NewBody) -> None:
    """The request is refused before it is read. The error names its size, the limit and the alternative."""
    body = new_body(**attached(plain(b"a" * 25 * MIB)))
    response = await gateway.post("/v1/notifications", json=body)
    assert_problem(response, 413, "body_too_large")
    assert all(
        message in response.json()["detail"] for message in ("16 MiB", "10 MiB", "Link to larger files")
    )


async def test_attachments_are_part_of_the_fingerprint(
    gateway: httpx.AsyncClient, admin: asyncpg.Connection, new_body: NewBody
) -> None:
    """The same request is the same notification with one file. One other byte makes another request."""
    start = CONTENT * 256
    body = new_body(**attached(plain(start + b"1")))
    first = await send(gateway, body)
    again = await gateway.post("/v1/notifications", json=body)
    other = await gateway.post("/v1/notifications", json={**body, **attached(plain(start + b"2"))})
    assert (again.json()["id"], again.headers["Idempotent-Replayed"]) == (first, "true")
    assert_problem(other, 422, "idempotency_key_reused")
    kept = "select count(*) from attachments where notification_id = $1"
    assert await admin.fetchval(kept, UUID(first)) == 1
