"""Reads whether the owners of accounts have confirmed their addresses.

With `other_columns`, a column `confirmed` is one of the other columns unless the caller names it. It may be
about a booking, and the merges that a confirmation causes cannot be undone.
"""

from collections.abc import Sequence
from typing import Final

from tidings.users.imports.consent import read_yes_or_no
from tidings.users.imports.names import field_of, plain

CONFIRMED: Final = "confirmed"
UNREAD_KEY: Final = (
    f"With other_columns, the key {CONFIRMED!r} does not say whether an address is confirmed. If it should, "
    "import the file without other_columns. Otherwise move it into attributes"
)

_YES = "confirmed verified bestätigt verifiziert confirmé vérifié confirmado verificado"
_NO = (
    "unconfirmed not_confirmed unverified not_verified pending unbestätigt nicht_bestätigt non_confirmé "
    "no_confirmado"
)
_WORDS = {plain(word): True for word in _YES.split()} | {plain(word): False for word in _NO.split()}
_NAMES = {plain(form.format(word)) for word in _YES.split() for form in ("{}", "is {}", "{} at", "{} on")}


def find_confirming_column(names: Sequence[str]) -> int | None:
    """The index of the first column with a name such as `confirmed`, in a file with accounts.

    A confirmation covers all addresses of a line, so `email_verified` only counts without phone numbers.
    """
    fields = set(map(field_of, names))
    if "external_id" not in fields:
        return None
    letters = [plain(name) if "phone" in fields else plain(name).replace("email", "") for name in names]
    return next((index for index, name in enumerate(letters) if name in _NAMES), None)


def describe_unread_column(name: str) -> str:
    """The advice for a column that may be about confirmed addresses, but is one of the other columns."""
    return (
        f"The column {name!r} is not read as a confirmation. If it says whether an address is confirmed, add "
        f"column={name}={CONFIRMED}. Otherwise add column={name}=attribute"
    )


def read_confirmation(cell: str) -> bool:
    """Whether a cell says that an address is confirmed. A date means yes, and a cell without a value no.

    Raises:
        ValueError: the cell's meaning is unknown. The text says what to write.
    """
    answer = _WORDS.get(plain(cell), read_yes_or_no(cell))
    if answer is None:
        raise ValueError(f"{cell[:100]!r} does not say whether the address is confirmed. Write yes or no")
    return answer
