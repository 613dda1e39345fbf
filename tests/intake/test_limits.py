"""Emails that are too large."""

import smtplib
import tracemalloc

import pytest

from intake.conftest import Intake, new_email
from tidings.intake.requests import read_email


@pytest.mark.expensive
@pytest.mark.parametrize(
    ("files", "size", "text", "words"),
    [
        (21, 1, 1, b"up to 20 attachments"),
        (1, 10 * 1024 * 1024 + 1, 1, b"10 MiB"),
        (0, 0, 500_001, b"500,000"),
    ],
)
async def test_limits_of_size(intake: Intake, files: int, size: int, text: int, words: bytes) -> None:
    """The reply is 552, and names the limit."""
    email = new_email()
    email.set_content("x" * text)
    for _ in range(files):
        email.add_attachment(bytes(size), maintype="image", subtype="png")
    with pytest.raises(smtplib.SMTPDataError) as raised:
        await intake.send(email)
    assert (raised.value.smtp_code, words in raised.value.smtp_error) == (552, True)


def test_levels_of_multipart_keep_no_copies() -> None:
    """A file in 19 levels needs only a few times its size in memory."""
    raw = b"Content-Type: application/pdf\r\nContent-Transfer-Encoding: base64\r\n\r\n"
    raw += (b"QUJD" * 19 + b"\r\n") * 50_000
    for level in range(19):
        raw = b"Content-Type: multipart/mixed; boundary=b%dx\r\n\r\n--b%dx\r\n%s" % (level, level, raw)
    tracemalloc.start()
    try:
        read_email(raw)
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert peak < 7 * len(raw)
