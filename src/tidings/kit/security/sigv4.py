"""AWS Signature Version 4.

Source: https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_sigv-create-signed-request.html
This does not use botocore, whose own retries would send emails twice.
"""

import hashlib
import hmac
from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime
from functools import lru_cache, reduce
from urllib.parse import quote

from yarl import URL

_ALGORITHM = "AWS4-HMAC-SHA256"


@dataclass(frozen=True, slots=True)
class AwsKey:
    """An access key. Temporary ones have a session token."""

    access_key_id: str
    secret_access_key: str = field(repr=False)
    session_token: str | None = field(default=None, repr=False)


@dataclass(frozen=True, slots=True)
class SigningScope:
    """The region and service that a signature is valid for."""

    region: str
    service: str


def sign(
    method: str,
    url: URL,
    headers: Mapping[str, str],
    body: bytes,
    *,
    key: AwsKey,
    scope: SigningScope,
    at: datetime,
) -> dict[str, str]:
    """All headers to send: the given ones, Host, X-Amz-Date, and Authorization with a signature over all."""
    time = f"{at.astimezone(UTC):%Y%m%dT%H%M%SZ}"
    complete = {**headers, "Host": url.host_port_subcomponent or "", "X-Amz-Date": time}
    if key.session_token is not None:
        complete["X-Amz-Security-Token"] = key.session_token
    canonical = sorted((name.lower(), " ".join(value.split())) for name, value in complete.items())
    names = ";".join(name for name, _ in canonical)
    request = "\n".join(
        (
            method,
            quote(url.raw_path or "/", safe="/~"),
            _canonical_query(url),
            *(f"{name}:{value}" for name, value in canonical),
            "",
            names,
            hashlib.sha256(body).hexdigest(),
        )
    )
    credential = f"{time[:8]}/{scope.region}/{scope.service}/aws4_request"
    hashed = hashlib.sha256(request.encode()).hexdigest()
    to_sign = f"{_ALGORITHM}\n{time}\n{credential}\n{hashed}"
    signature = _compute_hmac(_signing_key(key.secret_access_key, credential), to_sign).hex()
    named = f"Credential={key.access_key_id}/{credential}, SignedHeaders={names}, Signature={signature}"
    return {**complete, "Authorization": f"{_ALGORITHM} {named}"}


def _canonical_query(url: URL) -> str:
    return "&".join(
        sorted(f"{quote(name, safe='~')}={quote(value, safe='~')}" for name, value in url.query.items())
    )


@lru_cache(maxsize=8)
def _signing_key(secret: str, credential: str) -> bytes:
    """The key for one day, region and service."""
    return reduce(_compute_hmac, credential.split("/"), f"AWS4{secret}".encode())


def _compute_hmac(key: bytes, text: str) -> bytes:
    return hmac.digest(key, text.encode(), "sha256")
