"""Reading emails to a return path: delivery reports, complaints and attacks."""

from uuid import uuid4

import pytest

from support.bounce_mails import OUT_OF_OFFICE, complaint, delivery_report, failure, wrapped
from support.worded_bounces import in_words
from tidings.contracts.messages import ReceiptKind
from tidings.email.receipts.bounce_parts import MAX_PARTS
from tidings.email.receipts.bounce_reports import read_bounce
from tidings.email.return_path import Bounced, ReturnPath

ADDRESS = "ada@example.com"
EMAIL = uuid4()
HARD, SOFT = ReceiptKind.HARD_BOUNCE, ReceiptKind.SOFT_BOUNCE


def path_of(address: str = ADDRESS, **readers) -> Bounced:
    paths = ReturnPath("a secret")
    bounced = paths.read(paths.of(EMAIL, address, "bounces.example.com", **readers))
    assert bounced is not None
    return bounced


def receipts_in(mail: bytes) -> list[tuple[ReceiptKind, str | None]]:
    return [(receipt.kind, receipt.address) for receipt in read_bounce(mail, path_of())]


@pytest.mark.parametrize(
    ("status", "diagnostic", "expected"),
    [
        ("5.1.1", "smtp; 550 5.1.1 <ada@example.com>: no such user", (HARD, ADDRESS)),
        ("5.2.1", "smtp; 550 no", (SOFT, ADDRESS)),
        ("5.2.1", "smtp; 550 mailbox disabled", (SOFT, ADDRESS)),
        ("5.2.1", "smtp; 550 5.2.1 receiving mail at a rate that prevents more", (SOFT, None)),
        ("5.0.0", "smtp; 550 5.1.1 unknown", (HARD, ADDRESS)),
        ("5.0.0", "smtp; 550 go away", (SOFT, None)),
        ("5.0.0", "smtp; 550 Unrouteable address", (HARD, ADDRESS)),
        ("5.0.0", "smtp; 550-Unrouteable address 550 Sender verify failed", (SOFT, None)),
        ("5.0.0", "smtp; 550-Verification failed for <b@shop.example> 550-Unrouteable address", (SOFT, None)),
        ("5.0.0", f"smtp; 550 Recipient verification failed for {ADDRESS}: user unknown", (HARD, ADDRESS)),
        ("5.2.2", "smtp; 552 5.2.2 over quota", (SOFT, ADDRESS)),
        ("4.2.2", "smtp; 452 4.2.2 over quota", (SOFT, ADDRESS)),
        ("4.4.7", "smtp; delivery time expired", (SOFT, None)),
        ("4.1.1", "smtp; 450 4.1.1 try later", (SOFT, ADDRESS)),
        ("5.7.1", "smtp; 550 5.7.1 on a block list", (SOFT, None)),
        ("5.7.26", "smtp; 550 5.7.26 unauthenticated", (SOFT, None)),
        ("5.3.4", "smtp; 552 too large", (SOFT, None)),
        ("", "", (SOFT, None)),
    ],
)
def test_failure_is_classified_by_its_status(
    status: str, diagnostic: str, expected: tuple[ReceiptKind, str | None]
) -> None:
    """Only a mailbox that certainly does not exist is a hard bounce, and only its own errors count."""
    assert receipts_in(delivery_report(failure(ADDRESS, status=status, diagnostic=diagnostic))) == [expected]


