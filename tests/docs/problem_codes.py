"""All problem codes that the services can return, with their statuses, read from the source."""

import ast
import re
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path

import tidings
from tidings.kit import errors
from tidings.kit.errors import ProblemError

SOURCE = Path(tidings.__file__).parent

_KINDS = {
    name: kind
    for name, kind in vars(errors).items()
    if isinstance(kind, type) and issubclass(kind, ProblemError)
}

_STATUSES = {
    **{name: kind.status for name, kind in _KINDS.items()},
    "Resource": errors.NotFound.status,
    "invalid_field": errors.Unprocessable.status,
}
"""Statuses by the names of functions and classes in `kit` that create an error from a `code`."""

_NAMES_A_CODE = re.compile("code[=:]|_FRAMEWORK_CODES")
"""Matches every file with an argument or a parameter `code`. Parsing the others would take seconds."""


def problem_codes() -> dict[str, set[int]]:
    """Statuses by code. In a code with variable parts (`f"{service}_unavailable"`), `*` replaces them."""
    found: defaultdict[str, set[int]] = defaultdict(set)
    for path in sorted(SOURCE.rglob("*.py")):
        source = path.read_text("utf-8")
        if _NAMES_A_CODE.search(source):
            for code, status in _codes_in([*ast.walk(ast.parse(source))]):
                found[code].add(status)
    return dict(found)


def _codes_in(nodes: list[ast.AST]) -> Iterator[tuple[str, int]]:
    makers = _makers(nodes)
    for node in nodes:
        if isinstance(node, ast.Call) and isinstance(node.func, ast.Name):
            yield from _codes_of_call(node, node.func.id, makers)
        elif isinstance(node, ast.Assign) and _is_framework_table(node):
            yield from _codes_of_table(node.value)
        elif isinstance(node, ast.ClassDef) and node.name in _KINDS:
            default = _default_code(node)
            if default:
                yield default, _KINDS[node.name].status


def _makers(nodes: list[ast.AST]) -> dict[str, tuple[int, int]]:
    """Functions that create an error from a code, with the code's position and the error's status."""
    return {
        node.name: (names.index("code"), _KINDS[node.returns.id].status)
        for node in nodes
        if isinstance(node, ast.FunctionDef)
        and isinstance(node.returns, ast.Name)
        and node.returns.id in _KINDS
        and "code" in (names := [argument.arg for argument in node.args.args])
    }


def _codes_of_call(
    call: ast.Call, name: str, makers: dict[str, tuple[int, int]]
) -> Iterator[tuple[str, int]]:
    if name in makers:
        position, status = makers[name]
        yield from ((code, status) for code in _strings(call.args[position]))
    elif name in _STATUSES:
        for keyword in call.keywords:
            if keyword.arg == "code":
                yield from ((code, _STATUSES[name]) for code in _strings(keyword.value))


def _strings(value: ast.expr) -> Iterator[str]:
    match value:
        case ast.Constant(value=str(text)):
            yield text
        case ast.IfExp(body=body, orelse=orelse):
            yield from _strings(body)
            yield from _strings(orelse)
        case ast.JoinedStr(values=parts):
            yield "".join(str(part.value) if isinstance(part, ast.Constant) else "*" for part in parts)


def _is_framework_table(node: ast.Assign) -> bool:
    return any(isinstance(target, ast.Name) and target.id == "_FRAMEWORK_CODES" for target in node.targets)


def _codes_of_table(table: ast.expr) -> Iterator[tuple[str, int]]:
    for status, (code, _) in ast.literal_eval(table).items():
        yield code, status


def _default_code(kind: ast.ClassDef) -> str | None:
    """The default of the parameter `code`, or the fixed code that the class passes to its base."""
    for node in ast.walk(kind):
        if isinstance(node, ast.keyword) and node.arg == "code" and isinstance(node.value, ast.Constant):
            return str(node.value.value)
        if isinstance(node, ast.FunctionDef) and node.name == "__init__":
            named = zip(node.args.kwonlyargs, node.args.kw_defaults, strict=True)
            defaults = {argument.arg: default for argument, default in named}
            if isinstance(default := defaults.get("code"), ast.Constant):
                return str(default.value)
    return None
