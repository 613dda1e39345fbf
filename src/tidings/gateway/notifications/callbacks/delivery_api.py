"""The deliveries to an endpoint, over HTTP."""

from datetime import datetime
from http import HTTPStatus
from typing import Annotated

from litestar.di import NamedDependency
from litestar.params import JSONBody, QueryParameter

from tidings.contracts.callbacks import (
    CallbackBacklog,
    CallbackDeliveries,
    CallbackDelivery,
    CallbackDeliveryDetail,
    CallbackEndpoint,
    CallbackTest,
    DeliveryStatus,
    EndpointNews,
    EndpointStatus,
    EventType,
    Recovered,
    Recovery,
)
from tidings.gateway.notifications.callbacks import examples
from tidings.gateway.notifications.callbacks.app import Callbacks
from tidings.gateway.notifications.callbacks.recorder import endpoint_body
from tidings.gateway.notifications.callbacks.rules import DELIVERY, find_endpoint
from tidings.gateway.notifications.callbacks.store import ENDPOINT
from tidings.kit.errors import Conflict
from tidings.kit.formats.datetimes import storable_time
from tidings.kit.http.examples import example_of
from tidings.kit.http.pages import Cursor, PageSize, page_of, position_of
from tidings.kit.http.resources import IdInPath
from tidings.kit.http.routes import Routes
from tidings.kit.ids import new_id
from tidings.kit.security.auth import AuthenticatedRequest, requires

UNKNOWN = "`unknown_callback_endpoint`: The endpoint does not exist or belongs to another API key"
UNKNOWN_DELIVERY = "`unknown_callback_endpoint` or `unknown_callback_delivery`"
MAX_RECOVERED = 5_000

Status = Annotated[DeliveryStatus | None, QueryParameter(description="Only deliveries in this state")]

Since = Annotated[
    datetime | None, QueryParameter(description="Only events from this time on. The time needs a UTC offset")
]


routes = Routes(
    "/v1/callback-endpoints/{endpoint_id:str}",
    guards=[requires("callbacks:read")],
    write_guards=[requires("callbacks:write")],
    tags=["callbacks"],
    not_found=UNKNOWN,
)


@routes.get(
    "/deliveries",
    summary="List deliveries to an endpoint, newest first",
    operation_class=example_of(response_body=examples.DELIVERIES),
    errors={400: "`malformed_request` or `bad_cursor`", 422: "`invalid_request`"},
)
async def list_callback_deliveries(
    *,
    endpoint_id: IdInPath,
    request: AuthenticatedRequest,
    callbacks: NamedDependency[Callbacks],
    status: Status = None,
    cursor: Cursor = None,
    limit: PageSize = 50,
) -> CallbackDeliveries:
    """Lists events of the last 30 days, each with the endpoint's response and its duration."""
    endpoint = await find_endpoint(request.user, callbacks.endpoints, endpoint_id)
    found = await callbacks.deliveries.page(
        endpoint.id, status=status, before=position_of(cursor), limit=limit + 1
    )
    page, next_cursor = page_of(found, limit)
    return CallbackDeliveries(deliveries=page, next_cursor=next_cursor)


@routes.get(
    "/deliveries/{delivery_id:str}",
    summary="Read a delivery",
    operation_class=example_of(response_body=examples.DELIVERY_DETAIL),
    errors={404: UNKNOWN_DELIVERY},
)
async def read_callback_delivery(
    endpoint_id: IdInPath,
    delivery_id: IdInPath,
    request: AuthenticatedRequest,
    callbacks: NamedDependency[Callbacks],
) -> CallbackDeliveryDetail:
    """Returns one event, the body that is sent, and the endpoint's responses."""
    endpoint = await find_endpoint(request.user, callbacks.endpoints, endpoint_id)
    found = await callbacks.deliveries.find(endpoint.id, DELIVERY.id_of(delivery_id))
    return DELIVERY.found(found, delivery_id)