@pytest.mark.parametrize(
    ("diagnostic", "expected"),
    [
        ("smtp; 552 5.2.2 No room left", (SOFT, ADDRESS)),
        ("smtp; 552 the mailbox is over quota", (SOFT, ADDRESS)),
        ("smtp; 550 5.7.1 Your network is on our block list", (SOFT, None)),
        ("smtp; 553 see https://www.spamhaus.org/query/ip/192.0.2.1", (SOFT, None)),
        ("smtp; 550 5.1.8 Sender address rejected: Domain not found", (SOFT, None)),
        ("smtp; 550 mailbox unavailable - invalid DNS MX or A/AAAA resource record", (SOFT, None)),
        ("smtp; 550 5.7.1 <app.example.org>: Helo command rejected: Host not found", (SOFT, None)),
        ("smtp; 550 No MX record for the domain of the sender", (SOFT, None)),
        ("smtp; 554 mail.example.org has no valid MX record", (SOFT, None)),
        ("smtp; 550 5.1.2 Domain not found", (HARD, ADDRESS)),
        ("smtp; 550 <ada@example.com>: example.com does not accept mail", (HARD, ADDRESS)),
        ("smtp; 550 5.1.7 The sender's address was invalid", (SOFT, None)),
        ("smtp; 550 5.7.27 Host does not accept mail", (SOFT, None)),
        ("smtp; 550 5.2.122 Recipient's per hour message receive limit exceeded", (SOFT, None)),
        ("smtp; 450 4.1.1 User unknown", (SOFT, ADDRESS)),
        ("smtp; 550 RCPT TO:<ada@example.com> max message size exceeded", (SOFT, None)),
        ("smtp; 550 [SUSPEND] Mailbox currently suspended", (SOFT, ADDRESS)),
        ("smtp; 550 5.5.0 Requested action not taken: mailbox unavailable", (SOFT, ADDRESS)),
        ("smtp; 550 5.4.1 Recipient address rejected: Access denied", (SOFT, ADDRESS)),
        ("smtp; 5.1.0 - Unknown address error 550-'5.7.1 Access denied'", (SOFT, None)),
        ("X-Postfix; Name service error for name=relay.example.net type=A: Host not found", (SOFT, ADDRESS)),
        ("X-Postfix; Name service error for name=example.com type=A: Host not found", (HARD, ADDRESS)),
        ("smtp; 550 spam-filter.example.com: User unknown", (HARD, ADDRESS)),
        (
            "smtp; 550 5.7.1 Recipient address rejected: User unknown in relay recipient table",
            (SOFT, ADDRESS),
        ),
        ("X-Notes; User Ada (ada@example.com) not listed in Domino Directory", (HARD, ADDRESS)),
    ],
)
def test_text_of_remote_server_counts_more_than_status(
    diagnostic: str, expected: tuple[ReceiptKind, str | None]
) -> None:
    """The reporting server derives the status, and often uses 5.1.1 for everything."""
    assert receipts_in(delivery_report(failure(ADDRESS, status="5.1.1", diagnostic=diagnostic))) == [expected]


@pytest.mark.parametrize(
    "mail",
    [
        delivery_report(failure(ADDRESS, action="failed (no such mailbox)")),
        delivery_report(failure(ADDRESS, action="FAILURE")),
        wrapped(delivery_report(failure(ADDRESS))),
        wrapped(delivery_report(failure(ADDRESS)), "message/rfc822"),
        delivery_report(failure(ADDRESS)).replace(b'boundary="4711/mx"', b'boundary="4712/mx"'),
        delivery_report(failure(ADDRESS)).replace(b'; boundary="4711/mx"', b""),
        delivery_report(failure(ADDRESS)) + b"\r\nContent-Type: message/rfc822" * 50,
        b"\r\n \r\n" + delivery_report(failure(ADDRESS)),
    ],
    ids=[
        "a comment after the action",
        "another word for failed",
        "wrapped by a gateway",
        "attached by a gateway",
        "a changed boundary",
        "no boundary",
        "a digest came back",
        "blank lines first",
    ],
)
def test_reports_with_faulty_format_are_read(mail: bytes) -> None:
    """Errors around a report do not hide it."""
    assert receipts_in(mail) == [(HARD, ADDRESS)]


def test_blocks_without_blank_line_are_separated() -> None:
    """Each recipient has a separate status, and only the email's own recipient is reported."""
    both = "\n".join([failure("boss@example.com"), failure(ADDRESS, status="5.2.2", diagnostic="smtp; full")])
    assert receipts_in(delivery_report(both)) == [(SOFT, ADDRESS)]


def test_text_explains_report_without_diagnostic_code() -> None:
    """Some servers only quote the remote server's reply in the text for people."""
    mail = delivery_report(failure(ADDRESS, status="5.0.0", diagnostic=""))
    reply = f"<{ADDRESS}>\r\n550 5.1.1 No such user".encode()
    assert receipts_in(mail.replace(b"I'm sorry", reply + b"\r\n\r\nI'm sorry")) == [(HARD, ADDRESS)]


