"""Writes an email as bytes (RFC 5322, MIME).

This does not use `email.message`, which treats every U+2028 as a line break, rejects addresses with letters
beyond ASCII, and takes many times as long. Tests compare the result with the standard parser.
"""

from tidings.email.mime.builder import (
    addresses,
    automatic_headers,
    feedback_identifiers,
    headers_of,
    write_email,
    write_emails,
)
from tidings.email.mime.reading import as_read
from tidings.kit.mail.addresses import ascii_address

__all__ = [
    "addresses",
    "as_read",
    "ascii_address",
    "automatic_headers",
    "feedback_identifiers",
    "headers_of",
    "write_email",
    "write_emails",
]
