"""Changes a person's preferences, details and devices, exports their data, and erases them."""

from typing import Any
from uuid import UUID

import msgspec
from litestar import Response
from litestar.params import FromPath, FromQuery
from litestar.response import Redirect

from tidings.console.layout.forms import Form
from tidings.console.layout.pages import HEADERS, redirect
from tidings.console.layout.request_context import RequestContext, SignedIn
from tidings.console.layout.submitting import Rejection, or_none, submit
from tidings.console.people import preference_rows
from tidings.console.people.details import (
    change_in,
    check_confirmations,
    describe_effects,
    describe_shared_addresses,
    fields_of,
)
from tidings.console.people.names import PARTS
from tidings.console.people.person import read_person
from tidings.contracts.scopes import Scope
from tidings.contracts.users import Weekday
from tidings.contracts.users.erasures import NewErasure
from tidings.contracts.users.omissions import list_omissions
from tidings.contracts.users.preferences import QUIET_CHANNELS
from tidings.kit.http.routes import Routes

PersonId = FromPath[UUID]

NO_TIME_ZONE = "Quiet hours need a time zone, and this user has none. Enter it under Details first"
UNDECIDED = "Nothing has been erased yet. Choose what happens to the guest"
ERASES_GUEST = {"erase": True, "keep": False}

routes = Routes("/people/{user_id:uuid}")


@routes.get("/preferences")
async def show_preferences(
    user_id: PersonId, context: SignedIn, *, saved: FromQuery[bool] = False
) -> Response[str]:
    """A person's preferences."""
    return await _preferences_page(user_id, context, saved=saved)


@routes.post("/preferences")
async def change_preferences(user_id: PersonId, context: SignedIn) -> Response[Any]:
    """Save the preferences that were changed in the form."""
    form = context.form
    try:
        saved = await submit(
            context.tidings.users.change_preferences(user_id, preference_rows.change_in(form))
        )
    except msgspec.ValidationError:
        fault = "Quiet hours need a start time and an end time"
        return await _preferences_page(user_id, context, form=form, fault=fault)
    if isinstance(saved, Rejection):
        fault = NO_TIME_ZONE if saved.code == "missing_time_zone" else saved.all_errors
        return await _preferences_page(user_id, context, form=form, fault=fault)
    return redirect(f"/people/{user_id}/preferences?saved=true")


@routes.get("/devices")
async def show_devices(user_id: PersonId, context: SignedIn) -> Response[str]:
    """The devices that get a person's push notifications."""
    known = await read_person(context, user_id)
    reached = [device.id for device in known.contact.tokens] if known.contact else []
    return context.render("people/devices.html", known=known, reached=reached, tab="devices")


@routes.post("/devices/{token_id:uuid}/remove")
async def remove_device(user_id: PersonId, token_id: FromPath[UUID], context: SignedIn) -> Redirect:
    """Remove a device."""
    await context.tidings.users.remove_device(user_id, token_id, reason="console")
    return redirect(f"/people/{user_id}/devices")


@routes.get("/details")
async def show_details(
    user_id: PersonId, context: SignedIn, *, saved: FromQuery[bool] = False
) -> Response[str]:
    """A person's details."""
    return await _render_details_form(user_id, context, saved=saved)


@routes.post("/details")
async def change_details(user_id: PersonId, context: SignedIn) -> Response[Any]:
    """Save the fields that were changed in the form."""
    form = context.form
    if faults := check_confirmations(form):
        return await _render_details_form(user_id, context, form=form, faults=faults)
    try:
        saved = await submit(context.tidings.users.change_with_warnings(user_id, change_in(form)))
    except msgspec.DecodeError as error:
        faults = {"attributes": f"This is not a JSON object: {error}"}
        return await _render_details_form(user_id, context, form=form, faults=faults)
    if isinstance(saved, Rejection):
        faults = saved.faults(lambda path: path.partition(".")[0].removeprefix("$"))
        return await _render_details_form(user_id, context, form=form, faults=faults)
    if effects := describe_effects(form, *saved) + await describe_shared_addresses(context, form, saved[0]):
        # They can contain names, which must not be in the address of a page.
        has_parts = any(form.text(part) for part in PARTS)
        return await _render_details_form(
            user_id, context, saved=True, effects=effects, had_name_parts=has_parts
        )
    return redirect(f"/people/{user_id}/details?saved=true")


