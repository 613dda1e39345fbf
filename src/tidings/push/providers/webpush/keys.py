"""VAPID (RFC 8292) identifies the sender to push services: keys, and a signed header that is reused."""

from dataclasses import dataclass
from datetime import timedelta
from urllib.parse import urlsplit

import jwt
from cachetools import TTLCache
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.asymmetric.ec import EllipticCurvePrivateKey
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat, load_pem_private_key
from yarl import URL

from tidings.kit.formats.base64url import decode_base64url
from tidings.kit.ids import now
from tidings.kit.security.signed_links import as_text

SCALAR_BYTES = 32

LIFETIME = timedelta(hours=12)
"""The standard allows 24 hours. With half of that, clocks may be wrong by hours."""
RENEW_AHEAD = timedelta(hours=1)
MAX_AUDIENCES = 1_000


@dataclass(frozen=True, slots=True)
class VapidKeys:
    """A key pair in base64url. Browsers get the public key as `applicationServerKey`."""

    public: str
    private: str

    def __repr__(self) -> str:
        """The private key must not appear in logs."""
        return f"VapidKeys({self.public})"


def make_vapid_keys() -> VapidKeys:
    """Generate a key pair. If you lose the private key, you lose every subscription that was made with it."""
    key = ec.generate_private_key(ec.SECP256R1())
    scalar = key.private_numbers().private_value.to_bytes(SCALAR_BYTES, "big")
    return VapidKeys(public=as_text(public_point(key.public_key())), private=as_text(scalar))


def read_private_key(text: str) -> ec.EllipticCurvePrivateKey:
    """Read a private key in base64url, the format of `make_vapid_keys` and most Web Push tools, or in PEM.

    Raises:
        ValueError: the text has neither format, or the curve is not P-256.
    """
    if text.lstrip().startswith("-----BEGIN"):
        key = load_pem_private_key(text.encode(), password=None)
        if not isinstance(key, ec.EllipticCurvePrivateKey) or not isinstance(key.curve, ec.SECP256R1):
            raise ValueError("the key is not on the curve P-256")
        return key
    scalar = from_base64url(text.strip())
    if len(scalar) != SCALAR_BYTES:
        raise ValueError(f"it is neither PEM nor {SCALAR_BYTES} bytes in base64url")
    return ec.derive_private_key(int.from_bytes(scalar, "big"), ec.SECP256R1())


def public_point(key: ec.EllipticCurvePublicKey) -> bytes:
    """A public key in the format of Web Push: 65 bytes, uncompressed."""
    return key.public_bytes(Encoding.X962, PublicFormat.UncompressedPoint)


def from_base64url(text: str) -> bytes:
    """Decode base64url, with or without padding.

    Raises:
        ValueError: the text has another format.
    """
    bare = text.rstrip("=")
    return decode_base64url(bare, validate=True)


class Vapid:
    """Signs a header for each push service once in eleven hours.

    The header can be used any number of times.
    """

    def __init__(self, key: EllipticCurvePrivateKey, subject: str) -> None:
        self.public_key = as_text(public_point(key.public_key()))
        self._key = key
        self._subject = subject
        # Endpoints come from users, who could invent any number of origins. So the memory for them is
        # limited.
        seconds = (LIFETIME - RENEW_AHEAD).total_seconds()
        self._headers: TTLCache[str, str] = TTLCache(MAX_AUDIENCES, seconds)

    def header(self, endpoint: str) -> str:
        """The value of `Authorization` for a request to this endpoint.

        Raises:
            ValueError: the endpoint is not a URL with a host.
        """
        parts = urlsplit(endpoint)
        base_url = f"{parts.scheme}://{parts.netloc}"
        known = self._headers.get(base_url)
        if known is None:
            known = self._headers[base_url] = self._sign_header(str(URL(base_url).origin()))
        return known

    def _sign_header(self, audience: str) -> str:
        claims = {"aud": audience, "exp": now() + LIFETIME, "sub": self._subject}
        return f"vapid t={jwt.encode(claims, self._key, algorithm='ES256')}, k={self.public_key}"
