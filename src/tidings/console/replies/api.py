"""Replies to text messages: read them, treat one as STOP, delete one."""

from typing import Any, Final
from uuid import UUID

from litestar import Response
from litestar.params import FromPath, FromQuery
from litestar.response import Redirect

from tidings.console.layout.pages import address_of, redirect
from tidings.console.layout.request_context import RequestContext, SignedIn
from tidings.console.layout.submitting import INVALID_FIELDS, Rejection, submit
from tidings.contracts.users import NewSuppression, SuppressionReason
from tidings.contracts.users.suppressions import UNKNOWN_TO_PROVIDER, describe_unsubscription
from tidings.kit.http.routes import Routes

REPLIES: Final = 50

routes = Routes("/replies")


@routes.get()
async def replies(context: SignedIn, cursor: FromQuery[str | None] = None) -> Response[str]:
    """The replies, newest first."""
    return await _render_list_page(context, cursor=cursor)


@routes.post("/stop")
async def stop(context: SignedIn) -> Response[Any]:
    """Suppress the phone as if it had replied STOP to the same sender, so that a START there undoes it."""
    reason = SuppressionReason.STOPPED
    source = f"{context.session.person}, after a reply"
    if sender := context.form.text("advertising_sender"):
        reason = SuppressionReason.UNSUBSCRIBE
        source = describe_unsubscription(context.form.text("provider"), sender) + UNKNOWN_TO_PROVIDER
    new = NewSuppression(phone=context.form.text("phone"), reason=reason, source=source)
    entry = await submit(context.tidings.suppressions.add(new), only={INVALID_FIELDS})
    if isinstance(entry, Rejection):
        return await _render_list_page(context, fault=entry.first_error)
    return redirect(f"/suppressions/{entry.id}")


@routes.post("/{reply_id:uuid}/delete")
async def delete(reply_id: FromPath[UUID], context: SignedIn) -> Redirect:
    """Delete a reply that has been dealt with."""
    await context.tidings.replies.delete(reply_id)
    return redirect("/replies")


async def _render_list_page(
    context: RequestContext, *, cursor: str | None = None, fault: str = ""
) -> Response[str]:
    page = await context.tidings.replies.find().page(cursor=cursor, limit=REPLIES)
    return context.render_form(
        "replies/replies.html",
        replies=page.replies,
        fault=fault,
        older=address_of("/replies", cursor=page.next_cursor) if page.next_cursor else None,
    )
