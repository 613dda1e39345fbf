"""Reads the notifications of a batch one by one, so that a malformed one does not refuse the others."""

from collections.abc import Mapping, Sequence
from typing import Any

import msgspec

from tidings.contracts.batches import BatchDefaults, NewBatch
from tidings.contracts.notifications import CONTENT_OPTIONS, NewNotification
from tidings.gateway.sending.accept.reading import read_notification
from tidings.kit.errors import invalid_field

MAX_DEFAULTS_BYTES = 64 * 1024
MERGED = ("variables", "metadata")
_INSTEAD = {
    "template_id": ("content", *CONTENT_OPTIONS),
    "content": ("template_id", "variables"),
    "user_id": ("to",),
    "to": ("user_id",),
}
"""The defaults that do not apply to a notification with one of these fields."""


def shared_members(batch: NewBatch) -> dict[str, Any]:
    """The defaults of a batch, as plain values.

    Raises:
        Unprocessable: the defaults have more than 64 KiB.
    """
    encoded = msgspec.json.encode(batch.defaults or BatchDefaults())
    if len(encoded) > MAX_DEFAULTS_BYTES:
        message = (
            f"The defaults have {len(encoded):,} bytes. The limit is {MAX_DEFAULTS_BYTES:,} (64 "
            "KiB), because each notification gets a copy. Put large files on a server, and give "
            "their `url`"
        )
        raise invalid_field("$.defaults", message)
    shared: dict[str, Any] = msgspec.json.decode(encoded)
    return shared


def read_item(item: object, shared: Mapping[str, Any]) -> NewNotification:
    """One notification of a batch, with the defaults.

    Raises:
        Unprocessable: it is not valid. The error names fields of the notification.
    """
    return read_notification(_merged(item, shared), subject="notification")


def key_within(idempotency_key: str | None, index: int, request: NewNotification) -> str | None:
    """The idempotency key that a notification gets from its batch; None if it has a `request_id`."""
    if idempotency_key is None or request.request_id is not None:
        return None
    return f"{idempotency_key}/{index}"


def keys_of(batch: NewBatch, idempotency_key: str | None) -> frozenset[str]:
    """The idempotency keys of all notifications in a batch, which need not be valid."""
    keys = (
        item.get("request_id") or (idempotency_key and f"{idempotency_key}/{index}")
        for index, item in enumerate(batch.notifications)
        if isinstance(item, dict)
    )
    return frozenset(key for key in keys if isinstance(key, str))


def order_matters(items: Sequence[object], shared: Mapping[str, Any]) -> bool:
    """Whether two notifications, which need not be valid, have a common key or `external_id`."""
    names = []
    for item in items:
        if isinstance(item, dict):
            to = item.get("to", shared.get("to"))
            external_id = to.get("external_id") if isinstance(to, dict) else None
            own = enumerate((item.get("request_id"), item.get("dedupe_key"), external_id))
            names += [(kind, str(name)) for kind, name in own if isinstance(name, str | int)]
    return len(set(names)) < len(names)


def _merged(item: object, shared: Mapping[str, Any]) -> object:
    if not shared or not isinstance(item, dict):
        return item
    unwanted = [name for own, others in _INSTEAD.items() if item.get(own) is not None for name in others]
    if unwanted:
        shared = {name: value for name, value in shared.items() if name not in unwanted}
    merged = {**shared, **item}
    for name in MERGED:
        common, own = shared.get(name), item.get(name)
        if common and isinstance(own, dict):
            merged[name] = {**common, **own}
    return merged
