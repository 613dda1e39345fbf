"""Batches: each notification is merged with the defaults first, and then becomes fields of the API."""

import logging
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

import msgspec

from tidings_client.answers import Batch, Sent
from tidings_client.errors import Fault, Refused, invalid
from tidings_client.options import MERGED_BY_NAME, as_notification, as_request, with_defaults
from tidings_client.values import as_json

_RESTRICTIONS = ("send_at", "send_at_local", "expires_at", "topic", "actor")
"""Options that hold a notification back. Only None can remove their defaults, but it may be a mistake."""

_log = logging.getLogger("tidings_client")


class BatchRequest:
    """The request for a batch, without the notifications that the client itself refuses.

    Raises:
        Refused: `invalid_request`: the defaults are invalid or, with `all_or_nothing`, a notification is.
    """

    def __init__(
        self, notifications: Iterable[Mapping[str, Any]], defaults: Mapping[str, Any], *, all_or_nothing: bool
    ) -> None:
        shared = _convert_defaults(defaults)
        as_json(shared)
        self._shared = shared
        self._items: list[dict[str, Any]] = []
        self._indexes: list[int] = []
        self._refused: list[Sent] = []
        for index, own in enumerate(notifications):
            try:
                self._items.append(_build_item(own, defaults, shared))
            except Refused as error:
                if all_or_nothing:
                    raise of_whole_batch(index, error) from error
                self._refused.append(Sent(index=index, problem=error.problem))
            else:
                self._indexes.append(index)
        _warn_of_removed_restrictions(self._items)
        self.body = {"notifications": self._items, "defaults": shared, "all_or_nothing": all_or_nothing}

    @property
    def is_all_refused(self) -> bool:
        """Whether the client has refused every notification, so that there is nothing to send."""
        return bool(self._refused) and not self._items

    @property
    def requests(self) -> Iterator[dict[str, Any]]:
        """The notifications with their defaults."""
        return (merge_item(one, self._shared) for one in self._items)

    def result(self, response: Batch) -> Batch:
        """The gateway's response with the client's own refusals, in the caller's order."""
        sent = [msgspec.structs.replace(one, index=self._indexes[one.index]) for one in response.items]
        items = sorted([*sent, *self._refused], key=lambda one: one.index)
        return msgspec.structs.replace(response, refused=response.refused + len(self._refused), items=items)


def merge_item(item: Mapping[str, Any], shared: Mapping[str, Any]) -> dict[str, Any]:
    """A notification as the gateway reads it from a batch. Both arguments are fields of the API."""
    request = with_defaults(item, shared)
    if isinstance(item.get("email"), Mapping) and isinstance(shared.get("email"), Mapping):
        request["email"] = with_defaults(item["email"], shared["email"])
    return request


def of_whole_batch(index: int, error: Refused) -> Refused:
    """The error of a notification as the error of its batch."""
    place, problem = f"$.notifications[{index}]", error.problem
    faults = problem.errors or [Fault("$", problem.detail)]
    errors = [Fault(place + one.field.removeprefix("$"), one.message) for one in faults]
    detail = f"{errors[0].field}: {errors[0].message}"
    return Refused(msgspec.structs.replace(problem, detail=detail, errors=errors))


def _warn_of_removed_restrictions(items: list[dict[str, Any]]) -> None:
    for name in _RESTRICTIONS:
        if count := sum(name in item and item[name] is None for item in items):
            _log.warning(
                "None removes the default `%s` from %d of a batch's notifications. "
                "To keep the default, leave the option out",
                name,
                count,
            )


def _convert_defaults(defaults: Mapping[str, Any]) -> dict[str, Any]:
    """The defaults as fields of the API. Each notification has its own channel, or none."""
    shared = as_request(defaults)
    shared.pop("channel", None)
    # The gateway rejects the whole batch if the email in its defaults has no subject.
    if defaults.get("subject") is None and any(defaults.get(name) is not None for name in ("text", "html")):
        del shared["content"]
    return shared


def _build_item(own: object, defaults: Mapping[str, Any], shared: Mapping[str, Any]) -> dict[str, Any]:
    """The fields that give the whole notification when the gateway merges them with `shared`."""
    if not isinstance(own, Mapping):
        raise invalid(f"A notification must be a mapping, and not {type(own).__name__}")
    whole, given = as_notification(own, defaults), as_request(own)
    item = {name: value for name, value in whole.items() if name in given or value != shared.get(name, ...)}
    item |= {name: given[name] for name in MERGED_BY_NAME if name in given}
    item |= {name: None for name in with_defaults(item, shared) if name not in whole}
    if isinstance(item.get("email"), Mapping) and isinstance(shared.get("email"), Mapping):
        item["email"] = {**dict.fromkeys(_find_removed_options(own, shared["email"])), **item["email"]}
    # A copy, because a generator may change its objects after it has yielded them.
    return msgspec.json.decode(as_json(item), type=dict[str, Any])


def _find_removed_options(own: Mapping[str, Any], email: Mapping[str, Any]) -> list[str]:
    """The default email options that None for `email` or `sender` removes. The gateway keeps all others."""
    return [
        name
        for name in email
        if own.get("email", ...) is None or (name == "sender" and own.get(name, ...) is None)
    ]
