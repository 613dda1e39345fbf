"""The mutes of the test double."""

from collections import defaultdict
from collections.abc import Mapping
from typing import Any, get_args

from tidings_client.errors import invalid_field
from tidings_client.options import Channel

_FIELDS = ("topic", "category", "channel")
_CHANNELS = get_args(Channel)


def require_prefix(topic: str) -> None:
    """Refuse the `topic` of a user's switches unless it is a prefix, as the gateway does."""
    if not topic.endswith("/"):
        message = "Give a prefix, which ends with `/`, such as `acme/`. For a single topic, use `mute`"
        raise invalid_field("$.topic", message)


class FakeMutes:
    """Mutes in memory, by the `external_id` of their user, or a guest's `id`."""

    def __init__(self) -> None:
        self._mutes: dict[str, dict[tuple[Any, ...], None]] = defaultdict(dict)

    def page(self, user_id: str) -> dict[str, Any]:
        return {"mutes": [dict(zip(_FIELDS, one, strict=True)) for one in self._mutes[user_id]]}

    def forget(self, user_id: str) -> None:
        self._mutes.pop(user_id, None)

    def change(self, user_id: str, changes: Mapping[str, Any]) -> None:
        for mute in changes.get("add", ()):
            self._mutes[user_id][*map(mute.get, _FIELDS)] = None
        for mute in changes.get("remove", ()):
            self._mutes[user_id].pop(tuple(map(mute.get, _FIELDS)), None)

    def choose(self, user_id: str, topic: str, patch: Mapping[str, Any]) -> None:
        """Store the switches for a prefix."""
        for name in patch.keys() & {"quiet_hours", "frequency_caps"}:
            raise invalid_field(
                f"$.{name}", "This applies to all topics. Send it in a request without `topic`"
            )
        for category, choice in [(None, patch), *(patch.get("categories") or {}).items()]:
            switches = dict.fromkeys(_CHANNELS) if choice is None else choice
            for channel in filter(switches.__contains__, _CHANNELS):
                mute = {"topic": topic, "category": category, "channel": channel}
                self.change(user_id, {"add" if switches[channel] is False else "remove": [mute]})
