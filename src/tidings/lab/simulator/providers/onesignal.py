"""OneSignal's API for creating messages, for pushes to subscriptions.

https://documentation.onesignal.com/reference/create-message and /reference/idempotent-notification-requests
"""

from typing import Annotated, Any
from uuid import uuid4

import msgspec
from cachetools import FIFOCache
from litestar import Request, Response, get, post
from litestar.di import NamedDependency
from litestar.params import FromQuery
from msgspec import Meta

from tidings.kit.ids import uuid_of
from tidings.lab.simulator.faults import ApiFault
from tidings.lab.simulator.providers.http import (
    API_KEY,
    ApiError,
    ApiResponder,
    Reply,
    json_reply,
    phrase,
    provider_api,
    wait_header,
)
from tidings.lab.simulator.providers.requests import MisshapenBody, UnreadableBody, read_json
from tidings.lab.simulator.pushes import ArrivedPush, Pushes, PushJournal

APP_ID = "51301a70-0000-4000-8000-000000000001"
OTHER_APP_ID = "51301a70-0000-4000-8000-000000000002"
OTHER_APP_PREFIX = "0dd0"
"""Subscription ids that begin with this belong to `OTHER_APP_ID`, and all others to `APP_ID`."""
INVALID_PREFIXES = ("dead", "0ff0")
"""Mark a deleted subscription, and one whose user has turned off notifications. Both get the same error."""


class OneSignalFault(ApiFault, frozen=True, kw_only=True, tag_field="provider", tag="onesignal"):
    """A fault of OneSignal's notifications."""


class _Request(msgspec.Struct, frozen=True, kw_only=True):
    app_id: str = ""
    include_subscription_ids: Annotated[list[str], Meta(max_length=2000)] = []
    contents: dict[str, str] = {}
    content_available: bool = False
    ios_sound: str | None = None
    existing_android_channel_id: str | None = None
    idempotency_key: str | None = None
    ttl: Annotated[int, Meta(ge=0, le=2_419_200)] | None = None
    collapse_id: Annotated[str, Meta(max_length=64)] | None = None
    web_push_topic: Annotated[str, Meta(max_length=64)] | None = None


class SentBefore(FIFOCache[tuple[str, str | None], Reply]):
    """Responses by app and idempotency key.

    Beyond 100,000, the oldest are deleted. OneSignal keeps them for 30 days.
    """


@post("/notifications", status_code=200, summary="OneSignal: send a push")
async def create(
    *,
    request: Request[Any, Any, Any],
    responder: NamedDependency[ApiResponder],
    sent_before: NamedDependency[SentBefore],
    pushes: Pushes,
) -> Response[bytes]:
    """Create message."""
    _check_key(request.headers.get("authorization", ""))
    body = await request.body()
    asked = _parse_request(body)

    def take() -> Reply:
        key = (asked.app_id, asked.idempotency_key)
        if known := sent_before.get(key):
            return Reply(known.status, known.body, {"Idempotent-Replayed": "true"})
        reply = _send_pushes(asked, msgspec.json.decode(body), pushes)
        if asked.idempotency_key:
            sent_before[key] = reply
        return reply

    return await responder.serve(
        request, OneSignalFault, asked.include_subscription_ids, refuse=_fault_error, take=take
    )


@get("/notifications", summary="OneSignal: view messages")
async def view(
    request: Request[Any, Any, Any],
    responder: NamedDependency[ApiResponder],
    app_id: FromQuery[str] = "",
    limit: FromQuery[int] = 50,
) -> Response[bytes]:
    """View messages. The list is always empty; use the simulator's pages instead."""
    _check_key(request.headers.get("authorization", ""))
    if app_id not in {APP_ID, OTHER_APP_ID}:
        raise _build_error(400, "app_id not found")
    answer = {"total_count": 0, "offset": 0, "limit": limit, "notifications": []}
    return await responder.serve(
        request, OneSignalFault, [], refuse=_fault_error, take=lambda: json_reply(200, answer)
    )


def _send_pushes(asked: _Request, message: dict[str, Any], pushes: PushJournal) -> Reply:
    tokens = [each for each in asked.include_subscription_ids if _find_app(each) == asked.app_id]
    invalid = [each for each in tokens if each.startswith(INVALID_PREFIXES)]
    reached = [each for each in tokens if not each.startswith(INVALID_PREFIXES)]
    if not reached:
        errors = {"invalid_player_ids": invalid} if invalid else ["All included players are not subscribed"]
        return json_reply(200, {"id": "", "errors": errors})
    notification_id = str(uuid4())
    for token in reached:
        stored = ArrivedPush(
            provider="onesignal", project=asked.app_id, token=token, name=notification_id, message=message
        )
        pushes.add(stored)
    body: dict[str, Any] = {"id": notification_id, "external_id": asked.idempotency_key}
    return json_reply(200, {**body, "errors": {"invalid_player_ids": invalid}} if invalid else body)


def _find_app(subscription_id: str) -> str:
    return OTHER_APP_ID if subscription_id.startswith(OTHER_APP_PREFIX) else APP_ID


def _check_key(authorization: str) -> None:
    scheme, _, key = authorization.partition(" ")
    if scheme.lower() not in {"key", "basic"} or key != API_KEY:
        message = (
            "Access denied.  Please include an 'Authorization: ...' header with a valid API key "
            "(https://documentation.onesignal.com/docs/accounts-and-keys)."
        )
        raise _build_error(403, message)


def _parse_request(body: bytes) -> _Request:
    try:
        asked = read_json(body, _Request)
    except UnreadableBody as error:
        raise _build_error(400, "There was a problem in the JSON you submitted") from error
    except MisshapenBody as error:
        raise _build_error(400, f"{error.path}: {error.words}") from error
    if asked.app_id not in {APP_ID, OTHER_APP_ID}:
        raise _build_error(
            400, "app_id not found. You may be missing a Content-Type: application/json header."
        )
    if not asked.include_subscription_ids:
        raise _build_error(400, "You must include which players, segments, or tags you wish to send this to.")
    for token in asked.include_subscription_ids:
        if uuid_of(token) is None:
            message = "Incorrect subscription_id format in include_subscription_ids (not a valid UUID)"
            raise _build_error(400, f"{message}: {token}")
    if not asked.contents.get("en") and not asked.content_available:
        raise _build_error(400, "Message Notifications must have English language content")
    if asked.idempotency_key is not None and uuid_of(asked.idempotency_key) is None:
        raise _build_error(400, "idempotency_key must be a valid UUID")
    return asked


def _build_error(status: int, message: str, headers: dict[str, str] | None = None) -> ApiError:
    return ApiError(json_reply(status, {"errors": [message]}, headers))


def _fault_error(fault: OneSignalFault, status: int) -> ApiError:
    message = "API rate limit exceeded" if status == 429 else phrase(status)  # noqa: PLR2004 - as in its documents
    return _build_error(status, message, wait_header(fault.retry_after))


onesignal_routes = provider_api("/onesignal", [create, view], _build_error)
