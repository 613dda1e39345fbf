"""Turns the arguments of `identify`, `subscribe` and `erase` into fields of the API (docs/users.md)."""

import logging
from collections.abc import Iterable, Mapping
from typing import Any
from uuid import UUID

from msgspec import UNSET

from tidings_client.answers import Accepted, Notification, Sent, SentCount
from tidings_client.errors import invalid
from tidings_client.values import as_id

LastNotification = Accepted | Sent | Notification | UUID | str | int
"""A notification or its id. An `int` is the result of Django's `send_mail` or `EmailMessage.send`."""

_TEXT_FIELDS = ("name", "email", "phone", "locale", "time_zone")

_log = logging.getLogger("tidings_client")


def as_user_id(user: object) -> str:
    """The id of a user as text.

    Raises:
        Refused: `invalid_request`: it is not an id. The text of a Django model would name another user.
    """
    if hasattr(user, "pk"):
        raise invalid("This is a model, and not an id. Give the user's id, such as `user.pk`")
    return as_id(user)


def as_identification(external_id: object, changes: Mapping[str, Any]) -> dict[str, Any]:
    """The request of `identify`. An empty text clears its field, because Django stores no value that way."""
    cleared = {name: None for name in _TEXT_FIELDS if changes.get(name) == ""}
    return {"external_id": as_user_id(external_id), **changes, **cleared}


def as_subscription(to: object, category: str | None, channel: str | None) -> dict[str, Any]:
    """The request of `subscribe` or `unsubscribe`.

    Raises:
        Refused: `invalid_request`: `to` has no value.
    """
    if to is None or to == "":
        raise invalid("`to` has no value. Give an address or the id of a user")
    if isinstance(to, int):
        to = {"external_id": to}
    if not isinstance(to, Mapping):
        to = as_user_id(to)
    elif to.get("external_id") is not None:
        to = {**to, "external_id": as_user_id(to["external_id"])}
    fields = {"to": to, "category": category, "channel": channel}
    return {name: value for name, value in fields.items() if value is not None}


def as_erasure(
    external_id: object, addresses: str | Iterable[str | None] | None, after: object, *, unsubscribe: bool
) -> dict[str, Any]:
    """The request of `erase`. Addresses without a value are left out. An empty list is sent, as a decision.

    Raises:
        Refused: `invalid_request`: the erasure would leave data behind, or cancel the last notification.
    """
    if external_id is None:
        raise invalid(
            "`external_id` is None, so the account would stay. Django's `delete()` clears `pk`: read it "
            "first. For a guest, give only `addresses`"
        )
    fields: dict[str, Any] = {}
    if external_id is not UNSET:
        fields["external_id"] = as_user_id(external_id)
    if addresses is not None:
        listed = [addresses] if isinstance(addresses, str) else addresses
        fields["addresses"] = [one for one in listed if one]
    if not any(fields.values()):
        raise invalid("Name the person by `external_id`, by `addresses`, or by both")
    if unsubscribe:
        fields["unsubscribe"] = True
    notification_id = _resolve_notification_id(after)
    if notification_id is not None:
        fields["after"] = notification_id
    return fields


def _resolve_notification_id(after: object) -> UUID | str | None:
    """The id of the last notification. An email in Django's outbox has none, so it is sent first."""
    if isinstance(after, SentCount) and after.send_now:
        after.send_now()
    match after:
        case None | UUID() | str():
            return after
        case SentCount(is_waiting=True):
            raise invalid(
                "Nothing was erased: the email in `after` is still in your outbox, and would store the "
                "address again. Erase once Tidings has the email, or send it with `tidings.send`"
            )
        case Accepted() | Sent() | Notification() | SentCount():
            return after.id
        case 0:
            return None
        case int():
            # Django replaces the backend in an application's tests, which must still pass.
            _log.warning("The erasure cannot wait for the email in `after`, which another backend has sent")
            return None
    raise invalid(f"`after` must be the result of `send`, or its id, and not {type(after).__name__}")
