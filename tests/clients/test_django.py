"""Django sends its emails through Tidings after one setting is changed."""

from base64 import b64decode
from collections.abc import Iterator
from datetime import timedelta
from email.message import MIMEPart
from email.mime.image import MIMEImage
from email.mime.message import MIMEMessage
from email.mime.text import MIMEText
from email.utils import formataddr
from functools import partial
from typing import Any
from uuid import uuid4

import msgspec
import pytest
from django.core import mail
from django.core.management import call_command
from django.db import connections, transaction
from django.test import Client, override_settings
from django.urls import set_script_prefix
from django.utils.safestring import SafeString
from django.utils.translation import gettext_lazy

from client.remote import Remote, RemoteServer, Reply, problem
from clients.conftest import ACCEPTED, KEY
from clients.django_site import HAS_MAILERS, in_django, set_up_site, waiting_emails
from tidings.contracts.notifications import NewNotification
from tidings_client import Refused, tidings
from tidings_client.django import EmailBackend, OutboxEmailBackend, RelayEmailBackend
from tidings_client.django.senders import selection
from tidings_client.testing import fake_tidings

BATCH = Reply({"accepted": 2, "refused": 0, "items": []}, 202)
TOKEN = "MQ/cz0abc-0123456789abcdef0123456789abcdef"
RESET = f"https://shop.example/own/reset/{TOKEN}/"

both_backends = pytest.mark.parametrize("backend", [EmailBackend, OutboxEmailBackend])
# Django 6 warns about `MIMEBase`, which applications still attach.
pytestmark = pytest.mark.filterwarnings("ignore:MIMEBase attachments are deprecated")


@pytest.fixture(scope="module")
def site(remotes: RemoteServer) -> Iterator[None]:
    with pytest.MonkeyPatch.context() as environment:
        environment.setenv("TIDINGS_URL", remotes.fresh().url)
        environment.setenv("TIDINGS_API_KEY", KEY)
        set_up_site()
        yield


@pytest.fixture
async def remote(site: None, remote: Remote) -> Remote:  # noqa: ARG001 - it sets Django up
    """A gateway without named senders, and a site with an empty outbox."""
    remote.fixed["/v1/senders"] = Reply({"senders": []})
    selection.forget()
    await in_django(lambda: waiting_emails().all().delete())
    return remote


async def send(backend: type, *messages: mail.EmailMessage, **options: object) -> object:
    return await in_django(lambda: backend(**options).send_messages(messages))


async def send_waiting() -> None:
    await in_django(partial(call_command, "send_waiting_emails", verbosity=0))


@both_backends
@pytest.mark.parametrize("bcc", [[], ["bo@example.com"]])
async def test_warning_is_not_logged_twice(remote: Remote, backend, bcc, caplog) -> None:
    """A warning of the gateway gets one line, whether the email is sent singly or as a batch."""
    message = str(uuid4())
    result = ACCEPTED.body | {"warnings": [{"code": "unknown_category", "field": "$", "message": message}]}
    remote.replies(Reply(BATCH.body | {"items": [result | {"index": 0}]} if bcc else result, 202))
    await send(backend, mail.EmailMessage("Hi", "Hi", to=["ada@example.com"], bcc=bcc))
    assert caplog.text.count(message) == 1


@pytest.mark.expensive
@pytest.mark.parametrize("page", ["/accounts/password/reset/", "/own/password_reset/"])
async def test_a_forgotten_password(remote: Remote, page: str) -> None:
    """A password reset email goes to Tidings, from pages that know nothing about it."""
    address = f"{page.split('/')[1]}@example.com"

    def forget() -> int:
        from django.contrib.auth.models import User  # noqa: PLC0415 - only once Django is set up

        User.objects.create_user(address, address, "a long password")
        return Client().post(page, {"email": address}).status_code

    assert await in_django(forget) == 302
    (asked,) = remote.asked
    assert (asked.body["to"], asked.body["category"]) == (address, "security")
    email = asked.body["content"]["email"]
    assert "password" in email["subject"].lower()
    assert "http://testserver/" in email["text"]


@both_backends
@pytest.mark.parametrize(
    ("body", "category"),
    [
        (f"Open this page ({RESET}).", "security"),
        (f'<a href="{RESET}?next=/">Reset</a>', "security"),
        (f"https://shop.example/de/staff/reset/{TOKEN}/", "security"),
        (f"https://shop.example/en-us/staff/reset/{TOKEN}/", "security"),
        (f"https://shop.example/mounted/own/reset/{TOKEN}/", "security"),
        (f"https://shop.example/renamed/{TOKEN}", "security"),
        ("https://shop.example/accounts/confirm-email/MQ%3A1tabcd%3A0123456789abcdef0123456789/", "security"),
        ("Forgot it? https://shop.example/accounts/password/reset/", "transactional"),
        (f"https://shop.example/orders/{TOKEN}/", "transactional"),
    ],
)
async def test_links_that_make_a_reset(remote: Remote, backend: type, body: str, category: str) -> None:
    """A link counts in text and HTML, and with a language, a namespace, a script prefix or a subclass."""
    message = mail.EmailMessage("Hallo", body, to=["ada@example.com"])
    message.content_subtype = "html" if body.startswith("<") else "plain"

    def send_below_prefix() -> None:
        set_script_prefix("/mounted/")
        try:
            backend().send_messages([message])
        finally:
            set_script_prefix("/")

    await in_django(send_below_prefix)
    (asked,) = remote.asked
    assert (asked.body["category"], asked.body.get("metadata")) == (category, None)


