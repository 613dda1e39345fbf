"""Markdown to HTML, with the template tags in it kept where they were.

The parser sees a word in place of each tag, so values are never read as Markdown. Each tag stays on its
line, so that an error about the HTML names the line of the Markdown.

HTML in the source is text, because writers type `<your name>` more often than elements, and one open
element would break the layout. Only `<br>` and end tags are certainly meant as HTML. The first is a line
break, and the others are refused.
"""

import re
from collections.abc import Iterator
from html import escape, unescape
from typing import Final

from markdown_it import MarkdownIt
from markdown_it.rules_block import StateBlock
from markdown_it.rules_inline import StateInline
from markdown_it.token import Token

from tidings.rendering.syntax.markup import VOID, scan_markup
from tidings.rendering.syntax.tags import TAGS, Statement
from tidings.templates.compiling.expansion import MAX_EXPANDED
from tidings.templates.compiling.markdown.comments import without_comments
from tidings.templates.compiling.markdown.leniency import (
    with_closed_bold,
    with_list_items,
    with_whole_targets,
)
from tidings.templates.compiling.markdown.links import (
    bare_addresses,
    safe_target,
    with_bare_links,
    with_encoded_labels,
)
from tidings.templates.compiling.markdown.references import parse_with_references
from tidings.templates.compiling.markdown.rows import Line, count_cells, parse_with_whole_rows
from tidings.templates.compiling.markdown.statements import JOINED, Block, joined, nesting
from tidings.templates.compiling.tags import TOKEN_START, Tokens

MAX_DEPTH: Final = 30
"""Elements inside one another. The parser drops what is deeper, and tries each `[` this many times."""

_SURPRISING: Final = ("code", "lheading")
"""Rules that catch ordinary text: an indented line, and a line above dashes."""
_OF_LAYOUTS: Final = frozenset({"block", "extends"})
_RAW: Final = re.compile(r"\{%[-+]?\s*+raw\s*+[-+]?%\}(.*)\{%[^{]*+", re.DOTALL)
_BLANK: Final = re.compile(r"^[^\S\n]++$", re.MULTILINE)
_LITERAL: Final = re.compile(r"(?<=[^\W_])\*(?=[^\W_])|\*\|[\w:]++\|\*")
"""The star of `2*3`, and Mailchimp's merge tags, about which the author is warned later."""
_BRACE: Final = re.compile(rf"\{{(?![A-Za-z])|\{{(?={TOKEN_START})")
_LANGUAGE: Final = re.compile(r"[\w+#.-]*+", re.ASCII)
_EMPHASIS: Final = re.compile(r"[*_]")
_LONG_ADDRESS: Final = re.compile(r">(?:https?://|www\.)[^\s<]{20}", re.IGNORECASE)
"""The start of a link's label that is too wide for a column on a phone."""
_BREAK_OR_END_TAG: Final = re.compile(r"(?P<br></?br *+/?> *+)|</[a-z][a-z\d-]*+ *+>", re.IGNORECASE)


class MarkdownError(ValueError):
    """The source cannot become an email. The message begins with the line, where that is known."""


class EndTagError(MarkdownError):
    """The source has an HTML element, whose tags the readers would see."""


def translate_markdown(source: str) -> str:
    """The HTML for a source whose tags compile. HTML in the source is text, and comments are left out.

    Raises:
        MarkdownError: a statement stands where it cannot work, a row has too many cells, there is an end
            tag outside code, or the result is too long.
    """
    html = _Translator(source).html()
    _check_statements(html)
    return html


def check_length(length: int) -> None:
    """Raise `MarkdownError` if HTML of this length could not be rendered."""
    if length > MAX_EXPANDED:
        raise MarkdownError(f"as HTML, it is longer than {MAX_EXPANDED:,} characters")


class _Parser(MarkdownIt):
    """Leaves addresses as they were typed, because tags are hidden in them."""

    def normalizeLink(self, url: str) -> str:  # noqa: N802 - the library's name
        return url

    def normalizeLinkText(self, link: str) -> str:  # noqa: N802 - the library's name
        return link

    def validateLink(self, url: str) -> bool:  # noqa: N802 - the library's name
        """A link to a file gets a warning later. As text, it would get none."""
        return url.lower().startswith("file:") or super().validateLink(url)


