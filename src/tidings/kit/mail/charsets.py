"""Charsets that an email from outside may name."""

import encodings
from encodings.aliases import aliases
from pkgutil import iter_modules

_NO_CHARSETS = {"idna", "punycode", "unicode_escape", "raw_unicode_escape"}
"""Only Python has these. The time of the first two grows with the square of the length."""
_CODECS = {module.name for module in iter_modules(encodings.__path__)} - _NO_CHARSETS
"""Python remembers each name that it is asked for, so unknown names must not reach it."""


def codec_for(charset: str) -> str | None:
    """Python's own name for a charset in any spelling; None if there is no such charset."""
    # Python is going to reject names with other characters.
    in_ascii = charset.lower().encode("ascii", "replace")
    name = encodings.normalize_encoding(in_ascii)
    name = aliases.get(name) or aliases.get(name.replace(".", "_"), name)
    try:
        return name if name in _CODECS and " ".encode(name) else None
    except LookupError, UnicodeError:  # codecs such as `hex`, or those of another operating system
        return None


def decode(data: bytes, codec: str, errors: str) -> str:
    """Decode bytes of an email, and treat a lone surrogate in UTF-7 as a decoding error.

    `bytes.decode` would let it through, and the text could then not be encoded as UTF-8.
    """
    text = data.decode(codec, errors)
    if codec == "utf_7":
        return text.encode("utf-16-le", "surrogatepass").decode("utf-16-le", errors)
    return text
