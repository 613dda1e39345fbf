"""Pages that list, create, change and revoke API keys, and list and end sessions."""

import asyncio
from http import HTTPStatus
from typing import Any, Final
from uuid import UUID

import msgspec
from litestar import Response
from litestar.params import FromPath, FromQuery
from litestar.response import Redirect

from tidings.console.access.forms import (
    FIRST_ROLE,
    SMTP_FIELDS,
    form_of_key,
    new_key_in,
    patch_in,
    without_use,
)
from tidings.console.access.work import describe_work
from tidings.console.layout.choices import categories_of, senders_of
from tidings.console.layout.forms import Form, is_outdated
from tidings.console.layout.pages import address_of, redirect
from tidings.console.layout.request_context import RequestContext, SignedIn
from tidings.console.layout.submitting import Rejection, optional, submit
from tidings.console.layout.words import ROLES, SCOPES
from tidings.contracts.codes import Priority
from tidings.contracts.keys import ApiKey, KeyRotation
from tidings.contracts.scopes import ONLY_FOR_NEW_KEYS, ROLE_SCOPES, Scope
from tidings.kit.http.routes import Routes
from tidings.kit.ids import now, uuid_of

OVERLAPS: Final = {
    "86400": "works for another day, while you update your systems",
    "604800": "works for another week",
    "3600": "works for another hour",
    "0": "stops working immediately, because it has leaked",
}
"""How many seconds an old secret continues to work."""
OUTDATED: Final = (
    "A colleague has changed this key meanwhile. The form now shows their version. Make your change again"
)

routes = Routes("/access")


@routes.get()
async def access(
    context: SignedIn,
    keys_after: FromQuery[str] = "",
    sessions_after: FromQuery[str] = "",
    signed_out: FromQuery[str] = "",
) -> Response[str]:
    """The API keys with their permissions, and the sessions.

    After a session was ended, `signed_out` is the id of its API key, or any other text if it had none.
    """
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
        signed_out=bool(signed_out),
        their_key=uuid_of(signed_out),
        now=now(),
    )


@routes.get("/new")
async def ask_for_key(context: SignedIn) -> Response[str]:
    """The form for a new key."""
    context.require(Scope.API_KEYS_WRITE)
    typed = Form({"may": [FIRST_ROLE], "mode": ["test" if context.session.sandbox else "live"]})
    return await _render_new_key_form(context, typed)


@routes.post("/new")
async def make_key(context: SignedIn) -> Response[str]:
    """Create a key, and show its secret once."""
    form = context.form
    try:
        made = await submit(context.tidings.api_keys.create(new_key_in(form, context.zone)))
    except (msgspec.ValidationError, ValueError) as error:
        return await _render_new_key_form(context, form, fault=str(error))
    if isinstance(made, Rejection):
        return await _render_new_key_form(context, form, fault=made.all_errors)
    return context.render("access/secret.html", status=HTTPStatus.CREATED, key=made, until=None)


@routes.get("/{key_id:uuid}")
async def show_key(key_id: FromPath[UUID], context: SignedIn) -> Response[str]:
    """One key: its permissions, and how to change or revoke it."""
    return await _render_key_page(key_id, context)


@routes.get("/{key_id:uuid}/edit")
async def edit_key(key_id: FromPath[UUID], context: SignedIn) -> Response[str]:
    """The form that changes a key."""
    context.require(Scope.API_KEYS_WRITE)
    key = await context.tidings.api_keys.read(key_id)
    return await _edit_form(context, key, form_of_key(key, context.zone))


@routes.post("/{key_id:uuid}/edit")
async def change_key(key_id: FromPath[UUID], context: SignedIn) -> Response[Any]:
    """Change a key. To take anything from the last one that can create keys, the form must confirm it."""
    form = context.form
    key = await context.tidings.api_keys.read(key_id)
    if is_outdated(form, without_use(key)):
        return await _edit_form(context, key, form_of_key(key, context.zone), fault=OUTDATED)
    try:
        patch = patch_in(form, key, context.zone)
    except (msgspec.ValidationError, ValueError) as error:
        return await _edit_form(context, key, form, fault=str(error))
    force = form.text("even_last") == "yes"
    changed = await submit(context.tidings.api_keys.change(key_id, patch, force=force))
    if isinstance(changed, Rejection):
        last = changed.code == "last_api_key"
        return await _edit_form(context, key, form, fault=changed.all_errors, last=last)
    return redirect(f"/access/{key_id}")