class _Translator:
    def __init__(self, source: str) -> None:
        self._tokens = Tokens(source + unescape(source))
        # The brackets are punctuation, so that `**` beside a statement still begins or ends bold text.
        self._statement = re.compile(f"⸨{self._tokens.pattern.pattern}⸩")
        self._statements = re.compile(rf"(?:{self._statement.pattern}\s*+)++")
        hidden = self._hide_tags_and_signs(source.replace("\r\n", "\n").replace("\r", "\n"))
        self._lines, self._parsed = parse_with_whole_rows(
            hidden.split("\n"), self._prints_nothing, self._parse
        )
        self._line = 0
        self._length = 0

    def html(self) -> str:
        blocks = self._translate_blocks(iter(self._parsed))
        html = "".join(block.html() for block in joined(blocks))
        return self._tokens.restore(self._statement.sub(lambda found: found[0][1:-1], html))

    def _parse(self, lines: list[Line]) -> list[Token]:
        parser = _Parser("js-default", {"maxNesting": MAX_DEPTH}).disable(_SURPRISING)
        ends = ["paragraph", "blockquote"]
        parser.block.ruler.before("table", "statements", self._read_statements, {"alt": ends})
        parser.inline.ruler.after("autolink", "html_tag", _read_html_tag)
        texts = [line.text for line in lines]
        # A definition counts everywhere, so one that depends on a condition would give others its link.
        return parse_with_references(parser, "\n".join(texts), self._find_enclosed_lines(texts))

    def _prints_nothing(self, hidden: str) -> bool:
        """Whether a text consists of statements, of which none inserts a partial."""
        words = (Statement(self._tokens.tag(found)).word for found in self._statement.finditer(hidden))
        return bool(self._statements.fullmatch(hidden.strip())) and "include" not in words

    def _find_enclosed_lines(self, lines: list[str]) -> set[int]:
        """The numbers of the lines that begin inside a statement, such as `if`."""
        enclosed = set()
        depth = 0
        for number, line in enumerate(lines):
            if depth:
                enclosed.add(number)
            depth += sum(nesting(self._tokens.tag(found)) for found in self._statement.finditer(line))
        return enclosed

    def _hide_tags_and_signs(self, source: str) -> str:
        """The source with words for its tags, and for the signs that are not meant as Markdown."""
        text = TAGS.sub(lambda tag: self._hide_tag(tag[0]), source)
        text = without_comments(with_list_items(_BLANK.sub("", text)), self._tokens)
        text = with_whole_targets(text, self._tokens)
        pieces, at = [], 0
        for begin, end in bare_addresses(text):
            pieces += [text[at:begin], _EMPHASIS.sub(self._hide_sign, text[begin:end])]
            at = end
        text = _LITERAL.sub(self._hide_sign, "".join([*pieces, text[at:]]))
        return with_closed_bold(text, self._tokens)

    def _hide_tag(self, tag: str) -> str:
        if raw := _RAW.fullmatch(tag):
            return raw[1]  # `_escape_text` keeps its braces from beginning a tag
        word = self._tokens.hide(tag)
        return word if tag.startswith("{{") else f"⸨{word}⸩"

    def _hide_sign(self, sign: re.Match[str]) -> str:
        return self._tokens.hide(sign[0])

    def _read_statements(self, state: StateBlock, line: int, _end: int, silent: bool) -> bool:  # noqa: FBT001 - the library's signature
        """The parser's rule for a line of statements. In a table, that line stays a row."""
        found = self._statements.fullmatch(
            state.src, state.bMarks[line] + state.tShift[line], state.eMarks[line]
        )
        if not found or (silent and state.parentType == "table"):
            return False
        if not silent:
            token = state.push("statements", "", 0)
            token.content = found[0]
            token.map = [line, line + 1]
            state.line = line + 1
        return True

    def _translate_blocks(self, tokens: Iterator[Token]) -> list[Block]:
        """The blocks up to the end of the element that is open."""
        blocks: list[Block] = []
        for token in tokens:
            if token.nesting < 0:
                break
            first, last = token.map or (0, 0)
            number = max(self._lines[first].number, self._line)
            if token.nesting and token.level >= MAX_DEPTH - 1:
                raise MarkdownError(
                    f"line {number + 1}: its lists and quotations are nested too deeply. "
                    f"The limit is {MAX_DEPTH - 1} levels"
                )
            lines = "\n" * (number - self._line)
            self._line = number
            if token.type == "statements":
                blocks += self._statement_blocks(token.content, lines, first)
            elif token.nesting:
                blocks += self._translate_element(token, self._translate_blocks(tokens), lines, (first, last))
            else:
                blocks.append(Block(token.type, first, last, [lines + self._translate_leaf(token)]))
        return blocks

    def _statement_blocks(self, hidden: str, lines: str, line: int) -> Iterator[Block]:
        for found in self._statement.finditer(hidden):
            tag = self._tokens.tag(found)
            name = "partial" if Statement(tag).word == "include" else ""
            yield Block(name, line, line + 1, [lines + found[0]], nesting=nesting(tag))
            lines = ""

    def _translate_element(
        self, token: Token, children: list[Block], lines: str, span: tuple[int, int]
    ) -> list[Block]:
        """The block of an element, followed by the statements that only seem to be its last rows."""
        line = self._lines[span[0]]
        if token.tag == "tr" and self._statements.fullmatch(row := line.text.strip(" \t>|")):
            return list(self._statement_blocks(row, lines, span[0]))
        if token.tag == "tr":
            _check_cells(line, len(children))
        after = _cut_trailing_statements(children) if token.tag in {"tbody", "table"} else []
        inside = [child.html() for child in joined(children)]
        if token.tag in {"td", "th"} and _LONG_ADDRESS.search("".join(inside)):
            token.attrs["class"] = "long-address"
        start_tag = "" if token.hidden else self._count_toward_limit(self._start_tag(token))
        if token.tag == "table":
            table = ["<div>", start_tag, *inside, "</table></div>"]
            return [Block("div", *span, table, f'{lines}<div class="table-frame">'), *after]
        if token.tag in JOINED:
            inside.insert(0, lines)
        else:
            start_tag = lines + start_tag
        return [Block("text" if token.hidden else token.tag, *span, inside, start_tag), *after]

    def _translate_leaf(self, token: Token) -> str:
        if token.type == "hr":
            return self._count_toward_limit("<hr>")
        if token.type == "fence":
            self._line += token.content.count("\n") + 1
            is_language = _LANGUAGE.fullmatch(self._tokens.restore(token.info).strip())
            code = f"{'' if is_language else token.info.strip()}\n{token.content}"
            return self._count_toward_limit(f"<pre>{_escape_text(code)}</pre>")
        inline = with_encoded_labels(with_bare_links(token.children or []), self._tokens)
        # Each piece is counted immediately, because references can repeat a long address many times.
        return "".join(self._count_toward_limit(self._translate_inline_token(piece)) for piece in inline)

    def _translate_inline_token(self, token: Token) -> str:
        if token.type in {"softbreak", "hardbreak"}:
            self._line += 1
            return "<br>\n"
        if token.type == "end_tag":
            raise EndTagError(
                f"line {self._line + 1}: readers would see {token.content}, because HTML in Markdown is "
                "text. Write Markdown instead, or put the HTML into a partial and include that. "
                f"To show the tag, write \\{token.content}"
            )
        if token.type == "code_inline":
            return f"<code>{_escape_text(token.content)}</code>"
        if token.type == "image":
            token.attrs["alt"] = "".join(child.content for child in token.children or [])
        if not token.tag:
            return _escape_text(token.content)
        return f"</{token.tag}>" if token.nesting < 0 else self._start_tag(token)

    def _start_tag(self, token: Token) -> str:
        values = {
            name: safe_target(str(value), self._tokens)
            if name in {"href", "src"}
            else _escape_text(str(value))
            for name, value in token.attrs.items()
        }
        attributes = "".join(f' {name}="{value}"' for name, value in values.items())
        return f"<{token.tag}{attributes}>"

    def _count_toward_limit(self, html: str) -> str:
        self._length += len(html)
        check_length(self._length)
        return html


