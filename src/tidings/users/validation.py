"""Validates addresses, push tokens, languages and time zones, which a schema cannot."""

from collections.abc import Callable, Iterable, Mapping
from functools import lru_cache

import msgspec

from tidings.contracts.audiences import MAX_CHANGES, MemberChanges
from tidings.contracts.base import LONGEST_TAG, is_slug
from tidings.contracts.channels import SINGLE_KINDS
from tidings.contracts.definitions import AddressKind
from tidings.contracts.profiles import NULL_IF_BLANK, find_phone_to_leave_out, warn_of_unusable_phone
from tidings.contracts.users import Identification, NewUser, UserPatch
from tidings.contracts.warnings import RequestWarning
from tidings.kit.errors import FieldFault, FixableValueError, invalid_field, invalid_fields
from tidings.kit.formats.language_tags import known_tag
from tidings.kit.formats.wall_clock import UNKNOWN_ZONE, zone_named
from tidings.users.phone_numbers import PhoneNumbers

NO_NUL = "The character U+0000 cannot be stored"
_MISSING_IDS = frozenset({"None", "null", "undefined", "NaN", "[object Object]"})
"""Such an id would make one account of all people without an id, and they would get each other's messages."""
_WITH_DOMAIN = next(kind for kind in SINGLE_KINDS if kind.matches("ada@example.com"))
DOMAIN = f"split_part(users.{_WITH_DOMAIN.name}, '@', 2)"
"""The domain of a user's address in SQL, in the form of `normal_domain`."""


def checked_user[Person: NewUser | UserPatch](person: Person, phones: PhoneNumbers) -> Person:
    """A user, or changes to one, with addresses and locale in their normal form, and null for blank fields.

    Raises:
        Unprocessable: names each invalid field.
    """
    fitted, faults = fit_user(_without_blanks(person), phones)
    refuse(faults)
    return fitted


def checked_identification(
    patch: Identification, phones: PhoneNumbers, *, omitted: msgspec.UnsetType | None = msgspec.UNSET
) -> tuple[Identification, list[RequestWarning]]:
    """Like `checked_user`, for `identify`. An unusable phone number becomes `omitted`, with a warning.

    Raises:
        Unprocessable: names each invalid field.
    """
    fitted, faults = fit_user(_without_blanks(patch), phones)
    if why := find_phone_to_leave_out(fitted, faults):
        rest = checked_user(msgspec.structs.replace(patch, phone=omitted), phones)
        return rest, [warn_of_unusable_phone("$.phone", why)]
    refuse(faults)
    return fitted, []


def fit_user[Person: NewUser | UserPatch](
    person: Person, phones: PhoneNumbers
) -> tuple[Person, list[FieldFault]]:
    """A user with addresses and locale in their normal form, and the errors in the fields."""
    forms: dict[str, Callable[[str], str | None]] = {
        "external_id": _real_id,
        **address_forms(SINGLE_KINDS, phones),
        "locale": normal_locale,
        "time_zone": known_time_zone,
    }
    normalised, faults = fit(person, forms)
    return normalised, [*unstorable(person), *faults]


def id_faults(text: str, *, field: str) -> list[FieldFault]:
    """The error in the id of an audience, a category or a sender, if there is one."""
    if is_slug(text):
        return []
    message = "An id can have up to 100 characters: a-z, 0-9, _, . and -. It starts with a letter or digit"
    return [FieldFault(field=field, message=message)]


def normal_domain(written: str) -> str:
    """The domain as addresses are stored with it. It can begin with @.

    Raises:
        ValueError: it is not a domain. The message is for the caller.
    """
    try:
        return _WITH_DOMAIN.normal(f"a@{written.strip().removeprefix('@')}").partition("@")[2]
    except ValueError:
        message = f"{written[:50]!r} is not a domain. Write the part after the @, such as example.com"
        raise ValueError(message) from None


