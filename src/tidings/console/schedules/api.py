"""The list of schedules, and the page of one."""

from typing import Any, Final
from uuid import UUID

from litestar import Response
from litestar.exceptions import NotFoundException
from litestar.params import FromPath, FromQuery

from tidings.console.layout.pages import address_of, redirect
from tidings.console.layout.people import names_of
from tidings.console.layout.request_context import RequestContext, SignedIn
from tidings.console.layout.submitting import Rejection, submit
from tidings.console.layout.words import indented
from tidings.console.schedules.words import STATES, describe_schedule
from tidings.contracts.schedules import ScheduleStatus
from tidings.kit.http.routes import Routes

REFUSED: Final = {"schedule_ended", "no_occurrence", "unknown_user"}
"""Reasons why a schedule cannot be resumed, which its page shows."""

routes = Routes("/schedules")


@routes.get()
async def schedules(
    context: SignedIn, status: FromQuery[str] = "", user_id: FromQuery[str] = "", cursor: FromQuery[str] = ""
) -> Response[str]:
    """All schedules, or those in one state or of one user, newest first."""
    wanted = ScheduleStatus(status) if status in set(ScheduleStatus) else None
    page = await context.tidings.schedules.find(status=wanted, user_id=user_id or None, all_keys=True).page(
        cursor=cursor or None
    )
    found = page.schedules
    return context.render(
        "schedules/list.html",
        found=[describe_schedule(one) for one in found],
        names=await names_of(context, (one.notification.user_id or "" for one in found)),
        states=[{"status": state.value, "word": label.word} for state, label in STATES.items()],
        chosen=wanted or "",
        user_id=user_id,
        older=page.next_cursor
        and address_of("/schedules", status=wanted, user_id=user_id, cursor=page.next_cursor),
    )


@routes.get("/{schedule_id:uuid}")
async def show_schedule(schedule_id: FromPath[UUID], context: SignedIn) -> Response[str]:
    """A schedule with its next times."""
    return await _render_schedule_page(schedule_id, context)


@routes.post("/{schedule_id:uuid}/{action:str}")
async def change_schedule(
    schedule_id: FromPath[UUID], action: FromPath[str], context: SignedIn
) -> Response[Any]:
    """Pause, resume or end a schedule."""
    client = context.tidings.schedules
    actions = {"pause": client.pause, "resume": client.resume, "end": client.end}
    if action not in actions:
        raise NotFoundException
    changed = await submit(actions[action](schedule_id), only=REFUSED)
    if isinstance(changed, Rejection):
        return await _render_schedule_page(schedule_id, context, fault=changed.detail)
    return redirect(f"/schedules/{schedule_id}")


async def _render_schedule_page(
    schedule_id: UUID, context: RequestContext, *, fault: str = ""
) -> Response[str]:
    schedule = await context.tidings.schedules.read(schedule_id)
    return context.render(
        "schedules/one.html",
        status=409 if fault else 200,
        **describe_schedule(schedule),
        names=await names_of(context, [schedule.notification.user_id or ""]),
        path_of=f"/schedules/{schedule_id}",
        over=schedule.status is ScheduleStatus.ENDED,
        variables=indented(schedule.notification.variables),
        fault=fault,
    )
