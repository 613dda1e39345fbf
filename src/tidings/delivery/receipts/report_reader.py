"""Reads delivery reports whose format the providers file describes, for SMS gateways and SMTP relays."""

import hmac
import re
from base64 import b64decode, b64encode
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from datetime import UTC, datetime
from typing import Annotated, Any, Final
from urllib.parse import parse_qsl

import msgspec
from msgspec import Meta

from tidings.delivery.receipts.fields import FieldIs, Value, as_text, listed
from tidings.delivery.receipts.webhook import Forged, WebhookRequest, time_from_unix
from tidings.kit.errors import Malformed
from tidings.kit.formats.surrogates import replace_lone_surrogates

TOKEN: Final = "token"  # noqa: S105 - the name of a query parameter

Report = Mapping[str, Any]

_CREDENTIAL_NAMES = {"basic": "password of Basic authentication", "bearer": "bearer token"}
_SIGNED_PART: Final = re.compile(rb"\{\{([^{}]+)\}\}")
_MAX_UNIX_SECONDS: Final = 10**11
"""Larger times are in milliseconds. As seconds, they would be after the year 5000."""


class StatusWith(FieldIs, frozen=True, kw_only=True):
    """A status that only has its meaning if a second field has a certain value."""

    status: Value | list[Value]
    """The status, or a list."""


Statuses = Value | StatusWith | list[Value | StatusWith]


