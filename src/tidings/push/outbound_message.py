"""The parts of a push notification that do not depend on the provider."""

import base64
import hashlib
import re
from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import Any, Literal

import msgspec

from tidings.contracts.codes import Priority
from tidings.contracts.push import RenderedPush
from tidings.contracts.users import PushToken
from tidings.delivery.channel import OutboundMessage, Provider
from tidings.kit.formats.shortening import shortened
from tidings.kit.ids import now

OutboundPush = OutboundMessage[RenderedPush, PushToken]
PushProvider = Provider[RenderedPush, PushToken]
Urgency = Literal["very-low", "low", "normal", "high"]

TOPIC_CHARACTERS = 32
MAX_TTL_SECONDS = 28 * 24 * 3600
"""The longest time for which push services keep a notification for an offline device."""

RELAY_BYTES = 256
"""Room for the fields that Expo and FCM add before they pass a notification on to Apple or Google."""

_SHORT_TITLE = 50
_HEADER_TAG = re.compile(r"[!-~]{1,64}")


class PushTooLarge(Exception):
    """The notification is larger than the provider allows, and cannot be shortened enough."""

    def __init__(self, size: int, limit: int) -> None:
        super().__init__(f"The push notification has {size} bytes without its texts. The limit is {limit}")


def urgency(outbound: OutboundPush) -> Urgency:
    """The priority of the delivery. A critical notification wakes the device, whatever its template says."""
    return "high" if outbound.message.priority is Priority.CRITICAL else outbound.content.manner.urgency


def tag(outbound: OutboundPush) -> str:
    """The tag of the notification. A later one with the same tag replaces it on the device.

    Without a collapse key, this is the notification's id, so a push that arrives twice is shown once.
    """
    return outbound.content.collapse_key or str(outbound.message.notification_id)


def header_tag(outbound: OutboundPush) -> str:
    """The tag for a header with at most 64 bytes.

    If it is longer, or contains other characters than printable ASCII, it is hashed, so that it stays unique.
    """
    whole = tag(outbound)
    return whole if _HEADER_TAG.fullmatch(whole) else hashlib.sha256(whole.encode()).hexdigest()


def topic(outbound: OutboundPush) -> str:
    """The topic for a Web Push service, which keeps only the newest message of a topic for an offline device.

    It is derived from the tag, so a message replaces the same ones in the queue as on the screen. RFC 8030
    allows 32 characters of base64url.
    """
    digest = hashlib.sha256(tag(outbound).encode()).digest()
    return base64.urlsafe_b64encode(digest).decode()[:TOPIC_CHARACTERS]


def app_data(outbound: OutboundPush) -> dict[str, str]:
    """The data for the app: the template's data, and the notification's id, link and buttons."""
    content = outbound.content
    data = {**content.data, "notification_id": str(outbound.message.notification_id)}
    if content.link:
        data["link"] = content.link
    if content.actions:
        data["actions"] = msgspec.json.encode(content.actions).decode()
    return data


def time_to_live(outbound: OutboundPush) -> int:
    """The seconds until the notification expires, up to the limit of the providers."""
    expires_at = outbound.message.expires_at
    if expires_at is None:
        return MAX_TTL_SECONDS
    return min(max(int((expires_at - now()).total_seconds()), 0), MAX_TTL_SECONDS)


def present(fields: Mapping[str, Any]) -> dict[str, Any]:
    """The fields that have a value."""
    return {name: value for name, value in fields.items() if value not in (None, msgspec.UNSET, "", [], {})}


def fitted(
    outbound: OutboundPush,
    build: Callable[[OutboundPush], bytes],
    limit: int,
    size: Callable[[bytes], int] = len,
    *,
    reserve: int = 0,
) -> bytes:
    """Call `build` with the message. To fit `limit` bytes, the body is cut, and then the title.

    The texts also leave `reserve` bytes free. That is an estimate, so it is given up if the data leaves no
    room for a short title.

    Raises:
        PushTooLarge: the message does not fit even without them.
    """
    whole = build(outbound)
    if size(whole) <= limit - reserve:
        return whole
    shortest = _with_text(_with_text(outbound, "body", ""), "title", outbound.content.title[:_SHORT_TITLE])
    if size(build(shortest)) <= limit - reserve:
        limit -= reserve
    for part in ("body", "title"):
        without = _with_text(outbound, part, "")
        if size(build(without)) <= limit:
            return build(_cut(outbound, part, lambda shorter: size(build(shorter)) <= limit))
        outbound = without
    raise PushTooLarge(size(build(outbound)), limit)


def _cut(outbound: OutboundPush, part: str, fits: Callable[[OutboundPush], bool]) -> OutboundPush:
    text = shortened(getattr(outbound.content, part), lambda text: fits(_with_text(outbound, part, text)))
    return _with_text(outbound, part, text)


def _with_text(outbound: OutboundPush, part: str, text: str) -> OutboundPush:
    return replace(outbound, content=msgspec.structs.replace(outbound.content, **{part: text}))