@routes.post(
    "/deliveries/{delivery_id:str}/resend",
    status_code=HTTPStatus.OK,
    summary="Send one event again",
    operation_class=example_of(response_body=examples.RESENT),
    errors={404: UNKNOWN_DELIVERY, 409: "`callback_endpoint_stopped`"},
)
async def resend_callback_delivery(
    endpoint_id: IdInPath,
    delivery_id: IdInPath,
    request: AuthenticatedRequest,
    callbacks: NamedDependency[Callbacks],
) -> CallbackDelivery:
    """Sends the event now, whatever its state. Its `webhook-id` stays the same, and its attempts restart."""
    endpoint = await find_endpoint(request.user, callbacks.endpoints, endpoint_id)
    its_id = DELIVERY.id_of(delivery_id)
    DELIVERY.found(await callbacks.deliveries.find(endpoint.id, its_id), delivery_id)
    _check_active(endpoint)
    resent = await callbacks.deliveries.resend(endpoint.id, its_id, actor=request.user.owner)
    callbacks.dispatcher.wakeup.wake()
    return DELIVERY.found(resent, delivery_id)


@routes.get(
    "/backlog",
    summary="Count undelivered events",
    operation_class=example_of(response_body=examples.BACKLOG),
    errors={422: "`invalid_request` or `naive_time`"},
)
async def count_callback_backlog(
    *,
    endpoint_id: IdInPath,
    request: AuthenticatedRequest,
    callbacks: NamedDependency[Callbacks],
    since: Since = None,
) -> CallbackBacklog:
    """Counts the events that `recover` with the same `since` would send, and those still waiting."""
    since = storable_time("since", since) if since else None
    endpoint = await find_endpoint(request.user, callbacks.endpoints, endpoint_id)
    return await callbacks.deliveries.backlog(endpoint.id, since, most=MAX_RECOVERED)


@routes.post(
    "/test",
    status_code=HTTPStatus.OK,
    summary="Send a test event",
    operation_class=example_of(response_body=examples.TESTED),
)
async def post_test_callback(
    endpoint_id: IdInPath, request: AuthenticatedRequest, callbacks: NamedDependency[Callbacks]
) -> CallbackTest:
    """Sends a signed `callback_endpoint.test` once, and returns the endpoint's response."""
    endpoint = await find_endpoint(request.user, callbacks.endpoints, endpoint_id)
    url, keys = ENDPOINT.found(await callbacks.endpoints.read_url_and_secrets(endpoint.id), endpoint_id)
    news = EndpointNews(id=endpoint.id, url=url, status=endpoint.status, because=endpoint.status_because)
    event_id = new_id()
    posted = await callbacks.sender.post(url, event_id, endpoint_body(EventType.TEST, news), keys)
    return CallbackTest(taken=posted.accepted, event_id=event_id, attempt=posted.attempt)


@routes.post(
    "/recover",
    status_code=HTTPStatus.OK,
    summary="Send failed and missed events again",
    operation_class=example_of(request=examples.SINCE, response_body=examples.RECOVERED),
    errors={409: "`callback_endpoint_stopped`", 422: "`invalid_request` or `naive_time`"},
)
async def recover_callback_endpoint(
    endpoint_id: IdInPath,
    data: JSONBody[Recovery],
    request: AuthenticatedRequest,
    callbacks: NamedDependency[Callbacks],
) -> Recovered:
    """Sends the endpoint's failed and missed events again: up to 5,000 from `since` on, with the same ids.

    Events that are waiting for a retry are included, and sent now. Each event's count of attempts restarts.
    """
    since = storable_time("since", data.since)
    endpoint = await find_endpoint(request.user, callbacks.endpoints, endpoint_id)
    _check_active(endpoint)
    recovered = await callbacks.deliveries.recover(
        endpoint.id, since, limit=MAX_RECOVERED, actor=request.user.owner
    )
    callbacks.dispatcher.wakeup.wake()
    return Recovered(recovered=recovered, more=recovered == MAX_RECOVERED)


def _check_active(endpoint: CallbackEndpoint) -> None:
    """Raise `Conflict` if the endpoint is disabled or suspended."""
    if endpoint.status is not EndpointStatus.ACTIVE:
        raise Conflict(
            f"The endpoint is {endpoint.status}. Call POST /v1/callback-endpoints/{endpoint.id}/resume first",
            code="callback_endpoint_stopped",
        )
