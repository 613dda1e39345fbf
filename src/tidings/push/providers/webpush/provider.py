"""Sends one encrypted request per browser, to the push service that its subscription names.

No error here is about Web Push as a whole: the next subscription may belong to another push service, and
anyone can register one that always responds with 403.
"""

from collections.abc import Mapping
from functools import lru_cache, partial
from http import HTTPStatus
from pathlib import Path
from typing import Annotated

import msgspec
from cryptography.hazmat.primitives.asymmetric.ec import EllipticCurvePrivateKey
from msgspec import Meta

from tidings.contracts.codes import ErrorOwner
from tidings.contracts.users import PushToken
from tidings.delivery.channel import BeforeBody, ProbeResult
from tidings.delivery.outcome import Evidence, ProviderAccepted, ProviderResponse, Refused
from tidings.delivery.providers_file import ProviderConfig, Secret
from tidings.kit.formats.text_files import decode_text
from tidings.kit.ids import now
from tidings.kit.security.outbound import Fetched, ForbiddenAddress, NotConnected, TooLarge, Unreachable
from tidings.kit.settings import SettingsError
from tidings.push import outbound_message as push
from tidings.push.outbound_message import OutboundPush, PushProvider, present, tag
from tidings.push.providers.resources import PushResources, ReportUrl
from tidings.push.providers.webpush.encryption import (
    MAX_BRIDGED_PLAINTEXT_BYTES,
    MAX_PLAINTEXT_BYTES,
    encrypt,
    read_receiver,
)
from tidings.push.providers.webpush.errors import refusal
from tidings.push.providers.webpush.keys import Vapid, read_private_key

MAX_REPLY_BYTES = 16 * 1024
MAX_RECEIVERS = 10_000


def payload(outbound: OutboundPush, report_url: ReportUrl | None = None) -> bytes:
    """The payload as JSON, with only the fields that have a value.

    `title` is always there, as it is never empty.
    """
    content = outbound.content
    manner = outbound.content.manner
    reports = report_url and report_url(outbound.message.notification_id, outbound.target.id)
    fields = {
        "notification_id": str(outbound.message.notification_id),
        "title": content.title,
        "body": content.body,
        "image": content.image,
        "link": content.link,
        "tag": tag(outbound),
        "badge": content.badge,
        "silent": manner.silent or None,
        "actions": [present(msgspec.to_builtins(action)) for action in content.actions],
        "data": content.data,
        "engagement_url": reports,
    }
    return msgspec.json.encode(present(fields))


class WebPushConfig(ProviderConfig, frozen=True, kw_only=True, tag="webpush"):
    """Web Push (RFC 8030). This table replaces the built-in provider, so give it the same key."""

    subject: Annotated[str, Meta(pattern=r"^(mailto:[^@\s]+@[^@\s]+|https://[^\s]+)$")]
    """Your address for push services that have a complaint: a `mailto:` or `https:` address."""
    private_key: Secret | None = None
    """The VAPID key from `tidings push keys`, in base64url or PEM."""
    private_key_file: str | None = None
    """A file with the key, instead of `private_key`."""


