"""The HTTP API for broadcasts."""

from dataclasses import replace
from http import HTTPStatus
from typing import Annotated

import msgspec
from litestar import Response
from litestar.di import NamedDependency
from litestar.openapi import ResponseSpec
from litestar.openapi.spec import Example
from litestar.params import HeaderParameter, JSONBody, QueryParameter

from tidings.contracts.broadcasts import (
    Broadcast,
    BroadcastNotification,
    BroadcastOutcome,
    BroadcastPlan,
    BroadcastRecipients,
    Broadcasts,
    BroadcastStatus,
    NewBroadcast,
    NewBroadcastTest,
)
from tidings.contracts.notifications import Accepted
from tidings.contracts.scopes import Scope
from tidings.gateway.access.credentials.visibility import owner_filter_for
from tidings.gateway.access.idempotency.middleware import OWN_IDEMPOTENCY, read_key
from tidings.gateway.access.limits.middleware import usage_of
from tidings.gateway.history.explain.outages import OutageFinder
from tidings.gateway.history.search.filters import TEXT
from tidings.gateway.history.search.user_ids import UNAVAILABLE, UserIdResolver
from tidings.gateway.sending.accept.acceptance import RequestAcceptor, Submission
from tidings.gateway.sending.accept.senders import SENDER_NOT_ALLOWED
from tidings.gateway.sending.broadcasts.api import examples
from tidings.gateway.sending.broadcasts.api.conditions import with_newer_template, with_outages
from tidings.gateway.sending.broadcasts.api.export import RecipientAddresses
from tidings.gateway.sending.broadcasts.corrections.editing import BroadcastEditor
from tidings.gateway.sending.broadcasts.dry_runs.counting import AudienceCounter
from tidings.gateway.sending.broadcasts.planner import BroadcastPlanner, fingerprint_of
from tidings.gateway.sending.broadcasts.recipients import RecipientStore
from tidings.gateway.sending.broadcasts.states import (
    ONGOING,
    PAUSE,
    RESUME,
    STOP,
    BroadcastStates,
    broadcast_ended_error,
)
from tidings.gateway.sending.broadcasts.store import BroadcastStore
from tidings.gateway.sending.broadcasts.warnings import READ_ONLY
from tidings.kit.errors import Conflict, Unprocessable, invalid_field
from tidings.kit.http.dry_runs import is_dry_run
from tidings.kit.http.durability import skip_barrier
from tidings.kit.http.examples import example_of
from tidings.kit.http.pages import Cursor, PageSize, page_of, position_of
from tidings.kit.http.resources import IdInPath, Resource
from tidings.kit.http.routes import Routes
from tidings.kit.ids import uuid_of
from tidings.kit.security.auth import AuthenticatedRequest, Principal, requires

BROADCAST = Resource("broadcast", code="unknown_broadcast")
UNKNOWN = "`unknown_broadcast`: The broadcast does not exist or belongs to another API key"
ENDED = "`broadcast_ended`"
BAD_PAGE = "`malformed_request` or `bad_cursor`"
DOWN = "`database_unavailable`"
SERVICE_DOWN = (
    "`database_unavailable`, `users_unavailable`, `templates_unavailable` or `attachment_unavailable`: Retry "
    "after `Retry-After`"
)
CONTENT = (
    "`invalid_request`, `unknown_sender`, `unknown_template`, `template_lacks_channel`, `archived_template`, "
    "`missing_variable`, `render_failed`, `invalid_variables`, `time_without_offset`, `unknown_category`, "
    "`general_category`, `unfilled_tag`, `broken_unsubscribe_link`, `attachment_refused`"
)
INVALID = (
    f"{CONTENT}, `missing_request_id`, `idempotency_key_reused`, `unknown_audience`, `required_category`, "
    "`missing_time_zone`, `naive_time` or `too_far_ahead`: `errors` lists each invalid field"
)
DUPLICATE = "`duplicate_broadcast`: Another API key has used this `request_id` for the same audience"
NOT_EDITABLE = "`broadcast_running`, `redacted_broadcast`, `broadcast_changed` or `too_many_revisions`"
UNFIT_VERSION = f"{CONTENT} or `required_category`: The newest version does not fit the broadcast"
TOO_LARGE = (
    "`body_too_large`: Put the text into a template, which is stored only once. `attachments_too_large`: "
    "Link to large files"
)

