"""Writes the message for FCM.

Source: https://firebase.google.com/docs/reference/fcm/rest/v1/projects.messages
"""

import re
from typing import Any

import msgspec

from tidings.contracts.push import reserved_data
from tidings.push.outbound_message import (
    OutboundPush,
    app_data,
    header_tag,
    present,
    tag,
    time_to_live,
    urgency,
)

MAX_PAYLOAD_BYTES = 4096

TOKEN = re.compile(r"[!-~]{1,4096}")
"""The form of a registration token. Google does not document more about it."""
_PRIORITY = {"high": "HIGH", "low": "NORMAL", "very-low": "NORMAL"}
_NOW = "10"
_WHEN_CONVENIENT = "5"


def send_request(outbound: OutboundPush, *, android_data: bool = False) -> bytes:
    """The body of `messages:send`. With `android_data`, Android gets the whole content as data."""
    data = app_data(outbound)
    for name in reserved_data(data):  # from a template that was published before this was rejected
        del data[name]
    message = {
        "token": outbound.target.token,
        "notification": _build_notification_fields(outbound),
        "data": data,
        "android": _build_android_config(outbound),
        "apns": _build_apns_config(outbound),
        "webpush": _build_webpush_config(outbound),
    }
    if android_data and message["notification"]:
        _let_the_app_show(outbound, message)
    return msgspec.json.encode({"message": present(message)})


def payload_bytes(request: bytes) -> int:
    """The size that FCM limits: names and values of the displayed content and of the data.

    Apple measures JSON, so a line break or a quotation mark in the title or the body counts twice.
    """
    message = msgspec.json.decode(request)["message"]
    android = message.get("android", {})
    shown = message.get("notification", {}) | android.get("notification", {})
    fields = [*shown.items(), *(message["data"] | android.get("data", {})).items()]
    texts = [str(value) for key, value in fields if key in {"title", "body"}]
    escapes = sum(len(msgspec.json.encode(text)) - len(f'"{text}"'.encode()) for text in texts)
    return sum(len(f"{key}{value}".encode()) for key, value in fields) + escapes


def _build_notification_fields(outbound: OutboundPush) -> dict[str, Any]:
    content = outbound.content
    if content.manner.silent:
        return {}
    return present({"title": content.title, "body": content.body, "image": content.image})


def _let_the_app_show(outbound: OutboundPush, message: dict[str, Any]) -> None:
    """Move the displayed content from the message, where it applies to all platforms, to each platform."""
    content = outbound.content
    shown = message.pop("notification")
    android = message["android"]
    detail = {name: text for name, text in shown.items() if name != "image"}
    message["apns"].setdefault("payload", {}).setdefault("aps", {})["alert"] = detail
    message["webpush"]["notification"] |= shown
    badge = None if content.badge is None else str(content.badge)
    manner = {"sound": content.manner.sound, "android_channel": content.manner.android_channel}
    drawn = shown | present({"tag": tag(outbound), **manner, "badge": badge})
    del android["notification"]
    # Google delays data messages to a sleeping phone, unless they are urgent.
    message["android"] = {"priority": "HIGH", **android, "data": message["data"] | drawn}


def _build_android_config(outbound: OutboundPush) -> dict[str, Any]:
    content = outbound.content
    manner = outbound.content.manner
    left = None if outbound.message.expires_at is None else time_to_live(outbound)
    shown = {
        "tag": tag(outbound),
        "sound": manner.sound,
        "channel_id": manner.android_channel,
        "notification_count": content.badge,
    }
    return present(
        {
            "priority": _PRIORITY.get(urgency(outbound)),
            "ttl": None if left is None else f"{left}s",
            "collapse_key": content.collapse_key,
            "notification": {} if manner.silent else present(shown),
        }
    )


def _build_apns_config(outbound: OutboundPush) -> dict[str, Any]:
    content = outbound.content
    manner = outbound.content.manner
    expires_at = outbound.message.expires_at
    calm = manner.silent or urgency(outbound) in {"low", "very-low"}
    headers = {
        "apns-collapse-id": header_tag(outbound),
        "apns-expiration": None if expires_at is None else str(int(expires_at.timestamp())),
        "apns-priority": _WHEN_CONVENIENT if calm else _NOW if urgency(outbound) == "high" else None,
        "apns-push-type": "background" if manner.silent else None,
    }
    aps = present({"badge": content.badge, "sound": manner.sound})
    if manner.silent:
        aps = {"content-available": 1}
    elif content.image:
        aps["mutable-content"] = 1  # an extension of the app has to download the image
    options = {} if manner.silent else present({"image": content.image})
    payload = {"aps": aps} if aps else None
    return present({"headers": present(headers), "payload": payload, "fcm_options": options})


def _build_webpush_config(outbound: OutboundPush) -> dict[str, Any]:
    content = outbound.content
    manner = outbound.content.manner
    left = None if outbound.message.expires_at is None else time_to_live(outbound)
    headers = {
        "TTL": None if left is None else str(left),
        "Urgency": None if urgency(outbound) == "normal" else urgency(outbound),
    }
    buttons = [{"action": action.id, "title": action.title} for action in content.actions]
    shown = {} if manner.silent else present({"tag": tag(outbound), "actions": buttons})
    # FCM rejects a link without https.
    link = content.link if content.link and content.link.startswith("https://") else None
    options = present({"link": link})
    return present({"headers": present(headers), "notification": shown, "fcm_options": options})
