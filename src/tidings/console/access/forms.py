"""The forms for a new and for a changed API key, as requests to the API."""

from typing import Any, Final
from zoneinfo import ZoneInfo

import msgspec

from tidings.console.layout import datetimes
from tidings.console.layout.forms import Form, state_of
from tidings.contracts.keys import ApiKey, ApiKeyPatch, NewApiKey

SMTP_FIELDS: Final = ("smtp_category", "smtp_priority", "smtp_confidential")


def new_key_in(form: Form, zone: ZoneInfo) -> NewApiKey:
    """The key that a form asks for.

    Raises:
        ValueError, msgspec.ValidationError: a field is missing or invalid.
    """
    fields = _shared_fields(form, zone) | {"mode": form.text("mode") or "live"}
    fields |= {name: form.text(name) for name in SMTP_FIELDS if form.text(name)}
    fields["smtp_confidential"] = "smtp_confidential" in fields
    return msgspec.convert(fields, NewApiKey)


def patch_in(form: Form, key: ApiKey, zone: ZoneInfo) -> ApiKeyPatch:
    """The changes that a form asks for.

    Raises:
        ValueError, msgspec.ValidationError: a field is missing or invalid.
    """
    fields = _shared_fields(form, zone)
    # The form shows no seconds, so its time would shorten the key's.
    if form.text("until") == datetimes.minutes(key.expires_at, zone):
        del fields["expires_at"]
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
    if form.text("may") == "scopes":
        fields["scopes"] = form.texts("scope")
        if not fields["scopes"]:
            raise ValueError("Select at least one scope")
    else:
        fields["role"] = form.text("may")
    senders = [*filter(None, [form.text("sender")]), *form.texts("senders")]
    fields["senders"] = list(dict.fromkeys(senders)) or None
    fields["expires_at"] = datetimes.typed(form.text("until"), zone) if form.text("until") else None
    return fields
