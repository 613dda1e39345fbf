"""Checks requests like APNs, with the same errors.

https://developer.apple.com/documentation/usernotifications/handling-notification-responses-from-apns
"""

import os
import re
from collections.abc import Mapping
from datetime import timedelta
from pathlib import Path
from typing import Any
from uuid import UUID, uuid4

import jwt
import msgspec
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec

from tidings.kit.ids import now, uuid_of
from tidings.kit.settings import SettingsError
from tidings.lab.simulator.pushes import ArrivedPush

MAX_PAYLOAD_BYTES = 4096
MAX_COLLAPSE_BYTES = 64
TOKEN_LIFETIME = timedelta(hours=1)
CLOCK_SKEW = timedelta(minutes=1)
PUSH_TYPES = frozenset(
    {"alert", "background", "controls", "complication", "fileprovider", "liveactivity", "location", "mdm"}
    | {"pushtotalk", "voip", "widgets"}
)

INVALID_PREFIX = "bad0"
"""Tokens that begin with this are invalid. All other hexadecimal tokens of 64 digits or more are valid."""
UNREGISTERED_PREFIX = "dead"
"""Marks the token of an app that was removed. It follows the prefixes of the environment and the app."""
OTHER_TOPIC = "test.tidings.other"
OTHER_APP_PREFIX = "0dd0"
"""Tokens that begin with this belong to `OTHER_TOPIC`. The remaining tokens belong to every other topic."""
DEVELOPMENT_PREFIX = "de7e10"
"""Tokens that begin with this belong to the development environment, and all others to production."""

REASONS = {
    400: "BadMessageId",
    403: "InvalidProviderToken",
    404: "BadPath",
    405: "MethodNotAllowed",
    410: "Unregistered",
    413: "PayloadTooLarge",
    429: "TooManyRequests",
    500: "InternalServerError",
    503: "ServiceUnavailable",
}
"""The most frequent reason for each status."""

_PATH = re.compile(r"/3/device/(.*)")
_TOKEN = re.compile(r"([0-9a-fA-F]{2}){32,100}")

TEAM_ID = "SIMULATORS"
KEY_ID = "SIMULATOR1"
DEVELOPMENT_KEY_ID = "DEVELOPER1"
"""Apple has a server for each environment. The simulator has one for both, so the key id selects it."""


class ApnsRejection(Exception):
    """A rejection: HTTP status, Apple's reason, and for 410 the time since which the token is not in use."""

    def __init__(self, status: int, reason: str | None = None, *, retry_after: int | None = None) -> None:
        self.status = status
        self.reason = reason or REASONS.get(status, "InternalServerError")
        self.retry_after = retry_after
        super().__init__(f"{status} {self.reason}")

    def body(self) -> bytes:
        """The JSON of Apple's response."""
        if self.status != 410:  # noqa: PLR2004 - Gone
            return msgspec.json.encode({"reason": self.reason})
        return msgspec.json.encode({"reason": self.reason, "timestamp": int(now().timestamp() * 1000)})


def device_of(path: str) -> str:
    """The device token in a request's path.

    Raises:
        ApnsRejection: the path has another form.
    """
    found = _PATH.fullmatch(path)
    if found is None:
        raise ApnsRejection(404, "BadPath")
    if not found[1]:
        raise ApnsRejection(400, "MissingDeviceToken")
    return found[1]


def check(headers: Mapping[str, str], body: bytes, key: ec.EllipticCurvePublicKey) -> ArrivedPush:
    """The push in a valid request.

    Raises:
        ApnsRejection: the request is invalid, with Apple's reason.
    """
    if headers.get(":method") != "POST":
        raise ApnsRejection(405, "MethodNotAllowed")
    token = device_of(headers.get(":path", ""))
    key_id = _check_provider(headers.get("authorization", ""), key)
    _check_headers(headers)
    payload = _parse_payload(body)
    _check_device(token, headers["apns-topic"], is_development=key_id == DEVELOPMENT_KEY_ID)
    sent = {name: value for name, value in headers.items() if name.startswith("apns-")}
    name = headers.get("apns-id") or str(uuid4()).upper()
    message = {"headers": sent, "payload": payload}
    return ArrivedPush(provider="apns", project=sent["apns-topic"], token=token, name=name, message=message)


