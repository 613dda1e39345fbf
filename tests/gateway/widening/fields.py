"""Finds the fields of a request in its contract, and leaves them out of a body or sets them to null."""

from collections.abc import Iterator
from copy import deepcopy
from typing import Any

from msgspec import inspect

from tidings.contracts.codes import Channel

Path = tuple[str | int, ...]

LEFT_OUT, NULL = "left out", "null"
_WHOLE = {*map(str, Channel), "attachments", "shown_to", "shown_cc", "device", "destinations"}
"""The text for a channel, a file and an address count as one value each."""


def optional_fields(contract: type) -> set[str]:
    """The names of all optional fields that the API describes, such as `fallback.unless`."""
    return set(_optional_in(inspect.type_info(contract), ()))


def _optional_in(kind: inspect.Type, path: Path) -> Iterator[str]:
    match kind:
        case inspect.Metadata():
            yield from _optional_in(kind.type, path)
        case inspect.ListType():
            yield from _optional_in(kind.item_type, path)
        case inspect.UnionType():
            for one in kind.types:
                yield from _optional_in(one, path)
        case inspect.StructType() if not _is_whole(path):
            for field in kind.fields:
                if field.name not in getattr(kind.cls, "undescribed", ()):
                    yield from [] if field.required else [name_of((*path, field.encode_name))]
                    yield from _optional_in(field.type, (*path, field.encode_name))


def _is_whole(path: Path) -> bool:
    is_email_options = path[-1:] == ("email",) and "content" not in path
    return bool(path) and path[-1] in _WHOLE and not is_email_options


def paths_in(value: object, path: Path = ()) -> Iterator[Path]:
    """The path of each field in a body."""
    if isinstance(value, list) and not _is_whole(path):
        for index, one in enumerate(value):
            yield from paths_in(one, (*path, index))
    elif isinstance(value, dict) and not _is_whole(path):
        for name, one in value.items():
            yield (*path, name)
            yield from paths_in(one, (*path, name))


def name_of(path: Path) -> str:
    """A path without its positions in lists."""
    return ".".join(step for step in path if isinstance(step, str))


def without(body: dict[str, Any], path: Path, how: str) -> dict[str, Any]:
    """A copy of a body in which one field is left out or null."""
    parent = changed = deepcopy(body)
    for step in path[:-1]:
        parent = parent[step]
    if how == NULL:
        parent[path[-1]] = None
    else:
        del parent[path[-1]]
    return changed
