"""Generates a text form from HTML, for readers and email programs that do not show HTML."""

import re
from collections.abc import Mapping
from html import unescape

from tidings.rendering.list_marks import Item, ItemList
from tidings.rendering.markup import VOID, Piece, names, pieces
from tidings.rendering.tags import TAGS, Statement, is_statement

_APART = names("blockquote dl figure h1 h2 h3 h4 h5 h6 ol p pre table ul")
_ON_ITS_LINE = names(
    "address article aside body center dd div dt fieldset footer form header hr html li main nav section"
    " tbody tfoot thead tr"
)
_UNSEEN = names("head template")
_HIDDEN = re.compile(
    r"(?<![\w-])(?:display\s*:\s*none|visibility\s*:\s*hidden|(?:max-height|opacity)\s*:\s*0(?![\d.]))",
    re.IGNORECASE,
)
"""How emails hide the preview text, which email programs show beside the subject."""
_LINES_KEPT = re.compile(r"white-space\s*:\s*(?:pre|break-spaces)", re.IGNORECASE)
_FIRST_BREAK = re.compile(r"(<pre\b[^<>]*+>)\r?\n", re.IGNORECASE)
_BRACE = '{{ "{" }}'
_STRUCK = names("del s strike")
_SCRIPTS = {
    "sup": str.maketrans("0123456789+-=()", "⁰¹²³⁴⁵⁶⁷⁸⁹⁺⁻⁼⁽⁾"),
    "sub": str.maketrans("0123456789+-=()", "₀₁₂₃₄₅₆₇₈₉₊₋₌₍₎"),
}
_INVISIBLE = str.maketrans("", "", "\u00ad\u034f\u200b\u2060\ufeff")
"""Characters that allow a line break inside a word, or that fill up the preview text."""
_SPACES_GO = re.compile(r"white-space\s*:\s*pre-line", re.IGNORECASE)


def text_from_html(html: str) -> str:
    """The text that a reader of the HTML would see, as a template for plain text.

    Paragraphs are separated, list items have a dash or their number, links become `label (url)`, and images
    become their `alt`. Expressions and statements do not change. They must not contain signs that trim white
    space.
    """
    reader = _Reader()
    at = 0
    html = _FIRST_BREAK.sub(r"\1", html)  # as browsers do
    for piece in pieces(html):
        reader.text(html[at : piece.begin])
        if piece.kind == "tag":
            reader.tag(html[piece.begin : piece.end])
        elif piece.kind == "start":
            reader.start(piece)
        elif piece.kind == "end":
            reader.end(piece.name)
        else:  # branches and loops in a comment or a title also apply to what follows it
            reader.statements(html[piece.begin : piece.end])
        at = piece.end
    reader.text(html[at:])
    return reader.written()


def text_of_finished(html: str) -> str:
    """The text that a reader of finished HTML would see. Braces in it are text."""
    return text_from_html(html.replace("{", "&#123;")).replace(_BRACE, "{")


class _Writer:
    """Writes text. White space is only written once text or a statement follows it.

    Line breaks before a statement are not repeated after it. So the break between list items ends up inside
    the loop that creates them, and the blank line before the list stays outside.
    """

    def __init__(self) -> None:
        self.parts: list[str] = []
        self._begun = False
        self._breaks = 0  # requested
        self._broken = 0  # written since the last text
        self._space = False

    def space(self) -> None:
        self._space = True

    def line_break(self) -> None:
        self._breaks += 1

    def apart(self, breaks: int) -> None:
        self._breaks, self._space = max(self._breaks, breaks), False

    def text(self, text: str) -> None:
        self.statement(text)
        self._begun, self._broken = True, 0

    def statement(self, tag: str) -> None:
        if self._begun and self._breaks > self._broken:
            self.parts.append("\n" * (self._breaks - self._broken))
            self._broken = self._breaks
        elif self._begun and self._space and not self._broken:
            self.parts.append(" ")
        self._breaks, self._space = 0, False
        self.parts.append(tag)