def _read_html_tag(state: StateInline, silent: bool) -> bool:  # noqa: FBT001 - the library's signature
    """The parser's rule for `<br>` and end tags. It does not run in code, or after a backslash."""
    found = _BREAK_OR_END_TAG.match(state.src, state.pos, state.posMax)
    if not found:
        return False
    state.pos = found.end()
    if silent:
        return True
    if not found["br"]:
        state.push("end_tag", "", 0).content = found[0]
    elif not state.src.startswith("\n", state.pos):  # the end of a line is a break already
        state.push("break_tag", "br", 0).content = " "  # for the description of a picture
    return True


def _escape_text(text: str) -> str:
    """Escape a text. A brace that the author has escaped must not begin a tag."""
    return _BRACE.sub("&#123;", escape(text, quote=False).replace('"', "&quot;"))


def _check_cells(row: Line, columns: int) -> None:
    """Reject a row whose last cells the parser has dropped."""
    cells = count_cells(row.text)
    if cells > columns:
        raise MarkdownError(
            f"line {row.number + 1}: the row has {cells} cells, but the table's heading has only {columns}. "
            r"Add a heading, put each row on a line of its own, or write \| for a | in a cell"
        )


def _cut_trailing_statements(rows: list[Block]) -> list[Block]:
    """Remove and return the statements at the end of a table that do not end something begun in it."""
    keep = max((at + 1 for at, row in enumerate(rows) if row.name), default=0)
    depth = sum(row.nesting for row in rows[:keep])
    while depth > 0 and keep < len(rows):
        depth += rows[keep].nesting
        keep += 1
    after = rows[keep:]
    del rows[keep:]
    return after


def _check_statements(html: str) -> None:
    """Reject statements for layouts, and conditions or loops that would leave an element half written."""
    elements: list[str] = []
    begun: list[list[str]] = []
    for piece in scan_markup(html):
        if piece.kind in {"start", "end"} and piece.name not in VOID and piece.name != "p":
            elements = [*elements, piece.name] if piece.kind == "start" else elements[:-1]
        for tag in TAGS.findall(html, piece.begin, piece.end):
            word, step, problem = Statement(tag).word, nesting(tag), ""
            if word in _OF_LAYOUTS:
                problem = "cannot be used in Markdown, which always goes into the partial email-layout"
            elif begun and (step < 0 or word in {"else", "elif"}) and begun[-1] != elements:
                problem = (
                    "is not in the same list, cell or formatted text as the tag that it belongs to. "
                    "Put each of them on a line of its own"
                )
            if problem:
                line = html.count("\n", 0, piece.begin) + 1
                raise MarkdownError(f"line {line}: {tag} {problem}")
            begun[len(begun) + min(step, 0) :] = [elements] if step > 0 else []
