"""Generates a text form from HTML, for readers and email programs that do not show HTML."""

import re
from collections import Counter
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from functools import cache
from html import unescape

from tidings.rendering.engine.nodes import has_effect
from tidings.rendering.plaintext.list_marks import Item, ItemList
from tidings.rendering.plaintext.styles import Gap, Look, Sheet, look_of, look_varies
from tidings.rendering.plaintext.text_writer import TextWriter
from tidings.rendering.syntax.markup import VOID, Piece, is_sheet, names, pieces, prints_markup
from tidings.rendering.syntax.tags import TAGS, Statement, is_statement

_APART = names("blockquote dl figure h1 h2 h3 h4 h5 h6 ol p pre table ul")
_ON_ITS_LINE = names(
    "address article aside body caption center dd details div dt fieldset figcaption footer form header hr"
    " html legend li main nav option section summary tbody tfoot thead tr"
)
_ENDED_BY = {
    "p": _APART | _ON_ITS_LINE | names("td th"),
    "li": names("li"),
    "tr": names("tr"),
    **dict.fromkeys(("dd", "dt"), names("dd dt")),
    **dict.fromkeys(("td", "th"), names("td th tr")),
}
"""Elements that need no end tag, and the start tags that end them."""
_FIRST_BREAK = re.compile(r"(<pre\b[^<>]*+>)\r?\n", re.IGNORECASE)
_RELATIVE_SIZE = re.compile(r"(?!1em|100%)[\d.]++(?:em|%)|smaller|larger")
_BRACE = '{{ "{" }}'
_EMPTY_CELL = "[ ]"  # a dash before a figure would read as a minus
_FEW_PARTS = 9
_SCRIPTS = {
    "super": str.maketrans("0123456789+-=()", "⁰¹²³⁴⁵⁶⁷⁸⁹⁺⁻⁼⁽⁾"),
    "sub": str.maketrans("0123456789+-=()", "₀₁₂₃₄₅₆₇₈₉₊₋₌₍₎"),
}
_INVISIBLE = str.maketrans("", "", "\u00ad\u034f\u200b\u2060\ufeff")
"""Characters that allow a line break inside a word, or that fill up the preview text."""
_READ = names("alt hidden href style")
"""The attributes that change the text, apart from the numbers of lists."""


def text_from_html(html: str) -> tuple[str, bool]:
    """The text that a reader of the HTML would see, as a template, and whether it is right for all values.

    Paragraphs are separated, list items have a dash or their number, links become `label (url)`, and images
    become their `alt`. Expressions and statements do not change. They must not contain signs that trim white
    space.
    """
    at = 0
    html = _FIRST_BREAK.sub(r"\1", html)  # as browsers do
    sheets = (piece.text for piece in pieces(html) if is_sheet(piece)) if "<style" in html.lower() else ()
    # In finished HTML, the braces of the rules have become entities.
    reader = _Reader(Sheet(sheet.replace("&#123;", "{ ") for sheet in sheets))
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
class _Table:
    """The columns with a heading, the `last` of them, and the `marks` of empty cells in the current row."""

    headed: set[int] = field(default_factory=set)
    last: int = 0
    column: int = 0
    marks: str = ""


@dataclass(slots=True, eq=False)
class _Element:
    """An open element, with what its content inherits. `selectors` are the bits of the `Sheet`."""

    name: str
    look: Look
    selectors: int = 0
    unseen: bool = False
    struck: bool = False
    script: str = ""
    white_space: str = ""
    lettering: int = 0
    table: _Table | None = None
    begin: int = 0
    span: int = 1


