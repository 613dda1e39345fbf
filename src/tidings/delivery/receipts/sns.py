"""Messages from Amazon SNS, and their signatures.

Source: https://docs.aws.amazon.com/sns/latest/dg/sns-verify-signature-of-message.html
"""

import re
from base64 import b64decode
from collections.abc import Iterable
from datetime import datetime
from http import HTTPStatus
from typing import Annotated, Literal
from urllib.parse import urlsplit

import msgspec
from cachetools import TTLCache
from cryptography import x509
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric.padding import PKCS1v15
from cryptography.hazmat.primitives.asymmetric.rsa import RSAPublicKey
from cryptography.hazmat.primitives.hashes import SHA1, SHA256
from msgspec import Meta

from tidings.delivery.providers_file import ProviderConfig
from tidings.delivery.receipts.webhook import OLDEST, Forged, decode_json
from tidings.kit.errors import Unavailable
from tidings.kit.ids import now
from tidings.kit.security.outbound import ForbiddenAddress, Outbound, TooLarge, Unreachable

CERTIFICATES_KEPT = 10
CERTIFICATE_SECONDS = 24 * 3600
ANSWER_BYTES = 64 * 1024
RESPONSE_TIMEOUT = 5.0
_AMAZON = re.compile(r"sns\.[a-z0-9-]{3,30}\.amazonaws\.com(\.cn)?")
_HASHES = {"1": SHA1, "2": SHA256}
_SIGNED = ("Message", "MessageId", "Timestamp", "TopicArn", "Type")


class SnsMessage(msgspec.Struct, frozen=True, rename="pascal"):
    """A message that SNS posts to an HTTP subscription."""

    type: Literal["Notification", "SubscriptionConfirmation", "UnsubscribeConfirmation"]
    message_id: str
    topic_arn: str
    message: str
    timestamp: str
    signature_version: str
    signature: str
    signing_cert_url: str = msgspec.field(name="SigningCertURL")
    subject: str | None = None
    subscribe_url: str | None = msgspec.field(name="SubscribeURL", default=None)
    token: str | None = None

    def signed_text(self) -> bytes:
        """The names and values that the signature covers, each on its own line."""
        values = msgspec.to_builtins(self)
        own = ("Subject",) if self.type == "Notification" else ("SubscribeURL", "Token")
        lines = [f"{name}\n{values[name]}\n" for name in sorted((*_SIGNED, *own)) if values[name] is not None]
        return "".join(lines).encode()


class SnsVerifier:
    """Accepts the messages of one topic. Certificates are only fetched from Amazon's own hosts, and cached.

    `url_prefix` names a simulator for those hosts.
    """

    def __init__(self, topic_arn: str, outbound: Outbound, url_prefix: str | None = None) -> None:
        self._topic_arn = topic_arn
        self._outbound = outbound
        self._url_prefix = url_prefix
        self._keys: TTLCache[str, RSAPublicKey] = TTLCache(CERTIFICATES_KEPT, CERTIFICATE_SECONDS)

    async def read(self, body: bytes) -> SnsMessage:
        """The verified message. If Amazon asks, this confirms that the endpoint wants the topic's messages.

        Raises:
            Malformed: the body is not a message of SNS.
            Forged: the message is of another topic or too old, or it or an address in it is not Amazon's.
            Unavailable: the certificate cannot be fetched now, or the confirmation gets no response.
        """
        message = decode_json(body, SnsMessage)
        if message.topic_arn != self._topic_arn:
            raise Forged("The message is of another SNS topic than the provider's `topic_arn`")
        algorithm = _HASHES.get(message.signature_version)
        if algorithm is None:
            raise Forged(f"Of signature versions there are 1 and 2, not {message.signature_version[:10]!r}")
        key = await self._fetch_public_key(message.signing_cert_url)
        try:
            # Version 1 uses SHA-1. It is the default of SNS, and forging a message would need a second
            # preimage.
            key.verify(b64decode(message.signature), message.signed_text(), PKCS1v15(), algorithm())
        except (ValueError, InvalidSignature) as error:
            raise Forged("The signature is not that of Amazon SNS for this message") from error
        _check_age(message.timestamp)
        if message.type == "SubscriptionConfirmation":
            await self._fetch_from_amazon(message.subscribe_url or "")
        return message

    async def _fetch_public_key(self, url: str) -> RSAPublicKey:
        known = self._keys.get(url)
        if known is not None:
            return known
        try:
            certificate = x509.load_pem_x509_certificate(await self._fetch_from_amazon(url))
        except ValueError as error:
            raise Forged("There is no certificate at SigningCertURL") from error
        key = certificate.public_key()
        current = certificate.not_valid_before_utc <= now() <= certificate.not_valid_after_utc
        if not current or not isinstance(key, RSAPublicKey):
            raise Forged("The certificate at SigningCertURL is not valid now, or holds no RSA key")
        self._keys[url] = key
        return key

    async def _fetch_from_amazon(self, url: str) -> bytes:
        if not self._is_amazon_url(url):
            raise Forged("The message names an address that is not Amazon SNS's")
        try:
            response = await self._outbound.request(
                "GET", url, limit_bytes=ANSWER_BYTES, seconds=RESPONSE_TIMEOUT
            )
        except (ForbiddenAddress, TooLarge, Unreachable) as error:
            raise _build_unavailable_error(str(error)) from error
        if response.status >= HTTPStatus.MULTIPLE_CHOICES:
            raise _build_unavailable_error(f"{response.status} at {url[:200]}")
        return response.body

    def _is_amazon_url(self, url: str) -> bool:
        if self._url_prefix is not None:
            return url.startswith(f"{self._url_prefix.rstrip('/')}/")
        try:
            parts = urlsplit(url)
        except ValueError:
            return False
        return parts.scheme == "https" and _AMAZON.fullmatch(parts.netloc) is not None


def simulated_hosts(configs: Iterable[ProviderConfig]) -> frozenset[str]:
    """The hosts of simulators that replace Amazon SNS (`certificate_url_prefix`)."""
    prefixes = [getattr(config, "certificate_url_prefix", None) for config in configs]
    return frozenset(urlsplit(prefix).netloc for prefix in prefixes if prefix)


def _build_unavailable_error(why: str) -> Unavailable:
    """The error to raise if Amazon SNS is not responding."""
    return Unavailable(f"Amazon SNS is not responding: {why}", code="sns_unavailable", retry_after=10)


def _check_age(timestamp: str) -> None:
    try:
        age = now() - msgspec.convert(timestamp, Annotated[datetime, Meta(tz=True)])
    except msgspec.ValidationError as error:
        raise Forged("The message's Timestamp is not a valid time") from error
    if age > OLDEST:
        raise Forged(f"The message is {age} old; this service takes none older than {OLDEST}")
