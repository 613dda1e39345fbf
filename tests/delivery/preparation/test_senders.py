"""Emails of several brands, which share one email service."""

import asyncio
from base64 import b64encode
from collections.abc import Callable
from dataclasses import replace
from email import message_from_bytes
from email.message import Message
from email.policy import default
from email.utils import parseaddr
from pathlib import Path
from typing import Any

import dkim
import msgspec
import pytest
from cryptography.hazmat.primitives.asymmetric.rsa import generate_private_key
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, PublicFormat

from delivery.conftest import NewMessage, Ways
from delivery.handler import delivery_of, open_handler
from delivery.outside import emails_to, misbehave, resend, smtp
from simulator.running import Simulator
from support.polling import eventually
from support.reports import Reports
from support.servers import SERVICE_SECRET
from support.world import World, fresh_address
from tidings.contracts.codes import Reason, Status, Step
from tidings.contracts.contents import MessageContent
from tidings.contracts.email import EmailParts, RenderedEmail
from tidings.email.return_path import ReturnPath
from tidings.kit.broker.port import Acknowledge, Delay, Reject

SHOP, BANK = "shop.example", "bank.example"
REFUSES_SHOP = {"smtp_code": 550, "text": "5.7.1 Sender address rejected", "sender": f"@{SHOP}"}


class Brand:
    """A domain with its own DKIM key."""

    def __init__(self, domain: str, folder: Path) -> None:
        key = generate_private_key(public_exponent=65537, key_size=2048)
        self.domain = domain
        self.key_file = folder / f"{domain}.pem"
        self.key_file.write_bytes(key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()))
        public = key.public_key().public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
        self._record = b"v=DKIM1; k=rsa; p=" + b64encode(public)

    def table(self, **fields: str) -> str:
        """The brand's table in the providers file."""
        lines = [f"{name} = {value}" for name, value in fields.items()]
        return "\n".join([f'[domains."{self.domain}"]', f'dkim_key_file = "{self.key_file}"', *lines])

    def signed(self, raw: bytes) -> bool:
        """Whether an email has a valid signature of this domain."""

        def look_up(name: bytes, timeout: int = 5) -> bytes | None:
            known = name == f"tidings._domainkey.{self.domain}.".encode()
            return self._record if known and timeout else None

        return bool(dkim.verify(raw, dnsfunc=look_up))


@pytest.fixture(scope="module")
def brands(tmp_path_factory: pytest.TempPathFactory) -> tuple[Brand, Brand]:
    """A shop and a bank."""
    folder = tmp_path_factory.mktemp("keys")
    return Brand(SHOP, folder), Brand(BANK, folder)


@pytest.fixture
async def senders(world: World) -> None:
    """The senders `shop` and `bank`, and a category of each."""
    for name, shown in (("shop", '小さな店, "Tokyo"'), ("bank", "Bank")):
        sender: dict[str, Any] = {"address": f"hello@{name}.example", "name": shown}
        if name == "shop":
            sender["reply_to"] = "help@shop.example"
        (await world.users.http.put(f"/senders/{name}", json=sender)).raise_for_status()
        category = {"name": f"News of the {name}", "sender": name}
        (await world.users.http.put(f"/categories/{name}-news", json=category)).raise_for_status()


@pytest.fixture
def news(new_message: NewMessage) -> Callable[..., Any]:
    """Creates an email in the category of a brand."""
    email = RenderedEmail(subject="News", text="None today", html="<p>None today</p>")

    def make(brand: str, **changed: object) -> Any:
        return new_message(content=MessageContent(category=f"{brand}-news", email=email), **changed)

    return make


async def arrived(simulator: Simulator, address: str) -> tuple[dict[str, Any], bytes, Message]:
    """The only email to this address."""
    (email,) = await emails_to(simulator, address)
    raw = (await simulator.http.get(f"/api/inbox/{email['id']}/raw")).content
    return email, raw, message_from_bytes(raw)


