"""DKIM signatures (RFC 6376; Ed25519 as in RFC 8463), with relaxed canonicalization.

This uses `cryptography` instead of dkimpy, which signs only about 150 emails a second in pure Python, and
leaves out `List-Unsubscribe-Post`, although RFC 8058 requires its signature.
"""

import re
from base64 import b64encode
from collections.abc import Callable, Sequence
from functools import lru_cache, partial
from hashlib import sha256
from time import time

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey, Ed25519PublicKey
from cryptography.hazmat.primitives.asymmetric.padding import PKCS1v15
from cryptography.hazmat.primitives.asymmetric.rsa import RSAPrivateKey
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat, load_pem_private_key

from tidings.kit.concurrency.expiring_cache import ExpiringCache
from tidings.kit.formats.chunks import in_chunks
from tidings.kit.settings import SettingsError

SIGNED = (
    "from",
    "to",
    "cc",
    "subject",
    "mime-version",
    "content-type",
    "content-transfer-encoding",
    "reply-to",
    "list-unsubscribe",
    "list-unsubscribe-post",
    "list-id",
    "feedback-id",
)
"""Without `Date` and `Message-ID`: Amazon SES replaces them, even behind a relay of yours. The signature
contains its own time. Source:
https://docs.aws.amazon.com/ses/latest/dg/send-email-authentication-dkim-manual.html"""
MIN_RSA_BITS = 1024
"""RFC 8301, section 3.2: verifiers reject shorter keys. It recommends 2048 bits."""

_NAME = re.compile(r"[A-Za-z0-9]([A-Za-z0-9_-]*[A-Za-z0-9])?(\.[A-Za-z0-9]([A-Za-z0-9_-]*[A-Za-z0-9])?)*")
_LINE_CHARS = 72
CRLF = "\r\n"
_NEXT_LINE = CRLF + " "


class DkimSigner:
    """Signs for `domain` with the private key. Its public key is at `selector._domainkey.domain`.

    `key_pem` is an unencrypted RSA or Ed25519 key, which also decides the algorithm.

    Raises:
        SettingsError: the key, the domain or the selector is not valid.
    """

    def __init__(self, *, domain: str, selector: str, key_pem: bytes) -> None:
        for name, kind in ((domain, "domain"), (selector, "selector")):
            if not _NAME.fullmatch(name):
                raise SettingsError(f"The DKIM {kind} {name!r} is not a name in ASCII, like mail.example.com")
        self._key = _signing_key(key_pem)
        self.is_slow = isinstance(self._key, RSAPrivateKey)
        """Whether a signature takes longer than writing the email."""
        algorithm = "rsa-sha256" if isinstance(self._key, RSAPrivateKey) else "ed25519-sha256"
        self.record_name = f"{selector}._domainkey.{domain}"
        self._opening = f"v=1; a={algorithm}; c=relaxed/relaxed; d={domain};\r\n s={selector}; "

    @property
    def public_key(self) -> bytes:
        """The key for the record's field `p`: DER, or the bare Ed25519 key (RFC 8463, section 4)."""
        key = self._key.public_key()
        if isinstance(key, Ed25519PublicKey):
            return key.public_bytes_raw()
        return key.public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)

    def prepare(self, headers: Sequence[tuple[str, str]], body: Sequence[bytes]) -> Callable[[], bytes]:
        """Do all but the signature. The result signs, and returns the `DKIM-Signature` header with its CRLF.

        The headers in `SIGNED` are signed; each name may occur only once. `From` is signed one more time than
        it occurs, so that no second one can be added. The body is given in pieces of whole lines. Pieces that
        several emails share are only canonicalised once.
        """
        present = {name.lower(): value for name, value in headers}
        signed = tuple(filter(present.__contains__, SIGNED))
        body_hash = b64encode(sha256(_relaxed_body(body)).digest()).decode()
        value = (
            f"{self._opening}t={int(time())};\r\n h={_fold_header_names(signed)};\r\n bh={body_hash};\r\n b="
        )
        to_sign = _relaxed_headers([*[(name, present[name]) for name in signed], ("dkim-signature", value)])
        return partial(self._build_signature_header, value, to_sign)

    def _build_signature_header(self, value: str, to_sign: bytes) -> bytes:
        signature = b64encode(self._compute_signature(to_sign)).decode()
        chunks = [signature[at : at + _LINE_CHARS] for at in range(0, len(signature), _LINE_CHARS)]
        return f"DKIM-Signature: {value}{_NEXT_LINE.join(chunks)}\r\n".encode()

    def _compute_signature(self, data: bytes) -> bytes:
        if isinstance(self._key, Ed25519PrivateKey):
            return self._key.sign(sha256(data).digest())  # RFC 8463, section 3: PureEdDSA over the hash
        return self._key.sign(data, PKCS1v15(), SHA256())


def _relaxed_headers(headers: Sequence[tuple[str, str]]) -> bytes:
    """RFC 6376, section 3.4.2: unfolded, white space shortened, no CRLF after the last one."""
    lines = [name + ":" + value.replace(CRLF, "").strip(" \t") for name, value in headers]
    return _with_single_spaces(CRLF.join(lines).encode())


def _relaxed_body(pieces: Sequence[bytes]) -> bytes:
    """RFC 6376, section 3.4.4: white space shortened, none at the end of lines, no empty lines at the end."""
    relaxed = list(map(_RELAXED.__getitem__, pieces))
    while relaxed:  # stripping the whole body would copy it
        if last := relaxed.pop().rstrip(b"\r\n"):
            return b"".join([*relaxed, last, b"\r\n"])
    return b""


def _relaxed_lines(lines: bytes) -> bytes:
    return _with_single_spaces(lines).replace(b" \r\n", b"\r\n")


def _with_single_spaces(text: bytes) -> bytes:
    text = text.replace(b"\t", b" ")
    while (shorter := text.replace(b"  ", b" ")) != text:
        text = shorter
    return text


_RELAXED = ExpiringCache(_relaxed_lines)


@lru_cache(maxsize=256)
def _fold_header_names(names: tuple[str, ...]) -> str:
    oversigned = ("from", *names)
    lines = [":".join(chunk) for chunk in in_chunks(oversigned, 5)]
    return f":{_NEXT_LINE}".join(lines)


@lru_cache(maxsize=256)
def _signing_key(key_pem: bytes) -> RSAPrivateKey | Ed25519PrivateKey:
    # Cached, because checking an RSA key takes 40 ms, and many domains can share one.
    try:
        key = load_pem_private_key(key_pem, password=None)
    except (ValueError, TypeError) as error:
        raise SettingsError(
            f"The DKIM key is not an unencrypted PEM key ({error}). Create one with: openssl genrsa 2048"
        ) from error
    if isinstance(key, RSAPrivateKey) and key.key_size < MIN_RSA_BITS:
        raise SettingsError(f"The DKIM key has {key.key_size} bits; verifiers take {MIN_RSA_BITS} or more")
    if not isinstance(key, RSAPrivateKey | Ed25519PrivateKey):
        raise SettingsError(f"The DKIM key is a {type(key).__name__}; DKIM knows RSA and Ed25519 only")
    return key
