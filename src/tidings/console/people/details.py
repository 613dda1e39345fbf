"""Turns a person into the fields of the form for their details, and the form into a change."""

from collections.abc import Mapping
from typing import Any, Final

import msgspec

from tidings.console.layout.forms import Form
from tidings.console.layout.people import people_known_as
from tidings.console.layout.request_context import RequestContext
from tidings.console.layout.submitting import optional
from tidings.console.layout.words import indented, listed
from tidings.console.people import names
from tidings.contracts.channels import SINGLE_FIELDS
from tidings.contracts.users import User, UserPatch
from tidings.contracts.warnings import RequestWarning
from tidings.kit.formats.json_values import is_same_json

FIELDS: Final = ("name", *SINGLE_FIELDS, "external_id", "locale", "time_zone")
_UNCONFIRMED_CHANGE: Final = (
    "The new address is not confirmed, but now gets all notifications, including password resets. "
    "Check its spelling"
)


def fields_of(user: User) -> dict[str, str]:
    """The fields as the page shows them. The first and the last name are not repeated in the attributes."""
    parts = names.parts_of(user)
    others = {name: value for name, value in user.attributes.items() if name not in parts}
    fields = {name: getattr(user, name) or "" for name in FIELDS}
    return fields | dict.fromkeys(names.PARTS, "") | parts | {"attributes": indented(others)}


def check_confirmations(form: Form) -> dict[str, str]:
    """The errors by field, if saving would confirm more or fewer addresses than the form marks."""
    confirmed = _list_confirmed_fields(form)
    were = _read_text_fields(form, "_was")
    typed = _read_text_fields(form)
    faults = {}
    for name in SINGLE_FIELDS if confirmed else ():
        if name in confirmed and not typed[name]:
            faults[name] = "An empty field cannot be confirmed"
        elif name not in confirmed and typed[name] not in {"", were[name]}:
            faults[name] = "Save this change separately, because you confirm another address"
    return faults


def change_in(form: Form) -> UserPatch:
    """The fields that were changed since the form was shown, or are confirmed. An emptied field is cleared.

    Raises:
        DecodeError: the attributes are not a JSON object.
    """
    were = _read_text_fields(form, "_was")
    typed = _read_text_fields(form)
    typed |= names.follow_correction(were, typed)
    changes: dict[str, Any] = {name: text or None for name, text in typed.items() if text != were[name]}
    if confirmed := _list_confirmed_fields(form):
        changes |= {name: typed[name] for name in confirmed} | {"confirmed": True}
    parts = {part: changes.pop(part) for part in names.PARTS if part in changes}
    others = difference(
        _parse_attributes(form.text("attributes_was")), _parse_attributes(form.text("attributes"))
    )
    if parts or others:
        changes["attributes"] = parts | others
    return UserPatch(**changes)


def describe_effects(form: Form, saved: User, warnings: list[RequestWarning]) -> list[str]:
    """Sentences about what saving the form has done, or has not done, beyond storing its fields."""
    were = _read_text_fields(form, "_was")
    typed = _read_text_fields(form)
    has_edited_name = any(typed[name] != were[name] for name in names.NAMES)
    sentences = names.describe_changes(typed, saved) if has_edited_name else []
    if typed["external_id"] not in {"", were["external_id"], saved.external_id}:
        sentences.append(
            "The external ID has not changed, because the one you entered already means this person"
        )
    if any(one.code == "new_address_unconfirmed" for one in warnings):
        sentences.append(_UNCONFIRMED_CHANGE)
    return sentences + [one.message for one in warnings if one.code != "new_address_unconfirmed"]


async def describe_shared_addresses(context: RequestContext, form: Form, saved: User) -> list[str]:
    """A sentence for each changed address that another account has too. The page always names guests."""
    were = _read_text_fields(form, "_was")
    sentences = []
    for kind, address in saved.addresses.items():
        if address == were[kind.name]:
            continue
        found = await optional(people_known_as(context.tidings, address), [])
        if others := [one.name or one.external_id for one in found if one.external_id and one.id != saved.id]:
            sentences.append(f"This {kind.noun} is also used by {listed(others)}. Check that it is right")
    return sentences


def difference(old: Mapping[str, Any], new: Mapping[str, Any]) -> dict[str, Any]:
    """The merge patch (RFC 7396) that turns `old` into `new`."""
    gone = {name: None for name in old if name not in new}
    return gone | {
        name: difference(old[name], value)
        if isinstance(value, dict) and isinstance(old.get(name), dict)
        else value
        for name, value in new.items()
        if name not in old or not is_same_json(old[name], value)
    }


def _list_confirmed_fields(form: Form) -> list[str]:
    return [name for name in SINGLE_FIELDS if name in form.texts("confirmed")]


def _read_text_fields(form: Form, end: str = "") -> dict[str, str]:
    return {name: form.text(name + end).strip() for name in (*FIELDS, *names.PARTS)}


def _parse_attributes(text: str) -> dict[str, Any]:
    return msgspec.json.decode(text.strip() or "{}", type=dict[str, Any])
