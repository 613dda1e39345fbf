"""Reads from CSS what plain text must reflect: whether an element is hidden, struck, raised or set apart."""

import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from enum import IntEnum
from functools import lru_cache

from tidings.rendering.syntax.markup import name_set
from tidings.rendering.syntax.tags import TAGS

MAX_CACHED_CHARS = 1_000
"""A cached style takes up to 20 times its length in memory, and callers can send styles of any length."""

MAX_SELECTOR_PARTS = 1_000
"""Parts of selectors that are compared with each element. Only rules that can change the text count."""

_DEFAULTS = {
    **dict.fromkeys(name_set("del s strike"), "text-decoration:line-through"),
    **dict.fromkeys(name_set("head template"), "display:none"),
    "button": "padding:1px",
    "big": "font-size:larger",
    "small": "font-size:smaller",
    "pre": "white-space:pre",
}
_BLOCKS = name_set("block flex flow-root grid list-item table table-caption table-row")
_DECISIVE = "display|visibility|opacity|max-height|float|text-decoration|vertical-align|white-space"
_DECLARATION = re.compile(
    rf"(?<![\w-])({_DECISIVE}|(?:margin|padding)(?:-left|-right)?|(?:min-|max-)?width|height|overflow"
    r"|flex-direction|font-size|position|animation)(?:-line|-name)?\s*+:([^;!]*+)(!\s*+important)?"
)
_VARIES = re.compile(rf"(?:^|;|%\}})\s*+\{{\{{|(?:{_DECISIVE})(?:-line)?\s*+:[^;:{{}}]*+\{{")
_ZERO = re.compile(r"0++(?:\.0++)?[a-z%]*+")
_COMMENT = re.compile(r"/\*.*?(?:\*/|\Z)|<!--|-->", re.DOTALL)
_UP_TO_BRACE = re.compile(r"([^{}]*+)([{}]|\Z)")
_POSITION = re.compile(
    r"(:not\()?:(?:first|last|only|nth)-(?:last-)?(?:child|of-type)(?:\([^()]*+\))?(?(1)\))"
    r"|(?<![^\s>])([\w.*-]++)\s*+[+~]\s*+(?=\2)"
)
_WITH_ATTRIBUTE = re.compile(r"([.#][\w-]++)\[[^\[\]]*+\]")
_SIMPLE = re.compile(r"[\w\s.#>*-]++")
_PART = re.compile(r"(>?) ?([^\s>]++)")
_KEY = re.compile(r"[.#]?[\w-]++")


class Gap(IntEnum):
    """The white space between an HTML element and its neighbour, as plain text must show it.

    `EDGE` becomes a space only between digits, so that a price of 19 with a superscript 99 does not read
    1999. `MARGIN` is a CSS margin or padding, and becomes a space unless it would detach punctuation.
    """

    NONE = 0
    EDGE = 1
    MARGIN = 2
    SPACE = 3
    LINE = 4


@dataclass(frozen=True, slots=True)
class ComputedStyle:
    """The CSS properties of an HTML element that affect its conversion to plain text.

    `between` is the white space between its children. `lettering` joins the element's own `font-size`,
    `position` and `vertical-align`. Adjacent digits are written as one number only if their `lettering` is
    the same, which keeps superscript cents apart from a price.
    """

    hidden: bool
    struck: bool
    align: str
    white_space: str
    lettering: str
    before: Gap
    after: Gap
    between: Gap


def compute_style(name: str, style: str) -> ComputedStyle:
    """Compute an element's style. The last declaration of a property wins, unless another is `!important`."""
    found = _DECLARATION.findall(f"{_DEFAULTS.get(name, '')};{_strip_comments_and_tags(style).lower()}")
    combine = _combine_cached if len(name) + len(style) <= MAX_CACHED_CHARS else _combine_declarations
    return combine(name, tuple(found))


def _combine_declarations(name: str, found: tuple[tuple[str, str, str], ...]) -> ComputedStyle:
    css: dict[str, str] = {}
    for key, value, _ in sorted(found, key=lambda declaration: bool(declaration[2])):
        css[key] = value.strip()
        if key in {"margin", "padding"} and (sides := value.split()):
            right = sides[:2][-1]
            css[f"{key}-right"] = right
            css[f"{key}-left"] = "".join(sides[3:]) or right
    between = Gap.LINE if "column" in css.get("flex-direction", "") else Gap.SPACE
    return ComputedStyle(
        hidden=_is_hidden(css),
        struck="line-through" in css.get("text-decoration", ""),
        # Emails often reset the alignment of these two elements, and move them by their position.
        align={"sup": "super", "sub": "sub"}.get(name) or css.get("vertical-align", ""),
        white_space=css.get("white-space", ""),
        lettering="".join(css.get(key, "") for key in ("font-size", "position", "vertical-align")),
        before=_gap_on_side(css, "left"),
        after=_gap_on_side(css, "right"),
        between=between if css.get("display", "").endswith(("flex", "grid")) else Gap.NONE,
    )


# Emails of one layout share their styles. The key leaves out `background`, whose URL may contain a secret.
_combine_cached = lru_cache(maxsize=256)(_combine_declarations)


def style_varies(style: str) -> bool:
    """Whether template tags in these CSS declarations can change an element's computed style."""
    style = style.lower()
    return bool(_VARIES.search(style) or _DECLARATION.search(style.partition("{%")[2].rpartition("{%")[0]))