@routes.get("/export")
async def export(user_id: PersonId, context: SignedIn) -> Response[bytes]:
    """The data about a person as a file, which says what it leaves out."""
    found = await context.tidings.users.export(user_id)
    known = msgspec.json.format(msgspec.json.encode(found))
    headers = {**HEADERS, "Content-Disposition": f'attachment; filename="user-{user_id}.json"'}
    return Response(known, headers=headers, media_type="application/json")


@routes.get("/erase")
async def ask_to_erase(user_id: PersonId, context: SignedIn) -> Response[str]:
    """Ask for confirmation, and explain what erasing a person does."""
    context.require(Scope.USERS_WRITE)
    return await _render_erase_page(user_id, context)


@routes.post("/erase")
async def erase(user_id: PersonId, context: SignedIn) -> Response[Any]:
    """Erase a person. Their address must be typed to confirm it."""
    user = await context.tidings.users.read(user_id)
    typed = context.form.text("typed").strip()
    if user.erased_at is None and typed.lower() != (user.email or str(user.id)).lower():
        return await _render_erase_page(
            user_id, context, form=context.form, typed_fault="This does not match"
        )
    guest = context.form.text("guest")
    if guest == "unsubscribe" and user.external_id:
        await context.tidings.users.erase_person(NewErasure(external_id=user.external_id, unsubscribe=True))
        return redirect(f"/people/{user_id}")
    call = context.tidings.users.erase(user_id, include_paired=ERASES_GUEST.get(guest))
    if isinstance(await submit(call, only={"guest_at_address"}), Rejection):
        return await _render_erase_page(user_id, context, form=context.form, guest_fault=UNDECIDED)
    return redirect(f"/people/{user_id}")


async def _preferences_page(
    user_id: UUID, context: RequestContext, *, form: Form | None = None, **values: object
) -> Response[str]:
    known = await read_person(context, user_id, all_categories=True)
    choices = await or_none(
        context.tidings.users.choices(user_id, include_obstacles=True), only={"erased_user"}
    )
    held = msgspec.to_builtins(known.user.preferences.quiet_hours)
    hours = [*(held if form is None else preference_rows.hours_in(form)), preference_rows.NEW_HOURS]
    every = preference_rows.frequencies_of(known.user, known.categories)
    return context.render_form(
        "people/preferences.html",
        known=known,
        preference_rows=preference_rows.rows_of(
            known.user,
            known.categories,
            known.channels,
            choices.obstacles if choices else [],
            preference_rows.read_switches_on(form) if form else None,
        ),
        hours=hours,
        with_quiet_hours=[one for one in known.channels if one in QUIET_CHANNELS],
        hours_were=msgspec.json.encode(held).decode() if form is None else form.text("hours_were"),
        were=form and form.texts("was"),
        frequencies=preference_rows.FREQUENCIES,
        every=form.texts("every") if form else every,
        every_was=form.texts("every_was") if form else every,
        days=list(Weekday),
        channels=known.channels,
        tab="preferences",
        **values,
    )


async def _render_details_form(
    user_id: UUID, context: RequestContext, *, form: Form | None = None, **values: object
) -> Response[str]:
    known = await read_person(context, user_id)
    were = fields_of(known.user)
    typed = were
    if form is not None:
        typed, were = ({name: form.text(name + end) for name in were} for end in ("", "_was"))
    return context.render_form(
        "people/details.html",
        known=known,
        typed=typed,
        were=were,
        confirmed=form.texts("confirmed") if form else [],
        omissions=list_omissions(context.may, sandbox=context.session.sandbox),
        tab="details",
        **values,
    )


async def _render_erase_page(
    user_id: UUID,
    context: RequestContext,
    *,
    form: Form | None = None,
    typed_fault: str = "",
    guest_fault: str = "",
) -> Response[str]:
    known = await read_person(context, user_id)
    guest = form.text("guest") if form else ""
    return context.render(
        "people/erase.html",
        status=200 if form is None else 422,
        known=known,
        is_erasing=True,
        # Only the refusal shows replies, and guests at former addresses.
        asks_about_guest=bool(known.guests or guest or guest_fault),
        guest=guest,
        guest_fault=guest_fault,
        typed=form.text("typed") if form else "",
        typed_fault=typed_fault,
        tab="details",
    )
