"""The HTTP API for schedules."""

import asyncio
from http import HTTPStatus
from typing import Annotated

import msgspec
from litestar import Request, Response, delete, get, post
from litestar.datastructures import State
from litestar.di import NamedDependency
from litestar.params import FromPath, JSONBody, QueryParameter
from litestar.types import ControllerRouterHandler
from msgspec import structs

from tidings.contracts.schedules import (
    NewSchedule,
    RecurringNotification,
    Schedule,
    Schedules,
    ScheduleStatus,
)
from tidings.contracts.scopes import Scope
from tidings.gateway.accept.senders import SENDER_NOT_ALLOWED
from tidings.gateway.credentials.reach import owner_for
from tidings.gateway.schedules import examples
from tidings.gateway.schedules.planner import Planner
from tidings.gateway.schedules.spellings import respelled_schedule
from tidings.gateway.schedules.store import MOST_SCHEDULES, ScheduleStore, StoredSchedule
from tidings.kit.auth import Principal, requires
from tidings.kit.errors import Conflict
from tidings.kit.http.examples import example_of
from tidings.kit.http.pages import Cursor, PageSize, page_of, position_of
from tidings.kit.http.problems import refusals
from tidings.kit.http.resources import Resource

READ = [requires("notifications:read")]
WRITE = [requires("notifications:write")]
TAGS = ["schedules"]
SCHEDULE = Resource("schedule", code="unknown_schedule")
PATH = "/v1/schedules"
ONE = PATH + "/{schedule_id:str}"
UNKNOWN = "`unknown_schedule`: The schedule does not exist or belongs to another API key"
DOWN = "`database_unavailable`"
AWAY = (
    "`database_unavailable` or `users_unavailable`: The recipient or their time zone cannot be looked "
    "up. Retry after `Retry-After`"
)
INVALID = (
    "`invalid_request`, `invalid_rule`, `no_occurrence`, `too_far_ahead`, `unknown_user`, `unknown_sender`, "
    "`unknown_template`, `template_lacks_channel`, `archived_template`, `missing_variable`, "
    "`invalid_variables` or `repeated_channel`: `errors` lists each invalid field"
)

Keeping = NamedDependency[ScheduleStore]
Planning = NamedDependency[Planner]
Asking = Request[Principal, None, State]
OfTemplate = Annotated[
    str | None,
    QueryParameter(pattern=r"^[^\x00]{1,100}(?!\n)$", description="Only schedules with this template"),
]
InState = Annotated[ScheduleStatus | None, QueryParameter(description="Only schedules in this state")]


@post(
    PATH,
    guards=WRITE,
    tags=TAGS,
    summary="Create a schedule",
    operation_class=example_of(request=examples.NEW, answer=examples.SCHEDULE),
    responses=refusals(
        {
            403: SENDER_NOT_ALLOWED,
            409: "`too_many_schedules`",
            413: "`body_too_large`",
            422: INVALID,
            503: AWAY,
        }
    ),
)
async def add_schedule(
    data: JSONBody[NewSchedule], request: Asking, schedules: Keeping, planner: Planning
) -> Response[Schedule]:
    """Sends a notification at each occurrence of a rule, in the schedule's time zone."""
    new, zone, first, warnings = await planner.begin(respelled_schedule(data), request.user)
    added = await schedules.add(request.user, new, zone.key, first)
    if added is None:
        message = f"This API key has {MOST_SCHEDULES:,} schedules, which is the limit. End one first"
        raise Conflict(message, code="too_many_schedules")
    schedule = msgspec.structs.replace(await planner.shown(added), warnings=warnings)
    return Response(schedule, headers={"Location": f"{PATH}/{schedule.id}"})


@get(
    PATH,
    guards=READ,
    tags=TAGS,
    summary="List schedules, newest first",
    operation_class=example_of(answer=examples.SCHEDULES),
    responses=refusals(
        {400: "`malformed_request` or `bad_cursor`", 422: "`invalid_request`", 503: DOWN},
    ),
)
async def list_schedules(
    *,
    request: Asking,
    schedules: Keeping,
    planner: Planning,
    status: InState = None,
    template_id: OfTemplate = None,
    cursor: Cursor = None,
    limit: PageSize = 50,
) -> Schedules:
    """Lists the schedules of your API key with their next times. The scope `*` lists all schedules."""
    found = await schedules.page(
        owner_for(request.user),
        status=status,
        template_id=template_id,
        before=position_of(cursor),
        limit=limit + 1,
    )
    page, next_cursor = page_of(found, limit)
    shown = await asyncio.gather(*map(planner.without_secrets, page))
    return Schedules(schedules=shown, next_cursor=next_cursor)


