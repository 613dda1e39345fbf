"""Lines of Markdown that contain only statements, such as `{% for item in items %}`.

Such a line is a block of its own, so that a condition or a loop encloses whole elements. Afterwards, the
items and lines that it has separated are joined again: a loop around an item gives one list.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from itertools import pairwise
from typing import Final

from tidings.rendering.syntax.tags import Statement

_ENCLOSING: Final = frozenset({"autoescape", "call", "filter", "for", "if", "macro", "with"})
_LISTS: Final = frozenset({"ol", "ul"})
JOINED: Final = _LISTS | {"p"}
"""The elements that can lose their start tag, because they continue another."""


def nesting(tag: str) -> int:
    """1 if a tag begins something that needs an end tag, -1 for an end tag, and otherwise 0."""
    statement = Statement(tag)
    if statement.word in _ENCLOSING or (statement.word == "set" and "=" not in statement.rest):
        return 1
    return -1 if statement.word.startswith("end") else 0


@dataclass(slots=True)
class Block:
    """The HTML of an element, or with the `name` "" of a statement, from line `first` to before `last`."""

    name: str
    first: int
    last: int
    inside: list[str] = field(default_factory=list)
    start_tag: str = ""
    nesting: int = 0

    def html(self) -> str:
        inside = "".join(self.inside)
        return f"{self.start_tag}{inside}</{self.name}>" if self.start_tag else inside


def joined(blocks: Sequence[Block]) -> list[Block]:
    """The blocks, with the lists and paragraphs made whole that statements have cut."""
    done: list[Block] = []
    begun: list[int] = []
    for block in blocks:
        if block.nesting > 0:
            begun.append(len(done))
        done.append(block)
        if block.nesting < 0 and begun:
            at = begun.pop()
            done[at:] = _turned_inside_out(done[at:])
        if len(done) > 1 and _can_join_blocks(done[-2], done[-1]):
            _extend_block(done[-2], done.pop())
    return done


def _turned_inside_out(enclosed: list[Block]) -> list[Block]:
    """Move a condition or a loop into the list or paragraph that is all its content."""
    elements = [block for block in enclosed if block.name]
    names = {block.name for block in elements}
    has_gaps = any(one.last < following.first for one, following in pairwise(enclosed))
    if len(names) != 1 or not (names <= _LISTS or (names == {"p"} and not has_gaps)):
        return enclosed
    inside = [piece for block in enclosed for piece in _as_lines(block)]
    return [Block(elements[0].name, enclosed[0].first, enclosed[-1].last, inside, elements[0].start_tag)]


def _can_join_blocks(block: Block, following: Block) -> bool:
    if block.name != following.name:
        return False
    return block.name in _LISTS or (block.name == "p" and block.last == following.first)


def _extend_block(block: Block, following: Block) -> None:
    if block.name == "p" and not _ends_line(block):
        block.inside.append("<br>")
    block.inside += following.inside
    block.last = following.last


def _as_lines(block: Block) -> Iterator[str]:
    yield from block.inside
    if block.name == "p" and not _ends_line(block):
        yield "<br>"
    yield ""


def _ends_line(block: Block) -> bool:
    """Whether a paragraph ends with a statement's line. `_as_lines` leaves an empty piece there."""
    return block.inside[-1] == ""
