"""The pages of callback endpoints."""

import asyncio
from contextlib import suppress
from datetime import datetime
from typing import Any, Final
from urllib.parse import urlencode
from uuid import UUID

import msgspec
from litestar import Response
from litestar.exceptions import NotFoundException
from litestar.params import FromPath
from litestar.response import Redirect

from tidings.client.http import RemoteProblem, RemoteUnavailable
from tidings.console.callbacks import words
from tidings.console.layout import datetimes
from tidings.console.layout.forms import Form, whole_number
from tidings.console.layout.pages import redirect
from tidings.console.layout.request_context import RequestContext, SignedIn
from tidings.console.layout.submitting import INVALID_FIELDS, Rejection, submit
from tidings.console.layout.words import indented
from tidings.contracts.callbacks import (
    CallbackEndpointPatch,
    CallbackTest,
    DeliveryStatus,
    EventType,
    NewCallbackEndpoint,
)
from tidings.contracts.keys import ApiKey
from tidings.contracts.scopes import Scope
from tidings.kit.http.routes import Routes
from tidings.kit.ids import uuid_of

EVENTS: Final = [event.value for event in EventType if event not in {EventType.EVERY, EventType.TEST}]
MAX_KEYS: Final = 200
_FAULTS: Final = {
    "url": "This is not a URL, such as https://shop.example.com/tidings.",
    "description": "A description can have up to 500 characters.",
}

routes = Routes("/callbacks")


@routes.get()
async def endpoints(context: SignedIn) -> Response[str]:
    """All endpoints that the person may see."""
    cursor = context.query.get("cursor")
    page = await context.tidings.callbacks.find().page(cursor=cursor)
    return context.render(
        "callbacks/endpoints.html",
        answer=words.summarise_endpoints(page.endpoints, whole=not (cursor or page.next_cursor)),
        endpoints=[{"of": one, "mark": words.mark_of_endpoint(one)} for one in page.endpoints],
        older=page.next_cursor and f"/callbacks?cursor={page.next_cursor}",
    )


@routes.get("/{endpoint_id:str}")
async def endpoint(endpoint_id: FromPath[str], context: SignedIn) -> Response[str]:
    """One endpoint, with the events sent to it."""
    return await _endpoint_page(_parse_id(endpoint_id), context)


@routes.post("/{endpoint_id:str}/test")
async def post_test(endpoint_id: FromPath[str], context: SignedIn) -> Response[str]:
    """Send a test event, and show the response. The response is not stored, so this page contains it."""
    its_id = _parse_id(endpoint_id)
    tested = await context.tidings.callbacks.test(its_id)
    return await _endpoint_page(its_id, context, tested=tested)


@routes.post("/{endpoint_id:str}/resume")
async def resume(endpoint_id: FromPath[str], context: SignedIn) -> Redirect:
    """End the suspension of an endpoint."""
    await context.tidings.callbacks.resume(_parse_id(endpoint_id))
    return redirect(f"/callbacks/{endpoint_id}")


@routes.post("/{endpoint_id:str}/disable")
async def disable(endpoint_id: FromPath[str], context: SignedIn) -> Redirect:
    """Stop sending to an endpoint, and keep its events."""
    await context.tidings.callbacks.change(_parse_id(endpoint_id), CallbackEndpointPatch(enabled=False))
    return redirect(f"/callbacks/{endpoint_id}")


@routes.post("/{endpoint_id:str}/secret")
async def replace_secret(endpoint_id: FromPath[str], context: SignedIn) -> Response[str]:
    """Generate a new secret, and show it once."""
    rotated = await context.tidings.callbacks.rotate_secret(_parse_id(endpoint_id))
    return context.render("callbacks/secret.html", endpoint=rotated)


@routes.post("/{endpoint_id:str}/delete")
async def delete(endpoint_id: FromPath[str], context: SignedIn) -> Redirect:
    """Delete an endpoint with its events."""
    await context.tidings.callbacks.delete(_parse_id(endpoint_id))
    return redirect("/callbacks")