@pytest.mark.parametrize(
    ("text", "shown"),
    [
        (f"{ADDRESS}: 550 5.1.1 No such user", f"{ADDRESS}: 550 5.1.1 No such user"),
        (f"  {ADDRESS}\r\n    Unrouteable address", f"{ADDRESS} Unrouteable address"),
        (f"  {ADDRESS}\r\n    Only local emails", f"{ADDRESS} Only local emails"),
        (f"To: {ADDRESS}\r\nSubject: Your code is 481516", ""),
    ],
)
def test_timeline_gets_the_reason_from_the_text(text: str, shown: str) -> None:
    """Without a diagnostic code, the detail has the words about the address, but none from the email."""
    mail = delivery_report(failure(ADDRESS, status="5.0.0", diagnostic=""))
    paragraphs = f"{text}\r\n\r\nbob@example.com\r\n  Mailbox full\r\n\r\nI'm sorry"
    (receipt,) = read_bounce(mail.replace(b"I'm sorry", paragraphs.encode()), path_of())
    assert receipt.detail == f"5.0.0 {shown}".strip()


@pytest.mark.parametrize(
    ("action", "expected"),
    [
        ("delivered", [(ReceiptKind.DELIVERED, ADDRESS)]),
        ("Delayed", [(ReceiptKind.DEFERRED, None)]),
        ("relayed", []),
        ("expanded", []),
        ("unheard-of", []),
    ],
)
def test_action_determines_outcome(action: str, expected: list[tuple[ReceiptKind, str | None]]) -> None:
    """An email that was forwarded to a server without reports stays `sent`."""
    assert (
        receipts_in(delivery_report(failure(ADDRESS, action=action, status="2.0.0", diagnostic="-")))
        == expected
    )


@pytest.mark.parametrize("action", ["error", "rejected", "", "undeliverable"])
@pytest.mark.parametrize(
    ("status", "diagnostic", "expected"),
    [
        ("5.1.2", "", (HARD, ADDRESS)),
        ("5.0.0", "smtp; 550 User unknown", (HARD, ADDRESS)),
        ("5.2.2", "", (SOFT, ADDRESS)),
        ("5.7.1", "smtp; 550 Message refused", (SOFT, None)),
    ],
)
def test_status_replaces_unknown_action(
    action: str, status: str, diagnostic: str, expected: tuple[ReceiptKind, str | None]
) -> None:
    """Some servers use actions that RFC 3464 does not define, or none."""
    mail = delivery_report(failure(ADDRESS, action=action, status=status, diagnostic=diagnostic))
    assert receipts_in(mail) == [expected]


def test_text_replaces_unknown_action_and_status() -> None:
    """A report without any useful field is read like a bounce for people."""
    mail = delivery_report(failure(ADDRESS, action="error", status="", diagnostic=""))
    assert receipts_in(mail.replace(b"I'm sorry", f"{ADDRESS}: User unknown\r\n\r\nSorry".encode())) == [
        (HARD, ADDRESS)
    ]


def test_forwarded_address_is_known_by_original_recipient() -> None:
    """The address to which Ada's emails are forwarded is never suppressed."""
    elsewhere = "ada@forward.example.net"
    assert receipts_in(delivery_report(failure(elsewhere, original=ADDRESS))) == [(HARD, ADDRESS)]
    assert receipts_in(delivery_report(failure(elsewhere))) == [(HARD, None)]


@pytest.mark.parametrize("written", ["jörg@example.com", r"j\x{F6}rg@example.com"])
def test_international_address_in_report(written: str) -> None:
    """A report about an internationalised address (RFC 6533) is read like any other."""
    block = failure(written).replace("rfc822;", "utf-8;")
    mail = delivery_report(block).replace(b"message/delivery-status", b"message/global-delivery-status")
    (receipt,) = read_bounce(mail, path_of("jörg@example.com"))
    assert (receipt.kind, receipt.address) == (HARD, "jörg@example.com")


def test_bounce_of_copy_is_not_reported() -> None:
    """The bounce of a copy says nothing about the notification's own recipient."""
    block = failure("boss@example.com", original="boss@example.com")
    assert receipts_in(delivery_report(block)) == []
    assert receipts_in(delivery_report(block, failure(ADDRESS, original=ADDRESS))) == [(HARD, ADDRESS)]


def test_copy_is_recognised_by_returned_email() -> None:
    """If a report leaves out the original recipient, the returned email still lists the copies."""
    mail = delivery_report(failure("boss@example.com"))
    assert (
        receipts_in(mail.replace(b"Subject: Welcome", b"Cc: The Boss <Boss@example.com>\r\nSubject: Welcome"))
        == []
    )
    assert receipts_in(mail) == [(HARD, None)]


