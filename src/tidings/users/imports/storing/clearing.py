"""Decides whether empty cells keep or clear stored values, counts these values, and clears them."""

from collections import defaultdict
from collections.abc import Collection, Container, Mapping, Sequence
from uuid import UUID

from tidings.contracts.channels import SINGLE_FIELDS
from tidings.contracts.readings import FIRST_NAME, LAST_NAME, EmptyCells
from tidings.contracts.users import ImportFault, NewUser
from tidings.contracts.users.imports import Adjustment
from tidings.kit.errors import FieldFault, suggest
from tidings.kit.postgres.database import Connection
from tidings.users.addresses import TEXT_FIELDS
from tidings.users.imports.advice import advise, at_line
from tidings.users.imports.batches import note
from tidings.users.imports.reading.empty_cells import Clearing
from tidings.users.imports.reading.names import ATTRIBUTE, PHONE_NAMES, plain
from tidings.users.imports.reading.rows import Row
from tidings.users.imports.storing.gaps import StoredUser
from tidings.users.imports.storing.name_parts import has_whole_name, warn_of_removed_parts
from tidings.users.merges.rules import has_attribute
from tidings.users.people.rules import needs_time_zone


def _joined_name(attributes: str) -> str:
    return f"nullif(concat_ws(' ', {attributes} ->> '{FIRST_NAME}', {attributes} ->> '{LAST_NAME}'), '')"


_CLEAR_FIELDS = ", ".join(
    f"{name} = case when not given.details ? '{name}' then {name} end"
    for name in TEXT_FIELDS
    if name not in {"external_id", "name", *SINGLE_FIELDS}
)
# A name that consists of the first and the last name loses the part that is cleared.
_CLEAR = f"""
    update users set
        name = case
            when given.details ? 'name' then null
            when not given.has_whole_name and name = {_joined_name("users.attributes")}
                then {_joined_name("(users.attributes - cleared.attributes)")}
            else name
        end,
        {_CLEAR_FIELDS},
        attributes = users.attributes - cleared.attributes
    from unnest($1::uuid[], $2::jsonb[], $3::bool[]) as given (id, details, has_whole_name), lateral (
        select array(
            select substr(detail, {len(ATTRIBUTE) + 1}) from jsonb_object_keys(given.details) as detail
            where starts_with(detail, '{ATTRIBUTE}')
        ) as attributes
    ) as cleared
    where users.id = given.id
"""  # noqa: S608 - constants of ours


class EmptyCellRule:
    """Applies `empty_cells` to the lines of one import.

    Only a user's first line clears. So no empty cell removes a value that another line of the file has, and
    a dry run counts the same values as the import.
    """

    def __init__(self, wanted: EmptyCells) -> None:
        self._wanted = wanted
        self._had_first_line: dict[int, bool] = {}

    def decide(
        self,
        rows: Sequence[Row],
        stored: Mapping[int, StoredUser],
        *,
        replacing: Container[int],
        repeated: Container[int],
    ) -> tuple[dict[int, Clearing], list[ImportFault]]:
        """What each line of the next batch clears, and a warning for each value that is kept or removed.

        `stored` has the users by line. The lines in `replacing` do more than fill gaps, and those in
        `repeated` mean the same user as an earlier line.
        """
        known = [(row, row.person, stored[row.line]) for row in rows if row.person and row.line in stored]
        given = defaultdict[UUID, list[NewUser]](list)
        for row, person, user in known:
            if row.line in replacing:
                given[user["id"]].append(person)
        clearings: dict[int, Clearing] = {}
        notes: list[ImportFault] = []
        for row, person, user in known:
            # A user who is first found by a repeated line was created by this import.
            is_later = self._had_first_line.get(user["id"].int, row.line in repeated)
            self._had_first_line[user["id"].int] = is_later or row.line in replacing
            if is_later:
                continue
            removed = warn_of_removed_parts(row.line, person, user) if row.line in replacing else {}
            notes += removed.values()
            emptied = row.emptied.difference(removed)
            for detail in _find_stored_values(emptied, user, [person, *given[user["id"]]]):
                name = detail.removeprefix(ATTRIBUTE)
                if reason := self._reason_to_keep(detail, user, is_replacing=row.line in replacing):
                    message = f"{name} is empty in this line, but the stored value stays. {reason.message}"
                    kept = advise(message, *reason.remedies, field=f"$.{detail}")
                    notes.append(at_line(row.line, kept, Adjustment.KEPT_VALUES))
                else:
                    message = f"{name} is empty in this line, so the stored value is cleared"
                    notes.append(note(Adjustment.CLEARED_VALUES, row.line, message, f"$.{detail}"))
                    clearings.setdefault(row.line, Clearing(user["id"], [])).details.append(detail)
        return clearings, notes

    def _reason_to_keep(self, detail: str, user: StoredUser, *, is_replacing: bool) -> FieldFault | None:
        if detail == "time_zone" and needs_time_zone(user["preferences"]):
            return advise("The user's quiet hours need it")
        if detail in SINGLE_FIELDS:
            return advise(
                "An import never removes an address or a phone number. To remove it, change the user"
            )
        if not is_replacing:
            return advise(
                "The line only fills the gaps of an account. Only a line with its external_id can clear it"
            )
        clear = suggest("empty_cells", EmptyCells.CLEAR)
        return advise(f"To clear it, {clear}", clear) if self._wanted is EmptyCells.KEEP else None


def _find_stored_values(emptied: Collection[str], user: StoredUser, given: Sequence[NewUser]) -> list[str]:
    """The emptied details for which the user has a value, and for which none of the `given` lines has one."""
    found = []
    for detail in emptied:
        name = detail.removeprefix(ATTRIBUTE)
        is_stored = user[name] if name == detail else has_attribute(user, name)
        if is_stored and not any(_gives_detail(one, detail) for one in given):
            found.append(detail)
    if "phone" in found:
        # A column of phone numbers can also be an attribute, which stays as long as the number does.
        found = [one for one in found if one == "phone" or not _is_phone_attribute(one)]
    return sorted(found)


def _is_phone_attribute(detail: str) -> bool:
    return plain(detail.removeprefix(ATTRIBUTE)) in PHONE_NAMES


def _gives_detail(person: NewUser, detail: str) -> bool:
    if detail.startswith(ATTRIBUTE):
        return detail.removeprefix(ATTRIBUTE) in person.attributes
    # Clearing the name would also remove the parts that the line gives.
    has_part = detail == "name" and (FIRST_NAME in person.attributes or LAST_NAME in person.attributes)
    return has_part or getattr(person, detail) is not None


async def clear_details(connection: Connection, rows: Sequence[Row], written: Collection[UUID]) -> int:
    """Clear details of the users whom this transaction has `written`, and return the number of details."""
    locked = set(written)
    given = [
        (row.clearing.user_id, dict.fromkeys(row.clearing.details), has_whole_name(row.person))
        for row in rows
        if row.person and row.clearing and row.clearing.user_id in locked
    ]
    if given:
        await connection.execute(_CLEAR, *zip(*given, strict=True))
    return sum(len(details) for _, details, _ in given)
