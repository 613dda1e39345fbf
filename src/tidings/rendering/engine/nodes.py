"""Parsed expressions of `operators`, and the code that chooses between the engine and `meaning` for them."""

import re
from collections.abc import Sequence
from typing import Final, Literal, NamedTuple

from tidings.rendering.engine.coercion import MISSING, PREFIX
from tidings.rendering.syntax.tags import NAME, STRING

PATH: Final = re.compile(r"[^|(){}\"'\\]+")
_CALL: Final = re.compile(rf"{STRING}|(?:\||\bis\b(?:\s++not\b)?)\s*+{NAME}|(\.?{NAME}|[])])\s*+\(|{NAME}")
OF_TEXT: Final = frozenset(dir(str))
_READERS: Final = {f".{method}" for method in (*OF_TEXT, "get", "items", "keys", "values")}
_NO_EFFECT: Final = {"and", "or", "not", "in", "if", "else", "range", "dict", *_READERS}
_FIELD: Final = re.compile(r"map\(attribute\s*=\s*['\"]([\w.]+)")
_LIST: Final = re.compile(r"[\s(]*+((?:[\w.]|\[\d++\])++)")
LONGEST: Final = 20_000
"""The limit for a changed expression. Some parts are written several times, and they can be nested."""


Kind = Literal["number", "digits", "text", "other", "unknown"]


class Node(NamedTuple):
    """An expression: its new `code`, and what the source alone tells about its value.

    `digits` is a number in quotation marks. `is_open`: a filter after it needs brackets.
    `is_bare`: its value is not a carrier.

    A calculation chooses between its `plain` code and that for texts, `meant`, by the conditions in `inputs`.
    """

    code: str
    kind: Kind = "unknown"
    is_open: bool = False
    plain: str = ""
    meant: str = ""
    inputs: tuple[str, ...] = ()
    is_bare: bool = False

    def closed(self) -> str:
        """The code in a form that a filter can follow."""
        return f" ({self.code})" if self.is_open else self.code

    def operand(self) -> str:
        """The code for a value of a filter, which gets the name of a missing value."""
        if self.meant:
            return self.meant
        name = self.code.strip() if PATH.fullmatch(self.code) else "(...)"
        return self.closed() + (f'|default("{MISSING}{name}")' if self.kind == "unknown" else "")


def has_effect(code: str) -> bool:
    """Whether code must run only once, as `loop.changed(x)` or a macro must."""
    return any(found[1] not in _NO_EFFECT for found in _CALL.finditer(code) if found[1])


def calculation(plain: str, meant: str, inputs: Sequence[str], kind: Kind, *, once: bool = False) -> Node:
    """An expression that is `meant` with `once` or if one of the conditions holds, and otherwise `plain`."""
    unique = tuple(dict.fromkeys(inputs))
    if not unique:
        return Node(plain, kind, is_open=True)
    is_meant = " or ".join(unique)
    code = f" ({meant})" if once or has_effect(is_meant) else f" ({meant} if {is_meant} else {plain})"
    if len(code) > LONGEST:
        raise OverflowError
    return Node(code, kind, plain=plain, meant=meant, inputs=unique, is_bare=True)


def converted(node: Node, name: str) -> Node:
    """An expression that goes through a filter of `meaning` if it has a text."""
    meant = f"{node.operand()}|{PREFIX}{name}"
    return calculation(node.plain or node.code, meant, conditions(node, "string"), node.kind)


def whole(items: str, line: int) -> str:
    """The code for a list in which a missing item is an error. `join` would print only its separator."""
    name, field = _LIST.match(items[:80]), _FIELD.search(items[-200:])
    marked = f"{MISSING}{name[1] if name else 'list'}[…]{f'.{field[1]}' if field else ''}"
    return f'{items}|map("default", "{marked}")|reject("{PREFIX}missing", "{line}")'


def conditions(node: Node, test: str) -> tuple[str, ...]:
    """The conditions under which the engine would misunderstand a value."""
    return node.inputs or (() if node.kind == "number" else (f"{node.closed()} is {test}",))


def joined(nodes: list[Node]) -> str:
    """The code of several nodes in a row."""
    return "".join(node.code for node in nodes)
