"""The columns and reasons in providers' lists of unsubscribes, bounces and complaints."""

import re
from collections.abc import AsyncIterator, Sequence

from tidings.contracts.users import ImportFault, SuppressionReason
from tidings.contracts.users.imports import Adjustment
from tidings.users.imports.batches import note
from tidings.users.imports.lines import Line, chained
from tidings.users.imports.reading.columns import (
    IGNORED,
    MAX_ABOVE,
    SEPARATORS,
    ColumnNames,
    Names,
    best_split,
    first_header,
    refuse_twice,
    with_one_phone,
)
from tidings.users.imports.reading.names import FIELDS, PHONE_NAMES, plain
from tidings.users.imports.reading.user_fields import bare_address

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
_ADDRESS = re.compile(r"[^@\s,;|]+@[^@\s,;|]+")
_PHONE = re.compile(r"\+[0-9 ()./-]{7,}")


async def find_list_header(
    lines: AsyncIterator[Line], name: Names, hint: str
) -> tuple[ColumnNames | None, AsyncIterator[Line]]:
    """The header and the lines below it, as `first_header` finds them. A list of addresses needs none.

    Raises:
        NoHeader: there is no header, and the first line has no address.
    """
    return await first_header(_with_header(lines, name), name, hint)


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


async def _with_header(lines: AsyncIterator[Line], name: Names) -> AsyncIterator[Line]:
    """The same lines. A list that has no header gets one, from the cells of its first line."""
    first = list[Line]()
    has_header = False
    while not has_header and len(first) <= MAX_ABOVE and (line := await anext(lines, None)):
        if line.text.strip():
            first.append(line)
            cells, _ = best_split(line, SEPARATORS, name)
            has_header = "@" not in line.text and any(map(name, cells))
    if first and not has_header:
        cells, separator = best_split(first[0], SEPARATORS, _field_with)
        names = [_field_with(cell) or "other" for cell in cells]
        if {"email", "phone"} & {*names}:
            yield Line(first[0].number, separator.join(names))
    async for line in chained(first, lines):
        yield line


def _field_with(cell: str) -> str | None:
    if _ADDRESS.fullmatch(bare_address(cell)):
        return "email"
    return "phone" if _PHONE.fullmatch(cell) else REASON if plain(cell) in _REASON_OF else None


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
