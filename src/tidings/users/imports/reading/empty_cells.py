"""Finds the details for which a line has an empty cell. They have the same names as in `set_at`."""

from collections.abc import Iterable
from dataclasses import dataclass
from functools import cached_property
from typing import NamedTuple
from uuid import UUID

from tidings.users.addresses import TEXT_FIELDS
from tidings.users.imports.reading.columns import ColumnNames
from tidings.users.imports.reading.names import ATTRIBUTE, ColumnPart

# A line without an id is about whoever has its address, so nothing is missing in it.
_FIELDS = tuple(name for name in TEXT_FIELDS if name != "external_id")
_NAME_PARTS = frozenset({ColumnPart.GIVEN_NAME, ColumnPart.FAMILY_NAME})


class Clearing(NamedTuple):
    """The stored details that a line clears."""

    user_id: UUID
    details: list[str]


@dataclass(frozen=True)
class DetailColumns:
    """The columns of a table that contain a field of a user, or one attribute."""

    header: ColumnNames

    @cached_property
    def _header_details(self) -> frozenset[str]:
        fields = {one for some in self.header.fields for one in (some or "").splitlines()}
        details = {one for one in fields if one in _FIELDS or one.startswith(ATTRIBUTE)}
        return frozenset(details | {"name"} if fields >= _NAME_PARTS else details)

    def find_empty(self, cells: Iterable[tuple[str, str]]) -> frozenset[str]:
        """The details that have none of these cells, which are a row's filled ones with their fields."""
        return self._header_details.difference(dict(cells))


def find_empty_keys(given: object) -> frozenset[str]:
    """The fields that are null in a line of NDJSON. An attribute that is null replaces the stored one."""
    fields = given if isinstance(given, dict) else {}
    return frozenset(name for name in _FIELDS if name in fields and fields[name] is None)
