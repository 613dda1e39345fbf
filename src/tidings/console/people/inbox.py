"""The in-app inbox of a person, as they see it."""

from typing import Final, cast
from uuid import UUID

from litestar import Response
from litestar.params import FromPath, FromQuery
from litestar.response import Redirect

from tidings.client.http import RemoteProblem, RemoteUnavailable
from tidings.console.layout.pages import address_of, redirect
from tidings.console.layout.request_context import SignedIn
from tidings.console.layout.submitting import submit
from tidings.console.people.person import read_person
from tidings.contracts.inboxes import InboxPage, Selection
from tidings.kit.http.routes import Routes

SELECTIONS: Final = ("unread", "read", "archived")

routes = Routes("/people/{user_id:uuid}/inbox")


@routes.get()
async def show_inbox(
    user_id: FromPath[UUID], context: SignedIn, *, status: FromQuery[str] = "", before: FromQuery[str] = ""
) -> Response[str]:
    """The messages in a person's inbox, and whether they have been read."""
    known = await read_person(context, user_id)
    chosen = status if status in SELECTIONS else ""
    found: InboxPage | None = None
    fault = ""
    try:
        found = await context.tidings.inboxes.read(
            user_id, status=cast("Selection", chosen or "all"), before=before or None
        )
    except (RemoteProblem, RemoteUnavailable) as error:
        fault = error.problem.detail if isinstance(error, RemoteProblem) else "The inbox is not responding"
    path = f"{known.path}/inbox"
    return context.render(
        "people/inbox.html",
        status=503 if fault else 200,
        known=known,
        found=found,
        fault=fault,
        chosen=chosen,
        selections=SELECTIONS,
        older=found and found.next and address_of(path, status=chosen, before=found.next),
        tab="inbox",
    )


@routes.post("/{item_id:uuid}/withdraw")
async def withdraw(user_id: FromPath[UUID], item_id: FromPath[UUID], context: SignedIn) -> Redirect:
    """Remove a message from a person's inbox."""
    # A colleague may have withdrawn it already.
    await submit(context.tidings.inboxes.withdraw(user_id, item_id), only={"unknown_message"})
    return redirect(f"/people/{user_id}/inbox")
