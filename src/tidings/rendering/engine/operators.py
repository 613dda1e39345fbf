"""Changes a tag so that its operators call the filters of `meaning`.

The engine's operators cannot be replaced, and its syntax tree cannot be read. So this module parses
expressions with the engine's precedence, and writes `a > b` as "the filter's result if `a` or `b` is a text,
otherwise `a > b`". Other values thus keep the engine's results, errors and speed, unless a call has effects.

Cells and marked nulls are carriers: objects that keep their meaning wherever they are passed. A source that
is rendered with carriers also asks `meaning` for their value before each filter, test, method and index.
"""

import re
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from itertools import pairwise
from typing import Final, Literal, NamedTuple

from tidings.rendering.engine.aggregates import AGGREGATES
from tidings.rendering.engine.coercion import FORMATS, OF_DATES, OF_NUMBERS, ORDER, PREFIX, TESTS, number_of
from tidings.rendering.engine.nodes import (
    LONGEST,
    OF_TEXT,
    PATH,
    Kind,
    Node,
    calculation,
    conditions,
    converted,
    has_effect,
    joined,
    whole,
)
from tidings.rendering.engine.values import DEFAULT
from tidings.rendering.syntax.tags import NAME, STRING, codes

_TOKEN: Final = re.compile(
    rf"\s*+(?:{STRING}|\d\w*+(?:\.\d\w*+)?(?:(?<=[eE])[+-]\d++)?|{NAME}|[=!<>]=|//|\*\*|\S)", re.DOTALL
)
_COMPARISONS: Final = {"==", "!=", "<", "<=", ">", ">=", "in", "not"}
_LEVELS: Final = ({"+", "-"}, {"~"}, {"*", "/", "//", "%"}, {"**"})
_CLOSING: Final = {"(": ")", "[": "]", "{": "}"}
_ARGUMENT: Final = re.compile(r"""(?!(?:and|or|else|is)\Z)[\w"'\[{-]""")
_IS_NULL: Final = "{0} is undefined or {0} is none or {0} is sequence and none in {0}"
_DEFAULTS: Final = {"default", "d", DEFAULT}
_OWN: Final = {DEFAULT, "pluralize", *FORMATS, *OF_DATES}
"""Filters that understand carriers."""
_PICKING: Final = {*_DEFAULTS, "first", "last", "min", "max", "random", "attr"}
"""Filters whose result can be a carrier."""
_OF_ALL: Final = {"tojson", "pprint", "urlencode", "text"}
"""Filters that also read the values inside a list or an object."""
_CONVERSION: Final = re.compile(r"%[-+ #.0-9]*+([a-zA-Z])")
_BLANK: Final = re.compile(r"""(?:\(\s*+(?:(["'])(?:\s|\\[nrt])*+\1)?\s*+\))?""")
_OF_FIELD: Final = re.compile(rf"(\(.+),\s*+(?:attribute\s*+=\s*+)?({STRING})\s*+\)", re.DOTALL)
_DEEPEST: Final = 100
_MOST_FILTERS: Final = 1_000
_PLACE_OF_TEST: Final = {"select": 0, "reject": 0, "selectattr": 2, "rejectattr": 2}
_OF_CELLS: Final = {"string", "number", "integer", "float", "true", "false", "lower", "upper"}
_NO_NUMBERS: Final = {"text", "other"}


class Present(NamedTuple):
    """The values that need further changes: decimal `zeros` as text, `cells`, and `marks` of nulls.

    `joins`: the version is from before 1.0, so its `+` joins texts.
    """

    zeros: bool = False
    cells: bool = False
    marks: bool = False
    joins: bool = False


