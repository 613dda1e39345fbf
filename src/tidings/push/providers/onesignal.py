"""Sends through OneSignal, for apps with its SDK. The subscription id identifies a device.

Source: https://documentation.onesignal.com/reference/create-message
"""

from http import HTTPStatus
from typing import Annotated, Any, ClassVar
from uuid import uuid5

import msgspec
from msgspec import Meta

from tidings.contracts.codes import ErrorOwner
from tidings.contracts.push import RenderedPush
from tidings.delivery.outcome import Evidence
from tidings.delivery.providers.http import JSON, AcceptedMessage, ApiReply, ApiRequest, RejectedMessage
from tidings.delivery.providers_file import ProviderConfig, Secret, Url
from tidings.kit.ids import uuid_of
from tidings.push.outbound_message import (
    OutboundPush,
    app_data,
    fitted,
    header_tag,
    present,
    time_to_live,
    topic,
    urgency,
)
from tidings.push.providers.http import HttpPushProvider, MalformedToken
from tidings.push.providers.resources import PushResources

MAX_PAYLOAD_BYTES = 4096
"""The limit of Apple and Google, to which OneSignal forwards the push."""
MAX_WEB_BUTTONS = 2

_PRIORITY = {"high": 10, "low": 5, "very-low": 5}


class OneSignalConfig(ProviderConfig, frozen=True, kw_only=True, tag="onesignal"):
    """OneSignal. Devices are registered with their subscription id."""

    status_page: ClassVar[str | None] = "https://status.onesignal.com"

    app_id: Annotated[str, Meta(min_length=1, max_length=100)]
    """The id of your app at OneSignal."""
    api_key: Secret
    """The app's API key."""
    url: Url = "https://api.onesignal.com"
    """The address of the API."""


class OneSignalProvider(HttpPushProvider):
    """Sends to every platform through one API. It recognises repeated requests by their key for 30 days."""

    kind = "onesignal"
    idempotent = True

    def __init__(self, name: str, config: OneSignalConfig, resources: PushResources) -> None:
        super().__init__(name, resources.session, config.url, config.seconds, secrets=[config.api_key])
        self._app_id = config.app_id
        self._notifications = self._url / "notifications"
        self._headers = {**JSON, "Authorization": f"Key {config.api_key}"}
        self._probe_detail = "The key is valid for the app"

    def fits(self, outbound: OutboundPush) -> bool:
        return len(_encode_content(outbound)) <= MAX_PAYLOAD_BYTES

    def _write_request(self, outbound: OutboundPush) -> ApiRequest:
        if str(uuid_of(outbound.target.token)) != outbound.target.token.lower():
            raise MalformedToken("This is not a subscription id, because it is not a UUID")
        content = fitted(outbound, _encode_content, MAX_PAYLOAD_BYTES)
        return ApiRequest(self._notifications, self._headers, _encode_body(self._app_id, outbound, content))

    def _interpret_reply(
        self, reply: ApiReply, outbound: OutboundPush
    ) -> AcceptedMessage | RejectedMessage | None:
        created = reply.decoded(_Created)
        if created is not None and _names_invalid(created.errors, outbound.target.token):
            return _not_subscribed(reply)
        if reply.status == HTTPStatus.CONFLICT:  # the first request is still running
            return RejectedMessage(ErrorOwner.AMBIGUOUS, reply.text)
        if _is_unknown_app(reply) or _is_wrong_key(reply):
            return RejectedMessage(ErrorOwner.CREDENTIAL, reply.text, evidence=Evidence.PROVIDER)
        if reply.status != HTTPStatus.OK or created is None:
            return None
        return AcceptedMessage(created.id) if created.id else _not_subscribed(reply)

    def _ping_request(self) -> ApiRequest:
        """Request the newest message of the app, which needs its key.

        Source: https://documentation.onesignal.com/reference/view-messages
        """
        url = self._notifications.with_query(app_id=self._app_id, limit="1")
        return ApiRequest(url, self._headers, method="GET")

    def _ping_error_owner(self, reply: ApiReply) -> ErrorOwner:
        return ErrorOwner.CREDENTIAL if _is_unknown_app(reply) else super()._ping_error_owner(reply)


