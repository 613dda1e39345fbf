"""Message encryption for Web Push (RFC 8291): one aes128gcm record (RFC 8188) per message."""

import os
from dataclasses import dataclass

import http_ece  # type: ignore[import-untyped] # it has no annotations
from cryptography.hazmat.primitives.asymmetric import ec

from tidings.push.providers.webpush.keys import from_base64url

RECORD_SIZE = 4096
"""The size that every push service must accept (RFC 8030, 7.2), including header and tag."""
SALT_BYTES = 16
SECRET_BYTES = 16
POINT_BYTES = 65
HEADER_BYTES = SALT_BYTES + 4 + 1 + POINT_BYTES
TAG_BYTES = 16
MAX_PLAINTEXT_BYTES = RECORD_SIZE - HEADER_BYTES - TAG_BYTES - 1
"""3,993 bytes: the rest of a body of 4,096 bytes after header, tag and the delimiter."""
BRIDGED_BYTES = 2912
"""A size that Mozilla's push service certainly accepts for Firefox on Android. It forwards the message to
Google in base64, together with other fields, in 4,096 bytes (autoendpoint/src/routers/fcm in
https://github.com/mozilla-services/autopush-rs)."""
MAX_BRIDGED_PLAINTEXT_BYTES = MAX_PLAINTEXT_BYTES - (RECORD_SIZE - BRIDGED_BYTES)

_CURVE = ec.SECP256R1()


@dataclass(frozen=True, slots=True)
class WebPushReceiver:
    """A subscription's public key and its authentication secret."""

    public_key: ec.EllipticCurvePublicKey
    secret: bytes


def read_receiver(p256dh: str, auth: str) -> WebPushReceiver:
    """Read a subscription's keys in the format of browsers.

    Raises:
        ValueError: the keys are not valid.
    """
    secret = from_base64url(auth)
    if len(secret) != SECRET_BYTES:
        raise ValueError(f"its authentication secret has {len(secret)} bytes in place of {SECRET_BYTES}")
    point = from_base64url(p256dh)
    return WebPushReceiver(ec.EllipticCurvePublicKey.from_encoded_point(_CURVE, point), secret)


def encrypt(plaintext: bytes, receiver: WebPushReceiver) -> bytes:
    """The body of a push request: a header with a new public key, as the standard requires, and one record.

    Raises:
        ValueError: the plaintext has more than 3,993 bytes.
    """
    return encrypt_with(plaintext, receiver, ec.generate_private_key(_CURVE), os.urandom(SALT_BYTES))


def encrypt_with(
    plaintext: bytes, receiver: WebPushReceiver, ephemeral: ec.EllipticCurvePrivateKey, salt: bytes
) -> bytes:
    """Like `encrypt`, with a given key and salt, for the example in the standard. Never use either twice."""
    if len(plaintext) > MAX_PLAINTEXT_BYTES:
        raise ValueError(f"{len(plaintext)} bytes do not fit into one record of {RECORD_SIZE}")
    body: bytes = http_ece.encrypt(
        plaintext,
        salt,
        private_key=ephemeral,
        dh=receiver.public_key,
        auth_secret=receiver.secret,
        rs=RECORD_SIZE,
    )
    return body
