"""The addresses of Django's messages."""

import re
from contextlib import suppress
from email.errors import HeaderParseError
from email.header import decode_header, make_header
from email.utils import getaddresses, parseaddr, quote, unquote
from typing import NamedTuple
from unicodedata import normalize

from tidings_client.options import ShownAddress
from tidings_client.values import well_formed

MAX_ADDRESS_BYTES = 254
MAX_NAME_CHARS = 200

_NAMED = re.compile(r'("(?:[^"\\]|\\.)*"\s*|[^<>]*)<([^<>]*)>')
_SEVERAL = re.compile(r'(?:"(?:[^"\\]|\\.)*"|[^"@])*@[^,;]*[,;][^<]*<[^@]*@')
"""An address, a separator, and another address in angle brackets."""
_BLANKS = re.compile(r"[\s\x00-\x1f\x7f<>]+")
_NEEDS_QUOTES = re.compile(r'[()\[\]:;@\\,"]')
_WRITABLE = re.compile(r'(?:[^ "(),:;<>@\[\\\]]+|"[^"\\]*")@[A-Za-z0-9_-]+(?:\.[A-Za-z0-9_-]+)*')
"""Addresses that the API can show in a header. It rejects the whole email if it cannot show one."""
_ATOM = r'[^ "(),.:;<>@\[\\\]]+'
_LABEL = r"(?!-)[a-z0-9-]{1,63}(?<!-)"
_PUBLIC = re.compile(rf"{_ATOM}(?:\.{_ATOM})*@(?:{_LABEL}\.)+{_LABEL}(?<![0-9])")
_PRIVATE = re.compile(r"\.(?:arpa|invalid|local|localhost|onion|(?<!@simulator\.tidings\.)test)$")


class Mailbox(NamedTuple):
    """An address, which need not be valid, with its name."""

    name: str
    address: str

    def __str__(self) -> str:
        name = f'"{quote(self.name)}"' if _NEEDS_QUOTES.search(self.name) else self.name
        return f"{name} <{self.address}>" if name else self.address

    @property
    def key(self) -> str:
        """A text that is equal for all spellings of the address."""
        return _with_ascii_domain(self.address).lower()

    def shown(self) -> ShownAddress | None:
        """The entry for `shown_to` or `shown_cc`; None if a header cannot contain the address."""
        address = _with_ascii_domain(self.address)
        if (
            address.isprintable()
            and _WRITABLE.fullmatch(address)
            and len(address.encode()) <= MAX_ADDRESS_BYTES
        ):
            return {"address": address, "name": self.name} if self.name else {"address": address}
        return None


def mailbox_of(written: str) -> Mailbox:
    """Read an entry of `to`, `cc` or `bcc`. An unreadable one stays whole, and the gateway rejects it."""
    name, address = "", well_formed(written).strip()
    if _SEVERAL.match(address):
        address = _BLANKS.sub(" ", address).strip()  # the gateway would take all before the < for a name
    elif named := _NAMED.fullmatch(address):
        name, address = unquote(named[1].strip()), named[2].strip()
    elif address.endswith(")") and address.count("@") == 1:
        name, address = parseaddr(address)[0], address.partition("(")[0].strip()
    if "=?" in name:  # `formataddr` encodes names
        with suppress(HeaderParseError, LookupError, ValueError):
            name = str(make_header(decode_header(name)))
    return Mailbox(_BLANKS.sub(" ", name).strip()[:MAX_NAME_CHARS], address)


def mailboxes_in(header: str) -> list[Mailbox]:
    """The addresses in a header, each once and with its name. An unreadable header stays whole."""
    # Some versions of Python read `ada@example.com <ada@example.com>` as two addresses.
    names = {address: name for name, address in getaddresses([header]) if address}
    written = [f'"{quote(name)}" <{address}>' if name else address for address, name in names.items()]
    return list(map(mailbox_of, written or filter(None, [header.strip()])))


def is_public(address: str) -> bool:
    """Whether an address can get emails from Tidings. In case of doubt it can, and the gateway decides."""
    plain = _with_ascii_domain(address.replace("\u3002", ".").replace("\uff61", ".")).lower()
    fits = plain.isprintable() and len(address.encode(errors="replace")) <= MAX_ADDRESS_BYTES
    return bool(fits and _PUBLIC.fullmatch(plain) and not _PRIVATE.search(plain))


def masked(written: str) -> str:
    """An address for logs, such as `a…@example.com`."""
    name, at, domain = mailbox_of(written).address.rpartition("@")
    return f"{name[:1]}…@{_BLANKS.sub(' ', domain)}" if at else f"{domain[:1]}…"


def _with_ascii_domain(address: str) -> str:
    # The codec `idna` implements the standard of 2003, which turns ß into another domain.
    name, at, domain = address.rpartition("@")
    if not at or domain.isascii():
        return address
    labels = normalize("NFKC", domain.lower()).split(".")
    encoded = (one if one.isascii() else f"xn--{one.encode('punycode').decode()}" for one in labels)
    return f"{name}@{'.'.join(encoded)}"
