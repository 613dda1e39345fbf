"""The list of notifications, and the page of one."""

import asyncio
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Mapping
from contextlib import aclosing, suppress
from dataclasses import replace
from typing import Any, Final
from uuid import UUID

from litestar import Response
from litestar.params import FromPath, FromQuery
from litestar.response import Stream

from tidings.client.event_stream import LiveStep
from tidings.client.http import RemoteProblem, RemoteUnavailable
from tidings.console.dead_letters.words import CHOOSE_ADDRESS
from tidings.console.layout.choices import template_ids
from tidings.console.layout.pages import letter, redirect
from tidings.console.layout.people import is_id, people_with
from tidings.console.layout.request_context import RequestContext, SignedIn
from tidings.console.layout.spreadsheets import download
from tidings.console.layout.submitting import INVALID_FIELDS, Rejection, submit
from tidings.console.layout.words import address_or_note
from tidings.console.notifications.filters import LINKED, ListFilter, read_list_filter
from tidings.console.notifications.one import RefusedForm, show_one
from tidings.console.notifications.secrets import deleted_secrets
from tidings.console.variables.fields import by_field
from tidings.console.variables.reading import values_of
from tidings.contracts.channels import CHANNELS, SINGLE_KINDS
from tidings.contracts.codes import Reason
from tidings.contracts.dead_letters import ADDRESS_CHANGED
from tidings.contracts.definitions import AddressKind
from tidings.contracts.email import EMAIL_ADDRESS
from tidings.contracts.notifications import Notification, Notifications
from tidings.contracts.scopes import Scope
from tidings.contracts.users import User
from tidings.kit.formats.spreadsheets import ROWS_AT_ONCE, take_rows
from tidings.kit.http.routes import Routes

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
LAST_COLUMNS: Final = ("topic", "actor_id", "digest_id")
"""These follow the person's columns, whose positions spreadsheets may rely on."""
HEARTBEAT_SECONDS: Final = 15.0
"""A closed connection is only noticed when something is written to it."""

routes = Routes("/notifications")


@routes.get()
async def list_notifications(context: SignedIn, cursor: FromQuery[str | None] = None) -> Response[str]:
    """The notifications that match the filter in the address, newest first."""
    return await _render_list_page(context, await read_list_filter(context.query, context), cursor)


@routes.post()
async def filter_notifications(context: SignedIn) -> Response[Any]:
    """Open the list with the filter of a form.

    A person can be named by their address, which does not become part of the page's address.
    """
    wanted = await read_list_filter(context.form.query(), context)
    person = wanted.given.get("user_id")
    if wanted.faults or (person and not is_id(person)):
        return await _render_list_page(context, wanted)
    return redirect(wanted.address("/notifications"))


async def _render_list_page(
    context: RequestContext, wanted: ListFilter, cursor: str | None = None
) -> Response[str]:
    (page, faults), templates = await asyncio.gather(
        _fetch_notifications(context, wanted, cursor), _template_ids(context, wanted=not context.region)
    )
    return context.render(
        "notifications/list.html",
        filter=replace(wanted, faults=faults),
        linked=LINKED,
        channels=context.channels,
        reasons=list(Reason),
        templates=templates,
        found=page.notifications,
        people=await people_with(context, (one.user_id for one in page.notifications)),
        fresh=cursor is None and not faults,
        older=page.next_cursor and wanted.address("/notifications", cursor=page.next_cursor),
    )


@routes.get(".csv")
async def download_notifications(context: SignedIn) -> Response[Any]:
    """All notifications that match the filter, as a file."""
    wanted = await read_list_filter(context.query, context)
    if wanted.faults:
        return redirect(wanted.address("/notifications"))
    columns = {name: _build_field_column(name) for name in COLUMNS}
    if context.may(Scope.USERS_READ):
        columns |= {
            "name": lambda row: getattr(row[1], "name", None),
            "email": _build_address_column(EMAIL_ADDRESS),
            "external_id": _external_id,
            **{kind.name: _build_address_column(kind) for kind in SINGLE_KINDS if kind is not EMAIL_ADDRESS},
        }
    columns |= {name: _build_field_column(name) for name in LAST_COLUMNS}
    rows = _with_people(context, context.tidings.notifications.find(**wanted.asked))
    return await download("notifications", rows, columns)


@routes.get("/{notification_id:uuid}")
async def show_notification(
    notification_id: FromPath[UUID],
    context: SignedIn,
    view: FromQuery[str] = "",
    *,
    images: FromQuery[bool] = False,
    again: FromQuery[bool] = False,
) -> Response[str]:
    """One notification: its timeline, the reason for its state, and its content."""
    return await show_one(notification_id, context, view=view, images=images, again=again)


