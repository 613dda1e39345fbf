"""The Django backends repeat rules of the API and the SMTP intake. These tests compare them."""

from base64 import b64decode
from uuid import uuid4

import email_validator
import msgspec
import pytest
from django.core.mail import EmailMessage
from django.db import connection, transaction

from clients.django_site import set_up_site
from tidings.contracts import email as limits
from tidings.intake.mime.addresses import mailboxes
from tidings.intake.mime.parts import UnreadableEmail
from tidings.intake.requests import read_email
from tidings.kit.mail import headers as rules
from tidings.kit.mail.addresses import SANDBOX_DOMAIN
from tidings_client import Refused
from tidings_client.django import EmailBackend, OutboxEmailBackend, RelayEmailBackend
from tidings_client.testing import fake_tidings

ADA = "ada@example.com"
NAMES = [
    *sorted((rules._STRUCTURED | rules._FOR_PEOPLE) - rules.UNSUBSCRIBE_HEADERS),
    *(f"{start}a" for start in rules._RESERVED if start != "x-tidings"),
    *("Content-Language", "Disposition-Notification-To", "Errors-To", "X-Order", "X-a.b", f"X-{'a' * 75}"),
]
VALUES = ["a", "", "ä", "a\tb", "a" * rules.MAX_WORD_CHARS, "a" * (rules.MAX_WORD_CHARS + 1), "<a@b> " * 400]
ADDRESSES = [
    *(f"a@b.{name}" for name in email_validator.SPECIAL_USE_DOMAIN_NAMES),
    *("root", "a@localhost", "a@db1", "a@10.0.0.1", "a@[10.0.0.1]", "a..b@x.org", "a@x_y.org", "a@-x.org"),
    *(
        f"a@{SANDBOX_DOMAIN}",
        "o'a+b@x.org",
        "jörg@x.org",
        "a@bücher.example",
        "a@x.рф",
        "a@例え。jp",
        "A@X.ORG",
    ),
]


@pytest.fixture(autouse=True)
def _site():
    set_up_site()


def through_django(message, **options):
    with fake_tidings() as fake:
        assert EmailBackend(**options).send_messages([message]) == 1
    return fake.sent[0]


def through_smtp(headers):
    raw = "".join(f"{name}: {value}\r\n" for name, value in headers.items()) + "\r\nHi"
    return msgspec.to_builtins(read_email(raw.encode()).batch([ADA], None).defaults)


def with_headers(headers):
    return EmailMessage("Hi", "Hi", to=[ADA], headers=headers)


@pytest.mark.parametrize("value", VALUES, ids=lambda value: f"{value[:3]!r}-{len(value)}")
def test_same_headers_are_kept(value):
    """A header that the API would reject is repaired or left out."""
    for names in (NAMES[:30], NAMES[30:], ["X-Twice", "x-twice", "Priority", "priority"]):
        headers = dict.fromkeys(names, value)
        sent = through_django(with_headers(headers))["email"]["headers"]
        assert sent == through_smtp(headers)["email"]["headers"]


@pytest.mark.parametrize("value", ["Café <cafe.example.com>", '"Café, Bar" <c.example.com>', "<c@d> (Jörg) "])
def test_name_with_accent_in_header_for_programs(value):
    """The name becomes an encoded word, so the header is kept."""
    headers = {"List-Id": value}
    sent = through_django(with_headers(headers))["email"]["headers"]
    assert sent == through_smtp(headers)["email"]["headers"]
    assert "=?utf-8?" in sent["List-Id"]


@pytest.mark.parametrize(
    ("headers", "lost"),
    [
        ({f"X-{n}": "a" for n in range(rules.MAX_HEADERS + 1)}, [f"X-{rules.MAX_HEADERS}"]),
        ({"X-Long": "a " * rules.MAX_VALUE_CHARS, "Priority": "höchste"}, ["X-Long", "Priority"]),
        ({"X-Spam-Score": "1", "Errors-To": ADA, "X-Empty": "", "X-Order": "1"}, []),
    ],
)
def test_headers_that_are_left_out_are_logged(headers, lost, caplog):
    """Headers that no caller may set cause no warning."""
    through_django(with_headers(headers))
    assert [name for record in caplog.records for name in record.args[0]] == lost