class _Created(msgspec.Struct):
    id: str | None = None
    errors: Any = None


def _not_subscribed(reply: ApiReply) -> RejectedMessage:
    """The rejection of a device that is not subscribed to this app. It never proves that the device is dead.

    The device may belong to another app. Or its user has turned off notifications, which OneSignal also calls
    invalid, although the same subscription works again when they are turned on.
    """
    return RejectedMessage(ErrorOwner.RECIPIENT, f"Nothing was sent: {reply.text}", elsewhere=True)


def _is_unknown_app(reply: ApiReply) -> bool:
    return reply.status == HTTPStatus.BAD_REQUEST and b"app_id" in reply.body


def _is_wrong_key(reply: ApiReply) -> bool:
    return reply.status == HTTPStatus.FORBIDDEN and b"Authorization" in reply.body


def _encode_body(app_id: str, outbound: OutboundPush, content: bytes) -> bytes:
    envelope = {
        "app_id": app_id,
        "include_subscription_ids": [outbound.target.token],
        "target_channel": "push",
        "idempotency_key": str(uuid5(outbound.message.notification_id, outbound.target.token)),
        # The default is three days.
        "ttl": time_to_live(outbound),
        "priority": _PRIORITY.get(urgency(outbound)),
        # For an offline device, Google only keeps a few of these apart. So only notifications that may
        # replace others have one.
        "collapse_id": header_tag(outbound) if outbound.content.collapse_key else None,
        # Without its own value, each push replaces the previous one in browsers.
        "web_push_topic": topic(outbound),
        # A device gets either these or `buttons`, so only the latter count towards the size.
        "web_buttons": _build_web_buttons(outbound.content),
    }
    # Merge two JSON objects. The content was measured in its original form.
    return msgspec.json.encode(present(envelope))[:-1] + b"," + content[1:]


def _build_web_buttons(content: RenderedPush) -> list[dict[str, Any]]:
    """The actions for browsers, which ignore `buttons` and cannot open an app's own links.

    Source: https://documentation.onesignal.com/docs/action-buttons
    """
    if content.manner.silent:
        return []
    buttons = []
    for action in content.actions[:MAX_WEB_BUTTONS]:
        link = action.link or content.link or ""
        if link.startswith(("https://", "http://")):  # OneSignal requires a `url`
            buttons.append({"id": action.id, "text": action.title, "url": link})
    return buttons


def _encode_content(outbound: OutboundPush) -> bytes:
    """The content for the device. OneSignal requires every text in English, whatever its real language."""
    content = outbound.content
    manner = outbound.content.manner
    if manner.silent:
        return msgspec.json.encode({"content_available": True, "data": app_data(outbound)})
    # The push has only a title, but `contents` is required.
    title, body = (content.title, content.body) if content.body else (None, content.title)
    buttons = [{"id": action.id, "text": action.title} for action in content.actions]
    fields = {
        "headings": {"en": title} if title else None,
        "contents": {"en": body},
        "data": app_data(outbound),
        "url": content.link or None,
        "big_picture": content.image,
        "chrome_web_image": content.image,
        "ios_attachments": {"image": content.image} if content.image else None,
        "ios_badgeType": None if content.badge is None else "SetTo",
        "ios_badgeCount": content.badge,
        "ios_sound": manner.sound,
        # `android_channel_id` is only for the categories of OneSignal's dashboard.
        "existing_android_channel_id": manner.android_channel,
        "buttons": buttons,
    }
    return msgspec.json.encode(present(fields))


def _names_invalid(errors: Any, token: str) -> bool:  # noqa: ANN401 - it has four shapes
    """Whether `errors` lists this subscription as invalid.

    It can be a list of sentences, a list of objects, an object of lists (`invalid_player_ids`), or an object
    of objects of lists (`invalid_aliases`).
    """
    if not isinstance(errors, dict):
        return False
    lists = [value for name, value in errors.items() if str(name).startswith("invalid_")]
    lists += [inner for value in lists if isinstance(value, dict) for inner in value.values()]
    return any(isinstance(value, list) and token in value for value in lists)
