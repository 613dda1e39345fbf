"""The `replace_key`s of the test double. Only requests with a future time wait, and the last one wins."""

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any

import msgspec

_NOT_COMPARED = {"request_id", "written_at", "to", "user_id"}
_DETAILS = {"send_at", "send_at_local", "expires_at", "metadata"}


@dataclass(slots=True, eq=False)
class _Latest:
    """A request that is the latest one with its key for the recipients in `names`."""

    request: dict[str, Any]
    names: set[str]
    notification: dict[str, Any]

    @property
    def is_waiting(self) -> bool:
        return not _is_due(self.request) and self.notification["status"] != "cancelled"

    def is_same(self, request: Mapping[str, Any]) -> bool:
        """Whether a request would only send this one a second time."""
        ignored = _DETAILS if _is_due(self.request) and _is_due(request) else set()
        names = {*self.request, *request} - ignored
        return all(self.request.get(name) == request.get(name) for name in names)


class FakeReplacements:
    """The latest request of each key and recipient, with its stored notification."""

    def __init__(self) -> None:
        self._latest: list[_Latest] = []

    def find_same(self, request: Mapping[str, Any]) -> dict[str, dict[str, Any]]:
        """The recipients whose latest request is the same and is not cancelled, each with the response."""
        return {
            name: {field: one.notification[field] for field in ("id", "accepted_at")} | {"status": "accepted"}
            for one in self._latest
            if one.is_same(_normalise_request(request)) and one.notification["status"] != "cancelled"
            for name in one.names
        }

    def add(
        self, request: Mapping[str, Any], names: Collection[str], notification: dict[str, Any]
    ) -> list[str]:
        """Make a request the latest for some recipients; returns the ids that this cancels."""
        replaced = []
        for one in self._with_key(request["replace_key"]):
            if not one.names.isdisjoint(names):
                one.names.difference_update(names)
                # One notification of the fake stands for all recipients of its request.
                if one.is_waiting and not one.names:
                    one.notification["status"] = "cancelled"
                    replaced.append(one.notification["id"])
        self._latest.append(_Latest(_normalise_request(request), set(names), notification))
        return replaced

    def cancel(self, key: str) -> dict[str, Any]:
        """Cancel the waiting notifications with a key; returns the response."""
        items = [one.notification for one in self._with_key(key) if one.is_waiting]
        for one in items:
            one["status"] = "cancelled"
        return {"cancelled": len(items), "refused": 0, "left": 0, "unknown": [], "items": items}

    def _with_key(self, key: str) -> list[_Latest]:
        return [one for one in self._latest if one.request["replace_key"] == key]


def _normalise_request(request: Mapping[str, Any]) -> dict[str, Any]:
    return {
        name: msgspec.convert(value, datetime) if value and name in {"send_at", "expires_at"} else value
        for name, value in request.items()
        if name not in _NOT_COMPARED
    }


def _is_due(compared: Mapping[str, Any]) -> bool:
    send_at = compared.get("send_at")
    return not compared.get("send_at_local") and (send_at is None or send_at <= datetime.now(UTC))