@pytest.mark.usefixtures("remote")
@pytest.mark.parametrize(
    ("fields", "changed"),
    [
        ({}, {"TIDINGS_EMAIL": {"category": "transactional"}}),
        ({"headers": {"X-Tidings-Category": "transactional"}}, {}),
        ({"cc": ["bo@example.com"]}, {}),
        ({}, {"ROOT_URLCONF": None}),
    ],
)
async def test_reset_link_that_stays_transactional(fields: dict, changed: dict) -> None:
    """A chosen category has priority. Emails with copies, and sites without a URLconf, keep the default."""
    with override_settings(**changed), fake_tidings() as fake:
        await send(EmailBackend, mail.EmailMessage("Hi", RESET, to=["ada@example.com"], **fields))
    assert {one["category"] for one in fake.sent} == {"transactional"}


@both_backends
async def test_reset_with_a_key_for_other_senders(remote: Remote, backend: type) -> None:
    """If the API key cannot use the sender of `security`, the reset is sent as `transactional`."""
    remote.replies(problem(403, "sender_not_allowed"), ACCEPTED)
    assert await send(backend, mail.EmailMessage("Hi", RESET, to=["ada@example.com"])) == 1
    assert [one.body["category"] for one in remote.asked] == ["security", "transactional"]
    assert remote.asked[1].body["confidential"] is True


@pytest.mark.usefixtures("remote")
async def test_reset_for_the_relay() -> None:
    """The relay gets a reset as `security` only with a sender, so that the key's limit cannot reject it."""
    message = mail.EmailMessage("Hi", RESET, to=["ada@example.com"])

    def send() -> list[tuple[str]]:
        with override_settings(TIDINGS_OUTBOX_TABLE="resets"), connections["default"].cursor() as cursor:
            cursor.execute("create table resets (request text)")
            RelayEmailBackend().send_messages([message])
            RelayEmailBackend(sender="default").send_messages([message])
            return cursor.execute("select request from resets").fetchall()

    requests = [msgspec.json.decode(text, type=NewNotification) for (text,) in await in_django(send)]
    assert [(one.category, one.metadata) for one in requests] == [("transactional", {}), ("security", {})]
    assert all(one.is_confidential for one in requests)


async def test_all_parts_of_a_django_message(remote: Remote) -> None:
    """Copies, headers, HTML, files and images are sent. Each address gets a notification, in one batch."""
    remote.replies(BATCH)
    picture = MIMEImage(b"png", "png")
    picture.add_header("Content-ID", "<logo>")
    message = mail.EmailMultiAlternatives(
        "Your order",
        "It is here.",
        "Shop <shop@example.com>",
        ["Ada <ada@example.com>", "bob@example.com"],
        bcc=["Store <hidden@example.com>"],
        cc=["boss@example.com"],
        headers={
            "X-Order": 17,
            "Message-ID": "<1@example.com>",
            "List-Unsubscribe": "<https://shop.example>",
        },
        attachments=[("terms.txt", "ç", "text/plain"), picture],
    )
    message.attach_alternative("<p>It is here.</p>", "text/html")
    assert await in_django(message.send) == 1
    (asked,) = remote.asked
    assert asked.body["all_or_nothing"] is True
    assert asked.body["defaults"]["content"] == {
        "email": {"subject": "Your order", "text": "It is here.", "html": "<p>It is here.</p>"}
    }
    assert asked.body["defaults"]["email"] == {
        "reply_to": "shop@example.com",
        "shown_to": [{"address": "ada@example.com", "name": "Ada"}, {"address": "bob@example.com"}],
        "shown_cc": [{"address": "boss@example.com"}],
        "from_name": "Shop",
        "from_name_for": "shop@example.com",
        "headers": {
            "X-Order": "17",
            "List-Unsubscribe": "<https://shop.example>",
            "References": "<1@example.com>",
        },
        "attachments": [
            {"filename": "terms.txt", "content": "w6c=", "content_type": "text/plain; charset=utf-8"},
            {
                "filename": "attachment.png",
                "content": "cG5n",
                "content_type": "image/png",
                "content_id": "logo",
            },
        ],
    }
    everyone = ["Ada <ada@example.com>", "bob@example.com", "boss@example.com", "Store <hidden@example.com>"]
    assert [one["to"] for one in asked.body["notifications"]] == everyone
    assert not any("email" in one for one in asked.body["notifications"])


INVITATION = "BEGIN:VCALENDAR\r\nMETHOD:REQUEST\r\nEND:VCALENDAR\r\n"


async def sent(remote: Remote, message: mail.EmailMessage, backend: type = EmailBackend) -> dict[str, Any]:
    """The request for a message with one recipient."""
    assert await send(backend, message) == 1
    (asked,) = remote.asked
    return asked.body


