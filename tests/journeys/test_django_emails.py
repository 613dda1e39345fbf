"""Django's emails arrive as they do through the SMTP intake, whatever happens to one of their addresses."""

import asyncio
import re
import smtplib
from collections.abc import Iterator
from email import message_from_bytes
from email.policy import default
from itertools import count
from uuid import uuid4

import asyncpg
import pytest
from django.contrib.auth import get_user_model
from django.core import mail
from django.core.mail import EmailMessage, EmailMultiAlternatives
from django.test import Client, override_settings

from clients.django_site import in_django, mail_settings, set_up_site, waiting_emails
from support.stack import Stack
from support.timeouts import TIMEOUT
from tidings_client import Refused, Tidings
from tidings_client.django import EmailBackend, OutboxEmailBackend
from tidings_client.django.outbox import send_waiting

pytestmark = pytest.mark.journey
RESET = "https://shop.example/own/reset/MQ/cz0abc-0123456789abcdef0123456789abcdef/"
UNUSED_LIMITS = count(3)
"""A process logs each warning once an hour, so each test needs one with a number of its own."""
both_backends = pytest.mark.parametrize("backend", [EmailBackend, OutboxEmailBackend])


class Site:
    """A site whose API key can only send."""

    def __init__(self, stack: Stack, key: str) -> None:
        self.stack, self.key = stack, key
        self.client = Tidings(stack.gateway, key, patience=60)

    async def send(self, backend: type, message: EmailMessage, **options: object) -> object:
        """Send a message, with what a slow machine leaves in the outbox."""

        def send() -> int:
            mailer = backend(url=self.stack.gateway, api_key=self.key, patience=60, **options)
            count = mailer.send_messages([message])
            assert send_waiting(list(waiting_emails().filter(problem="")), self.client)
            return count

        return await in_django(send)

    async def submit(self, recipients: list[str], raw: bytes) -> None:
        """Send an email through the SMTP intake."""

        def submit() -> None:
            with smtplib.SMTP(self.stack.ready["intake"]["smtp"], timeout=TIMEOUT) as smtp:
                smtp.login("any", self.key)
                smtp.sendmail("shop@example.com", recipients, raw)

        await asyncio.to_thread(submit)

    async def notifications(self, address: str) -> list[dict]:
        """The notifications to an address, once they have finished."""
        users = await self.get("users", email=address)
        found = [one for user in users for one in await self.get("notifications", user_id=user["id"])]
        return [await self.stack.wait_settled(one["id"]) for one in found]

    async def emails(self, address: str) -> list:
        """The emails to an address, once its notifications have finished."""
        await self.notifications(address)
        urls = [
            f"{self.stack.simulator}/api/inbox/{one['id']}/raw" for one in await self.stack.inbox(address)
        ]
        return [message_from_bytes((await self.stack.http.get(url)).content, policy=default) for url in urls]

    async def get(self, name: str, **filters: str) -> list[dict]:
        """A list from the API."""
        return (await self.stack.http.get(f"{self.stack.gateway}/v1/{name}", params=filters)).json()[name]


@pytest.fixture
async def site(stack: Stack):
    await asyncio.to_thread(set_up_site)
    await in_django(lambda: waiting_emails().all().delete())
    wanted = {"name": "site", "scopes": ["notifications:write"], "smtp_confidential": True}
    site = Site(stack, (await stack.http.post(f"{stack.gateway}/v1/api-keys", json=wanted)).json()["key"])
    with site.client:
        yield site


def addresses(*names: str) -> list[str]:
    return [f"{name}-{uuid4().hex[:8]}@example.com" for name in names]


def as_read(email) -> tuple:
    files = [(one.get_filename(), one.get_content()) for one in email.iter_attachments()]
    return (
        email["To"],
        email["Cc"],
        email["Bcc"],
        email["Subject"],
        email.get_body().get_content().strip(),
        files,
    )


