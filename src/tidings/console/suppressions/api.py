"""The suppression list: search it, read an entry, remove it, add one.

Addresses are sent in bodies, so they appear neither in the browser history nor in the logs of proxies.
"""

import asyncio
from collections.abc import Mapping
from datetime import datetime, time
from typing import Any, Final
from uuid import UUID

from litestar import Response
from litestar.params import FromPath, FromQuery

from tidings.console.layout.forms import Form
from tidings.console.layout.pages import address_of, redirect
from tidings.console.layout.people import people_known_as
from tidings.console.layout.request_context import RequestContext, SignedIn
from tidings.console.layout.submitting import INVALID_FIELDS, Rejection, or_none, submit
from tidings.console.suppressions.words import STANDINGS, describe_effect, words_of_exception, words_of_source
from tidings.contracts.channels import CHANNELS, SINGLE_FIELDS, kind_of
from tidings.contracts.notifications import Notification
from tidings.contracts.push import DEVICE
from tidings.contracts.scopes import Scope
from tidings.contracts.users import NewSuppression, Suppression, SuppressionReason
from tidings.kit.http.routes import Routes

ENTRIES: Final = 50
LONGEST_REASON: Final = 500
REPORTED: Final = {SuppressionReason.HARD_BOUNCE, SuppressionReason.STOPPED}
"""Reasons that only providers and recipients can give."""
FIELDS: Final = {"expires_at": "until", "source": "source", "token": "token"}
"""The names in the form for the fields of the request. All other errors are about the address."""
ADDABLE: Final = [str(reason) for reason in SuppressionReason if reason not in REPORTED]

routes = Routes("/suppressions")


@routes.get()
async def suppressions(context: SignedIn) -> Response[str]:
    """The suppressed addresses and devices, newest first."""
    return await _render_matching_entries(context, context.query)


@routes.post()
async def find_suppressions(context: SignedIn) -> Response[str]:
    """The entry of an address or a device, or all entries that match the other filters."""
    return await _render_matching_entries(context, context.form.typed())


@routes.get("/of/{user_id:uuid}")
async def suppression_of(
    user_id: FromPath[UUID], context: SignedIn, field: FromQuery[str] = "email"
) -> Response[Any]:
    """Open the entry of a person's address, or of their phone with `field=phone`."""
    user = await context.tidings.users.read(user_id)
    return await _open_entry(context, getattr(user, field) if field in SINGLE_FIELDS else user.email)


@routes.get("/for/{notification_id:uuid}")
async def suppression_for(notification_id: FromPath[UUID], context: SignedIn) -> Response[Any]:
    """Open the entry of the address that a notification used, which its user may have replaced since."""
    one = await context.tidings.notifications.read(notification_id)
    if CHANNELS[one.channel].single_kind is None or not (one.recipient and one.recipient.address):
        return redirect(f"/people/{one.user_id}")
    return await _open_entry(context, one.recipient.address)


@routes.get("/add")
async def ask_whom_to_add(context: SignedIn) -> Response[str]:
    """The form for a new entry."""
    context.require(Scope.USERS_WRITE)
    return _render_add_form(context, Form({"address": [context.query.get("email", "")]}))


@routes.post("/add")
async def add(context: SignedIn) -> Response[Any]:
    """Add an address or a device to the list."""
    form = context.form
    if form.text("do") == "fill":
        return _render_add_form(context, form)
    address = form.text("address").strip()
    token = form.text("token").strip()
    day = form.text("until")
    reason = form.text("reason")
    if address and token:
        return _render_add_form(context, form, {"token": "Enter an address or a device token, not both"})
    if not token and kind_of(address) is None:
        return _render_add_form(context, form, {"address": "Enter an email address or a phone number"})
    try:
        until = datetime.combine(datetime.fromisoformat(day), time.max, context.zone) if day else None
    except ValueError:
        return _render_add_form(
            context, form, {"until": "Enter a day such as 2026-01-31, or leave the field empty"}
        )
    new = NewSuppression(
        **({"token": token} if token else _build_search_filter(address)),
        reason=SuppressionReason(reason if reason in ADDABLE else SuppressionReason.MANUAL),
        source=form.text("source").strip()[:LONGEST_REASON] or f"{context.session.person}, in the console",
        expires_at=until,
    )
    entry = await submit(context.tidings.suppressions.add(new), only={INVALID_FIELDS})
    if isinstance(entry, Rejection):
        return _render_add_form(context, form, entry.faults(lambda path: FIELDS.get(path, "address")))
    return redirect(f"/suppressions/{entry.id}")