class _Reader:
    """Converts elements into white space, marks and addresses."""

    def __init__(self) -> None:
        self._out = _Writer()
        self._loops = 0
        self._unseen: list[str] = []
        self._as_written: list[str] = []  # what is open since an element whose lines count
        self._spaces_go = False
        self._branches = 0
        self._lists: list[ItemList] = []
        self._scripts: list[str] = []
        self._links: list[tuple[str, int]] = []

    def written(self) -> str:
        while self._lists:
            self._end_list()
        return "".join(self._out.parts).strip() + "\n"

    def text(self, source: str) -> None:
        text = unescape(source).translate(_INVISIBLE)
        if self._scripts:
            text = text.translate(_SCRIPTS[self._scripts[-1]])
        if self._unseen or not text:
            return
        if self._as_written:
            self._lines(text)
            return
        if text[0].isspace():
            self._out.space()
        words = " ".join(text.split())
        if words:
            self._out.text(_plain(words))
            if text[-1].isspace():
                self._out.space()

    def _lines(self, text: str) -> None:
        *lines, last = text.replace("\r\n", "\n").replace("\xa0", " ").split("\n")
        for line in lines:
            if shown := self._line(line).rstrip():
                self._out.text(_plain(shown))
            self._out.line_break()
        if shown := self._line(last):
            self._out.text(_plain(shown))

    def _line(self, line: str) -> str:
        return " ".join(line.split()) if self._spaces_go else line

    def tag(self, tag: str) -> None:
        if is_statement(tag):
            self._out.statement(tag)
            word = Statement(tag).word
            self._loops += {"for": 1, "endfor": -1}.get(word, 0)
            self._branches += {"if": 1, "endif": -1}.get(word, 0)
        elif tag.startswith("{{") and not self._unseen:
            if self._scripts:  # 19<sup>{{ cents }}</sup> is not 1999
                self._out.text("^" if self._scripts[-1] == "sup" else "_")
            self._out.text(tag)

    def statements(self, source: str) -> None:
        for tag in TAGS.findall(source):
            if is_statement(tag):
                self.tag(tag)

    def start(self, piece: Piece) -> None:
        given = {attribute.name: attribute.text for attribute in piece.attributes()}
        if piece.name == "body":
            self._unseen.clear()  # it ends a head that was never closed
        hidden = "hidden" in given or _HIDDEN.search(given.get("style", ""))
        if not (self._unseen or hidden or piece.name in _UNSEEN):
            self._seen(piece, given)
        elif piece.name not in VOID:
            self._unseen.append(piece.name)

    def _seen(self, piece: Piece, given: Mapping[str, str]) -> None:
        self._space_around(piece.name)
        self._keep_lines(piece.name, given.get("style", ""))
        match piece.name:
            case "br":
                self._out.line_break()
            case "hr":
                self._out.text("---")
                self._space_around("hr")
            case "img" if given.get("alt"):
                self._image(given["alt"])
            case "a":
                self._links.append((given.get("href", ""), len(self._out.parts)))
            case "ol" | "ul":
                self._lists.append(ItemList(piece.name == "ol", given, self._loops, self._branches))
            case "li":
                self._item(given.get("value", ""))
            case "sup" | "sub":
                self._scripts.append(piece.name)
            case name if name in _STRUCK:
                self._out.text("~~")
            case "td" | "th":
                self._out.space()

    def end(self, name: str) -> None:
        if self._unseen:
            if name in self._unseen:
                while self._unseen.pop() != name:
                    pass
            return
        if name in self._as_written:
            while self._as_written.pop() != name:
                pass
        if name == "a" and self._links:
            self._address(*self._links.pop())
        elif name in {"ol", "ul"} and self._lists:
            self._end_list()
        elif name in self._scripts:
            self._scripts.remove(name)
        elif name in _STRUCK:
            self._out.text("~~")
        self._space_around(name)

    def _keep_lines(self, name: str, style: str) -> None:
        if name in VOID:
            return
        if not self._as_written and (name == "pre" or _LINES_KEPT.search(style)):
            self._spaces_go = bool(_SPACES_GO.search(style))
            self._as_written.append(name)
        elif self._as_written:
            self._as_written.append(name)

    def _space_around(self, name: str) -> None:
        nested = name in {"ol", "ul"} and self._lists
        if name in _APART or name in _ON_ITS_LINE:
            self._out.apart(2 if name in _APART and not nested else 1)

    def _image(self, alt: str) -> None:
        self._out.space()
        self._out.text(_template(alt))
        self._out.space()

    def _item(self, value: str) -> None:
        self._out.text("- ")
        if self._lists:
            open_list, place = self._lists[-1], len(self._out.parts) - 1
            loops, branches = self._loops - open_list.loops, self._branches - open_list.branches
            open_list.items.append(Item(place, value, loops, branched=branches > 0))

    def _end_list(self) -> None:
        for place, mark in self._lists.pop().marks():
            self._out.parts[place] = mark

    def _address(self, href: str, begin: int) -> None:
        url = _template(href)
        label = "".join(self._out.parts[begin:]).strip()
        shown = url.removeprefix("mailto:").removeprefix("tel:")
        if not label and shown:
            self._out.text(shown)
        elif url and not url.startswith("#") and label not in {url, shown}:
            self._out.space()
            self._out.text(f"({shown})")


def _template(source: str) -> str:
    """An attribute's value as plain text: with entities decoded, and with template tags."""
    parts = TAGS.split(source)
    return "".join(part if at % 2 else _plain(unescape(part)) for at, part in enumerate(parts))


def _plain(text: str) -> str:
    """Text in which no brace can become a template tag."""
    return text.replace("{", _BRACE)
