"""Fits the texts and links of a message into the limits of a chat service."""

import re
from collections.abc import Callable

from tidings.contracts.chat import RenderedChat, RenderedChatAction
from tidings.kit.formats.shortening import ELLIPSIS, shortened

_HOST = r"(?:[a-z0-9](?:[a-z0-9-]{0,40}[a-z0-9])?\.){1,5}[a-z]{2,20}"
BARE_URL = rf"(?<!\S)https?://{_HOST}/[-a-zA-Z0-9_.~:/?#%&=+,;!@]*(?!\S)"
"""A word that every service shows as a link to itself. Escaping would break the link."""
_IN_URL = r"""[^\s<>"\\()\[\]«»“”‘’…\u3000-\u303f\uff00-\uff65]"""  # noqa: RUF001 - quotation marks
URL = rf"(?i:https?)://(?:{_IN_URL}|\({_IN_URL}*\)|\[{_IN_URL}*\])+(?<![.,:;!?'*`])"
"""A URL in a text, without the punctuation after it. Brackets only belong to it in pairs."""
_LINK_LINES_CHARS = 3_000
_AUTHORITY = re.compile(r"//(?:[^/?#]*@)?([^/?#]*)")


class Draft:
    """A message that is being written for one service. `changes` are for the timeline.

    Without `with_buttons`, all links become lines of text.
    """

    def __init__(self, content: RenderedChat, *, with_buttons: bool = True) -> None:
        self.title = content.title
        self.body = content.body
        self.link = content.link
        self.actions = content.actions
        self.changes: dict[str, None] = {}
        self._with_buttons = with_buttons

    def fit(self, part: str, text: str, limit: int, size: Callable[[str], int] = len) -> str:
        """The text, shortened until its `size` is within the limit. `part` names it for the timeline."""
        short = shortened(text, lambda one: size(one) <= limit)
        if short == text:
            return text
        self.changes[f"the {part} was shortened"] = None
        return short or ELLIPSIS  # one character can consist of any number of accents

    def escaped(self, part: str, text: str, limit: int, escape: Callable[[str], str]) -> str:
        """The escaped text, with at most `limit` code points. No escape sequence is cut."""
        return escape(self.fit(part, text, limit, lambda one: len(escape(one))))

    def opens(self, link: str, longest: int) -> bool:
        """Whether a button can open the link. Discord and Telegram reject hosts such as `localhost`."""
        return self._with_buttons and len(link) <= longest and "." in host_of(link)

    def link_lines(self, links: list[RenderedChatAction], write: Callable[[str, str], str]) -> list[str]:
        """A line for each link, from its label and its URL. Links without room are left out, never cut."""
        lines: list[str] = []
        for one in links:
            label = f"{' '.join(one.title.split())}: " if one.title else ""
            line = write(label, encoded(one.link))
            if utf16_units("\n".join([*lines, line])) <= _LINK_LINES_CHARS:
                lines.append(line)
            else:
                self.changes["a long link was left out of the text"] = None
        return lines

    def untitled_link(self) -> list[RenderedChatAction]:
        """The message's own link, if it has one."""
        return [RenderedChatAction(title="", link=self.link)] if self.link else []


def host_of(link: str) -> str:
    """The host that a link really opens, without a login that imitates another one."""
    found = _AUTHORITY.search(link)
    return found[1] if found else ""


def encoded(link: str, also: str = "") -> str:
    """The same link, with percent signs for characters that no URL may contain, and for `also`."""
    return link.translate({ord(one): f"%{ord(one):02X}" for one in f'<>|"`{also}'})


def utf16_units(text: str) -> int:
    """The length of a text as JavaScript counts it: 2 for most emoji."""
    return len(text.encode("utf-16-le")) // 2