@routes.get("/{entry_id:uuid}")
async def suppression(entry_id: FromPath[UUID], context: SignedIn) -> Response[str]:
    """One entry: its reason, with the bounce or complaint if it is known."""
    return await _render_entry_page(context, await context.tidings.suppressions.read(entry_id))


@routes.post("/{entry_id:uuid}/remove")
async def remove(entry_id: FromPath[UUID], context: SignedIn) -> Response[Any]:
    """Remove an entry, with the reason for the audit log. Removing it twice is not an error."""
    why = " ".join(context.form.text("why").split())
    entry = await or_none(context.tidings.suppressions.read(entry_id), only={"unknown_suppression"})
    if entry is None:
        return redirect("/suppressions")
    if fault := _fault_in(why):
        return await _render_entry_page(context, entry, why=why, fault=fault)
    await context.tidings.suppressions.remove(entry_id, why=why)
    other = await _find_entry(context, entry.address or entry.token)
    return redirect(f"/suppressions/{other.id}?removed=yes" if other else "/suppressions?removed=yes")


async def _find_entry(context: RequestContext, address: str | None) -> Suppression | None:
    """The newest entry that applies to an address or a device token."""
    if not address:
        return None
    found = await context.tidings.suppressions.find(**_build_search_filter(address)).page(limit=1)
    return next(iter(found.suppressions), None)


async def _open_entry(context: RequestContext, address: str | None) -> Response[Any]:
    """Open the entry of an address, or say that it has none."""
    if entry := await _find_entry(context, address):
        return redirect(f"/suppressions/{entry.id}")
    return await _render_matching_entries(context, {"email": address or ""})


async def _render_matching_entries(context: RequestContext, asked: Mapping[str, str]) -> Response[str]:
    """The list with a filter. `email` can also be a phone number or the token of a device."""
    text = asked.get("email", "").strip()
    reason = asked.get("reason")
    expired = bool(asked.get("expired"))
    known = SuppressionReason(reason) if reason in set(SuppressionReason) else None
    found = context.tidings.suppressions.find(**_build_search_filter(text), reason=known, expired=expired)
    both = asyncio.gather(
        found.page(cursor=asked.get("cursor"), limit=ENTRIES),
        people_known_as(context.tidings, text if kind_of(text) else ""),
    )
    result = await submit(both, only={INVALID_FIELDS})
    if isinstance(result, Rejection):
        return _render_list_page(context, text, fault=result.first_error)
    page, people = result
    more = {"reason": known, "expired": "yes" if expired else "", "cursor": page.next_cursor}
    return _render_list_page(
        context,
        text,
        entries=page.suppressions,
        people=people,
        is_address=kind_of(text) is not None,
        removed=asked.get("removed"),
        reason=known,
        expired=expired,
        # An address has one entry.
        older=address_of("/suppressions", **more) if page.next_cursor and not text else None,
    )


def _build_search_filter(text: str) -> dict[str, Any]:
    """The search term: an address, a phone number, or the token of a device."""
    return {(kind_of(text) or DEVICE).name: text or None}


def _fault_in(why: str) -> str:
    if not why:
        return "Enter a reason for the audit log"
    if "@" in why or len(why) > LONGEST_REASON:
        return (
            f"Leave out addresses, and enter at most {LONGEST_REASON} characters. The reason is never deleted"
        )
    return ""


def _render_list_page(context: RequestContext, text: str, **values: Any) -> Response[str]:  # noqa: ANN401 - what a template shows
    return context.render_form(
        "suppressions/suppressions.html",
        text=text,
        standings=STANDINGS,
        words_of_exception=words_of_exception,
        reasons=[str(reason) for reason in SuppressionReason],
        **values,
    )


def _render_add_form(
    context: RequestContext, typed: Form, faults: dict[str, str] | None = None
) -> Response[str]:
    return context.render_form(
        "suppressions/add.html", typed=typed.typed(), faults=faults or {}, reasons=ADDABLE
    )


async def _render_entry_page(
    context: RequestContext, entry: Suppression, *, why: str = "", fault: str = ""
) -> Response[str]:
    words, about = words_of_source(entry)
    return context.render_form(
        "suppressions/suppression.html",
        entry=entry,
        effect=describe_effect(entry),
        removed=context.query.get("removed"),
        standing=STANDINGS[entry.reason],
        words_of_exception=words_of_exception,
        words=words,
        about=about,
        notification=await _fetch_source_notification(context, about),
        why=why,
        fault=fault,
    )


async def _fetch_source_notification(context: RequestContext, about: UUID | None) -> Notification | None:
    """The notification that bounced or caused a complaint; None after it was deleted by retention."""
    if about is None or not context.may("notifications:read"):
        return None
    return await or_none(context.tidings.notifications.read(about))