@pytest.mark.usefixtures("senders")
async def test_brands_send_with_their_own_identity(
    *,
    ways: Ways,
    simulator: Simulator,
    second: Simulator,
    brands: tuple[Brand, Brand],
    news: Callable[..., Any],
    address: str,
) -> None:
    """Each brand has its own provider, From, DKIM signature, return path and List-Id."""
    shop, bank = brands
    settings = ways(
        smtp("one", simulator),
        smtp("two", second),
        shop.table(providers='["one"]', bounce_domain='"bounces.shop.example"'),
        bank.table(providers='["two"]'),
    )
    settings = msgspec.structs.replace(settings, bounce_domain="bounces.example.com")
    messages = {"shop": news("shop"), "bank": news("bank")}
    async with open_handler(settings) as handler:
        for message in messages.values():
            assert await handler.deliver(message) == Acknowledge()

    email, raw, headers = await arrived(simulator, address)
    assert (shop.signed(raw), bank.signed(raw)) == (True, False)
    assert parseaddr(str(message_from_bytes(raw, policy=default)["From"])) == (
        '小さな店, "Tokyo"',
        "hello@shop.example",
    )
    assert headers["Reply-To"] == "help@shop.example"
    assert headers["List-Id"].endswith("<shop-news.shop.example>")
    assert email["return_path"].endswith("@bounces.shop.example")

    email, raw, headers = await arrived(second, address)
    assert (shop.signed(raw), bank.signed(raw)) == (False, True)
    assert (email["from"], headers["Reply-To"]) == ("Bank <hello@bank.example>", None)
    assert headers["List-Id"] == "Bank <bank-news.bank.example>"
    assert email["return_path"].endswith("@bounces.example.com")
    # The Message-ID stays the same if the sender changes before the next attempt.
    assert headers["Message-ID"] == f"<{messages['bank'].notification_id}@mail.example.com>"
    bounced = ReturnPath(SERVICE_SECRET).read(email["return_path"])
    assert bounced is not None
    assert bounced.notification_id == messages["bank"].notification_id


@pytest.mark.expensive
@pytest.mark.usefixtures("senders")
@pytest.mark.parametrize("kind", ["smtp", "resend"])
async def test_rejected_sender_does_not_delay_other_brand(
    *,
    ways: Ways,
    simulator: Simulator,
    brands: tuple[Brand, Brand],
    reports: Reports,
    news: Callable[..., Any],
    address: str,
    kind: str,
    world: World,
) -> None:
    """If the only provider rejects one brand, its emails wait, and those of the other one arrive."""
    unverified = {"provider": "resend", "status": 403, "error": "validation_error", "sender": f"@{SHOP}"}
    await misbehave(simulator, unverified if kind == "resend" else REFUSES_SHOP)
    provider = smtp("one", simulator) if kind == "smtp" else resend("one", simulator)
    waiting = news("shop")
    async with open_handler(ways(provider, *(brand.table() for brand in brands))) as handler:
        for _ in range(5):
            user_id = await world.add_user(email=fresh_address())
            settlement = await handler.deliver(news("shop", user_id=user_id))
            assert isinstance(settlement, Delay)
            assert not settlement.counted
            assert await handler.deliver(news("bank")) == Acknowledge()
        # The provider is not asked again for this sender, but for the other one.
        attempts = handler.runtime.routes.by_name["one"].calls.counts().calls
        assert isinstance(await handler.deliver(waiting), Delay)
        assert handler.runtime.routes.by_name["one"].calls.counts().calls == attempts
        assert await handler.deliver(news("bank")) == Acknowledge()
        (state,) = (await handler.runtime.providers.read()).providers
    event = await reports.next_of(waiting.notification_id)
    assert (event.status, event.reason) == (Status.PARKED, Reason.CREDENTIAL_REFUSED)
    assert "it rejects the sender hello@shop.example" in (event.detail or "")
    assert (state.state, state.reason) == ("closed", Reason.CREDENTIAL_REFUSED)
    assert {email["from"] for email in await emails_to(simulator, address)} == {"Bank <hello@bank.example>"}


@pytest.mark.usefixtures("senders")
async def test_from_has_the_identity_of_its_domain(
    *,
    ways: Ways,
    simulator: Simulator,
    brands: tuple[Brand, Brand],
    news: Callable[..., Any],
    address: str,
) -> None:
    """DKIM and the return path follow `email.from`, not the sender. Without its domain, the email waits."""
    shop, bank = brands
    message = news("bank", email=EmailParts(from_address="mill@shop.example"))
    async with open_handler(ways(smtp("one", simulator), bank.table())) as handler:
        settlement = await handler.deliver(message)
    assert isinstance(settlement, Delay)
    assert not settlement.counted
    tables = (shop.table(bounce_domain='"bounces.shop.example"'), bank.table())
    async with open_handler(ways(smtp("one", simulator), *tables)) as handler:
        assert await handler.deliver(message) == Acknowledge()
    email, raw, _ = await arrived(simulator, address)
    assert (email["from"], shop.signed(raw), bank.signed(raw)) == ("Bank <mill@shop.example>", True, False)
    assert email["return_path"].endswith("@bounces.shop.example")


@pytest.mark.usefixtures("senders")
async def test_email_waits_for_removed_domain(
    ways: Ways, simulator: Simulator, brands: tuple[Brand, Brand], reports: Reports, news: Callable[..., Any]
) -> None:
    """If a domain was removed from the settings, its emails wait until it is back, and use no attempt."""
    message = news("shop")
    async with open_handler(ways(smtp("one", simulator))) as handler:
        settlement = await handler.deliver(message)
    event = await reports.next_of(message.notification_id)
    assert isinstance(settlement, Delay)
    assert (settlement.counted, event.status) == (False, Status.PARKED)
    assert '`[domains."shop.example"]`' in (event.detail or "")
    async with open_handler(ways(smtp("one", simulator), brands[0].table())) as handler:
        assert await handler.deliver(message) == Acknowledge()


