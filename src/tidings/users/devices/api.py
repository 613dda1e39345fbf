"""Devices over HTTP."""

from typing import Annotated

from litestar import Response
from litestar.di import NamedDependency
from litestar.openapi import ResponseSpec
from litestar.params import FromPath, JSONBody, QueryParameter

from tidings.contracts.users import PushToken
from tidings.contracts.users.devices import NewSignIn
from tidings.contracts.warnings import RequestWarning, warning_headers
from tidings.kit.errors import Gone, NotFound
from tidings.kit.formats.datetimes import storable_time
from tidings.kit.http.examples import WithoutBody, example_of
from tidings.kit.http.routes import Routes
from tidings.kit.ids import now, uuid_of
from tidings.kit.security.auth import AuthenticatedRequest, requires
from tidings.users import examples
from tidings.users.devices.rules import checked_device, read_id_or_token
from tidings.users.devices.store import DeviceStore
from tidings.users.people.api import UserInPath
from tidings.users.people.store import UserStore

Devices = NamedDependency[DeviceStore]

NO_SUCH_DEVICE = (
    "This user has no device with this token or id, so nothing was removed. Check the user, and "
    "percent-encode the token once"
)

Reason = Annotated[
    str | None,
    QueryParameter(description="Reason for the removal. The first 200 characters are stored with the token"),
]


routes = Routes("/users/{user_id:str}/tokens", guards=[requires("users:write")], tags=["devices"])


@routes.post(
    summary="Register a device",
    operation_class=example_of(request=examples.NEW_DEVICE, response_body=examples.DEVICE),
    responses={
        200: ResponseSpec(
            PushToken,
            description="The token was registered already. If another user had it, it moved to this user",
        )
    },
    errors={
        404: "`unknown_user`",
        409: "`outdated_sign_in`: Another user has signed in since `written_at`, or this user has signed out",
        410: "`erased_user`",
        422: "`invalid_request`: `errors` lists each invalid field",
    },
)
async def add_token(
    user_id: UserInPath,
    data: JSONBody[NewSignIn],
    device_store: Devices,
    store: NamedDependency[UserStore],
    request: AuthenticatedRequest,
) -> Response[PushToken]:
    """Registers a push token or a Web Push subscription. Apps should do this at every start.

    A token that is already registered keeps its id, and moves to this user if another user had it. If a user
    has too many devices, those that registered least recently are removed. If the request may arrive late,
    set `written_at` to the time of the sign-in.
    """
    device = checked_device(data)
    # A time in the future would block all sign-ins until then.
    written_at = data.written_at and min(storable_time("written_at", data.written_at), now())
    owner = await store.id_of(user_id)
    token, is_new = await device_store.add_device(
        owner, device, actor=request.user.owner, written_at=written_at
    )
    return Response(token, status_code=201 if is_new else 200)


@routes.delete(
    "/{token_id:str}",
    summary="Remove a device",
    operation_class=WithoutBody,
    errors={404: "`unknown_user` or `unknown_token`: This is not a valid id, nor a token of this user"},
)
async def remove_token(
    *,
    user_id: UserInPath,
    token_id: FromPath[str],
    device_store: Devices,
    store: NamedDependency[UserStore],
    request: AuthenticatedRequest,
    reason: Reason = None,
) -> Response[None]:
    """Removes a device by its token or its `id`, and stores the reason. Call this when a user signs out.

    Removing it twice is not an error. If the next user has signed in on the device, it stays theirs. A UUID
    that names no device of this user gets the warning `unknown_token` instead of the error.
    """
    named = read_id_or_token(token_id)
    if named is None:
        raise NotFound(NO_SUCH_DEVICE, code="unknown_token")
    try:
        owner = await store.id_of(user_id)
    except NotFound, Gone:
        if uuid_of(user_id) is None:
            raise
        owner = None  # a worker may report a device after its user was erased
    if owner and await device_store.remove_device(owner, named, reason, actor=request.user.owner):
        return Response(None)
    if named.id is None:
        raise NotFound(NO_SUCH_DEVICE, code="unknown_token")
    warning = RequestWarning(code="unknown_token", field="$", message=NO_SUCH_DEVICE)
    return Response(None, headers=warning_headers([warning]))
