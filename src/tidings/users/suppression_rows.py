"""Reads rows of the suppression list, for the list itself and for exports of users."""

from dataclasses import dataclass

import asyncpg
import msgspec

from tidings.contracts.users import Suppression
from tidings.contracts.users.suppressions import SuppressionTerms
from tidings.kit.ids import now


@dataclass(frozen=True, slots=True)
class SuppressionRowReader:
    """Converts rows. With `stop_security`, entries make no exceptions, whatever their cause."""

    stop_security: bool

    def to_entry(self, row: asyncpg.Record) -> Suppression:
        """A row as the API shows it. The parts of its cause are left out unless they apply now."""
        fields = dict(row)
        allows = fields.pop("allows", None)
        next_try_at = fields.pop("next_try_at", None)
        if category := fields.pop("category", None):
            fields["category"] = category
        if allows and not self.stop_security:
            fields["allows"] = allows
            if next_try_at and next_try_at > now():
                fields["next_try_at"] = next_try_at
        return msgspec.convert(fields, Suppression)

    def to_terms(self, row: asyncpg.Record) -> SuppressionTerms:
        """The parts of a row that decide what it stops."""
        terms = msgspec.convert(dict(row), SuppressionTerms)
        return SuppressionTerms(reason=terms.reason) if self.stop_security else terms