def test_repeated_report_is_same_event() -> None:
    """If a mail server missed our reply, it sends the report again. It is recognised as repeated."""
    mail = delivery_report(failure(ADDRESS))
    (first,), (second,) = read_bounce(mail, path_of()), read_bounce(mail, path_of())
    assert first.event_id == second.event_id
    assert first.notification_id == EMAIL


@pytest.mark.parametrize(
    ("kind", "named", "expected"),
    [
        ("abuse", (ADDRESS,), [(ReceiptKind.COMPLAINT, ADDRESS)]),
        ("abuse", (), [(ReceiptKind.COMPLAINT, None)]),
        ("abuse", ("grace@example.com",), []),
        ("abuse", ("grace@example.com", ADDRESS), [(ReceiptKind.COMPLAINT, ADDRESS)]),
        ("abuse", ("redacted@example.com",), [(ReceiptKind.COMPLAINT, None)]),
        ("abuse", ("0cc175b9c0f1b6a831c399e269772661@example.com",), [(ReceiptKind.COMPLAINT, None)]),
        ("not-spam", (ADDRESS,), []),
        ("auth-failure", (ADDRESS,), []),
    ],
)
def test_complaints_are_recognised(
    kind: str, named: tuple[str, ...], expected: list[tuple[ReceiptKind, str | None]]
) -> None:
    """A feedback report (RFC 5965) only is a complaint if a person made it."""
    assert receipts_in(delivery_report(complaint(kind, *named), kind="feedback-report")) == expected


def test_redacted_complaint_is_matched_by_returned_email() -> None:
    """The reporter hides the address (RFC 6590), but returns the email with its recipient."""
    mail = delivery_report(complaint("abuse", "redacted"), kind="feedback-report")
    for to, expected in ((ADDRESS, ADDRESS), ("grace@example.com", None)):
        returned = mail.replace(b"Subject: Welcome", f"To: <{to}>\r\nSubject: Welcome".encode())
        assert receipts_in(returned) == [(ReceiptKind.COMPLAINT, expected)]


@pytest.mark.parametrize(
    ("readers", "expected"), [({"is_shared": True}, []), ({"copy": "cc[0]"}, [(None, True)])]
)
def test_redacted_complaint_of_copy_is_not_held_against_user(readers, expected):
    """The returned email names the user, whichever of its readers has complained."""
    mail = delivery_report(complaint("abuse", "redacted"), kind="feedback-report")
    returned = mail.replace(b"Subject: Welcome", f"To: <{ADDRESS}>\r\nSubject: Welcome".encode())
    path = path_of("bob@example.com" if "copy" in readers else ADDRESS, **readers)
    assert [(one.address, one.copy) for one in read_bounce(returned, path)] == expected


@pytest.mark.parametrize("copy", [None, "bcc[19]"])
def test_bounce_of_email_with_copies_counts_for_named_address(copy):
    """The return path says whether the address is that of a copy."""
    mail = delivery_report(failure(ADDRESS, status="5.1.1", diagnostic="smtp; 550 5.1.1 no such user"))
    (receipt,) = read_bounce(mail, path_of(ADDRESS, copy=copy, is_shared=not copy))
    assert (receipt.kind, receipt.address, receipt.copy, receipt.target) == (HARD, ADDRESS, bool(copy), copy)


def test_outlook_complaint_names_recipient_in_header() -> None:
    """Outlook.com does not send feedback reports, but the email with an additional header."""
    for person, expected in ((ADDRESS, [(ReceiptKind.COMPLAINT, ADDRESS)]), ("grace@example.com", [])):
        email = f"X-HmXmrOriginalRecipient: {person}\nSubject: Welcome\n\nHello".encode()
        assert (
            receipts_in(wrapped(email, "message/rfc822").replace(b"Delivery failure", b"complaint"))
            == expected
        )


@pytest.mark.parametrize(
    "mail",
    [
        OUT_OF_OFFICE,
        b"",
        b"\0" * 100,
        b"Content-Type: multipart/report\r\n\r\nno parts at all",
        b"Content-Type: message/delivery-status\r\n\r\nAction: failed\r\n",
        b"Content-Type: multipart/report; boundary=\xff\xfe\r\n\r\n--\xff\xfe\r\n",
        b"Content-Type: message/rfc822\r\n\r\n" * (MAX_PARTS + 5) + delivery_report(failure(ADDRESS)),
        b"".join(
            b"Content-Type: multipart/mixed; boundary=b%d\r\n\r\n--b%d\r\n" % (n, n) for n in range(20_000)
        ),
    ],
)
def test_other_emails_create_no_receipts(mail: bytes) -> None:
    """Automatic replies and malicious emails are read without an error, and have no effect."""
    assert receipts_in(mail) in ([], [(SOFT, None)])


