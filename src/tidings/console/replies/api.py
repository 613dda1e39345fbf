"""Replies to text messages: read them, treat one as STOP, delete one."""

from typing import Any, Final
from uuid import UUID

from litestar import Request, Response, get, post
from litestar.di import NamedDependency
from litestar.params import FromPath, FromQuery
from litestar.response import Redirect
from litestar.types import ControllerRouterHandler

from tidings.client.http import RemoteProblem
from tidings.console.layout.forms import form_of
from tidings.console.layout.pages import Pages, address_of
from tidings.console.layout.request_context import RequestContext
from tidings.contracts.users import NewSuppression, SuppressionReason

REPLIES: Final = 50


@get("/replies")
async def replies(
    context: NamedDependency[RequestContext],
    pages: NamedDependency[Pages],
    cursor: FromQuery[str | None] = None,
) -> Response[str]:
    """The replies, newest first."""
    return await _list(pages, context, cursor=cursor)


@post("/replies/stop")
async def stop(
    request: Request[Any, Any, Any], context: NamedDependency[RequestContext], pages: NamedDependency[Pages]
) -> Response[Any]:
    """Suppress the phone as if it had replied STOP, so that its owner can undo it with START."""
    source = f"{context.session.person}, after a reply"
    new = NewSuppression(
        phone=form_of(request).text("phone"), reason=SuppressionReason.STOPPED, source=source
    )
    try:
        entry = await context.tidings.suppressions.add(new)
    except RemoteProblem as refused:
        if not refused.errors:
            raise
        return await _list(pages, context, fault=refused.errors[0].message)
    return Redirect(f"/suppressions/{entry.id}", status_code=303)


@post("/replies/{reply_id:uuid}/delete")
async def delete(reply_id: FromPath[UUID], context: NamedDependency[RequestContext]) -> Redirect:
    """Delete a reply that has been dealt with."""
    await context.tidings.replies.delete(reply_id)
    return Redirect("/replies", status_code=303)


async def _list(
    pages: Pages, context: RequestContext, *, cursor: str | None = None, fault: str = ""
) -> Response[str]:
    page = await context.tidings.replies.find().page(cursor=cursor, limit=REPLIES)
    return pages.render(
        "replies/replies.html",
        context,
        status=422 if fault else 200,
        replies=page.replies,
        fault=fault,
        older=address_of("/replies", cursor=page.next_cursor) if page.next_cursor else None,
    )


REPLY_ROUTES: list[ControllerRouterHandler] = [replies, stop, delete]