@pytest.mark.usefixtures("senders")
@pytest.mark.parametrize(
    ("parts", "expected"),
    [
        (None, "hello@shop.example"),
        (EmailParts(sender="bank"), "hello@bank.example"),
        (EmailParts(sender="default"), "hello@mail.example.com"),
        (EmailParts(sender="other"), Reason.UNKNOWN_SENDER),
        (EmailParts(key_senders=["bank"]), Reason.SENDER_NOT_ALLOWED),
        (EmailParts(key_senders=["bank", "shop"]), "hello@shop.example"),
        (EmailParts(sender="default", from_address="mill@shop.example"), "mill@shop.example"),
        (EmailParts(key_senders=["shop"], from_address="mill@shop.example"), Reason.SENDER_NOT_ALLOWED),
    ],
    ids=str,
)
async def test_sender_is_chosen_when_sending(
    *,
    ways: Ways,
    simulator: Simulator,
    brands: tuple[Brand, Brand],
    reports: Reports,
    news: Callable[..., Any],
    address: str,
    parts: EmailParts | None,
    expected: str | Reason,
) -> None:
    """The request decides, or else the category. An API key cannot use the senders of others."""
    message = news("shop", email=parts)
    async with open_handler(ways(smtp("one", simulator), *(brand.table() for brand in brands))) as handler:
        settlement = await handler.deliver(message)
    event = await reports.next_of(message.notification_id)
    if isinstance(expected, Reason):
        assert isinstance(settlement, Reject)
        assert event.reason == expected
        return
    email, _, _ = await arrived(simulator, address)
    assert expected in email["from"]
    (rendered,) = [one for one in event.trace if one.step == Step.RENDER]
    assert (rendered.detail or "default, hello@mail.example.com").endswith(expected)


@pytest.mark.usefixtures("senders")
async def test_hanging_provider_does_not_delay_other_brands(
    *,
    ways: Ways,
    simulator: Simulator,
    second: Simulator,
    brands: tuple[Brand, Brand],
    news: Callable[..., Any],
) -> None:
    """If the provider of one brand hangs, its emails wait, and use up no attempt. Others are sent."""
    shop, bank = brands
    settings = ways(
        smtp("one", simulator, seconds=300),  # the emails that hang must not time out
        smtp("two", second),
        shop.table(providers='["one"]'),
        bank.table(providers='["two"]'),
    )
    await misbehave(simulator, {"hang": True})
    async with open_handler(msgspec.structs.replace(settings, concurrency=4)) as handler:
        hanging = [asyncio.create_task(handler.deliver(news("shop"))) for _ in range(8)]
        await asyncio.sleep(0)  # they are first
        assert await handler.deliver(news("bank")) == Acknowledge()
        await eventually(lambda: sum(task.done() for task in hanging) == 5)
        waiting = [task.result() for task in hanging if task.done()]
        assert all(isinstance(one, Delay) and not one.counted for one in waiting), waiting
        for task in hanging:
            task.cancel()
        await asyncio.gather(*hanging, return_exceptions=True)


@pytest.mark.usefixtures("senders")
async def test_budget_of_one_brand_blocks_no_other(
    *,
    ways: Ways,
    simulator: Simulator,
    second: Simulator,
    brands: tuple[Brand, Brand],
    news: Callable[..., Any],
) -> None:
    """Emails that wait for the budget of their only provider leave the worker, each with its own time."""
    shop, bank = brands
    settings = ways(
        smtp("narrow", simulator, per_second=0.035),
        smtp("two", second),
        shop.table(providers='["narrow"]'),
        bank.table(providers='["two"]'),
    )
    async with open_handler(msgspec.structs.replace(settings, concurrency=2)) as handler:
        deliveries = [delivery_of(news(brand)) for brand in ("shop", "shop", "shop", "shop", "bank")]
        *of_shop, of_bank = await handler.deliver_list(deliveries)
        other = delivery_of(news("shop"))
        other = replace(other, message=replace(other.message, headers={"x-source": "other"}))
        (of_other_key,) = await handler.deliver_list([other])

    parked = [one for one in of_shop if isinstance(one, Delay) and not one.counted]
    assert (len(parked), of_bank) == (3, Acknowledge())
    assert max(one.seconds for one in parked) > 2 * min(one.seconds for one in parked)
    assert of_other_key.seconds < max(one.seconds for one in parked) / 2, "behind no backlog"