def test_long_returned_email_does_not_hide_report() -> None:
    """The report comes first, and the returned email is not read to its end."""
    assert receipts_in(delivery_report(failure(ADDRESS)) + b"\r\nHello" * 50_000) == [(HARD, ADDRESS)]


def test_report_inside_returned_email_is_ignored() -> None:
    """Our own email may contain anything. Only the email to the return path itself can be a report."""
    inner = delivery_report(failure(ADDRESS)).decode()
    mail = f"Subject: Fwd\r\nContent-Type: message/rfc822\r\n\r\n{inner}".encode()
    assert receipts_in(mail) == []


def test_number_of_recipients_in_report_is_limited() -> None:
    """A report with a thousand recipients of a single email is an attack."""
    blocks = [failure(ADDRESS, diagnostic=f"smtp; {number}") for number in range(1000)]
    assert len(receipts_in(delivery_report(*blocks))) <= 20


@pytest.mark.parametrize("original", [None, "list@example.com"])
def test_recipient_is_found_among_hundreds(original: str | None) -> None:
    """The blocks of others do not count towards the limit."""
    others = [failure(f"member{number}@example.org", original=original) for number in range(600)]
    assert receipts_in(delivery_report(*others, failure(ADDRESS))) == [(HARD, ADDRESS)]


@pytest.mark.parametrize("written", [r"\x{D800}", r"\x{00dfff}", r"\x{110000}", r"\x{FFFFFF}"])
def test_damaged_address_does_not_hide_report(written: str) -> None:
    """The other field, and the blocks of other recipients, are still read."""
    assert receipts_in(delivery_report(failure(f"{written}@example.com", original=ADDRESS))) == [
        (HARD, ADDRESS)
    ]


@pytest.mark.parametrize(
    "header",
    [
        "Subject: =?utf-8?b?A?=",
        "Subject: =?punycode?q?a-99?=",
        "Content-Type: text/plain; charset=punycode-",
        "Content-Type: text/plain; charset=Raw-Unicode-Escape",
        "Content-Type: text/plain; charset=undefined",
        "Content-Type: text/plain; charset=a\0b",
        "Content-Type: text/plain; charset*=a; charset*0=b",
        "Content-Type: multipart/mixed; boundary*=undefined''a",
        "Content-Type: text/plain; charset=utf-7",
    ],
)
def test_damaged_header_does_not_hide_bounce(header: str) -> None:
    """The text is read as UTF-8 if its charset is not one, and the detail can be stored."""
    mail = f"From: postmaster@example.com\n{header}\n\nNot delivered to {ADDRESS}: 550 User unknown +2D0-"
    (receipt,) = read_bounce(mail.encode(), path_of())
    assert (receipt.kind, receipt.address) == (HARD, ADDRESS)
    assert receipt.detail in {"550 User unknown +2D0-", "550 User unknown \ufffd"}


@pytest.mark.parametrize(
    "stage",
    [
        "(in reply to end of DATA command)",
        "(in reply to DATA command)",
        "SMTP error from remote mail server after end of data",
        "SMTP error from remote server after DATA command",
        "192.0.2.1 failed after I sent the message",
        "192.0.2.1 failed on DATA command",
        "(state 18)",
        ">>> DATA",
    ],
)
@pytest.mark.parametrize(
    ("reply", "expected"),
    [
        ("550 Unknown user", (SOFT, ADDRESS)),
        ("550 Invalid address", (SOFT, None)),
        ("550 5.1.1 Unknown user", (HARD, ADDRESS)),
    ],
)
def test_rejection_of_accepted_recipient(
    stage: str, reply: str, expected: tuple[ReceiptKind, str | None]
) -> None:
    """After DATA, words alone do not prove that a mailbox is gone, whichever status the report invents."""
    mail = delivery_report(failure(ADDRESS, status="5.1.1", diagnostic=f"smtp; {reply}"))
    assert receipts_in(mail.replace(b"I'm sorry", f"<{ADDRESS}>: {stage}\r\n".encode())) == [expected]
    assert receipts_in(in_words(f"<{ADDRESS}>: {stage}\n\n{reply}")) == [expected]