class StyleSheet:
    """Matches CSS rules to elements by name, class, id and ancestors. It ignores rules inside `@media`.

    Each part of a selector is a bit. An element passes on the bits of the parts that its children may
    match next, so no element has to look at its ancestors.
    """

    def __init__(self, sources: Iterable[str]) -> None:
        source = "\n".join(sources)
        self.varies = bool(TAGS.search(source)) and style_varies(source)
        self._parts: list[frozenset[str]] = []
        self._rules: list[tuple[tuple[int, ...], int, str]] = []
        self._first = 0
        self._of_children = 0
        self._known: dict[tuple[str, str, str, int], tuple[str, int]] = {}
        for selectors, style in _parse_rules(source):
            computed = compute_style("", style)
            for selector in selectors.split(","):
                wider = _POSITION.sub("*", _WITH_ATTRIBUTE.sub(r"\1", selector.strip()))
                # A rule by position or attribute may show or separate all such elements, but not hide them.
                if wider == selector.strip() or not (computed.hidden or computed.struck or computed.align):
                    self._add_rule(wider, style)
        self._rules.sort()
        self._signs = {key[0] for part in self._parts for key in part}

    def selects_by(self, attribute: str) -> bool:
        """Whether any CSS selector depends on this HTML attribute, which can be `class` or `id`."""
        return {"class": ".", "id": "#"}.get(attribute) in self._signs

    def match_element(self, name: str, given: Mapping[str, str], inherited: int) -> tuple[str, int]:
        """Return the CSS declarations that apply to an HTML element, and a bit mask for its children.

        The mask records how far selectors such as `div p` have matched. Pass it as `inherited` for each
        child.
        """
        classes = given.get("class", "")
        own_id = given.get("id", "")
        key = (name, classes, own_id, inherited)
        if key not in self._known:
            keys = {name, f"#{own_id}", *(f".{one}" for one in classes.split())}
            matched = sum(1 << at for at, part in enumerate(self._parts) if part <= keys)
            matched &= inherited | self._first
            style = ";".join(style for _, last, style in self._rules if matched >> last & 1)
            self._known[key] = _relevant_declarations(style), inherited & ~self._of_children | matched << 1
        return self._known[key]

    def _add_rule(self, selector: str, style: str) -> None:
        parts = _PART.findall(" ".join(selector.split())) if _SIMPLE.fullmatch(selector) else []
        if not parts or len(self._parts) + len(parts) > MAX_SELECTOR_PARTS:
            return
        self._first |= 1 << len(self._parts)
        for is_child, part in parts:
            self._of_children |= bool(is_child) << len(self._parts)
            self._parts.append(frozenset(_KEY.findall(part)))
        specificity = selector.count("#"), selector.count("."), len(_KEY.findall(selector))
        self._rules.append((specificity, len(self._parts) - 1, style))


def _parse_rules(sheet: str) -> Iterator[tuple[str, str]]:
    """The selectors and declarations of each CSS rule that can affect the plain text."""
    depth = 0
    selectors = ""
    for text, brace in _UP_TO_BRACE.findall(_strip_comments_and_tags(sheet)):
        if not depth:
            selectors = text.rpartition(";")[2]
        elif (
            depth == 1
            and brace == "}"
            and "@" not in selectors
            and (style := _relevant_declarations(text.lower()))
        ):
            yield selectors, style
        depth = max(0, depth + (1 if brace == "{" else -1))


def _relevant_declarations(style: str) -> str:
    """Keep only CSS that affects plain text. The result is short, because it is read for many elements."""
    last: dict[tuple[str, bool], str] = {}
    for name, value, important in _DECLARATION.findall(style):
        key = (name, bool(important))
        last.pop(key, None)
        last[key] = f"{name}:{value.strip()[:40]}{'!important' if important else ''}"
    return ";".join(last.values())


def _strip_comments_and_tags(css: str) -> str:
    """Make templated CSS parsable: drop comments, and replace `{{ }}` with `1` and other tags with `;`."""
    return _COMMENT.sub("", TAGS.sub(lambda tag: "1" if tag[0].startswith("{{") else ";", css))


def _is_hidden(css: Mapping[str, str]) -> bool:
    clipped = ("height", "width", "max-width") if css.get("overflow") == "hidden" else ()
    if css.get("animation", "none") != "none":  # it may fade in
        return css.get("display") == "none"
    return (
        css.get("display") == "none"
        or css.get("visibility") in {"hidden", "collapse"}
        or any(_ZERO.fullmatch(css.get(name, "")) for name in ("max-height", "opacity", *clipped))
    )


def _gap_on_side(css: Mapping[str, str], side: str) -> Gap:
    """The white space that this CSS creates on the left or right of an element."""
    display = css.get("display", "")
    if display == "table-cell" or css.get("float", "none") != "none" or css.get("position") == "absolute":
        return Gap.SPACE
    if display in _BLOCKS:
        return Gap.LINE
    widths = ("width", "min-width") if display.startswith("inline-") else ()
    spaces = (css.get(name, "0") for name in (f"margin-{side}", f"padding-{side}", *widths))
    return Gap.NONE if all(map(_ZERO.fullmatch, spaces)) else Gap.MARGIN
