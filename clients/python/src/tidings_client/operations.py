"""Builds the request for any operation of the API, which `call` names by its method and path."""

import re
from collections.abc import Mapping
from datetime import date
from urllib.parse import quote, urlencode

import msgspec

from tidings_client.calls import Upload
from tidings_client.errors import invalid
from tidings_client.values import as_filters, as_id, as_json

MAX_BYTES_WITH_KEY = 2 * 1024 * 1024
"""The largest body for which every write accepts an `Idempotency-Key`."""

_OPERATION = re.compile(r"(GET|POST|PUT|PATCH|DELETE) (/[!-~]*)", re.IGNORECASE)
_STREAM = re.compile(r"/v1/((notifications/[^/]+/)?events|inbox/stream)")
_BULK_CHANGE = re.compile(r"/v1/(notifications/cancel|dead-letters|users/[^/]+/topics)")
_ADDRESS_FILTERS = ("email", "phone", "address")
_WORKBOOK = "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet"


class OperationRequest(msgspec.Struct, frozen=True):
    """A request with its parameters in `url`. If it `takes_key`, it gets an `Idempotency-Key`."""

    method: str
    url: str
    body: object
    takes_key: bool


def build_request(
    operation: str, path: Mapping[str, object], query: Mapping[str, object], body: object
) -> OperationRequest:
    """The request for an operation such as `GET /v1/users/{user_id}`.

    Raises:
        Refused: `invalid_request`: the operation is malformed or never ends, or a parameter has no value.
    """
    found = _OPERATION.fullmatch(operation)
    if not found:
        raise invalid('Name the operation by its method and path, such as "GET /v1/users/{user_id}"')
    method = found[1].upper()
    url = re.sub(r"\{(\w+)\}", lambda name: _encode_path_parameter(name[1], path), found[2])
    route = url.partition("?")[0].rstrip("/")
    if _STREAM.fullmatch(route):
        raise invalid("`call` cannot read an event stream. Use an HTTP client that streams responses")
    is_bulk_change = method != "GET" and bool(_BULK_CHANGE.match(route))
    if parameters := _encode_query(as_filters(query, cancels=is_bulk_change)):
        url += ("&" if "?" in url else "?") + parameters
    if isinstance(body, bytes | str):
        body = _as_upload(body)
    elif is_bulk_change and isinstance(body, Mapping) and isinstance(body.get("filter"), Mapping):
        body = {**body, "filter": as_filters(body["filter"], cancels=True)}
    return OperationRequest(method, url, body, method != "GET" and _takes_key(route, body))


def _encode_path_parameter(name: str, path: Mapping[str, object]) -> str:
    if name not in path:
        raise invalid(f"`path` needs a value for `{name}`")
    return quote(as_id(path[name]), safe="")


def _encode_query(query: Mapping[str, object]) -> str:
    pairs = []
    for name, given in query.items():
        if name in _ADDRESS_FILTERS and not given:
            raise invalid(f"The filter `{name}` has no value. Give it one, or leave it out")
        values = given if isinstance(given, list | tuple | set | frozenset) else [given]
        pairs += [(name, _format_value(one)) for one in values if one is not None]
    return urlencode(pairs, errors="replace")


def _format_value(value: object) -> str:
    if isinstance(value, bool):
        return "true" if value else "false"
    return value.isoformat() if isinstance(value, date) else str(value)


def _as_upload(file: bytes | str) -> Upload:
    """A file with the format that its first bytes show."""
    content = file.encode(errors="replace") if isinstance(file, str) else file
    if content.startswith(b"PK\x03"):
        return Upload(content, _WORKBOOK)
    return Upload(content, "application/x-ndjson" if re.match(rb"\s*\{", content) else "text/csv")


def _takes_key(route: str, body: object) -> bool:
    # The header would override the `request_id`, which also protects a later call.
    has_own_key = isinstance(body, Mapping) and body.get("request_id") is not None
    match route.removesuffix("/dry-run"):
        case "/v1/notifications" | "/v1/broadcasts":
            return not has_own_key
        case "/v1/notifications/batch":
            return True
        case "/v1/notifications/search" | "/v1/notifications/lookup" | "/v1/sessions/openid":
            return False
    return len(body.content if isinstance(body, Upload) else as_json(body)) <= MAX_BYTES_WITH_KEY
