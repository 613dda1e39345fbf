"""The pages for senders."""

from http import HTTPStatus
from typing import Any, Final

from litestar import Response
from litestar.params import FromPath, FromQuery

from tidings.console.layout.forms import Form, is_outdated, state_of, without_id
from tidings.console.layout.pages import address_of, redirect
from tidings.console.layout.refusals import link_work
from tidings.console.layout.request_context import RequestContext, SignedIn
from tidings.console.layout.submitting import Rejection, or_none, submit
from tidings.console.results.summary import summary_of
from tidings.console.senders.previews import headers_for_logo
from tidings.contracts.base import slug_of
from tidings.contracts.results import ResultSplit
from tidings.contracts.scopes import Scope
from tidings.contracts.senders import NewSender, Sender
from tidings.kit.formats.colors import accents_of
from tidings.kit.http.routes import Routes

FIELDS: Final = ("name", "address", "reply_to", "postal_address", "logo_url", "color")
INVALID: Final = {HTTPStatus.CONFLICT, HTTPStatus.UNPROCESSABLE_ENTITY}
OUTDATED: Final = (
    "A colleague changed this sender after you opened it. Your text is still here. "
    "To replace the other changes, save again"
)

routes = Routes()


@routes.get("/senders")
async def senders(context: SignedIn, cursor: FromQuery[str] = "") -> Response[str]:
    """The addresses that emails come from."""
    page = await context.tidings.senders.find().page(cursor=cursor or None)
    more = page.next_cursor and address_of("/senders", cursor=page.next_cursor)
    return context.render("senders/list.html", senders=page.senders, more=more)


@routes.get("/new-sender")
async def ask_for_sender(context: SignedIn) -> Response[str]:
    """The form for a new sender."""
    context.require(Scope.USERS_WRITE)
    return await _render_sender_form(context, Form({}))


@routes.post("/new-sender")
async def add_sender(context: SignedIn) -> Response[Any]:
    """Add a sender, but never replace one."""
    form = context.form
    sender_id = slug_of(form.text("id") or form.text("name"))
    if sender_id is None:
        return await _render_sender_form(context, form, faults=without_id(form.text("name")))
    if await or_none(context.tidings.senders.read(sender_id), only={"unknown_sender"}):
        return await _render_sender_form(
            context, form, faults={"id": f"There is already a sender with the ID {sender_id}"}
        )
    return await _store_sender(sender_id, form, context)


@routes.get("/senders/{sender_id:str}")
async def show_sender(
    sender_id: FromPath[str], context: SignedIn, saved: FromQuery[str] = ""
) -> Response[str]:
    """A sender, with a form to change it and a preview of its look."""
    sender = await context.tidings.senders.read(sender_id)
    return await _render_sender_form(context, _fill_form(sender), sender=sender, saved=bool(saved))


@routes.post("/senders/{sender_id:str}")
async def save_sender(sender_id: FromPath[str], context: SignedIn) -> Response[Any]:
    """Change a sender."""
    sender = await context.tidings.senders.read(sender_id)
    form = context.form
    if is_outdated(form, sender):
        return await _render_sender_form(context, form, sender=sender, faults={"": OUTDATED})
    return await _store_sender(sender_id, form, context, sender=sender)


@routes.post("/senders/{sender_id:str}/delete")
async def delete_sender(sender_id: FromPath[str], context: SignedIn) -> Response[Any]:
    """Delete a sender, unless a category uses it."""
    deleted = await submit(context.tidings.senders.delete(sender_id), only={HTTPStatus.CONFLICT})
    if isinstance(deleted, Rejection):
        sender = await context.tidings.senders.read(sender_id)
        return await _render_sender_form(
            context,
            _fill_form(sender),
            sender=sender,
            faults={"delete": deleted.detail},
            refusal=await link_work(context, deleted.detail),
        )
    return redirect("/senders")


async def _store_sender(
    sender_id: str, form: Form, context: RequestContext, *, sender: Sender | None = None
) -> Response[Any]:
    typed = {name: form.text(name).strip() for name in FIELDS}
    new = NewSender(
        name=typed["name"],
        address=typed["address"],
        reply_to=typed["reply_to"] or None,
        logo_url=typed["logo_url"] or None,
        color=typed["color"] or None,
        postal_address=typed["postal_address"] or None,
    )
    saved = await submit(context.tidings.senders.put(sender_id, new), only=INVALID)
    if isinstance(saved, Rejection):
        return await _render_sender_form(context, form, sender=sender, faults=saved.faults())
    return redirect(f"/senders/{sender_id}?saved=yes")


def _fill_form(sender: Sender) -> Form:
    return Form({name: [getattr(sender, name) or ""] for name in FIELDS})


async def _render_sender_form(
    context: RequestContext, typed: Form, *, sender: Sender | None = None, **values: object
) -> Response[str]:
    return context.render_form(
        "senders/one.html",
        headers=headers_for_logo(sender.logo_url if sender else None),
        sender=sender,
        results=sender and await summary_of(context, ResultSplit.SENDER, sender.id),
        seen=state_of(sender) if sender else "",
        accents=accents_of(sender.color)._asdict() if sender and sender.color else None,
        typed={name: typed.text(name) for name in ("id", *FIELDS)},
        **values,
    )