class WebPushProvider(PushProvider):
    """Sends to browsers. The token of a device is the endpoint of its subscription."""

    reports_displays = True
    has_shared_server = False

    def __init__(self, name: str, config: WebPushConfig, resources: PushResources) -> None:
        self.name = name
        self._vapid = Vapid(private_key(name, config), config.subject)
        self._payload = partial(payload, report_url=resources.report_url)
        self._outbound = resources.outbound
        self._seconds = config.seconds
        # Cache the keys: devices get many messages, and reading their keys is a tenth of the cost of a
        # message.
        self._receivers = lru_cache(MAX_RECEIVERS)(read_receiver)

    def can_reach(self, target: PushToken) -> bool:
        """Whether this is a browser's subscription."""
        return target.provider == "webpush"

    def fits(self, outbound: OutboundPush) -> bool:
        """Use the lowest limit of all browsers, because the endpoint does not show which one applies."""
        return len(self._payload(outbound)) <= MAX_BRIDGED_PLAINTEXT_BYTES

    async def send(self, outbound: OutboundPush, before_body: BeforeBody) -> ProviderResponse:
        try:
            keys = (outbound.target.subscription or {})["keys"]
            receiver = self._receivers(keys["p256dh"], keys["auth"])
            headers = self._build_headers(outbound)
        except (ValueError, KeyError, TypeError) as error:
            detail = f"The subscription cannot be used: {error!r}"
            return Refused(self.name, ErrorOwner.RECIPIENT, detail, dead=True, evidence=Evidence.RECIPIENT)
        try:
            plaintext = push.fitted(outbound, self._payload, MAX_PLAINTEXT_BYTES)
            body = encrypt(plaintext, receiver)
            await before_body()
            reply = await self._post_to_endpoint(outbound.target.token, headers, body)
            is_cuttable = len(plaintext) > MAX_BRIDGED_PLAINTEXT_BYTES
            is_too_large = isinstance(reply, Fetched) and reply.status == HTTPStatus.REQUEST_ENTITY_TOO_LARGE
            if is_too_large and is_cuttable:
                # The endpoint does not show which browser it belongs to. Only the error does.
                plaintext = push.fitted(outbound, self._payload, MAX_BRIDGED_PLAINTEXT_BYTES)
                reply = await self._post_to_endpoint(
                    outbound.target.token, headers, encrypt(plaintext, receiver)
                )
        except push.PushTooLarge as error:
            return Refused(self.name, ErrorOwner.CONTENT, str(error), evidence=Evidence.RECIPIENT)
        return reply if isinstance(reply, Refused) else self._interpret_reply(reply)

    async def probe(self) -> ProbeResult | Refused:
        """Always succeed: push services have no accounts, and neither the key nor its subject expires."""
        return ProbeResult("The signing key is set. Push services have no accounts to check")

    def _build_headers(self, outbound: OutboundPush) -> Mapping[str, str]:
        headers = {
            "Authorization": self._vapid.header(outbound.target.token),
            "Content-Encoding": "aes128gcm",
            "Content-Type": "application/octet-stream",
            # Microsoft rejects 0 unless its own header is set
            # (https://github.com/web-push-libs/pywebpush/issues/162).
            "TTL": str(max(push.time_to_live(outbound), 1)),
            "Urgency": push.urgency(outbound),
        }
        # For an offline browser, Google keeps only four topics, but all messages without one.
        if outbound.content.collapse_key:
            headers["Topic"] = push.topic(outbound)
        return headers

    async def _post_to_endpoint(self, url: str, headers: Mapping[str, str], body: bytes) -> Fetched | Refused:
        try:
            return await self._outbound.request(
                "POST", url, headers=headers, body=body, limit_bytes=MAX_REPLY_BYTES, seconds=self._seconds
            )
        except ForbiddenAddress as error:
            detail = f"The subscription's endpoint may not be asked: {error}"
            return Refused(self.name, ErrorOwner.RECIPIENT, detail, evidence=Evidence.RECIPIENT)
        except (Unreachable, TooLarge) as error:
            owner = ErrorOwner.OUTAGE if isinstance(error, NotConnected) else ErrorOwner.AMBIGUOUS
            return Refused(self.name, owner, str(error), evidence=Evidence.RECIPIENT)

    def _interpret_reply(self, reply: Fetched) -> ProviderResponse:
        if HTTPStatus.OK <= reply.status < HTTPStatus.MULTIPLE_CHOICES:
            ref = reply.headers.get("Location")
            detail = f"HTTP {reply.status}"
            return ProviderAccepted(provider=self.name, provider_ref=ref, detail=detail, at=now())
        return refusal(self.name, reply)


def private_key(name: str, config: WebPushConfig) -> EllipticCurvePrivateKey:
    """The VAPID key of the provider `name`.

    Raises:
        SettingsError: there is no key, or it cannot be used.
    """
    if (config.private_key is None) == (config.private_key_file is None):
        raise SettingsError(
            f"The push provider `{name}` needs either `private_key` or `private_key_file`; "
            "`tidings push keys` makes a key"
        )
    try:
        given = config.private_key or decode_text(Path(config.private_key_file or "").read_bytes())
        return read_private_key(given)
    except (OSError, ValueError) as error:
        raise SettingsError(f"The VAPID key of the push provider `{name}` cannot be used: {error}") from error
