"""Cancels all waiting notifications of a filter: first counts them, then cancels a thousand at a time."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any
from uuid import UUID

from litestar import Response
from litestar.response import Redirect

from tidings.console.layout.pages import redirect
from tidings.console.layout.request_context import SignedIn
from tidings.console.notifications.filters import GROUPS, ListFilter, read_list_filter
from tidings.contracts.cancels import MAX_LEFT, NewCancels
from tidings.contracts.notifications import NotificationFilter
from tidings.kit.http.routes import Routes
from tidings.kit.ids import uuid_of

routes = Routes("/notifications/stop")


@dataclass(frozen=True, slots=True)
class StopProgress:
    """The results so far. `refused` lists notifications that could not be cancelled, as `<id> <code>`."""

    stopped: int
    refused: Sequence[str]
    before: UUID | None


@routes.get()
async def ask_first(context: SignedIn) -> Response[Any]:
    """Ask for confirmation, with the number of notifications that would be cancelled."""
    wanted = await read_list_filter(context.query, context)
    if wanted.faults:
        return _redirect_to_list(wanted)
    planned = await context.tidings.notifications.cancel_many(
        NewCancels(filter=_build_waiting_filter(wanted), dry_run=True)
    )
    return context.render(
        "notifications/stop.html", filter=wanted, waiting=planned.left, most=MAX_LEFT, progress=None
    )


@routes.post()
async def stop_some(context: SignedIn) -> Response[Any]:
    """Cancel the next thousand. The page continues automatically while there are any."""
    form = context.form
    wanted = await read_list_filter(form.query(), context)
    before = uuid_of(form.text("before"))
    reason = form.text("note").strip()
    if wanted.faults:
        return _redirect_to_list(wanted)
    answer = await context.tidings.notifications.cancel_many(
        NewCancels(filter=_build_waiting_filter(wanted), before=before, reason=reason[:200] or None)
    )
    # The form has the results of the previous pages.
    progress = StopProgress(
        (form.number("stopped") or 0) + answer.cancelled,
        form.texts("refused") + [f"{item.id} {item.problem.code}" for item in answer.items if item.problem],
        answer.items[-1].id if answer.items else before,
    )
    return context.render(
        "notifications/stop.html",
        filter=wanted,
        waiting=answer.left,
        most=MAX_LEFT,
        progress=progress,
        reason=reason,
    )


def _redirect_to_list(wanted: ListFilter) -> Redirect:
    """Back to the list, which shows the error. Without a part of its filter, more would be cancelled."""
    return redirect(wanted.address("/notifications"))


def _build_waiting_filter(wanted: ListFilter) -> NotificationFilter:
    return NotificationFilter(**{"status": GROUPS["waiting"], **wanted.asked})
