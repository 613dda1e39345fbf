"""The steps with which an import of users stores each batch of rows."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from uuid import UUID

from tidings.kit.security.auth import Principal
from tidings.users.imports.batches import Stored
from tidings.users.imports.reading.rows import Row
from tidings.users.imports.reading.subjects import Subject
from tidings.users.imports.storing.effects import Effects
from tidings.users.imports.storing.forecast import ImportForecast
from tidings.users.imports.storing.leaver_store import LeaverStore
from tidings.users.imports.storing.list_categories import ListCategory, extend_refusals
from tidings.users.imports.storing.overlaps import Overlaps
from tidings.users.imports.storing.store import ImportStore


@dataclass(frozen=True, slots=True, kw_only=True)
class BatchWriter:
    """Stores the batches of one file. In a dry run, it only predicts their results."""

    subject: Subject
    audience: str | None
    caller: Principal
    dry_run: bool
    users: ImportStore
    leavers: LeaverStore
    overlaps: Overlaps
    implied_category: str | None
    """The category that a line also refuses if it refuses `marketing`."""
    assignment: ListCategory | None
    """Gives the list its category before the first batch, so a rejected file changes nothing."""
    effects: Effects | None
    _forecast: ImportForecast = field(default_factory=ImportForecast)
    _new_ids: set[str] = field(default_factory=set)

    async def write(self, rows: Sequence[Row], import_id: UUID) -> Stored[Row]:
        """Store a batch as a whole."""
        if self.implied_category:
            rows = [extend_refusals(row, self.implied_category) for row in rows]
        if self.assignment:
            await self.assignment.assign_once(self.caller, dry_run=self.dry_run)
        stored = await (self._predict(rows) if self.dry_run else self._store(rows, import_id))
        if self.effects:
            self.effects.count([stored.rejected.get(row.line, row) for row in rows])
        return stored

    def describe_effects(self) -> list[str]:
        """The sentences that say who gets what after the batches so far."""
        return [sentence for one in (self.effects, self.assignment) if one for sentence in one.sentences()]

    async def _store(self, rows: Sequence[Row], import_id: UUID) -> Stored[Row]:
        if not self.subject.adds_users:
            return await self.leavers.store(rows, import_id, actor=self.caller.owner)
        return await self.users.store(
            rows, import_id, overlaps=self.overlaps, caller=self.caller, audience=self.audience
        )

    async def _predict(self, rows: Sequence[Row]) -> Stored[Row]:
        if not self.subject.adds_users:
            return await self.leavers.dry_run(rows, new_ids=self._new_ids)
        return await self.users.dry_run(
            rows, overlaps=self.overlaps, forecast=self._forecast, audience=self.audience
        )
