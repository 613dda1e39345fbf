"""The columns and reasons in providers' lists of unsubscribes, bounces and complaints."""

from collections.abc import Sequence
from dataclasses import replace

from tidings.contracts.users import ImportFault, SuppressionReason
from tidings.contracts.users.imports import Adjustment
from tidings.users.imports.batches import note
from tidings.users.imports.reading.cells import Grid, is_address, is_contact
from tidings.users.imports.reading.columns import (
    IGNORED,
    ColumnNames,
    Names,
    find_header,
    refuse_twice,
    require_known_column,
    with_one_phone,
)
from tidings.users.imports.reading.names import FIELDS, PHONE_NAMES, plain

REASON = "reason"
ORIGIN = "origin"
_VAGUE = ("recipient", "address")
"""Names of the column with the email address, if there is no better one. Mailchimp's `Address` is postal."""
_NAMES = {
    **{plain(name): "email" for name in [*FIELDS["email"].split("; "), *_VAGUE]},
    **dict.fromkeys(PHONE_NAMES, "phone"),
    "token": "token",
    "reason": REASON,
    "type": REASON,
    "suppressionreason": REASON,
    "origin": ORIGIN,
    "source": "source",
    "expiresat": "expires_at",
}
"""Column names of providers: Postmark has `SuppressionReason`, and Mailgun `address`.

Other columns are ignored.
"""
_REASONS = {
    SuppressionReason.HARD_BOUNCE: "hardbounce bounce bounced bounces cleaned permanent",
    SuppressionReason.COMPLAINT: "complaint complaints spamcomplaint spam spamreport spamreports",
    SuppressionReason.UNSUBSCRIBE: "unsubscribe unsubscribed unsubscribes optout optedout globalunsubscribe",
    SuppressionReason.MANUAL: "manual manualsuppression blocked blocklisted blacklisted",
    SuppressionReason.INVALID: "invalid invalidemail",
    SuppressionReason.STOPPED: "stopped stop",
}
_REASON_OF = {word: reason for reason, words in _REASONS.items() for word in words.split()}


async def find_list_header(grid: Grid, name: Names, example: str) -> ColumnNames | None:
    """The header, as `find_header` finds it. Without one, the columns are named after their first cells.

    Raises:
        UnreadableImport: there is no header, and the first row has no address.
    """
    header = await find_header(grid, name)
    if header and header.first_row:
        return replace(header, cells=list(map(_name_after, header.first_row)))
    if header:
        require_known_column(header, example)
    return header


def reason_in(cells: Sequence[tuple[str, str]]) -> SuppressionReason | None:
    """A line's own reason. Providers also write a mail server's response, or a kind of email, there."""
    if _is_own_unsubscribe(cells):
        return SuppressionReason.UNSUBSCRIBE
    words = [plain(cell) for field, cell in cells if field == REASON]
    return next((_REASON_OF[word] for word in words if word in _REASON_OF), None)


def _is_own_unsubscribe(cells: Sequence[tuple[str, str]]) -> bool:
    """Whether a line is an unsubscribe at Postmark: a manual suppression that the recipient has added.

    https://postmarkapp.com/developer/api/suppressions-api
    """
    words = {(field, plain(cell)) for field, cell in cells if field in {REASON, ORIGIN}}
    return words >= {(REASON, "manualsuppression"), (ORIGIN, "recipient")}


def describe_other_reason(line: int, reason: SuppressionReason, default: str) -> ImportFault:
    """The warning for a line whose own reason differs from the file's. `default` names the latter."""
    message = f"This line keeps its own reason, {reason}, because {default} is only for lines without one"
    return note(Adjustment.OTHER_REASONS, line, message, f"$.{REASON}")


def _name_after(cell: str) -> str:
    if is_contact(cell):
        return "email" if is_address(cell) else "phone"
    return REASON if plain(cell) in _REASON_OF else "other"


def list_field_of(header: str) -> str | None:
    """The field for a column name; None if it is unknown."""
    return _NAMES.get(plain(header))


def list_fields(line: int, cells: Sequence[str]) -> list[str | None]:
    """The field of each column; None if it has no name.

    Raises:
        UnreadableImport: two columns have the same address.
    """
    names = [plain(cell) for cell in cells]
    vague = [name for name in _VAGUE if name in names]
    has_better = any(_NAMES.get(name) == "email" for name in names if name not in vague)
    unused = vague if has_better else vague[1:]
    fields = with_one_phone(cells, [None if name in unused else _NAMES.get(name) for name in names])
    refuse_twice(line, cells, [None if field in {REASON, ORIGIN} else field for field in fields])
    return [field or (IGNORED if cell else None) for cell, field in zip(cells, fields, strict=True)]
