"""The HTTP API for schedules."""

import asyncio
from http import HTTPStatus
from typing import Annotated

import msgspec
from litestar import Response
from litestar.di import NamedDependency
from litestar.params import JSONBody, QueryParameter
from msgspec import structs

from tidings.contracts.schedules import (
    NewSchedule,
    RecurringNotification,
    Schedule,
    Schedules,
    ScheduleStatus,
)
from tidings.contracts.scopes import Scope
from tidings.gateway.access.credentials.visibility import owner_filter_for
from tidings.gateway.history.search.filters import TEXT
from tidings.gateway.history.search.user_ids import UNAVAILABLE, UserIdResolver
from tidings.gateway.sending.accept.senders import SENDER_NOT_ALLOWED
from tidings.gateway.sending.schedules import examples
from tidings.gateway.sending.schedules.planner import SchedulePlanner
from tidings.gateway.sending.schedules.rule import normalize_schedule
from tidings.gateway.sending.schedules.store import MAX_SCHEDULES, Duplicate, ScheduleStore, StoredSchedule
from tidings.kit.errors import Conflict
from tidings.kit.http.examples import example_of
from tidings.kit.http.pages import Cursor, PageSize, page_of, position_of
from tidings.kit.http.resources import IdInPath, Resource
from tidings.kit.http.routes import Routes
from tidings.kit.security.auth import AuthenticatedRequest, Principal, requires

SCHEDULE = Resource("schedule", code="unknown_schedule")
UNKNOWN = "`unknown_schedule`: The schedule does not exist or is not visible to your API key"
ENDED = "`schedule_ended`"
DOWN = "`database_unavailable`"
SERVICE_DOWN = (
    "`database_unavailable` or `users_unavailable`: The recipient or their time zone cannot be looked "
    "up. Retry after `Retry-After`"
)
INVALID = (
    "`invalid_request`, `invalid_rule`, `no_occurrence`, `too_far_ahead`, `unknown_user`, `unknown_sender`, "
    "`unknown_template`, `template_lacks_channel`, `archived_template`, `missing_variable`, `render_failed`, "
    "`missing_recipient`, `missing_category`, `unknown_category`, `missing_time_zone`, "
    "`time_without_offset`, `unfilled_tag`, `shared_address`, `unconfirmed_address`, "
    "`invalid_variables` or `repeated_channel`: `errors` lists each invalid field"
)

Store = NamedDependency[ScheduleStore]
Planning = NamedDependency[SchedulePlanner]
OfTemplate = Annotated[
    str | None,
    QueryParameter(pattern=r"^[^\x00]{1,100}(?!\n)$", description="Only schedules with this template"),
]
OfUser = Annotated[
    str | None,
    QueryParameter(
        pattern=TEXT, description="Only schedules for the user with this `id`, `external_id` or address"
    ),
]
AllKeys = Annotated[bool, QueryParameter(description="Also list the schedules of other API keys")]
InState = Annotated[ScheduleStatus | None, QueryParameter(description="Only schedules in this state")]


routes = Routes(
    "/v1/schedules",
    guards=[requires("notifications:read")],
    write_guards=[requires("notifications:write")],
    tags=["schedules"],
    not_found=UNKNOWN,
    errors={503: DOWN},
)


@routes.post(
    summary="Create a schedule",
    operation_class=example_of(request=examples.NEW, response_body=examples.SCHEDULE),
    errors={
        403: SENDER_NOT_ALLOWED,
        409: "`too_many_schedules`, or `duplicate_schedule`: `Location` names the schedule that exists",
        413: "`body_too_large`",
        422: INVALID,
        503: SERVICE_DOWN,
    },
)
async def add_schedule(
    data: JSONBody[NewSchedule], request: AuthenticatedRequest, schedules: Store, planner: Planning
) -> Response[Schedule]:
    """Sends a notification at each occurrence of a rule, in the schedule's time zone."""
    new, zone, first, warnings = await planner.plan_new(normalize_schedule(data), request.user)
    added = await schedules.add(request.user, new, zone.key, first)
    if isinstance(added, Duplicate):
        raise _duplicate_error(added)
    if added is None:
        message = f"This API key has {MAX_SCHEDULES:,} schedules, which is the limit. End one first"
        raise Conflict(message, code="too_many_schedules")
    schedule = msgspec.structs.replace(await planner.build_response(added, request.user), warnings=warnings)
    return Response(schedule, headers={"Location": f"{routes.path}/{schedule.id}"})


