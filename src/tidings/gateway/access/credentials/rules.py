"""Rules for granting: no key or token gets more than the credential that it comes from."""

from collections.abc import Iterable, Sequence
from datetime import datetime

from msgspec import UNSET, structs

from tidings.contracts.keys import ApiKey, ApiKeyPatch, Mode
from tidings.contracts.scopes import ONLY_FOR_NEW_KEYS, ROLE_SCOPES, Role, Scope
from tidings.gateway.access.credentials.store import ApiKeyRecord, effective_scopes
from tidings.kit.errors import Conflict, Forbidden, Unauthenticated, invalid_field
from tidings.kit.formats.datetimes import format_time, storable_time
from tidings.kit.ids import now
from tidings.kit.security.auth import LIVE_SCOPES, Principal


def check_grantable_scopes(caller: Principal, scopes: Iterable[str]) -> None:
    """Check that the caller has all the scopes that they want to grant.

    Raises:
        Forbidden: the error names the missing scopes.
    """
    missing = sorted(scope for scope in scopes if not caller.may(scope))
    if missing:
        raise Forbidden(
            f"You can only grant scopes that you have yourself. You do not have {', '.join(missing)}",
            code="cannot_grant",
        )


def check_no_escalation(caller: Principal, key: ApiKey) -> None:
    """Raise `Forbidden` if a key exceeds the caller's scopes, senders, lifetime or mode."""
    check_grantable_scopes(caller, key.scopes)
    if not includes_senders(caller.senders, key.senders):
        raise Forbidden(
            "The key can only use senders that you can use yourself: " + ", ".join(caller.senders),
            code="cannot_grant",
        )
    if caller.ends_at is not None and not _lasts_until(caller.ends_at, key.expires_at):
        raise Forbidden(
            "The key cannot be valid for longer than your own credential, which ends at "
            f"{format_time(caller.ends_at)}",
            code="cannot_grant",
        )
    if caller.sandbox and key.mode != "test":
        raise Forbidden("A test key can only create, change and rotate test keys", code="cannot_grant")


def check_expiry(expires_at: datetime | None) -> None:
    """Raise `Unprocessable` if the expiry that a request asks for has passed, or cannot be stored."""
    if expires_at is not None and storable_time("expires_at", expires_at) <= now():
        raise invalid_field("$.expires_at", "This time has passed")


def resolve_scopes(
    scopes: Sequence[Scope] | None, role: Role | None, mode: Mode, caller: Principal, *, is_development: bool
) -> list[str]:
    """The scopes that a request gives to a key: those that it lists, and those of its role."""
    granted = set(scopes or ())
    if role is None and not granted:
        raise invalid_field("$", "Give either `scopes` or a `role`")
    if mode == "test" and not is_development and (live := sorted(granted & LIVE_SCOPES)):
        message = (
            f"Outside development, a test key cannot have {' or '.join(live)}, because all keys share users "
            "and templates. Leave that out. A test key needs no scope for details in `to`"
        )
        raise invalid_field("$.scopes", message)
    if role is not None:
        # A caller could expect other scopes to narrow the role.
        if granted - {Scope.CONTENT_READ}:
            message = f"Give either `scopes` or a `role`. You can only add {Scope.CONTENT_READ} to a role"
            raise invalid_field("$.scopes", message)
        # A caller who lacks one of these scopes can still grant the role, without that scope.
        granted |= ROLE_SCOPES[role] - {one for one in ONLY_FOR_NEW_KEYS if not caller.may(one)}
    return effective_scopes(granted, sandbox=mode == "test", is_development=is_development)


def apply_patch(key: ApiKey, patch: ApiKeyPatch, caller: Principal, *, is_development: bool) -> ApiKey:
    """The key as the patch leaves it.

    Raises:
        Unprocessable: both scopes and a role are given, or a blank name, or an expiry in the past.
        Forbidden: the key exceeds the caller, before or after the change.
        Conflict: the key was revoked or has expired.
    """
    changed = key
    if patch.name is not UNSET:
        if not patch.name.strip():
            raise invalid_field("$.name", "Give a name that is not only spaces")
        changed = structs.replace(changed, name=patch.name)
    if patch.scopes or patch.role:
        role = patch.role or None
        scopes = resolve_scopes(patch.scopes or None, role, key.mode, caller, is_development=is_development)
        changed = structs.replace(changed, scopes=scopes, role=role)
    if patch.senders is not UNSET:
        changed = structs.replace(changed, senders=patch.senders and list(dict.fromkeys(patch.senders)))
    if patch.expires_at is not UNSET:
        check_expiry(patch.expires_at)
        changed = structs.replace(changed, expires_at=patch.expires_at)
    if patch.smtp_confidential is not UNSET:
        changed = structs.replace(changed, smtp_confidential=patch.smtp_confidential)
    # Otherwise, a caller could weaken a stronger key, rotate it, and so take over all that belongs to it.
    check_no_escalation(caller, key)
    if has_ended(key):
        raise ended_key_error()
    check_no_escalation(caller, changed)
    return changed


def has_ended(key: ApiKey) -> bool:
    """Whether a key was revoked or has expired."""
    return key.revoked_at is not None or (key.expires_at is not None and key.expires_at <= now())


def loses_access(before: ApiKey, after: ApiKey) -> bool:
    """Whether a change takes a scope, a sender or time from a key."""
    keeps_scopes = Scope.EVERYTHING in after.scopes or set(before.scopes) <= set(after.scopes)
    keeps_senders = includes_senders(after.senders, before.senders)
    return not (keeps_scopes and keeps_senders and _lasts_until(after.expires_at, before.expires_at))


def limit_to_key(caller: Principal, key: ApiKeyRecord) -> Principal:
    """A caller with only those of their scopes, senders and time that their API key still has.

    Raises:
        Unauthenticated: the key has lost all senders of the caller.
    """
    if Scope.EVERYTHING in caller.scopes:
        scopes = key.scopes
    else:
        scopes = caller.scopes if Scope.EVERYTHING in key.scopes else caller.scopes & key.scopes
    ends_at = caller.ends_at if _lasts_until(key.ends_at, caller.ends_at) else key.ends_at
    return structs.replace(
        caller, scopes=scopes, senders=remaining_senders(caller.senders, key), ends_at=ends_at
    )


def remaining_senders(granted: Sequence[str], key: ApiKeyRecord) -> tuple[str, ...]:
    """Those of the senders of a token that its API key can still use. An empty list means every sender.

    Raises:
        Unauthenticated: the key has lost all of them.
    """
    if not granted or not key.senders:
        return key.senders or tuple(granted)
    remaining = tuple(sender for sender in key.senders if sender in granted)
    if not remaining:
        message = "The API key behind this credential can no longer use any of its senders"
        raise Unauthenticated(message, code="invalid_token")
    return remaining


def ended_key_error() -> Conflict:
    """The error for a change to a key that no longer works."""
    message = "This key was revoked or has expired. Create another one with POST /v1/api-keys"
    return Conflict(message, code="ended_api_key")


def includes_senders(held: Sequence[str] | None, wanted: Sequence[str] | None) -> bool:
    """Whether `held` allows all of `wanted`. No list, or an empty one, means every sender."""
    return not held or (bool(wanted) and set(wanted or ()) <= set(held))


def _lasts_until(ends_at: datetime | None, moment: datetime | None) -> bool:
    """Whether something that ends at `ends_at` lasts until `moment`. None means never ending."""
    return ends_at is None or (moment is not None and moment <= ends_at)
