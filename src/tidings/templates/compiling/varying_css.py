"""Finds the CSS properties of an element that depend on the values, and must be left to the style sheet.

An inlined property overrides every sheet. So a property stays out if any rule for it, such as
`tr:last-child td`, selects the element only in some renders. For each such rule, a probe selects all the
elements that the rule might select, and marks the rule's properties on them.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from itertools import takewhile

from tidings.rendering.syntax.markup import VOID, Piece, name_set
from tidings.rendering.syntax.tags import Statement

MOVES = "data-tidings-moves"
"""The attribute of an element whose position among its siblings depends on the values."""
VARIES = "data-tidings-varies"
"""The attribute that lists those of an element's attributes that depend on the values."""
BRANCH = "data-tidings-branch"
"""The attribute with an element's path from `branches`."""

END_BY_THEMSELVES = VOID | name_set(
    "body colgroup dd dt head html li optgroup option p rp rt tbody td tfoot th thead tr"
)

_MAX_PARTS = 8
_PROBE = "--tidings-varies-"
_BORDER = re.compile("border-(?:top|right|bottom|left|color|style|width)")
_COMMENT = re.compile(r"/\*.*?(?:\*/|\Z)", re.DOTALL)
_RULE = re.compile(r"(?<![^{};])([^{};@]++)\{([^{}]*+)\}")
_SELECTOR = re.compile(r"(?:\([^()]*+\)|\[[^\[\]]*+\]|[^,])++")
_DECLARATION = re.compile(r"(?:\"[^\"]*+\"|'[^']*+'|\([^()]*+\)|[^;])++")
_SIBLING = re.compile(r"(?<![^\s>+~])(?:\([^()]*+\)|\[[^\[\]]*+\]|[^\s>+~])++(?:\s*+[+~]\s*+([\w*-]*+))?")
"""It also matches a selector without a sibling, so that no part of that selector is read twice."""
_PART = re.compile(
    r"(?P<negated>:not\(\s*+)?"
    r"(?P<part>:(?:first|last|only|nth)-(?:last-)?(?:child|of-type)(?:\([^()]*+\))?"
    r"|[.#](?:[\w-]|\\.)++|\[\s*+(?P<attribute>[\w-]++)\s*+[~|^$*]?=[^\[\]]*+\])"
    r"(?(negated)\s*+\))"
)


def unsettled(found: Sequence[Piece], source: str) -> tuple[set[int], set[int]]:
    """The positions in `found` of the elements that move, and of those that only some renders open.

    An element moves if a loop or a condition stands among its siblings.
    """
    children, parents, optional = defaultdict[int, list[int]](list), set[int](), set[int]()
    opened, open_names, branch = [-1], Counter[str](), 0
    for number, piece in enumerate(found):
        # A row or an item without an end tag ends where the next one begins.
        follows = piece.name in END_BY_THEMSELVES and len(opened) > 1 and found[opened[-1]].name == piece.name
        if open_names[piece.name] and (piece.kind == "end" or follows):
            while (name := found[opened.pop()].name) != piece.name:
                open_names[name] -= 1
            open_names[name] -= 1
        if piece.kind == "start":
            children[opened[-1]].append(number)
            if piece.name not in VOID:
                opened.append(number)
                open_names[piece.name] += 1
        word = Statement(source[piece.begin : piece.end]).word if piece.kind == "tag" else ""
        if word in {"elif", "else", "endif"}:
            optional.update(takewhile(branch.__lt__, reversed(opened)))
        if word in {"for", "if", "elif", "else", "endif", "macro"}:
            parents.add(opened[-1])
            branch = number
    return {number for parent in parents for number in children[parent]}, optional


def branches(found: Sequence[Piece], source: str) -> Iterator[str]:
    """For each piece, the path of the conditions, loops and macros around it, such as `/3/8/`."""
    paths = ["/"]
    for number, piece in enumerate(found):
        word = Statement(source[piece.begin : piece.end]).word
        if word in {"elif", "else", "endif", "endfor", "endmacro"} and len(paths) > 1:
            paths.pop()
        if word in {"if", "elif", "else", "for", "macro"}:
            paths.append(f"{paths[-1]}{number}/")
        yield paths[-1]


def probes(sheet: str, branch: str) -> str:
    """A style sheet with a probe in place of each rule. The rules are only certain inside `branch`."""
    return _RULE.sub(lambda rule: _build_probe_rule(rule, branch), _COMMENT.sub("", sheet))


def certain(style: str) -> str:
    """The declarations of an element, without the properties that a probe has marked."""
    if _PROBE not in style:
        return style
    declarations = [one.strip() for one in _DECLARATION.findall(style) if one.strip()]
    marked = {
        _parse_property_name(one).removeprefix(_PROBE) for one in declarations if one.startswith(_PROBE)
    }
    shorthands = {short for name in marked for short in _set_by(name)}
    kept = (
        one
        for one in declarations
        if not one.startswith(_PROBE) and _parse_property_name(one) not in shorthands
    )
    return ";".join(one for one in kept if marked.isdisjoint(_set_by(_parse_property_name(one))))


def _build_probe_rule(rule: re.Match[str], branch: str) -> str:
    marks = "".join(
        f"{_PROBE}{_parse_property_name(one)}:1;" for one in _DECLARATION.findall(rule[2]) if ":" in one
    )
    selectors = [wider for one in _SELECTOR.findall(rule[1]) for wider in _widen_selector(one.strip())]
    if branch != "/":
        selectors += [f'{one.strip()}:not([{BRANCH}^="{branch}"])' for one in _SELECTOR.findall(rule[1])]
    return f"{','.join(selectors)}{{{marks}}}" if selectors else ""


def _widen_selector(selector: str) -> list[str]:
    """Selectors for the elements that `selector` might select because one of its parts varies."""
    alone = _SIBLING.sub(lambda found: found[0] if found[1] is None else f"{found[1]}[{MOVES}]", selector)
    parts = list(_PART.finditer(alone))[:_MAX_PARTS]
    wider = [
        f"{_allow_varying_parts(alone[: one.start()])}{_build_varying_selector(one)}"
        f"{_allow_varying_parts(alone[one.end() :])}"
        for one in parts
    ]
    return wider if alone == selector else [*wider, _allow_varying_parts(alone)]


def _allow_varying_parts(selector: str) -> str:
    # The inliner does not know `:is(a, b)`, which means the same.
    return _PART.sub(lambda part: f":not(:not({part[0]},{_build_varying_selector(part)}))", selector)


def _build_varying_selector(part: re.Match[str]) -> str:
    attribute = part["attribute"] or {".": "class", "#": "id"}.get(part["part"][0])
    return f"[{VARIES}~={attribute}]" if attribute else f"[{MOVES}]"


def _parse_property_name(declaration: str) -> str:
    name = declaration.partition(":")[0].strip().lower()
    return "border" if _BORDER.match(name) else name  # `border-color` and `border-top` overlap


def _set_by(name: str) -> list[str]:
    """A property and the shorthands that set it too, such as `margin` for `margin-top`."""
    return ["-".join(name.split("-")[:length]) for length in (1, 2, 3)] + [name]
