"""Changes a source so that its operators call the filters of `meaning`.

The engine's operators cannot be replaced, and its syntax tree cannot be read. So this module parses
expressions with the engine's precedence, and writes `a > b` as "the filter's result if `a` or `b` is a text,
otherwise `a > b`". Other values thus keep the engine's results, errors and speed, unless a call has effects.

Cells and marked nulls are carriers: objects that keep their meaning wherever they are passed. A source that
is rendered with carriers also asks `meaning` for their value before each filter, test, method and index.
"""

import re
from collections.abc import Callable, Sequence
from itertools import pairwise
from typing import Final, Literal, NamedTuple

from tidings.rendering.meaning import (
    AGGREGATES,
    FORMATS,
    MISSING,
    OF_NUMBERS,
    ORDER,
    PREFIX,
    SUM,
    TESTS,
    number_of,
)
from tidings.rendering.tags import NAME, STRING, codes
from tidings.rendering.values import DEFAULT

_TOKEN: Final = re.compile(
    rf"\s*+(?:{STRING}|\d\w*+(?:\.\d\w*+)?(?:(?<=[eE])[+-]\d++)?|{NAME}|[=!<>]=|//|\*\*|\S)", re.DOTALL
)
_COMPARISONS: Final = {"==", "!=", "<", "<=", ">", ">=", "in", "not"}
_LEVELS: Final = ({"+", "-"}, {"~"}, {"*", "/", "//", "%"}, {"**"})
_CLOSING: Final = {"(": ")", "[": "]", "{": "}"}
_ARGUMENT: Final = re.compile(r"""(?!(?:and|or|else|is)\Z)[\w"'\[{-]""")
_PATH: Final = re.compile(r"[^|(){}\"'\\]+")
_CALL: Final = re.compile(rf"{STRING}|(?:\||\bis\b(?:\s++not\b)?)\s*+{NAME}|(\.?{NAME}|[])])\s*+\(|{NAME}")
_OF_TEXT: Final = frozenset(dir(str))
_READERS: Final = {f".{method}" for method in (*_OF_TEXT, "get", "items", "keys", "values")}
_NO_EFFECT: Final = {"", "and", "or", "not", "in", "if", "else", "range", "dict", *_READERS}
_IS_NULL: Final = "{0} is undefined or {0} is none or {0} is sequence and none in {0}"
_DEFAULTS: Final = {"default", "d", DEFAULT}
_PICKING: Final = {*_DEFAULTS, "first", "last", "min", "max", "random", "attr"}
"""Filters whose result can be a carrier."""
_OF_ALL: Final = {"tojson", "pprint", "urlencode", "text"}
"""Filters that also read the values inside a list or an object."""
_CONVERSION: Final = re.compile(r"%[-+ #.0-9]*+([a-zA-Z])")
_DEEPEST: Final = 100
_PLACE_OF_TEST: Final = {"select": 0, "reject": 0, "selectattr": 2, "rejectattr": 2}
_NO_NUMBERS: Final = {"text", "other"}
_LONGEST: Final = 20_000
"""The limit for a changed expression. Some parts are written several times, and they can be nested."""


_Kind = Literal["number", "digits", "text", "other", "unknown"]


class Present(NamedTuple):
    """The values that need further changes: decimal `zeros` as text, `cells`, and `marks` of nulls."""

    zeros: bool = False
    cells: bool = False
    marks: bool = False


class _Node(NamedTuple):
    """An expression: its new `code`, and what the source alone tells about its value.

    `digits` is a number in quotation marks. `is_open`: a filter after it needs brackets.
    `is_bare`: its value is not a carrier.

    A calculation chooses between its `plain` code and that for texts, `meant`, by the conditions in `inputs`.
    `summed` replaces `meant` in a place that needs a number.
    """

    code: str
    kind: _Kind = "unknown"
    is_open: bool = False
    plain: str = ""
    meant: str = ""
    summed: str = ""
    inputs: tuple[str, ...] = ()
    is_bare: bool = False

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


def _calculation(plain: str, meant: str, inputs: Sequence[str], kind: _Kind, summed: str = "") -> _Node:
    """An expression that is `meant` if one of the conditions holds, and otherwise `plain`."""
    unique = tuple(dict.fromkeys(inputs))
    if not unique:
        return _Node(plain, kind, is_open=True)
    is_meant = " or ".join(unique)
    code = f" ({meant})" if _has_effect(is_meant) else f" ({meant} if {is_meant} else {plain})"
    if len(code) > _LONGEST:
        raise OverflowError
    return _Node(code, kind, plain=plain, meant=meant, summed=summed, inputs=unique, is_bare=True)