@pytest.mark.parametrize(
    ("fields", "wanted"),
    [
        ({"reply_to": ["sales@example.com"]}, "sales@example.com"),
        (
            {"reply_to": ["Sales <sales@example.com>", '"Lovelace, Ada" <ada@example.com>']},
            ["Sales <sales@example.com>", '"Lovelace, Ada" <ada@example.com>'],
        ),
        ({"headers": {"Reply-To": "a@example.com, b@example.com"}}, ["a@example.com", "b@example.com"]),
        ({"headers": {"From": "Shop <shop@example.com>"}}, "shop@example.com"),
        ({"reply_to": ["nobody", "Ada <ada@example.com>"]}, "Ada <ada@example.com>"),
        ({"reply_to": ["ada@example.com <ada@example.com>"]}, '"ada@example.com" <ada@example.com>'),
        ({"reply_to": ["root@localhost"], "from_email": "shop@example.com"}, "shop@example.com"),
        ({"from_email": "app@localhost"}, None),
        ({"from_email": "webmaster@localhost"}, None),
    ],
)
async def test_addresses_for_replies(remote: Remote, fields: dict[str, Any], wanted: object) -> None:
    """Every address for replies is sent, whichever way the message contains it."""
    request = await sent(remote, mail.EmailMessage("Hello", "Hello", to=["bob@example.com"], **fields))
    assert request["email"].get("reply_to") == wanted


SHOP = {"id": "shop", "address": "hello@shop.example", "name": "Shop", "of_a_newer_gateway": True}


@both_backends
@pytest.mark.parametrize("reply_to", [[], ["hello@shop.example"]])
async def test_from_email_selects_the_sender(remote: Remote, backend: type, reply_to: list[str]) -> None:
    """Emails come from the sender with that address, whose settings decide who gets the replies."""
    remote.fixed["/v1/senders"] = Reply({"senders": [SHOP], "next_cursor": None})
    message = mail.EmailMessage(
        "Hello", "Hello", "Shop <hello@shop.example>", ["bob@example.com"], reply_to=reply_to
    )
    request = await sent(remote, message, backend)
    assert request["email"].get("sender") == "shop"
    assert request["email"].get("reply_to") == (reply_to[0] if reply_to else None)
    assert "metadata" not in request


@pytest.mark.parametrize(
    "senders",
    [Reply({"senders": []}), problem(404, "no_such_path"), problem(422, "invalid_request")],
    ids=["no such sender", "gateway of an earlier release", "address that the gateway does not accept"],
)
async def test_other_addresses_in_from_email(
    remote: Remote, senders: Reply, caplog: pytest.LogCaptureFixture, request: pytest.FixtureRequest
) -> None:
    """They get the replies. This is logged once for each address, which the log only hints at."""
    remote.fixed["/v1/senders"] = senders
    address = f"sales@{request.node.callspec.id.replace(' ', '-')}.example"
    for _ in range(2):
        await in_django(mail.EmailMessage("Hello", "Hello", address, ["bob@example.com"]).send)
    for options in (asked.body["email"] for asked in remote.asked):
        assert (options["reply_to"], options.get("sender")) == (address, None)
    assert len(remote.asked) == 2
    (logged,) = caplog.messages
    assert f"s…@{address.partition('@')[2]}" in logged


@pytest.mark.parametrize(
    ("attached", "content", "kind"),
    [
        (
            MIMEText("Grüße", "plain", "iso-8859-1"),
            "Grüße".encode("latin-1"),
            "text/plain; charset=iso-8859-1",
        ),
        (
            MIMEText(INVITATION, "calendar; method=REQUEST"),
            INVITATION.encode(),
            "text/calendar; method=REQUEST; charset=us-ascii",
        ),
        (
            ("a.ics", INVITATION, "text/calendar; method=CANCEL"),
            INVITATION.encode(),
            "text/calendar; method=CANCEL; charset=utf-8",
        ),
        (
            ("a.txt", "Grüße", "text/plain; charset=iso-8859-1"),
            "Grüße".encode("latin-1"),
            "text/plain; charset=iso-8859-1",
        ),
        (("a.txt", "你好", "text/plain; charset=iso-8859-1"), "你好".encode(), "text/plain; charset=utf-8"),
        (("a.json", "{}", "application/json"), b"{}", "application/json"),
        (MIMEMessage(MIMEText("Hello")), MIMEText("Hello").as_bytes(), "message/rfc822"),
    ],
)
async def test_types_of_files(remote: Remote, attached: Any, content: bytes, kind: str) -> None:
    """A file keeps its bytes, its charset and the method of an invitation."""
    message = mail.EmailMessage("Hello", "Hello", to=["bob@example.com"], attachments=[attached])
    (file,) = (await sent(remote, message))["email"]["attachments"]
    assert (b64decode(file["content"]), file["content_type"]) == (content, kind)


async def test_last_html_alternative(remote: Remote) -> None:
    """It replaces an HTML body, as in mail programs. An empty one replaces nothing."""
    message = mail.EmailMultiAlternatives("Order", "Thank you.", to=["bob@example.com"])
    message.content_subtype = "html"
    message.attach_alternative("<p>Track it</p>", "text/html")
    message.attach_alternative("", "text/html")
    assert (await sent(remote, message))["content"]["email"]["html"] == "<p>Track it</p>"


async def test_multipart_alternative(remote: Remote) -> None:
    """Its HTML is the email's, and its pictures keep the ids with which the HTML shows them."""
    html = '<p>Grüße</p><img src="cid:logo">'
    related = MIMEPart()
    related.set_content(html, "html", charset="iso-8859-1")
    related.add_related(b"picture", "image", "png", cid="<logo>")
    message = mail.EmailMultiAlternatives("Order", "Thank you.", to=["bob@example.com"])
    message.attach_alternative(related, "multipart/related")
    request = await sent(remote, message)
    assert request["content"] == {"email": {"subject": "Order", "text": "Thank you.", "html": f"{html}\n"}}
    (file,) = request["email"]["attachments"]
    assert (b64decode(file["content"]), file["content_id"]) == (b"picture", "logo")


