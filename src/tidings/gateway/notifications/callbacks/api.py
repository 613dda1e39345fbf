"""Endpoints for callbacks over HTTP."""

from contextlib import suppress
from http import HTTPStatus
from uuid import UUID

import msgspec
from litestar import Response
from litestar.di import NamedDependency
from litestar.openapi import ResponseSpec
from litestar.params import JSONBody

from tidings.contracts.callbacks import (
    CallbackEndpoint,
    CallbackEndpointPatch,
    CallbackEndpoints,
    CallbackEndpointWithSecret,
    EndpointName,
    NamedCallbackEndpoint,
    NewCallbackEndpoint,
    PutCallbackEndpoint,
)
from tidings.contracts.warnings import RequestWarning, warning_headers
from tidings.gateway.access.credentials.visibility import owner_filter_for
from tidings.gateway.notifications.callbacks import examples
from tidings.gateway.notifications.callbacks.app import Callbacks
from tidings.gateway.notifications.callbacks.rules import check_address, find_endpoint, owner_of
from tidings.gateway.notifications.callbacks.store import ENDPOINT, MAX_ENDPOINTS
from tidings.gateway.notifications.callbacks.wrong_key_store import USE_SENDING_KEY
from tidings.kit.errors import Conflict, Unavailable, invalid_field
from tidings.kit.http.examples import example_of
from tidings.kit.http.pages import Cursor, PageSize, page_of, position_of
from tidings.kit.http.resources import IdInPath
from tidings.kit.http.routes import Routes
from tidings.kit.ids import now
from tidings.kit.security.auth import AuthenticatedRequest, Principal, requires
from tidings.kit.security.standard_webhooks import new_secret

UNKNOWN = "`unknown_callback_endpoint`: The endpoint does not exist or belongs to another API key"
INVALID = "`invalid_request` or `forbidden_address`: `errors` lists each invalid field"


routes = Routes(
    "/v1/callback-endpoints",
    guards=[requires("callbacks:read")],
    write_guards=[requires("callbacks:write")],
    tags=["callbacks"],
)


@routes.post(
    summary="Add a callback endpoint",
    operation_class=example_of(request=examples.NEW, response_body=examples.WITH_SECRET),
    errors={409: "`too_many_callback_endpoints`", 422: INVALID},
)
async def add_callback_endpoint(
    data: JSONBody[NewCallbackEndpoint], request: AuthenticatedRequest, callbacks: NamedDependency[Callbacks]
) -> Response[CallbackEndpointWithSecret]:
    """Sends events about your API key's notifications to a URL. Only this response has the secret."""
    check_address(data.url, callbacks.policy.hosts)
    secret = new_secret()
    owner = owner_of(data, request.user)
    if owner != request.user.owner and not await callbacks.endpoints.api_key_exists(owner):
        raise invalid_field("$.owner", "No API key has this id")
    added = await callbacks.endpoints.add(owner, data, secret, actor=request.user.owner)
    if added is None:
        raise _too_many_endpoints_error()
    await callbacks.subscriptions.try_refresh()
    warnings = await _warn_of_wrong_key(added.id, callbacks)
    headers = {"Location": f"{routes.path}/{added.id}"} | warning_headers(warnings)
    return Response(_with_secret(added, secret), headers=headers)


@routes.put(
    "/named/{name:str}",
    summary="Add or change a named endpoint",
    operation_class=example_of(request=examples.NAMED, response_body=examples.PUT),
    responses={201: ResponseSpec(PutCallbackEndpoint, description="The endpoint was created")},
    errors={409: "`too_many_callback_endpoints`", 422: INVALID},
)
async def put_callback_endpoint(
    name: EndpointName,
    data: JSONBody[NamedCallbackEndpoint],
    request: AuthenticatedRequest,
    callbacks: NamedDependency[Callbacks],
) -> Response[PutCallbackEndpoint]:
    """Creates the callback endpoint with this name, or updates it if it exists.

    You can call this whenever your application starts, from any number of processes. You get one endpoint.
    """
    check_address(data.url, callbacks.policy.hosts)
    until = now() + callbacks.policy.overlap
    found = await callbacks.endpoints.put(request.user.owner, name, data, old_until=until)
    if found is None:
        raise _too_many_endpoints_error()
    endpoint, is_new = found
    await callbacks.subscriptions.try_refresh()
    callbacks.dispatcher.wakeup.wake()
    headers = {"Location": f"{routes.path}/{endpoint.id}"}
    if is_new:
        headers |= warning_headers(await _warn_of_wrong_key(endpoint.id, callbacks))
    return Response(endpoint, status_code=HTTPStatus.CREATED if is_new else HTTPStatus.OK, headers=headers)


@routes.get(
    summary="List endpoints, newest first",
    operation_class=example_of(response_body=examples.ENDPOINTS),
    errors={400: "`malformed_request` or `bad_cursor`", 422: "`invalid_request`"},
)
async def list_callback_endpoints(
    request: AuthenticatedRequest,
    callbacks: NamedDependency[Callbacks],
    cursor: Cursor = None,
    limit: PageSize = 50,
) -> CallbackEndpoints:
    """Lists your API key's endpoints and their health. The scope `*` lists all endpoints."""
    found = await callbacks.endpoints.page(
        owner_filter_for(request.user), before=position_of(cursor), limit=limit + 1
    )
    page, next_cursor = page_of(found, limit)
    return CallbackEndpoints(endpoints=page, next_cursor=next_cursor)


