"""Emails to a return path, read without the net that hides bugs from the mailbox."""

from uuid import UUID

import msgspec
from hypothesis import given
from hypothesis import strategies as st

from support import worded_bounces
from support.bounce_mails import complaint, delivery_report, failure, wrapped
from support.damaged_emails import damaged
from support.documented_refusals import GOOGLE, MICROSOFT
from support.worded_bounces import PERSON
from tidings.contracts.messages import Receipt, ReceiptKind
from tidings.email.receipts.bounce_reports import receipts_in
from tidings.email.return_path import ReturnPath

EMAIL = UUID(int=1)
PATHS = ReturnPath("a secret")
BOUNCED = PATHS.read(PATHS.of(EMAIL, PERSON, "bounces.example.com"))

ADDRESSES = st.sampled_from(
    [PERSON, PERSON.upper(), "boss@example.com", r"j\x{F6}rg@bücher.example", "", "@"]
)
REPLIES = st.sampled_from([*GOOGLE, *MICROSOFT]) | st.text(max_size=30)
BLOCKS = st.builds(
    failure,
    ADDRESSES,
    status=st.sampled_from(["5.1.1", "5.0.0", "4.2.2", "2.0.0", "5.7.1", ""]),
    action=st.sampled_from(["failed", "failed", "delayed", "delivered", "relayed", "error", ""]),
    original=st.none() | ADDRESSES,
    diagnostic=REPLIES,
)
REPORTS = st.lists(BLOCKS, max_size=4).map(lambda blocks: delivery_report(*blocks))
MAILS = st.one_of(
    REPORTS,
    st.builds(wrapped, REPORTS, st.sampled_from(["", "message/rfc822"])),
    ADDRESSES.map(lambda named: delivery_report(complaint("abuse", named), kind="feedback-report")),
    st.sampled_from(
        [
            mail.replace(b"\n", b"\r\n")
            for samples in (worded_bounces.HARD, worded_bounces.AILING, worded_bounces.DELAYED)
            for mail in samples.values()
        ]
    ),
)


@given(damaged(MAILS) | st.binary(max_size=2_000))
def test_any_email_gives_receipts_about_its_own_address(mail):
    """Reading never raises, and each receipt can be queued and stored."""
    for receipt in receipts_in(mail, BOUNCED):
        assert receipt.notification_id == EMAIL
        assert receipt.address is None or BOUNCED.fits(receipt.address)
        assert "\0" not in (receipt.detail or "")
        assert msgspec.json.decode(msgspec.json.encode(receipt), type=Receipt) == receipt


WORDS = st.lists(
    st.sampled_from(
        [
            "Invalid",
            "unknown",
            "no such",
            "user",
            "address",
            "name",
            "mailbox",
            "rejected:",
            "full",
            "disabled",
        ]
    ),
    max_size=6,
).map(" ".join)


@given(WORDS, st.sampled_from(["3.0", "3.5", "5.0", "5.2", "6.0", "6.7", "7.0", "7.1"]), st.booleans())
def test_words_alone_never_make_a_hard_bounce(words, code, after_body):
    """Either the code is about something else, or the server had accepted the recipient."""
    reply = f"550 {words} (in reply to end of DATA command)" if after_body else f"550 5.{code} {words}"
    mail = delivery_report(failure(PERSON, status="5.1.1", diagnostic=reply))
    mail = mail.replace(b"I'm sorry", f"<{PERSON}>: {reply}\r\n\r\n".encode())
    (receipt,) = receipts_in(mail, BOUNCED)
    assert receipt.kind is ReceiptKind.SOFT_BOUNCE
    assert receipt.address is None or after_body or not code.startswith("6")
