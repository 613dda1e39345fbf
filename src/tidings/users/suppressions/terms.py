"""Reads what the entries of email addresses stop, for contacts and checks."""

from collections.abc import Collection

from tidings.contracts.decoding import convert
from tidings.contracts.users.suppressions import SuppressionTerms
from tidings.kit.ids import now
from tidings.kit.postgres.database import Connection
from tidings.users.suppressions.rules import STRONGEST_FIRST

_TERMS = """
    select asked.email, reason, allows, tried_by, next_try_at from unnest($1::text[]) as asked (email)
    join suppressions on lower(suppressions.email) = lower(asked.email)
    where expires_at is null or expires_at > $2
    order by array_position($3::text[], reason)
"""


async def read_terms(connection: Connection, emails: Collection[str]) -> dict[str, list[SuppressionTerms]]:
    """The terms of each suppressed address's entries, the strongest first, by the address as it was given."""
    found: dict[str, list[SuppressionTerms]] = {}
    for row in await connection.fetch(_TERMS, list(set(emails)), now(), list(STRONGEST_FIRST)):
        found.setdefault(row["email"], []).append(convert(dict(row), SuppressionTerms))
    return found
