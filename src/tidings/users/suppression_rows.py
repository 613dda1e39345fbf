"""Reads rows of the suppression list, for the list itself and for exports of users."""

import asyncpg
import msgspec

from tidings.contracts.users import Suppression
from tidings.kit.ids import now


def read_suppression(row: asyncpg.Record) -> Suppression:
    """A row as the API shows it. The parts of its cause are left out unless they apply now."""
    fields = dict(row)
    allows = fields.pop("allows", None)
    next_try_at = fields.pop("next_try_at", None)
    if category := fields.pop("category", None):
        fields["category"] = category
    if allows:
        fields["allows"] = allows
        if next_try_at and next_try_at > now():
            fields["next_try_at"] = next_try_at
    return msgspec.convert(fields, Suppression)
