"""Parts of an email: files, copies, headers, a signature; and the sandbox, which nothing leaves."""

import random
import secrets
from base64 import b64encode
from collections import Counter
from collections.abc import AsyncIterator
from hashlib import sha256

import dkim
import httpx
import pytest
from litestar import Litestar, Response, get
from litestar.params import FromPath

from support.email_world import EmailWorld, Step, steps_of, stranger
from support.polling import eventually
from support.ports import free_port
from support.serving import serving

pytestmark = pytest.mark.journey

MIB = 1024 * 1024
SENT: list[Step] = [("accepted", None), ("queued", None), ("sent", None)]
SANDBOX_LIVES: dict[str, list[Step]] = {
    "delivered": [("delivered", None)],
    "bounced": [("bounced", "hard_bounce")],
    "deferred": [("sent", "deferred"), ("delivered", None)],
    "complained": [("delivered", None), ("delivered", "complained")],
}
LANES = {"critical": "mailgun", "normal": "relay", "bulk": "sendgrid"}
"""A provider for each priority: the whole email as MIME over HTTP, over SMTP, and as JSON."""


@pytest.fixture(scope="module")
def content() -> bytes:
    """Random bytes, which cannot be compressed."""
    return random.Random(7).randbytes(3 * MIB)  # noqa: S311 - no secret


@pytest.fixture(scope="module")
async def shop(shared_email_world: EmailWorld, content: bytes) -> AsyncIterator[str]:
    """A server with files, such as `content`, which the gateway can download."""

    @get("/{name:str}")
    async def file(name: FromPath[str]) -> Response[bytes]:
        return Response(content if name == "terms.pdf" else b"", media_type="application/pdf")

    app = Litestar([file], openapi_config=None, logging_config=None)
    async with serving(app, shared_email_world.files_port) as url:
        yield url


@pytest.fixture(scope="module")
async def shared_world(shared_email_world: EmailWorld) -> EmailWorld:
    """The system with a provider for each priority, without delivery reports."""
    await shared_email_world.lead(**LANES)
    await shared_email_world.report_to_nobody()
    return shared_email_world


@pytest.fixture
async def world(shared_world: EmailWorld) -> EmailWorld:
    """That stack with an empty inbox and without faults."""
    await shared_world.stack.clear()
    return shared_world


def someone() -> str:
    """An address that no other test uses."""
    return f"ada-{secrets.token_hex(4)}@example.com"


def inline(name: str, content: bytes, **more: str) -> dict[str, str]:
    return {"filename": name, "content": b64encode(content).decode(), **more}


@pytest.mark.parametrize("priority", LANES)
async def test_files_arrive_unchanged(world: EmailWorld, shop: str, content: bytes, priority: str) -> None:
    """Attached, inline or downloaded files keep their bytes, name and type."""
    address, invoice, logo = someone(), content[: 2 * MIB], content[:1000]
    attachments = [
        inline("Rechnung Märze.pdf", invoice),
        inline("logo.png", logo, content_id="logo"),
        {"filename": "terms.pdf", "url": f"{shop}/terms.pdf"},
    ]
    sent = await world.send(address, priority=priority, email={"attachments": attachments})
    assert (await world.stack.wait_settled(sent))["status"] == "sent"
    email = await world.email_to(address)
    assert email["provider"] == LANES[priority].replace("relay", "smtp")
    found = {
        file["filename"]: (file["content_type"], file["sha256"], file["content_id"])
        for file in email["attachments"]
    }
    assert found == {
        "Rechnung Märze.pdf": ("application/pdf", sha256(invoice).hexdigest(), None),
        "logo.png": ("image/png", sha256(logo).hexdigest(), "logo"),
        "terms.pdf": ("application/pdf", sha256(content).hexdigest(), None),
    }


async def test_private_urls_are_not_downloaded(world: EmailWorld) -> None:
    """Tidings never opens internal addresses, and the response says so."""
    asked = []

    @get("/secrets")
    async def secrets_of_ours() -> str:
        asked.append(1)
        return "secret"

    app = Litestar([secrets_of_ours], openapi_config=None, logging_config=None)
    async with serving(app, free_port()) as inside:
        attachment = {"filename": "a.txt", "url": f"{inside}/secrets"}
        user_id = await world.person(someone())
        refused = await world.stack.post_notification(user_id=user_id, email={"attachments": [attachment]})
    assert (refused.status_code, refused.json()["code"]) == (422, "attachment_refused")
    assert "a.txt" in refused.json()["detail"]
    assert (await world.stack.inbox(), asked) == ([], [])


async def test_files_over_the_limit(world: EmailWorld) -> None:
    """25 MiB are rejected before anything is accepted, and the error says what to do."""
    user_id = await world.person(someone())
    attachments = [inline("film.mp4", bytes(25 * MIB))]
    refused = await world.stack.post_notification(user_id=user_id, email={"attachments": attachments})
    assert refused.status_code == httpx.codes.REQUEST_ENTITY_TOO_LARGE, refused.text
    assert "Link to larger files" in refused.json()["detail"]


@pytest.mark.parametrize("priority", LANES)
async def test_copies_and_headers(world: EmailWorld, priority: str) -> None:
    """Cc and bcc recipients get the email, bcc stays hidden, and the caller's own headers are included."""
    address, cc, bcc = someone(), someone(), someone()
    options = {"cc": [cc], "bcc": [bcc], "reply_to": "help@example.com", "headers": {"X-Order": "4711"}}
    sent = await world.send(address, priority=priority, email=options)
    assert (await world.stack.wait_settled(sent))["status"] == "sent"
    email = await world.email_to(address)
    assert [(await world.email_to(one))["message_id"] for one in (cc, bcc)] == [email["message_id"]] * 2
    # SendGrid cannot show a copy that is sent apart.
    assert email["headers"].get("Cc") == (None if LANES[priority] == "sendgrid" else cc)
    assert email["headers"]["Reply-To"] == "help@example.com"
    assert email["headers"]["X-Order"] == "4711"
    assert bcc.encode() not in await world.raw(email["id"])


