"""Reading a notification's request, and sending it again."""

import base64
from datetime import timedelta
from typing import Any
from uuid import UUID, uuid4

import asyncpg
import httpx

from delivery.outside import emails_to
from delivery.situations import no_address
from gateway.email_service import EmailService, Followed
from support.world import World
from tidings.gateway.retention.redaction import redact
from tidings.kit.ids import now

FILE = {"filename": "terms.txt", "content": base64.b64encode(b"All rights reserved").decode()}


async def sent(caller: httpx.AsyncClient, explained: Followed, body: dict[str, Any]) -> str:
    """The id of a finished notification."""
    answer = await caller.post("/v1/notifications", json=body)
    assert answer.status_code == 202, answer.text
    await explained(caller, answer.json()["id"], lambda found: found["settled"])
    return str(answer.json()["id"])


async def test_content_equals_the_sent_email(
    *,
    caller: httpx.AsyncClient,
    email_service: EmailService,
    body: dict[str, Any],
    address: str,
    explained: Followed,
) -> None:
    """Subject, bodies and headers are those of the email that has arrived."""
    one = await sent(caller, explained, body | {"email": {"reply_to": "shop@example.com"}})
    [email] = await emails_to(email_service.simulator, address)
    answer = await caller.get(f"/v1/notifications/{one}/content")
    assert answer.status_code == 200, answer.text
    content = answer.json()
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
    one = await sent(caller, explained, body)
    headers = {"Idempotency-Key": str(uuid4())}
    asked = {"reason": "She deleted the first one"}
    answers = [
        await caller.post(f"/v1/notifications/{one}/repeat", json=asked, headers=headers) for _ in range(2)
    ]
    assert [answer.status_code for answer in answers] == [202, 202]
    made = {answer.json()["id"] for answer in answers}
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


async def test_repeat_has_copies_of_attachments(
    caller: httpx.AsyncClient, admin: asyncpg.Connection, body: dict[str, Any]
) -> None:
    """The content lists the files. A repeat has its own copies, and is refused once the files are deleted."""
    later = (now() + timedelta(hours=1)).isoformat()
    answer = await caller.post(
        "/v1/notifications", json=body | {"send_at": later, "email": {"attachments": [FILE]}}
    )
    one = answer.json()["id"]
    content = (await caller.get(f"/v1/notifications/{one}/content")).json()
    assert [(file["filename"], file["size"]) for file in content["files"]] == [("terms.txt", 19)]
    again = (await caller.post(f"/v1/notifications/{one}/repeat")).json()["id"]
    files = "select content from attachments where notification_id = $1"
    assert await admin.fetchval(files, UUID(again)) == b"All rights reserved"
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
    one = await sent(caller, explained, body)
    content = (await caller.get(f"/v1/notifications/{one}/content")).json()
    assert (content["headers"], content["email"]["subject"] != "") == ([], True)
    async with admin.transaction():
        await redact(admin, [UUID(one)], erased=False)
    for answer in (
        await caller.get(f"/v1/notifications/{one}/content"),
        await caller.post(f"/v1/notifications/{one}/repeat"),
    ):
        assert (answer.status_code, answer.json()["code"]) == (410, "redacted_notification")
