"""Generates a text form from HTML, for readers and email programs that do not show HTML."""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from html import unescape

from tidings.rendering.list_marks import Item, ItemList
from tidings.rendering.markup import VOID, Piece, names, pieces, prints_markup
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
_STYLE_VARIES = re.compile(r"(?:^|;|%\})\s*+\{\{|(?:display|visibility)\s*+:[^;:{]*+\{", re.IGNORECASE)
_READ = names("alt hidden href style")
"""The attributes that change the text, apart from the numbers of lists."""
_JOINED, _SPACE, _LINE = range(3)
"""How far the next word is from the one before."""


def text_from_html(html: str) -> tuple[str, bool]:
    """The text that a reader of the HTML would see, as a template, and whether it is right for all values.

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
    return reader.written(), reader.is_exact() and not prints_markup(html)


def text_of_finished(html: str) -> str:
    """The text that a reader of finished HTML would see. Braces in it are text."""
    return text_from_html(html.replace("{", "&#123;"))[0].replace(_BRACE, "{")


@dataclass(slots=True)
class _Block:
    """An open `if` or `for`, with the number of `texts` before it, and the elements that are open around it.

    The gaps are those before it, after its branches, and that its first word needs.
    """

    texts: int
    elements: object
    gap_before: int
    gap_after: int = _LINE
    gap_needed: int = _JOINED
    has_else: bool = False


class _Writer:
    """Writes text. White space is only written once text or a statement follows it.

    Line breaks before a statement are not repeated after it. So the break between list items ends up inside
    the loop that creates them, and the blank line before the list stays outside. The text is not `exact` if
    that joins words or lines on some way through the statements.
    """

    def __init__(self) -> None:
        self.parts: list[str] = []
        self.exact = True
        self._texts = 0
        self._blocks: list[_Block] = []
        self._gap = _LINE  # the least that any way has written since the last text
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
        self._texts, self._broken, self._gap = self._texts + 1, 0, _JOINED

    def statement(self, tag: str) -> None:
        if self._texts and self._breaks > self._broken:
            self.parts.append("\n" * (self._breaks - self._broken))
            self._broken, self._gap = self._breaks, _LINE
        elif self._texts and self._space and not self._broken:
            self.parts.append(" ")
            self._gap = max(self._gap, _SPACE)
        elif self._breaks or self._space:
            self._rely_on(_LINE if self._breaks else _SPACE)
        self._breaks, self._space = 0, False
        self.parts.append(tag)

    def branch(self, word: str, elements: object) -> None:
        """Follow the statement that begins with `word`. Each branch must leave the same `elements` open."""
        if word in {"if", "for"}:
            self._blocks.append(_Block(self._texts, elements, self._gap))
        elif word in {"elif", "else", "endif", "endfor"} and self._blocks:
            block = self._blocks[-1]
            block.gap_after = min(block.gap_after, self._gap)
            block.has_else |= word == "else"
            self.exact &= elements == block.elements
            self.exact &= word != "endfor" or block.gap_needed <= block.gap_after
            self._gap = block.gap_before
            if word.startswith("end"):
                self._blocks.pop()
                self._gap = block.gap_after if block.has_else else min(block.gap_after, block.gap_before)

    def _rely_on(self, gap: int) -> None:
        self.exact &= gap <= self._gap
        for block in self._blocks:
            if block.texts == self._texts:
                block.gap_needed = max(block.gap_needed, gap)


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

    def is_exact(self) -> bool:
        return self._out.exact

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
            modes = bool(self._unseen), bool(self._as_written), len(self._lists), len(self._scripts)
            self._out.branch(word, (modes, self._links[-1:]))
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
        if "{" in piece.head and not self._unseen and _text_varies(piece.head, given):
            self._out.exact = False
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
        ended = self._lists.pop()
        for place, mark in ended.marks():
            self._out.parts[place] = mark
            self._out.exact &= not (ended.ordered and mark == "- ")

    def _address(self, href: str, begin: int) -> None:
        url = _template(href)
        label = "".join(self._out.parts[begin:]).strip()
        shown = url.removeprefix("mailto:").removeprefix("tel:")
        if not label and shown:
            self._out.text(shown)
        elif url and not url.startswith("#") and label not in {url, shown}:
            self._out.space()
            self._out.text(f"({shown})")


def _text_varies(head: str, given: Mapping[str, str]) -> bool:
    """Whether the template tags in a start tag can hide the element, or choose between its attributes."""
    if "" in given and ("{{" in head or not _READ.isdisjoint(given)):
        return True
    style = given.get("style", "")
    return bool(_STYLE_VARIES.search(style) or ("{%" in style and _HIDDEN.search(style)))


def _template(source: str) -> str:
    """An attribute's value as plain text: with entities decoded, and with template tags."""
    parts = TAGS.split(source)
    return "".join(part if at % 2 else _plain(unescape(part)) for at, part in enumerate(parts))


def _plain(text: str) -> str:
    """Text in which no brace can become a template tag."""
    return text.replace("{", _BRACE)
