"""The forms for a new and for a changed API key, as requests to the API."""

from collections.abc import Collection
from typing import Any, Final
from zoneinfo import ZoneInfo

import msgspec

from tidings.console.layout import datetimes
from tidings.console.layout.forms import Form, state_of
from tidings.contracts.keys import ApiKey, ApiKeyPatch, NewApiKey
from tidings.contracts.scopes import Role, Scope

SMTP_FIELDS: Final = ("smtp_category", "smtp_priority", "smtp_confidential")
FIRST_ROLE: Final = Role.VIEWER
"""The role with which the form for a new key begins."""
_ADDABLE: Final = frozenset({Scope.CONTENT_READ})
"""Scopes that a key can have besides those of its role."""


def new_key_in(form: Form, zone: ZoneInfo) -> NewApiKey:
    """The key that a form asks for.

    Raises:
        ValueError, msgspec.ValidationError: a field is missing or invalid.
    """
    fields = _shared_fields(form, zone) | _permission_fields(form, FIRST_ROLE, ())
    fields["mode"] = form.text("mode") or "live"
    fields |= {name: form.text(name) for name in SMTP_FIELDS if form.text(name)}
    fields["smtp_confidential"] = "smtp_confidential" in fields
    return msgspec.convert(fields, NewApiKey)


def patch_in(form: Form, key: ApiKey, zone: ZoneInfo) -> ApiKeyPatch:
    """The changes that a form asks for.

    Raises:
        ValueError, msgspec.ValidationError: a field is missing or invalid.
    """
    fields = _shared_fields(form, zone) | _permission_fields(form, key.role, key.scopes)
    # The form shows no seconds, so its time would shorten the key's.
    if form.text("until") == datetimes.minutes(key.expires_at, zone):
        del fields["expires_at"]
    fields["smtp_confidential"] = bool(form.text("smtp_confidential"))
    return msgspec.convert(fields, ApiKeyPatch)


def form_of_key(key: ApiKey, zone: ZoneInfo) -> Form:
    """The form that shows a key as it is."""
    senders = key.senders or []
    return Form(
        {
            "name": [key.name],
            "may": [key.role or "scopes"],
            "scope": key.scopes,
            "sender": senders[:1],
            "senders": senders[1:],
            "until": [datetimes.minutes(key.expires_at, zone)],
            "smtp_confidential": ["yes"] if key.smtp_confidential else [],
            "seen": [state_of(without_use(key))],
        }
    )


def without_use(key: ApiKey) -> ApiKey:
    """A key without the time of its last use, which changes although no colleague edits it."""
    return msgspec.structs.replace(key, last_used_at=None)


def _shared_fields(form: Form, zone: ZoneInfo) -> dict[str, Any]:
    fields: dict[str, Any] = {"name": form.text("name").strip()}
    if not fields["name"]:
        raise ValueError("Enter a name for the key")
    senders = [*filter(None, [form.text("sender")]), *form.texts("senders")]
    fields["senders"] = list(dict.fromkeys(senders)) or None
    fields["expires_at"] = datetimes.typed(form.text("until"), zone) if form.text("until") else None
    return fields


def _permission_fields(form: Form, shown_role: str | None, shown_scopes: Collection[str]) -> dict[str, Any]:
    """The role or the scopes, whichever the person has changed since the form showed the given ones."""
    choice = form.text("may")
    selected = set(form.texts("scope"))
    has_own_scopes = selected - _ADDABLE not in (set(), set(shown_scopes) - _ADDABLE)
    if choice == "scopes" or (has_own_scopes and choice == shown_role):
        if not selected:
            raise ValueError("Select at least one scope")
        return {"scopes": form.texts("scope")}
    role = Role(choice)
    if has_own_scopes:
        raise ValueError(
            f"You have chosen both the role {role} and scopes. Choose “Selected scopes”, or clear the scopes"
        )
    if selected & _ADDABLE and role is not Role.ADMIN:
        return {"role": role, "scopes": sorted(_ADDABLE)}
    return {"role": role}
