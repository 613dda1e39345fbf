"""`POST /e/{token}`: a browser reports that it displayed a push notification, or that the user clicked it.

The request needs no API key. Its credential is the path, which only the recipient of the push notification
has.
"""

from collections.abc import Sequence
from http import HTTPStatus
from typing import Any, Literal

import msgspec
from litestar import Request, Response, post
from litestar.di import NamedDependency
from litestar.params import FromPath
from prometheus_client import Counter

from tidings.client.internal.links import ExpiredLink, read_engagement
from tidings.contracts.base import Incoming, Slug
from tidings.contracts.codes import Reason, Status
from tidings.contracts.messages import StatusEvent
from tidings.gateway.history.tracking.store import TrackingStore
from tidings.kit.concurrency.batching import Batcher
from tidings.kit.errors import Gone, NotFound, Problem, Unprocessable
from tidings.kit.http.problems import render_problem
from tidings.kit.http.requests import UNLOGGED_PATH
from tidings.kit.ids import now
from tidings.kit.security.signed_links import InvalidLink

MAX_BODY_BYTES = 1024
MAX_BATCH = 200

# The path is the only credential and there are no cookies, so requests from any website are allowed.
_ANY_ORIGIN = {"Access-Control-Allow-Origin": "*"}

ENGAGEMENTS = Counter(
    "tidings_engagement_events_total",
    "Push notifications that browsers reported as displayed or clicked",
    ["event"],
)


class Engagement(Incoming, frozen=True, kw_only=True):
    """A browser's report that a notification was displayed or clicked. `action` is the button, if any."""

    event: Literal["displayed", "clicked"]
    action: Slug | None = None


_decode = msgspec.json.Decoder(Engagement).decode


class EngagementRecorder:
    """Adds browsers' reports of displays and clicks to the timelines of notifications, in batches."""

    def __init__(self, store: TrackingStore, secrets: Sequence[str]) -> None:
        self._store = store
        self._secrets = secrets
        self._batches: Batcher[StatusEvent, None] = Batcher(self._store_events, max_size=MAX_BATCH)

    async def record(self, token: str, body: bytes) -> None:
        """Store an event. Repeating it changes nothing.

        Raises:
            NotFound, Gone: the token is invalid, or older than 30 days.
            Unprocessable: the body is not such an event.
            Unavailable: the database is not responding.
        """
        try:
            link = read_engagement(self._secrets, token)
        except ExpiredLink as error:
            raise Gone(str(error), code="expired_link") from error
        except InvalidLink as error:
            raise NotFound(str(error), code="invalid_link") from error
        try:
            report = _decode(body)
        except (msgspec.DecodeError, UnicodeDecodeError) as error:
            message = f'{error}. An example is {{"event": "clicked", "action": "open"}}'
            raise Unprocessable(message, code="invalid_request") from error
        await self._batches.submit(
            StatusEvent(
                notification_id=link.notification_id,
                status=Status.DELIVERED,
                at=now(),
                reason=Reason(report.event),
                detail=report.action,
                target=str(link.device_id),
            )
        )
        ENGAGEMENTS.labels(report.event).inc()

    async def _store_events(self, events: list[StatusEvent]) -> Sequence[None]:
        await self._store.track(events)
        return [None] * len(events)


def _render_error_with_cors(request: Request[Any, Any, Any], error: Exception) -> Response[Problem]:
    # Without this header, browsers also hide the status, and a developer would only see "CORS".
    response = render_problem(request, error)
    response.headers.update(_ANY_ORIGIN)
    return response


@post(
    "/e/{token:str}",
    status_code=HTTPStatus.NO_CONTENT,
    include_in_schema=False,
    request_max_body_size=MAX_BODY_BYTES,
    exception_handlers={Exception: _render_error_with_cors},
    opt={UNLOGGED_PATH: True},
)
async def take_engagement(
    token: FromPath[str], request: Request[Any, Any, Any], engagements: NamedDependency[EngagementRecorder]
) -> Response[None]:
    """Record a browser's report that a notification was displayed or clicked.

    Any content type is accepted, so that a service worker can set none and avoid a CORS preflight request.
    """
    await engagements.record(token, await request.body())
    return Response(None, status_code=HTTPStatus.NO_CONTENT, headers=_ANY_ORIGIN)
