"""Changes a source so that its operators call the filters of `meaning`.

The engine's operators cannot be replaced, and its syntax tree cannot be read. So this module parses
expressions with the engine's precedence, and writes `a > b` as "the filter's result if `a` or `b` is a text,
otherwise `a > b`". Other values thus keep the engine's results, errors and speed, unless a call has effects.
"""

import re
from collections.abc import Callable, Sequence
from itertools import pairwise
from typing import Final, Literal, NamedTuple

from tidings.rendering.meaning import AGGREGATES, MISSING, PREFIX, SUM, TESTS, number_of
from tidings.rendering.tags import NAME, STRING, codes

_TOKEN: Final = re.compile(
    rf"\s*+(?:{STRING}|\d\w*+(?:\.\d\w*+)?(?:(?<=[eE])[+-]\d++)?|{NAME}|[=!<>]=|//|\*\*|\S)", re.DOTALL
)
_COMPARISONS: Final = {"==", "!=", "<", "<=", ">", ">=", "in", "not"}
_LEVELS: Final = ({"+", "-"}, {"~"}, {"*", "/", "//", "%"}, {"**"})
_CLOSING: Final = {"(": ")", "[": "]", "{": "}"}
_ARGUMENT: Final = re.compile(r"""(?!(?:and|or|else|is)\Z)[\w"'\[{-]""")
_PATH: Final = re.compile(r"[^|(){}\"'\\]+")
_CALL: Final = re.compile(rf"{STRING}|(?:\||\bis\b(?:\s++not\b)?)\s*+{NAME}|(\.?{NAME}|[])])\s*+\(|{NAME}")
_READERS: Final = {f".{method}" for method in (*dir(str), "get", "items", "keys", "values")}
_NO_EFFECT: Final = {"", "and", "or", "not", "in", "if", "else", "range", "dict", *_READERS}
_IS_NULL: Final = "{0} is undefined or {0} is none or {0} is sequence and none in {0}"
_OF_NUMBERS: Final = {"round", "abs", "odd", "even", "divisibleby"}
_FORMATS: Final = {"currency", "number", "percent"}
_PLACE_OF_TEST: Final = {"select": 0, "reject": 0, "selectattr": 2, "rejectattr": 2}
_NO_NUMBERS: Final = {"text", "other"}
_LONGEST: Final = 20_000
"""The limit for a changed expression. Some parts are written several times, and they can be nested."""


_Kind = Literal["number", "digits", "text", "other", "unknown"]


class _Node(NamedTuple):
    """An expression: its new `code`, and what the source alone tells about its value.

    `digits` is a number in quotation marks. `is_open`: a filter after it needs brackets.

    A calculation chooses between its `plain` code and that for texts, `meant`, by the values in `inputs`.
    `summed` replaces `meant` in a place that needs a number.
    """

    code: str
    kind: _Kind = "unknown"
    is_open: bool = False
    plain: str = ""
    meant: str = ""
    summed: str = ""
    inputs: tuple[str, ...] = ()

    def closed(self) -> str:
        return f" ({self.code})" if self.is_open else self.code

    def operand(self, *, counted: bool) -> str:
        """The code for a value of a filter, which gets the name of a missing value."""
        if self.meant:
            return self.summed if counted and self.summed else self.meant
        name = self.code.strip() if _PATH.fullmatch(self.code) else "(...)"
        return self.closed() + (f'|default("{MISSING}{name}")' if self.kind == "unknown" else "")


def _has_effect(code: str) -> bool:
    """Whether code must run only once, as `loop.changed(x)` or a macro must."""
    return not _NO_EFFECT.issuperset(_CALL.findall(code))


def _calculation(plain: str, meant: str, operands: Sequence[_Node], kind: _Kind, summed: str = "") -> _Node:
    """An expression that is `meant` if one of its values is a text, and otherwise `plain`."""
    inputs = [one.inputs or (() if one.kind == "number" else (one.closed(),)) for one in operands]
    unique = tuple(dict.fromkeys(code for some in inputs for code in some))
    if not unique:
        return _Node(plain, kind, is_open=True)
    has_text = " or ".join(f"{one} is string" for one in unique)
    code = f" ({meant})" if _has_effect(has_text) else f" ({meant} if {has_text} else {plain})"
    if len(code) > _LONGEST:
        raise SyntaxError
    return _Node(code, kind, plain=plain, meant=meant, summed=summed, inputs=unique)


def _converted(node: _Node, name: str) -> _Node:
    """An expression that goes through a filter of `meaning` if it has a text."""
    meant = f"{node.operand(counted=True)}|{PREFIX}{name}"
    return _calculation(node.plain or node.code, meant, [node], node.kind)


