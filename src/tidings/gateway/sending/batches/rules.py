"""Reads a batch, for both of its modes and for its dry run.

Notifications are read one by one, so that a malformed one does not reject the others.
"""

from collections import Counter
from dataclasses import dataclass
from typing import Any, NamedTuple

import msgspec

from tidings.contracts.batches import MAX_TOGETHER, BatchDefaults, NewBatch
from tidings.contracts.email import EmailOptions
from tidings.contracts.notifications import CONTENT_OPTIONS, NewNotification
from tidings.gateway.sending.accept.acceptance import RANKS
from tidings.gateway.sending.accept.reading import (
    decode_files,
    names_followers,
    read_notification,
    readable_fields,
)
from tidings.kit.concurrency.fair_queuing import TrafficClass
from tidings.kit.errors import ContentTooLarge, invalid_field
from tidings.kit.http.json_bodies import read_as
from tidings.kit.security.auth import Principal

MAX_DEFAULTS_BYTES = 64 * 1024
MAX_TOGETHER_BYTES = 32 * 1024 * 1024
"""The limit for all copies of the defaults with `all_or_nothing`, without attachments. They are stored within
a second or two."""
MERGED = ("variables", "metadata")
_OVERRIDDEN_DEFAULTS = {
    "template_id": ("content", *CONTENT_OPTIONS),
    "content": ("template_id", "variables"),
    "user_id": ("to",),
    "to": ("user_id",),
}
"""The defaults that do not apply to a notification with one of these fields."""
_EMAIL_FIELDS = {one.encode_name: one.name for one in msgspec.structs.fields(EmailOptions)}
_EMAIL_COLLECTIONS = {
    one.encode_name
    for one in msgspec.structs.fields(EmailOptions)
    if one.default_factory is not msgspec.NODEFAULT
}
"""The email options whose default is empty instead of None. Null stands for their default."""


class ParsedItem(NamedTuple):
    """A notification of a batch, with the defaults.

    `key` is its derived idempotency key: None if it has a `request_id`, or the batch has no key. If its email
    options were merged with the default ones, `unmerged` is the request with only its own. Stored
    fingerprints are those of that request.
    """

    request: NewNotification
    key: str | None
    unmerged: NewNotification | None


@dataclass(frozen=True, slots=True)
class Batch:
    """A request with many notifications, whose outer structure is valid. Its items are not validated yet.

    `items` and their `defaults` are decoded JSON. `email` holds the default email options, parsed once and
    shared by the items that use them. `keys` are the idempotency keys of all items.
    """

    items: list[Any]
    defaults: dict[str, Any]
    email: EmailOptions | None
    all_or_nothing: bool
    idempotency_key: str | None
    keys: frozenset[str]

    def read(self, index: int) -> ParsedItem:
        """Parse the item at `index` with the batch's defaults.

        Raises:
            Unprocessable: it is not valid. The error names fields of the notification.
        """
        item = self.items[index]
        request = read_notification(self._merge_defaults(item), subject="notification")
        if self.all_or_nothing and self._has_duplicate_key(index):
            raise invalid_field(
                "$.request_id", "Another notification in this batch has the same `request_id`"
            )
        key = self.idempotency_key if request.request_id is None else None
        key = key and f"{key}/{index}"
        if self.email is None or request.email is None or "email" not in item:
            return ParsedItem(request, key, None)
        own = {
            name: getattr(request.email, name)
            for field, name in _EMAIL_FIELDS.items()
            if field in item["email"]
        }
        email = msgspec.structs.replace(self.email, **own)
        return ParsedItem(msgspec.structs.replace(request, email=email), key, request)

    def has_links(self, index: int) -> bool:
        """Whether the item at `index` has an attachment with a `url`, without the cost of parsing it."""
        try:
            email = (self.defaults.get("email") or {}) | self.items[index].get("email", {})
            return any(file.get("url") for file in email["attachments"])
        except KeyError, TypeError, AttributeError:  # `read` explains what is not valid
            return False

    @property
    def order_matters(self) -> bool:
        """Whether the items depend on each other, and so must be accepted in order instead of concurrently.

        They do if two share a `request_id`, `dedupe_key` or `replace_key`, or name a user whom an item may
        create or update.
        """
        names: Counter[tuple[str, str]] = Counter()
        stored = set()
        for item in self.items:
            if isinstance(item, dict):
                to, *users = (item.get(name, self.defaults.get(name)) for name in ("to", "user_id", "actor"))
                users += to if isinstance(to, list) else [to]
                stored |= {str(one.get("external_id")) for one in users if isinstance(one, dict)}
                own = [("user", one.get("external_id") if isinstance(one, dict) else one) for one in users]
                own += [(kind, item.get(kind)) for kind in ("request_id", "dedupe_key")]
                own.append(("replace_key", item.get("replace_key", self.defaults.get("replace_key"))))
                names.update({(kind, str(name)) for kind, name in own if isinstance(name, str | int)})
        return any(count > 1 and (kind != "user" or name in stored) for (kind, name), count in names.items())

    def traffic_class_of(self, caller: Principal) -> TrafficClass:
        """The traffic class for the items' lowest priority. The caller's single requests can overtake it."""
        common = self.defaults.get("priority")
        named = {str(item.get("priority", common)) for item in self.items if isinstance(item, dict)}
        return TrafficClass(
            max((RANKS.get(name, 0) for name in named), default=0), f"batches of {caller.owner}"
        )

    def _has_duplicate_key(self, index: int) -> bool:
        *earlier, own = _idempotency_keys(self.items[: index + 1], self.idempotency_key)
        return own is not None and own in earlier

    def _merge_defaults(self, item: object) -> object:
        if not self.defaults or not isinstance(item, dict):
            return item
        unwanted = [
            name
            for own, others in _OVERRIDDEN_DEFAULTS.items()
            if item.get(own) is not None
            for name in others
        ]
        if "user_id" in item and names_followers(self.defaults):
            unwanted.append("to")  # A look-up that found no user must not reach the followers.
        shared = {name: value for name, value in self.defaults.items() if name not in unwanted}
        merged = {**shared, "email": self.email, **item}
        for name in MERGED:
            common = shared.get(name)
            own = item.get(name)
            if common and isinstance(own, dict):
                merged[name] = {**common, **own}
        if self.email is not None and isinstance(email := item.get("email"), dict):
            merged["email"] = {
                name: value
                for name, value in email.items()
                if value is not None or name not in _EMAIL_COLLECTIONS
            }
        return merged