def test_accepted_request_stays_unchanged():
    """A repeat of an earlier message has its fingerprint."""
    headers = {"References": " <a@b>  <c@d>"} | {f"X-{n}": " a " for n in range(rules.MAX_HEADERS - 1)}
    message = EmailMessage(
        "a\tb", "Hi", to=[ADA], headers=headers | {"X-Too-Many": "a"}, reply_to=["A@X.ORG"]
    )
    message.attach(" a.txt", "a")
    sent = through_django(message)
    assert (sent["email"]["headers"], sent["email"]["reply_to"]) == (headers, "A@X.ORG")
    assert (sent["content"]["email"]["subject"], sent["email"]["attachments"][0]["filename"]) == (
        "a\tb",
        " a.txt",
    )


@pytest.mark.parametrize("header", ["Reply-To", "From"])
def test_same_addresses_get_replies(header):
    """Other addresses do not stop the email."""
    for address in ADDRESSES:
        sent = through_django(with_headers({header: address}))["email"]
        assert ("reply_to" in sent) == next(mailboxes(address)).public, address
        if header == "Reply-To":
            assert sent["headers"] == through_smtp({header: address})["email"]["headers"]


@pytest.mark.parametrize("subject", ["x" * limits.MAX_SUBJECT_CHARS, "x " * 1_200, "a\0b", "\x01"], ids=len)
def test_same_subject(subject):
    """A long subject is shortened, and attached whole."""
    sent, wanted = through_django(EmailMessage(subject, "Hi", to=[ADA])), through_smtp({"Subject": subject})
    assert sent["content"]["email"]["subject"] == wanted["content"]["email"]["subject"]
    ours, theirs = (
        [(file["filename"], b64decode(file["content"])) for file in one["email"]["attachments"]]
        for one in (sent, wanted)
    )
    assert ours == theirs


def test_headers_that_are_none():
    """They count as missing, so two such emails share no key."""
    names = ("Idempotency-Key", "X-Tidings-Category", "X-Order", "From", "To", "Reply-To")
    first, second, plain = (
        through_django(EmailMessage("Hi", "Hi", to=[ADA], reply_to=[ADA], headers=dict.fromkeys(one)))
        for one in (names, names, ())
    )
    assert len({one.pop("request_id") for one in (first, second, plain)}) == 3
    assert first | {"id": None} == plain | {"id": None}


def test_headers_for_tidings():
    """They override the options, except that a confidential email stays confidential."""
    headers = {"x-tidings-category": "news", "X-Tidings-Priority": "Bulk", "X-Tidings-Confidential": "True"}
    sent, wanted = through_django(with_headers(headers), category="other"), through_smtp(headers)
    assert all(sent[name] == wanted[name] for name in ("category", "priority", "confidential"))
    assert through_django(with_headers({"X-Tidings-Confidential": "false"}), confidential=True)[
        "confidential"
    ]


@pytest.mark.parametrize("key", [{}, {"Idempotency-Key": "order-17"}])
def test_readable_email(key):
    """`X-Tidings-Confidential: false` reaches the gateway, with and without a key."""
    headers = {"X-Tidings-Confidential": "false", "X-Tidings-Category": "security"} | key
    assert through_django(with_headers(headers))["confidential"] is False
    assert through_smtp(headers)["confidential"] is False


@pytest.mark.parametrize("backend", [EmailBackend, OutboxEmailBackend, RelayEmailBackend])
def test_invalid_headers_for_tidings(backend):
    """Every backend rejects the email immediately."""
    for name in ("Category", "Priority", "Confidential", "Confidental"):
        headers = {f"X-Tidings-{name}": "Yes please"}
        with pytest.raises(UnreadableEmail):
            through_smtp(headers)
        with pytest.raises(Refused, match=name):
            backend().send_messages([with_headers(headers)])
        assert backend(fail_silently=True).send_messages([with_headers(headers)]) == 0


@pytest.fixture
def relay_table(_site):
    """The table of the relay, in a transaction that is rolled back."""
    with transaction.atomic(), connection.cursor() as cursor:
        cursor.execute("drop table if exists tidings_outbox")
        cursor.execute("create table tidings_outbox (request text)")
        yield cursor
        transaction.set_rollback(True)
    connection.close()


@pytest.mark.expensive
@pytest.mark.usefixtures("relay_table")
@pytest.mark.parametrize("backend", [OutboxEmailBackend, RelayEmailBackend])
@pytest.mark.parametrize(("over", "count"), [(0, 1), (1, 0)])
def test_outbox_counts_only_emails_that_can_arrive(backend, over, count):
    """The limits are those of the API."""
    for fields in (
        {"to": ["root@localhost", "nobody" if over else ADA]},
        {"to": ["7" if over else str(uuid4())]},
        {"body": "a" * (limits.MAX_TEXT_CHARS + over)},
        {"attachments": [("a.txt", "a")] * (limits.MAX_FILES + over)},
        {"attachments": [("a.pdf", bytes(limits.MAX_FILE_BYTES + over))]},
        {"reply_to": [ADA] * (limits.MAX_REPLY_TO + over)},
    ):
        assert backend().send_messages([EmailMessage(**{"to": [ADA]} | fields)]) == count