async def test_alternatives(remote: Remote) -> None:
    """An invitation becomes a file. Empty alternatives and those for few mail programs are left out."""
    message = mail.EmailMultiAlternatives("", "", to=["bob@example.com"])
    message.attach_alternative("<p>Hello</p>", "text/html")
    message.attach_alternative("<html amp4email></html>", "text/x-amp-html")
    message.attach_alternative(INVITATION, "text/calendar; method=REQUEST")
    request = await sent(remote, message)
    assert request["content"] == {"email": {"subject": "(no subject)", "html": "<p>Hello</p>"}}
    (file,) = request["email"]["attachments"]
    assert (file["filename"], file["content_type"]) == (
        "attachment.ics",
        "text/calendar; method=REQUEST; charset=utf-8",
    )


async def test_confidential_emails(remote: Remote) -> None:
    """One setting hides the content of all emails of a project, such as password reset links."""
    message = mail.EmailMessage("New password", "https://example.com/reset/b7c1f0", to=["ada@example.com"])
    with override_settings(TIDINGS_EMAIL={"confidential": True}):
        assert (await sent(remote, message))["confidential"] is True


async def test_options_of_one_message(remote: Remote) -> None:
    """The attribute `tidings` of a message sets its options, such as a topic. It stays an email."""
    message = mail.EmailMessage("New comment", "Hello", to=["ada@example.com"])
    message.tidings = options = {"category": "comments", "topic": "issue:17", "actor": "bob"}
    assert (await sent(remote, message)).items() >= {"channel": "email", **options}.items()


@pytest.mark.usefixtures("remote")
@pytest.mark.parametrize(
    ("fields", "recipients", "shown_to", "shown_cc"),
    [
        ({"bcc": ["b@x.org", "a@x.org"]}, ["a@x.org", "b@x.org"], [], []),
        ({"cc": ["a@x.org"], "bcc": ["b@x.org"]}, ["a@x.org", "b@x.org"], [], ["a@x.org"]),
        (
            {"to": ["Ada <a@x.org>", "A@x.org", ""], "cc": ["a@x.org", "b@x.org"], "bcc": ["B@x.org"]},
            ["Ada <a@x.org>", "b@x.org"],
            ["Ada", "a@x.org"],
            ["b@x.org"],
        ),
        (
            {"to": ["a@x.org", "b@x.org"], "headers": {"To": "All <all@x.org>"}},
            ["a@x.org", "b@x.org"],
            ["All", "all@x.org"],
            [],
        ),
        ({"to": ["a@x.org", "b@x.org"], "headers": {"to": "hidden:;"}}, ["a@x.org", "b@x.org"], [], []),
        (
            {"to": ["Doe, Ann <a@x.org>", "Doe, Bo <b@x.org>"], "cc": ["c@x.org (Cy)"]},
            ['"Doe, Ann" <a@x.org>', '"Doe, Bo" <b@x.org>', "Cy <c@x.org>"],
            ["Doe, Ann", "a@x.org", "Doe, Bo", "b@x.org"],
            ["Cy", "c@x.org"],
        ),
        (
            {"to": [formataddr(("Jörg", "a@x.org")), "b@straße.de", "b@xn--strae-oqa.de"]},
            ["Jörg <a@x.org>", "b@straße.de"],
            ["Jörg", "a@x.org", "b@xn--strae-oqa.de"],
            [],
        ),
        (
            {"to": ["a@x.org <a@x.org>", '"b@x.org, Bo" <b@x.org>']},
            ['"a@x.org" <a@x.org>', '"b@x.org, Bo" <b@x.org>'],
            ["a@x.org", "a@x.org", "b@x.org, Bo", "b@x.org"],
            [],
        ),
    ],
    ids=[
        "only blind",
        "no to",
        "repeated",
        "own To",
        "empty To",
        "commas and comments",
        "not ASCII",
        "@ in a name",
    ],
)
async def test_recipients_and_what_they_see(fields, recipients, shown_to, shown_cc) -> None:
    """Each address gets one notification. It shows To and Cc as Django would, and no blind copy."""
    with fake_tidings() as fake:
        assert await send(EmailBackend, mail.EmailMessage("Hello", "Hello", **fields)) == 1
    assert [one["to"] for one in fake.sent] == recipients
    for options in (one["email"] for one in fake.sent):
        shown = [
            [text for one in options.get(name, ()) for text in (one.get("name"), one["address"]) if text]
            for name in ("shown_to", "shown_cc")
        ]
        assert shown == [shown_to, shown_cc]
        assert not {"cc", "bcc"} & options.keys()


@pytest.mark.usefixtures("remote")
@both_backends
async def test_many_recipients_and_repeats(backend: type) -> None:
    """Recipients are sent in batches of 100. A `request_id` holds for each, whoever else gets the email."""
    addresses = [f"{number:03}@example.com" for number in range(205)]
    with fake_tidings() as fake:
        for bcc in (addresses[1::2], addresses, addresses[:0:-1], addresses[7:8]):
            message = mail.EmailMessage("Hello", "Hello", bcc=bcc)
            message.tidings = {"request_id": "notice-17"}
            assert await send(backend, message, mail.EmailMessage("No recipient")) == 1
    assert sorted(one["to"] for one in fake.sent) == addresses
    batches = [len(call.body["notifications"]) for call in fake.calls if call.path.endswith("/batch")]
    assert batches == [100, 2, 100, 100, 5, 100, 100, 4]