@both_backends
async def test_copies_arrive_as_through_the_intake(site: Site, backend, caplog) -> None:
    """Suppressed and mistyped addresses stop no other. They are logged, and the file is stored once."""
    stack, (gone, ada, cc, bcc) = site.stack, addresses("gone", "ada", "cc", "bcc")
    await stack.http.post(f"{stack.gateway}/v1/suppressions", json={"email": gone, "reason": "hard_bounce"})
    name, mistyped = f"{uuid4()}.pdf", ["nobody", "two words@example.com"]
    file = (name, b"%PDF" * 50_000, "application/pdf")
    to, copies = ["accounts@example", gone, f"Ada <{ada}>"], [f'"Doe, Jörg" <{cc}>']
    message = EmailMessage("Invoice", "Hello", None, to, bcc=[bcc, *mistyped], cc=copies, attachments=[file])
    assert await site.send(backend, message) == 1
    assert [one["status"] for one in await site.notifications(gone)] == ["suppressed"]
    assert all(hint in caplog.text for hint in ("a…@example", "n…", "t…@example.com"))
    assert not any(address in caplog.text for address in ("accounts@example", *mistyped))
    database = await asyncpg.connect(stack.ready["database"])
    try:
        assert (
            await database.fetchval("select count(*) from gateway.attachments where filename = $1", name) == 1
        )
    finally:
        await database.close()

    await site.submit([ada, cc, bcc], message.message().as_bytes())
    for address in (ada, cc, bcc):
        first, second = await site.emails(address)
        assert as_read(first) == as_read(second)
        assert bcc not in str(first.items())


def varied_messages(site_address: str) -> Iterator[EmailMessage]:
    """Messages with various headers and files."""
    one_click = {"List-Unsubscribe-Post": "List-Unsubscribe=One-Click"}
    forwarded = message_from_bytes(b"Subject: First\r\n\r\nHello\r\n", policy=default)
    for number, (author, headers, files) in enumerate(
        [
            (
                f"Bo Author <{site_address}>",
                {"List-Unsubscribe": "<https://shop.example/u/1>", **one_click},
                [],
            ),
            (f'"Doe, Jörg" <{site_address}>', {"list-unsubscribe": "<mailto:leave@shop.example>"}, []),
            (site_address, {"From": f"=?utf-8?q?Zo=C3=AB?= <{site_address.upper()}>"}, []),
            ("Visitor <visitor@example.org>", {"In-Reply-To": "<1@x>", "References": "<0@x> <1@x>"}, []),
            (site_address, {"Message-ID": "no-brackets@x", "References": "<long.thread@x> " * 200}, []),
            (site_address, {"Idempotency-Key": "order-17"}, []),
            (
                f"Billing <billing@{site_address.rpartition('@')[2]}>",
                {"Reply-To": '"Miller, Eve" <eve@example.org>, =?utf-8?q?Zo=C3=AB?= <zoe@example.org>'},
                [],
            ),
            (
                site_address,
                {"X-Tidings-Category": "marketing", "List-Unsubscribe": "<https://x.example>"},
                [],
            ),
            (site_address, {}, [("first.eml", forwarded, "message/rfc822")]),
            (site_address, {}, [("a.pdf", b"%PDF", None), ("ä.csv", "ä;b", "text/csv"), ("c", b"\0", None)]),
        ]
    ):
        own = {"Message-ID": f"<{number}@shop.example>"} | headers
        message = EmailMultiAlternatives("Hello", "Hello", author, addresses("ada"), headers=own)
        message.attach_alternative("<p>Hello</p>", "text/html")
        for file in files:
            message.attach(*file)
        yield message


def as_arrived(email) -> tuple:
    """All headers and parts, apart from those that differ between any two emails or name the submitter."""
    differing = {"date", "message-id", "dkim-signature", "content-type", "x-submitted-from"}
    headers = {name.lower(): value for name, value in email.items() if name.lower() not in differing}
    headers.setdefault("reply-to", email["From"].addresses[0].addr_spec)
    own_link = re.compile(r"/unsubscribe/[\w-]+")
    parts = [
        (one.get_content_type(), one.get_filename(), (one.get_payload(decode=True) or b"").strip())
        for one in email.walk()
    ]
    return {name: own_link.sub("", value) for name, value in headers.items()}, parts