async def test_suppressed_copies(world: EmailWorld) -> None:
    """Copies to suppressed or sandbox addresses are left out, and the others are sent."""
    address, cc, bcc = someone(), someone(), someone()
    listed = {"email": cc.upper(), "reason": "hard_bounce"}
    suppressed = await world.stack.http.post(f"{world.stack.gateway}/v1/suppressions", json=listed)
    assert suppressed.status_code == 201, suppressed.text
    copies = {"cc": [cc, "delivered@simulator.tidings.test"], "bcc": [bcc]}
    sent = await world.send(address, email=copies)
    assert (await world.stack.wait_settled(sent))["status"] == "sent"
    email = await world.email_to(address)
    await world.email_to(bcc)
    assert "Cc" not in email["headers"]

    async def is_explained():
        explained = await world.stack.http.get(f"{world.stack.gateway}/v1/notifications/{sent}/explain")
        return "did not reach the copy cc[0]: The address is on the suppression list" in explained.text

    await eventually(is_explained)


async def test_one_click_unsubscribing(world: EmailWorld) -> None:
    """One POST to the address in the header unsubscribes. Emails of required categories have no header."""
    news, receipt = await world.template(), await world.template(category="transactional")
    address = someone()
    user_id = await world.person(address)

    async def send(template_id: str) -> tuple[str, str]:
        sent = await world.stack.accept(user_id=user_id, template_id=template_id, variables={})
        settled = await world.stack.wait_settled(sent)
        return settled["status"], str(settled.get("reason"))

    assert (await send(news))[0] == "sent"
    headers = (await world.email_to(address))["headers"]
    assert headers["List-Unsubscribe-Post"] == "List-Unsubscribe=One-Click"
    async with stranger() as mailbox:
        link = headers["List-Unsubscribe"].strip("<>")
        assert (await mailbox.post(link, data={"List-Unsubscribe": "One-Click"})).is_success
    assert await send(news) == ("suppressed", "category_switched_off")

    await world.stack.clear()
    assert (await send(receipt))[0] == "sent"
    headers = (await world.email_to(address))["headers"]
    assert not [name for name in headers if name.startswith("List-Unsubscribe")]


@pytest.mark.parametrize("priority", ["normal", "critical"])
async def test_dkim_signature(world: EmailWorld, priority: str) -> None:
    """Dkimpy verifies the email, and both unsubscribe headers are signed (RFC 8058)."""
    address = someone()
    sent = await world.send(address, priority=priority, template_id=await world.template(), variables={})
    assert (await world.stack.wait_settled(sent))["status"] == "sent"
    email = await world.email_to(address)
    raw = await world.raw(email["id"])
    asked = []

    def look_up(name: bytes, timeout: int = 5) -> bytes:  # noqa: ARG001 - dkimpy's signature
        asked.append(name)
        return world.dkim_record

    assert dkim.verify(raw, dnsfunc=look_up)
    assert asked == [b"tidings._domainkey.tidings.example."]
    signed = email["headers"]["DKIM-Signature"].lower()
    assert "list-unsubscribe:" in signed
    assert "list-unsubscribe-post" in signed


@pytest.mark.parametrize(
    ("policy", "end", "emails"),
    [("give_up", ("failed", "outcome_unknown"), 1), ("retry", ("sent", "None"), 2)],
)
async def test_missing_response_of_a_provider(
    world: EmailWorld, policy: str, end: tuple[str, str], emails: int
) -> None:
    """The template decides whether an email that may have arrived is sent again, with the same id."""
    address = someone()
    await world.stack.faults({"provider": "smtp", "drop_response": True, "times": 1, "match": address})
    template_id = await world.template(when_ambiguous=policy)
    sent = await world.send(address, template_id=template_id, variables={})
    settled = await world.stack.wait_settled(sent)
    assert (settled["status"], str(settled.get("reason"))) == end
    arrived = await world.stack.inbox(to=address)
    assert len(arrived) == emails
    assert {email["message_id"] for email in arrived} == {f"<{sent}@tidings.example>"}


@pytest.mark.parametrize("name", SANDBOX_LIVES)
async def test_sandbox_addresses(world: EmailWorld, name: str) -> None:
    """A sandbox address goes through all its states with a live key, and nothing is sent or suppressed."""
    address = f"{name}+{secrets.token_hex(4)}@simulator.tidings.test"
    reported = SANDBOX_LIVES[name]
    found = await world.until(await world.send(address), *SENT, *reported)
    assert Counter(steps_of(found)) == Counter(SENT + reported)
    assert found["status"] == reported[-1][0]
    assert await world.suppressed(address) == []
    assert await world.stack.inbox() == []


async def test_test_keys_send_nothing(world: EmailWorld) -> None:
    """Notifications of a test key reach no recipient, and are marked as such."""
    user_id = await world.person(someone())
    headers = {"Authorization": f"Bearer {world.stack.ready['test_api_key']}"}
    url = f"{world.stack.gateway}/v1/notifications"
    answer = await world.stack.http.post(url, json=world.stack.request(user_id=user_id), headers=headers)
    found = await world.until(answer.json()["id"], *SENT, ("delivered", None))
    assert (found["status"], found["sandbox"]) == ("delivered", True)
    assert await world.stack.inbox() == []
