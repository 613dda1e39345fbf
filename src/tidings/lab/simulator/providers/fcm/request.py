"""The message of `messages:send`: its format, and FCM's rules for it.

https://firebase.google.com/docs/reference/fcm/rest/v1/projects.messages
"""

import re
from typing import Any

import msgspec

from tidings.lab.simulator.providers.fcm import protobuf
from tidings.lab.simulator.providers.fcm.errors import FieldViolation, invalid_message, malformed, unreadable
from tidings.lab.simulator.providers.fcm.protobuf import (
    boolean,
    duration,
    enum,
    integer,
    message,
    number,
    repeated,
    string,
    strings,
    struct,
    timestamp,
)

MAX_PAYLOAD_BYTES = 4096
MAX_TOPIC_PAYLOAD_BYTES = 2048
MAX_TTL_SECONDS = 4 * 7 * 24 * 3600

_TOPIC = re.compile(r"(/topics/)?[a-zA-Z0-9-_.~%]{1,900}")
_RESERVED_KEY = re.compile(r"from|message_type|google\..*|gcm\..*", re.DOTALL)
_TARGETS = ("token", "topic", "condition")

_notification = message("Notification", title=string, body=string, image=string)
_color = message("Color", red=number, green=number, blue=number, alpha=number)
_light = message("LightSettings", color=_color, light_on_duration=duration, light_off_duration=duration)
_android_notification = message(
    "AndroidNotification",
    title=string,
    body=string,
    icon=string,
    color=string,
    sound=string,
    tag=string,
    click_action=string,
    body_loc_key=string,
    body_loc_args=repeated(string),
    title_loc_key=string,
    title_loc_args=repeated(string),
    channel_id=string,
    ticker=string,
    sticky=boolean,
    event_time=timestamp,
    local_only=boolean,
    notification_priority=enum(
        "AndroidNotification.NotificationPriority",
        "PRIORITY_UNSPECIFIED",
        "PRIORITY_MIN",
        "PRIORITY_LOW",
        "PRIORITY_DEFAULT",
        "PRIORITY_HIGH",
        "PRIORITY_MAX",
    ),
    default_sound=boolean,
    default_vibrate_timings=boolean,
    default_light_settings=boolean,
    vibrate_timings=repeated(duration),
    visibility=enum(
        "AndroidNotification.Visibility", "VISIBILITY_UNSPECIFIED", "PRIVATE", "PUBLIC", "SECRET"
    ),
    notification_count=integer,
    light_settings=_light,
    image=string,
    bypass_proxy_notification=boolean,
    proxy=enum("AndroidNotification.Proxy", "PROXY_UNSPECIFIED", "ALLOW", "DENY", "IF_PRIORITY_LOWERED"),
)
_android = message(
    "AndroidConfig",
    collapse_key=string,
    priority=enum("AndroidMessagePriority", "NORMAL", "HIGH"),
    ttl=duration,
    restricted_package_name=string,
    data=strings,
    notification=_android_notification,
    fcm_options=message("AndroidFcmOptions", analytics_label=string),
    direct_boot_ok=boolean,
    bandwidth_constrained_ok=boolean,
    restricted_satellite_ok=boolean,
)
_webpush = message(
    "WebpushConfig",
    headers=strings,
    data=strings,
    notification=struct,
    fcm_options=message("WebpushFcmOptions", link=string, analytics_label=string),
)
_apns = message(
    "ApnsConfig",
    headers=strings,
    payload=struct,
    fcm_options=message("ApnsFcmOptions", analytics_label=string, image=string),
    live_activity_token=string,
)
_request = message(
    "SendMessageRequest",
    validate_only=boolean,
    message=message(
        "Message",
        name=string,
        data=strings,
        notification=_notification,
        android=_android,
        webpush=_webpush,
        apns=_apns,
        fcm_options=message("FcmOptions", analytics_label=string),
        token=string,
        topic=string,
        condition=string,
    ),
)


class FcmRequest(msgspec.Struct, frozen=True, kw_only=True):
    """A valid request. `message` is unchanged."""

    message: dict[str, Any]
    kind: str
    target: str
    validate_only: bool


def read_request(body: bytes) -> FcmRequest:
    """Read and check the body of `messages:send`.

    Raises:
        ApiError: 400 INVALID_ARGUMENT, with the invalid fields.
    """
    try:
        sent = msgspec.json.decode(body)
    except (msgspec.DecodeError, UnicodeDecodeError) as error:
        raise unreadable(str(error)) from error
    if violations := list(_request("", sent)):
        raise malformed(violations)
    asked = _normalise_fields(sent)
    fields = _normalise_fields(asked.get("message") or {})
    kind, target = _read_target(fields)
    for index, key in enumerate(fields.get("data", {})):
        if _RESERVED_KEY.fullmatch(key):
            raise invalid_message(f"message.data[{index}].key", f"Invalid data payload key: {key}")
    android = _normalise_fields(fields.get("android", {}))
    ttl = android.get("ttl", "0s")
    if not 0 <= float(ttl.removesuffix("s")) <= MAX_TTL_SECONDS:
        raise invalid_message("message.android.ttl", "TTL must be between 0 and 2419200 seconds")
    parts = (fields.get(name, {}) | android.get(name, {}) for name in ("data", "notification"))
    size = sum(len(f"{key}{value}".encode()) for part in parts for key, value in part.items())
    if size > (MAX_PAYLOAD_BYTES if kind == "token" else MAX_TOPIC_PAYLOAD_BYTES):
        raise invalid_message("message", "Android message is too big")
    return FcmRequest(
        message=sent["message"], kind=kind, target=target, validate_only=bool(asked.get("validate_only"))
    )


def _normalise_fields(value: dict[str, Any]) -> dict[str, Any]:
    return {protobuf.snake_case(name): entry for name, entry in value.items() if entry is not None}


def _read_target(fields: dict[str, Any]) -> tuple[str, str]:
    named = [name for name in _TARGETS if name in fields]
    if len(named) > 1:
        text = "Invalid value at 'message' (oneof), oneof field 'target' is already set."
        raise malformed([FieldViolation("message", f"{text} Cannot set '{named[1]}'")])
    if not named or not fields[named[0]]:
        raise invalid_message("message", "Recipient of the message is not set.")
    if named[0] == "topic" and not _TOPIC.fullmatch(fields["topic"]):
        raise invalid_message("message.topic", "Malformed topic name")
    return named[0], fields[named[0]]