@get(
    ONE,
    guards=READ,
    tags=TAGS,
    summary="Read a schedule",
    operation_class=example_of(answer=examples.SCHEDULE),
    responses=refusals({404: UNKNOWN, 503: DOWN}),
)
async def read_schedule(
    schedule_id: FromPath[str], request: Asking, schedules: Keeping, planner: Planning
) -> Schedule:
    """Shows a schedule with its next five times. Dots stand for secret values."""
    return await planner.shown(await _found_for(request.user, schedules, schedule_id))


@post(
    ONE + "/pause",
    status_code=HTTPStatus.OK,
    guards=WRITE,
    tags=TAGS,
    summary="Pause a schedule",
    operation_class=example_of(answer=examples.SCHEDULE),
    responses=refusals({404: UNKNOWN, 409: "`schedule_ended`", 503: DOWN}),
)
async def pause_schedule(
    schedule_id: FromPath[str], request: Asking, schedules: Keeping, planner: Planning
) -> Schedule:
    """Nothing is sent until you resume the schedule. Pausing it twice is not an error."""
    found = await _found_for(request.user, schedules, schedule_id)
    await schedules.pause(found.schedule.id, actor=request.user.owner)
    return await _going_on(schedule_id, request.user, schedules, planner)


@post(
    ONE + "/resume",
    status_code=HTTPStatus.OK,
    guards=WRITE,
    tags=TAGS,
    summary="Resume a schedule",
    operation_class=example_of(answer=examples.SCHEDULE),
    responses=refusals(
        {
            403: SENDER_NOT_ALLOWED,
            404: UNKNOWN,
            409: "`schedule_ended`",
            422: "`no_occurrence` or `unknown_user`",
            503: AWAY,
        }
    ),
)
async def resume_schedule(
    schedule_id: FromPath[str], request: Asking, schedules: Keeping, planner: Planning
) -> Schedule:
    """Continues with the next occurrence. Occurrences during the pause are not sent."""
    found = await _found_for(request.user, schedules, schedule_id)
    if found.schedule.status is ScheduleStatus.PAUSED:
        await planner.check_sender(found, request.user)
        zone, first = await planner.next_of(found)
        await schedules.resume(found.schedule.id, zone.key, first, actor=request.user.owner)
    return await _going_on(schedule_id, request.user, schedules, planner)


@delete(ONE, guards=WRITE, tags=TAGS, summary="End a schedule", responses=refusals({404: UNKNOWN, 503: DOWN}))
async def end_schedule(schedule_id: FromPath[str], request: Asking, schedules: Keeping) -> None:
    """Ends a schedule permanently. Notifications that it has created do not change."""
    found = await _found_for(request.user, schedules, schedule_id)
    await schedules.end(found.schedule.id, actor=request.user.owner)


SCHEDULE_ROUTES: list[ControllerRouterHandler] = [
    add_schedule,
    list_schedules,
    read_schedule,
    pause_schedule,
    resume_schedule,
    end_schedule,
]


async def _going_on(
    schedule_id: str, principal: Principal, schedules: ScheduleStore, planner: Planner
) -> Schedule:
    """The schedule after a change.

    Raises:
        Conflict: the schedule has ended.
    """
    schedule = await planner.shown(await _found_for(principal, schedules, schedule_id))
    if schedule.status is ScheduleStatus.ENDED:
        message = f"The schedule {schedule_id} has ended. Create another one"
        raise Conflict(message, code="schedule_ended")
    if principal.may(Scope.NOTIFICATIONS_READ):
        return schedule
    kept = schedule.notification
    # A caller who can only send does not see the content that others have written.
    return structs.replace(
        schedule,
        notification=RecurringNotification(
            channel=kept.channel, user_id=kept.user_id, template_id=kept.template_id
        ),
    )


async def _found_for(principal: Principal, store: ScheduleStore, schedule_id: str) -> StoredSchedule:
    """The schedule that a path names.

    Raises:
        NotFound: it does not exist, or belongs to another API key.
    """
    found = await store.find(SCHEDULE.id_of(schedule_id), owner_for(principal))
    return SCHEDULE.found(found, schedule_id)
