"""`email.from` and names in `reply_to`: sending in a customer's name."""

from datetime import timedelta
from email import message_from_bytes
from email.message import EmailMessage
from email.policy import default
from uuid import uuid4

import httpx
import pytest

from delivery.outside import emails_to
from gateway.access.credentials.conftest import bearer
from gateway.email_service import EmailService
from gateway.sending.senders.conftest import DOMAIN, Brands, put
from support.polling import eventually
from support.senders import serving_domains
from support.world import fresh_address
from tidings.kit.ids import now

pytestmark = pytest.mark.expensive

SEND = "/v1/notifications"
POTTERY = f"pottery@{DOMAIN}"
CONTENT = {"channel": "email", "content": {"email": {"subject": "Receipt", "text": "Thank you."}}}


def receipt(email: dict, category: str = "transactional") -> dict:
    return CONTENT | {"request_id": str(uuid4()), "to": fresh_address(), "category": category, "email": email}


def result(response: httpx.Response) -> tuple[int, str | None]:
    return response.status_code, response.json().get("code")


async def arrived(brands: Brands, service: EmailService, body: dict) -> EmailMessage:
    """Send a request, and return the email."""
    response = await brands.admin.post(SEND, json=body)
    assert response.status_code == 202, response.text
    await eventually(lambda: emails_to(service.simulator, body["to"]))
    (email,) = await emails_to(service.simulator, body["to"])
    raw = await service.simulator.http.get(f"/api/inbox/{email['id']}/raw")
    return message_from_bytes(raw.content, policy=default)


def mailboxes(email: EmailMessage, header: str) -> list[tuple[str, str]]:
    return [(one.display_name, one.addr_spec) for one in email[header].addresses] if email[header] else []


@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ({"from": f"Töpferei Mühle <{POTTERY}>"}, ("Töpferei Mühle", POTTERY)),
        ({"from": f' "Mill, Inc." <pottery@{DOMAIN.upper()}> '}, ("Mill, Inc.", POTTERY)),
        ({"from": f"=?utf-8?q?T=C3=B6pferei?= <{POTTERY}>"}, ("Töpferei", POTTERY)),
        ({"from": f"Mill\r\nBcc: eve <{POTTERY}>"}, ("Mill Bcc: eve", POTTERY)),
        ({"from": POTTERY, "from_name": "Mill"}, ("Mill", POTTERY)),
        ({"from": POTTERY, "sender": "shop"}, ("Shop", POTTERY)),
        ({"from": f"Mill <club@{DOMAIN}>", "sender": "club"}, ("Mill", f"club@{DOMAIN}")),
    ],
)
async def test_from_arrives(brands, email_service, options, expected):
    """The email has the address, with the request's name or else the sender's. A name adds no header."""
    email = await arrived(brands, email_service, receipt(options))
    assert (mailboxes(email, "From"), email["Bcc"]) == ([expected], None)


@pytest.mark.parametrize(
    ("options", "code"),
    [
        ({"from": "pottery@other.example"}, "unknown_domain"),
        ({"from": f"pottery@sub.{DOMAIN}"}, "unknown_domain"),
        ({"from": f"{POTTERY} <eve@other.example>"}, "unknown_domain"),
        ({"from": f"Club <CLUB@{DOMAIN}>"}, "invalid_request"),
        ({"from": f"club@{DOMAIN}", "sender": "shop"}, "invalid_request"),
        ({"from": f"Mill <{POTTERY}>", "from_name": "Mill"}, "invalid_request"),
        ({"from": f"{POTTERY}\r\nBcc: eve@example.com"}, "invalid_request"),
        ({"from": f"eve@example.com, Mill <{POTTERY}>"}, "invalid_request"),
        ({"from": ""}, "invalid_request"),
    ],
)
async def test_from_is_refused(brands, options, code):
    """Requests and dry runs refuse other domains, other senders' addresses, and all but one address."""
    response = await brands.admin.post(SEND, json=receipt(options))
    dry = await brands.admin.post(SEND, json=receipt(options), params={"dry_run": "true"})
    assert (result(response), response.json()["errors"][0]["field"]) == ((422, code), "$.email.from")
    assert dry.json()["code"] == code


async def test_limited_key_cannot_use_from(brands):
    """A key with `senders` can neither send nor repeat such an email, nor put it into a broadcast."""
    options = {"from": POTTERY, "sender": "shop"}
    content = {"email": {"subject": "News", "text": "{{ unsubscribe_url }}"}}
    news = CONTENT | {"category": "shop", "email": options, "content": content}
    await put(brands.admin, "/v1/audiences/buyers", {"name": "Buyers"})
    broadcast = {
        "audience": "buyers",
        "send_at": (now() + timedelta(days=1)).isoformat(),
        "notification": news | {"email": {"sender": "shop"}},
    }
    waiting = await brands.admin.post("/v1/broadcasts", json=broadcast | {"request_id": "own"})
    sent = await brands.admin.post(SEND, json=receipt(options))
    responses = [
        await brands.shop.post(SEND, json=receipt(options)),
        await brands.shop.post(f"{SEND}/{sent.json()['id']}/repeat", json={}),
        await brands.shop.post(
            "/v1/broadcasts", json=broadcast | {"request_id": "new", "notification": news}
        ),
        await brands.shop.patch(f"/v1/broadcasts/{waiting.json()['id']}", json={"notification": news}),
    ]
    assert list(map(result, responses)) == [(403, "sender_not_allowed")] * 4


async def test_key_that_only_sends_needs_a_sender_at_the_domain(brands, open_gateway, written_world):
    """A key that cannot add senders can use the default domain, and others only once a sender is there."""
    key = bearer((await brands.new_key(scopes=["notifications:write"])).json()["key"])
    async with (
        serving_domains(f"hello@{DOMAIN}", "bank.example") as url,
        open_gateway(email_url=url) as gateway,
    ):

        async def send(address: str, headers: dict | None = None) -> int:
            return (await gateway.post(SEND, json=receipt({"from": address}), headers=headers)).status_code

        before = [await send(POTTERY, key), await send("a@bank.example", key), await send("a@bank.example")]
        await put(
            written_world.users.http, "/senders/bank", {"address": "hello@bank.example", "name": "Bank"}
        )
        assert (before, await send("a@bank.example", key)) == ([202, 403, 202], 202)


async def test_addresses_for_replies(brands, email_service):
    """The request's addresses arrive with their names. Without them, that of the default brand counts."""
    brand = await brands.admin.put("/v1/senders/default/brand", json={"reply_to": "Help <help@Example.com>"})
    assert brand.json()["reply_to"] == "Help <help@example.com>"

    async def has_default() -> bool:
        email = await arrived(brands, email_service, receipt({"from": POTTERY}))
        return mailboxes(email, "Reply-To") == [("Help", "help@example.com")]

    await eventually(has_default)
    own = await arrived(
        brands, email_service, receipt({"reply_to": ["Müller, Eve <eve@a.example>", "b@a.example"]})
    )
    of_sender = await arrived(brands, email_service, receipt({"sender": "shop"}))
    assert mailboxes(own, "Reply-To") == [("Müller, Eve", "eve@a.example"), ("", "b@a.example")]
    assert mailboxes(of_sender, "Reply-To") == []