class _Reader:
    """Converts elements into white space, marks and addresses."""

    def __init__(self, sheet: Sheet) -> None:
        self._out = TextWriter()
        self._sheet = sheet
        self._look_of = cache(look_of)
        self._open = [_Element("", look_of("", ""))]
        self._open_names = Counter[str]()
        self._lettering = 0
        self._loops = 0
        self._branches = 0
        self._lists: list[ItemList] = []
        self._links: list[tuple[str, int]] = []

    def written(self) -> str:
        while self._lists:
            self._end_list()
        return "".join(self._out.parts).strip() + "\n"

    def is_exact(self) -> bool:
        return self._out.exact and not self._sheet.varies

    def text(self, source: str) -> None:
        text, inside = unescape(source).translate(_INVISIBLE), self._open[-1]
        if inside.unseen or not text:
            return
        if inside.script:
            text = text.translate(_SCRIPTS[inside.script])
        if inside.white_space.startswith(("pre", "break-spaces")):
            self._lines(text, self._words if inside.white_space == "pre-line" else self._as_written)
        else:
            self._words(text)

    def _lines(self, text: str, write: Callable[[str], None]) -> None:
        *lines, last = text.replace("\xa0", " ").split("\n")
        for line in lines:
            write(line.rstrip())
            self._out.line_break()
        write(last)

    def _words(self, text: str) -> None:
        if text[:1].isspace():
            self._out.space()
        self._as_written(" ".join(text.split()))
        if text[-1:].isspace():
            self._out.space()

    def _as_written(self, text: str) -> None:
        if text:
            self._write(_plain(text))

    def _write(self, text: str) -> None:
        if self._lettering != self._open[-1].lettering:
            self._lettering = self._open[-1].lettering
            self._out.separate(Gap.EDGE)
        self._out.text(text)

    def tag(self, tag: str) -> None:
        inside = self._open[-1]
        if is_statement(tag):
            self._out.statement(tag)
            self._out.exact &= not (inside.name == "tr" and inside.table and inside.table.headed)
            word = Statement(tag).word
            self._loops += {"for": 1, "endfor": -1}.get(word, 0)
            self._branches += {"if": 1, "endif": -1}.get(word, 0)
            self._out.branch(word, (inside, len(self._lists), self._links[-1:]))
        elif tag.startswith("{{") and not inside.unseen:
            if inside.script:  # 19<sup>{{ cents }}</sup> is not 1999
                self._out.text("^" if inside.script == "super" else "_")
                self._out.exact = False
            self._write(tag)

    def statements(self, source: str) -> None:
        for tag in filter(is_statement, TAGS.findall(source)):
            self.tag(tag)

    def start(self, piece: Piece) -> None:
        given = {attribute.name: attribute.text for attribute in piece.attributes()}
        if piece.name == "body":
            self.end("head")
        while piece.name in _ENDED_BY.get(self._open[-1].name, ()):
            self._close()
        parent, element = self._open[-1], self._element(piece.name, given)
        if "{" in piece.head and not parent.unseen and _text_varies(piece.head, given, self._sheet):
            self._out.exact = False
        if piece.name not in VOID:
            self._open.append(element)
            self._open_names[piece.name] += 1
        if not element.unseen:
            self._out.separate(Gap.EDGE if piece.name == "img" else element.look.before)
            self._out.separate(parent.look.between)
            self._seen(piece, given)
            if element.struck and not parent.struck:
                self._out.text("~~")

    def _element(self, name: str, given: Mapping[str, str]) -> _Element:
        parent = self._open[-1]
        style, selectors = self._sheet.style_of(name, given, parent.selectors)
        look = self._look_of(name, f"{style};{given.get('style', '')}")
        lettering = look.lettering or given.get("size", "")
        outer = parent.lettering if _RELATIVE_SIZE.match(lettering) else 0
        span, is_layout = given.get("colspan", "")[:3], given.get("role") in {"presentation", "none"}
        return _Element(
            name,
            look,
            selectors,
            unseen=parent.unseen or look.hidden or "hidden" in given,
            struck=parent.struck or (look.struck and name not in VOID),
            script=look.align if look.align in _SCRIPTS and look.before < Gap.SPACE else parent.script,
            white_space=look.white_space or parent.white_space,
            lettering=hash((outer, lettering)) if lettering else parent.lettering,
            table=parent.table if name != "table" else None if is_layout else _Table(),
            begin=len(self._out.parts),
            span=int(span) if span.isdecimal() else 1,
        )

    def _seen(self, piece: Piece, given: Mapping[str, str]) -> None:
        self._space_around(piece.name)
        match piece.name:
            case "br":
                self._out.line_break()
            case "hr":
                self._out.text("---")
                self._space_around("hr")
            case "img" if given.get("alt"):
                self._out.space()
                self._out.text(_template(given["alt"]))
                self._out.space()
            case "a":
                self._links.append((given.get("href", ""), len(self._out.parts)))
            case "ol" | "ul":
                self._lists.append(ItemList(piece.name == "ol", given, self._loops, self._branches))
            case "li":
                self._item(given.get("value", ""))
            case "tr" if table := self._open[-1].table:
                table.column, table.marks = 0, ""
            case "td" | "th":
                self._out.space()

    def end(self, name: str) -> None:
        while self._open_names[name] and self._open[-1].name != name:
            self._close()
        if not self._open[-1].unseen:
            if name == "a" and self._links:
                self._address(*self._links.pop())
            elif name in {"ol", "ul"} and self._lists:
                self._end_list()
        if self._open_names[name]:
            self._close()
        elif not self._open[-1].unseen:
            self._space_around(name)

    def _close(self) -> None:
        element, parent = self._open.pop(), self._open[-1]
        self._open_names[element.name] -= 1
        if not element.unseen:
            if element.struck and not parent.struck:
                self._out.text("~~")
            if element.table and element.name in {"td", "th"}:
                self._end_cell(element, element.table)
            self._out.separate(max(element.look.after, parent.look.between))
            self._space_around(element.name)

    def _end_cell(self, cell: _Element, table: _Table) -> None:
        """Mark empty cells below headings, so that the cells after them keep their columns."""
        parts, column, table.column = self._out.parts, table.column, table.column + cell.span
        first = next((at for at in range(cell.begin, len(parts)) if parts[at].strip()), None)
        # Layouts use `th` for their columns, and a single heading is a title.
        columns = range(column, min(table.column, table.last)) if cell.name == "td" else ()
        marked = table.headed.intersection(columns)
        if first is None:
            table.marks += f"{_EMPTY_CELL} " * len(marked)
            return
        start = "".join(parts[first : first + _FEW_PARTS]).replace(_BRACE, "(")
        certain = TAGS.sub("", start.partition("{%")[0])
        if column in marked and not certain.strip():
            tests = (f'({tag[2:-2]})|text|trim == ""' for tag in TAGS.findall(start))
            can_repeat = "{%" not in start and not has_effect(start)
            self._out.exact &= can_repeat and len(parts) <= first + _FEW_PARTS
            parts[-1] += f'{{{{ "{_EMPTY_CELL}" if {" and ".join(tests)} }}}}' if self._out.exact else ""
        if cell.name == "th" or self._open[-2].name == "thead":
            table.headed.add(column)
            table.last = max(table.last, column)
        parts[first], table.marks = table.marks + parts[first], ""

    def _space_around(self, name: str) -> None:
        nested = name in {"ol", "ul"} and self._lists
        if name in _APART or name in _ON_ITS_LINE:
            self._out.apart(2 if name in _APART and not nested else 1)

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


def _text_varies(head: str, given: Mapping[str, str], sheet: Sheet) -> bool:
    """Whether the template tags in a start tag can change its look, or choose between its attributes."""
    if "" in given and ("{{" in head or not _READ.isdisjoint(given)):
        return True
    chosen = (name for name, value in given.items() if "" in given or "{" in value)
    return any(map(sheet.selects_by, chosen)) or look_varies(given.get("style", ""))


def _template(source: str) -> str:
    """An attribute's value as plain text: with entities decoded, and with template tags."""
    parts = TAGS.split(source)
    return "".join(part if at % 2 else _plain(unescape(part)) for at, part in enumerate(parts))


def _plain(text: str) -> str:
    """Text in which no brace can become a template tag."""
    return text.replace("{", _BRACE)
