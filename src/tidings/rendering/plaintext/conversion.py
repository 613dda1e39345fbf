"""Generates a text form from HTML, for readers and email programs that do not show HTML."""

import re
from collections import Counter
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from functools import cache
from html import unescape

from tidings.rendering.engine.nodes import has_side_effect
from tidings.rendering.plaintext.list_marks import HtmlList, ListItem
from tidings.rendering.plaintext.styles import ComputedStyle, Gap, StyleSheet, compute_style, style_varies
from tidings.rendering.plaintext.text_writer import TextWriter
from tidings.rendering.syntax.markup import VOID, Piece, is_style_sheet, name_set, prints_markup, scan_markup
from tidings.rendering.syntax.tags import TAGS, Statement, is_statement

_PARAGRAPHS = name_set("blockquote dl figure h1 h2 h3 h4 h5 h6 ol p pre table ul")
_ON_ITS_LINE = name_set(
    "address article aside body caption center dd details div dt fieldset figcaption footer form header hr"
    " html legend li main nav option section summary tbody tfoot thead tr"
)
_ENDED_BY = {
    "p": _PARAGRAPHS | _ON_ITS_LINE | name_set("td th"),
    "li": name_set("li"),
    "tr": name_set("tr"),
    **dict.fromkeys(("dd", "dt"), name_set("dd dt")),
    **dict.fromkeys(("td", "th"), name_set("td th tr")),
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
_READ = name_set("alt hidden href style")
"""The attributes that change the text, apart from the numbers of lists."""


def text_from_html(html: str) -> tuple[str, bool]:
    """Convert an HTML template to a plain text template; returns it and whether the conversion is exact.

    It is exact if the text matches the HTML for all values of the variables. Paragraphs are separated, list
    items get a dash or their number, links become `label (url)`, and images become their `alt`. `{{ … }}` and
    `{% … %}` are copied unchanged, and must not use white space control such as `{%-`.
    """
    at = 0
    html = _FIRST_BREAK.sub(r"\1", html)  # as browsers do
    pieces = list(scan_markup(html))
    sheets = (piece.text for piece in pieces if is_style_sheet(piece))
    # In finished HTML, the braces of the rules have become entities.
    converter = _HtmlConverter(StyleSheet(sheet.replace("&#123;", "{ ") for sheet in sheets))
    for piece in pieces:
        if at < piece.begin:
            converter.handle_text(html[at : piece.begin])
        if piece.kind == "tag":
            converter.handle_template_tag(html[piece.begin : piece.end])
        elif piece.kind == "start":
            converter.handle_start_tag(piece)
        elif piece.kind == "end":
            converter.handle_end_tag(piece.name)
        else:  # branches and loops in a comment or a title also apply to what follows it
            converter.handle_statements(html[piece.begin : piece.end])
        at = piece.end
    converter.handle_text(html[at:])
    return converter.finish(), converter.is_exact() and not prints_markup(html)


def text_from_rendered_html(html: str) -> str:
    """Convert rendered HTML to the plain text that its reader would see. Braces in it are literal."""
    return text_from_html(html.replace("{", "&#123;"))[0].replace(_BRACE, "{")


@dataclass(slots=True)
class _Table:
    """Tracks the columns of an HTML table while it is converted to plain text.

    `headed` are the columns with a heading, and `last` is the last of them. `marks` collects placeholders for
    empty cells. They are written before the next cell with text, so that it stays in its column.
    """

    headed: set[int] = field(default_factory=set)
    last: int = 0
    column: int = 0
    marks: str = ""


@dataclass(slots=True, eq=False)
class _Element:
    """An HTML element whose end tag has not been read yet, with the styles that its content inherits.

    `selectors` is a bit set of the parts of CSS selectors that its children may match next.
    """

    name: str
    computed: ComputedStyle
    selectors: int = 0
    unseen: bool = False
    struck: bool = False
    script: str = ""
    white_space: str = ""
    lettering: int = 0
    table: _Table | None = None
    begin: int = 0
    span: int = 1


class _HtmlConverter:
    """Converts HTML to plain text: elements become white space, list markers and link addresses."""

    def __init__(self, sheet: StyleSheet) -> None:
        self._out = TextWriter()
        self._sheet = sheet
        self._compute_style = cache(compute_style)
        self._open = [_Element("", compute_style("", ""))]
        self._open_names = Counter[str]()
        self._lettering = 0
        self._loops = 0
        self._branches = 0
        self._lists: list[HtmlList] = []
        self._links: list[tuple[str, int]] = []

    def finish(self) -> str:
        """Close the open lists, and return the plain text."""
        while self._lists:
            self._end_list()
        return "".join(self._out.parts).strip() + "\n"

    def is_exact(self) -> bool:
        """Whether the generated text template matches the HTML for all values of its variables."""
        return self._out.exact and not self._sheet.varies

    def handle_text(self, source: str) -> None:
        text = unescape(source).translate(_INVISIBLE)
        inside = self._open[-1]
        if inside.unseen or not text:
            return
        if inside.script:
            text = text.translate(_SCRIPTS[inside.script])
        if inside.white_space.startswith(("pre", "break-spaces")):
            self._write_lines(
                text, self._write_words if inside.white_space == "pre-line" else self._write_verbatim
            )
        else:
            self._write_words(text)

    def _write_lines(self, text: str, write: Callable[[str], None]) -> None:
        *lines, last = text.replace("\xa0", " ").split("\n")
        for line in lines:
            write(line.rstrip())
            self._out.request_line_break()
        write(last)

    def _write_words(self, text: str) -> None:
        if text[:1].isspace():
            self._out.request_space()
        self._write_verbatim(" ".join(text.split()))
        if text[-1:].isspace():
            self._out.request_space()

    def _write_verbatim(self, text: str) -> None:
        if text:
            self._append_text(_escape_braces(text))

    def _append_text(self, text: str) -> None:
        """Append text to the plain text output.

        Adjacent digits in different fonts are separated, so that a price of 19 with a small 99 is not 1999.
        """
        if self._lettering != self._open[-1].lettering:
            self._lettering = self._open[-1].lettering
            self._out.request_gap(Gap.EDGE)
        self._out.write_text(text)

    def handle_template_tag(self, tag: str) -> None:
        inside = self._open[-1]
        if is_statement(tag):
            self._out.write_statement(tag)
            self._out.exact &= not (inside.name == "tr" and inside.table and inside.table.headed)
            word = Statement(tag).word
            self._loops += {"for": 1, "endfor": -1}.get(word, 0)
            self._branches += {"if": 1, "endif": -1}.get(word, 0)
            self._out.track_branch(word, (inside, len(self._lists), self._links[-1:]))
        elif tag.startswith("{{") and not inside.unseen:
            if inside.script:  # 19<sup>{{ cents }}</sup> is not 1999
                self._out.write_text("^" if inside.script == "super" else "_")
                self._out.exact = False
            self._append_text(tag)

    def handle_statements(self, source: str) -> None:
        """Copy the `{% … %}` statements in invisible HTML, such as a comment, to the text template.

        A branch or loop that starts there also applies to the visible text after it.
        """
        for tag in filter(is_statement, TAGS.findall(source)):
            self.handle_template_tag(tag)

    def handle_start_tag(self, piece: Piece) -> None:
        attributes = {attribute.name: attribute.text for attribute in piece.attributes()}
        if piece.name == "body":
            self.handle_end_tag("head")
        while piece.name in _ENDED_BY.get(self._open[-1].name, ()):
            self._close_element()
        parent = self._open[-1]
        element = self._build_element(piece.name, attributes)
        if "{" in piece.head and not parent.unseen and _text_varies(piece.head, attributes, self._sheet):
            self._out.exact = False
        if piece.name not in VOID:
            self._open.append(element)
            self._open_names[piece.name] += 1
        if not element.unseen:
            self._out.request_gap(Gap.EDGE if piece.name == "img" else element.computed.before)
            self._out.request_gap(parent.computed.between)
            self._start_visible_element(piece, attributes)
            if element.struck and not parent.struck:
                self._out.write_text("~~")

    def _build_element(self, name: str, attributes: Mapping[str, str]) -> _Element:
        parent = self._open[-1]
        style, selectors = self._sheet.match_element(name, attributes, parent.selectors)
        computed = self._compute_style(name, f"{style};{attributes.get('style', '')}")
        lettering = computed.lettering or attributes.get("size", "")
        outer = parent.lettering if _RELATIVE_SIZE.match(lettering) else 0
        span = attributes.get("colspan", "")[:3]
        is_layout = attributes.get("role") in {"presentation", "none"}
        return _Element(
            name,
            computed,
            selectors,
            unseen=parent.unseen or computed.hidden or "hidden" in attributes,
            struck=parent.struck or (computed.struck and name not in VOID),
            script=computed.align
            if computed.align in _SCRIPTS and computed.before < Gap.SPACE
            else parent.script,
            white_space=computed.white_space or parent.white_space,
            lettering=hash((outer, lettering)) if lettering else parent.lettering,
            table=parent.table if name != "table" else None if is_layout else _Table(),
            begin=len(self._out.parts),
            span=int(span) if span.isdecimal() else 1,
        )

    def _start_visible_element(self, piece: Piece, attributes: Mapping[str, str]) -> None:
        self._break_around_block(piece.name)
        match piece.name:
            case "br":
                self._out.request_line_break()
            case "hr":
                self._out.write_text("---")
                self._break_around_block("hr")
            case "img" if attributes.get("alt"):
                self._out.request_space()
                self._out.write_text(_attribute_to_text(attributes["alt"]))
                self._out.request_space()
            case "a":
                self._links.append((attributes.get("href", ""), len(self._out.parts)))
            case "ol" | "ul":
                self._lists.append(HtmlList(piece.name == "ol", attributes, self._loops, self._branches))
            case "li":
                self._start_list_item(attributes.get("value", ""))
            case "tr" if table := self._open[-1].table:
                table.column = 0
                table.marks = ""
            case "td" | "th":
                self._out.request_space()

    def handle_end_tag(self, name: str) -> None:
        while self._open_names[name] and self._open[-1].name != name:
            self._close_element()
        if not self._open[-1].unseen:
            if name == "a" and self._links:
                self._write_link_address(*self._links.pop())
            elif name in {"ol", "ul"} and self._lists:
                self._end_list()
        if self._open_names[name]:
            self._close_element()
        elif not self._open[-1].unseen:
            self._break_around_block(name)

    def _close_element(self) -> None:
        element = self._open.pop()
        parent = self._open[-1]
        self._open_names[element.name] -= 1
        if element.name == "li":
            self._out.end_item()
        if not element.unseen:
            if element.struck and not parent.struck:
                self._out.write_text("~~")
            if element.table and element.name in {"td", "th"}:
                self._end_cell(element, element.table)
            self._out.request_gap(max(element.computed.after, parent.computed.between))
            self._break_around_block(element.name)

    def _end_cell(self, cell: _Element, table: _Table) -> None:
        """Mark empty cells below headings, so that the cells after them keep their columns."""
        parts = self._out.parts
        column = table.column
        table.column = table.column + cell.span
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
            can_repeat = "{%" not in start and not has_side_effect(start)
            self._out.exact &= can_repeat and len(parts) <= first + _FEW_PARTS
            if self._out.exact:  # Without `else`, the renderer would search the text for a printed null.
                parts[-1] += f'{{{{ "{_EMPTY_CELL}" if {" and ".join(tests)} else "" }}}}'
        if cell.name == "th" or self._open[-2].name == "thead":
            table.headed.add(column)
            table.last = max(table.last, column)
        parts[first] = table.marks + parts[first]
        table.marks = ""

    def _break_around_block(self, name: str) -> None:
        """Request the line break or blank line before or after a block element."""
        nested = name in {"ol", "ul"} and self._lists
        if name in _PARAGRAPHS or name in _ON_ITS_LINE:
            self._out.ensure_line_breaks(2 if name in _PARAGRAPHS and not nested else 1)

    def _start_list_item(self, value: str) -> None:
        self._out.write_mark("- ")
        if self._lists:
            open_list = self._lists[-1]
            position = len(self._out.parts) - 1
            loops = self._loops - open_list.loops
            branches = self._branches - open_list.branches
            open_list.items.append(ListItem(position, value, loops, branched=branches > 0))

    def _end_list(self) -> None:
        ended = self._lists.pop()
        for position, mark in ended.marks():
            self._out.parts[position] = mark
            self._out.exact &= not (ended.ordered and mark == "- ")

    def _write_link_address(self, href: str, begin: int) -> None:
        url = _attribute_to_text(href)
        label = "".join(self._out.parts[begin:]).strip()
        shown = url.removeprefix("mailto:").removeprefix("tel:")
        if not label and shown:
            self._out.write_text(shown)
        elif url and not url.startswith("#") and label not in {url, shown}:
            self._out.request_space()
            self._out.write_text(f"({shown})")


def _text_varies(head: str, attributes: Mapping[str, str], sheet: StyleSheet) -> bool:
    """Whether template variables in an HTML start tag may change the plain text of its element.

    They may if they affect its CSS style, or decide which attributes it has.
    """
    if "" in attributes and ("{{" in head or not _READ.isdisjoint(attributes)):
        return True
    chosen = (name for name, value in attributes.items() if "" in attributes or "{" in value)
    return any(map(sheet.selects_by, chosen)) or style_varies(attributes.get("style", ""))


def _attribute_to_text(source: str) -> str:
    """An attribute's value as plain text: with entities decoded, and with template tags."""
    parts = TAGS.split(source)
    return "".join(part if at % 2 else _escape_braces(unescape(part)) for at, part in enumerate(parts))


def _escape_braces(text: str) -> str:
    """Text in which no brace can become a template tag."""
    return text.replace("{", _BRACE)