def keyed(**fields: object) -> mail.EmailMessage:
    message = mail.EmailMessage("Hello", "Hello", **fields)
    message.tidings = {"request_id": "notice-17"}
    return message


@pytest.mark.usefixtures("remote")
async def test_repeat_with_other_visible_recipients() -> None:
    """A `request_id` belongs to one message. With other visible recipients, it is refused."""
    a, b, c = "a@x.org", "b@x.org", "c@x.org"
    with fake_tidings() as fake:
        for to in ([a], [a]):
            assert await send(EmailBackend, keyed(to=to)) == 1
        for to in ([b], [a, b], [c, b], [a, b, c]):
            with pytest.raises(Refused, match="idempotency_key_reused"):
                await send(EmailBackend, keyed(to=to))
    assert [(one["to"], one["request_id"]) for one in fake.sent] == [(a, "notice-17")]


@both_backends
async def test_email_option(remote: Remote, backend: type) -> None:
    """The option `email` adds to a message, whose own fields have priority."""
    file = {"filename": "terms.txt", "content": b"terms"}
    given = {"from_name": "Shop", "reply_to": "help@x.org", "headers": {"X-A": "1", "X-B": "1"}}
    plain = mail.EmailMessage("Hi", "Hi", "visitor@x.org", ["a@x.org"])
    own = mail.EmailMessage("Hi", "Hi", to=["a@x.org"], reply_to=["own@x.org"], headers={"x-b": "2"})
    own.attach("own.txt", "own")
    await send(backend, plain, own, email=given | {"attachments": [file]})
    first, second = (asked.body["email"] for asked in remote.asked)
    assert first == given | {"attachments": [file | {"content": "dGVybXM="}]}
    assert [one["filename"] for one in second.pop("attachments")] == ["own.txt", "terms.txt"]
    assert second == given | {"reply_to": "own@x.org", "headers": {"X-A": "1", "x-b": "2"}}


async def test_log_names_three_recipients(remote: Remote, caplog: pytest.LogCaptureFixture) -> None:
    """The other recipients of a rejected row are counted."""
    remote.replies(problem(422, "unknown_category"))
    await send(OutboxEmailBackend, mail.EmailMessage("Hi", "Hi", bcc=[f"{one}@x.org" for one in "abcde"]))
    assert "to a…@x.org, b…@x.org, c…@x.org and 2 more permanently" in caplog.text


@pytest.mark.usefixtures("remote")
@both_backends
async def test_texts_that_json_lacks(backend: type) -> None:
    """Lazy and safe texts are sent as text, and half an emoji becomes U+FFFD."""
    message = mail.EmailMultiAlternatives(gettext_lazy("Hello"), "Cut \ud83d", to=["\ud83d <a@example.com>"])
    message.attach_alternative(SafeString("<p>Hello</p>"), "text/html")
    message.attach("a.txt", "\ud83d")
    with fake_tidings() as fake:
        await send(backend, message)
    (one,) = fake.sent
    assert one["content"]["email"] == {"subject": "Hello", "text": "Cut \ufffd", "html": "<p>Hello</p>"}
    assert b64decode(one["email"]["attachments"][0]["content"]).decode() == "\ufffd"


async def test_default_from_email_without_a_sender(remote: Remote, caplog: pytest.LogCaptureFixture) -> None:
    """The site's own address may be the default sender, so it is no warning. Django's is not logged."""
    caplog.set_level("INFO", "tidings_client")
    await send(EmailBackend, mail.EmailMessage("Hello", "Hello", to=["bob@example.com"]))
    with override_settings(DEFAULT_FROM_EMAIL="Shop <hello@own.example>"):
        for _ in range(2):
            await send(EmailBackend, mail.EmailMessage("Hello", "Hello", to=["bob@example.com"]))
    (logged,) = caplog.records
    assert (logged.levelname, "h…@own.example" in logged.message) == ("INFO", True)
    assert "reply_to" not in remote.asked[-1].body["email"]


@both_backends
async def test_options_of_a_backend(remote: Remote, backend: type) -> None:
    """A backend can have its own API key. Its options override the setting, but not those of a message."""
    message = mail.EmailMessage("Hello", "Hello", to=["bob@example.com"])
    message.tidings = {"priority": "critical"}
    with override_settings(TIDINGS_EMAIL={"category": "shop", "confidential": True}):
        await send(backend, message, url=remote.url, api_key="tdg_own", category="news", priority="bulk")
    (asked,) = remote.asked
    assert asked.headers["authorization"] == "Bearer tdg_own"
    assert asked.body.items() >= {"category": "news", "priority": "critical", "confidential": True}.items()


@both_backends
@pytest.mark.parametrize(("options", "key"), [({}, "tdg_setting"), ({"api_key": "tdg_own"}, "tdg_own")])
async def test_setting_names_the_gateway(remote: Remote, backend, options, key, monkeypatch) -> None:
    """The setting replaces the environment, and a backend's own API key has priority."""
    monkeypatch.delenv("TIDINGS_URL")
    setting = {"url": remote.url, "api_key": "tdg_setting", "patience": 60}
    with override_settings(TIDINGS_EMAIL=setting):
        await send(backend, mail.EmailMessage("Hello", "Hello", to=["bob@example.com"]), **options)
    (asked,) = remote.asked
    assert asked.headers["authorization"] == f"Bearer {key}"
    assert not asked.body.keys() & setting.keys()


