"""YAML with JSON's types: `no`, a date and `007` are text, as authors of messages expect."""

import re
from collections.abc import Hashable
from typing import Any

import yaml

_TEXT = "tag:yaml.org,2002:str"
_OTHERS = yaml.resolver.Resolver()
_LINE_ENDS = re.compile("[\r\x85\u2028\u2029\ufeff]")
_NO_BREAK_SPACE = re.compile(r"[ \t]*+(?:-|[\w.-]++:)?[\u00a0\u2007\u202f]")
"""A no-break space where YAML needs an ordinary one: in an indent, after a dash, or after a key."""
_SCALARS = {
    "null": (r"~|null|", ["~", "n", ""]),
    "bool": (r"true|false", list("tf")),
    "int": (r"-?(?:0|[1-9][0-9]*)", list("-0123456789")),
    "float": (r"-?(?:0|[1-9][0-9]*)(?:\.[0-9]+)?(?:[eE][-+]?[0-9]+)?", list("-0123456789")),
}
_SCHEMA_FLAGS = frozenset(
    {"writeOnly", "readOnly", "deprecated", "uniqueItems", "additionalProperties", "unevaluatedProperties"}
)
"""The keywords of JSON Schema that take a boolean, and never a text."""
_SCHEMA_DATA = frozenset({"const", "default", "enum", "examples"})
_SCHEMA_NAMES = frozenset({"properties", "patternProperties", "dependentSchemas", "$defs"})


class MalformedYaml(ValueError):
    """The text cannot be read. `line` is the line of the error, from 1."""

    def __init__(self, message: str, line: int) -> None:
        super().__init__(message)
        self.line = line


def load(text: str) -> Any:  # noqa: ANN401 - YAML holds anything
    """The value of a YAML text; None if the text is empty.

    Raises:
        MalformedYaml: it is not YAML, contains a key twice, or loses text to an unintended comment.
    """
    try:
        node = yaml.compose(text, Loader=_Loader)
        if node is None:
            return None
        if isinstance(node, yaml.ScalarNode):  # a single key was read as a text
            _refuse_no_break_space(text, node.end_mark.line + 1)
        for scalar in _collect_scalars(node):
            _refuse_lost_words(text, scalar)
        return yaml.load(text, Loader=_Loader)  # noqa: S506 - it is a safe loader
    except yaml.MarkedYAMLError as error:
        mark = error.problem_mark or error.context_mark
        line = mark.line + 1 if mark else 1
        _refuse_no_break_space(text, line)
        raise MalformedYaml(_explain_error(error, text), line) from error
    except MalformedYaml:
        raise
    except (yaml.YAMLError, ValueError) as error:
        raise MalformedYaml(str(error), 1) from error
    except RecursionError as error:
        raise MalformedYaml("it is nested too deeply", 1) from error


def read_schema_flags(schema: Any) -> Any:  # noqa: ANN401 - YAML holds anything
    """A JSON Schema in which words such as `True` and `yes` are booleans where no text fits."""
    if isinstance(schema, list):
        return [read_schema_flags(one) for one in schema]
    if not isinstance(schema, dict):
        return schema
    read: dict[str, Any] = {}
    for keyword, value in schema.items():
        if keyword in _SCHEMA_FLAGS and isinstance(value, str):
            read[keyword] = _Loader.bool_values.get(value.lower(), value)
        elif keyword in _SCHEMA_NAMES and isinstance(value, dict):
            read[keyword] = {name: read_schema_flags(one) for name, one in value.items()}
        else:
            read[keyword] = value if keyword in _SCHEMA_DATA else read_schema_flags(value)
    return read


def dump(value: object) -> str:
    """The YAML text for `value`. The same value always results in the same bytes."""
    return yaml.dump(value, Dumper=_Dumper, allow_unicode=True, sort_keys=False, width=float("inf"))