class TagParser:
    """Reads one tag. Tokens keep the space before them, so that unchanged parts stay as they were written."""

    def __init__(self, code: str, line: int, present: Present, *, once: bool = False) -> None:
        self._calculation = partial(calculation, once=once)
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
        return code + joined(self._list(""))

    def _peek(self) -> str:
        return self._tokens[-1].lstrip() if self._tokens else ""

    def _take(self) -> str:
        if not self._tokens:
            raise SyntaxError
        return self._tokens.pop()

    def _list(self, end: str) -> list[Node]:
        """The expressions up to `end`, and the signs between them."""
        nodes = list[Node]()
        while self._peek() != end:
            is_sign = self._peek() in {",", ":", "=", "*", "**"}
            nodes.append(Node(self._take(), "other") if is_sign else self._if())
        return nodes

    def _brackets(self) -> list[Node]:
        end = _CLOSING[self._peek()]
        return [Node(self._take(), "other"), *self._list(end), Node(self._take(), "other")]

    def _if(self) -> Node:
        node = self._or()
        while self._peek() == "if":
            node = Node(node.code + self._take() + self._tested(self._or()).code, "other", is_open=True)
            if self._peek() == "else":
                node = Node(node.code + self._take() + self._if().code, is_open=True)
        return node

    def _or(self) -> Node:
        return self._logic("or", lambda: self._logic("and", self._comparison))

    def _logic(self, word: str, operand: Callable[[], Node]) -> Node:
        node = operand()
        while self._peek() == word:
            left, sign, right = self._tested(node), self._take(), operand()
            kind: Literal["other", "unknown"] = "other" if left.kind == right.kind == "other" else "unknown"
            node = Node(left.code + sign + right.code, kind, is_open=True)
        return node

    def _tested(self, node: Node) -> Node:
        if self._present.zeros and node.kind == "unknown":
            return converted(Node(node.closed()), "truth")._replace(is_bare=False)
        return node

    def _may_carry(self, node: Node) -> bool:
        return self._has_carriers and node.kind == "unknown" and not node.is_bare

    def _used(self, node: Node, use: str, depth: int = 0) -> Node:
        """An expression whose carriers, down to `depth` levels inside it, have their value for `use`."""
        if not self._may_carry(node._replace(is_bare=False) if depth else node):
            return node
        if node.meant and not depth:
            return self._calculation(
                node.plain, f'{node.meant}|{PREFIX}for("{use}", 0)', node.inputs, node.kind
            )
        if has_effect(code := node.closed()):  # the result of a macro is a text
            return node
        if len(code) > LONGEST // 3:
            raise OverflowError
        if use in {"defined", "undefined"}:
            return Node(f" ({code} if {code} is not {PREFIX}nothing)")
        meant = f'{code}|{PREFIX}for("{use}", {depth}) if {code} is {PREFIX}carrier({depth})'
        return Node(f" ({meant} else {code})", is_bare=True)

    def _arguments(self, use: str, depth: int = 0) -> list[Node]:
        """The next brackets, with the values in them as for `_used`."""
        nodes = self._brackets()
        return [
            node if after.code.strip() == "=" else self._used(node, use, depth)
            for node, after in pairwise([*nodes, nodes[0]])
        ]

    def _comparison(self) -> Node:
        if self._peek() == "not":
            return Node(self._take() + self._tested(self._comparison()).code, "other", is_open=True)
        nodes, signs = [self._math()], list[str]()
        while self._peek() in _COMPARISONS:
            signs.append((self._take() if self._peek() == "not" else "") + self._take())
            nodes.append(self._math())
        if any(has_effect(one.code) for one in nodes[1:-1]):  # two links would share it
            parts = zip(["", *signs], map(self._counted, nodes), strict=True)
            return Node("".join(map("".join, parts)), "other", is_open=True)
        if {sign.strip() for sign in signs} & {"==", "!="}:
            nodes = [self._used(one, "is", 1) if one.code.lstrip()[0] == "[" else one for one in nodes]
        links = [
            self._operation(a, sign, b).code for sign, (a, b) in zip(signs, pairwise(nodes), strict=True)
        ]
        if len(links) > 1:
            return Node(f" ({' and '.join(links)})", "other")
        return Node(links[0], "other", is_open=True) if links else nodes[0]

    def _counted(self, node: Node) -> str:
        return converted(self._used(node, "integer"), "number").closed()

    def _math(self, level: int = 0) -> Node:
        if level == len(_LEVELS):
            return self._filtered(self._value())
        node = self._math(level + 1)
        if self._peek() == "~" and "~" in _LEVELS[level]:
            parts = [node.code]
            while self._peek() == "~":
                parts += [self._take(), self._math(level + 1).code]
            return Node("".join(parts), "text", is_open=True)
        while self._peek() in _LEVELS[level]:
            node = self._operation(node, self._take(), self._math(level + 1))
        return node

    def _inputs(self, left: Node, sign: str, right: Node) -> list[str]:
        """The conditions under which the engine would misunderstand an operation."""
        both, kinds = (left, right), {left.kind, right.kind}
        if sign in ORDER and "text" in kinds:
            return [f"{one.closed()} is not string" for one in both if one.kind != "text"]
        if sign in ORDER:
            return [some for one in both for some in conditions(one, "not number")]
        inputs = [
            some for one in both if self._may_carry(one) for some in conditions(one, f"{PREFIX}carrier")
        ]
        if sign == "in" and self._has_carriers:  # the list may have carriers
            inputs.append(f"{left.closed()} is defined")
        if sign == "in":
            inputs += conditions(right, "none")
        if sign == "**" or "other" in kinds or (sign in _COMPARISONS and "text" in kinds):
            return inputs
        if sign == "in":  # the list may have the number as a text
            inputs.append(f"{left.closed()} is number")
        return [*inputs, *conditions(left, "string"), *conditions(right, "string")]

    def _operation(self, left: Node, written: str, right: Node) -> Node:
        sign, kinds = written.rsplit(maxsplit=1)[-1], {left.kind, right.kind}
        unchanged = Node(left.code + written + right.code, is_open=True, is_bare=True)
        if (sign == "*" and "digits" in kinds) or kinds <= {"digits", "text"}:
            return unchanged._replace(kind="text")
        if not (inputs := self._inputs(left, sign, right)):
            return unchanged._replace(kind="number") if kinds == {"number"} else unchanged
        paths = [one.code for one in (left, right) if one.kind == "unknown" and PATH.fullmatch(one.code)]
        place = f"{self._line} " + ", ".join(f"`{path.strip()}`" for path in paths)
        is_quoted = not kinds.isdisjoint({"digits", "text"})
        plain = (left.plain or left.code) + written + (right.plain or right.code)
        inputs += [*left.inputs, *right.inputs]
        if sign == "+" and kinds == {"unknown"}:
            name = PREFIX + ("concatenate" if self._present.joins else "add")
            meant = f'{left.operand()}|{name}({right.operand()}, "{place}", carriers={self._has_carriers})'
            return self._calculation(plain, meant, inputs, "unknown")._replace(is_bare=False)
        rest = f'{right.operand()}, "{sign}", "{place}"{", quoted=true" * is_quoted}'
        meant = f"{' not ' * ('not' in written)}{left.operand()}|{PREFIX}operate({rest})"
        if sign == "+" and is_quoted:
            return self._calculation(plain, meant, inputs, "text")
        is_unknown = sign == "*" or (sign == "+" and "number" not in kinds)
        return self._calculation(plain, meant, inputs, "unknown" if is_unknown else "number")

    def _value(self) -> Node:
        """A value with its fields, indexes and calls."""
        first = self._peek()
        if first == "-":
            return Node(self._take() + self._counted(self._value()), "number")
        if first in _CLOSING:
            nodes = self._brackets()
            for at in range(1, len(nodes)):
                if nodes[at].code.strip() == ":":  # after the key of an object
                    nodes[at - 1] = self._used(nodes[at - 1], "is")
            node = Node(joined(nodes), is_bare=True)
            if first == "(" and len(nodes) == len("(x)"):
                plain = nodes[1].plain and f" ({nodes[1].plain})"
                node = nodes[1]._replace(code=node.code, plain=plain, is_open=False)
        elif first.startswith(('"', "'")):
            node = Node(self._take(), "text" if number_of(first[1:-1]) is None else "digits")
        else:
            is_constant = first.lower() in {"true", "false", "none"}
            node = Node(
                self._take(), "number" if first[0].isdigit() else "other" if is_constant else "unknown"
            )
        while self._peek() in {".", "[", "("}:
            node = self._followed(node)
        return node

    def _followed(self, node: Node) -> Node:
        """The value with the field, method, index or call that follows it."""
        if self._peek() == "(":
            arguments = self._brackets()
            if node.code.strip() == "range":
                arguments = self._with_numbers(arguments, "ddd")
            return Node(node.code + joined(arguments))
        if self._peek() == "[":
            return self._indexed(node)
        fields = list[str]()
        while self._peek() == ".":
            fields += [self._take(), self._take()]
        if self._peek() != "(":
            return Node(node.code + "".join(fields))
        *before, dot, name = fields
        node = Node(node.code + "".join(before)) if before else node
        if name.strip() in OF_TEXT:
            arguments = self._arguments("string", depth=1)
            return Node(self._used(node, "string").code + dot + name + joined(arguments), is_bare=True)
        arguments = self._brackets()
        if name.strip() in {"get", "changed"}:  # these compare their first argument
            arguments[1] = self._used(arguments[1], "is")
        return Node(node.code + dot + name + joined(arguments))

    def _indexed(self, node: Node) -> Node:
        nodes, code = self._brackets(), node.code
        if all(one.code.strip() != ":" for one in nodes):
            return Node(code + joined([self._used(one, "is") for one in nodes]))
        index = "".join(self._counted(one) if one.kind == "unknown" else one.code for one in nodes)
        if not self._may_carry(node) or has_effect(code + index):
            return Node(code + index)
        meant = f"{code}|{PREFIX}sliced(({code}|string){index}, ({code}|list){index})"
        return Node(calculation(code + index, meant, [f"{code} is {PREFIX}carrier"], "unknown").code)

    def _filtered(self, node: Node) -> Node:
        """The value with the filters and tests that follow it."""
        for _ in range(_MOST_FILTERS + 1):  # each one copies the code before it
            if (sign := self._peek()) not in {"|", "is"}:
                return node
            before = self._take() + (self._take() if self._peek() == "not" else "")
            name, written = self._peek(), self._take()
            node = (self._test if sign == "is" else self._filter)(node, before, name, written)
        raise OverflowError

    def _test(self, node: Node, before: str, name: str, written: str) -> Node:
        arguments = self._brackets() if self._peek() == "(" else []
        if not arguments and _ARGUMENT.match(self._peek()):
            arguments = [self._value()]
        if name in TESTS and arguments:
            plain, meant = (
                node.code + before + one + joined(arguments) for one in (written, f" {PREFIX}{name}")
            )
            return Node(
                self._chosen(name, plain, meant, arguments[len(arguments) // 2]), "other", is_open=True
            )
        if name == "divisibleby" and arguments:
            arguments = [Node(f"({self._counted(arguments[len(arguments) // 2])})")]
        use = name if name in {"defined", "undefined", "true", "false", "none"} else "is"
        node = self._used(node, "int" if name in {*OF_NUMBERS, "number", "integer", "float"} else use)
        code = converted(node, "number").closed() if name in OF_NUMBERS else node.code
        return Node(code + before + written + joined(arguments), "other", is_open=True)

    def _filter(self, node: Node, before: str, name: str, written: str) -> Node:
        arguments = self._of_filter(node, name) if self._peek() == "(" else []
        listed = joined(arguments)
        if name not in _OWN:
            node = self._used(node, name, _DEEPEST if name in _OF_ALL else 0)
        node = self._with_items(node, name, arguments)
        if name == "pluralize":
            node = Node(f"{node.closed()}|{PREFIX}count")
        code = converted(node, "number").closed() if name in OF_NUMBERS else node.code
        if name in AGGREGATES and (len(code) > LONGEST or has_effect(code) or has_effect(listed)):
            code = f"{code}|{PREFIX}{name}{listed}"
        elif name in AGGREGATES:
            own = f"{code}|{PREFIX}{name}{listed} if {code}|{PREFIX}in_{name}{listed}"
            code = f" ({own} else {code}{before}{written}{listed})"
        elif name == "join" and not _BLANK.fullmatch(listed):
            found = _OF_FIELD.fullmatch(listed)
            field, listed = (f"|map(attribute={found[2]})", f"{found[1]})") if found else ("", listed)
            code = whole(f"{code}|default([]){field}", self._line) + before + written + listed
        else:
            code += before + written + listed
        kind: Kind = "number" if name in {"length", "count", "int", "float"} else "unknown"
        return Node(code, kind, is_bare=name not in _PICKING)

    def _with_items(self, node: Node, name: str, arguments: list[Node]) -> Node:
        """A list whose items have their value for the filter or test that the first argument names."""
        inner = arguments[1].code.strip()[1:-1] if arguments and arguments[1].kind == "text" else ""
        if name == "map" and inner.isidentifier() and inner not in _PICKING:
            return self._used(node, inner, depth=1)
        return (
            self._used(node, "default", depth=1) if name in {"select", "reject"} and inner == "none" else node
        )

    def _of_filter(self, node: Node, name: str) -> list[Node]:
        """The next brackets, with the values that a filter of `node` needs as its arguments."""
        if name in _PLACE_OF_TEST:
            return self._with_test(1 + _PLACE_OF_TEST[name], self._brackets())
        if name == "format" and node.kind == "text":
            return self._with_numbers(self._brackets(), _CONVERSION.findall(node.code.replace("%%", "")))
        if name in {"round", "number", "percent", "batch", "slice"}:
            return self._with_numbers(self._brackets(), "d")
        if name in {*_DEFAULTS, "sum"}:
            return self._brackets()
        nodes = self._arguments("string" if name in {"format", "replace", "join"} else "is")
        if name == "map" and nodes[1].code.strip()[1:-1] in _DEFAULTS:
            nodes[1] = Node(f'"{DEFAULT}"')
        return nodes

    def _with_numbers(self, nodes: list[Node], conversions: Sequence[str]) -> list[Node]:
        """Arguments in their brackets, each as a number unless its conversion is the `s` of `%s`."""
        changed = list(nodes)
        for at, letter in zip(range(1, len(nodes) - 1, 2), conversions, strict=False):
            if letter != "s" and nodes[at].kind == "unknown" and nodes[at + 1].code.strip() != "=":
                changed[at] = Node(self._counted(nodes[at]))
            elif nodes[at + 1].code.strip() != "=":
                changed[at] = self._used(nodes[at], "string")
        return changed

    def _with_test(self, at: int, nodes: list[Node]) -> list[Node]:
        """The arguments of a filter in their brackets. A test at this place becomes that of `meaning`."""
        test = nodes[at].code.strip()[1:-1] if at < len(nodes) else ""
        if test == "none" and self._present.marks:
            return [*nodes[:at], Node(f'"{PREFIX}none"'), *nodes[at + 1 :]]
        if test in OF_NUMBERS or (self._present.cells and test in _OF_CELLS):
            return [*nodes[:at], Node(f'"{PREFIX}passes",'), *nodes[at:]]
        if test in TESTS and len(nodes) > at + 2:
            chosen = self._chosen(test, f'"{test}"', f'"{PREFIX}{test}"', nodes[at + 2])
            return [*nodes[:at], Node(chosen), *nodes[at + 1 :]]
        return nodes

    def _chosen(self, test: str, plain: str, meant: str, other: Node) -> str:
        """The code for a test against `other`. Only the engine's test tells a missing value from null."""
        if TESTS[test] in ORDER or self._present.marks:
            return meant
        if other.kind in _NO_NUMBERS and not self._present.cells:
            return plain
        if other.kind in {"number", "digits", "text"} or has_effect(other.code):
            return meant
        if len(plain) > LONGEST:
            raise OverflowError
        return f" ({plain} if {_IS_NULL.format(other.closed())} else {meant})"


def with_meaning(source: str, present: Present) -> str:
    """The source, in which values count as what they mean. Its lines keep their numbers."""
    return _changed(source, present)[0]


def lines_without_meaning(source: str) -> list[int]:
    """The lines of the tags that can stay as they are, because they would become too long."""
    # Short tags rarely reach the limit. Reading them all would take too long for a long source.
    return _changed(source, Present(zeros=True, cells=True), shortest=16)[1]


def _changed(source: str, present: Present, shortest: int = 0) -> tuple[str, list[int]]:
    pieces, too_long, done, line = list[str](), list[int](), 0, 1
    for begin, code in (one for one in codes(source) if len(one[1]) >= shortest):
        start = begin + 2 + code.startswith(("-", "+"))
        old = source[start : begin + 2 + len(code) - code.endswith(("-", "+"))].rstrip()
        line += source.count("\n", done, start)
        new = old
        for once in (False, True):  # calculations that are written once are shorter, but slower
            with suppress(OverflowError, RecursionError):
                with suppress(SyntaxError):
                    parser = TagParser(old, line, present, once=once)
                    new = parser.tag(is_statement=source.startswith("{%", begin))
                break
        else:
            too_long.append(line)
        lost_lines = "\n" * (old.count("\n") - new.count("\n"))
        pieces += [source[done:start], new, lost_lines]
        done, line = start + len(old), line + old.count("\n")
    return "".join(pieces) + source[done:], too_long