if HAS_MAILERS:  # A skip would fail in CI. test_django_versions.py runs these tests with Django 6.1.

    async def test_waiting_emails_keep_their_mailer(remote: Remote) -> None:
        """Each row is sent with the API key of its mailer, and one mailer does not hold up another."""
        outbox = "tidings_client.django.OutboxEmailBackend"
        mailers = {name: {"BACKEND": outbox, "OPTIONS": {"api_key": name}} for name in ("news", "default")}
        remote.replies(*[problem(401, "unauthenticated")] * 4, ACCEPTED)
        with override_settings(MAILERS=mailers):
            for name in ("news", "news", "default"):
                await in_django(partial(mail.send_mail, "Hi", "Hi", None, ["ada@example.com"], using=name))
            await send_waiting()
        keys = [asked.headers["authorization"].removeprefix("Bearer ") for asked in remote.asked]
        assert keys == ["news", "news", "default", "news", "default"]
        assert not any("metadata" in asked.body for asked in remote.asked)
        await send_waiting()  # without the mailer
        assert (len(remote.asked), await in_django(waiting_emails().count)) == (5, 2)

    @pytest.mark.usefixtures("site")
    def test_misspelt_option_of_a_mailer() -> None:
        """Django names the unknown option."""
        mailer = {"BACKEND": "tidings_client.django.EmailBackend", "OPTIONS": {"categroy": "news"}}
        with (
            override_settings(MAILERS={"default": mailer}),
            pytest.raises(mail.InvalidMailer, match="categroy"),
        ):
            mail.send_mail("Hello", "Hello", None, ["ada@example.com"])

    @pytest.mark.filterwarnings("ignore:The 'fail_silently' argument is deprecated")
    async def test_fail_silently_with_mailers(remote: Remote) -> None:
        """Packages that still pass `fail_silently` keep working."""
        remote.replies(problem(401, "unauthenticated"))
        assert (
            await in_django(partial(mail.send_mail, "Hi", "Hi", None, ["a@x.org"], fail_silently=True)) == 0
        )


async def test_rejected_message(remote: Remote, caplog: pytest.LogCaptureFixture) -> None:
    """The error is raised. With `fail_silently`, it is logged."""
    remote.replies(problem(422, "invalid_recipient"))
    message = mail.EmailMessage("Hello", "Hello", to=["nobody"])
    with pytest.raises(Refused, match="invalid_recipient"):
        await in_django(message.send)
    assert await send(EmailBackend, message, fail_silently=True) == 0
    assert "invalid_recipient" in caplog.text


async def test_the_outbox(remote: Remote) -> None:
    """Emails are sent after the commit. Those that Tidings cannot accept are sent later with the same id."""
    send = partial(
        OutboxEmailBackend().send_messages, [mail.EmailMessage("Hi", "Hi", to=["ada@example.com"])]
    )

    def roll_back() -> None:
        with transaction.atomic():
            send()
            transaction.set_rollback(True)

    def commit() -> int:
        with transaction.atomic():
            send()
            return len(remote.asked)

    await in_django(roll_back)
    assert remote.asked == []
    remote.replies(problem(503, "starting"))
    assert await in_django(commit) == 0
    assert remote.asked
    remote.replies(problem(401, "unauthenticated"))  # the key has expired, and the email is fine
    await send_waiting()
    remote.replies(ACCEPTED)
    await send_waiting()
    assert len({asked.body["request_id"] for asked in remote.asked}) == 1
    count = len(remote.asked)
    await send_waiting()
    assert len(remote.asked) == count


FOUND = ACCEPTED.body | {
    "channel": "email",
    "user_id": "ada",
    "template_id": "inline-content",
    "settled": True,
    "updated_at": "2026-01-31T12:00:00Z",
}


@pytest.mark.parametrize(
    ("replies", "methods", "left"),
    [
        ([Reply({"notifications": [FOUND]})], ["GET"], 0),
        ([Reply({"notifications": []}), ACCEPTED], ["GET", "POST"], 0),
        ([Reply({"notifications": []}), problem(422, "idempotency_key_reused")], ["GET", "POST"], 0),
        ([problem(403, "missing_scope"), ACCEPTED], ["GET", "POST"], 0),
        ([problem(401, "unauthenticated")], ["GET"], 1),
    ],
    ids=["accepted", "never sent", "accepted with another sender", "key that cannot read", "expired key"],
)
async def test_outbox_after_two_days(
    remote: Remote, replies: list[Reply], methods: list[str], left: int
) -> None:
    """An email that is older than idempotency keys is sent only if Tidings does not have it."""

    def restart() -> tuple[str, int]:
        row = waiting_emails().create(notification='{"to": "ada@example.com", "subject": "Hello"}')
        own = waiting_emails().filter(id=row.id)
        own.update(created_at=row.created_at - timedelta(days=2))
        call_command("send_waiting_emails", verbosity=0)
        return str(row.id), own.delete()[0]

    remote.replies(*replies)
    assert await in_django(restart) == (remote.asked[0].query["request_id"], left)
    assert [asked.method for asked in remote.asked] == methods


