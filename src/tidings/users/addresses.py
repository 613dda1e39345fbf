"""Parts of SQL statements that cover every kind of address.

Each single kind has a column in `users`, and each kind has one in its table of the suppression list.
"""

from collections.abc import Mapping, Sequence
from operator import attrgetter
from typing import Any, Final, get_args, get_type_hints

from tidings.contracts.channels import ADDRESS_KINDS, SINGLE_FIELDS
from tidings.contracts.definitions import AddressKind
from tidings.contracts.users import NewPushToken, NewUser

FIELDS: Final = tuple(name for name in NewUser.__struct_fields__ if name not in {"confirmed", "merge"})
"""The columns of `users` that callers set."""
TEXT_FIELDS: Final = tuple(name for name in FIELDS if name != "attributes")
FIELD_COLUMNS: Final = ", ".join(FIELDS)
field_values: Final = attrgetter(*FIELDS)
"""Returns the values of a `NewUser` for `FIELD_COLUMNS`."""
PUSH_PROVIDERS: Final = get_args(get_type_hints(NewPushToken)["provider"])
FORMER_ADDRESS_DAYS: Final = 30
IMPORT_SOURCE: Final = "import"
"""The `source` of imported suppressions, unless their file names another."""
SUPPRESSION_TABLES: Final = tuple(dict.fromkeys(kind.suppression_table for kind in ADDRESS_KINDS))


def address_columns(row: str) -> str:
    """The addresses in a row, separated by commas."""
    return ", ".join(f"{row}.{name}" for name in SINGLE_FIELDS)


def compared(kind: AddressKind, address: str) -> str:
    """An address in the form in which it is compared, and which the indexes contain."""
    return f"lower({address})" if kind.ignores_case else address


def is_address(kind: AddressKind, address: str) -> str:
    """The condition that the row which is being read has this address."""
    return f"{compared(kind, kind.name)} = {compared(kind, address)}"


def is_device(digests: str) -> str:
    """The condition that a row of `push_tokens` has one of these digests. The index also needs a provider."""
    providers = ", ".join(f"'{provider}'" for provider in PUSH_PROVIDERS)
    return f"provider in ({providers}) and token_sha256 = any({digests})"


def confirmed_at(kind: AddressKind, row: str) -> str:
    """When the account in `row` confirmed its address; null if it has not."""
    return f"({row}.confirmations ->> {compared(kind, f'{row}.{kind.name}')})::timestamptz"


def confirmed_in(stored: Mapping[str, Any]) -> dict[str, bool]:
    """Whether each address in a row of `users` is confirmed, by its field. A guest's are left out.

    So are the addresses that an account has kept from 1.x. They have no time in `confirmations`, and still
    lead to the account, until they change or a call states `confirmed`.
    """
    if stored["confirmations"] is None:
        return {}
    times = {address.lower(): moment for address, moment in stored["confirmations"].items()}
    addresses = {name: stored[name].lower() for name in SINGLE_FIELDS if stored[name]}
    kept = {address for address, moment in times.items() if moment is None}
    return {name: address in times for name, address in addresses.items() if address not in kept}


def given_rows(types: Mapping[str, str]) -> str:
    """The rows `given` with columns of these types. Each column is a parameter with an array, from `$1`."""
    arrays = ", ".join(f"${number}::{one}[]" for number, one in enumerate(types.values(), start=1))
    return f"unnest({arrays}) with ordinality as given ({', '.join(types)}, place)"


NAMING_TYPES: Final = dict.fromkeys(("external_id", *SINGLE_FIELDS), "text")
"""The columns that identify a user in a request, with their types."""
USER_TYPES: Final = {"id": "uuid", **dict.fromkeys(FIELDS, "text"), "attributes": "jsonb"}


def naming_columns(people: Sequence[NewUser]) -> list[list[object]]:
    """The parameters for the columns in `NAMING_TYPES`."""
    return [[getattr(one, name) for one in people] for name in NAMING_TYPES]


_NO_CAUSE: Final = "null::text as allows, null::text as category, null::timestamptz as next_try_at"


def _select_suppressions(table: str) -> str:
    own = [kind.name for kind in ADDRESS_KINDS if kind.suppression_table == table]
    names = ", ".join(
        kind.name if kind.name in own else f"null::text as {kind.name}" for kind in ADDRESS_KINDS
    )
    digest = "token_sha256" if "token" in own else "null::bytea as token_sha256"
    key = "key" if "destination" in own else "null::text as key"
    cause = "allows, category, next_try_at" if "email" in own else _NO_CAUSE
    columns = f"id, {names}, {digest}, {key}, reason, source, created_at, expires_at, {cause}"
    return f"select {columns} from {table}"  # noqa: S608 - constants of ours


SUPPRESSIONS: Final = f"({' union all '.join(map(_select_suppressions, SUPPRESSION_TABLES))}) as entries"
"""The whole suppression list, for a `from` clause."""