@routes.post("/{endpoint_id:str}/recover")
async def recover(endpoint_id: FromPath[str], context: SignedIn) -> Response[Any]:
    """Send failed and missed events again: 5,000 at a time, until the page has requested all of them."""
    its_id = _parse_id(endpoint_id)
    form = context.form
    typed = form.text("since")
    since = _parse_since(typed, context)
    if isinstance(since, str):
        return await _endpoint_page(its_id, context, fault=since)
    since = since or (await context.tidings.callbacks.read(its_id)).created_at
    recovered = await context.tidings.callbacks.recover(its_id, since=since)
    count = (form.number("count") or 0) + recovered.recovered
    if recovered.more:
        return context.render("callbacks/recovering.html", endpoint_id=its_id, since=typed, count=count)
    return redirect(f"/callbacks/{its_id}?{urlencode({'again': count, 'since': typed})}")


@routes.get("/{endpoint_id:str}/{delivery_id:str}")
async def delivery(
    endpoint_id: FromPath[str], delivery_id: FromPath[str], context: SignedIn
) -> Response[str]:
    """One event: its body, and the response to each attempt."""
    its_id = _parse_id(endpoint_id)
    callbacks = context.tidings.callbacks
    found, to = await asyncio.gather(
        callbacks.delivery(its_id, _parse_id(delivery_id)), callbacks.read(its_id)
    )
    return context.render(
        "callbacks/delivery.html",
        one=found,
        body=indented(found.body),
        mark=words.mark_of_delivery(found),
        next_at=words.next_attempt(found, to),
        endpoint=to,
    )


@routes.post("/{endpoint_id:str}/{delivery_id:str}/resend")
async def resend(endpoint_id: FromPath[str], delivery_id: FromPath[str], context: SignedIn) -> Redirect:
    """Send one event again."""
    await context.tidings.callbacks.resend(_parse_id(endpoint_id), _parse_id(delivery_id))
    return redirect(f"/callbacks/{endpoint_id}/{delivery_id}")


async def _name_of_key(context: RequestContext, key_id: str) -> str:
    """The name of an API key; its id if the person cannot read keys."""
    if context.may(Scope.API_KEYS_READ):
        with suppress(RemoteProblem, RemoteUnavailable, ValueError):
            return (await context.tidings.api_keys.read(UUID(key_id))).name
    return key_id


async def _endpoint_page(
    its_id: UUID, context: RequestContext, *, tested: CallbackTest | None = None, fault: str = ""
) -> Response[str]:
    asked = context.query
    callbacks = context.tidings.callbacks
    typed = (context.form.text("since") or asked.get("since", "")).strip()
    since = _parse_since(typed, context)
    state = asked.get("status", "")
    chosen = DeliveryStatus(state) if state in set(DeliveryStatus) else None
    found, backlog, deliveries = await asyncio.gather(
        callbacks.read(its_id),
        callbacks.backlog(its_id, since=since if isinstance(since, datetime) else None),
        callbacks.deliveries(its_id, status=chosen).page(cursor=asked.get("cursor")),
    )
    again = whole_number(asked.get("again", ""))
    return context.render(
        "callbacks/endpoint.html",
        owner=await _name_of_key(context, found.owner),
        status=422 if fault else 200,
        endpoint=found,
        mark=words.mark_of_endpoint(found),
        deliveries=[
            {"of": one, "mark": words.mark_of_delivery(one), "next_at": words.next_attempt(one, found)}
            for one in deliveries.deliveries
        ],
        older=deliveries.next_cursor
        and f"/callbacks/{found.id}?status={chosen or ''}&cursor={deliveries.next_cursor}",
        backlog=backlog,
        not_taken=words.not_taken(backlog),
        undone=words.undone(backlog),
        since=typed,
        fault=fault or (since if isinstance(since, str) else ""),
        chosen=chosen,
        states=[{"value": one, "word": mark.word} for one, mark in words.DELIVERY_MARKS.items()],
        again=again,
        there=None if again is None else words.arrived(again, backlog),
        tested=tested,
    )


def _parse_since(typed: str, context: RequestContext) -> datetime | str | None:
    """The typed time, in the person's time zone. None if the field is empty; a message if it is invalid."""
    if not typed.strip():
        return None
    try:
        return datetimes.typed(typed, context.zone)
    except ValueError:
        return "This is not a date and time, such as 2026-01-31 12:00."