def line_of(text: str, path: tuple[str | int, ...]) -> int:
    """The line, from 1, of a key or an item. If it does not exist, that of the nearest one above it."""
    node = yaml.compose(text, Loader=_Loader)
    line = 1
    for step in path:
        if isinstance(node, yaml.MappingNode):
            found = next(((key, value) for key, value in node.value if key.value == step), None)
            if found is None:
                break
            line = found[0].start_mark.line + 1
            node = found[1]
        elif isinstance(node, yaml.SequenceNode) and isinstance(step, int) and step < len(node.value):
            node = node.value[step]
            line = node.start_mark.line + 1
        else:
            break
    return line


class _Loader(yaml.SafeLoader):
    """A safe loader that only knows JSON's types and rejects duplicate keys."""

    yaml_implicit_resolvers: dict[str | None, list[tuple[str, re.Pattern[str]]]] = {}

    def construct_mapping(self, node: yaml.MappingNode, deep: bool = False) -> dict[Hashable, Any]:  # noqa: FBT001, FBT002 - PyYAML's signature
        seen = set()
        for key, _ in node.value:
            if not isinstance(key, yaml.ScalarNode):
                raise yaml.constructor.ConstructorError(None, None, "a key must be text", key.start_mark)
            if key.value in seen:
                raise yaml.constructor.ConstructorError(
                    None, None, f"`{key.value}` occurs twice", key.start_mark
                )
            seen.add(key.value)
        return super().construct_mapping(node, deep)


class _Dumper(yaml.SafeDumper):
    """Writes text that `_Loader` reads back unchanged. Several lines become a block."""

    yaml_implicit_resolvers: dict[str | None, list[tuple[str, re.Pattern[str]]]] = {}

    def ignore_aliases(self, data: object) -> bool:  # noqa: ARG002 - PyYAML's signature
        return True


def _represent_text(dumper: yaml.SafeDumper, text: str) -> yaml.ScalarNode:
    style = None
    if _LINE_ENDS.search(text):
        style = '"'  # PyYAML writes these as line ends in other styles, and reads them as \n
    elif "\n" in text:
        style = "|"
    elif _OTHERS.resolve(yaml.ScalarNode, text, (True, False)) != _TEXT:
        style = "'"  # other YAML parsers would read it as a date or a boolean
    return dumper.represent_scalar(_TEXT, text, style=style)


_Dumper.add_representer(str, _represent_text)
for _tag, (_pattern, _first) in _SCALARS.items():
    for _kind in (_Loader, _Dumper):
        _kind.add_implicit_resolver(f"tag:yaml.org,2002:{_tag}", re.compile(rf"(?:{_pattern})\Z"), _first)


def _collect_scalars(node: yaml.Node) -> list[yaml.ScalarNode]:
    if isinstance(node, yaml.ScalarNode):
        return [node]
    children = (
        node.value if isinstance(node, yaml.SequenceNode) else [part for pair in node.value for part in pair]
    )
    return [scalar for child in children for scalar in _collect_scalars(child)]


def _refuse_lost_words(text: str, scalar: yaml.ScalarNode) -> None:
    # `subject: Order #{{ number }}` would silently become `Order`.
    if scalar.style is None and re.match(r"[ \t]+#[^\s#]", text[scalar.end_mark.index :]):
        raise yaml.MarkedYAMLError(
            problem="` #` begins a comment, so the text after it would be lost. Put the value in quotes",
            problem_mark=scalar.end_mark,
        )


def _refuse_no_break_space(text: str, last_line: int) -> None:
    for number, line in enumerate(text.split("\n")[:last_line], 1):
        if _NO_BREAK_SPACE.match(line):
            raise MalformedYaml(
                "it has a no-break space, as pasting leaves it. Type an ordinary space", number
            )


def _explain_error(error: yaml.MarkedYAMLError, text: str) -> str:
    message = error.problem or str(error)
    mark = error.problem_mark or error.context_mark
    lines = text.split("\n")
    if mark and mark.line < len(lines) and re.search(r":\s+(\{\{|\{%|\S.*:\s)", lines[mark.line]):
        message += "; put a value with `: `, or that begins with `{`, in quotes"
    return message
