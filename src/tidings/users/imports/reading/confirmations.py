"""Reads whether the owners of accounts have confirmed their addresses.

With `other_columns`, only the exact name `confirmed` is read, and a similar one refuses the file. A column
such as `confirmed_at` may be about a booking, and the merges that a confirmation causes cannot be undone.
"""

import re
from collections.abc import Sequence
from typing import Final

from tidings.contracts.users.imports import ImportProblem
from tidings.kit.errors import FieldFault
from tidings.users.imports.advice import advise, read_as
from tidings.users.imports.reading.consent import read_yes_or_no
from tidings.users.imports.reading.names import field_of, plain

CONFIRMED: Final = "confirmed"
_UNREAD = "may say whose addresses are confirmed, but is not read as a confirmation"

_YES = "confirmed verified bestätigt verifiziert confirmé vérifié confirmado verificado"
_NO = (
    "unconfirmed not_confirmed unverified not_verified pending unbestätigt nicht_bestätigt non_confirmé "
    "no_confirmado"
)
_WORDS = {plain(word): True for word in _YES.split()} | {plain(word): False for word in _NO.split()}
_NAMES = {plain(form.format(word)) for word in _YES.split() for form in ("{}", "is {}", "{} at", "{} on")}
_ADDRESS_WORDS = re.compile(r"email|address|phone|number")


def find_confirming_column(names: Sequence[str], *, is_exact: bool) -> int | None:
    """The index of the column `confirmed` in a file with accounts. Unless `is_exact`, a similar name counts.

    A confirmation covers all addresses of a line, so `email_verified` only counts without phone numbers.
    """
    fields = set(map(field_of, names))
    if "external_id" not in fields:
        return None
    letters = list(map(plain, names))
    if CONFIRMED in letters:
        return letters.index(CONFIRMED)
    if "phone" not in fields:
        letters = [one.replace("email", "") for one in letters]
    return None if is_exact else next((index for index, name in enumerate(letters) if name in _NAMES), None)


def may_state_confirmation(name: str) -> bool:
    """Whether a column or key has a name such as `confirmed`, `email_verified` or `phone_verified`."""
    return _ADDRESS_WORDS.sub("", plain(name)) in _NAMES


def find_doubtful_column(names: Sequence[str]) -> int | None:
    """The index of the first column that may say whether an address of an account is confirmed."""
    if "external_id" not in map(field_of, names):
        return None
    return next((index for index, name in enumerate(names) if may_state_confirmation(name)), None)


def describe_unread_key(key: str) -> FieldFault:
    """The doubt about a key that may be about confirmed addresses."""
    advice = f"If the key covers all addresses in a line, rename it to {CONFIRMED}"
    message = f"The key {key[:100]!r} {_UNREAD}. {advice}. Otherwise move it into attributes"
    return advise(message, code=ImportProblem.DOUBTFUL_COLUMN)


def describe_unread_column(name: str, otherwise: str) -> FieldFault:
    """The doubt about a column that may be about confirmed addresses. `otherwise` is its other meaning."""
    confirm = read_as(name, CONFIRMED)
    keep = read_as(name, otherwise)
    advice = f"If the column covers all addresses in a line, {confirm}. Otherwise {keep}"
    message = f"The column {name!r} {_UNREAD}. {advice}"
    return advise(message, confirm, keep, code=ImportProblem.DOUBTFUL_COLUMN)


def read_confirmation(cell: str) -> bool:
    """Whether a cell says that an address is confirmed. A date means yes, and a cell without a value no.

    Raises:
        ValueError: the cell's meaning is unknown. The text says what to write.
    """
    answer = _WORDS.get(plain(cell), read_yes_or_no(cell))
    if answer is None:
        raise ValueError(f"{cell[:100]!r} does not say whether the address is confirmed. Write yes or no")
    return answer
