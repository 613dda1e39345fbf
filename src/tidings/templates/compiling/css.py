"""Style sheets copied into `style` attributes, because some mail clients drop style sheets.

The source itself is never parsed and written again: a parser would move what stands between the rows
of a table, and drop tags that a branch opens. The parser sees a shadow of it (elements, attributes and
style sheets without template tags); what it finds for each element is put into the source. The style
sheets stay too: media queries, dark mode and states such as `:hover` cannot be inlined. Nor can rules
that depend on the values (`varying_css`).
"""

from collections.abc import Iterator
from html import escape
from html.parser import HTMLParser

from css_inline import CSSInliner, InlineError

from tidings.rendering.syntax.markup import Attribute, Piece, is_style_sheet, prints_markup, scan_markup
from tidings.rendering.syntax.tags import TAGS, is_statement
from tidings.templates.compiling.tags import Tokens
from tidings.templates.compiling.varying_css import (
    BRANCH,
    END_BY_THEMSELVES,
    MOVES,
    VARIES,
    branches,
    certain,
    probes,
    unsettled,
)

MAX_DEPTH = 1_000
"""Elements inside one another. The parser looks through all that are open for each new one."""

_MARK = "data-tidings-element"
_INLINER = CSSInliner(link_tags="remove", keep_uninlined_css="none")  # It never loads a linked style sheet.
_QUOTE = '"'
_ENTITIES = {'"': "&quot;", "'": "&#x27;"}
_SELECTED_BY = frozenset({"class", "id"})


class NestedTooDeep(ValueError):
    """The source has too many elements inside one another; the message says how many may be."""


def inline_css(source: str, sheet: str | None = None) -> str:
    """The source with the rules of its `<style>` elements in the `style` of the elements they select.

    With `sheet`, the rules of that style sheet alone; it is added to the head if some render may need it.
    Left alone are elements that a template tag gives another class, id or attributes from render to render,
    and style sheets that hold statements or are for some media only. No style sheet is fetched.

    Raises:
        NestedTooDeep: it has more than `MAX_DEPTH` elements inside one another.
    """
    outline = TAGS.sub(lambda tag: "{%" if is_statement(tag[0]) else "", sheet or "")
    if "}{%" in "".join(outline.split()):  # a statement after a rule decides which rules there are
        return source.replace("</head>", f"<style>{sheet}</style></head>", 1)
    found = list(scan_markup(source))
    paths = list(branches(found, source))
    own = [(piece.text, path) for piece, path in zip(found, paths, strict=True) if is_style_sheet(piece)]
    sheets = [text for text, _ in own if "{%" not in text] if sheet is None else [sheet]
    if not any(sheets):
        return source
    tokens = Tokens(source + "".join(sheets))
    hidden, elements = (
        [tokens.hide_all(each) for each in sheets],
        "".join(_build_shadow_elements(found, source, paths)),
    )
    for text, path in own if sheet is None else [(hidden[0], "/")]:
        rules = TAGS.sub(lambda tag: "x" if tag[0].startswith("{{") else "", text)
        hidden.append(probes(rules, "nowhere" if "{%" in text else path))
    styles = _Styles()
    try:
        styles.feed(_INLINER.inline("".join(f"<style>{each}</style>" for each in hidden) + elements))
    except InlineError:  # a style sheet that cannot be read is left to the mail clients
        return source
    written, at, whole = [], 0, not (prints_markup(source) or any(map(_has_varying_attribute, found)))
    for number, style in sorted(styles.by_element.items()):
        kept = certain(style)
        whole &= kept == style
        if kept:
            begin, end, text = _build_style_edit(found[number], kept, tokens)
            written += [source[at:begin], text]
            at = end
    html = "".join([*written, source[at:]])
    return html.replace("</head>", f"<style>{sheet}</style></head>", 1) if sheet and not whole else html


class _Styles(HTMLParser):
    """Reads the style that was found for each marked element."""

    def __init__(self) -> None:
        super().__init__()
        self.by_element: dict[int, str] = {}

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:  # noqa: ARG002 - HTMLParser's signature
        given = dict(attrs)
        if (number := given.get(_MARK)) and (style := given.get("style")):
            self.by_element[int(number)] = style


def _build_shadow_elements(found: list[Piece], source: str, paths: list[str]) -> Iterator[str]:
    """The elements without text. Those that are to be styled carry their position in `found`."""
    depth, (moving, optional) = 0, unsettled(found, source)
    for number, piece in enumerate(found):
        if piece.name not in END_BY_THEMSELVES:
            depth = max(0, depth + {"start": 1, "end": -1}.get(piece.kind, 0))
            if depth > MAX_DEPTH:
                raise NestedTooDeep(f"its elements are nested more than {MAX_DEPTH:,} levels deep")
        if piece.kind == "start":
            head = _shadow_head(piece, number, optional=number in optional)
            yield f"<{piece.name} {BRANCH}='{paths[number]}' {MOVES if number in moving else ''}{head}>"
        elif piece.kind == "end":
            yield f"</{piece.name}>"


def _shadow_head(piece: Piece, number: int, *, optional: bool) -> str:
    attributes = [attribute for attribute in piece.attributes() if attribute.name != "style"]
    given = {attribute.name for attribute in attributes}
    varying = given if "" in given else {one.name for one in attributes if TAGS.search(one.value)}
    kept = [f" {one.name}={one.value or _QUOTE * 2}" for one in attributes if one.name not in varying]
    kept += [] if "" in given else [f' {name}=""' for name in varying]
    varying |= _SELECTED_BY if optional else set()
    kept += [f' {VARIES}="{escape(" ".join(varying))}"'] if varying else []
    kept += [] if _has_varying_attribute(piece) else [f' {_MARK}="{number}"']
    return "".join([*kept, "/" if piece.head.endswith("/") else ""])


def _has_varying_attribute(piece: Piece) -> bool:
    return "{" in piece.head and any(map(_selects_differently, piece.attributes()))


def _selects_differently(attribute: Attribute) -> bool:
    tags = TAGS.findall(attribute.value)
    return (
        not attribute.name
        or (attribute.name in _SELECTED_BY and bool(tags))
        or (attribute.name != "style" and any(tag.startswith("{%") for tag in tags))
    )


def _build_style_edit(piece: Piece, style: str, tokens: Tokens) -> tuple[int, int, str]:
    """Where the style goes in the source, and the attribute to put there: what was written comes last."""
    style = style.strip().removesuffix(";")
    for attribute in piece.attributes():
        if attribute.name == "style" and attribute.value:
            quote = attribute.quote or _QUOTE
            found = tokens.restore(_escape_style(style, quote))
            return attribute.begin, attribute.end, f"style={quote}{found}; {attribute.text}{quote}"
    return piece.head_begin, piece.head_begin, f' style="{tokens.restore(_escape_style(style, _QUOTE))}"'


def _escape_style(style: str, quote: str) -> str:
    return style.replace("&", "&amp;").replace(quote, _ENTITIES[quote])
