"""Splits HTML with template tags into pieces, without changing any character."""

import re
from collections.abc import Iterator
from typing import Literal

import msgspec

from tidings.rendering.syntax.tags import TAG, TAGS


def name_set(words: str) -> frozenset[str]:
    """Split element or attribute names, which are separated by spaces, into a set."""
    return frozenset(words.split())


VOID = name_set("area base br col embed hr img input link meta source track wbr")
"""Elements that have no end tag."""

_VALUE = rf"\"(?:[^\"{{]++|{TAG}|\{{)*+(?:\"|\Z)|'(?:[^'{{]++|{TAG}|\{{)*+(?:'|\Z)"
# Every alternative also ends at the end of the source, so that an unclosed piece is read only once.
_PIECE = re.compile(
    rf"(?P<tag>{TAG})"
    r"|(?P<comment><!--.*?(?:-->|\Z)|<[!?][^>]*+(?:>|\Z))"
    r"|(?P<raw><(?P<rawname>style|script|title|textarea)(?=[\s>/])(?P<rawhead>(?:{VALUE}|{TAG}|[^>\"'])*+)>"
    r"(?P<rawtext>.*?)(?:</(?P=rawname)\s*>|\Z))"
    r"|(?P<start><(?P<name>[a-z][^\s/>{]*)(?P<head>(?:{VALUE}|{TAG}|[^>\"'])*+)(?:>|\Z))"
    r"|(?P<end></(?P<endname>[a-z][^\s/>]*)[^>]*+(?:>|\Z))".replace("{VALUE}", _VALUE).replace("{TAG}", TAG),
    re.DOTALL | re.IGNORECASE,
)
_ATTRIBUTE = re.compile(
    rf"(?P<tag>{TAG})|(?P<name>[^\s\"'>/={{]+)(?:\s*=\s*(?P<value>{_VALUE}|(?:{TAG}|[^\s\"'>])+))?", re.DOTALL
)
_UNESCAPED = re.compile(
    r"\A\{%[-+]?\s*+(?:macro|import|from|filter|autoescape|raw|set\s[^=]*+\Z)"
    r"|\|\s*+(?:safe|escape|e)\b|[\"'](?:safe|escape)[\"']|\srecursive\b"
)

Kind = Literal["tag", "comment", "raw", "start", "end"]


class Piece(msgspec.Struct, frozen=True):
    """A template tag, a comment or doctype, a start tag, an end tag, or an element without markup (`raw`).

    `name` is the element's name in lower case, `head` the text between the name and `>`, and `text` the
    content of a `raw` element. `begin`, `head_begin` and `end` are positions in the source.
    """

    kind: Kind
    begin: int
    end: int
    name: str = ""
    head: str = ""
    head_begin: int = 0
    text: str = ""

    def attributes(self) -> Iterator[Attribute]:
        """The attributes. Template tags between them count as attributes without a name."""
        for found in _ATTRIBUTE.finditer(self.head):
            begin = self.head_begin + found.start()
            end = self.head_begin + found.end()
            yield Attribute((found["name"] or "").lower(), found["value"] or "", begin, end)


class Attribute(msgspec.Struct, frozen=True):
    """An attribute as it is written; `value` includes the quotation marks."""

    name: str
    value: str
    begin: int
    end: int

    @property
    def quote(self) -> str:
        """The quotation mark around the value, if there is one."""
        return self.value[:1] if self.value[:1] in {'"', "'"} else ""

    @property
    def text(self) -> str:
        """The value without quotation marks."""
        return self.value[1:].removesuffix(self.quote) if self.quote else self.value


def scan_markup(source: str) -> Iterator[Piece]:
    """Yield the HTML tags, comments and template tags of a source in order, without the text between them."""
    for found in _PIECE.finditer(source):
        begin, end = found.span()
        if found["raw"] is not None:
            name = found["rawname"].lower()
            head = found["rawhead"]
            at = found.start("rawhead")
            yield Piece("raw", begin, end, name, head, at, found["rawtext"])
        elif found["start"] is not None:
            yield Piece("start", begin, end, found["name"].lower(), found["head"], found.start("head"))
        elif found["end"] is not None:
            yield Piece("end", begin, end, found["endname"].lower())
        else:
            yield Piece("tag" if found["tag"] is not None else "comment", begin, end)


def prints_markup(source: str) -> bool:
    """Whether a template tag can print elements or entities, as a macro or `safe` does."""
    return any(_UNESCAPED.search(tag) for tag in TAGS.findall(source))


def is_style_sheet(piece: Piece) -> bool:
    """Whether the piece is a style sheet for all media."""
    return piece.kind == "raw" and piece.name == "style" and all(map(_is_for_all_media, piece.attributes()))


def _is_for_all_media(attribute: Attribute) -> bool:
    media = {each.strip().lower() for each in attribute.text.split(",")}
    return attribute.name not in {"", "media"} or (attribute.name == "media" and bool(media & {"", "all"}))
