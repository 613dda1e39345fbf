"""Addresses in headers, as their program has written them.

Programs often forget quotes and commas, and the standard library then finds no address at all.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass

from tidings.contracts.email import MAX_NAME_CHARS
from tidings.intake.mime.charsets import decoded
from tidings.kit.mail.addresses import ascii_address, normal_email
from tidings.kit.mail.headers import on_one_line

_MAX_CHARS = 500
_QUOTED = r'(?<!\\)"(?:[^"\\]|\\.){0,998}"'
_COMMENT = r"(?<!\\)\((?:[^()\\]|\\.|\([^()]{0,200}+\)){0,200}\)"
_TOKEN = re.compile(
    rf"<[^<>]*+>|{_COMMENT}|[,;:]|\s+"
    rf"|(?:=\?[^?\s]++\?[bBqQ]\?[^?]{{0,998}}+\?=|{_QUOTED}|@\[[\w.:]++\]|[^\s,;:<>(])+|\("
)
_QUOTES = re.compile(_QUOTED)
_NOT_ADDRESS = re.compile(rf"({_QUOTED})|{_COMMENT}|\s+|^@[^:]*:")
"""Comments, spaces and a route (RFC 5322, section 4.4), outside quotes."""


@dataclass(frozen=True, slots=True)
class Mailbox:
    """An address with the displayed name, which may be empty.

    Only a `public` address can get emails from Tidings, and is in its normal form.
    """

    name: str
    address: str
    public: bool = True

    def __str__(self) -> str:
        """`"Name" <address>`; without the name if both would be too long."""
        escaped = self.name.replace("\\", "\\\\").replace('"', '\\"')
        written = f'"{escaped}" <{self.address}>'
        return written if self.name and len(written) <= _MAX_CHARS else self.address

    @property
    def is_writable(self) -> bool:
        """Whether a header can show the address, unlike `root` without a domain."""
        try:
            ascii_address(self.address)
        except ValueError:
            return False
        return True


def mailboxes(header: str) -> Iterator[Mailbox]:
    """Everything in a header that is meant as an address. `undisclosed-recipients:;` has none."""
    return (_parse_mailbox(name, address) for name, address in _split_address_list(header) if address)


def _split_address_list(header: str) -> Iterator[tuple[str, str]]:
    words: list[str] = []
    groups_end = header.rfind(";")
    has_address = False
    for found in _TOKEN.finditer(header):
        token = found[0]
        if token.startswith("<"):
            yield _decode_display_name("".join(words)), token[1:-1]
        elif token == ":" and found.start() < groups_end and not has_address:  # noqa: S105 - punctuation
            pass  # the words were the name of a group
        elif token in {",", ";"} and has_address:
            yield from _without_brackets(words)
        else:
            # A comma before any address belongs to a name, as in `Lovelace, Ada <ada@example.com>`.
            words.append(token)
            has_address = has_address or _is_address(token)
            continue
        words = []
        has_address = False
    yield from _without_brackets(words)


def _without_brackets(words: list[str]) -> Iterator[tuple[str, str]]:
    """`a@x (Name)`, `Name a@x`, `a@x b@x`, and local names as in `root, a@x`."""
    entries: list[list[str]] = [[]]
    for word in words:
        if word in {",", ";"}:
            entries.append([])
        elif not word.isspace():
            entries[-1].append(word)
    for entry in entries:
        plain = [word for word in entry if not word.startswith("(")]
        comments = [word[1:-1] for word in entry if word.startswith("(")]
        plain = _TOKEN.findall(" ".join(plain).replace(" . ", ".").replace(" @ ", "@"))
        addresses = [word for word in plain if _is_address(word)]
        name = "".join(word for word in plain if not _is_address(word)).strip()
        if not addresses:
            yield _decode_display_name(" ".join(comments)), name
        shared = _decode_display_name(name or " ".join(comments)) if addresses else ""
        for address in addresses:
            yield shared, address.strip("'").removesuffix(".")


def _is_address(word: str) -> bool:
    return not word.startswith(("(", "=?")) and "@" in _QUOTES.sub("", word)


def _decode_display_name(written: str) -> str:
    unquoted = _QUOTES.sub(lambda found: re.sub(r"\\(.)", r"\1", found[0][1:-1]), written.strip(" \t,;"))
    # Names are decoded last, because they may contain commas and quotes.
    return on_one_line(decoded(unquoted))[:MAX_NAME_CHARS]


def _parse_mailbox(name: str, written: str) -> Mailbox:
    address = _NOT_ADDRESS.sub(r"\1", written)
    try:
        normal = normal_email(address[:_MAX_CHARS])
        ascii_address(normal)
    except ValueError:
        return Mailbox(name, address if "@" in address else written, public=False)
    return Mailbox(name, normal)