def with_meaning(source: str, *, zeros: bool) -> str:
    """The source, in which texts count as the numbers that they are. With `zeros`, also in conditions."""
    pieces, done, line = list[str](), 0, 1
    for begin, code in codes(source):
        start = begin + 2 + code.startswith(("-", "+"))
        old = source[start : begin + 2 + len(code) - code.endswith(("-", "+"))].rstrip()
        line += source.count("\n", done, start)
        try:
            new = _Parser(old, line, zeros=zeros).tag(is_statement=source.startswith("{%", begin))
        except (SyntaxError, RecursionError):
            new = old
        lost_lines = "\n" * (old.count("\n") - new.count("\n"))
        pieces += [source[done:start], new, lost_lines]
        done, line = start + len(old), line + old.count("\n")
    return "".join(pieces) + source[done:]


class _Parser:
    """Reads one tag. Tokens keep the space before them, so that unchanged parts stay as they were written."""

    def __init__(self, code: str, line: int, *, zeros: bool) -> None:
        self._tokens: list[str] = _TOKEN.findall(code)[::-1]
        self._line = line
        self._zeros = zeros

    def tag(self, *, is_statement: bool) -> str:
        word = self._peek() if is_statement else ""
        if word not in {"", "if", "elif", "for", "set", "with", "macro", "call", "do"}:
            raise SyntaxError
        code = ""
        if word == "for":
            while self._peek() != "in":
                code += self._take()
            code += self._take() + self._or().code
        if self._peek() in {"if", "elif"}:
            code += self._take() + self._tested(self._or()).code
        elif word and word != "for":
            code += self._take()
        return code + _joined(self._list(""))

    def _peek(self) -> str:
        return self._tokens[-1].lstrip() if self._tokens else ""

    def _take(self) -> str:
        if not self._tokens:
            raise SyntaxError
        return self._tokens.pop()

    def _list(self, end: str) -> list[_Node]:
        """The expressions up to `end`, and the signs between them."""
        nodes = list[_Node]()
        while self._peek() != end:
            nodes.append(_Node(self._take()) if self._peek() in {",", ":", "=", "*", "**"} else self._if())
        return nodes

    def _brackets(self) -> list[_Node]:
        end = _CLOSING[self._peek()]
        return [_Node(self._take()), *self._list(end), _Node(self._take())]

    def _if(self) -> _Node:
        node = self._or()
        while self._peek() == "if":
            node = _Node(node.code + self._take() + self._tested(self._or()).code, "other", is_open=True)
            if self._peek() == "else":
                node = _Node(node.code + self._take() + self._if().code, is_open=True)
        return node

    def _or(self) -> _Node:
        return self._logic("or", lambda: self._logic("and", self._comparison))

    def _logic(self, word: str, operand: Callable[[], _Node]) -> _Node:
        node = operand()
        while self._peek() == word:
            left, sign, right = self._tested(node), self._take(), operand()
            kind: Literal["other", "unknown"] = "other" if left.kind == right.kind == "other" else "unknown"
            node = _Node(left.code + sign + right.code, kind, is_open=True)
        return node

    def _tested(self, node: _Node) -> _Node:
        if self._zeros and node.kind == "unknown":
            return _converted(_Node(node.closed()), "truth")
        return node

    def _comparison(self) -> _Node:
        if self._peek() == "not":
            return _Node(self._take() + self._tested(self._comparison()).code, "other", is_open=True)
        nodes, signs = [self._math()], list[str]()
        while self._peek() in _COMPARISONS:
            signs.append((self._take() if self._peek() == "not" else "") + self._take())
            nodes.append(self._math())
        if any(_has_effect(one.code) for one in nodes[1:-1]):  # two links would share it
            parts = zip(["", *signs], [_converted(one, "number").closed() for one in nodes], strict=True)
            return _Node("".join(map("".join, parts)), "other", is_open=True)
        links = [
            self._operation(a, sign, b).code for sign, (a, b) in zip(signs, pairwise(nodes), strict=True)
        ]
        if len(links) > 1:
            return _Node(f" ({' and '.join(links)})", "other")
        return _Node(links[0], "other", is_open=True) if links else nodes[0]

    def _math(self, level: int = 0) -> _Node:
        if level == len(_LEVELS):
            return self._filtered(self._value())
        node = self._math(level + 1)
        while self._peek() in _LEVELS[level]:
            node = self._operation(node, self._take(), self._math(level + 1))
        return node

    def _operation(self, left: _Node, written: str, right: _Node) -> _Node:
        sign, kinds = written.rsplit(maxsplit=1)[-1], {left.kind, right.kind}
        if sign == "~" or (sign == "*" and "digits" in kinds) or kinds <= {"digits", "text"}:
            return _Node(left.code + written + right.code, "text", is_open=True)
        if sign == "**" or "other" in kinds or (sign in _COMPARISONS and "text" in kinds):
            return _Node(left.code + written + right.code, is_open=True)
        is_quoted = not kinds.isdisjoint({"digits", "text"})

        def call(name: str, *, counted: bool) -> str:
            rest = f'{right.operand(counted=counted)}, "{name}", {self._line}{", quoted=true" * is_quoted}'
            return f"{' not ' * ('not' in written)}{left.operand(counted=counted)}|{PREFIX}operate({rest})"

        plain, both = (left.plain or left.code) + written + (right.plain or right.code), [left, right]
        if sign == "+" and is_quoted:
            return _calculation(plain, call(sign, counted=False), both, "text")
        if sign == "+" and "number" not in kinds:
            return _calculation(plain, call(sign, counted=False), both, "unknown", call(SUM, counted=True))
        if sign == "in":  # the list may have the number as a text
            both.append(_Node(f" ({left.closed()}|string if {left.closed()} is number)"))
        meant = call(sign, counted="number" in kinds or sign not in {"==", "!=", "in"})
        return _calculation(plain, meant, both, "unknown" if sign == "*" else "number")

    def _value(self) -> _Node:
        """A value with its fields, indexes and calls."""
        first = self._peek()
        if first == "-":
            return _Node(self._take() + _converted(self._value(), "number").closed(), "number")
        if first in _CLOSING:
            nodes = self._brackets()
            node = _Node(_joined(nodes))
            if first == "(" and len(nodes) == len("(x)"):
                plain = nodes[1].plain and f" ({nodes[1].plain})"
                node = nodes[1]._replace(code=node.code, plain=plain, is_open=False)
        elif first.startswith(('"', "'")):
            node = _Node(self._take(), "text" if number_of(first[1:-1]) is None else "digits")
        else:
            is_constant = first.lower() in {"true", "false", "none"}
            node = _Node(
                self._take(), "number" if first[0].isdigit() else "other" if is_constant else "unknown"
            )
        while self._peek() in {".", "[", "("}:
            node = _Node(
                node.code
                + (self._take() + self._take() if self._peek() == "." else _joined(self._brackets()))
            )
        return node

    def _filtered(self, node: _Node) -> _Node:
        """The value with the filters and tests that follow it."""
        while (sign := self._peek()) in {"|", "is"}:
            before = self._take() + (self._take() if self._peek() == "not" else "")
            name, written = self._peek(), self._take()
            arguments = self._brackets() if self._peek() == "(" else []
            if sign == "is" and not arguments and _ARGUMENT.match(self._peek()):
                arguments = [self._value()]
            listed = _joined(_with_test(name, arguments))
            needs_number = name in _OF_NUMBERS or (name in _FORMATS and node.summed)
            code = _converted(node, "number").closed() if needs_number else node.code
            if sign == "is":
                code, meant = (code + before + one + listed for one in (written, f" {PREFIX}{name}"))
                if name in TESTS and arguments:
                    code = _chosen(code, meant, arguments[len(arguments) // 2])
                node = _Node(code, "other", is_open=True)
                continue
            if name in AGGREGATES and _has_effect(code + listed):
                node = _Node(f"{code}|{PREFIX}{name}{listed}")
            elif name in AGGREGATES and len(code) < _LONGEST:
                own = f"{code}|{PREFIX}{name}{listed} if {code}|{PREFIX}numbers{listed}"
                node = _Node(f" ({own} else {code}{before}{written}{listed})")
            else:
                node = _Node(
                    code + before + written + listed,
                    "number" if name in {"length", "count", "int", "float"} else "unknown",
                )
        return node


def _with_test(name: str, nodes: list[_Node]) -> list[_Node]:
    """The arguments of a filter in their brackets. If one names a comparison, it names that of `meaning`."""
    at = 1 + _PLACE_OF_TEST.get(name, len(nodes))
    if len(nodes) > at + 2 and (test := nodes[at].code.strip()[1:-1]) in TESTS:
        chosen = _chosen(f'"{test}"', f'"{PREFIX}{test}"', nodes[at + 2])
        return [*nodes[:at], _Node(chosen), *nodes[at + 1 :]]
    return nodes


def _chosen(plain: str, meant: str, other: _Node) -> str:
    """The code for a test against `other`. Only the engine's own test can tell a missing value from null."""
    if other.kind in _NO_NUMBERS or len(plain) > _LONGEST:
        return plain
    is_known = other.kind != "unknown" or _has_effect(other.code)
    return meant if is_known else f" ({plain} if {_IS_NULL.format(other.closed())} else {meant})"


def _joined(nodes: list[_Node]) -> str:
    return "".join(node.code for node in nodes)
