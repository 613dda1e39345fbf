"""Gives a list the category of its imported subscribers, so that its broadcasts skip those who left."""

from collections.abc import Sequence
from dataclasses import dataclass
from uuid import UUID

from tidings.contracts.audiences import NewAudience
from tidings.contracts.users import ImportFault
from tidings.users.audiences.store import AudienceStore
from tidings.users.imports.batches import Report, Store, Stored
from tidings.users.imports.reading.rows import Row


@dataclass(slots=True)
class ListCategory:
    """The `audience` and the `category` of one import. A list that has a category keeps it."""

    audiences: AudienceStore
    audience: str
    category: str
    report: Report
    has_category: bool = False
    _is_decided: bool = False

    def giving(self, store: Store[Row], *, actor: str, dry_run: bool) -> Store[Row]:
        """The same function, which first gives the list its category. So a rejected file changes nothing."""

        async def give_and_store(rows: Sequence[Row], import_id: UUID) -> Stored:
            if not self._is_decided:
                await self._assign_category(actor, dry_run=dry_run)
                self._is_decided = True
            return await store(rows, import_id)

        return give_and_store

    def sentences(self) -> list[str]:
        """The effect on the list's broadcasts; empty if the list does not have the category."""
        sentence = (
            f"The list {self.audience} has the category {self.category}. Broadcasts to it in other optional "
            "categories are rejected, because they would reach people who have left it."
        )
        return [sentence] if self.has_category else []

    async def _assign_category(self, actor: str, *, dry_run: bool) -> None:
        stored = await self.audiences.read(self.audience)
        if stored.category and stored.category != self.category:
            self._add_warning(
                f"The list {self.audience} keeps its category {stored.category}, so its broadcasts still "
                f"reach people who have only left {self.category}. If that is wrong, change its category"
            )
            return
        self.has_category = True
        if stored.category:
            return
        if not dry_run:
            new = NewAudience(name=stored.name, category=self.category)
            await self.audiences.put(self.audience, new, actor=actor)
        if await self.audiences.find_other_lists(self.audience, self.category):
            self._add_warning(
                f"Another list has the category {self.category}, so unsubscribing from one stops both. If "
                "people can leave them separately, give each list a category of its own"
            )

    def _add_warning(self, message: str) -> None:
        self.report.warnings.append(ImportFault(line=1, field="$", message=message))