@routes.get("/{notification_id:uuid}/letter")
async def show_letter(
    notification_id: FromPath[UUID], context: SignedIn, *, images: FromQuery[bool] = False
) -> Response[str]:
    """The HTML of an email, for a frame. It runs no scripts, and loads images only on request."""
    content = await context.tidings.notifications.content(notification_id)
    return letter(content.email.html if content.email else None, images=images)


@routes.get("/{notification_id:uuid}/events")
async def follow_notification(notification_id: FromPath[UUID], context: SignedIn) -> Stream:
    """Tell the page of a notification about new steps."""
    steps = context.tidings.notifications.events(notification_id, follow=True)
    headers = {"Cache-Control": "no-store", "X-Accel-Buffering": "no"}
    return Stream(_step_events(steps), media_type="text/event-stream", headers=headers)


@routes.post("/{notification_id:uuid}/stop")
async def stop_notification(notification_id: FromPath[UUID], context: SignedIn) -> Response[Any]:
    """Cancel a notification that no worker has begun to send."""
    reason = context.form.text("reason").strip()
    stopped = await submit(context.tidings.notifications.cancel(notification_id, reason=reason[:200] or None))
    if isinstance(stopped, Rejection):
        return await show_one(notification_id, context, refused=RefusedForm("stop", stopped.detail, reason))
    return redirect(f"/notifications/{notification_id}")


@routes.post("/{notification_id:uuid}/repeat")
async def repeat_notification(notification_id: FromPath[UUID], context: SignedIn) -> Response[Any]:
    """Send a notification again. The form has a key, so two clicks send only one."""
    form = context.form
    reason = form.text("note").strip()
    secrets = await deleted_secrets(context, await context.tidings.notifications.read(notification_id))
    typed = form.typed()
    variables, faults = values_of(secrets.shape, {**typed, **secrets.typed})
    if faults:
        refused = RefusedForm("again", "Secret values are missing", reason, typed, faults)
        return await show_one(notification_id, context, refused=refused)
    made = await submit(
        context.tidings.notifications.repeat(
            notification_id,
            reason=reason[:200] or None,
            ignore_expiry=bool(form.text("ignore_expiry")),
            again=bool(form.text("again")),
            variables=variables,
            to_current_address=form.choice("to_current_address"),
            key=form.text("key") or None,
        )
    )
    if isinstance(made, Rejection):
        words = CHOOSE_ADDRESS if made.code == ADDRESS_CHANGED else made.detail
        refused = RefusedForm("again", words, reason, typed, by_field(made.errors), made.code)
        return await show_one(notification_id, context, refused=refused)
    return redirect(f"/notifications/{made.id}")


async def _fetch_notifications(
    context: RequestContext, wanted: ListFilter, cursor: str | None
) -> tuple[Notifications, Mapping[str, str]]:
    """One page of the matching notifications, and any errors in the filter."""
    nothing = Notifications(notifications=[])
    if wanted.faults:
        return nothing, wanted.faults
    found = context.tidings.notifications.find(**wanted.asked)
    page = await submit(found.page(cursor=cursor), only={INVALID_FIELDS})
    return (nothing, page.faults()) if isinstance(page, Rejection) else (page, {})


async def _template_ids(context: RequestContext, *, wanted: bool) -> list[str]:
    """The choices for the template field. A page that only refreshes its list already has them."""
    return await template_ids(context) if wanted else []


Recipient = tuple[Notification, User | None]


async def _with_people(
    context: RequestContext, notifications: AsyncIterator[Notification]
) -> AsyncGenerator[Recipient]:
    """Each notification with its recipient. Recipients are looked up together, after the first one."""
    most = 1
    while batch := [one async for one in take_rows(notifications, most)]:
        people = await people_with(context, (one.user_id for one in batch))
        for one in batch:
            yield one, people.get(one.user_id)
        most = ROWS_AT_ONCE


def _build_field_column(name: str) -> Callable[[Recipient], object]:
    return lambda row: getattr(row[0], name)


def _build_address_column(kind: AddressKind) -> Callable[[Recipient], object]:
    return lambda row: address_or_note(row[0]) if CHANNELS[row[0].channel].address is kind else None


def _external_id(row: Recipient) -> str | None:
    one, person = row
    return getattr(one.recipient, "external_id", None) or getattr(person, "external_id", None)


async def _step_events(steps: AsyncGenerator[LiveStep]) -> AsyncGenerator[bytes]:
    """Server-sent events that only say that there are new steps. The stream ends with `steps`."""
    async with aclosing(steps):
        coming = asyncio.ensure_future(anext(steps))
        try:
            while True:
                done, _ = await asyncio.wait([coming], timeout=HEARTBEAT_SECONDS)
                if not done:
                    yield b":\n\n"
                    continue
                with suppress(StopAsyncIteration, RemoteProblem, RemoteUnavailable):
                    yield f"data: {coming.result().status}\n\n".encode()
                    coming = asyncio.ensure_future(anext(steps))
                    continue
                return
        finally:
            coming.cancel()
            await asyncio.wait([coming])
