"""The secret values that have to be typed again to repeat a notification, because they were deleted."""

import re
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, replace
from typing import Final

from tidings.console.layout.request_context import RequestContext
from tidings.console.layout.submitting import optional
from tidings.console.variables.fields import is_below
from tidings.console.variables.shapes import FieldKind, Shape, shape_of
from tidings.console.variables.typed import ROOT, ROWS
from tidings.contracts.notifications import Notification

CONTENT: Final = "$.content"
"""Stands for confidential content, which only the application that sent it can create again."""
NOTHING: Final = Shape(FieldKind.GROUP)
_ROW: Final = re.compile(r"\[(\d+)\]")


@dataclass(frozen=True, slots=True)
class DeletedSecrets:
    """The fields before anything is typed: they say how many rows a list has."""

    shape: Shape = NOTHING
    typed: Mapping[str, str] = field(default_factory=dict)
    lost: bool = False
    """Whether the whole content was secret."""


async def deleted_secrets(context: RequestContext, one: Notification) -> DeletedSecrets:
    """The secrets that are needed to send a notification again."""
    paths = one.deleted_secrets
    if not paths or CONTENT in paths:
        return DeletedSecrets(lost=bool(paths))
    rows: dict[str, str] = {}
    for path in paths:
        for row in _ROW.finditer(path):
            name = path[: row.start()] + ROWS
            rows[name] = str(max(int(rows.get(name, 0)), int(row[1]) + 1))
    return DeletedSecrets(
        _prune_shape(
            await _fetch_template_shape(context, one), ROOT, {_ROW.sub("[]", path) for path in paths}
        ),
        rows,
    )


async def _fetch_template_shape(context: RequestContext, one: Notification) -> Shape:
    """All variables of the template; plain texts if it cannot be read."""
    reading = context.tidings.authoring.template(one.template_id, version=one.template_version)
    found = await optional(reading, None)
    if found is not None:
        return shape_of(found.value, one.channel, {})
    names = {_ROW.split(path.removeprefix(f"{ROOT}."))[0].split(".")[0] for path in one.deleted_secrets}
    return Shape(FieldKind.GROUP, members={name: Shape(FieldKind.TEXT) for name in sorted(names)})


def _prune_shape(shape: Shape, name: str, wanted: Collection[str]) -> Shape:
    """The shape with only these paths."""
    if name in wanted:
        return replace(shape, secret=True)
    members = {
        key: _prune_shape(member, f"{name}.{key}", wanted)
        for key, member in shape.members.items()
        if any(one == f"{name}.{key}" or is_below(one, f"{name}.{key}") for one in wanted)
    }
    item = None if shape.item is None else _prune_shape(shape.item, f"{name}[]", wanted)
    return replace(shape, members=members, item=item)
