"""Finds the value for a name. Inside a loop, names belong to the item, and `../` leads out of it."""

import json
import re
from collections.abc import Iterator
from dataclasses import dataclass, field, replace

from tidings.rendering.handlebars.tokens import ConvertError
from tidings.rendering.lint.contact_fields import IN_POSTMARK_FOOTER, attribute_for, fallback_for
from tidings.rendering.lint.source import PROVIDED

_SEGMENT = re.compile(r"\[([^\[\]]*+)\]|([^.\[\]/]++)")
_NAME = re.compile(r"[^\W\d]\w*+\Z")
_RESERVED = frozenset(
    "and or not in is if else for true false none True False None loop self range dict namespace".split()  # noqa: SIM905 - words
)
_LOOP = {"@index": "loop.index0", "@first": "loop.first", "@last": "loop.last"}
_EMPTY_COLLECTIONS = frozenset({"default([])", "default({})"})
"""The defaults of lists and objects, which are not fields of contacts."""


@dataclass(frozen=True, slots=True)
class ValuePath:
    """The path to a template value, such as `order.total`, as a tuple of `steps`.

    `sure` is the number of leading steps that are known to exist, and so need no default. `counts` is true
    for a loop's index or key, which needs no filter to be printed as Handlebars prints it. `fallback` is
    the expression for the recipient's or the sender's field that replaces a missing variable. `attribute`
    is the recipient's custom field that does so, which can have any type. With `escapes_fields`, both are
    escaped, for a tag that prints its variable as HTML.
    """

    steps: tuple[str, ...]
    sure: int = 0
    counts: bool = False
    fallback: str | None = None
    attribute: str | None = None
    escapes_fields: bool = False

    def child(self, *steps: str) -> ValuePath:
        """The path to a value below this one."""
        return ValuePath((*self.steps, *steps), self.sure) if steps else replace(self, counts=False)

    def printed(self, filter_: str) -> str:
        """Build the template expression that prints this value, as empty text if the value is missing.

        `filter_` names the template filter that converts the value to text.
        """
        found = self.or_default(filter_)
        return found if self.counts or len(self.steps) > self.sure else f"{found}|{filter_}"

    def required(self) -> str:
        """The path as a template expression without a default, for a value that must exist."""
        return "".join(self._format_steps())

    def or_default(self, default: str = "default") -> str:
        """The expression for the value, or for the default if any step of the path is missing."""
        escape = "|escape" if self.escapes_fields else ""
        if self.fallback:
            fields = " or ".join(one + escape for one in self.fallback.split(" or "))
            value = f"{self.steps[0]}|default({fields})"
            return value if default == "default" else f"{value}|{default}"
        if self.attribute and default not in _EMPTY_COLLECTIONS:
            value = f"{self.steps[0]}|default({self.attribute}|{default}{escape})"
            return value if default in {"default", "default(0)"} else f"{value}|{default}"
        written = list(self._format_steps())
        shown = "".join(written[: max(self.sure, 1)])
        for number, step in enumerate(written[max(self.sure, 1) :], max(self.sure, 1)):
            shown = f"{shown}{step}" if number <= self.sure else f"({shown}|default({{}})){step}"
        return shown if len(written) <= self.sure else f"{shown}|{default}"

    def _format_steps(self) -> Iterator[str]:
        """Each step of the path in template syntax: `order`, `.items`, `[0]`."""
        yield self.steps[0]
        for step in self.steps[1:]:
            if step.isdigit():
                yield f"[{step}]"
            elif _NAME.match(step) and step not in _RESERVED:
                yield f".{step}"
            else:
                yield f"[{json.dumps(step, ensure_ascii=False)}]"


@dataclass(frozen=True, slots=True)
class NameScope:
    """The scope in which Handlebars names are looked up. Without a `context`, it contains all variables."""

    context: ValuePath | None = None
    parent: NameScope | None = None
    named: dict[str, ValuePath] = field(default_factory=dict)
    key: str | None = None
    in_loop: bool = False
    nothing: str | None = None  # the value that is missing in this branch, if there is one
    own_names: frozenset[str] = frozenset()  # `person` and `sender`, if they are variables of the caller
    is_of_postmark: bool = False
    reads_attributes: bool = False  # a variable that a request lacks is the recipient's attribute
    prints_html: bool = False  # inside `{{{…}}}`, where only the request's own values may be HTML

    def find(self, path: str, line: int) -> ValuePath:
        """Resolve a Handlebars path, such as `../name` or `@index`, to the path of a template value.

        Raises:
            ConvertError: it has no equivalent.
        """
        if path in _LOOP and self.in_loop:
            return ValuePath((_LOOP[path],), 1, counts=path == "@index")
        if path == "@key" and self.key:
            return ValuePath((self.key,), 1, counts=True)
        scope, rest = self._starting_scope(path)
        if "@" in rest:
            raise ConvertError(f"`{path}` has no equivalent here", line)
        steps = _split_path(rest)
        if steps and steps[0] in self.named:
            return self.named[steps[0]].child(*steps[1:])
        if scope.nothing and steps:
            message = f"`{path}` prints nothing where `{scope.nothing}` is missing; write ../{path}"
            raise ConvertError(message, line)
        found = scope.context.child(*steps) if scope.context else _variable_path(path, steps, scope, line)
        return replace(found, escapes_fields=self.prints_html)

    def _starting_scope(self, path: str) -> tuple[NameScope, str]:
        """The scope in which a path begins, and the rest of the path."""
        scope = self
        rest = path
        if path.startswith("@root"):
            while scope.parent:
                scope = scope.parent
            rest = path.removeprefix("@root").lstrip("./")
        while rest.startswith("../") or rest == "..":
            scope = scope.parent or scope
            rest = rest[3:]
        return scope, rest


def _variable_path(path: str, steps: list[str], scope: NameScope, line: int) -> ValuePath:
    """The path to a value in the caller's variables. Its first step must be a valid variable name."""
    if not steps:
        raise ConvertError(f"`{path}` is everything that was sent, which has no name here", line)
    if not _NAME.match(steps[0]) or steps[0] in _RESERVED:
        message = f"`{steps[0]}` cannot be a variable's name here; send it under another one"
        raise ConvertError(message, line)
    if len(steps) > 1:
        return ValuePath(tuple(steps))
    [name] = steps
    if fallback := fallback_for(name) or (IN_POSTMARK_FOOTER.get(name) if scope.is_of_postmark else None):
        owner = re.split(r"[.|]", fallback)[0]
        return ValuePath((name,), fallback=None if owner in scope.own_names else fallback)
    is_attribute = scope.reads_attributes and "person" not in scope.own_names and name not in PROVIDED
    return ValuePath((name,), attribute=attribute_for(name) if is_attribute else None)


def _split_path(path: str) -> list[str]:
    found = [quoted or plain for quoted, plain in _SEGMENT.findall(path)]
    return found[1:] if found[:1] == ["this"] else found
