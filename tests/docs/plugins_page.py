"""Generates docs/reference/plugins.md from the signatures and docstrings of `tidings.providers`."""

import ast
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from inspect import cleandoc
from itertools import zip_longest
from pathlib import Path

from docs.markdown import ROOT, table
from tidings import providers

PAGE = ROOT / "docs" / "reference" / "plugins.md"
SECTIONS = {
    "Providers": ("Provider", "Secret"),
    "Messages": ("Email", "Attachment", "Sms", "Chat"),
    "Requests and responses": ("Request", "Response"),
    "Results": ("Accepted", "Rejected", "Cause", "Receipt", "ReceiptKind"),
    "Test kit": ("find_faults",),
}

_OPENING = """\
# Plug-in interface

[Your own provider](../own-provider.md) is the guide. Import `find_faults` from `tidings.providers.testing`,
and the other names from `tidings.providers`. They [stay stable](../stability.md). `Cause` is only a list of
texts, so you do not import it.

<!-- `make reference` generates this page. -->
"""
# This list is not generated, because a further name would break the plug-ins that use it.
RESERVED_NAMES = """\
## Reserved names

A setting cannot have the name of a member of `Provider`, or of a [field of every provider](providers.md).
These names are also reserved: `accepts_return_path`, `add_defaults`, `address`, `kind`,
`missing_report_field`, `plugin_class`, `plugin_package`, `preset` and `reports_by_webhook`. SMS also reserves
`advertising_from`, `advertising_senders`, `from_`, `marketing_from`, `marketing_origins`,
`marketing_senders`, `origins`, `origins_by_field` and `service`.
"""


@dataclass(frozen=True)
class Definition:
    """A class, a function or an assignment, with its docstring."""

    name: str
    node: ast.stmt
    docstring: str


def plugins_page() -> str:
    """The content of the page."""
    known = {
        one.name: one
        for file in sorted(Path(providers.__file__).parent.glob("*.py"))
        for one in _list_definitions(ast.parse(file.read_text("utf-8")).body)
    }
    parts = [_OPENING]
    for title, names in SECTIONS.items():
        parts.append(f"## {title}\n")
        for name in names:
            parts += [f"### `{name}`\n", *_describe(known[name], known)]
    return "\n".join(filter(None, [*parts, RESERVED_NAMES]))


def _list_definitions(body: Sequence[ast.stmt]) -> Iterator[Definition]:
    """The definitions in a module or a class. The docstring of an assignment is the text that follows it."""
    for node, following in zip_longest(body, body[1:]):
        match node, following:
            case ast.ClassDef(name=name) | ast.FunctionDef(name=name), _:
                yield Definition(name, node, ast.get_docstring(node) or "")
            case ast.AnnAssign(target=ast.Name(name)) | ast.Assign(targets=[ast.Name(name)]), _:
                text = following.value.value if isinstance(following, ast.Expr) else ""
                yield Definition(name, node, cleandoc(text))


def _describe(definition: Definition, known: dict[str, Definition]) -> Iterator[str]:
    node = definition.node
    if isinstance(node, ast.FunctionDef):
        yield f"`{_write_signature(node)}`\n"
    members = list(_list_members(node, known)) if isinstance(node, ast.ClassDef) else []
    yield from (
        f"`{node.name}({_write_parameters(one.node)})`\n" for one in members if one.name == "__init__"
    )
    yield f"{definition.docstring}\n"
    public = [one for one in members if not one.name.startswith("_")]
    methods = [one for one in public if _is_method(one.node)]
    yield table(("Field", "Type", "Meaning"), [_write_row(one) for one in public if one not in methods])
    for method in methods:
        yield f"#### `{method.name}`\n\n`{_write_signature(method.node)}`\n\n{method.docstring}\n"


def _list_members(node: ast.ClassDef, known: dict[str, Definition]) -> Iterator[Definition]:
    """The members of a class, and then those that it inherits, without their constructor."""
    yield from _list_definitions(node.body)
    for base in map(ast.unparse, node.bases):
        if base in known:
            yield from (one for one in _list_members(known[base].node, known) if one.name != "__init__")


def _is_method(node: ast.stmt) -> bool:
    """Whether this is a function that is not a property."""
    return isinstance(node, ast.FunctionDef) and not any(
        ast.unparse(decorator).endswith("property") for decorator in node.decorator_list
    )


def _write_row(member: Definition) -> tuple[str, str, str]:
    node = member.node
    if isinstance(node, ast.FunctionDef):
        written = _write_type(node.returns)
    elif _is_required(node):
        written = f"{_write_type(node.annotation)}; required"
    elif isinstance(node.value, ast.Constant | ast.Tuple):
        written = f"{_write_type(node.annotation)}; default `{ast.unparse(node.value)}`"
    else:
        written = _write_type(node.annotation)
    return f"`{member.name}`", written, member.docstring


def _is_required(field: ast.AnnAssign) -> bool:
    if isinstance(field.value, ast.Call):
        return not {"default", "default_factory"} & {one.arg for one in field.value.keywords}
    return field.value is None


def _write_type(annotation: ast.expr) -> str:
    """The type in a table. A table cannot show `|` in code, so a union is written with "or"."""
    match annotation:
        case ast.BinOp(left, ast.BitOr(), right):
            return f"{_write_type(left)} or {_write_type(right)}"
        case ast.Subscript(ast.Name("Annotated"), ast.Tuple([inner, *_])):
            return _write_type(inner)
        case ast.Subscript(ast.Name("ClassVar"), inner):
            return _write_type(inner)
        case ast.Name("_WriteMime"):
            return "a function that returns `bytes`"
    return f"`{ast.unparse(annotation)}`"


def _write_signature(function: ast.FunctionDef) -> str:
    return f"{function.name}({_write_parameters(function)}) -> {ast.unparse(function.returns)}"


def _write_parameters(function: ast.FunctionDef) -> str:
    """The parameters without `self`, and without the underscore of those that the default does not use."""
    written = ast.unparse(function.args).replace(", _", ", ").removesuffix(", /")
    return written.removeprefix("self").removeprefix(", ")
