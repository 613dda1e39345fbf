"""A push service for browsers. It checks messages against the standards, and decrypts them like a browser.

The standards are RFC 8030, 8188, 8291 and 8292; the error bodies are those of Mozilla's service
(https://mozilla-services.github.io/autopush-rs/errors.html). A real push service cannot read its messages.
Here, service and browser are one, and an independent library decrypts.
"""

import re
import secrets
from collections.abc import Mapping
from datetime import timedelta
from http import HTTPStatus
from typing import Annotated, Any
from urllib.parse import urlsplit

import http_ece  # type: ignore[import-untyped] # it has no annotations
import jwt
import msgspec
from cryptography.hazmat.primitives.asymmetric import ec
from litestar import Request, Response, post
from litestar.di import NamedDependency
from litestar.params import FromPath
from msgspec import Meta

from tidings.kit.formats.base64url import decode_base64url
from tidings.kit.ids import now
from tidings.lab.simulator.faults import ApiFault
from tidings.lab.simulator.providers.http import (
    ApiError,
    ApiResponder,
    Reply,
    json_reply,
    phrase,
    provider_api,
    respond,
    wait_header,
)
from tidings.lab.simulator.providers.webpush.subscriptions import Browser, Browsers
from tidings.lab.simulator.pushes import ArrivedPush, Pushes

MAX_BODY_BYTES = 4096
URGENCIES = frozenset({"very-low", "low", "normal", "high"})
_TOPIC = re.compile(r"[A-Za-z0-9_-]{1,32}")

_BAD_SUBSCRIPTION, _GONE, _TOO_LARGE, _UNIDENTIFIED, _BAD_ENCRYPTION = 102, 106, 104, 109, 110
_NO_TTL, _BAD_TTL, _BAD_TOPIC, _BACK_OFF, _UNKNOWN = 111, 112, 113, 201, 999
MAX_LIFETIME = timedelta(hours=24)
CLOCK_SKEW = timedelta(minutes=1)

_PARAMETER = re.compile(r"\s*([a-z]+)=([A-Za-z0-9_.=-]+)\s*")
_SUBJECT = re.compile(r"mailto:[^@]+@.+|https://.+")


class WebPushFault(ApiFault, frozen=True, kw_only=True, tag_field="provider", tag="webpush"):
    """A fault of the Web Push service. `match` is compared with the endpoint.

    `offline`: messages wait for the browser. Those that Google would not keep are marked as `discarded`.
    """

    offline: Annotated[bool, Meta(description="keep only the newest message of up to four topics")] = False

    @property
    def has_other_effects(self) -> bool:
        """Whether there is an effect other than those of every server."""
        return super().has_other_effects or self.offline


@post("/{name:str}", status_code=201, summary="Push a message to a browser")
async def push(
    *,
    request: Request[Any, Any, Any],
    name: FromPath[str],
    responder: NamedDependency[ApiResponder],
    subscriptions: NamedDependency[Browsers],
    pushes: Pushes,
) -> Response[bytes]:
    """RFC 8030, section 5."""
    endpoint = str(request.url)
    origin = "{0.scheme}://{0.netloc}".format(urlsplit(endpoint))
    headers = request.headers
    if name not in subscriptions:
        raise _build_error(HTTPStatus.NOT_FOUND, _BAD_SUBSCRIPTION, "Request did not validate invalid token")
    browser = subscriptions.get(name)
    if browser is None:
        raise _build_error(HTTPStatus.GONE, _GONE, "No such subscription")
    key = _check_vapid(headers.get("authorization", ""), origin)
    if browser.application_server_key not in {None, key}:
        raise _build_error(HTTPStatus.FORBIDDEN, _UNIDENTIFIED, "VAPID public key mismatch")
    ttl = _check_headers(headers)
    body = await request.body()
    if len(body) > MAX_BODY_BYTES:
        raise _build_error(HTTPStatus.REQUEST_ENTITY_TOO_LARGE, _TOO_LARGE, "Data payload too large")
    fault = responder.faults.strike(WebPushFault, [endpoint])

    def take() -> Reply:
        shown = _decrypt_payload(body, browser)
        message_id = secrets.token_urlsafe(16)
        message = {
            "notification": shown,
            "ttl": ttl,
            "urgency": headers.get("urgency", "normal"),
            "topic": headers.get("topic"),
            "encrypted_bytes": len(body),
        }
        if fault and fault.offline:
            browser.keep_waiting(message)
        else:
            browser.waiting.clear()
        pushes.add(
            ArrivedPush(provider="webpush", project=origin, token=endpoint, name=message_id, message=message)
        )
        return Reply(201, b"", {"Location": f"{origin}/webpush/m/{message_id}", "TTL": str(ttl)})

    return await respond(request, fault, refuse=_fault_error, take=take)