async def read_batch(fields: object, idempotency_key: str | None) -> Batch:
    """Parse a batch from decoded JSON. Its notifications are parsed later, one by one.

    Raises:
        Unprocessable: the batch as a whole is not valid.
        ContentTooLarge: the copies of its defaults are too large.
    """
    defaults = {}
    if isinstance(fields, dict) and isinstance(fields.get("defaults"), dict):
        defaults = fields["defaults"]
        await decode_files([defaults])
        fields = {**fields, "defaults": readable_fields(defaults, "$.defaults")}
    batch = read_as(NewBatch, fields)
    typed = batch.defaults or BatchDefaults()
    items = batch.notifications
    if batch.all_or_nothing:
        _check_all_or_nothing_size(typed, len(items))
    else:
        _check_defaults_size(typed)
    await decode_files(items)
    keys = frozenset(filter(None, _idempotency_keys(items, idempotency_key)))
    return Batch(items, defaults, typed.email, batch.all_or_nothing, idempotency_key, keys)


def _idempotency_keys(items: list[Any], idempotency_key: str | None) -> list[str | None]:
    keys = (
        isinstance(item, dict)
        and (item.get("request_id") or (idempotency_key and f"{idempotency_key}/{index}"))
        for index, item in enumerate(items)
    )
    return [key if isinstance(key, str) else None for key in keys]


def _check_defaults_size(defaults: BatchDefaults) -> None:
    size = len(msgspec.json.encode(defaults))
    if size > MAX_DEFAULTS_BYTES:
        message = (
            f"The defaults have {size:,} bytes. The limit is {MAX_DEFAULTS_BYTES:,} (64 KiB), because each "
            f"notification gets a copy. With `all_or_nothing`, up to {MAX_TOGETHER} notifications can share "
            "larger defaults, such as attachments. Or put large files on a server, and give their `url`"
        )
        raise invalid_field("$.defaults", message)


def _check_all_or_nothing_size(defaults: BatchDefaults, count: int) -> None:
    if count > MAX_TOGETHER:
        message = f"With `all_or_nothing`, a batch can have up to {MAX_TOGETHER} notifications"
        raise invalid_field("$.notifications", message)
    size = len(msgspec.json.encode(msgspec.structs.replace(defaults, email=None)))
    if size * count > MAX_TOGETHER_BYTES:
        raise ContentTooLarge(
            f"Each of the {count} notifications gets a copy of the defaults, which have {size:,} bytes. The "
            f"limit is {MAX_TOGETHER_BYTES:,} (32 MiB) together. Send it to fewer recipients at a time",
            code="body_too_large",
        )