@both_backends
async def test_kept_headers_arrive_as_through_the_intake(site: Site, backend, subtests) -> None:
    """A recipient sees no difference between the two ways."""
    (probe,) = addresses("probe")
    await site.send(backend, EmailMessage("Hello", "Hello", to=[probe]))
    site_address = (await site.emails(probe))[0]["From"].addresses[0].addr_spec
    arrived = []
    with override_settings(DEFAULT_FROM_EMAIL=site_address):
        for message in varied_messages(site_address):
            assert await site.send(backend, message) == 1
            await site.submit(message.to, message.message().as_bytes())
            arrived.append(await site.emails(message.to[0]))
    for number, (first, second) in enumerate(arrived):
        with subtests.test(number):
            assert as_arrived(first) == as_arrived(second)
    alert = arrived[0][0]
    assert (alert["From"].addresses[0].display_name, alert["References"]) == ("Bo Author", "<0@shop.example>")
    assert alert["List-Unsubscribe"] == "<https://shop.example/u/1>"
    (bill,) = [one for one, _ in arrived if "Billing" in one["From"]]
    assert bill["From"].addresses[0].addr_spec == site_address
    assert [one.display_name for one in bill["Reply-To"].addresses] == ["Miller, Eve", "Zoë"]


async def test_confidential_key_hides_emails_over_smtp(site: Site) -> None:
    """The recipient reads the link, and the API does not show it."""
    (ada,) = addresses("ada")
    await site.submit([ada], b"X-Tidings-Confidential: false\r\n\r\n/reset/b7c1f0")
    (email,), (notification,) = await site.emails(ada), await site.notifications(ada)
    shown = await site.stack.http.get(f"{site.stack.gateway}/v1/notifications/{notification['id']}/content")
    assert ("b7c1f0" in email.get_content(), "b7c1f0" in shown.text) == (True, False)


@both_backends
@pytest.mark.parametrize("option", ["request_id", "dedupe_key"])
async def test_repeated_message_arrives_once(site: Site, backend, option) -> None:
    """The option holds for every recipient, also if the first address is mistyped."""
    recipients = addresses("ada", "cc", "bcc")
    to = ["accounts@example", recipients[0]]
    message = EmailMessage("Hello", "Hello", to=to, cc=recipients[1:2], bcc=[recipients[2], "nobody"])
    message.tidings = {option: str(uuid4()), "confidential": True}
    assert [await site.send(backend, message) for _ in range(2)] == [1, 1]
    assert [len(await site.emails(address)) for address in recipients] == [1, 1, 1]


@both_backends
async def test_message_for_a_mail_server(site: Site, backend) -> None:
    """The backend repairs fields that the API rejects. `Idempotency-Key` applies to each recipient."""
    ada, bob, cy = addresses("ada", "bob", "cy")
    headers = {"Idempotency-Key": str(uuid4()), "X-Tidings-Confidential": "true", "Content-Language": "de"}
    for to in ([ada, bob], [cy], [ada, bob]):
        message = EmailMessage(
            "x" * 2_400, "b7c\0f0", "app@localhost", to, headers=headers, reply_to=["a@db1"]
        )
        assert await site.send(backend, message) == 1
    for address in (ada, bob, cy):
        (email,) = await site.emails(address)
        assert (email.get_body().get_content().strip(), email["Reply-To"]) == ("b7cf0", None)
    (notification,) = await site.notifications(cy)
    shown = await site.stack.http.get(f"{site.stack.gateway}/v1/notifications/{notification['id']}/content")
    assert (shown.status_code, "b7cf0" in shown.text) == (200, False)


