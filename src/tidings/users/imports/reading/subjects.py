"""The subject of a file: who is in it, and which categories its columns are about."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from functools import cached_property

from tidings.contracts.users import Category, ImportMeaning
from tidings.contracts.users.imports import AS_CATEGORY
from tidings.kit.errors import Unprocessable, invalid_field
from tidings.users.imports.reading.names import CONSENT, ColumnPart, field_of, plain

MAX_LISTED = 20


@dataclass(frozen=True)
class Subject:
    """What the caller says about a file. `categories` contains all stored ones.

    `implied` is the category of the file's list, which an opt-out from marketing stops too.
    """

    means: ImportMeaning = ImportMeaning.SUBSCRIBERS
    category: str | None = None
    categories: Mapping[str, Category] = field(default_factory=dict)
    implied: str | None = None

    @property
    def adds_users(self) -> bool:
        """Whether the lines are stored as users."""
        return self.means is ImportMeaning.SUBSCRIBERS

    @cached_property
    def _by_name(self) -> dict[str, list[Category]]:
        found: dict[str, list[Category]] = {}
        for one in self.categories.values():
            for name in () if one.required else {plain(one.id), plain(one.name)} - {""}:
                found.setdefault(name, []).append(one)
        return found

    def check(
        self,
        *,
        audience: str | None,
        confirmed: bool | None,
        meanings: Iterable[str],
        values: list[str] | None,
    ) -> None:
        """Check that the parameters of an import fit together. `meanings` are those of corrected columns.

        Raises:
            Unprocessable: they do not, or a category is unknown or required.
        """
        if audience is not None and not self.adds_users:
            message = (
                f"A file of {self.means} adds no one to a list. Leave this out. Broadcasts to the list skip "
                "the people who have opted out or are suppressed"
            )
            raise _build_parameter_error("audience", message)
        if confirmed is not None and not self.adds_users:
            raise _build_parameter_error(
                "confirmed", f"A file of {self.means} stores no addresses. Leave this out"
            )
        if values and not self.adds_users:
            message = f"In a file of {self.means}, no line counts as subscribed. Leave this out"
            raise _build_parameter_error("value", message)
        if self.category is not None and self.means is ImportMeaning.BOUNCES:
            raise _build_parameter_error(
                "category", "An address that bounces gets no category of email. Leave this out"
            )
        if self.category is not None:
            self._check_category(self.category, "category")
        for meaning in meanings:
            if meaning.startswith(AS_CATEGORY):
                self._check_category(meaning.removeprefix(AS_CATEGORY), "column")

    def _check_category(self, category_id: str, parameter: str) -> None:
        category = self.categories.get(category_id)
        if category and not category.required:
            return
        optional = sorted(one.id for one in self.categories.values() if not one.required)
        problem = (
            f"The category {category_id} is required, so users cannot opt out of it"
            if category
            else f"There is no category {category_id[:100]!r}. Add it first"
        )
        choice = f". Or use the id of an optional category: {', '.join(optional[:MAX_LISTED])}"
        raise _build_parameter_error(parameter, problem + (choice if optional else ""))

    def names_category(self, column: str) -> bool:
        """Whether an unknown column has the id or the name of the file's category."""
        return field_of(column) is None and any(
            one.id == self.category for one in self._find_categories(column)
        )

    def find_unread_category(self, name: str) -> Category | None:
        """The category after which a column or key is named, unless a "no" in it stops that category."""
        known = field_of(name)
        named = self._find_categories(name)
        if not named or (known and known not in CONSENT):
            return None
        if known and not known.endswith(f" {ColumnPart.SUBSCRIBED}"):
            return None
        stopped = {self.category or "marketing", self.implied} if known else set()
        return None if any(one.id in stopped for one in named) else named[0]

    def _find_categories(self, name: str) -> list[Category]:
        return self._by_name.get(plain(name), [])


def _build_parameter_error(parameter: str, message: str) -> Unprocessable:
    return invalid_field(f"$.{parameter}", message, code="unreadable_import")