@routes.get(
    summary="List schedules, newest first",
    operation_class=example_of(response_body=examples.SCHEDULES),
    errors={400: "`malformed_request` or `bad_cursor`", 422: "`invalid_request`", 503: UNAVAILABLE},
)
async def list_schedules(
    *,
    request: AuthenticatedRequest,
    schedules: Store,
    planner: Planning,
    user_ids: NamedDependency[UserIdResolver],
    status: InState = None,
    template_id: OfTemplate = None,
    user_id: OfUser = None,
    all_keys: AllKeys = False,
    cursor: Cursor = None,
    limit: PageSize = 50,
) -> Schedules:
    """Lists the schedules of your API key with their next times.

    With `all_keys` or the scope `*`, a live key lists all schedules.
    """
    owner = owner_filter_for(request.user, Scope.NOTIFICATIONS_READ if all_keys else Scope.EVERYTHING)
    if user_id is not None:
        user_id = await user_ids.find_for_filter(user_id) or user_id
    before = position_of(cursor)
    found = await schedules.page(
        owner, status=status, template_id=template_id, user_id=user_id, before=before, limit=limit + 1
    )
    page, next_cursor = page_of(found, limit)
    shown = await asyncio.gather(*(planner.without_secrets(one, request.user) for one in page))
    return Schedules(schedules=shown, next_cursor=next_cursor)


@routes.get(
    "/{schedule_id:str}",
    summary="Read a schedule",
    operation_class=example_of(response_body=examples.SCHEDULE),
)
async def read_schedule(
    schedule_id: IdInPath, request: AuthenticatedRequest, schedules: Store, planner: Planning
) -> Schedule:
    """Shows a schedule with its next five times. Dots stand for secret values."""
    found = await _require_schedule(request.user, schedules, schedule_id)
    return await planner.build_response(found, request.user)


@routes.post(
    "/{schedule_id:str}/pause",
    status_code=HTTPStatus.OK,
    summary="Pause a schedule",
    operation_class=example_of(response_body=examples.SCHEDULE),
    errors={409: ENDED},
)
async def pause_schedule(
    schedule_id: IdInPath, request: AuthenticatedRequest, schedules: Store, planner: Planning
) -> Schedule:
    """Nothing is sent until you resume the schedule. Pausing it twice is not an error."""
    found = await _require_schedule(request.user, schedules, schedule_id)
    await schedules.pause(found.id, actor=request.user.owner)
    return await _read_ongoing_schedule(schedule_id, request.user, schedules, planner)


@routes.post(
    "/{schedule_id:str}/resume",
    status_code=HTTPStatus.OK,
    summary="Resume a schedule",
    operation_class=example_of(response_body=examples.SCHEDULE),
    errors={403: SENDER_NOT_ALLOWED, 409: ENDED, 422: "`no_occurrence` or `unknown_user`", 503: SERVICE_DOWN},
)
async def resume_schedule(
    schedule_id: IdInPath, request: AuthenticatedRequest, schedules: Store, planner: Planning
) -> Schedule:
    """Continues with the next occurrence. Occurrences during the pause are not sent."""
    found = await _require_schedule(request.user, schedules, schedule_id)
    if found.schedule.status is ScheduleStatus.PAUSED:
        await planner.check_sender(found, request.user)
        zone, first = await planner.find_next_occurrence(found)
        await schedules.resume(found.id, zone.key, first, actor=request.user.owner)
    return await _read_ongoing_schedule(schedule_id, request.user, schedules, planner)


@routes.delete("/{schedule_id:str}", summary="End a schedule")
async def end_schedule(schedule_id: IdInPath, request: AuthenticatedRequest, schedules: Store) -> None:
    """Ends a schedule permanently. Notifications that it has created do not change."""
    found = await _require_schedule(request.user, schedules, schedule_id)
    await schedules.end(found.id, actor=request.user.owner)


def _duplicate_error(same: Duplicate) -> Conflict:
    message = (
        f"The {same.status} schedule {same.id} has this notification for this user at the same times. Use "
        "that schedule, or end it first. If the user should get the notification twice, choose another `name`"
    )
    return Conflict(message, code="duplicate_schedule", headers={"Location": f"{routes.path}/{same.id}"})


async def _read_ongoing_schedule(
    schedule_id: str, principal: Principal, schedules: ScheduleStore, planner: SchedulePlanner
) -> Schedule:
    """Read a schedule for the response to a change of its state, and check that it has not ended.

    Raises:
        Conflict: the schedule has ended.
    """
    found = await _require_schedule(principal, schedules, schedule_id)
    schedule = await planner.build_response(found, principal)
    if schedule.status is ScheduleStatus.ENDED:
        message = f"The schedule {schedule_id} has ended. Create another one"
        raise Conflict(message, code="schedule_ended")
    if principal.may(Scope.NOTIFICATIONS_READ):
        return schedule
    kept = schedule.notification
    # A caller who can only send does not see the content that others have written.
    shown = RecurringNotification(channel=kept.channel, user_id=kept.user_id, template_id=kept.template_id)
    return structs.replace(schedule, notification=shown)


async def _require_schedule(principal: Principal, store: ScheduleStore, schedule_id: str) -> StoredSchedule:
    """The schedule that a path names.

    Raises:
        NotFound: it does not exist, or belongs to an API key whose notifications the caller cannot see.
    """
    found = await store.find(
        SCHEDULE.id_of(schedule_id), owner_filter_for(principal, Scope.NOTIFICATIONS_READ)
    )
    return SCHEDULE.found(found, schedule_id)
