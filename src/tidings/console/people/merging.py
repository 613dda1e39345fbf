"""Merges another user into a person, after a preview."""

from typing import Any
from uuid import UUID

from litestar import Response
from litestar.params import FromPath, FromQuery

from tidings.console.layout.pages import redirect
from tidings.console.layout.people import people_known_as
from tidings.console.layout.request_context import RequestContext, SignedIn
from tidings.console.layout.submitting import NOT_ALLOWED, Rejection, submit
from tidings.console.layout.words import indented
from tidings.console.people.person import read_person, unconfirmed_addresses
from tidings.contracts.channels import CHANNELS, SINGLE_KINDS
from tidings.contracts.scopes import Scope
from tidings.contracts.users import OptOut, User, is_sender_key
from tidings.kit.http.routes import Routes

routes = Routes("/people/{user_id:uuid}/merge")


@routes.get()
async def ask_for_other_user(
    user_id: FromPath[UUID], context: SignedIn, *, done: FromQuery[bool] = False
) -> Response[str]:
    """Ask which user is the same person."""
    return await _render_page(context, user_id, done=done)


@routes.post()
async def find_other_user(user_id: FromPath[UUID], context: SignedIn) -> Response[Any]:
    """Go to the preview for the typed address or id. If several users have it, list them."""
    typed = context.form.text("other").strip()
    found = await people_known_as(context.tidings, typed)
    others = [one for one in found if one.id != user_id and one.erased_at is None]
    if len(others) == 1:
        return redirect(f"/people/{user_id}/merge/{others[0].id}")
    fault = "" if others else "No other user has this address or ID"
    return await _render_page(context, user_id, typed=typed, others=others, fault=fault)


@routes.get("/{other_id:uuid}")
async def preview_merge(
    user_id: FromPath[UUID], other_id: FromPath[UUID], context: SignedIn
) -> Response[str]:
    """Show both users beside the result of their merge."""
    users = context.tidings.users
    result = await submit(users.merge_dry_run(user_id, other_id), unless=NOT_ALLOWED)
    if isinstance(result, Rejection):
        return await _render_page(context, user_id, fault=result.detail)
    known = await read_person(context, user_id)
    other = await users.read(other_id)
    if other.id == known.user.id:
        return await _render_page(context, user_id, done=True)
    return context.render(
        "people/merge_preview.html",
        known=known,
        other=other,
        rows=_compare_details(known.user, other, result.user),
        result=result,
        tab="details",
    )


@routes.post("/{other_id:uuid}")
async def merge_users(user_id: FromPath[UUID], other_id: FromPath[UUID], context: SignedIn) -> Response[Any]:
    """Merge the other user into the person."""
    result = await submit(context.tidings.users.merge(user_id, other_id), unless=NOT_ALLOWED)
    if isinstance(result, Rejection):
        return await _render_page(context, user_id, fault=result.detail)
    return redirect(f"/people/{result.user.id}/merge?done=true")


async def _render_page(context: RequestContext, user_id: UUID, **values: object) -> Response[str]:
    context.require(Scope.USERS_WRITE)
    known = await read_person(context, user_id)
    return context.render_form("people/merge.html", known=known, tab="details", **values)


def _compare_details(*users: User) -> list[tuple[str, list[str]]]:
    """The label of each detail that any of the users has, with the value of each user."""
    columns = [_describe_user(one) for one in users]
    labels = dict.fromkeys(label for column in columns for label in column)
    rows = [(label, [column.get(label, "") for column in columns]) for label in labels]
    return [(label, values) for label, values in rows if any(values)]


def _describe_user(user: User) -> dict[str, str]:
    details = {
        "Name": user.name,
        **{
            kind.noun.capitalize(): _describe_address(user, user.addresses.get(kind)) for kind in SINGLE_KINDS
        },
        "External ID": user.external_id,
        "Language": user.locale,
        "Time zone": user.time_zone,
        "Devices": len(user.tokens),
        "Destinations": len(user.destinations),
        "Opt-outs": ", ".join(_describe_opt_out(one) for one in user.opt_outs),
    }
    attributes = {
        f"Attribute “{name}”": value if isinstance(value, str) else indented(value)
        for name, value in user.attributes.items()
    }
    return {label: str(value or "") for label, value in details.items()} | attributes


def _describe_address(user: User, address: str | None) -> str | None:
    return f"{address} (not confirmed)" if address in unconfirmed_addresses(user) else address


def _describe_opt_out(opt_out: OptOut) -> str:
    messages = CHANNELS[opt_out.channel].plural
    if opt_out.category is None:
        return f"all {messages}"
    if is_sender_key(opt_out.category):
        return f"{messages} from “{opt_out.category.partition(':')[2]}”"
    return f"{messages} in “{opt_out.category}”"