@routes.get(
    "/{endpoint_id:str}",
    summary="Read an endpoint",
    operation_class=example_of(response_body=examples.ENDPOINT),
    errors={404: UNKNOWN},
)
async def read_callback_endpoint(
    endpoint_id: IdInPath, request: AuthenticatedRequest, callbacks: NamedDependency[Callbacks]
) -> CallbackEndpoint:
    """Returns an endpoint without its secret."""
    return await find_endpoint(request.user, callbacks.endpoints, endpoint_id)


@routes.patch(
    "/{endpoint_id:str}",
    summary="Change an endpoint",
    operation_class=example_of(request=examples.PATCH, response_body=examples.ENDPOINT),
    errors={404: UNKNOWN, 422: INVALID},
)
async def change_callback_endpoint(
    endpoint_id: IdInPath,
    data: JSONBody[CallbackEndpointPatch],
    request: AuthenticatedRequest,
    callbacks: NamedDependency[Callbacks],
) -> CallbackEndpoint:
    """Fields that you leave out do not change. Events for a disabled endpoint are kept as `missed`."""
    if isinstance(data.url, str):
        check_address(data.url, callbacks.policy.hosts)
    return await _update_endpoint(endpoint_id, data, request.user, callbacks)


@routes.post(
    "/{endpoint_id:str}/resume",
    status_code=HTTPStatus.OK,
    summary="Resume an endpoint",
    operation_class=example_of(response_body=examples.ENDPOINT),
    errors={404: UNKNOWN},
)
async def resume_callback_endpoint(
    endpoint_id: IdInPath, request: AuthenticatedRequest, callbacks: NamedDependency[Callbacks]
) -> CallbackEndpoint:
    """Sends new events to a suspended or disabled endpoint again.

    To get the events that it has missed, also call `POST /v1/callback-endpoints/{endpoint_id}/recover`.
    """
    resumed = CallbackEndpointPatch(enabled=True)
    return await _update_endpoint(
        endpoint_id, resumed, request.user, callbacks, action="callback_endpoint.resumed"
    )


@routes.post(
    "/{endpoint_id:str}/rotate-secret",
    status_code=HTTPStatus.OK,
    summary="Replace an endpoint's secret",
    operation_class=example_of(response_body=examples.WITH_SECRET),
    errors={404: UNKNOWN},
)
async def rotate_callback_secret(
    endpoint_id: IdInPath, request: AuthenticatedRequest, callbacks: NamedDependency[Callbacks]
) -> CallbackEndpointWithSecret:
    """Only this response contains the new secret. For 24 hours, both secrets sign callbacks."""
    secret = new_secret()
    rotated = await callbacks.endpoints.rotate(
        ENDPOINT.id_of(endpoint_id),
        owner_filter_for(request.user),
        secret,
        old_until=now() + callbacks.policy.overlap,
        actor=request.user.owner,
    )
    return _with_secret(ENDPOINT.found(rotated, endpoint_id), secret)


@routes.delete("/{endpoint_id:str}", summary="Delete an endpoint", errors={404: UNKNOWN})
async def remove_callback_endpoint(
    endpoint_id: IdInPath, request: AuthenticatedRequest, callbacks: NamedDependency[Callbacks]
) -> None:
    """Stops all callbacks to the endpoint, including those that are waiting."""
    removed = await callbacks.endpoints.remove(
        ENDPOINT.id_of(endpoint_id), owner_filter_for(request.user), actor=request.user.owner
    )
    if not removed:
        raise ENDPOINT.missing(endpoint_id)
    await callbacks.subscriptions.try_refresh()


async def _update_endpoint(
    endpoint_id: str,
    change: CallbackEndpointPatch,
    principal: Principal,
    callbacks: Callbacks,
    *,
    action: str = "callback_endpoint.changed",
) -> CallbackEndpoint:
    changed = await callbacks.endpoints.change(
        ENDPOINT.id_of(endpoint_id), owner_filter_for(principal), change, actor=principal.owner, action=action
    )
    changed = ENDPOINT.found(changed, endpoint_id)
    await callbacks.subscriptions.try_refresh()
    callbacks.dispatcher.wakeup.wake()
    return changed


async def _warn_of_wrong_key(endpoint_id: UUID, callbacks: Callbacks) -> list[RequestWarning]:
    """Warn if the key of a new endpoint cannot send."""
    with suppress(Unavailable):  # the endpoint is stored, and only this response has its secret
        if found := await callbacks.wrong_keys.find(endpoint_id):
            message = f"{found[0]}. {USE_SENDING_KEY}"
            return [RequestWarning(code="key_sends_nothing", field="$", message=message)]
    return []


def _too_many_endpoints_error() -> Conflict:
    return Conflict(
        f"This API key has {MAX_ENDPOINTS} callback endpoints, which is the limit. Delete one first",
        code="too_many_callback_endpoints",
    )


def _with_secret(endpoint: CallbackEndpoint, secret: str) -> CallbackEndpointWithSecret:
    return CallbackEndpointWithSecret(**msgspec.structs.asdict(endpoint), secret=secret)