def _check_device(token: str, topic: str, *, is_development: bool) -> None:
    """Reject a token that is invalid, belongs to another environment or app, or is no longer in use."""
    is_invalid = not _TOKEN.fullmatch(token) or token.startswith(INVALID_PREFIX)
    if is_invalid or token.startswith(DEVELOPMENT_PREFIX) != is_development:
        raise ApnsRejection(400, "BadDeviceToken")
    rest = token.removeprefix(DEVELOPMENT_PREFIX)
    if rest.startswith(OTHER_APP_PREFIX) != (topic == OTHER_TOPIC):
        raise ApnsRejection(400, "DeviceTokenNotForTopic")
    if rest.removeprefix(OTHER_APP_PREFIX).startswith(UNREGISTERED_PREFIX):
        raise ApnsRejection(410, "Unregistered")


def _check_provider(authorization: str, key: ec.EllipticCurvePublicKey) -> str:
    """Check the provider token, and return its key id."""
    scheme, _, token = authorization.partition(" ")
    if scheme.lower() != "bearer" or not token:
        raise ApnsRejection(403, "MissingProviderToken")
    try:
        key_id = str(jwt.get_unverified_header(token).get("kid"))
        if key_id not in {KEY_ID, DEVELOPMENT_KEY_ID}:
            raise ApnsRejection(403, "InvalidProviderToken")
        options: Any = {"require": ["iss", "iat"], "verify_iat": False}
        claims = jwt.decode(token, key, algorithms=["ES256"], issuer=TEAM_ID, options=options)
    except jwt.InvalidTokenError as error:
        raise ApnsRejection(403, "InvalidProviderToken") from error
    age = now().timestamp() - float(claims["iat"])
    if not -CLOCK_SKEW.total_seconds() <= age <= TOKEN_LIFETIME.total_seconds():
        raise ApnsRejection(403, "ExpiredProviderToken")
    return key_id


def _check_headers(headers: Mapping[str, str]) -> None:
    if not headers.get("apns-topic"):
        raise ApnsRejection(400, "MissingTopic")
    push_type = headers.get("apns-push-type", "alert")
    priority = headers.get("apns-priority", "10")
    apns_id = headers.get("apns-id")
    for fits, reason in (
        (push_type in PUSH_TYPES, "InvalidPushType"),
        (priority in {"10", "5", "1"}, "BadPriority"),
        (push_type != "background" or priority != "10", "BadPriority"),
        (headers.get("apns-expiration", "0").isdecimal(), "BadExpirationDate"),
        (len(headers.get("apns-collapse-id", "").encode()) <= MAX_COLLAPSE_BYTES, "BadCollapseId"),
        (apns_id is None or (uuid_of(apns_id) and str(UUID(apns_id)) == apns_id.lower()), "BadMessageId"),
    ):
        if not fits:
            raise ApnsRejection(400, reason)


def _parse_payload(body: bytes) -> dict[str, Any]:
    if len(body) > MAX_PAYLOAD_BYTES:
        raise ApnsRejection(413, "PayloadTooLarge")
    try:
        payload = msgspec.json.decode(body, type=dict[str, Any])
    except (msgspec.DecodeError, UnicodeDecodeError) as error:
        raise ApnsRejection(400, "PayloadEmpty") from error
    if not isinstance(payload.get("aps"), dict):
        raise ApnsRejection(400, "PayloadEmpty")
    return payload


def open_signing_key(path: Path) -> ec.EllipticCurvePublicKey:
    """The public key for the signing key in `path`. If the file is missing, it is created.

    It is the key of the simulated team, in a file like the one from Apple's developer site.

    Raises:
        SettingsError: the file contains something else, and is not changed.
    """
    if not path.exists():
        pem = ec.generate_private_key(ec.SECP256R1()).private_bytes(
            serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
        )
        path.parent.mkdir(parents=True, exist_ok=True)
        with os.fdopen(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as file:
            file.write(pem)
    try:
        key = serialization.load_pem_private_key(path.read_bytes(), password=None)
    except ValueError:
        key = None
    if not isinstance(key, ec.EllipticCurvePrivateKey):
        raise SettingsError(
            f"{path} is not a signing key from the simulator. Name another file in "
            "TIDINGS_SIMULATOR_APNS_KEY_FILE, or move this one away and a new one is made."
        )
    return key.public_key()
