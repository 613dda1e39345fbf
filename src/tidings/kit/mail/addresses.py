"""Email addresses: validation, normal form, ASCII form, and `Name <address>`."""

import re
from contextlib import suppress
from dataclasses import dataclass
from email.errors import HeaderParseError
from email.header import decode_header, make_header
from email.utils import parseaddr
from functools import lru_cache
from typing import Final

import idna
from email_validator import EmailNotValidError, validate_email

from tidings.kit.mail.headers import CONTROLS, on_one_line

SANDBOX_DOMAIN = "simulator.tidings.test"
"""The domain of simulated recipients. Emails to them are never really sent, but lead to the result in the
address (delivered, bounced, …)."""
MAX_ADDRESS_BYTES: Final = 254
"""RFC 5321, section 4.5.3.1.3: a path of 256 octets with its angle brackets."""

_NAMED = re.compile(r'(?:"((?:[^"\\]++|\\.)*+)"\s*+|([^<>]*+))<([^<>]+)>')
_SEVERAL = re.compile(r'\s*+[^\s"@]++@[^\s@,;]++\s*+[,;]')
"""A text that begins with an address and a separator, which `_NAMED` would take for a name."""
_PLAIN = re.compile(r"([a-z0-9_+-]++(?:\.[a-z0-9_+-]++)*+)@([A-Za-z0-9.-]++)")
"""An address whose part before the @ is valid, and in its normal form."""
_MAX_PLAIN_CHARS = 64
"""An address of this length is not too long, however its domain is written."""
_NEEDS_QUOTES = re.compile(r"[()<>\[\]:;@\\,.\"]")
_INVISIBLE = re.compile(r"[\u200b\u202a-\u202e\u2060-\u206f\ufeff]")
_BLANK = re.compile(r"[\u115f\u1160\u17b4\u17b5\u180e\u2800\u3164\uffa0\ufffc\U0001d159]")
"""Characters that look like a space, although Unicode does not count them as one."""
_MAX_CHARS_BEFORE_VIA = 40
"""A longer name could hide the sender that follows it."""
_LOCAL_PART = re.compile(
    rf'[^{CONTROLS}\x20"(),:;<>@\[\\\]\xa0\ufeff]+|"(?:[^{CONTROLS}"\\]|\\[^{CONTROLS}])*"'
)
_DOMAIN = re.compile(r"[A-Za-z0-9_-]+(?:\.[A-Za-z0-9_-]+)*\.?|\[[A-Za-z0-9.:]+\]")


class UnusableAddress(UnicodeError):
    """No email can be sent to this address. In most cases, its domain has no ASCII form (RFC 5891)."""


def normal_email(address: str) -> str:
    """The address with its domain in lower case and Unicode NFC. There is no DNS query.

    Raises:
        ValueError: the address is not valid. The message is for the caller.
    """
    address = address.strip()
    # The check of a domain costs most, and many users share one.
    if len(address) <= _MAX_PLAIN_CHARS and (plain := _PLAIN.fullmatch(address)):
        return f"{plain[1]}@{_normal_domain(plain[2])}"
    return _validate_address(address)


@lru_cache(maxsize=4_096)
def _normal_domain(domain: str) -> str:
    return _validate_address(f"a@{domain}").removeprefix("a@")


def _validate_address(address: str) -> str:
    # Names below `test` cannot be registered (RFC 6761), so they are rejected, except the sandbox's domain.
    is_sandbox = address.lower().endswith(f"@{SANDBOX_DOMAIN}")
    try:
        return validate_email(address, check_deliverability=False, test_environment=is_sandbox).normalized
    except EmailNotValidError as error:
        raise ValueError(f"{error} An example is 'ada@example.com'") from error


def ascii_address(address: str) -> str:
    """The address with its domain in ASCII (RFC 5891), so that only the local part may need SMTPUTF8.

    Raises:
        UnusableAddress: there is no @, the address is too long, or it contains a character that could end an
            address or a header.
    """
    local, _, domain = address.rpartition("@")
    if not _LOCAL_PART.fullmatch(local):
        raise UnusableAddress("The part before the @ is missing or not valid (RFC 5322)")
    written = f"{local}@{_ascii_domain(domain)}"
    if len(written.encode(errors="replace")) > MAX_ADDRESS_BYTES:
        raise UnusableAddress(f"The address is longer than {MAX_ADDRESS_BYTES} bytes (RFC 5321)")
    return written


