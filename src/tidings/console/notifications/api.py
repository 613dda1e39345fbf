"""The list of notifications, and the page of one."""

import asyncio
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Mapping
from contextlib import suppress
from dataclasses import replace
from typing import Any, Final
from uuid import UUID

from litestar import Request, Response, get, post
from litestar.di import NamedDependency
from litestar.params import FromPath, FromQuery
from litestar.response import Redirect, Stream
from litestar.types import ControllerRouterHandler

from tidings.client.http import RemoteProblem, RemoteUnavailable
from tidings.console.layout.addresses import address_or_note
from tidings.console.layout.forms import form_of
from tidings.console.layout.letters import letter
from tidings.console.layout.pages import Pages
from tidings.console.layout.people import is_id, people_with
from tidings.console.layout.request_context import RequestContext
from tidings.console.layout.spreadsheets import ROWS_AT_ONCE, download, some
from tidings.console.notifications.filters import LINKED, ListFilter, asked_in
from tidings.console.notifications.live import told
from tidings.console.notifications.one import RefusedForm, show_one
from tidings.console.notifications.secrets import deleted_secrets
from tidings.console.notifications.stopping import STOPPING_ROUTES
from tidings.console.variables.fields import by_field
from tidings.console.variables.reading import values_of
from tidings.contracts.codes import Channel, Reason
from tidings.contracts.notifications import Notification, Notifications
from tidings.contracts.scopes import Scope
from tidings.contracts.users import ADDRESS_FIELDS, User

AnyRequest = Request[Any, Any, Any]

REGION: Final = "X-Region"
"""With this header, the script names the part of the page that it loads."""
COLUMNS: Final = (
    "accepted_at",
    "updated_at",
    "status",
    "reason",
    "channel",
    "template_id",
    "template_version",
    "user_id",
    "request_id",
    "id",
    "priority",
    "locale",
    "send_at",
    "expires_at",
    "sandbox",
    "replay_of",
    "group_id",
    "schedule_id",
    "broadcast_id",
    "subject",
)


@get("/notifications")
async def list_notifications(
    request: AnyRequest,
    context: NamedDependency[RequestContext],
    pages: NamedDependency[Pages],
    cursor: FromQuery[str | None] = None,
) -> Response[str]:
    """The notifications that match the filter in the address, newest first."""
    wanted = await asked_in(request.query_params, context)
    return await _list(request, context, pages, wanted, cursor)


@post("/notifications", status_code=200)
async def filter_notifications(
    request: AnyRequest, context: NamedDependency[RequestContext], pages: NamedDependency[Pages]
) -> Response[Any]:
    """Open the list with the filter of a form.

    A person can be named by their address, which does not become part of the page's address.
    """
    wanted = await asked_in(form_of(request).query(), context)
    person = wanted.given.get("user_id")
    if wanted.faults or (person and not is_id(person)):
        return await _list(request, context, pages, wanted)
    return Redirect(wanted.address("/notifications"), status_code=303)


async def _list(
    request: AnyRequest, context: RequestContext, pages: Pages, wanted: ListFilter, cursor: str | None = None
) -> Response[str]:
    (page, faults), templates = await asyncio.gather(
        _page(context, wanted, cursor), _template_ids(context, wanted=REGION not in request.headers)
    )
    return pages.render(
        "notifications/list.html",
        context,
        filter=replace(wanted, faults=faults),
        linked=LINKED,
        channels=list(Channel),
        reasons=list(Reason),
        templates=templates,
        found=page.notifications,
        people=await people_with(context, (one.user_id for one in page.notifications)),
        fresh=cursor is None and not faults,
        older=page.next_cursor and wanted.address("/notifications", cursor=page.next_cursor),
    )


@get("/notifications.csv")
async def download_notifications(
    request: AnyRequest, context: NamedDependency[RequestContext]
) -> Response[Any]:
    """All notifications that match the filter, as a file."""
    wanted = await asked_in(request.query_params, context)
    if wanted.faults:
        return Redirect(wanted.address("/notifications"), status_code=303)
    columns = {name: _column(name) for name in COLUMNS}
    if context.may(Scope.USERS_READ):
        columns |= {
            "name": lambda row: getattr(row[1], "name", None),
            "email": _address("email"),
            "external_id": _external_id,
            "phone": _address("phone"),
        }
    rows = _with_people(context, context.tidings.notifications.find(**wanted.asked))
    return await download("notifications", rows, columns)


@get("/notifications/{notification_id:uuid}")
async def show_notification(
    notification_id: FromPath[UUID],
    context: NamedDependency[RequestContext],
    pages: NamedDependency[Pages],
    view: FromQuery[str] = "",
    *,
    images: FromQuery[bool] = False,
    again: FromQuery[bool] = False,
) -> Response[str]:
    """One notification: its timeline, the reason for its state, and its content."""
    return await show_one(notification_id, context, pages, view=view, images=images, again=again)


