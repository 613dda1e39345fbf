"""Bounces that are written for people, from many servers."""

from uuid import uuid4

import pytest

from support import worded_bounces
from support.worded_bounces import PERSON, in_words
from tidings.contracts.messages import ReceiptKind
from tidings.email.receipts.bounce_reports import read_bounce
from tidings.email.return_path import ReturnPath

PATHS = ReturnPath("a secret")


def receipts_in(mail: bytes) -> list[tuple[ReceiptKind, str | None]]:
    bounced = PATHS.read(PATHS.of(uuid4(), PERSON, "bounces.example.com"))
    assert bounced is not None
    return [(receipt.kind, receipt.address) for receipt in read_bounce(mail, bounced)]


@pytest.mark.parametrize(
    ("mail", "expected"),
    [
        pytest.param(mail, expected, id=f"{expected[0]}: {name}")
        for samples, expected in (
            (worded_bounces.HARD, (ReceiptKind.HARD_BOUNCE, PERSON)),
            (worded_bounces.AILING, (ReceiptKind.SOFT_BOUNCE, PERSON)),
            (worded_bounces.BLAMELESS, (ReceiptKind.SOFT_BOUNCE, None)),
            (worded_bounces.DELAYED, (ReceiptKind.DEFERRED, None)),
        )
        for name, mail in samples.items()
    ],
)
def test_bounce_text_is_classified(mail: bytes, expected: tuple[ReceiptKind, str | None]) -> None:
    """The server's own text decides, not the text of the returned email."""
    assert receipts_in(mail) == [expected]
    assert receipts_in(mail.replace(b"\r\n", b"\n").replace(b"\n", b"\r")) == [expected]


@pytest.mark.parametrize("mail", worded_bounces.NO_BOUNCES.values(), ids=worded_bounces.NO_BOUNCES)
def test_texts_by_people_are_not_bounces(mail: bytes) -> None:
    """Replies and out-of-office messages are not bounces."""
    assert receipts_in(mail) == []


def test_timeline_quotes_remote_server() -> None:
    """The detail contains the remote server's reply on one line, without the standard text around it."""
    bounced = PATHS.read(PATHS.of(uuid4(), PERSON, "bounces.example.com"))
    assert bounced is not None
    (receipt,) = read_bounce(in_words(f"Sorry!\n<{PERSON}>:\nIt said: 550 5.1.1 No\nsuch user"), bounced)
    assert receipt.detail == "550 5.1.1 No such user"


def test_text_about_each_recipient_is_separated() -> None:
    """Text about a copy, before or after that about the user, does not count against the user."""
    full, gone = "550 5.2.2 Mailbox full", "550 5.1.1 User unknown"
    for mine, others, expected in (
        (full, gone, ReceiptKind.SOFT_BOUNCE),
        (gone, full, ReceiptKind.HARD_BOUNCE),
    ):
        blocks = [
            f"<boss@example.com>:\n{others}\n",
            f"<{PERSON}>:\n{mine}\n",
            f"<cfo@example.com>:\n{others}\n",
        ]
        assert receipts_in(in_words("\n".join(blocks))) == [(expected, PERSON)]


def test_text_about_copy_is_ignored() -> None:
    """The returned email shows which recipients were copies."""
    mail = in_words("boss@example.com\n  550 5.1.1 User unknown\n", X_Failed_Recipients="boss@example.com")
    assert receipts_in(mail) == [(ReceiptKind.HARD_BOUNCE, None)]
    assert receipts_in(mail.replace(b"\nTo: ada", b"\nCc: boss@example.com\nTo: ada")) == []


def test_html_only_bounce_is_read() -> None:
    """Some gateways only write HTML. Its styles and comments are ignored."""
    page = f"<style>.spam {{}}</style><p>Not delivered:</p>\n<b>{PERSON}</b><br>\n550 5.1.1 User&nbsp;unknown"
    mail = f"From: postmaster@example.com\nContent-Type: text/html\n\n{page}".encode()
    assert receipts_in(mail) == [(ReceiptKind.HARD_BOUNCE, PERSON)]
