"""Decodes and unfolds headers, as mail programs show them."""

from email import message_from_string
from email.policy import default

from tidings.contracts.email import HeaderField
from tidings.email.mime.entities import Headers, head_of


def as_read(headers: Headers) -> list[HeaderField]:
    """The headers of a finished email, for people."""
    return [
        HeaderField(name=name, value=str(value))
        for name, value in message_from_string(head_of(headers), policy=default).items()
    ]
