"""Reads the common markup of chat services, closely enough to show if a text is taken for markup."""

import re
from collections.abc import Iterator
from typing import Any, Final

from tidings.lab.simulator.chats.messages import Piece

URL: Final = r"(?P<url>https?://[^\s<>\"]*[^\s<>\".,;:!?'()\[\]])"

MARKDOWN: Final = (
    r"\\(?P<text>[^\w\s]|_)"
    r"|\[(?P<label>(?:\\.|[^\[\]\\])+)\]\(<?(?P<target>[^\s()<>]+)>?\)"
    r"|\*\*(?P<bold>(?:\\.|[^*\\])+)\*\*"
    r"|(?:\*|\b_)(?P<italic>(?:\\.|[^*_\\\n])+)(?:\*|_\b)"
)
"""The part of Markdown that both Teams and Discord read."""

_ESCAPE: Final = re.compile(r"\\([^\w\s]|_)")


def read_markup(text: str, markup: re.Pattern[str]) -> list[Piece]:
    """The pieces of a text.

    The groups of `markup` are named after the kinds of pieces. A link is a `url`, or a `target` with an
    optional `label`. Markup inside other markup is not read.
    """
    return [piece for piece in _split_at_markup(text, markup) if piece.text]


def _split_at_markup(text: str, markup: re.Pattern[str]) -> Iterator[Piece]:
    end = 0
    for found in markup.finditer(text):
        yield Piece(text[end : found.start()])
        end = found.end()
        groups: dict[Any, str] = {name: value for name, value in found.groupdict().items() if value}
        if "text" in markup.groupindex:
            groups = {name: _ESCAPE.sub(r"\1", value) for name, value in groups.items()}
        if url := found.groupdict().get("url") or groups.get("target"):
            yield Piece(groups.get("label", url), "link", url)
        else:
            yield from (Piece(value, kind) for kind, value in groups.items())
    yield Piece(text[end:])
