"""Predicts which imported first and last names a line's new name removes."""

import re

from tidings.contracts.readings import FIRST_NAME, LAST_NAME
from tidings.contracts.users import ImportFault, NewUser
from tidings.contracts.users.imports import Adjustment
from tidings.users.imports.batches import note
from tidings.users.imports.reading.names import ATTRIBUTE
from tidings.users.imports.storing.gaps import StoredUser

_BETWEEN_WORDS = re.compile(r"[\s,]+")


def has_whole_name(person: NewUser) -> bool:
    """Whether a line has a name that is more than its first or its last name."""
    return person.name not in (None, person.attributes.get(FIRST_NAME), person.attributes.get(LAST_NAME))


def warn_of_removed_parts(line: int, person: NewUser, stored: StoredUser) -> dict[str, ImportFault]:
    """A warning for each detail that the trigger `drop_outdated_readings` will remove."""
    if person.name == stored["name"] or not has_whole_name(person):
        return {}
    notes = {}
    for part in (FIRST_NAME, LAST_NAME):
        reading = stored["readings"].get(part) or {}
        if "name" not in reading or person.attributes.get(part, reading["cell"]) != reading["cell"]:
            continue
        was_in_name = reading["cell"].lower() in (stored["name"] or "").lower()
        if was_in_name and not _split_words(reading["cell"]) <= _split_words(person.name or ""):
            message = (
                f"The stored {part} is removed, because it is not a part of the new name. If your templates "
                "use it, add columns for the first and the last name"
            )
            notes[ATTRIBUTE + part] = note(Adjustment.REMOVED_NAME_PARTS, line, message, "$.name")
    return notes


def _split_words(name: str) -> set[str]:
    return set(_BETWEEN_WORDS.split(name.lower()))