@both_backends
@pytest.mark.parametrize("page", ["/own/password_reset/", "/accounts/password/reset/", "/accounts/signup/"])
async def test_reset_reaches_bounced_address(site: Site, backend, page) -> None:
    """The resets of Django and allauth, and allauth's confirmation, are sent despite an imported bounce."""
    stack, (ada, bob) = site.stack, addresses("ada", "bob")
    imported = await stack.http.post(
        f"{stack.gateway}/v1/users/import",
        params={"means": "bounces"},
        content=f"email\n{ada}\n{bob}\n",
        headers={"Content-Type": "text/csv"},
    )
    assert imported.is_success, imported.text

    def submit() -> EmailMessage:
        password = "a long password"
        if "signup" not in page:
            get_user_model().objects.create_user(ada, ada, password)
        fields = {"email": ada, "username": ada, "password1": password, "password2": password}
        with override_settings(**mail_settings("django.core.mail.backends.locmem.EmailBackend")):
            assert Client().post(page, fields).status_code == 302
        return mail.outbox.pop()

    await site.send(backend, await in_django(submit))
    (email,) = await site.emails(ada)
    assert "http://testserver/" in email.get_body().get_content()
    await site.send(backend, EmailMessage("Receipt", "Thank you", to=[bob]))
    assert len(await site.emails(bob)) == 1


@both_backends
async def test_reset_that_was_first_sent_as_transactional(site: Site, backend) -> None:
    """The repeat of a reset that was `transactional` counts as sent, and does not arrive again."""
    (ada,), key = addresses("ada"), str(uuid4())
    for options in ({"category": "transactional", "confidential": True}, {}):
        message = EmailMessage("Reset", RESET, to=[ada])
        message.tidings = {"request_id": key, **options}
        assert await site.send(backend, message) == 1
    assert len(await site.emails(ada)) == 1
    assert not await in_django(lambda: waiting_emails().exists())


async def test_dedupe_key_of_another_recipient(site: Site) -> None:
    """Each recipient gets one email for a key."""
    (ada, bob), key = addresses("ada", "bob"), str(uuid4())
    for address in (ada, bob, ada):
        message = EmailMessage("Hi", "Hi", to=[address])
        message.tidings = {"dedupe_key": key}
        await site.send(EmailBackend, message)
    assert [len(await site.emails(address)) for address in (ada, bob)] == [1, 1]


@both_backends
async def test_corrected_blind_copy(site: Site, backend) -> None:
    """With the same `request_id`, only the corrected address gets the email again."""
    (ada, bob), key = addresses("ada", "bob"), str(uuid4())
    for first in (ada.removesuffix(".com"), ada):
        message = EmailMessage("Hi", "Hi", bcc=[first, bob])
        message.tidings = {"request_id": key}
        assert await site.send(backend, message) == 1
    assert [len(await site.notifications(address)) for address in (ada, bob)] == [1, 1]


async def test_several_addresses_in_one_entry(site: Site, caplog) -> None:
    """The entry is rejected and logged, instead of reaching only its last address."""
    ada, bob, cy = addresses("ada", "bob", "cy")
    entries = [f"{ada}, Bob <{bob}>", f'{ada}; "Bob" <{bob}>', f"{ada}, {bob}", f"A <{ada}>, B <{bob}>"]
    assert await site.send(EmailBackend, EmailMessage("Hi", "Hi", to=[*entries, cy])) == 1
    assert caplog.text.count("is not sent to") == len(entries)
    assert [len(await site.notifications(address)) for address in (ada, bob, cy)] == [0, 0, 1]


async def test_text_that_is_not_an_address(site: Site) -> None:
    """If no recipient gets the email, the error says how to write an address."""
    with pytest.raises(Refused, match=r"Write it as ada@example\.com") as raised:
        await site.send(EmailBackend, EmailMessage("Hi", "Hi", to=["nobody"]))
    assert "external_id" not in f"{raised.value} {raised.value.errors}"


@both_backends
@pytest.mark.parametrize("names", [["ada"], ["ada", "bob"]])
async def test_warnings_are_logged_once(site: Site, backend, names, caplog) -> None:
    """A warning shows in the application's log, however many emails have it."""
    parts = next(UNUSED_LIMITS)
    sms = {"text": "x" * (153 * parts - 50) + "{{ unsubscribe_url }}", "manner": {"max_parts": parts}}
    message = EmailMessage("Hi", "Hi", to=addresses(*names))
    message.tidings = {"channel": "email", "content": {"sms": sms, "fill_unsubscribe_url": True}}
    for _ in range(2):
        assert await site.send(backend, message) == 1
    assert caplog.text.count(f"The limit is {parts}") == 1