def ascii_domain(domain: str) -> str:
    """The form in which domains are compared: in ASCII (RFC 5891) and in lower case.

    Raises:
        UnusableAddress: the text is not a valid domain.
    """
    return _ascii_domain(domain).lower().rstrip(".")


@lru_cache(maxsize=4_096)
def _ascii_domain(domain: str) -> str:
    if domain.isascii():
        written = domain
    else:
        try:
            written = idna.encode(domain, uts46=True).decode()
        except idna.IDNAError as error:
            raise UnusableAddress(f"The domain cannot be written in ASCII (RFC 5891): {error}") from error
    if not _DOMAIN.fullmatch(written):
        raise UnusableAddress("The part after the @ is not a valid domain")
    return written


@dataclass(frozen=True, slots=True)
class NamedAddress:
    """An address, with its domain in ASCII, and the displayed name, which may be empty."""

    name: str
    address: str

    def __str__(self) -> str:
        """`Name <address>`, as providers accept it in JSON: in any script, quoted if necessary."""
        if not self.name:
            return self.address
        if not _NEEDS_QUOTES.search(self.name):
            return f"{self.name} <{self.address}>"
        escaped = self.name.replace("\\", "\\\\").replace('"', '\\"')
        return f'"{escaped}" <{self.address}>'

    def used_by(self, name: str, *, via: bool) -> NamedAddress:
        """Return this address with the display name `name`.

        With `via`, the original name or else the domain follows, as in "Ada via Shop".
        """
        name = _visible_name(name)
        own = self.name or self.address.rpartition("@")[2]
        if not name:
            return self
        if via and name.casefold() != own.casefold():
            name = name.removesuffix(f" via {own}")
            if len(name) > _MAX_CHARS_BEFORE_VIA:
                name = f"{name[: _MAX_CHARS_BEFORE_VIA - 3].rstrip()}..."
            name = f"{name} via {own}"
        return NamedAddress(name, self.address)


def strip_name(text: str) -> str:
    """The address in `Name <address>`, `<address>` or `address`. It is not validated."""
    text = text.strip()
    return text[:-1].rpartition("<")[2].strip() if text.endswith(">") else text


def sender_address(sender: str) -> NamedAddress:
    """The sender from the settings, `Name <address>` or `address`. The name may contain commas and @.

    Raises:
        UnusableAddress: the text has neither form.
    """
    name, address = _split_name(sender) or parseaddr(sender)
    return NamedAddress(on_one_line(name), ascii_address(address))


def named_address(text: str) -> NamedAddress:
    """Read a text that `normal_mailbox` has returned.

    Raises:
        UnusableAddress: the address is not valid.
    """
    name, address = _split_name(text) or ("", text)
    return NamedAddress(name, ascii_address(address))


def normal_mailbox(text: str) -> str:
    """A caller's `Name <address>` or `address`, with the name on one line and the address in its normal form.

    Raises:
        ValueError: the text has neither form. The message is for the caller.
    """
    name, address = _split_name(text) or ("", text)
    if _SEVERAL.match(text):
        raise ValueError("This is a list of addresses. Give one, such as 'Ada <ada@example.com>'")
    if "=?" in name:  # Python's `formataddr` encodes names that are not ASCII (RFC 2047).
        with suppress(HeaderParseError, LookupError, ValueError):
            name = str(make_header(decode_header(name)))
    address = normal_email(address)
    ascii_address(address)
    return str(NamedAddress(_visible_name(name), address))


def domain_of(address: str) -> str:
    """The domain of an address, as `ascii_domain` returns it."""
    return ascii_domain(address.rpartition("@")[2])


def _split_name(text: str) -> tuple[str, str] | None:
    """The two parts of `Name <address>`; None if the text has another form."""
    named = _NAMED.fullmatch(text.strip())
    if named is None:
        return None
    quoted, plain, address = named.groups()
    return plain.rstrip() if quoted is None else re.sub(r"\\(.)", r"\1", quoted), address


def _visible_name(name: str) -> str:
    """The name on one line, without blanks and reversing characters, which could hide what follows it."""
    return " ".join(on_one_line(_BLANK.sub(" ", _INVISIBLE.sub("", name))).split())