Store = NamedDependency[BroadcastStore]
States = NamedDependency[BroadcastStates]
Outages = NamedDependency[OutageFinder]
Key = Annotated[
    str | None,
    HeaderParameter(
        name="Idempotency-Key",
        max_length=257,
        description="Idempotency key, instead of `request_id`. It is stored as long as the broadcast",
    ),
]
InState = Annotated[BroadcastStatus | None, QueryParameter(description="Only broadcasts in this state")]
OfUser = Annotated[
    str | None,
    QueryParameter(
        description="Only broadcasts to the user with this `id`, `external_id` or address, "
        "each with its `recipient`",
        pattern=TEXT,
    ),
]
Outcome = Annotated[BroadcastOutcome | None, QueryParameter(description="Only recipients with this outcome")]
Because = Annotated[
    str | None,
    QueryParameter(
        pattern=r"^[a-z_]{1,100}(?!\n)$",
        description="Only recipients with this reason, as in `progress.reasons`",
    ),
]
NewestTemplate = Annotated[
    bool, QueryParameter(description="Change to the newest version of the template first, as an edit does")
]
Addresses = Annotated[
    bool,
    QueryParameter(
        description="Add `address` and `external_id`: those of the notification or, if none are recorded, "
        "the user's current ones. This also needs the scope `users:read`"
    ),
]


routes = Routes(
    "/v1/broadcasts",
    guards=[requires("notifications:read")],
    write_guards=[requires("notifications:write")],
    tags=["broadcasts"],
    not_found=UNKNOWN,
    errors={503: DOWN},
)


@routes.post(
    status_code=202,
    summary="Send a broadcast",
    operation_class=example_of(request=examples.NEW),
    responses={
        202: ResponseSpec(
            Broadcast, description="The broadcast is committed", examples=[Example(value=examples.BROADCAST)]
        )
    },
    opt={OWN_IDEMPOTENCY: True},
    errors={403: SENDER_NOT_ALLOWED, 409: DUPLICATE, 413: TOO_LARGE, 422: INVALID, 503: SERVICE_DOWN},
)
async def send_broadcast(
    *,
    data: JSONBody[NewBroadcast],
    request: AuthenticatedRequest,
    broadcasts: Store,
    broadcast_planner: NamedDependency[BroadcastPlanner],
    broadcast_states: States,
    audience_counter: NamedDependency[AudienceCounter],
    idempotency_key: Key = None,
) -> Response[Broadcast | BroadcastPlan]:
    """Sends a notification to everyone in an audience, with the priority `bulk`.

    You can safely send the same request again, even after weeks: the response is the same broadcast, and
    nothing is sent twice. Users who join the audience after the start do not get it.
    """
    key = data.request_id if idempotency_key is None else read_key(idempotency_key)
    if data.dry_run or is_dry_run(request):
        skip_barrier(request)
        planned = await broadcast_planner.plan(data, key or "dry-run", request.user)
        return Response(await audience_counter.count_quickly(planned), status_code=200)
    if key is None:
        message = (
            "Add a `request_id`, such as `terms-2027`, or an Idempotency-Key header. It makes the request "
            "safe to repeat"
        )
        raise invalid_field("$.request_id", message, code="missing_request_id")
    # A repeated request gets its broadcast, even if its template or its audience has been deleted since.
    earlier = await broadcasts.by_key(request.user.owner, key)
    if earlier is None:
        planned = await broadcast_planner.plan(data, key, request.user)
        planned = replace(planned, message=await broadcast_planner.take_files(planned.message, request.user))
        earlier, added = await broadcast_states.create(planned, request.user)
        if added:
            broadcast_states.wake()
            return _accepted_response(earlier.broadcast, request.user)
    if earlier.fingerprint != fingerprint_of(data):
        raise Unprocessable(
            f"The key {key!r} was used for another request, which created broadcast {earlier.broadcast.id}. "
            "If this is a retry, do not send it again. Use a new key only for a different broadcast",
            code="idempotency_key_reused",
        )
    return _accepted_response(earlier.broadcast, request.user, replayed=True)


routes.add_dry_run(
    send_broadcast,
    ResponseSpec(BroadcastPlan, description="Nothing was sent", examples=[Example(value=examples.PLAN)]),
    name="dryRunBroadcast",
    summary="Count who would get a broadcast",
    text="Counts the users who would get the broadcast, and why the others would not.",
)


@routes.post(
    "/test",
    status_code=202,
    summary="Send a broadcast to yourself first",
    operation_class=example_of(request=examples.NEW_TEST, response_body=examples.TESTED),
    errors={
        403: SENDER_NOT_ALLOWED,
        413: TOO_LARGE,
        422: f"{CONTENT}, `unknown_user`, `shared_address` or `unconfirmed_address`: `errors` lists each "
        "invalid field",
        503: SERVICE_DOWN,
    },
)
async def test_broadcast(
    data: JSONBody[NewBroadcastTest],
    request: AuthenticatedRequest,
    broadcast_planner: NamedDependency[BroadcastPlanner],
    acceptance: NamedDependency[RequestAcceptor],
) -> Accepted:
    """Sends the notification of a broadcast to one recipient, immediately."""
    wanted, warnings = await broadcast_planner.plan_test(data, request.user)
    accepted = await acceptance.accept(Submission(wanted, None, request.user, usage_of(request)))
    return msgspec.structs.replace(accepted.response, warnings=warnings)


