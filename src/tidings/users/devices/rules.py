"""The identity of a push token: the token itself for FCM, the browser's subscription for Web Push."""

from dataclasses import dataclass
from hashlib import sha256
from typing import Any
from urllib.parse import urlsplit
from uuid import UUID

import msgspec
from cryptography.hazmat.primitives.asymmetric.ec import SECP256R1, EllipticCurvePublicKey

from tidings.contracts.push import normal_token
from tidings.contracts.users import NewPushToken, WebPushSubscription
from tidings.contracts.users.devices import MAX_TOKEN_CHARACTERS
from tidings.kit.errors import FieldFault
from tidings.kit.formats.base64url import decode_base64url
from tidings.kit.ids import uuid_of
from tidings.users.validation import fit, known_time_zone, normal_locale, refuse, unstorable

SECRET_BYTES = 16
"""The length of a subscription's authentication secret (RFC 8291, section 3.2)."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Device:
    """A device as it is stored. For Web Push the token is the subscription's endpoint."""

    provider: str
    token: str
    subscription: dict[str, Any] | None
    platform: str | None
    locale: str | None
    time_zone: str | None

    @property
    def digest(self) -> bytes:
        """The digest that identifies a token, which may be too long for an index."""
        return sha256(self.token.encode()).digest()


@dataclass(frozen=True, slots=True)
class IdOrToken:
    """A text that names a device. A UUID may be either, because OneSignal's tokens are UUIDs too."""

    id: UUID | None
    token: str


def read_id_or_token(text: str) -> IdOrToken | None:
    """The device in a path; None if no device can have this text."""
    if "\0" in text or not text.strip() or len(text) > MAX_TOKEN_CHARACTERS:
        return None
    is_endpoint = text.startswith(("https://", "http://"))  # endpoints are stored as they are
    return IdOrToken(uuid_of(text), text if is_endpoint else normal_token(text))


def checked_device(new: NewPushToken) -> Device:
    """The device in a request.

    Raises:
        Unprocessable: names each field that is missing, not allowed or invalid.
    """
    fitted, faults = fit(new, {"token": normal_token, "locale": normal_locale, "time_zone": known_time_zone})
    refuse([*unstorable(new), *faults, *_address_faults(new)])
    subscription = new.subscription
    return Device(
        provider=new.provider,
        token=subscription.endpoint if subscription else fitted.token or "",
        subscription=msgspec.to_builtins(subscription) if subscription else None,
        platform=new.platform or ("web" if subscription else None),
        locale=fitted.locale,
        time_zone=fitted.time_zone,
    )


def _address_faults(new: NewPushToken) -> list[FieldFault]:
    web = new.provider == "webpush"
    needed, useless = ("subscription", "token") if web else ("token", "subscription")
    faults = []
    if getattr(new, needed) is None:
        faults.append(FieldFault(field=f"$.{needed}", message=f"{new.provider} needs a {needed}"))
    if getattr(new, useless) is not None:
        faults.append(FieldFault(field=f"$.{useless}", message=f"{new.provider} has no {useless}"))
    return faults or (_subscription_faults(new.subscription) if new.subscription else [])


def _subscription_faults(subscription: WebPushSubscription) -> list[FieldFault]:
    faults = []
    if not _has_host(subscription.endpoint):
        message = "This is not a URL with a host. Send the result of `PushSubscription.toJSON()` unchanged"
        faults.append(FieldFault(field="$.subscription.endpoint", message=message))
    if not _is_public_key(_decode_key(subscription.keys.p256dh)):
        message = "This is not an uncompressed P-256 public key (65 bytes) in base64url"
        faults.append(FieldFault(field="$.subscription.keys.p256dh", message=message))
    if len(_decode_key(subscription.keys.auth)) != SECRET_BYTES:
        message = f"This is not a secret of {SECRET_BYTES} bytes in base64url"
        faults.append(FieldFault(field="$.subscription.keys.auth", message=message))
    return faults


def _has_host(endpoint: str) -> bool:
    try:
        parts = urlsplit(endpoint)
        return bool(parts.hostname) and parts.port != 0 and "@" not in parts.netloc and endpoint.isprintable()
    except ValueError:  # invalid brackets or an invalid port
        return False


def _decode_key(text: str) -> bytes:
    """Decode base64url with or without padding; empty for anything else."""
    bare = text.rstrip("=")
    try:
        return decode_base64url(bare, validate=True)
    except ValueError:
        return b""


def _is_public_key(point: bytes) -> bool:
    try:
        EllipticCurvePublicKey.from_encoded_point(SECP256R1(), point)
    except ValueError:
        return False
    return point[0] == 4  # noqa: PLR2004 - the mark of an uncompressed point
