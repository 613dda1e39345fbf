"""Leases on the newest template versions.

A service may use a version for a second without asking again; publishing waits for that second.
"""

import asyncio
from datetime import timedelta

from cachetools import TTLCache

from tidings.contracts.templates import NEWEST_SECONDS
from tidings.kit.postgres.database import Database

RECORDED_SECONDS = 60
"""One record covers all leases of a template for this long, so that reading hardly ever writes."""
MARGIN_SECONDS = 0.1
"""A margin for differences between clocks, and for readers that count from the response."""


class NewestLeases:
    """Stores leases in PostgreSQL, because several processes can serve and change templates."""

    def __init__(self, database: Database) -> None:
        self._database = database
        self._recorded: TTLCache[str, bool] = TTLCache(10_000, RECORDED_SECONDS)

    async def grant(self, template_id: str) -> bool:
        """Let a service use the newest version for `NEWEST_SECONDS`. Call this before reading the version.

        Returns:
            Whether the template exists.
        """
        if template_id in self._recorded:
            return True
        lasting = timedelta(seconds=2 * RECORDED_SECONDS)
        recorded = bool(await self._database.fetchval(_RECORD, template_id, lasting))
        if recorded:
            self._recorded[template_id] = True
        return recorded

    async def run_out(self, template_id: str) -> None:
        """Wait until no service uses an earlier newest version. Call this after the commit."""
        if await self._database.fetchval(_IN_USE, template_id):
            await asyncio.sleep(NEWEST_SECONDS + MARGIN_SECONDS)


# Unknown names would fill the table.
_RECORD = """
insert into newest_leases (template_id, until) select id, now() + $2::interval from templates where id = $1
on conflict (template_id) do update set until = greatest(newest_leases.until, excluded.until)
returning true
"""
_IN_USE = "select exists (select from newest_leases where template_id = $1 and until > now())"
