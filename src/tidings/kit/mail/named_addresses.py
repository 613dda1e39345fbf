"""The sender as written in settings: `Name <address>`."""

import re
from dataclasses import dataclass
from email.utils import parseaddr

from tidings.kit.mail.addresses import ascii_address
from tidings.kit.mail.headers import on_one_line

_NAMED = re.compile(r'(?:"((?:[^"\\]|\\.)*+)"\s*+|([^<>]*))<([^<>]+)>')
_NEEDS_QUOTES = re.compile(r"[()<>\[\]:;@\\,.\"]")
_INVISIBLE = re.compile(r"[\u200b\u202a-\u202e\u2060-\u206f\ufeff]")
_BLANK = re.compile(r"[\u115f\u1160\u17b4\u17b5\u180e\u2800\u3164\uffa0\ufffc\U0001d159]")
"""Characters that look like a space, although Unicode does not count them as one."""
_MAX_CHARS_BEFORE_VIA = 40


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

    def used_by(self, name: str, *, via: bool) -> "NamedAddress":
        """The address with another name. With `via`, its own name follows, or else its domain."""
        # Blanks, characters that reverse the text, and a long name could hide what follows the name.
        name = " ".join(on_one_line(_BLANK.sub(" ", _INVISIBLE.sub("", name))).split())
        own = self.name or self.address.rpartition("@")[2]
        if not name:
            return self
        if via and name.casefold() != own.casefold():
            name = name.removesuffix(f" via {own}")
            if len(name) > _MAX_CHARS_BEFORE_VIA:
                name = f"{name[: _MAX_CHARS_BEFORE_VIA - 3].rstrip()}..."
            name = f"{name} via {own}"
        return NamedAddress(name, self.address)


def sender_address(sender: str) -> NamedAddress:
    """The sender from the settings, `Name <address>` or `address`. The name may contain commas and @.

    Raises:
        UnusableAddress: the text has neither form.
    """
    named = _NAMED.fullmatch(sender.strip())
    if named is None:
        name, address = parseaddr(sender)
    else:
        quoted, plain, address = named.groups()
        name = plain.rstrip() if quoted is None else re.sub(r"\\(.)", r"\1", quoted)
    return NamedAddress(on_one_line(name), ascii_address(address))