def _converted(node: _Node, name: str) -> _Node:
    """An expression that goes through a filter of `meaning` if it has a text."""
    meant = f"{node.operand(counted=True)}|{PREFIX}{name}"
    return _calculation(node.plain or node.code, meant, _conditions(node, "string"), node.kind)


def _conditions(node: _Node, test: str) -> tuple[str, ...]:
    """The conditions under which the engine would misunderstand a value."""
    return node.inputs or (() if node.kind == "number" else (f"{node.closed()} is {test}",))


def with_meaning(source: str, present: Present) -> str:
    """The source, in which values count as what they mean."""
    return _changed(source, present)[0]


def lines_without_meaning(source: str) -> list[int]:
    """The lines of the tags that can stay as they are, because they would become too long."""
    return _changed(source, Present(zeros=True, cells=True))[1]


def _changed(source: str, present: Present) -> tuple[str, list[int]]:
    pieces, too_long, done, line = list[str](), list[int](), 0, 1
    for begin, code in codes(source):
        start = begin + 2 + code.startswith(("-", "+"))
        old = source[start : begin + 2 + len(code) - code.endswith(("-", "+"))].rstrip()
        line += source.count("\n", done, start)
        try:
            new = _Parser(old, line, present).tag(is_statement=source.startswith("{%", begin))
        except SyntaxError:
            new = old
        except (OverflowError, RecursionError):
            new = old
            too_long.append(line)
        lost_lines = "\n" * (old.count("\n") - new.count("\n"))
        pieces += [source[done:start], new, lost_lines]
        done, line = start + len(old), line + old.count("\n")
    return "".join(pieces) + source[done:], too_long