@pytest.mark.parametrize(
    "reply",
    [
        problem(403, "sender_not_allowed"),
        Reply(
            problem(429, "rate_limited").body | {"limit": "recipient"}, 429, headers={"Retry-After": "600"}
        ),
    ],
    ids=["sender", "recipient"],
)
async def test_outbox_passes_an_email_that_has_to_wait(remote: Remote, reply: Reply) -> None:
    """An email that cannot be accepted yet does not hold up the next one, and is sent later."""
    remote.replies(reply, ACCEPTED)
    to = ["ada@example.com", "bob@example.com"]
    await send(OutboxEmailBackend, *(mail.EmailMessage("Hello", "Hello", to=[one]) for one in to))
    await send_waiting()
    assert [asked.body["to"] for asked in remote.asked] == [*to, "ada@example.com"]


async def test_outbox_passes_a_recipient_who_has_to_wait(remote: Remote) -> None:
    """The others get the email, and each recipient keeps their idempotency key."""
    limited = Reply(
        problem(429, "rate_limited").body | {"limit": "recipient"}, 429, 0, {"Retry-After": "600"}
    )
    remote.replies(limited, limited, ACCEPTED)
    await send(
        OutboxEmailBackend, mail.EmailMessage("Hi", "Hi", to=["ada@example.com"], cc=["bo@example.com"])
    )
    await send_waiting()
    batch, *alone = (asked.body for asked in remote.asked)
    ada, bo = ((one["to"], one["request_id"]) for one in batch["notifications"])
    assert [(one["to"], one["request_id"]) for one in alone] == [ada, bo, ada]
    assert await in_django(waiting_emails().count) == 0


async def test_row_of_an_earlier_release(remote: Remote) -> None:
    """It may have been sent already, so it is sent unchanged, with its id as the key."""
    options = {"headers": {}, "attachments": [], "cc": ["bo@example.com"], "bcc": []}
    old = {"to": "ada@example.com", "subject": "Hi", "text": "Hi", "request_id": "unused", "email": options}
    row = await in_django(lambda: waiting_emails().create(notification=msgspec.json.encode(old).decode()))
    await send_waiting()
    (asked,) = remote.asked
    assert (asked.body["request_id"], asked.body["email"]) == (str(row.id), options)


async def test_table_of_the_relay(remote: Remote) -> None:
    """Each recipient of a committed email gets a row that the API can read. No erasure can pass it."""
    to = ["ada@example.com", "bob@example.com"]
    message = mail.EmailMessage(
        "100%", "Cut \ud83d", "sales@example.com", to[:1], bcc=to[1:], attachments=[("a.txt", "a")]
    )

    def send() -> list[tuple[str]]:
        with connections["default"].cursor() as cursor:
            cursor.execute("create table tidings_outbox (request text)")
            for rolls_back in (True, False):
                with transaction.atomic():
                    sent = RelayEmailBackend().send_messages([message])
                    assert sent == 1
                    transaction.set_rollback(rolls_back)
            with pytest.raises(Refused, match="still in your outbox"):
                tidings.erase(7, after=sent)
            return cursor.execute("select request from tidings_outbox").fetchall()

    requests = [msgspec.json.decode(text, type=NewNotification) for (text,) in await in_django(send)]
    assert [(one.to, one.email.reply_to, one.metadata) for one in requests] == [
        (address, "sales@example.com", {}) for address in to
    ]
    for one in requests:
        assert ([shown.address for shown in one.email.shown_to], one.email.bcc) == (to[:1], [])
        assert (one.request_id, one.content.email.text) == (None, "Cut \ufffd")
    assert remote.asked == []


@both_backends
async def test_fake_gets_the_emails(remote: Remote, backend: type) -> None:
    """The test double records Django's emails, and its senders do not outlast it."""
    message = mail.EmailMessage("Hello", "Hello", "fake@shop.example", ["bob@example.com"])
    with fake_tidings() as fake:
        fake.respond("GET", "/v1/senders", {"senders": [SHOP]})
        await send(backend, message)
    assert [(one["to"], one["email"]["sender"]) for one in fake.sent] == [("bob@example.com", "shop")]
    assert "sender" not in (await sent(remote, message, backend))["email"]


@pytest.mark.usefixtures("remote")
@pytest.mark.parametrize(("mailer", "category"), [({}, "transactional"), ({"category": "news"}, "news")])
async def test_category_that_is_none(mailer: dict, category: str) -> None:
    """The email keeps the category that it would have without the option."""
    message = mail.EmailMessage("Hello", "Hello", "shop@example.com", ["bob@example.com"])
    message.tidings = {"category": None}
    with fake_tidings() as fake:
        await send(EmailBackend, message, **mailer)
    assert [one["category"] for one in fake.sent] == [category]


@pytest.mark.usefixtures("remote")
@pytest.mark.parametrize(("given", "is_hidden"), [(None, True), (False, False)])
async def test_confidential_that_is_none(given, is_hidden):
    """Only False turns off what the mailer asks for."""
    message = mail.EmailMessage("Hello", "Hello", "shop@example.com", ["bob@example.com"])
    message.tidings = {"confidential": given}
    with fake_tidings() as fake:
        await send(EmailBackend, message, confidential=True)
    assert [bool(one.get("confidential")) for one in fake.sent] == [is_hidden]