def test_idempotency_key_in_the_relay(relay_table):
    """Each recipient has a `dedupe_key` of their own, whoever else gets the email."""
    for to in ([ADA], ["bob@example.com", ADA]):
        message = EmailMessage("Hi", "Hi", to=to, headers={"Idempotency-Key": "order-17"})
        assert RelayEmailBackend().send_messages([message]) == 1
    rows = relay_table.execute("select request from tidings_outbox").fetchall()
    ada, bob, again = requests = [msgspec.json.decode(text) for (text,) in rows]
    assert ada["dedupe_key"] == again["dedupe_key"] != bob["dedupe_key"]
    assert not any({"request_id", "metadata"} & set(one) for one in requests)


def test_other_email_with_a_used_key_in_the_relay(relay_table):
    """An email with other content is not deduplicated."""
    files = ({"attachments": [("a.txt", text)]} for text in "ab")
    for fields in ({}, {"subject": "Other"}, {"body": "Other"}, *files):
        common = {"subject": "Hi", "body": "Hi", "to": [ADA], "headers": {"Idempotency-Key": "order-17"}}
        assert RelayEmailBackend().send_messages([EmailMessage(**common | fields)]) == 1
    rows = relay_table.execute("select request from tidings_outbox").fetchall()
    assert len({msgspec.json.decode(text)["dedupe_key"] for (text,) in rows}) == 5


def comment(**headers):
    """A message with a name in From, a link to unsubscribe, an id and an attached email."""
    own = {"List-Unsubscribe": "<https://shop.example/u>", "Message-ID": "<comment-2@shop.example>"}
    message = EmailMessage("Hi", "Hi", "Bo <site@shop.example>", [ADA], headers=own | headers)
    message.attach("first.eml", EmailMessage("First", "Hi", to=[ADA]), "message/rfc822")
    return message


def kept_in(request):
    options = request["email"]
    return options.get("from_name"), sorted(options["headers"]), options["attachments"][0]["content_type"]


KEPT = ("Bo", ["List-Unsubscribe", "References"], "message/rfc822")


@pytest.mark.parametrize("options", [{}, {"keep_headers": True}, {"keep_headers": False}])
def test_headers_are_kept(options):
    """The name in From, the link to unsubscribe and the thread stay, whatever `keep_headers` says."""
    assert kept_in(through_django(comment(), **options)) == KEPT


def test_relay_keeps_headers(relay_table):
    """The row has them too, and not the ignored option."""
    RelayEmailBackend(keep_headers=True).send_messages([comment()])
    request = msgspec.json.decode(relay_table.execute("select request from tidings_outbox").fetchone()[0])
    assert kept_in(request) == KEPT
    assert "keep_headers" not in request


def test_message_with_a_key_can_change_its_id():
    """Its `Message-ID` is not kept, so a retry with another one is the same request."""
    for key in ("request_id", "replace_key"):
        assert "References" not in through_django(comment(), **{key: "1"})["email"]["headers"]
    assert "References" not in through_django(comment(**{"Idempotency-Key": "1"}))["email"]["headers"]


def test_kept_headers_replace_no_options():
    """The name and the thread in the option `email` stay."""
    given = {"from_name": "Cy", "headers": {"references": "<thread@x>"}}
    options = through_django(comment(), email=given)["email"]
    assert options["headers"]["references"] == "<thread@x> <comment-2@shop.example>"
    assert (options["from_name"], options.get("from_name_for")) == ("Cy", None)


@pytest.mark.parametrize(
    ("subject", "fills"),
    [("{{ unsubscribe_url }}", False), ("%7B%7BUnsubscribe%5FURL%7D%7D", False), ("Unsubscribe", None)],
)
def test_tags_are_sent_as_they_are(subject, fills):
    """An email may quote a tag, which the gateway would refuse without a choice."""
    django = through_django(EmailMessage(subject, "Hi", to=[ADA]))["content"]
    smtp = through_smtp({"Subject": subject})["content"]
    assert django.get("fill_unsubscribe_url") is smtp.get("fill_unsubscribe_url") is fills


def test_django_can_ask_for_the_link():
    """The option `content` decides about the tag."""
    message = EmailMessage("Hi", "{{ unsubscribe_url }}", to=[ADA])
    sent = through_django(message, content={"fill_unsubscribe_url": True})
    assert sent["content"]["fill_unsubscribe_url"] is True
