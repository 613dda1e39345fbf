"""The HTTP API for complete dry runs of broadcasts."""

import msgspec
from litestar.di import NamedDependency
from litestar.params import JSONBody

from tidings.contracts.broadcast_dry_runs import BroadcastDryRun, DryRunStatus
from tidings.contracts.broadcasts import NewBroadcast
from tidings.gateway.access.credentials.visibility import owner_filter_for
from tidings.gateway.sending.accept.senders import SENDER_NOT_ALLOWED
from tidings.gateway.sending.broadcasts.api import examples
from tidings.gateway.sending.broadcasts.api.broadcasts import CONTENT, DOWN, SERVICE_DOWN, TOO_LARGE
from tidings.gateway.sending.broadcasts.dry_runs.complete import CompleteDryRuns
from tidings.gateway.sending.broadcasts.planner import BroadcastPlanner
from tidings.kit.http.examples import example_of
from tidings.kit.http.resources import IdInPath, Resource
from tidings.kit.http.routes import Routes
from tidings.kit.security.auth import AuthenticatedRequest, requires

DRY_RUN = Resource("dry run", code="unknown_dry_run")
INVALID = (
    f"{CONTENT}, `unknown_audience`, `required_category`, `missing_time_zone`, `naive_time` or "
    "`too_far_ahead`: `errors` lists each invalid field"
)
_FINISHED = BroadcastDryRun(
    id=examples.BROADCAST.id,
    audience=examples.NEW.audience,
    status=DryRunStatus.FINISHED,
    counted=10_000,
    plan=examples.PLAN,
    created_at=examples.BROADCAST.created_at,
    finished_at=examples.BROADCAST.created_at,
)
_STARTED = msgspec.structs.replace(
    _FINISHED,
    status=DryRunStatus.RUNNING,
    counted=0,
    plan=msgspec.structs.replace(examples.PLAN, recipients=0, skipped={}, exact=False),
    finished_at=None,
)

routes = Routes(
    "/v1/broadcasts/dry-runs",
    guards=[requires("notifications:read")],
    write_guards=[requires("notifications:write")],
    tags=["broadcasts"],
    not_found="`unknown_dry_run`: The dry run does not exist, has expired or belongs to another API key",
    errors={503: DOWN},
)


@routes.post(
    status_code=202,
    summary="Start a complete dry run of a broadcast",
    operation_class=example_of(request=examples.NEW, response_body=_STARTED),
    errors={
        403: SENDER_NOT_ALLOWED,
        409: "`too_many_dry_runs` or `duplicate_broadcast`",
        413: TOO_LARGE,
        422: INVALID,
        503: SERVICE_DOWN,
    },
)
async def start_broadcast_dry_run(
    data: JSONBody[NewBroadcast],
    request: AuthenticatedRequest,
    broadcast_planner: NamedDependency[BroadcastPlanner],
    complete_dry_runs: NamedDependency[CompleteDryRuns],
) -> BroadcastDryRun:
    """Checks a broadcast, and counts its whole audience in the background. Nothing is sent."""
    planned = await broadcast_planner.plan(data, data.request_id or "dry-run", request.user)
    return await complete_dry_runs.start(planned, request.user.owner)


@routes.get(
    "/{dry_run_id:str}",
    summary="Read a complete dry run",
    operation_class=example_of(response_body=_FINISHED),
)
async def read_broadcast_dry_run(
    dry_run_id: IdInPath, request: AuthenticatedRequest, complete_dry_runs: NamedDependency[CompleteDryRuns]
) -> BroadcastDryRun:
    """Returns the numbers so far. Repeat the request until the status is no longer `running`."""
    found = await complete_dry_runs.find(DRY_RUN.id_of(dry_run_id), owner_filter_for(request.user))
    return DRY_RUN.found(found, dry_run_id)
