"""Writes the request to Apple.

Source: https://developer.apple.com/documentation/usernotifications/generating-a-remote-notification
"""

import re
from collections.abc import Mapping
from typing import Any
from uuid import uuid5

import msgspec

from tidings.push.outbound_message import OutboundPush, app_data, header_tag, present, urgency

MAX_PAYLOAD_BYTES = 4096

TOKEN = re.compile(r"([0-9a-fA-F]{2}){16,200}")
"""A device token is hexadecimal, and Apple does not define its length."""
_INTERRUPTION = {"very-low": "passive", "low": "passive", "high": "time-sensitive"}
_NOW = "10"
_WHEN_CONVENIENT = "5"


def payload(outbound: OutboundPush) -> bytes:
    """The JSON. Apple reserves `aps`, so a field with this name in the template's data is left out."""
    image = {"image": outbound.content.image} if outbound.content.image else {}
    return msgspec.json.encode({**app_data(outbound), **image, "aps": _build_aps_fields(outbound)})


def headers(outbound: OutboundPush, topic: str) -> Mapping[str, str]:
    """The request's headers, without the provider token.

    The id is derived from the notification and the device, so that Apple's logs can be compared with ours.
    """
    silent = outbound.content.manner.silent
    expires_at = outbound.message.expires_at
    calm = silent or urgency(outbound) in {"low", "very-low"}
    fields = {
        "apns-id": str(uuid5(outbound.message.notification_id, outbound.target.token)),
        "apns-topic": topic,
        "apns-push-type": "background" if silent else "alert",
        "apns-priority": _WHEN_CONVENIENT if calm else _NOW,
        "apns-expiration": None if expires_at is None else str(int(expires_at.timestamp())),
        "apns-collapse-id": header_tag(outbound),
    }
    return present(fields)


def _build_aps_fields(outbound: OutboundPush) -> dict[str, Any]:
    content = outbound.content
    manner = outbound.content.manner
    if manner.silent:
        return {"content-available": 1}
    fields = {
        "alert": present({"title": content.title, "body": content.body}),
        "badge": content.badge,
        "sound": manner.sound,
        "interruption-level": _INTERRUPTION.get(urgency(outbound)),
        # An extension of the app has to download the image, and only runs with this field.
        "mutable-content": 1 if content.image else None,
    }
    return present(fields)
