"""All codes of warnings that the services can return, read from the source."""

import ast
import re
from collections import defaultdict
from collections.abc import Iterator
from importlib import import_module
from pathlib import Path

from docs.problem_codes import SOURCE
from tidings.contracts.users.imports import Adjustment, ImportProblem

_STRUCTS = {"RequestWarning", "RenderWarning"}
_ENUMS = {"Adjustment": Adjustment, "ImportProblem": ImportProblem}
_MAY_WARN = re.compile(r"Warning\(|def warnings\(")
"""Parsing the other files would take seconds."""


def warning_codes() -> dict[str, set[str]]:
    """The codes by the name of their struct or enum."""
    found: defaultdict[str, set[str]] = defaultdict(set)
    for path in SOURCE.rglob("*.py"):
        source = path.read_text("utf-8")
        if _MAY_WARN.search(source):
            for struct, code in _codes_in(ast.parse(source), path):
                found[struct].add(code)
        if path.is_relative_to(SOURCE / "users"):  # other packages only read these codes
            for name, member in re.findall(rf"\b({'|'.join(_ENUMS)})\.([A-Z_]+)", source):
                found[name].add(_ENUMS[name][member].value)
    return dict(found)


def _codes_in(node: ast.AST, path: Path) -> Iterator[tuple[str, str]]:
    match node:
        case ast.FunctionDef(name="size_warnings"):  # it passes on the codes of the next case
            return
        case ast.FunctionDef(name="warnings") if path.is_relative_to(SOURCE / "contracts"):
            for one in ast.walk(node):
                if isinstance(one, ast.Yield):
                    yield from (("RenderWarning", code) for code in _read_code(one.value.elts[0], path))
        case ast.Call(func=ast.Name(id=struct), keywords=keywords) if struct in _STRUCTS:
            written = next((one.value for one in keywords if one.arg == "code"), node)
            yield from ((struct, code) for code in _read_code(written, path))
    for child in ast.iter_child_nodes(node):
        yield from _codes_in(child, path)


def _read_code(written: ast.expr, path: Path) -> list[str]:
    match written:
        case ast.Constant(value=str(code)):
            return [code]
        case ast.IfExp(body=body, orelse=orelse):
            return _read_code(body, path) + _read_code(orelse, path)
        case ast.Name(id=name) if name.isupper():
            module = ".".join(path.relative_to(SOURCE.parent).with_suffix("").parts)
            return [getattr(import_module(module), name)]
    raise AssertionError(f"{path}:{written.lineno}: write the code of a warning as a string or a constant")
