"""The forms for a new and for a changed API key, as requests to the API."""

from collections.abc import Collection
from typing import Any, Final
from zoneinfo import ZoneInfo

import msgspec

from tidings.console.layout import datetimes
from tidings.console.layout.forms import Form, state_of
from tidings.contracts.keys import ApiKey, ApiKeyPatch, NewApiKey
from tidings.contracts.scopes import ROLE_SCOPES, Role, Scope

SMTP_FIELDS: Final = ("smtp_category", "smtp_priority", "smtp_confidential")
_ADDABLE: Final = frozenset({Scope.CONTENT_READ})
"""Scopes that a key can have besides those of its role."""


def new_key_in(form: Form, zone: ZoneInfo) -> NewApiKey:
    """The key that a form asks for.

    Raises:
        ValueError, msgspec.ValidationError: a field is missing or invalid.
    """
    fields = _shared_fields(form, zone, shown_scopes=()) | {"mode": form.text("mode") or "live"}
    fields |= {name: form.text(name) for name in SMTP_FIELDS if form.text(name)}
    fields["smtp_confidential"] = "smtp_confidential" in fields
    return msgspec.convert(fields, NewApiKey)


def patch_in(form: Form, key: ApiKey, zone: ZoneInfo) -> ApiKeyPatch:
    """The changes that a form asks for.

    Raises:
        ValueError, msgspec.ValidationError: a field is missing or invalid.
    """
    fields = _shared_fields(form, zone, shown_scopes=key.scopes)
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


def _shared_fields(form: Form, zone: ZoneInfo, *, shown_scopes: Collection[str]) -> dict[str, Any]:
    fields: dict[str, Any] = {"name": form.text("name").strip()}
    if not fields["name"]:
        raise ValueError("Enter a name for the key")
    if form.text("may") == "scopes":
        fields["scopes"] = form.texts("scope")
        if not fields["scopes"]:
            raise ValueError("Select at least one scope")
    else:
        fields["role"] = Role(form.text("may"))
        selected = set(form.texts("scope"))
        _check_scopes_fit_role(fields["role"], selected - _ADDABLE, set(shown_scopes) - _ADDABLE)
        if selected & _ADDABLE and fields["role"] is not Role.ADMIN:
            fields["scopes"] = sorted(_ADDABLE)
    senders = [*filter(None, [form.text("sender")]), *form.texts("senders")]
    fields["senders"] = list(dict.fromkeys(senders)) or None
    fields["expires_at"] = datetimes.typed(form.text("until"), zone) if form.text("until") else None
    return fields


def _check_scopes_fit_role(role: Role, selected: set[str], shown: set[str]) -> None:
    """Reject a change to the checkboxes that the role would undo. The form began with those in `shown`."""
    granted = set(Scope) if role is Role.ADMIN else ROLE_SCOPES[role]
    remedy = "Choose “Selected scopes” or another role"
    if added := sorted(one for one in selected - shown if one not in granted):
        raise ValueError(f"The role {role} does not include {', '.join(added)}. {remedy}")
    if removed := sorted(one for one in shown - selected if one in granted):
        raise ValueError(f"The role {role} always includes {', '.join(removed)}. {remedy}")