class ReportsConfig(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The fields of a table `reports` that authenticate a request."""

    secret: Annotated[str, Meta(min_length=16, max_length=1_000)]
    """A random text of at least 16 characters. A request must contain it: after `?token=`, as a bearer token,
    or as the password of Basic authentication.
    """
    signature_header: str | None = None
    """The header with the HMAC-SHA256 of `signed`, in hexadecimal or base64. Its key is the `secret`, which
    the request then does not contain.
    """
    signed: Annotated[str, Meta(pattern=r"\{\{body\}\}")] = "{{body}}"
    """The signed text. Other placeholders are headers, as in `{{body}}.{{X-Nonce}}`."""


def authenticate_request(request: WebhookRequest, config: ReportsConfig) -> None:
    """Check that the sender of a request knows the secret.

    Raises:
        Forged: the message says what the request needs.
    """
    secret = config.secret.encode()
    if config.signature_header is not None:
        shown = request.headers.get(config.signature_header.lower(), "")
        if not _is_signature(shown, hmac.digest(secret, _signed_bytes(config.signed, request), "sha256")):
            raise Forged("The signature does not match the body. Compare the `secret` with the provider's")
    elif not any(hmac.compare_digest(one, secret) for one in _find_credentials(request)):
        scheme = request.headers.get("authorization", "").partition(" ")[0].lower()
        if credential := _CREDENTIAL_NAMES.get(scheme):
            raise Forged(f"The {credential} is not the `secret` of `reports`")
        raise Forged(
            "The URL has no valid token: it must end in `?token=` and the `secret` of `reports`. The secret "
            "can also be a bearer token, or the password of Basic authentication"
        )


def read_reports(
    request: WebhookRequest,
    batch_paths: Sequence[str],
    *,
    may_be_empty: str | None = None,
    splits_objects: bool = False,
) -> list[Report]:
    """The reports in a form or in JSON, each with the fields of the query.

    A batch is an array, or is at the `*` of one of the `batch_paths`. Empty fields of the query are left out,
    except the one that `may_be_empty`. With `splits_objects`, the values of an object can be a batch too.

    Raises:
        Malformed: the body is not a form, a JSON object, or an array of objects.
    """
    query = {
        name: value for name, value in parse_form(request.query).items() if value or name == may_be_empty
    }
    reports: list[Report] = []
    for body in _parse_body(request.body):
        batches = (_split_batch(body, path.split("."), splits_objects=splits_objects) for path in batch_paths)
        reports += [{**query, **one} for one in max(batches, key=len)]
    return reports


def matches_status(report: Report, status: str, statuses: Statuses) -> bool:
    """Whether the report's `status` is one of `statuses`, in which a `*` at the end stands for any text."""
    if isinstance(statuses, list):
        return any(matches_status(report, status, one) for one in statuses)
    if isinstance(statuses, StatusWith):
        return matches_status(report, status, [*listed(statuses.status)]) and statuses.applies_to(report)
    text = as_text(statuses) or ""
    return status.startswith(text[:-1]) if text.endswith("*") else status == text


def parse_time(text: str | None, arrived: datetime, *, may_be_milliseconds: bool = False) -> datetime:
    """Read ISO 8601 (UTC without an offset), or a Unix time; at most `arrived`."""
    try:
        number = float(text or "")
        seconds = number / 1000 if may_be_milliseconds and number > _MAX_UNIX_SECONDS else number
    except ValueError:
        try:
            at = datetime.fromisoformat(text or "")
        except ValueError:
            return arrived
        seconds = at.replace(tzinfo=at.tzinfo or UTC).timestamp()
    return min(time_from_unix(seconds), arrived) if seconds > 0 else arrived


def parse_form(text: str) -> dict[str, str]:
    """The fields of a query or form, whose bytes are given as Latin-1. Valid UTF-8 is read as UTF-8."""

    def read(value: str) -> str:
        with suppress(UnicodeError):
            return value.encode("latin-1").decode()
        return value

    fields = parse_qsl(text, keep_blank_values=True, encoding="latin-1")
    return {read(name): read(value) for name, value in fields}


def _find_credentials(request: WebhookRequest) -> list[bytes]:
    """The values in a request that may be the secret."""
    found = [parse_form(request.query).get(TOKEN, "").encode()]
    scheme, _, credentials = request.headers.get("authorization", "").partition(" ")
    if scheme.lower() == "bearer":
        found.append(credentials.strip().encode())
    if scheme.lower() == "basic":
        with suppress(ValueError):
            found.append(b64decode(credentials).partition(b":")[2])
    return found


def _signed_bytes(template: str, request: WebhookRequest) -> bytes:
    """The bytes that the provider signs. Each placeholder is `body` or the name of a header."""

    def part(found: re.Match[bytes]) -> bytes:
        name = found[1].decode().strip().lower()
        return request.body if name == "body" else request.headers.get(name, "").encode()

    return _SIGNED_PART.sub(part, template.encode())


def _is_signature(shown: str, expected: bytes) -> bool:
    """Whether a header contains the signature, in hexadecimal or base64, perhaps after `sha256=`."""
    text = shown.strip().removeprefix("sha256=").encode()
    is_hexadecimal = hmac.compare_digest(text.lower(), expected.hex().encode())
    return is_hexadecimal or hmac.compare_digest(text, b64encode(expected))


def _parse_body(body: bytes) -> Iterator[Report]:
    if not body.lstrip().startswith((b"{", b"[")):
        yield parse_form(body.decode("latin-1"))
        return
    try:
        found = msgspec.json.decode(replace_lone_surrogates(body))
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise Malformed(f"The report cannot be read: {error}", code="malformed_webhook") from error
    for report in listed(found):
        if not isinstance(report, dict):
            raise Malformed("The report is not a JSON object", code="malformed_webhook")
        yield report


def _split_batch(value: Any, path: Sequence[str], *, splits_objects: bool) -> list[Any]:  # noqa: ANN401 - any JSON
    """One copy of the value for each element of the first batch on the path, with only that element."""
    if not path or not value:
        return [value]
    if isinstance(value, list) and path[0] in {"*", "0"}:
        return [[one] for one in value]
    if isinstance(value, dict) and path[0] in value:
        inner = _split_batch(value[path[0]], path[1:], splits_objects=splits_objects)
        return [{**value, path[0]: one} for one in inner]
    if isinstance(value, dict) and path[0] == "*" and splits_objects:
        return [{name: one, "*": one} for name, one in value.items()]  # other paths may use either key
    return [value]