def address_forms(kinds: Iterable[AddressKind], phones: PhoneNumbers) -> dict[str, Callable[[str], str]]:
    """The functions that normalise these kinds of address, by field. Phone numbers depend on a setting."""
    return {kind.name: kind.normal for kind in kinds} | {"phone": phones.normal}


def fit[Fields: msgspec.Struct](
    struct: Fields, forms: Mapping[str, Callable[[str], str | None]]
) -> tuple[Fields, list[FieldFault]]:
    """A struct with the named fields in their normal form, and the errors of those that have none.

    A function in `forms` raises ValueError with a message for the caller.
    """
    changes: dict[str, str | None] = {}
    faults: list[FieldFault] = []
    for name, form in forms.items():
        value = getattr(struct, name)
        if isinstance(value, str):
            try:
                changes[name] = form(value)
            except FixableValueError as error:
                faults.append(FieldFault(field=f"$.{name}", message=str(error), remedies=error.remedies))
            except ValueError as error:
                faults.append(FieldFault(field=f"$.{name}", message=str(error)))
    return msgspec.structs.replace(struct, **changes), faults


def normal_field(name: str, given: str, form: Callable[[str], str]) -> str:
    """One value in its normal form, as in `fit`. If it has none, the request is rejected."""
    try:
        return form(given)
    except ValueError as error:
        raise invalid_field(f"$.{name}", str(error)) from error


def normal_locale(tag: str) -> str:
    """The BCP 47 tag without extensions, in the usual upper and lower case.

    Raises:
        ValueError: the tag is malformed or too long, or its language is not registered.
    """
    if len(tag) > LONGEST_TAG:
        raise ValueError(f"A locale can have up to {LONGEST_TAG:,} characters")
    try:
        return known_tag(tag)
    except ValueError as error:
        raise ValueError(f"{tag!r} is not a known locale. An example is 'pt-BR'") from error


@lru_cache(1_024)
def known_time_zone(name: str) -> str | None:
    """The IANA name of a time zone; None for the value that phones send if they do not know theirs.

    Raises:
        ValueError: there is no such time zone.
    """
    return None if name.strip().casefold() == UNKNOWN_ZONE.casefold() else zone_named(name).key


def check_member_changes(changes: MemberChanges) -> None:
    """Reject changes to a list or to followers that are too many, or that cannot be stored."""
    if len(changes.add) + len(changes.remove) > MAX_CHANGES:
        message = f"Add and remove up to {MAX_CHANGES:,} users together. Split them into several requests"
        raise invalid_field("$", message)
    refuse(unstorable(changes))


def refuse(faults: list[FieldFault]) -> None:
    """Reject the request if there are errors.

    Raises:
        Unprocessable: names each error.
    """
    if faults:
        raise invalid_fields(faults)


def unstorable(struct: msgspec.Struct) -> list[FieldFault]:
    """The fields that contain U+0000 at any depth, which PostgreSQL cannot store."""
    fields = msgspec.structs.asdict(struct).items()
    return [
        FieldFault(field=f"$.{name}", message=NO_NUL) for name, value in fields if value and _holds_nul(value)
    ]


def _without_blanks[Person: NewUser | UserPatch](person: Person) -> Person:
    blanks = {name: None for name in NULL_IF_BLANK if getattr(person, name) == ""}
    return msgspec.structs.replace(person, **blanks)


def _real_id(external_id: str) -> str:
    if external_id in _MISSING_IDS:
        raise ValueError(
            f"{external_id!r} is the text of a missing value. Send the id of the account, if there is one"
        )
    return external_id


def _holds_nul(value: object) -> bool:
    # Not recursive, because attributes can be nested almost as deep as Python's own stack.
    waiting = [value]
    while waiting:
        match waiting.pop():
            case str(text):
                if "\0" in text:
                    return True
            case msgspec.Struct() as struct:
                waiting += msgspec.structs.astuple(struct)
            case dict(members):
                waiting += [*members, *members.values()]
            case list(items) | tuple(items):
                waiting += items
    return False
