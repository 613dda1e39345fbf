"""Additions by callers: reply addresses, copies, headers, and the link for unsubscribing."""

from dataclasses import replace
from datetime import timedelta
from email.header import decode_header, make_header
from email.utils import parsedate_to_datetime

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from support.letters import letter_parcel, parsed, written
from support.senders import email_sender
from tidings.contracts.email import EmailParts
from tidings.email.mime.builder import addresses
from tidings.email.senders.domains import SendingDomain
from tidings.email.senders.sender import EmailSenders
from tidings.kit.ids import now
from tidings.kit.mail.addresses import NamedAddress, ascii_address, ascii_domain
from tidings.kit.mail.headers import CONTROLS, allowed_header, check_headers

URL = "https://notify.example.com/u/" + "t" * 200

WRITTEN_BY_US = (
    *("From", "sender", "To", "Cc", "Bcc", "Subject", "Date", "Message-ID", "Reply-To", "MIME-Version"),
    *("Content-Type", "Content-Disposition", "X-Tidings-Id"),
)
WRITTEN_BY_SERVERS = ("Return-Path", "Received", "DKIM-Signature", "ARC-Seal", "Resent-To", "X-Spam-Status")
ACTED_ON = (
    *("X-SMTPAPI", "X-SG-EID", "X-SES-CONFIGURATION-SET", "X-PM-Tag", "X-Mailgun-Tag", "X-MC-BccAddress"),
    "Disposition-Notification-To",
)
NO_NAMES = ("", "X-", "X-A:B", "X-A\r\nBcc", "X A", "X-Ä", "X-\u212a", "X-a\n", "References\n")

values = st.text(
    st.characters(codec="utf-8", exclude_categories=["C", "Zl", "Zp", "Zs"]) | st.just(" "),
    min_size=1,
    max_size=500,
).filter(str.strip)


def test_reply_to_and_copies() -> None:
    """Reply-To and Cc are headers. Bcc addresses are only in the envelope."""
    parts = EmailParts(
        reply_to="help@bücher.example",
        cc=[f"copy{number}@example.com" for number in range(30)],
        bcc=["secret@example.com", "ada@example.com"],
    )
    outbound = letter_parcel(parts=parts)
    raw = written(outbound)
    email = parsed(raw)
    assert email["Reply-To"] == "help@xn--bcher-kva.example"
    assert [copied.addr_spec for copied in email["Cc"].addresses] == parts.cc
    assert b"secret" not in raw
    assert addresses(outbound) == ["ada@example.com", *parts.cc, "secret@example.com"]


def test_one_click_unsubscribe_headers() -> None:
    """With a link, there are both headers of RFC 8058, and without one, neither."""
    email = parsed(written(letter_parcel(unsubscribe_url=URL)))
    assert email["List-Unsubscribe"] == f"<{URL}>"
    assert email["List-Unsubscribe-Post"] == "List-Unsubscribe=One-Click"
    without = parsed(written(letter_parcel()))
    assert (without["List-Unsubscribe"], without["List-Unsubscribe-Post"]) == (None, None)


@pytest.mark.parametrize(
    ("name", "domain", "shown"),
    [
        ("Shop", "shop.example", "Shop <news.shop.example>"),
        ("", "shop.example", "<news.shop.example>"),
        ('Bücher, "neu"', "shop.example", 'Bücher, "neu" <news.shop.example>'),
        ("東京の小さなお店からのお知らせと特別なご案内", "例え.example", None),
    ],
)
def test_list_id_of_categories_that_can_be_turned_off(name: str, domain: str, shown: str | None) -> None:
    """It names the sender, and the category in the sender's domain (RFC 2919)."""
    sender = EmailSenders(
        NamedAddress(name, f"hello@{ascii_domain(domain)}"),
        {ascii_domain(domain): SendingDomain(ascii_domain(domain))},
    ).default
    email = parsed(written(letter_parcel(unsubscribe_url=URL, sender=sender)))
    read = "".join(str(make_header(decode_header(email["List-Id"]))).split("\r\n"))
    assert read == (shown or f"{name} <news.xn--r8jz45g.example>")
    assert parsed(written(letter_parcel(sender=sender)))["List-Id"] is None
    own = EmailParts(headers={"List-Id": "<own.example>"})
    assert parsed(written(letter_parcel(unsubscribe_url=URL, parts=own)))["List-Id"] == "<own.example>"


