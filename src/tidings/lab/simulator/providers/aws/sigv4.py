"""Verifies AWS Signature Version 4.

https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_sigv-create-signed-request.html, texts of the
errors: https://docs.aws.amazon.com/IAM/latest/UserGuide/signature-v4-troubleshooting.html
"""

import hashlib
import hmac
import re
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from typing import Any
from urllib.parse import parse_qsl, quote

from litestar import Request

from tidings.kit.ids import now

ACCESS_KEY_ID = "AKIASIMULATOR0000000"
SECRET_ACCESS_KEY = "simulator-secret"  # noqa: S105 - it guards nothing
ALGORITHM = "AWS4-HMAC-SHA256"
CLOCK_SKEW = timedelta(minutes=5)
_STAMP = "%Y%m%dT%H%M%SZ"
_AUTHORIZATION = re.compile(
    rf"{ALGORITHM} Credential=(?P<key>[^/,\s]+)/(?P<date>\d{{8}})/(?P<region>[a-z0-9-]+)/"
    r"(?P<service>[a-z0-9-]+)/aws4_request,\s*SignedHeaders=(?P<headers>[a-z0-9;_-]+),\s*Signature=(?P<signature>[0-9a-f]{64})"
)
_MISMATCH = (
    "The request signature we calculated does not match the signature you provided. Check your AWS Secret "
    "Access Key and signing method. Consult the service documentation for details."
)


class NotSigned(Exception):
    """The request has no valid signature. `error` is AWS's name for the problem."""

    def __init__(self, error: str, words: str) -> None:
        super().__init__(words)
        self.error = error
        self.words = words


async def signed_body(request: Request[Any, Any, Any], *, service: str) -> bytes:
    """The body of a request that was signed for `service`, in any region, with the simulator's key.

    Raises:
        NotSigned: the signature is invalid, with AWS's name and text.
    """
    body = await request.body()
    authorization = _read_first_value(request, "authorization")
    if not authorization:
        raise NotSigned("MissingAuthenticationTokenException", "Missing Authentication Token")
    found = _AUTHORIZATION.fullmatch(authorization)
    if found is None:
        message = (
            "Authorization header requires 'Credential', 'SignedHeaders' and 'Signature' parameters. "
            f"Authorization={authorization.partition(' ')[0]}"
        )
        raise NotSigned("IncompleteSignatureException", message)
    # A session token belongs to temporary credentials, and this key is not temporary.
    if found["key"] != ACCESS_KEY_ID or _read_first_value(request, "x-amz-security-token"):
        message = "The security token included in the request is invalid."
        raise NotSigned("UnrecognizedClientException", message)
    if found["service"] != service:
        message = f"Credential should be scoped to correct service: '{service}'."
        raise NotSigned("InvalidSignatureException", message)
    _check_date(_read_first_value(request, "x-amz-date"), found["date"])
    signed = found["headers"].split(";")
    _check_signed_headers(request, signed)
    scope = f"{found['date']}/{found['region']}/{service}/aws4_request"
    expected = _compute_signature(request, body, signed, scope)
    if not hmac.compare_digest(expected, found["signature"]):
        raise NotSigned("InvalidSignatureException", _MISMATCH)
    return body


def _read_header_values(request: Request[Any, Any, Any], name: str) -> list[str]:
    """The values of a header, in order."""
    found = (value for key, value in request.scope["headers"] if key.lower() == name.encode())
    return [" ".join(value.decode("utf-8", "replace").split()) for value in found]


def _read_first_value(request: Request[Any, Any, Any], name: str) -> str:
    """The first value of a header; empty if there is none."""
    return next(iter(_read_header_values(request, name)), "")


def _check_date(stamp: str, scope_date: str) -> None:
    try:
        moment = datetime.strptime(stamp, _STAMP).replace(tzinfo=UTC)
    except ValueError as error:
        message = "Authorization header requires existence of either a 'X-Amz-Date' or a 'Date' header."
        raise NotSigned("IncompleteSignatureException", message) from error
    if stamp[:8] != scope_date:
        message = f"Date in Credential scope does not match YYYYMMDD from ISO-8601 version of date from HTTP: '{scope_date}' != '{stamp[:8]}', from '{stamp}'."  # noqa: E501 - Amazon's sentence
        raise NotSigned("InvalidSignatureException", message)
    present = now()
    earliest = present - CLOCK_SKEW
    latest = present + CLOCK_SKEW
    if moment < earliest:
        message = f"Signature expired: {stamp} is now earlier than {earliest:{_STAMP}} ({present:{_STAMP}} - 5 min.)"  # noqa: E501 - Amazon's sentence
        raise NotSigned("InvalidSignatureException", message)
    if moment > latest:
        message = f"Signature not yet current: {stamp} is still later than {latest:{_STAMP}} ({present:{_STAMP}} + 5 min.)"  # noqa: E501 - Amazon's sentence
        raise NotSigned("InvalidSignatureException", message)


def _check_signed_headers(request: Request[Any, Any, Any], signed: Sequence[str]) -> None:
    required = {"host", *(name for name in request.headers if name.startswith("x-amz-"))}
    missing = sorted(required - set(signed))
    if missing or list(signed) != sorted(signed):
        named = missing[0] if missing else ";".join(sorted(signed))
        message = f"'{named}' must be a 'SignedHeader' in the AWS Authorization."
        raise NotSigned("InvalidSignatureException", message)


def _compute_signature(
    request: Request[Any, Any, Any], body: bytes, signed: Sequence[str], scope: str
) -> str:
    pairs = parse_qsl(request.scope["query_string"].decode("latin-1"), keep_blank_values=True)
    encoded = sorted((quote(name, safe="-_.~"), quote(value, safe="-_.~")) for name, value in pairs)
    canonical = "\n".join(
        [
            request.method,
            # Every service except S3 encodes the segments of the path a second time.
            quote(request.scope["raw_path"].decode("latin-1"), safe="/-_.~"),
            "&".join(f"{name}={value}" for name, value in encoded),
            *(f"{name}:{','.join(_read_header_values(request, name))}" for name in signed),
            "",
            ";".join(signed),
            hashlib.sha256(body).hexdigest(),
        ]
    )
    digest = hashlib.sha256(canonical.encode()).hexdigest()
    to_sign = "\n".join([ALGORITHM, _read_first_value(request, "x-amz-date"), scope, digest])
    key = f"AWS4{SECRET_ACCESS_KEY}".encode()
    for part in scope.split("/"):
        key = hmac.digest(key, part.encode(), "sha256")
    return hmac.digest(key, to_sign.encode(), "sha256").hex()
