"""Identifies recipients, and decides which details of a stored user a request may change."""

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from typing import Any

import msgspec

from tidings.contracts.recipients import Recipient, WantedRecipient
from tidings.contracts.users import NewUser
from tidings.kit.errors import FieldFault, Unprocessable
from tidings.kit.phone_numbers import is_phone
from tidings.users.devices.rules import Device, checked_device
from tidings.users.phone_numbers import PhoneNumbers
from tidings.users.validation import fit_user

_WITH_NAME = re.compile(r"([^<>]*)<([^<>]*)>")
_BLANKS = re.compile(r"[\s\x00-\x1f\x7f]+")
_FIELDS = ("external_id", "name", "email", "phone", "locale", "time_zone")

Key = tuple[str, str]
"""Identifies a user in a request: `external_id`, `email`, `phone` or `device`, and its value."""


@dataclass(frozen=True, slots=True)
class Named:
    """A user as a request names them.

    `called` is the name beside an address. It is only stored if the user has no name yet. A new user without
    an address or a device is only stored if `id_is_enough`.
    """

    person: NewUser
    called: str | None
    device: Device | None
    actor: str
    id_is_enough: bool = False
    for_token: bool = False

    @property
    def key(self) -> Key:
        """The external id, otherwise the address, otherwise the phone number, otherwise the device."""
        person, device = self.person, self.device
        if person.external_id is not None:
            return "external_id", person.external_id
        if person.email is not None:
            return "email", person.email.lower()
        if person.phone is not None or device is None:
            return "phone", person.phone or ""
        return "device", f"{device.provider} {device.token}"

    @property
    def has_address(self) -> bool:
        """Whether the request says how to reach the user."""
        return bool(self.person.email or self.person.phone or self.device)

    @property
    def is_placeholder(self) -> bool:
        """Whether a new user would only be stored to give the token of an inbox an id."""
        return self.for_token and not self.has_address


def read_recipient(wanted: WantedRecipient, phones: PhoneNumbers) -> tuple[Named, list[FieldFault]]:
    """A recipient with normalised fields, and the errors in them."""
    to = wanted.to
    given = _alone(to) if isinstance(to, str) else to
    called, address = _parts(given.email or "")
    person = NewUser(
        external_id=given.external_id,
        name=given.name,
        email=None if given.email is None else address,
        phone=given.phone,
        locale=given.locale,
        time_zone=given.time_zone,
        attributes=given.attributes,
    )
    fitted, faults = fit_user(person, phones)
    if isinstance(to, str):
        faults = [FieldFault(field="$", message=_hinted(to, fault.message)) for fault in faults]
    elif all(one is None for one in (given.external_id, given.email, given.phone, given.device)):
        message = "Name the recipient with an `external_id`, an `email`, a `phone` or a `device`"
        faults.append(FieldFault(field="$", message=message))
    device, wrong = _device(given)
    return Named(fitted, called or None, device, wanted.actor, wanted.id_is_enough), faults + wrong


def each_once(named: Iterable[Named]) -> dict[Key, Named]:
    """Merge recipients with the same key. Later details replace earlier ones."""
    known: dict[Key, Named] = {}
    for one in named:
        earlier = known.get(one.key)
        known[one.key] = one if earlier is None else _updated(earlier, one)
    return known


def changes(stored: Mapping[str, Any], named: Named) -> dict[str, Any]:
    """The fields of a stored user that a request changes.

    If a user has an external id, only requests with that id change the user. Other requests to the address
    may be about another person who shares it.
    """
    person = named.person
    if person.external_id is None and stored["external_id"] is not None:
        return {}
    given = {name: getattr(person, name) for name in _FIELDS}
    changed = {name: value for name, value in given.items() if value is not None and value != stored[name]}
    if "email" in changed and (stored["email"] or "").lower() == changed["email"].lower():
        del changed["email"]
    if named.called and not (stored["name"] or person.name):
        changed["name"] = named.called
    attributes = {**stored["attributes"], **person.attributes}
    return changed if attributes == stored["attributes"] else changed | {"attributes": attributes}


def as_new(named: Named) -> NewUser:
    """The new user to store for a recipient."""
    person = named.person
    return person if person.name else msgspec.structs.replace(person, name=named.called)


def _alone(to: str) -> Recipient:
    """A recipient with nothing but an address or a phone number."""
    return Recipient(phone=to) if is_phone(to) else Recipient(email=to)


def _device(given: Recipient) -> tuple[Device | None, list[FieldFault]]:
    if given.device is None:
        return None, []
    try:
        return checked_device(given.device), []
    except Unprocessable as error:
        faults = [(f"$.device{fault.field.removeprefix('$')}", fault.message) for fault in error.errors]
        return None, [FieldFault(field=field, message=message) for field, message in faults]


def _updated(earlier: Named, later: Named) -> Named:
    said = msgspec.structs.asdict(later.person)
    given = {name: value for name, value in said.items() if value is not None}
    attributes = {**earlier.person.attributes, **later.person.attributes}
    person = msgspec.structs.replace(earlier.person, **given | {"attributes": attributes})
    return replace(
        later,
        person=person,
        called=later.called or earlier.called,
        id_is_enough=earlier.id_is_enough or later.id_is_enough,
    )


def _parts(written: str) -> tuple[str, str]:
    """The name beside an address, if there is one, and the address."""
    found = _WITH_NAME.fullmatch(written.strip())
    if found is None:
        return "", written
    name = _BLANKS.sub(" ", found[1]).strip()
    if len(name) > 1 and name[0] == name[-1] == '"':
        name = re.sub(r"\\(.)", r"\1", name[1:-1]).strip()
    return name[:200], found[2]


def _hinted(to: str, message: str) -> str:
    if "@" in to or is_phone(to):
        return message
    return (
        "This is neither an email address nor a phone number with its country code, such as +447900900123. "
        'To use your own id, write {"external_id": "customer-4711"}'
    )