@get("/notifications/{notification_id:uuid}/letter")
async def show_letter(
    notification_id: FromPath[UUID],
    context: NamedDependency[RequestContext],
    *,
    images: FromQuery[bool] = False,
) -> Response[str]:
    """The HTML of an email, for a frame. It runs no scripts, and loads images only on request."""
    content = await context.tidings.notifications.content(notification_id)
    return letter(content.email.html if content.email else None, images=images)


@get("/notifications/{notification_id:uuid}/events")
async def follow_notification(
    notification_id: FromPath[UUID], context: NamedDependency[RequestContext]
) -> Stream:
    """Tell the page of a notification about new steps."""
    steps = context.tidings.notifications.events(notification_id, follow=True)
    headers = {"Cache-Control": "no-store", "X-Accel-Buffering": "no"}
    return Stream(told(steps), media_type="text/event-stream", headers=headers)


@post("/notifications/{notification_id:uuid}/stop")
async def stop_notification(
    notification_id: FromPath[UUID],
    request: AnyRequest,
    context: NamedDependency[RequestContext],
    pages: NamedDependency[Pages],
) -> Response[Any]:
    """Cancel a notification that no worker has begun to send."""
    reason = form_of(request).text("reason").strip()
    try:
        await context.tidings.notifications.cancel(notification_id, reason=reason[:200] or None)
    except RemoteProblem as error:
        refused = RefusedForm("stop", error.problem.detail, reason)
        return await show_one(notification_id, context, pages, refused=refused)
    return Redirect(f"/notifications/{notification_id}", status_code=303)


@post("/notifications/{notification_id:uuid}/repeat")
async def repeat_notification(
    notification_id: FromPath[UUID],
    request: AnyRequest,
    context: NamedDependency[RequestContext],
    pages: NamedDependency[Pages],
) -> Response[Any]:
    """Send a notification again. The form has a key, so two clicks send only one."""
    form = form_of(request)
    reason = form.text("note").strip()
    secrets = await deleted_secrets(context, await context.tidings.notifications.read(notification_id))
    typed = {name: form.text(name) for name in form.fields}
    variables, faults = values_of(secrets.shape, {**typed, **secrets.typed})
    if faults:
        refused = RefusedForm("again", "Secret values are missing", reason, typed, faults)
        return await show_one(notification_id, context, pages, refused=refused)
    try:
        made = await context.tidings.notifications.repeat(
            notification_id,
            reason=reason[:200] or None,
            ignore_expiry=bool(form.text("ignore_expiry")),
            variables=variables,
            to_current_address=bool(form.text("to_current_address")),
            key=form.text("key") or None,
        )
    except RemoteProblem as error:
        refused = RefusedForm("again", error.problem.detail, reason, typed, by_field(error.errors))
        return await show_one(notification_id, context, pages, refused=refused)
    return Redirect(f"/notifications/{made.id}", status_code=303)


NOTIFICATION_ROUTES: list[ControllerRouterHandler] = [
    list_notifications,
    filter_notifications,
    download_notifications,
    show_notification,
    show_letter,
    follow_notification,
    stop_notification,
    repeat_notification,
    *STOPPING_ROUTES,
]


async def _page(
    context: RequestContext, wanted: ListFilter, cursor: str | None
) -> tuple[Notifications, Mapping[str, str]]:
    """One page of the matching notifications, and any errors in the filter."""
    nothing = Notifications(notifications=[])
    if wanted.faults:
        return nothing, wanted.faults
    try:
        return await context.tidings.notifications.find(**wanted.asked).page(cursor=cursor), {}
    except RemoteProblem as refused:
        if not refused.errors:
            raise
        return nothing, {one.field.removeprefix("$."): one.message for one in refused.errors}


async def _template_ids(context: RequestContext, *, wanted: bool) -> list[str]:
    """The choices for the template field. A page that only refreshes its list already has them."""
    if not (wanted and context.may("templates:read")):
        return []
    with suppress(RemoteProblem, RemoteUnavailable):
        return [one.id for one in (await context.tidings.authoring.find().page(limit=200)).templates]
    return []


Recipient = tuple[Notification, User | None]


async def _with_people(
    context: RequestContext, notifications: AsyncIterator[Notification]
) -> AsyncGenerator[Recipient, None]:
    """Each notification with its recipient. Recipients are looked up together, after the first one."""
    most = 1
    while batch := [one async for one in some(notifications, most)]:
        people = await people_with(context, (one.user_id for one in batch))
        for one in batch:
            yield one, people.get(one.user_id)
        most = ROWS_AT_ONCE


def _column(name: str) -> Callable[[Recipient], object]:
    return lambda row: getattr(row[0], name)


def _address(field: str) -> Callable[[Recipient], object]:
    return lambda row: address_or_note(row[0]) if ADDRESS_FIELDS[row[0].channel].address == field else None


def _external_id(row: Recipient) -> str | None:
    one, person = row
    return getattr(one.recipient, "external_id", None) or getattr(person, "external_id", None)
