"""Reads requests: JSON of a given type, addresses, and files in base64."""

import binascii
import re
from base64 import b64decode
from dataclasses import dataclass
from email.utils import getaddresses

import msgspec

from tidings.lab.simulator.emails import decoded

HEADER_NAME = re.compile(r"[!-9;-~]{1,126}")
_ADDRESS = re.compile(
    r'([^\s@<>,;:"\\()\[\]\x00-\x1f\x7f]+|"[^"\\\x00-\x1f\x7f]+")@[^\s@<>,;:"\\()\[\]\x00-\x1f\x7f]+'
)
_INDEX = re.compile(r"\[(\d+|\.\.\.)\]")
_UNKNOWN = re.compile(r"Object contains unknown field `(.+)`")


class UnreadableBody(Exception):
    """The body is not valid JSON."""


class MisshapenBody(Exception):
    """The JSON contains a field of the wrong type, or an unknown one.

    `path` has dots, as in `personalizations.0.to`, and is empty for the whole body. `unknown` is the name of
    the unknown field.
    """

    def __init__(self, path: str, words: str, unknown: str | None) -> None:
        super().__init__(f"{path}: {words}")
        self.path = path
        self.words = words
        self.unknown = unknown


def read_json[T](body: bytes, shape: type[T]) -> T:
    """The body as a value of `shape`.

    Raises:
        UnreadableBody: the body is not valid JSON.
        MisshapenBody: the JSON has another format.
    """
    try:
        return msgspec.json.decode(body, type=shape)
    except msgspec.ValidationError as error:
        message, _, place = str(error).partition(" - at ")
        path = _INDEX.sub(r".\1", place.strip("`")).removeprefix("$").strip(".")
        unknown = _UNKNOWN.fullmatch(message)
        raise MisshapenBody(path, message, unknown[1] if unknown else None) from error
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise UnreadableBody from error


@dataclass(frozen=True, slots=True)
class Mailbox:
    """An address with the displayed name, which may be empty."""

    address: str
    name: str = ""


def is_address(text: str) -> bool:
    """Whether `text` can be an email address, in any script."""
    return len(text) <= 320 and _ADDRESS.fullmatch(text) is not None  # noqa: PLR2004 - RFC 5321, 4.5.3.1


def read_mailboxes(text: str) -> list[Mailbox]:
    """The addresses in an RFC 5322 list, with decoded names.

    Raises:
        ValueError: an address is not valid.
    """
    if "\r" in text or "\n" in text:
        raise ValueError(text)
    found = [Mailbox(address, decoded(name)) for name, address in getaddresses([text])]
    if not found or not all(is_address(mailbox.address) for mailbox in found):
        raise ValueError(text)
    return found


def read_base64(text: str) -> bytes:
    """Decode base64, which may contain line breaks.

    Raises:
        ValueError: `text` is not base64.
    """
    try:
        return b64decode(re.sub(r"\s", "", text), validate=True)
    except binascii.Error as error:
        raise ValueError(text[:40]) from error
