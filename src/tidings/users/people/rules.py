"""Checks and merges changes to users, and limits what callers see who can change users but not read them."""

from collections.abc import Mapping
from typing import Any

import msgspec

from tidings.contracts.scopes import Scope
from tidings.contracts.users.fields import MAX_ATTRIBUTES_BYTES
from tidings.contracts.users.people import NewUser, User, UserPatch
from tidings.contracts.users.preferences import Preferences
from tidings.kit.errors import FieldFault, invalid_field, invalid_fields
from tidings.kit.security.auth import Principal
from tidings.users.addresses import FIELDS, TEXT_FIELDS

TOO_MANY_ATTRIBUTES = FieldFault(
    field="$.attributes",
    message=f"With the stored ones, they have more than {MAX_ATTRIBUTES_BYTES:,} bytes as JSON. Remove some",
)
NOTHING_TO_CONFIRM = FieldFault(
    field="$.confirmed",
    message="There is no address to confirm. Add the `email` or `phone` that its owner has confirmed, or "
    "leave out `confirmed`",
)


def check_confirmation(person: NewUser, *, is_account: bool) -> None:
    """Reject a request whose `"confirmed": true` would confirm nothing."""
    if person.confirmed and not person.addresses:
        raise invalid_fields([NOTHING_TO_CONFIRM])
    if person.confirmed and not is_account:
        message = "Only an account can confirm an address. Add its `external_id`, or leave out `confirmed`"
        raise invalid_field("$.confirmed", message)


def shown_to(caller: Principal, user: User, sent: NewUser | UserPatch) -> User:
    """A stored user. Without `users:read`, only the fields that the caller has just sent."""
    if caller.may(Scope.USERS_READ):
        return user
    given = msgspec.to_builtins(sent)
    known = given.get("attributes", {})
    return User(
        id=user.id,
        created_at=user.created_at,
        updated_at=user.updated_at,
        preferences=Preferences(),
        attributes={name: value for name, value in user.attributes.items() if name in known},
        **{name: getattr(user, name) for name in TEXT_FIELDS if given.get(name) is not None},
    )


def needs_time_zone(preferences: Mapping[str, Any]) -> bool:
    """Whether clearing a user's time zone would shift the user's quiet hours."""
    return bool(preferences.get("quiet_hours"))


def outgrows_limit(stored: object, changed: object) -> bool:
    """Whether a change takes attributes beyond their limit. Those that were stored larger can change."""
    return len(msgspec.json.encode(changed)) > MAX_ATTRIBUTES_BYTES >= len(msgspec.json.encode(stored))


def merged(target: object, patch: Mapping[str, Any]) -> dict[str, Any]:
    """`target` with a JSON Merge Patch (RFC 7396): null removes a field, objects are merged."""
    result: dict[str, Any] = dict(target) if isinstance(target, dict) else {}
    for name, value in patch.items():
        if value is None:
            result.pop(name, None)
        elif isinstance(value, dict):
            result[name] = merged(result.get(name), value)
        else:
            result[name] = value
    return result


def fields_given(new: NewUser) -> list[str]:
    """The names of the fields that have a value.

    The audit log must not contain values, because it outlives the user.
    """
    return [name for name in FIELDS if getattr(new, name)]