def test_sender_has_an_address_for_replies() -> None:
    """Replies go to the address in the request, or else to the sender's address for replies."""
    sender = replace(email_sender(), reply_to="help@shop.example")
    assert parsed(written(letter_parcel(sender=sender)))["Reply-To"] == "help@shop.example"
    parts = EmailParts(reply_to="ada@example.com")
    assert parsed(written(letter_parcel(sender=sender, parts=parts)))["Reply-To"] == "ada@example.com"


@pytest.mark.parametrize("url", [URL + ">\r\nBcc: e@example.com", "https://x/a b", "https://bücher.example"])
def test_invalid_unsubscribe_link_is_rejected(url: str) -> None:
    """A link with characters that are impossible in a URL is rejected."""
    with pytest.raises(ValueError, match="unsubscribe"):
        written(letter_parcel(unsubscribe_url=url))


def test_date_is_time_of_acceptance() -> None:
    """On every attempt, Date is the time when the notification was accepted, to the second."""
    outbound = letter_parcel()
    accepted = outbound.message.accepted_at.replace(microsecond=0)
    assert parsedate_to_datetime(parsed(written(outbound))["Date"]) == accepted


def test_date_of_scheduled_email() -> None:
    """The Date of a scheduled email is the time for which it was scheduled."""
    due = now().replace(microsecond=0) + timedelta(days=30)
    outbound = letter_parcel()
    later = replace(outbound, message=msgspec.structs.replace(outbound.message, due_at=due))
    assert parsedate_to_datetime(parsed(written(later))["Date"]) == due


def test_email_is_marked_as_automatic() -> None:
    """Emails are marked as generated (RFC 3834), which prevents out-of-office replies."""
    assert parsed(written(letter_parcel()))["Auto-Submitted"] == "auto-generated"
    parts = EmailParts(headers={"auto-submitted": "auto-notified"})
    assert parsed(written(letter_parcel(parts=parts))).get_all("Auto-Submitted") == ["auto-notified"]


@given(value=values)
def test_custom_headers_are_read_back(value: str) -> None:
    """A custom header in any script is unchanged, except for repeated white space."""
    raw = written(letter_parcel(parts=EmailParts(headers={"X-Order": value})))
    assert str(parsed(raw)["X-Order"]).split() == value.split()
    assert raw.isascii()
    assert max(len(line) for line in raw.split(b"\r\n")) <= 998


def test_headers_for_programs_are_not_encoded() -> None:
    """Long ids are folded at spaces and never encoded, so that threads stay together."""
    references = " ".join(f"<{'m' * 60}{number}@example.com>" for number in range(10))
    raw = written(letter_parcel(parts=EmailParts(headers={"References": references})))
    assert " ".join(str(parsed(raw)["References"]).split()) == references
    assert b"=?utf-8?" not in raw


@pytest.mark.parametrize(
    "name", ["X-Order-Id", "x-a", "References", "in-reply-to", "List-ID", "Precedence", "Feedback-ID"]
)
def test_permitted_headers(name: str) -> None:
    """Callers can set their own headers, and those for threads, labels and priorities."""
    assert allowed_header(name)
    assert check_headers({name: "value"}) == {}


@pytest.mark.parametrize("name", [*WRITTEN_BY_US, *WRITTEN_BY_SERVERS, *ACTED_ON, *NO_NAMES], ids=repr)
def test_forbidden_headers(name: str) -> None:
    """Headers that we, servers or relays use are rejected, here and by the builder."""
    assert not allowed_header(name)
    assert list(check_headers({name: "value"})) == [name]
    with pytest.raises(ValueError, match="cannot be set"):
        written(letter_parcel(parts=EmailParts(headers={name: "value"})))


@pytest.mark.parametrize(
    ("headers", "words"),
    [
        ({"X-A": "x\r\nBcc: eve@example.com"}, "one line"),
        ({"X-A": "x\nBcc: e@e"}, "one line"),
        ({"X-A": "x\u2028y"}, "one line"),
        ({"X-A": "x\x00"}, "one line"),
        ({"X-A": " "}, "1 to 2000"),
        ({"X-A": "x " * 1_001}, "1 to 2000"),
        ({"X-A": "x" * 901}, "900"),
        ({"References": "ä"}, "ASCII"),
        ({"X-A": "x", "x-a": "y"}, "twice"),
        ({f"X-{number}": "x" for number in range(51)}, "50"),
    ],
)
def test_invalid_header_values(headers: dict[str, str], words: str) -> None:
    """An invalid header value is rejected before the notification is accepted."""
    faults = check_headers(headers)
    assert len(faults) == 1
    assert words in next(iter(faults.values()))


