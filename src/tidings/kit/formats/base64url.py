"""Decodes base64url (RFC 4648, section 5), as other programs write it."""

from base64 import b64decode

_TO_STANDARD = str.maketrans("-_", "+/")


def decode_base64url(text: str, *, validate: bool = False) -> bytes:
    """Decode a text with or without padding. Foreign characters are ignored, unless `validate` is set.

    `+` and `/` count as in standard base64. Python's own decoder warns about them.

    Raises:
        ValueError: the text cannot be decoded.
    """
    padding = "=" * (-len(text) % 4)
    return b64decode(text.translate(_TO_STANDARD) + padding, validate=validate)
