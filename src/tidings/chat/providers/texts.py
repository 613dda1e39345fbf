"""Fits the texts and links of a message into the limits of a chat service."""

import re
from bisect import bisect_right
from collections.abc import Callable, Iterable
from math import inf
from typing import Final

from tidings.contracts.chat import RenderedChat, RenderedChatAction
from tidings.kit.formats.shortening import ELLIPSIS, shortened
from tidings.rendering.direction import join_label

_HOST = r"(?:[a-z0-9](?:[a-z0-9-]{0,40}[a-z0-9])?\.){1,5}[a-z]{2,20}"
BARE_URL = rf"(?<!\S)https?://{_HOST}/[-a-zA-Z0-9_.~:/?#%&=+,;!@]*(?!\S)"
"""A word that every service shows as a link to itself. Escaping would break the link."""
_IN_URL = r"""[^\s<>"\\()\[\]«»“”‘’…\u3000-\u303f\uff00-\uff65]"""  # noqa: RUF001 - quotation marks
URL = rf"(?i:https?)://(?:{_IN_URL}|\({_IN_URL}*\)|\[{_IN_URL}*\])+(?<![.,:;!?'*`])"
"""A URL in a text, without the punctuation after it. Brackets only belong to it in pairs."""
_LINK_LINES_CHARS = 3_000
FIELD: Final = "text of a field"
"""How the timeline names a name or a value of the message's `fields`."""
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
        self.facts = [(" ".join(one.name.split()), one.value.strip()) for one in content.shown_facts()]
        self.changes: dict[str, None] = {}
        self._with_buttons = with_buttons

    def fit(self, part: str, text: str, limit: float, size: Callable[[str], int] = len) -> str:
        """The text, shortened until its `size` is within the limit. `part` names it for the timeline."""
        short = shortened(text, lambda one: size(one) <= limit)
        if short == text:
            return text
        self.changes[f"the {part} was shortened"] = None
        return short or ELLIPSIS  # one character can consist of any number of accents

    def escaped(self, part: str, text: str, limit: int, escape: Callable[[str], str]) -> str:
        """The escaped text, with at most `limit` code points. No escape sequence is cut."""
        return escape(self.fit(part, text, limit, lambda one: len(escape(one))))

    def fit_facts(
        self,
        body: str,
        room: int,
        size: Callable[[str], int],
        *,
        longest_name: float = inf,
        longest_value: float = inf,
    ) -> list[tuple[str, str]]:
        """The names and values of the `fields`, of which the longest are shortened until all fit.

        They share the `room` with the `body`, which keeps at least half of it if it needs that much.
        """
        if not self.facts:
            return []
        room = max(room // 2, room - size(body))
        sizes = [size(text) for fact in self.facts for text in fact]
        limit = bisect_right(range(1, room + 1), room, key=lambda most: sum(min(one, most) for one in sizes))
        return [
            (
                self.fit(FIELD, name, min(limit, longest_name), size),
                self.fit(FIELD, value, min(limit, longest_value), size),
            )
            for name, value in self.facts
        ]

    def fit_with_facts(self, text: str, room: int, size: Callable[[str], int]) -> str:
        """The body, or a `text` that contains it, and a line for each of the `fields`, within the `room`."""
        marks = sum(size(join_label(name, value)) - size(f"{name}: {value}") for name, value in self.facts)
        facts = self.fit_facts(text, room - marks - len(self.facts) * len(": \n\n"), size)
        short = self.fit("body", text, room, lambda one: size(with_fact_lines(one, facts)))
        return with_fact_lines(short, facts)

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


def with_fact_lines(body: str, facts: Iterable[tuple[str, str]]) -> str:
    """A body followed by `name: value` lines, for a service that has no element for `fields`."""
    lines = "\n".join(join_label(name, value) for name, value in facts)
    return f"{body.strip()}\n\n{lines}".lstrip() if lines else body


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