class _Parser:
    """Reads one tag. Tokens keep the space before them, so that unchanged parts stay as they were written."""

    def __init__(self, code: str, line: int, present: Present) -> None:
        self._tokens: list[str] = _TOKEN.findall(code)[::-1]
        self._line = line
        self._present = present
        self._has_carriers = present.cells or present.marks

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
            is_sign = self._peek() in {",", ":", "=", "*", "**"}
            nodes.append(_Node(self._take(), "other") if is_sign else self._if())
        return nodes

    def _brackets(self) -> list[_Node]:
        end = _CLOSING[self._peek()]
        return [_Node(self._take(), "other"), *self._list(end), _Node(self._take(), "other")]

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
        if self._present.zeros and node.kind == "unknown":
            return _converted(_Node(node.closed()), "truth")._replace(is_bare=False)
        return node

    def _may_carry(self, node: _Node) -> bool:
        return self._has_carriers and node.kind == "unknown" and not node.is_bare

    def _used(self, node: _Node, use: str, depth: int = 0) -> _Node:
        """An expression whose carriers, down to `depth` levels inside it, have their value for `use`."""
        if not self._may_carry(node._replace(is_bare=False) if depth else node):
            return node
        if _has_effect(code := node.closed()):  # the result of a macro is a text
            return node
        if len(code) > _LONGEST // 3:
            raise OverflowError
        if use in {"defined", "undefined"}:
            return _Node(f" ({code} if {code} is not {PREFIX}nothing)")
        meant = f'{code}|{PREFIX}for("{use}", {depth}) if {code} is {PREFIX}carrier({depth})'
        return _Node(f" ({meant} else {code})", is_bare=True)

    def _arguments(self, use: str, depth: int = 0) -> list[_Node]:
        """The next brackets, with the values in them as for `_used`."""
        nodes = self._brackets()
        return [
            node if after.code.strip() == "=" else self._used(node, use, depth)
            for node, after in pairwise([*nodes, nodes[0]])
        ]

    def _comparison(self) -> _Node:
        if self._peek() == "not":
            return _Node(self._take() + self._tested(self._comparison()).code, "other", is_open=True)
        nodes, signs = [self._math()], list[str]()
        while self._peek() in _COMPARISONS:
            signs.append((self._take() if self._peek() == "not" else "") + self._take())
            nodes.append(self._math())
        if any(_has_effect(one.code) for one in nodes[1:-1]):  # two links would share it
            parts = zip(["", *signs], map(self._counted, nodes), strict=True)
            return _Node("".join(map("".join, parts)), "other", is_open=True)
        links = [
            self._operation(a, sign, b).code for sign, (a, b) in zip(signs, pairwise(nodes), strict=True)
        ]
        if len(links) > 1:
            return _Node(f" ({' and '.join(links)})", "other")
        return _Node(links[0], "other", is_open=True) if links else nodes[0]

    def _counted(self, node: _Node) -> str:
        return _converted(self._used(node, "int"), "number").closed()

    def _math(self, level: int = 0) -> _Node:
        if level == len(_LEVELS):
            return self._filtered(self._value())
        node = self._math(level + 1)
        if self._peek() == "~" and "~" in _LEVELS[level]:
            parts = [node.code]
            while self._peek() == "~":
                parts += [self._take(), self._math(level + 1).code]
            return _Node("".join(parts), "text", is_open=True)
        while self._peek() in _LEVELS[level]:
            node = self._operation(node, self._take(), self._math(level + 1))
        return node

    def _inputs(self, left: _Node, sign: str, right: _Node) -> list[str]:
        """The conditions under which the engine would misunderstand an operation."""
        both, kinds = (left, right), {left.kind, right.kind}
        if sign in ORDER and "text" in kinds:
            return [f"{one.closed()} is not string" for one in both if one.kind != "text"]
        if sign in ORDER:
            return [some for one in both for some in _conditions(one, "not number")]
        inputs = [f"{one.closed()} is {PREFIX}carrier" for one in both if self._may_carry(one)]
        if sign == "in" and self._has_carriers:  # the list may have carriers
            inputs.append(f"{left.closed()} is defined")
        if sign == "**" or "other" in kinds or (sign in _COMPARISONS and "text" in kinds):
            return inputs
        if sign == "in":  # the list may have the number as a text
            inputs.append(f"{left.closed()} is number")
        return [*inputs, *_conditions(left, "string"), *_conditions(right, "string")]

    def _operation(self, left: _Node, written: str, right: _Node) -> _Node:
        sign, kinds = written.rsplit(maxsplit=1)[-1], {left.kind, right.kind}
        unchanged = _Node(left.code + written + right.code, is_open=True, is_bare=True)
        if (sign == "*" and "digits" in kinds) or kinds <= {"digits", "text"}:
            return unchanged._replace(kind="text")
        if not (inputs := self._inputs(left, sign, right)):
            return unchanged._replace(kind="number") if kinds == {"number"} else unchanged
        paths = [one.code for one in (left, right) if one.kind == "unknown" and _PATH.fullmatch(one.code)]
        place = f"{self._line} " + ", ".join(f"`{path.strip()}`" for path in paths)
        is_quoted = not kinds.isdisjoint({"digits", "text"})

        def call(name: str, *, counted: bool) -> str:
            rest = f'{right.operand(counted=counted)}, "{name}", "{place}"{", quoted=true" * is_quoted}'
            return f"{' not ' * ('not' in written)}{left.operand(counted=counted)}|{PREFIX}operate({rest})"

        plain = (left.plain or left.code) + written + (right.plain or right.code)
        inputs += [*left.inputs, *right.inputs]
        if sign == "+" and is_quoted:
            return _calculation(plain, call(sign, counted=False), inputs, "text")
        if sign == "+" and "number" not in kinds:
            return _calculation(plain, call(sign, counted=False), inputs, "unknown", call(SUM, counted=True))
        meant = call(sign, counted="number" in kinds or sign not in {"==", "!=", "in"})
        return _calculation(plain, meant, inputs, "unknown" if sign == "*" else "number")

    def _value(self) -> _Node:
        """A value with its fields, indexes and calls."""
        first = self._peek()
        if first == "-":
            return _Node(self._take() + self._counted(self._value()), "number")
        if first in _CLOSING:
            nodes = self._brackets()
            node = _Node(_joined(nodes), is_bare=True)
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
            node = self._followed(node)
        return node

    def _followed(self, node: _Node) -> _Node:
        """The value with the field, method, index or call that follows it."""
        if self._peek() == "(":
            arguments = self._brackets()
            if node.code.strip() == "range":
                arguments = self._with_numbers(arguments, "ddd")
            return _Node(node.code + _joined(arguments))
        if self._peek() == "[":
            index = self._arguments("is")
            is_slice = any(one.code.strip() == ":" for one in index)
            return _Node((self._used(node, "slice") if is_slice else node).code + _joined(index))
        fields = list[str]()
        while self._peek() == ".":
            fields += [self._take(), self._take()]
        if self._peek() != "(":
            return _Node(node.code + "".join(fields))
        *before, dot, name = fields
        node = _Node(node.code + "".join(before)) if before else node
        if name.strip() in _OF_TEXT:
            arguments = self._arguments("string", depth=1)
            return _Node(self._used(node, "string").code + dot + name + _joined(arguments), is_bare=True)
        arguments = self._brackets()
        if name.strip() in {"get", "changed"}:  # these compare their first argument
            arguments[1] = self._used(arguments[1], "is")
        return _Node(node.code + dot + name + _joined(arguments))

    def _filtered(self, node: _Node) -> _Node:
        """The value with the filters and tests that follow it."""
        while (sign := self._peek()) in {"|", "is"}:
            before = self._take() + (self._take() if self._peek() == "not" else "")
            name, written = self._peek(), self._take()
            node = (self._test if sign == "is" else self._filter)(node, before, name, written)
        return node

    def _test(self, node: _Node, before: str, name: str, written: str) -> _Node:
        arguments = self._brackets() if self._peek() == "(" else []
        if not arguments and _ARGUMENT.match(self._peek()):
            arguments = [self._value()]
        if name in TESTS and arguments:
            plain, meant = (
                node.code + before + one + _joined(arguments) for one in (written, f" {PREFIX}{name}")
            )
            return _Node(
                self._chosen(name, plain, meant, arguments[len(arguments) // 2]), "other", is_open=True
            )
        use = name if name in {"defined", "undefined", "true", "false", "none"} else "is"
        node = self._used(node, "int" if name in {*OF_NUMBERS, "number", "integer", "float"} else use)
        code = _converted(node, "number").closed() if name in OF_NUMBERS else node.code
        return _Node(code + before + written + _joined(arguments), "other", is_open=True)

    def _filter(self, node: _Node, before: str, name: str, written: str) -> _Node:
        keeps = name in _DEFAULTS or name in _PLACE_OF_TEST or (name == "format" and node.kind == "text")
        arguments = [] if self._peek() != "(" else self._brackets() if keeps else self._arguments("is")
        if name == "format" and keeps:
            arguments = self._with_numbers(arguments, _CONVERSION.findall(node.code.replace("%%", "")))
        listed = _joined(self._with_test(name, arguments))
        if name != DEFAULT:
            node = self._used(node, name, _DEEPEST if name in _OF_ALL else 0)
        inner = (
            arguments[1].code.strip()[1:-1]
            if name == "map" and arguments[1:] and arguments[1].kind == "text"
            else ""
        )
        if inner.isidentifier() and inner not in _PICKING:  # the filter for the items
            node = self._used(node, inner, depth=1)
        needs_number = name in OF_NUMBERS or (name in FORMATS and node.summed)
        code = _converted(node, "number").closed() if needs_number else node.code
        if name in AGGREGATES and _has_effect(code + listed):
            code = f"{code}|{PREFIX}{name}{listed}"
        elif name in AGGREGATES and len(code) < _LONGEST:
            own = f"{code}|{PREFIX}{name}{listed} if {code}|{PREFIX}numbers{listed}"
            code = f" ({own} else {code}{before}{written}{listed})"
        else:
            code += before + written + listed
        kind: _Kind = "number" if name in {"length", "count", "int", "float"} else "unknown"
        return _Node(code, kind, is_bare=name not in _PICKING)

    def _with_numbers(self, nodes: list[_Node], conversions: Sequence[str]) -> list[_Node]:
        """Arguments in their brackets, each as a number unless its conversion is the `s` of `%s`."""
        changed = list(nodes)
        for at, letter in zip(range(1, len(nodes) - 1, 2), conversions, strict=False):
            if nodes[at].kind == "unknown" and nodes[at + 1].code.strip() != "=":
                changed[at] = (
                    self._used(nodes[at], "is") if letter == "s" else _Node(self._counted(nodes[at]))
                )
        return changed

    def _with_test(self, name: str, nodes: list[_Node]) -> list[_Node]:
        """The arguments of a filter in their brackets. If one names a test, it names that of `meaning`."""
        at = 1 + _PLACE_OF_TEST.get(name, len(nodes))
        test = nodes[at].code.strip()[1:-1] if at < len(nodes) else ""
        if test == "none" and self._present.marks:
            return [*nodes[:at], _Node(f'"{PREFIX}none"'), *nodes[at + 1 :]]
        if test in TESTS and len(nodes) > at + 2:
            chosen = self._chosen(test, f'"{test}"', f'"{PREFIX}{test}"', nodes[at + 2])
            return [*nodes[:at], _Node(chosen), *nodes[at + 1 :]]
        return nodes

    def _chosen(self, test: str, plain: str, meant: str, other: _Node) -> str:
        """The code for a test against `other`. Only the engine's test tells a missing value from null."""
        if TESTS[test] in ORDER or self._present.marks:
            return meant
        if other.kind in _NO_NUMBERS and not self._present.cells:
            return plain
        if other.kind in {"number", "digits", "text"} or _has_effect(other.code):
            return meant
        if len(plain) > _LONGEST:
            raise OverflowError
        return f" ({plain} if {_IS_NULL.format(other.closed())} else {meant})"


def _joined(nodes: list[_Node]) -> str:
    return "".join(node.code for node in nodes)
