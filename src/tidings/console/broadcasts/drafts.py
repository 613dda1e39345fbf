"""Continuing and deleting a draft, and starting one as the copy of a broadcast."""

from collections.abc import Iterator
from typing import Any, Final
from uuid import UUID

from litestar import Response
from litestar.params import FromPath, FromQuery
from litestar.response import Redirect

from tidings.console.broadcasts.content import content_fields
from tidings.console.broadcasts.new import step_page
from tidings.console.broadcasts.pace import pace_fields
from tidings.console.broadcasts.saving import UNKNOWN, DraftState, as_new, save_draft, saved_form, state_of
from tidings.console.broadcasts.steps import StepView
from tidings.console.broadcasts.typed import typed_broadcast
from tidings.console.layout.forms import Form
from tidings.console.layout.pages import redirect
from tidings.console.layout.request_context import SignedIn
from tidings.console.layout.submitting import submit
from tidings.console.layout.words import in_words, listed
from tidings.contracts.base import given
from tidings.contracts.broadcasts import Broadcast, BroadcastNotification, OncePer
from tidings.contracts.channels import CHANNELS
from tidings.contracts.scopes import Scope
from tidings.kit.http.routes import Routes

_COPIED: Final = {"channel", "priority", "template_id", "variables", "content", "category", "email"}
"""The fields of a notification that the form has."""

routes = Routes("/broadcasts")


@routes.get("/drafts/{draft_id:uuid}")
async def continue_draft(
    draft_id: FromPath[UUID], context: SignedIn, step: FromQuery[str] = ""
) -> Response[Any]:
    """The form with the values of a draft. A draft that was sent leads to its broadcast."""
    context.require(Scope.NOTIFICATIONS_WRITE)
    draft = await context.tidings.broadcast_drafts.read(draft_id)
    if draft.broadcast_id:
        return redirect(f"/broadcasts/{draft.broadcast_id}")
    form = saved_form(draft)
    state = state_of(draft)
    if draft.read_only:
        form = as_new(Form({**form.fields, "name": [], "is_copy": ["yes"]}))
        state = DraftState()
    shown = StepView("what" if form.text("audience") and step != "who" else "who")
    return await step_page(context, await typed_broadcast(context, form), state, shown)


@routes.post("/drafts/{draft_id:uuid}/delete")
async def delete_draft(draft_id: FromPath[UUID], context: SignedIn) -> Redirect:
    """Delete a draft that was not sent."""
    await submit(context.tidings.broadcast_drafts.delete(draft_id), only={UNKNOWN})
    return redirect("/broadcasts")


@routes.post("/{broadcast_id:uuid}/copy")
async def copy_broadcast(broadcast_id: FromPath[UUID], context: SignedIn) -> Response[Any]:
    """Start a draft with the audience, the message and the speed of a broadcast, without name and times."""
    context.require(Scope.NOTIFICATIONS_WRITE)
    broadcast = await context.tidings.broadcasts.read(broadcast_id)
    content = await content_fields(context, broadcast)
    content.pop("version", None)  # a new broadcast sends the newest
    form = as_new(Form.of(content | _copy_settings(broadcast)))
    state = await save_draft(context, form)
    if state.id is None:
        return await step_page(context, await typed_broadcast(context, form), state, StepView("who"))
    return redirect(f"/broadcasts/drafts/{state.id}?step=who")


def _copy_settings(broadcast: Broadcast) -> dict[str, str]:
    settings = {
        "audience": broadcast.audience,
        "include_one_off": "" if broadcast.skip_one_off else "yes",
        "personal": "yes" if broadcast.once_per is OncePer.PERSON else "",
        "left_out": listed(map(in_words, _without_field(broadcast.notification))),
    }
    return {name: text for name, text in settings.items() if text} | pace_fields(broadcast)


def _without_field(notification: BroadcastNotification) -> Iterator[str]:
    """The parts that the form cannot show, such as attachments. A copy does not send them unseen."""
    channel = notification.channel
    parts = [
        (notification, _COPIED),
        (notification.email, {"sender"}),
        (notification.content and notification.content.on(channel), set(CHANNELS[channel].fields)),
    ]
    for part, shown in parts:
        values: Any = given(part) if part else {}
        yield from (name for name, value in values.items() if value and name not in shown)
