"""The HTTP side of revoking an API key. The other routes of keys are in `access`, a layer below sending."""

from typing import Annotated
from uuid import UUID

from litestar import Response
from litestar.di import NamedDependency
from litestar.params import FromPath, QueryParameter

from tidings.contracts.keys import KeyWork, OngoingWork
from tidings.contracts.warnings import warning_headers
from tidings.gateway.access.credentials.api import INVALID, UNAVAILABLE, UNKNOWN, Force, Management
from tidings.gateway.sending.revoking.stopper import KeyWorkStopper
from tidings.gateway.sending.revoking.store import KeyWorkStore
from tidings.gateway.sending.revoking.warnings import NOT_COUNTED, warn_of_work
from tidings.kit.errors import Unavailable
from tidings.kit.http.examples import WithoutBody, example_of
from tidings.kit.http.routes import Routes
from tidings.kit.security.auth import AuthenticatedRequest, requires

_NONE = OngoingWork(count=0, ids=[])
EXAMPLE = KeyWork(
    broadcasts=OngoingWork(count=1, ids=[UUID("01990c3e-7c55-7d10-8a3b-5e6f7a8b9c0d")]),
    schedules=_NONE,
    notifications=_NONE,
    replay_jobs=_NONE,
    callback_endpoints=_NONE,
)

Store = NamedDependency[KeyWorkStore]
StopWork = Annotated[
    bool | None,
    QueryParameter(
        description="Use true after a leak: it permanently stops the key's broadcasts, schedules, waiting "
        "notifications and replay jobs, and disables its callback endpoints. With false, they continue "
        "without a warning"
    ),
]


routes = Routes(
    "/v1/api-keys",
    guards=[requires("api-keys:read")],
    write_guards=[requires("api-keys:write")],
    tags=["api keys"],
    not_found=UNKNOWN,
    errors={503: UNAVAILABLE},
)


@routes.delete(
    "/{key_id:uuid}",
    summary="Revoke an API key",
    operation_class=WithoutBody,
    errors={
        403: "`missing_scope` or `cannot_grant`: A test key cannot revoke a live key",
        409: "`last_api_key`: No other key can create keys",
        422: INVALID,
    },
)
async def revoke_api_key(
    *,
    key_id: FromPath[UUID],
    request: AuthenticatedRequest,
    key_management: Management,
    key_work: Store,
    key_work_stopper: NamedDependency[KeyWorkStopper],
    force: Force = False,
    stop_work: StopWork = None,
) -> Response[None]:
    """The key stops working at gateways within 10 s, and at other services within 40 s.

    Without `stop_work`, the work that the key has started continues, and the header `Tidings-Warning` lists
    it. Revoking a key twice is not an error, and a repeated request also stops work that began meanwhile.
    """
    await key_management.revoke(key_id, request.user, force=force)
    if stop_work is False:
        return Response(None)
    if stop_work:
        await key_work_stopper.stop(key_id, request.user)
    try:
        warnings = warn_of_work(await key_work.read(key_id), was_stopped=bool(stop_work))
    except Unavailable:  # an error would suggest that the key still works
        warnings = [NOT_COUNTED]
    return Response(None, headers=warning_headers(warnings))


@routes.get(
    "/{key_id:uuid}/work",
    summary="Count the ongoing work of an API key",
    operation_class=example_of(response_body=EXAMPLE),
)
async def read_api_key_work(
    key_id: FromPath[UUID], request: AuthenticatedRequest, key_management: Management, key_work: Store
) -> KeyWork:
    """Shows what continues if you rotate or revoke the key, and what revoking with `stop_work` stops."""
    await key_management.read(key_id, request.user)
    return await key_work.read(key_id)