@routes.post("/{key_id:uuid}/rotate")
async def rotate_key(key_id: FromPath[UUID], context: SignedIn) -> Response[str]:
    """Replace the secret of a key, and show the new one once."""
    seconds = context.form.text("overlap")
    rotation = KeyRotation(overlap_seconds=int(seconds)) if seconds in OVERLAPS else None
    rotated = await submit(context.tidings.api_keys.rotate(key_id, rotation))
    if isinstance(rotated, Rejection):
        return await _render_key_page(key_id, context, fault=rotated.detail)
    return context.render("access/secret.html", key=rotated, until=OVERLAPS.get(seconds, OVERLAPS["86400"]))


@routes.post("/{key_id:uuid}/revoke")
async def revoke_key(key_id: FromPath[UUID], context: SignedIn) -> Response[Any]:
    """Revoke a key. To revoke the last one that can create keys, the form must confirm it."""
    force = context.form.text("even_last") == "yes"
    stop_work = context.form.text("stop_work") == "yes"
    revoked = await submit(context.tidings.api_keys.revoke(key_id, force=force, stop_work=stop_work))
    if isinstance(revoked, Rejection):
        last = revoked.code == "last_api_key"
        return await _render_key_page(key_id, context, fault=revoked.detail, last=last, stop_work=stop_work)
    return redirect(f"/access/{key_id}")


@routes.post("/sessions/{session_id:uuid}/end")
async def end_session(session_id: FromPath[UUID], context: SignedIn) -> Redirect:
    """End a person's session."""
    await context.tidings.sessions.end(session_id)
    return redirect(address_of("/access", signed_out=context.form.text("key") or "yes"))


async def _render_new_key_form(context: RequestContext, form: Form, *, fault: str = "") -> Response[str]:
    return context.render_form(
        "access/new.html",
        **await _shared_choices(context, form),
        categories=await _fetch_category_names(context),
        priorities=[one for one in Priority if one is not Priority.NORMAL],
        fault=fault,
    )


async def _edit_form(
    context: RequestContext, key: ApiKey, form: Form, *, fault: str = "", last: bool = False
) -> Response[str]:
    choices = await _shared_choices(context, form)
    # If the senders cannot be listed now, saving the form must not lift the key's limit.
    choices["senders"] |= {one: one for one in key.senders or () if one not in choices["senders"]}
    return context.render_form(
        "access/edit.html", **choices, key=key, seen=form.text("seen"), fault=fault, last=last
    )


async def _shared_choices(context: RequestContext, form: Form) -> dict[str, Any]:
    """The values of `fields.html`: what the person can choose, and what they have chosen."""
    # Only offer scopes that the person has, because others cannot be granted.
    roles = {one: ROLES[one] for one in ROLES if all(map(context.may, ROLE_SCOPES[one] - ONLY_FOR_NEW_KEYS))}
    return {
        "typed": {name: form.text(name) for name in ("name", "may", "mode", "until", "sender", *SMTP_FIELDS)},
        "roles": roles,
        "scopes": {scope: text for scope, text in SCOPES.items() if context.may(scope)},
        "chosen": form.texts("scope"),
        "senders": await senders_of(context),
        "chosen_senders": form.texts("senders"),
    }


async def _fetch_category_names(context: RequestContext) -> dict[str, str]:
    """The names of the categories, by id. `transactional` is the default of emails over SMTP."""
    return {one.id: one.name for one in await categories_of(context) if one.id != "transactional"}


async def _render_key_page(
    key_id: UUID,
    context: RequestContext,
    *,
    fault: str = "",
    last: bool = False,
    stop_work: bool = False,
) -> Response[str]:
    key = await context.tidings.api_keys.read(key_id)
    work = await optional(context.tidings.api_keys.work(key_id), None)
    return context.render_form(
        "access/key.html",
        key=key,
        over=key.revoked_at is not None or (key.expires_at is not None and key.expires_at <= now()),
        role=key.role and ROLES[key.role],
        scopes={scope: SCOPES.get(scope, "") for scope in key.scopes},  # type: ignore[call-overload] # those of later releases are texts
        overlaps=OVERLAPS,
        fault=fault,
        last=last,
        stop_work=stop_work,
        work=work and describe_work(work),
    )