@routes.get(
    summary="List broadcasts, newest first",
    operation_class=example_of(response_body=examples.BROADCASTS),
    errors={400: BAD_PAGE, 422: "`invalid_request`", 503: UNAVAILABLE},
)
async def list_broadcasts(
    *,
    request: AuthenticatedRequest,
    broadcasts: Store,
    outage_finder: Outages,
    broadcast_recipients: NamedDependency[RecipientStore],
    user_ids: NamedDependency[UserIdResolver],
    status: InState = None,
    user_id: OfUser = None,
    cursor: Cursor = None,
    limit: PageSize = 50,
) -> Broadcasts:
    """Lists the broadcasts of your API key with their progress. `broadcasts:read` lists those of all keys."""
    before = position_of(cursor)
    user = uuid_of(await user_ids.find_for_filter(user_id) or user_id) if user_id else None
    if user_id and user is None:
        return Broadcasts(broadcasts=[], next_cursor=None)
    owner = owner_filter_for(request.user, Scope.BROADCASTS_READ)
    found = await broadcasts.page(owner, status=status, user_id=user, before=before, limit=limit + 1)
    page, next_cursor = page_of(found, limit)
    if user:
        page = [await broadcast_recipients.with_user(one, user) for one in page]
    return Broadcasts(broadcasts=await with_outages(page, outage_finder), next_cursor=next_cursor)


@routes.get(
    "/{broadcast_id:str}",
    summary="Read a broadcast",
    operation_class=example_of(response_body=examples.BROADCAST),
)
async def read_broadcast(
    broadcast_id: IdInPath,
    request: AuthenticatedRequest,
    broadcasts: Store,
    broadcast_planner: NamedDependency[BroadcastPlanner],
    outage_finder: Outages,
) -> Broadcast:
    """Returns a broadcast with its progress. If you cannot change it, it has the warning `read_only`."""
    found = await find_broadcast(broadcasts, broadcast_id, request.user, to_read=True)
    (found,) = await with_outages([found], outage_finder)
    return await with_newer_template(found, broadcast_planner.templates)


@routes.get(
    "/{broadcast_id:str}/recipients",
    summary="List the recipients of a broadcast",
    operation_class=example_of(response_body=examples.RECIPIENTS),
    errors={400: BAD_PAGE, 422: "`invalid_request`", 503: f"{DOWN} or `users_unavailable`"},
)
async def list_broadcast_recipients(
    *,
    broadcast_id: IdInPath,
    request: AuthenticatedRequest,
    broadcasts: Store,
    broadcast_recipients: NamedDependency[RecipientStore],
    recipient_addresses: NamedDependency[RecipientAddresses],
    outcome: Outcome = None,
    reason: Because = None,
    addresses: Addresses = False,
    cursor: Cursor = None,
    limit: PageSize = 50,
) -> BroadcastRecipients:
    """Lists everyone in the audience with the outcome, including users who were skipped."""
    broadcast = await find_broadcast(broadcasts, broadcast_id, request.user, to_read=True)
    after = position_of(cursor)
    found = await broadcast_recipients.page(
        broadcast.id, broadcast.status, outcome=outcome, reason=reason, after=after, limit=limit + 1
    )
    page, next_cursor = page_of(found, limit)
    if addresses:
        page = await recipient_addresses.add(page, broadcast.notification.channel, request.user)
    return BroadcastRecipients(recipients=page, next_cursor=next_cursor)


@routes.post(
    "/{broadcast_id:str}/pause",
    status_code=HTTPStatus.OK,
    summary="Pause a broadcast",
    operation_class=example_of(response_body=examples.BROADCAST),
    errors={409: ENDED},
)
async def pause_broadcast(
    broadcast_id: IdInPath, request: AuthenticatedRequest, broadcasts: Store, broadcast_states: States
) -> Broadcast:
    """Stops sending within a few seconds, until you resume the broadcast. Pausing it twice is not an error.

    Waiting notifications are cancelled. Their recipients get new ones when you resume the broadcast.
    """
    found = await find_broadcast(broadcasts, broadcast_id, request.user)
    await broadcast_states.apply_for_caller(PAUSE, found.id, request.user)
    return await _read_ongoing_broadcast(broadcasts, broadcast_id, request.user)


