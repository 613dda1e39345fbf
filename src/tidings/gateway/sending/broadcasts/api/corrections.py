"""The HTTP API for correcting a broadcast, and for sending it again to the recipients who failed."""

from http import HTTPStatus

from litestar.di import NamedDependency
from litestar.params import JSONBody
from msgspec.structs import replace

from tidings.contracts.broadcast_changes import BroadcastPatch, BroadcastRetry
from tidings.contracts.broadcasts import Broadcast
from tidings.gateway.sending.accept.senders import SENDER_NOT_ALLOWED
from tidings.gateway.sending.broadcasts.api import examples
from tidings.gateway.sending.broadcasts.api.broadcasts import (
    CONTENT,
    NOT_EDITABLE,
    SERVICE_DOWN,
    TOO_LARGE,
    UNFIT_VERSION,
    UNKNOWN,
    NewestTemplate,
    Store,
    find_broadcast,
    redact_for_caller,
)
from tidings.gateway.sending.broadcasts.api.conditions import find_newer_template
from tidings.gateway.sending.broadcasts.corrections.editing import BroadcastEditor
from tidings.gateway.sending.broadcasts.corrections.retrying import BroadcastRetrier
from tidings.gateway.sending.broadcasts.planner import BroadcastPlanner
from tidings.gateway.sending.broadcasts.states import BroadcastStates
from tidings.kit.http.dry_runs import DryRunFlag, is_dry_run
from tidings.kit.http.durability import skip_barrier
from tidings.kit.http.examples import example_of
from tidings.kit.http.resources import IdInPath
from tidings.kit.http.routes import Routes
from tidings.kit.security.auth import AuthenticatedRequest, requires

routes = Routes(
    "/v1/broadcasts",
    guards=[requires("notifications:write")],
    tags=["broadcasts"],
    not_found=UNKNOWN,
    errors={403: SENDER_NOT_ALLOWED, 503: SERVICE_DOWN},
)


@routes.patch(
    "/{broadcast_id:str}",
    summary="Change a scheduled, paused or finished broadcast",
    operation_class=example_of(request=examples.PATCH, response_body=examples.CORRECTED),
    errors={
        409: "`broadcast_running`, `broadcast_ended`, `redacted_broadcast`, `broadcast_changed` or "
        "`too_many_revisions`",
        413: TOO_LARGE,
        422: f"{CONTENT}, `unknown_version` or `required_category`: `errors` lists each invalid field",
    },
)
async def edit_broadcast(
    *,
    broadcast_id: IdInPath,
    data: JSONBody[BroadcastPatch],
    request: AuthenticatedRequest,
    broadcasts: Store,
    broadcast_editor: NamedDependency[BroadcastEditor],
    broadcast_states: NamedDependency[BroadcastStates],
) -> Broadcast:
    """Changes the notification, the speed or the name, for the recipients who have not got the broadcast.

    A changed notification is a new `revision`, and must pass the same checks as that of a new broadcast.
    A finished broadcast stays finished, and a retry uses the changes.
    """
    found = await find_broadcast(broadcasts, broadcast_id, request.user)
    await broadcast_editor.edit(found.id, data, request.user)
    broadcast_states.wake()
    return redact_for_caller(await find_broadcast(broadcasts, broadcast_id, request.user), request.user)


@routes.post(
    "/{broadcast_id:str}/retry",
    status_code=HTTPStatus.ACCEPTED,
    summary="Send a broadcast again to those who failed",
    operation_class=example_of(response_body=examples.RETRY),
    errors={409: f"`broadcast_ended`: It was stopped. {NOT_EDITABLE}", 422: UNFIT_VERSION},
)
async def retry_broadcast(
    *,
    broadcast_id: IdInPath,
    request: AuthenticatedRequest,
    broadcasts: Store,
    broadcast_planner: NamedDependency[BroadcastPlanner],
    broadcast_editor: NamedDependency[BroadcastEditor],
    broadcast_retrier: NamedDependency[BroadcastRetrier],
    broadcast_states: NamedDependency[BroadcastStates],
    dry_run: DryRunFlag = False,
    newest_template: NewestTemplate = False,
) -> BroadcastRetry:
    """Sends the broadcast again, with its latest edits, to the recipients whose notification failed.

    Recipients are left out if the notification may have arrived anyway, or if they cannot be reached. A
    finished broadcast runs again. You can safely repeat the request: no recipient gets the broadcast twice.

    The broadcast keeps the version of its template, unless you set `newest_template`. Pause a running
    broadcast before you use that.
    """
    found = await find_broadcast(broadcasts, broadcast_id, request.user)
    if request.user.senders and (message := await broadcasts.message(found.id)):
        await broadcast_planner.check_sender(message, request.user)
    outdated = await find_newer_template(found, broadcast_planner.templates)
    if dry_run or is_dry_run(request):
        skip_barrier(request)
        result = await broadcast_retrier.count(found.id)
    else:
        if newest_template:
            await broadcast_editor.use_newest_template(found, request.user)
        result = await broadcast_retrier.start(found.id, actor=request.user.owner)
        broadcast_states.wake()
    if outdated is None:
        return result
    if newest_template:  # a dry run has counted with the old version
        return replace(result, warnings=[one for one in result.warnings if one.code != "same_content"])
    return replace(result, warnings=[*result.warnings, outdated])


routes.add_dry_run(
    retry_broadcast,
    name="dryRunBroadcastRetry",
    summary="Count who would get a broadcast again",
    text="Counts the failed recipients whom a retry would include, and why it would leave out the others.",
)
