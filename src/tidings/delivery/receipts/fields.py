"""Finds values in a provider's JSON, at the locations that the providers file names."""

from collections.abc import Sequence
from typing import Annotated, Any

import msgspec
from msgspec import Meta

Path = Annotated[str, Meta(min_length=1, max_length=200)]
"""A location in JSON, such as `messages.0.status`. `*` stands for each value of a list."""
Paths = Path | list[Path]
Value = str | int | float | bool


class FieldIs(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A field of a webhook, and the value that it must have."""

    field: Path
    """The path of the field."""
    is_: Value | list[Value] = msgspec.field(name="is")
    """Its value, or a list of allowed values."""

    def applies_to(self, report: object) -> bool:
        """Whether the report has one of the values in the field."""
        return text_at(report, self.field) in map(as_text, listed(self.is_))


def texts_at(value: object, path: str) -> Sequence[str]:
    """The texts and numbers at a path such as `messages.0.status`; none if there is nothing."""
    found = [value]
    for name in path.split("."):
        found = [inner for outer in found for inner in _select_children(outer, name)]
    return [text for one in found if (text := as_text(one)) is not None]


def text_at(value: object, path: str | None) -> str | None:
    """The first text or number at a path, even if it is empty."""
    return next(iter(texts_at(value, path)), None) if path else None


def find_text(value: object, paths: Paths) -> str | None:
    """The text at the first of the paths that has one which is not empty."""
    return next(filter(None, (text_at(value, path) for path in listed(paths))), None)


def as_text(value: object) -> str | None:
    """A JSON value as text, because providers write 0 or "0"; None if it has no single value."""
    if isinstance(value, bool):
        return str(value).lower()
    return str(value) if isinstance(value, str | int | float) else None


def listed(values: Any) -> Sequence[Any]:  # noqa: ANN401 - one value or several
    """A single value as a list."""
    return values if isinstance(values, list) else [values]


def _select_children(value: object, name: str) -> Sequence[object]:
    if isinstance(value, dict):
        return [value[name]] if name in value else []
    if not isinstance(value, list):
        return []
    if name == "*":
        return value
    return value[int(name) :][:1] if name.isdecimal() else []