@routes.post(
    "/{broadcast_id:str}/resume",
    status_code=HTTPStatus.OK,
    summary="Resume a broadcast",
    operation_class=example_of(response_body=examples.BROADCAST),
    errors={403: SENDER_NOT_ALLOWED, 409: f"{ENDED}, {NOT_EDITABLE}", 422: UNFIT_VERSION, 503: SERVICE_DOWN},
)
async def resume_broadcast(
    *,
    broadcast_id: IdInPath,
    request: AuthenticatedRequest,
    broadcasts: Store,
    broadcast_planner: NamedDependency[BroadcastPlanner],
    broadcast_editor: NamedDependency[BroadcastEditor],
    broadcast_states: States,
    newest_template: NewestTemplate = False,
) -> Broadcast:
    """Continues with the recipients who have not got the notification yet.

    The broadcast keeps the version of its template, unless you set `newest_template`. If there is a newer
    one, the response has the warning `outdated_template`.
    """
    found = await find_broadcast(broadcasts, broadcast_id, request.user)
    if request.user.senders and (message := await broadcasts.message(found.id)):
        await broadcast_planner.check_sender(message, request.user)
    if newest_template and found.status in ONGOING:
        await broadcast_editor.use_newest_template(found, request.user)
    await broadcast_states.apply_for_caller(RESUME, found.id, request.user)
    resumed = await _read_ongoing_broadcast(broadcasts, broadcast_id, request.user)
    return await with_newer_template(resumed, broadcast_planner.templates)


@routes.delete(
    "/{broadcast_id:str}",
    status_code=HTTPStatus.OK,
    summary="Stop a broadcast",
    operation_class=example_of(response_body=examples.STOPPED),
    errors={409: "`broadcast_ended`: It has already finished"},
)
async def stop_broadcast(
    broadcast_id: IdInPath, request: AuthenticatedRequest, broadcasts: Store, broadcast_states: States
) -> Broadcast:
    """Stops a broadcast permanently, and cancels waiting notifications. Stopping it twice is not an error."""
    found = await find_broadcast(broadcasts, broadcast_id, request.user)
    await broadcast_states.apply_for_caller(STOP, found.id, request.user)
    found = await find_broadcast(broadcasts, broadcast_id, request.user)
    if found.status is BroadcastStatus.FINISHED:
        raise Conflict("The broadcast has already finished", code="broadcast_ended")
    return redact_for_caller(found, request.user)


def _accepted_response(
    broadcast: Broadcast, caller: Principal, *, replayed: bool = False
) -> Response[Broadcast | BroadcastPlan]:
    headers = {"Location": f"{routes.path}/{broadcast.id}"}
    if replayed:
        headers["Idempotent-Replayed"] = "true"
    return Response(redact_for_caller(broadcast, caller), status_code=202, headers=headers)


async def _read_ongoing_broadcast(
    broadcasts: BroadcastStore, broadcast_id: str, caller: Principal
) -> Broadcast:
    """Read a broadcast for the response to a change of its state, and check that it has not ended.

    Raises:
        Conflict: the broadcast has ended.
    """
    found = await find_broadcast(broadcasts, broadcast_id, caller)
    if found.status not in ONGOING:
        raise broadcast_ended_error(found.status)
    return redact_for_caller(found, caller)


def redact_for_caller(broadcast: Broadcast, caller: Principal) -> Broadcast:
    """The broadcast, without its content if the caller must not read notifications."""
    if caller.may(Scope.NOTIFICATIONS_READ):
        return broadcast
    kept = broadcast.notification
    # A caller who can only send does not see the content that others have written.
    notification = BroadcastNotification(channel=kept.channel, template_id=kept.template_id)
    return msgspec.structs.replace(broadcast, notification=notification, revisions=[])


async def find_broadcast(
    broadcasts: BroadcastStore, broadcast_id: str, caller: Principal, *, to_read: bool = False
) -> Broadcast:
    """The broadcast with the id in a path, if the caller may change it, or with `to_read`, read it.

    Raises:
        NotFound: `unknown_broadcast`.
    """
    owner = owner_filter_for(caller, Scope.BROADCASTS_READ if to_read else Scope.EVERYTHING)
    found = BROADCAST.found(await broadcasts.find(BROADCAST.id_of(broadcast_id), owner), broadcast_id)
    if owner_filter_for(caller) in {None, found.owner}:
        return found.broadcast
    return msgspec.structs.replace(found.broadcast, warnings=[*found.broadcast.warnings, READ_ONLY])