def _check_headers(headers: Mapping[str, str]) -> int:
    ttl = headers.get("ttl")
    if ttl is None:
        raise _build_error(HTTPStatus.BAD_REQUEST, _NO_TTL, "Missing TTL value")
    if not (ttl.isascii() and ttl.isdigit()):
        raise _build_error(HTTPStatus.BAD_REQUEST, _BAD_TTL, "Invalid TTL value")
    if headers.get("content-encoding") != "aes128gcm":
        raise _build_error(HTTPStatus.BAD_REQUEST, _BAD_ENCRYPTION, "Unknown Content-Encoding")
    topic = headers.get("topic")
    if topic is not None and not _TOPIC.fullmatch(topic):
        message = "Topic must be no greater than 32 characters of the URL and filename safe Base64 alphabet"
        raise _build_error(HTTPStatus.BAD_REQUEST, _BAD_TOPIC, message)
    if headers.get("urgency", "normal") not in URGENCIES:
        raise _build_error(HTTPStatus.BAD_REQUEST, _UNKNOWN, "Invalid Urgency")
    return int(ttl)


def _decrypt_payload(body: bytes, browser: Browser) -> Any:  # noqa: ANN401 - whatever JSON the sender chose
    """The data for the page. Browsers ignore a message that cannot be decrypted, but here it is an error."""
    try:
        plaintext = http_ece.decrypt(body, private_key=browser.private_key, auth_secret=browser.secret)
    except Exception as error:  # noqa: BLE001 - the library raises much, and all of it means the same
        return {"undecryptable": f"{type(error).__name__}: {error}"}
    try:
        return msgspec.json.decode(plaintext)
    except msgspec.DecodeError, UnicodeDecodeError:
        return {"text": plaintext.decode(errors="replace")}


def _build_error(status: int, errno: int, message: str, headers: Mapping[str, str] | None = None) -> ApiError:
    body = {
        "code": int(status),
        "errno": errno,
        "error": phrase(status),
        "message": message,
        "more_info": "http://autopush.readthedocs.io/en/latest/http.html#error-codes",
    }
    return ApiError(json_reply(int(status), body, headers))


def _fault_error(fault: WebPushFault, status: int) -> ApiError:
    numbers = {401: _UNIDENTIFIED, 403: _UNIDENTIFIED, 404: _BAD_SUBSCRIPTION, 410: _GONE, 413: _TOO_LARGE}
    errno = numbers.get(status, _BACK_OFF if status in {429, 503} else _UNKNOWN)
    return _build_error(status, errno, phrase(status), wait_header(fault.retry_after))


def _build_vapid_error(message: str) -> ApiError:
    return _build_error(HTTPStatus.UNAUTHORIZED, _UNIDENTIFIED, message)


def _check_vapid(authorization: str, origin: str) -> str:
    """The sender's public key in base64url, if the `Authorization` header is valid.

    Raises:
        ApiError: the header is invalid, with the reason.
    """
    scheme, _, rest = authorization.partition(" ")
    found = [_PARAMETER.fullmatch(part) for part in rest.split(",")]
    parameters = {each[1]: each[2] for each in found if each}
    if scheme.lower() != "vapid" or not {"t", "k"} <= set(parameters):
        raise _build_vapid_error("Missing or malformed VAPID Authorization header")
    key = str(parameters["k"]).rstrip("=")
    try:
        point = decode_base64url(key)
        public_key = ec.EllipticCurvePublicKey.from_encoded_point(ec.SECP256R1(), point)
        claims = jwt.decode(
            parameters["t"],
            public_key,
            algorithms=["ES256"],
            audience=origin,
            options={"require": ["aud", "exp", "sub"]},
            leeway=CLOCK_SKEW,
        )
    except (ValueError, jwt.InvalidTokenError) as error:
        raise _build_vapid_error(f"Invalid VAPID claims: {error}") from error
    if claims["exp"] > (now() + MAX_LIFETIME + CLOCK_SKEW).timestamp():
        raise _build_vapid_error("Invalid VAPID claims: exp is more than 24 hours away")
    if not _SUBJECT.fullmatch(str(claims["sub"])):
        raise _build_vapid_error("Invalid VAPID claims: sub is neither mailto: nor https:")
    return key


webpush_routes = provider_api("/webpush", [push], lambda status, text: _build_error(status, _UNKNOWN, text))
"""The push resources below `/webpush`."""