@both_backends
@pytest.mark.parametrize("place", ["setting", "mailer", "message"])
async def test_separate_emails(remote: Remote, backend: type, place: str) -> None:
    """Several recipients in `to` see no other address. None in a later place does not undo the option."""
    remote.replies(BATCH)
    options = {"setting": {}, "mailer": {}, "message": {"separate_emails": None}}
    options[place] = {"separate_emails": True}
    message = mail.EmailMessage("Hello", "Hi", to=["a@example.com", "b@example.com"], cc=["c@example.com"])
    message.tidings = options["message"]
    with override_settings(TIDINGS_EMAIL=options["setting"]):
        await send(backend, message, **options["mailer"])
    (asked,) = remote.asked
    assert [one["to"] for one in asked.body["notifications"]] == message.recipients()
    assert len({one["request_id"] for one in asked.body["notifications"]}) == 3
    assert "@example.com" not in str(asked.body["defaults"])
    assert "separate_emails" not in str(asked.body)


async def test_separate_emails_show_the_copy_of_one_recipient(remote: Remote) -> None:
    """A message with one address in `to` keeps its `Cc`."""
    remote.replies(BATCH)
    message = mail.EmailMessage("Hello", "Hi", to=["a@example.com"], cc=["c@example.com"])
    await send(EmailBackend, message, separate_emails=True)
    assert remote.asked[0].body["defaults"]["email"]["shown_cc"] == [{"address": "c@example.com"}]


@both_backends
@pytest.mark.usefixtures("remote")
@pytest.mark.parametrize("copies", [[], ["archive@example.com"]])
async def test_erasure_waits_for_a_goodbye(backend: type, copies: list[str]) -> None:
    """As `after`, the result of sending names the notification of the first recipient."""
    with fake_tidings() as fake:
        sent = await send(backend, mail.EmailMessage("Goodbye", "Bye", to=["ada@example.com"], bcc=copies))
        tidings.erase(7, after=sent)
    assert (sent, fake.sent[0]["to"]) == (1, "ada@example.com")
    assert fake.calls[-1].body == {"external_id": "7", "after": fake.sent[0]["id"]}


@both_backends
@pytest.mark.usefixtures("remote")
@pytest.mark.parametrize("on_commit", [True, False])
async def test_erasure_in_a_transaction(backend: type, *, on_commit: bool) -> None:
    """In a view with `ATOMIC_REQUESTS`, the goodbye is sent once, before the erasure."""

    @transaction.atomic
    def delete_account() -> None:
        goodbye = mail.EmailMessage("Goodbye", "Bye", to=["ada@example.com"])
        erase = partial(tidings.erase, 7, after=backend().send_messages([goodbye]))
        if on_commit:
            transaction.on_commit(erase)
        else:
            erase()

    with fake_tidings() as fake:
        await in_django(delete_account)
    _, erasure = (one for one in fake.calls if one.method == "POST")
    assert erasure.body == {"external_id": "7", "after": fake.sent[0]["id"]}
    assert await in_django(lambda: waiting_emails().count()) == 0


async def test_erasure_cannot_pass_a_goodbye_in_the_outbox(remote: Remote) -> None:
    """If the email was not accepted after the commit, the erasure retries it, and is refused until then."""
    remote.replies(problem(401, "invalid_api_key"))
    goodbye = await send(OutboxEmailBackend, mail.EmailMessage("Goodbye", "Bye", to=["ada@example.com"]))
    erase = partial(tidings.erase, 7, after=goodbye)
    with pytest.raises(Refused, match="still in your outbox"):
        await in_django(erase)
    assert {one.path for one in remote.asked} == {"/v1/notifications"}
    with fake_tidings() as fake:
        await in_django(erase)
    assert fake.calls[-1].body == {"external_id": "7", "after": fake.sent[0]["id"]}


def test_erasure_after_an_email_of_another_backend(caplog: pytest.LogCaptureFixture) -> None:
    """With the plain count that Django's backend for tests returns, the erasure does not wait, and warns."""
    with fake_tidings() as fake:
        tidings.erase(7, after=1)
    assert fake.calls[0].body == {"external_id": "7"}
    assert "cannot wait" in caplog.text


async def test_outbox_keeps_the_time_of_a_replacing_email(remote: Remote) -> None:
    """An email with a `replace_key` says when it was written, so that it never undoes a newer one."""
    message = mail.EmailMessage("Soon", "Soon", to=["ada@example.com"])
    message.tidings = {"replace_key": "table-17"}
    remote.replies(problem(401, "unauthenticated"), ACCEPTED)
    await send(OutboxEmailBackend, message)
    await send_waiting()
    first, second = (asked.body for asked in remote.asked)
    assert (second["replace_key"], second["written_at"]) == ("table-17", first["written_at"])


async def test_relay_rows_keep_the_order_of_replacing_emails() -> None:
    """Each email with a `replace_key` has its own time, because rows only have that of their transaction."""
    message = mail.EmailMessage("Soon", "Soon", to=["ada@example.com"])
    message.tidings = {"replace_key": "table-17"}

    def send() -> list[tuple[str]]:
        with override_settings(TIDINGS_OUTBOX_TABLE="reminders"), connections["default"].cursor() as cursor:
            cursor.execute("create table reminders (request text)")
            RelayEmailBackend().send_messages([message, message])
            return cursor.execute("select request from reminders").fetchall()

    first, second = (msgspec.json.decode(text, type=NewNotification) for (text,) in await in_django(send))
    assert first.written_at < second.written_at
