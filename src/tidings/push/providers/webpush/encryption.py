"""Message encryption for Web Push (RFC 8291): one aes128gcm record (RFC 8188) per message.

The standard requires a new key pair for each message, so its two operations on the curve are the minimum
cost. The key derivation uses `hmac` directly, which costs a tenth of a general HKDF object.
"""

import hmac
import os
from dataclasses import dataclass

from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from tidings.push.providers.webpush.keys import from_base64url, public_point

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
_LAST_RECORD = b"\x02"
_SIZES = RECORD_SIZE.to_bytes(4, "big") + bytes((POINT_BYTES,))


@dataclass(frozen=True, slots=True)
class WebPushReceiver:
    """A subscription's public key, also as 65 bytes, and its authentication secret."""

    public_key: ec.EllipticCurvePublicKey
    point: bytes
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
    return WebPushReceiver(ec.EllipticCurvePublicKey.from_encoded_point(_CURVE, point), point, secret)


def encrypt(plaintext: bytes, receiver: WebPushReceiver) -> bytes:
    """The body of a push request: a header with our public key, and one record.

    Raises:
        ValueError: the plaintext has more than 3,993 bytes.
    """
    return encrypt_with(plaintext, receiver, ec.generate_private_key(_CURVE), os.urandom(SALT_BYTES))


def encrypt_with(
    plaintext: bytes, receiver: WebPushReceiver, ephemeral: ec.EllipticCurvePrivateKey, salt: bytes
) -> bytes:
    """Like `encrypt`, with a given key and salt, for the example in the standard. Never use either twice.

    Raises:
        ValueError: as for `encrypt`.
    """
    if len(plaintext) > MAX_PLAINTEXT_BYTES:
        raise ValueError(f"{len(plaintext)} bytes do not fit into one record of {RECORD_SIZE}")
    ours = public_point(ephemeral.public_key())
    shared = ephemeral.exchange(ec.ECDH(), receiver.public_key)
    agreed = _expand_hkdf_key(
        _extract_hkdf_key(receiver.secret, shared), b"WebPush: info\0" + receiver.point + ours
    )
    key = _extract_hkdf_key(salt, agreed)
    content_key = _expand_hkdf_key(key, b"Content-Encoding: aes128gcm\0")[:16]
    nonce = _expand_hkdf_key(key, b"Content-Encoding: nonce\0")[:12]
    record = AESGCM(content_key).encrypt(nonce, plaintext + _LAST_RECORD, None)
    return b"".join((salt, _SIZES, ours, record))


def _extract_hkdf_key(salt: bytes, secret: bytes) -> bytes:
    """The first half of HKDF-SHA-256 (RFC 5869, 2.2)."""
    return hmac.digest(salt, secret, "sha256")


def _expand_hkdf_key(key: bytes, info: bytes) -> bytes:
    """The second half of HKDF (RFC 5869, 2.3). Its first round returns 32 bytes, which is enough here."""
    return hmac.digest(key, info + b"\x01", "sha256")