def _parse_id(text: str) -> UUID:
    if found := uuid_of(text):
        return found
    raise NotFoundException


@routes.get("/new")
async def ask_for_endpoint(context: SignedIn) -> Response[str]:
    """The form for a new endpoint."""
    context.require(Scope.CALLBACKS_WRITE)
    return await _render_form(context, Form({}))


@routes.post("/new")
async def add_endpoint(context: SignedIn) -> Response[str]:
    """Add the endpoint, and show its secret once."""
    asked = _read_form(context.form, NewCallbackEndpoint)
    if isinstance(asked, dict):
        return await _render_form(context, context.form, faults=asked)
    added = await submit(context.tidings.callbacks.create(asked))
    if isinstance(added, Rejection):
        return await _render_form(context, context.form, faults=added.faults())
    return context.render("callbacks/secret.html", endpoint=added)


@routes.get("/{endpoint_id:str}/edit")
async def ask_for_changes(endpoint_id: FromPath[str], context: SignedIn) -> Response[str]:
    """The form that changes an endpoint."""
    context.require(Scope.CALLBACKS_WRITE)
    found = await context.tidings.callbacks.read(_parse_id(endpoint_id))
    texts = {"url": [found.url], "description": [found.description or ""]}
    events = [] if EventType.EVERY in found.events else found.events
    form = Form({**texts, "events": events, "channels": found.channels})
    return await _render_form(context, form, editing=found.id)


@routes.post("/{endpoint_id:str}/edit")
async def change_endpoint(endpoint_id: FromPath[str], context: SignedIn) -> Response[Any]:
    """Save an endpoint's URL, description, events and channels."""
    its_id = _parse_id(endpoint_id)
    asked = _read_form(context.form, CallbackEndpointPatch)
    if isinstance(asked, dict):
        return await _render_form(context, context.form, editing=its_id, faults=asked)
    changed = await submit(context.tidings.callbacks.change(its_id, asked), only=(INVALID_FIELDS,))
    if isinstance(changed, Rejection):
        return await _render_form(context, context.form, editing=its_id, faults=changed.faults())
    return redirect(f"/callbacks/{its_id}")


def _read_form[T](form: Form, kind: type[T]) -> T | dict[str, str]:
    """The request that the form describes, or its fault by the name of the field."""
    typed: dict[str, object] = {
        "url": form.text("url").strip(),
        "description": form.text("description").strip() or None,
        "events": form.texts("events") or [EventType.EVERY],
        "channels": form.texts("channels"),
    }
    if owner := form.text("owner"):
        typed["owner"] = owner
    try:
        return msgspec.convert(typed, kind)
    except msgspec.ValidationError as error:
        faults = {name: fault for name, fault in _FAULTS.items() if f"`$.{name}`" in str(error)}
        return faults or {"": "Choose the API key, events and channels from the lists."}


async def _render_form(
    context: RequestContext, form: Form, *, editing: UUID | None = None, faults: dict[str, str] | None = None
) -> Response[str]:
    # A choice that the form left out would be lost, and no choice at all means all.
    events = dict.fromkeys([*EVENTS, *form.texts("events")])
    channels = dict.fromkeys([*context.channels, *form.texts("channels")])
    return context.render_form(
        "callbacks/form.html",
        editing=editing,
        typed={name: form.text(name) for name in ("url", "description", "owner")},
        chosen=[*form.texts("events"), *form.texts("channels")],
        events=list(events),
        channels=[str(channel) for channel in channels],
        keys=[] if editing else await _fetch_selectable_keys(context),
        faults=faults or {},
    )


async def _fetch_selectable_keys(context: RequestContext) -> list[ApiKey]:
    """The API keys whose notifications the endpoint can get events about, if the person can choose."""
    if not context.may(Scope.EVERYTHING) or context.session.sandbox:
        return []
    page = await context.tidings.api_keys.find().page(limit=MAX_KEYS)
    return [key for key in page.api_keys if key.revoked_at is None]
