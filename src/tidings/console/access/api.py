"""Pages that list, create, change and revoke API keys, and list and end sessions."""

import asyncio
from http import HTTPStatus
from typing import Any, Final
from uuid import UUID

import msgspec
from litestar import Response
from litestar.params import FromPath, FromQuery
from litestar.response import Redirect

from tidings.console.layout import datetimes
from tidings.console.layout.choices import categories_of, senders_of
from tidings.console.layout.forms import Form
from tidings.console.layout.pages import address_of, redirect
from tidings.console.layout.request_context import RequestContext, SignedIn
from tidings.console.layout.submitting import Rejection, submit
from tidings.console.layout.words import ROLES, SCOPES
from tidings.contracts.codes import Priority
from tidings.contracts.keys import KeyRotation, NewApiKey
from tidings.contracts.scopes import ONLY_FOR_NEW_KEYS, ROLE_SCOPES, Scope
from tidings.kit.http.routes import Routes
from tidings.kit.ids import now

OVERLAPS: Final = {
    "86400": "works for another day, while you update your systems",
    "604800": "works for another week",
    "3600": "works for another hour",
    "0": "stops working immediately, because it has leaked",
}
"""How many seconds an old secret continues to work."""
SMTP_FIELDS: Final = ("smtp_category", "smtp_priority", "smtp_confidential")

routes = Routes("/access")


@routes.get()
async def access(
    context: SignedIn, keys_after: FromQuery[str] = "", sessions_after: FromQuery[str] = ""
) -> Response[str]:
    """The API keys with their permissions, and the sessions."""
    keys, sessions = await asyncio.gather(
        context.tidings.api_keys.find().page(cursor=keys_after or None),
        context.tidings.sessions.find().page(cursor=sessions_after or None),
    )
    return context.render(
        "access/access.html",
        keys=keys.api_keys,
        older_keys=keys.next_cursor and address_of("/access", keys_after=keys.next_cursor),
        sessions=sessions.sessions,
        older_sessions=sessions.next_cursor and address_of("/access", sessions_after=sessions.next_cursor),
        now=now(),
    )


@routes.get("/new")
async def ask_for_key(context: SignedIn) -> Response[str]:
    """The form for a new key."""
    context.require(Scope.API_KEYS_WRITE)
    typed = Form({"may": ["viewer"], "mode": ["test" if context.session.sandbox else "live"]})
    return await _form(context, typed)


@routes.post("/new")
async def make_key(context: SignedIn) -> Response[str]:
    """Create a key, and show its secret once."""
    form = context.form
    try:
        made = await submit(context.tidings.api_keys.create(_new_key(form, context)))
    except (msgspec.ValidationError, ValueError) as error:
        return await _form(context, form, fault=str(error))
    if isinstance(made, Rejection):
        return await _form(context, form, fault=made.all_errors)
    return context.render("access/secret.html", status=HTTPStatus.CREATED, key=made, until=None)


@routes.get("/{key_id:uuid}")
async def show_key(key_id: FromPath[UUID], context: SignedIn) -> Response[str]:
    """One key: its permissions, and how to change or revoke it."""
    return await _key(key_id, context)


@routes.post("/{key_id:uuid}/rotate")
async def rotate_key(key_id: FromPath[UUID], context: SignedIn) -> Response[str]:
    """Replace the secret of a key, and show the new one once."""
    seconds = context.form.text("overlap")
    rotation = KeyRotation(overlap_seconds=int(seconds)) if seconds in OVERLAPS else None
    rotated = await submit(context.tidings.api_keys.rotate(key_id, rotation))
    if isinstance(rotated, Rejection):
        return await _key(key_id, context, fault=rotated.detail)
    return context.render("access/secret.html", key=rotated, until=OVERLAPS.get(seconds, OVERLAPS["86400"]))


@routes.post("/{key_id:uuid}/revoke")
async def revoke_key(key_id: FromPath[UUID], context: SignedIn) -> Response[Any]:
    """Revoke a key. To revoke the last one that can create keys, the form must confirm it."""
    revoked = await submit(
        context.tidings.api_keys.revoke(key_id, force=context.form.text("even_last") == "yes")
    )
    if isinstance(revoked, Rejection):
        return await _key(key_id, context, fault=revoked.detail, last=revoked.code == "last_api_key")
    return redirect(f"/access/{key_id}")


@routes.post("/sessions/{session_id:uuid}/end")
async def end_session(session_id: FromPath[UUID], context: SignedIn) -> Redirect:
    """End a person's session."""
    await context.tidings.sessions.end(session_id)
    return redirect("/access")


def _new_key(form: Form, context: RequestContext) -> NewApiKey:
    fields: dict[str, Any] = {"name": form.text("name").strip(), "mode": form.text("mode") or "live"}
    if not fields["name"]:
        raise ValueError("Enter a name for the key")
    if form.text("may") == "scopes":
        fields["scopes"] = form.texts("scope")
        if not fields["scopes"]:
            raise ValueError("Select at least one scope")
    else:
        fields["role"] = form.text("may")
    if senders := [*filter(None, [form.text("sender")]), *form.texts("senders")]:
        fields["senders"] = list(dict.fromkeys(senders))
    fields |= {name: form.text(name) for name in SMTP_FIELDS if form.text(name)}
    fields["smtp_confidential"] = "smtp_confidential" in fields
    if until := form.text("until"):
        fields["expires_at"] = datetimes.typed(until, context.zone)
    return msgspec.convert(fields, NewApiKey)


async def _form(context: RequestContext, form: Form, *, fault: str = "") -> Response[str]:
    # Only offer scopes that the person has, because others cannot be granted.
    roles = {one: ROLES[one] for one in ROLES if all(map(context.may, ROLE_SCOPES[one] - ONLY_FOR_NEW_KEYS))}
    scopes = {scope: text for scope, text in SCOPES.items() if context.may(scope)}
    return context.render_form(
        "access/new.html",
        typed={name: form.text(name) for name in ("name", "may", "mode", "until", "sender", *SMTP_FIELDS)},
        chosen=form.texts("scope"),
        senders=await senders_of(context),
        chosen_senders=form.texts("senders"),
        categories=await _categories(context),
        priorities=[one for one in Priority if one is not Priority.NORMAL],
        roles=roles,
        scopes=scopes,
        fault=fault,
    )


async def _categories(context: RequestContext) -> dict[str, str]:
    """The names of the categories, by id. `transactional` is the default of emails over SMTP."""
    return {one.id: one.name for one in await categories_of(context) if one.id != "transactional"}


async def _key(
    key_id: UUID, context: RequestContext, *, fault: str = "", last: bool = False
) -> Response[str]:
    key = await context.tidings.api_keys.read(key_id)
    return context.render_form(
        "access/key.html",
        key=key,
        over=key.revoked_at is not None or (key.expires_at is not None and key.expires_at <= now()),
        role=key.role and ROLES[key.role],
        scopes={scope: SCOPES.get(scope, "") for scope in key.scopes},  # type: ignore[call-overload] # those of later releases are texts
        overlaps=OVERLAPS,
        fault=fault,
        last=last,
    )