@pytest.mark.parametrize(
    ("address", "expected"),
    [
        ("ada@example.com", "ada@example.com"),
        ("ada@bücher.example", "ada@xn--bcher-kva.example"),
        ("ada@xn--bcher-kva.example", "ada@xn--bcher-kva.example"),
        ("ada@straße.example", "ada@xn--strae-oqa.example"),
        ("ädä@bücher.example", "ädä@xn--bcher-kva.example"),
        ('"a, b"@example.com', '"a, b"@example.com'),
        ("ada@[192.0.2.1]", "ada@[192.0.2.1]"),
        ("ada@localhost", "ada@localhost"),
    ],
)
def test_international_domain_in_header(address: str, expected: str) -> None:
    """An internationalised domain is in ASCII (RFC 5891), and the local part is unchanged."""
    assert ascii_address(address) == expected


@pytest.mark.parametrize(
    "address",
    [
        "",
        "ada",
        "@example.com",
        "ada@",
        "a b@example.com",
        "ada@exam ple.com",
        "ada@.com",
        "a@b@c.com",
        "a@x, eve@example.com",
        "ada@example.com>",
        "<a@example.com>",
        '"a"b"@example.com',
        "ada\r\n@example.com",
        "ada@example.com\n",
        "ada@example.com\r\nBcc: e@e.com",
        '"a\r\nb"@example.com',
        "ada\u2028@example.com",
        "ada@ex\u00adample\u2028.com",
        "ada@" + "x" * 250 + ".com",
        "ä" * 130 + "@example.com",
    ],
    ids=repr,
)
def test_invalid_addresses_are_rejected(address: str) -> None:
    """Text that could end an address or a header is rejected in every address."""
    with pytest.raises(UnicodeError):
        ascii_address(address)
    with pytest.raises(UnicodeError):
        written(letter_parcel(to=address))
    with pytest.raises(UnicodeError):
        written(letter_parcel(parts=EmailParts(cc=[address])))
    with pytest.raises(UnicodeError):
        addresses(letter_parcel(parts=EmailParts(bcc=[address])))


@given(address=st.from_regex(rf"[a-z]{{0,3}}[{CONTROLS}]{{1,3}}[a-z]{{0,3}}@example\.com"))
def test_control_characters_in_addresses_are_rejected(address: str) -> None:
    """No address may contain a control character."""
    with pytest.raises(UnicodeError):
        ascii_address(address)


@pytest.mark.parametrize(
    ("parts", "name"),
    [
        (EmailParts(from_name="Bo", from_name_for="HELLO@shop.example"), "Bo"),
        (EmailParts(from_name="Bo", from_name_for="bo@example.com"), "Shop"),
        (EmailParts(from_name="Bo", from_name_for="bo@SHOP.example"), "Bo"),
        (EmailParts(from_name="Bo", from_name_for="bo@myshop.example"), "Shop"),
        (EmailParts(from_name="Bo", from_name_for="bo@shop.example", key_senders=["shop"]), "Bo via Shop"),
        (EmailParts(from_name="Bo", from_name_for="bo@shop.example", sender="shop"), "Shop"),
        (EmailParts(from_name="Bo", from_name_for="hello@shop.example", sender="shop"), "Bo"),
        (EmailParts(from_name=" \n"), "Shop"),
        (EmailParts(from_name="Shop", key_senders=["shop"]), "Shop"),
        (EmailParts(from_name="Bo via Shop", key_senders=["shop"]), "Bo via Shop"),
        (EmailParts(from_name="Bank" + " " * 200 + ".", key_senders=["shop"]), "Bank . via Shop"),
        (EmailParts(from_name="Bank" + "\u2800" * 90, key_senders=["shop"]), "Bank via Shop"),
        (EmailParts(from_name="Bank" + "\u3164\u200b " * 90 + ".", key_senders=["shop"]), "Bank . via Shop"),
        (EmailParts(from_name="_" * 90, key_senders=["shop"]), "_" * 37 + "... via Shop"),
        (EmailParts(from_name="_" * 60), "_" * 60),
    ],
)
def test_name_in_from(parts: EmailParts, name: str) -> None:
    """The name may depend on the sender's address. With a limited key, the sender's name is there once."""
    sender = replace(email_sender(), shown=NamedAddress("Shop", "hello@shop.example"))
    [shown] = parsed(written(letter_parcel(sender=sender, parts=parts)))["From"].addresses
    assert shown.display_name == name
