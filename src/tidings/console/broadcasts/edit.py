"""The form that corrects a scheduled or paused broadcast, or a finished one before a retry."""

from dataclasses import replace
from typing import Any, Final
from uuid import UUID

from litestar import Response
from litestar.params import FromPath
from msgspec import UNSET

from tidings.console.broadcasts.content import (
    BroadcastContent,
    content_field,
    content_fields,
    content_of,
    saved_text,
)
from tidings.console.broadcasts.pace import PACE_FIELDS, pace_fields, pace_of
from tidings.console.broadcasts.placeholders import with_placeholders_replaced
from tidings.console.broadcasts.preview import writing_values
from tidings.console.broadcasts.saving import NO_ACCESS, as_new, save_draft
from tidings.console.broadcasts.steps import REQUIRED, StepView, publish_text, send_test, written_faults
from tidings.console.broadcasts.words import shown
from tidings.console.layout.forms import Form
from tidings.console.layout.pages import redirect
from tidings.console.layout.request_context import RequestContext, SignedIn
from tidings.console.layout.submitting import Rejection, submit
from tidings.contracts.broadcast_changes import BroadcastPatch
from tidings.contracts.broadcasts import Broadcast
from tidings.contracts.scopes import Scope
from tidings.kit.http.routes import Routes

VERSIONS: Final = 20
"""The number of a template's versions to choose from."""
_FIELDS: Final = {**PACE_FIELDS, "$.name": "name"}
_FAULTS: Final = {
    REQUIRED: {"sure": "Confirm this first"},
    "broadcast_running": {"": "This broadcast is sending. Pause it, and then save again."},
    "broadcast_ended": {"": "This broadcast was stopped, so it cannot be changed."},
    "redacted_broadcast": {"": "The message of this broadcast has been deleted. Send another broadcast."},
    "broadcast_changed": {"": "A colleague has changed the message. Reload this page to see their text."},
}

routes = Routes("/broadcasts/{broadcast_id:uuid}/edit")


@routes.get()
async def ask_for_correction(broadcast_id: FromPath[UUID], context: SignedIn) -> Response[Any]:
    """The form with the broadcast's present values."""
    context.require(Scope.NOTIFICATIONS_WRITE)
    broadcast = await context.tidings.broadcasts.read(broadcast_id)
    if not shown(broadcast)["editable"]:
        return redirect(f"/broadcasts/{broadcast_id}")
    fields = {"name": broadcast.name or "", "revision": str(broadcast.revision)}
    form = Form.of(fields | pace_fields(broadcast) | await content_fields(context, broadcast))
    content = await content_of(context, form, broadcast.notification)
    if broadcast.name == content.usual_name:  # the name then follows a corrected subject
        form = Form({**form.fields, "name": []})
    return await _render_edit_page(context, broadcast, form, content, StepView("what"))


@routes.post()
async def correct_broadcast(broadcast_id: FromPath[UUID], context: SignedIn) -> Response[Any]:
    """Save the form, send a test, or only update its fields and the preview."""
    form = context.form
    faults = dict[str, str]()
    broadcast = await context.tidings.broadcasts.read(broadcast_id)
    if form.text("do") == "translate":
        form = await with_placeholders_replaced(context, form, broadcast.audience)
    content = await content_of(context, form, broadcast.notification)
    if form.text("do") in {"test", "save"} and content.written and content.draft_id is None:
        # The broadcast had another source until now, so it has no draft to hold the text.
        state = await save_draft(context, as_new(Form({**form.fields, "audience": [broadcast.audience]})))
        content = replace(content, draft_id=state.id)
    if form.text("do") == "test":
        return await _render_edit_page(context, broadcast, form, content, await send_test(context, content))
    if form.text("do") == "save" and not (faults := await _save_broadcast(context, broadcast, content)):
        return redirect(f"/broadcasts/{broadcast_id}" + ("/retry" if shown(broadcast)["over"] else ""))
    return await _render_edit_page(context, broadcast, form, content, StepView("what", faults))


async def _save_broadcast(
    context: RequestContext, broadcast: Broadcast, content: BroadcastContent
) -> dict[str, str]:
    """Change the broadcast. Returns the errors by form field."""
    form = context.form
    pace = pace_of(form)
    if faults := {**content.faults, **pace.faults}:
        return faults
    if content.forgotten and not form.text("one_part"):
        return {"": "You have changed only one part of the email. Correct the other, or confirm this below."}
    version = await _resolve_template_version(context, broadcast, content)
    if isinstance(version, dict):
        return version
    notification = content.notification()
    patch = BroadcastPatch(
        name=form.text("name").strip() or content.usual_name,
        notification=UNSET if notification == broadcast.notification else notification,
        template_version=version or UNSET,
        per_second=pace.per_second,
        warm_up=UNSET if pace.warm_up == broadcast.warm_up else pace.warm_up,
        confirm_required=True if form.text("sure") else UNSET,
        revision=form.number("revision") or UNSET,
    )
    saved = await submit(context.tidings.broadcasts.edit(broadcast.id, patch), unless=NO_ACCESS)
    if not isinstance(saved, Rejection):
        return {}
    return _FAULTS.get(saved.code) or saved.faults(
        lambda name: _FIELDS.get(f"$.{name}") or content.shown_as(content_field(f"$.{name}"))
    )


async def _resolve_template_version(
    context: RequestContext, broadcast: Broadcast, content: BroadcastContent
) -> int | dict[str, str] | None:
    """The version of the template to send, or the errors by field. A changed text is published first."""
    if content.written is None:
        return content.draft.template.version if content.draft.template else None
    if content.written == await saved_text(context, broadcast):
        return broadcast.template_version
    return await written_faults(context, content) or await publish_text(context, content)


async def _render_edit_page(
    context: RequestContext,
    broadcast: Broadcast,
    form: Form,
    content: BroadcastContent,
    result: StepView,
) -> Response[str]:
    template = content.draft.template
    faults = result.faults
    newest = await context.tidings.authoring.template(template.id) if template else None
    last = newest.value.version if newest else 0
    versions = {*range(max(last - VERSIONS, 0) + 1, last + 1), *([template.version] if template else [])}
    return context.render(
        "broadcasts/edit.html",
        status=422 if faults else 200,
        **shown(broadcast),
        **await writing_values(context, content, broadcast.audience, faults),
        content=content,
        typed=form.typed(),
        tested=result.tested,
        versions=sorted(versions, reverse=True),
    )
