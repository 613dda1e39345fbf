"""Builds the faults of an import, with the codes and remedies by which programs understand them."""

from collections.abc import Sequence

from msgspec import UNSET, UnsetType

from tidings.contracts.users import ImportFault
from tidings.contracts.users.imports import AS_ATTRIBUTE, Adjustment
from tidings.kit.errors import FieldFault, Remedy, suggest


def advise(
    message: str,
    *remedies: Remedy,
    code: str | None = None,
    field: str = "$",
    values: dict[str, int] | None = None,
) -> FieldFault:
    """A fault without a line. The message must contain the words of each remedy."""
    return FieldFault(field=field, message=message, code=code, remedies=remedies, values=values)


def join_faults(faults: Sequence[FieldFault]) -> FieldFault:
    """One fault with the sentences and remedies of all, and the code of the last one that has a code."""
    return FieldFault(
        field="$",
        message=". ".join(one.message for one in faults),
        code=next((one.code for one in reversed(faults) if one.code), None),
        remedies=tuple(remedy for one in faults for remedy in one.remedies),
    )


def read_as(column: str, meaning: str) -> Remedy:
    """The remedy that corrects how a column is read."""
    return suggest("column", f"{column}={meaning}")


def rename_to(column: str, name: str) -> Remedy:
    """Like `read_as`, but its words ask to change the file, which also works for a key in JSON."""
    return suggest("column", f"{column}={name}", f"rename it to {name!r}")


def rename_to_attribute(column: str, attribute: str) -> Remedy:
    """Like `rename_to`, for a column that is only an attribute, such as `attributes.plan`."""
    return suggest("column", f"{column}={AS_ATTRIBUTE}", f"rename it to {attribute}")


def at_line(line: int, fault: FieldFault, kind: Adjustment | UnsetType = UNSET) -> ImportFault:
    """A fault with its line. A warning about an adjustment has a `kind`."""
    return ImportFault(
        line=line,
        field=fault.field,
        message=fault.message,
        kind=kind,
        code=fault.code,
        remedies=fault.remedies,
        values=fault.values,
    )
