"""The form for a new broadcast. Each step is a page, which keeps the values of the other steps."""

import asyncio
from dataclasses import replace
from typing import Any, Final
from uuid import UUID

from litestar import Response
from litestar.params import FromPath

from tidings.console.broadcasts.placeholders import with_placeholders_replaced
from tidings.console.broadcasts.preview import writing_values
from tidings.console.broadcasts.recent import recent_broadcasts, with_authors
from tidings.console.broadcasts.saving import (
    EDITOR,
    NO_ACCESS,
    DraftState,
    Obstacle,
    as_new,
    is_begun,
    save_draft,
    state_in,
)
from tidings.console.broadcasts.sender import from_line
from tidings.console.broadcasts.steps import REQUIRED, StepView, go_to, rejected_step, send_test, with_count
from tidings.console.broadcasts.typed import STEPS, TypedBroadcast, belongs_to, typed_broadcast
from tidings.console.broadcasts.words import LATE, skipped_in, wall_clock
from tidings.console.layout.forms import Form, kept_fields
from tidings.console.layout.pages import redirect
from tidings.console.layout.request_context import RequestContext, SignedIn
from tidings.console.layout.submitting import Rejection, optional, or_none, submit
from tidings.contracts.audiences import AudienceCount
from tidings.contracts.broadcast_dry_runs import DryRunStatus
from tidings.contracts.scopes import Scope
from tidings.kit.http.routes import Routes
from tidings.kit.ids import new_id

USED: Final = "idempotency_key_reused"
SAVED: Final = "saved"
"""The part of the page that shows what is saved. The script loads only this, as the rest can be large."""
COUNT_EVERY: Final = 1.0
"""Seconds between two updates of a complete count."""
RECENT: Final = 20
"""The number of broadcasts among which a second click on "Send" looks for the first one."""

routes = Routes("/broadcasts")


@routes.get("/new")
async def ask_for_broadcast(context: SignedIn) -> Response[str]:
    """The first step, with the values from the address: `audience` and `template`."""
    context.require(Scope.NOTIFICATIONS_WRITE)
    typed = await typed_broadcast(context, Form.of(context.query))
    return await step_page(context, typed, DraftState(), StepView("who"))


@routes.post("/new")
async def write_broadcast(context: SignedIn) -> Response[Any]:
    """Save the draft. Then go to another step, send a test, or send the broadcast, once for each draft."""
    form = context.form
    step = form.text("step") if form.text("step") in STEPS else STEPS[0]
    action, _, wanted = form.text("do").partition(" ")
    if action == "separate":
        form = as_new(form)
    elif action == "translate":
        form = await with_placeholders_replaced(context, form, form.text("audience").strip())
    state = await _save_draft_if_needed(context, form, action)
    if context.region == SAVED:
        return context.render("broadcasts/saved.html", saved=state)
    typed = await typed_broadcast(context, Form({**form.fields, "draft": [str(state.id or "")]}))
    if action == "send":
        return await _send_broadcast(context, typed, state)
    if state.is_conflict:
        shown = StepView(step)
    elif action == "test":
        shown = await send_test(context, typed.content)
    elif action == "to" and wanted in STEPS:
        shown = await with_count(context, typed, await go_to(context, typed, wanted))
    else:
        shown = await go_to(context, typed, step) if step == "check" else StepView(step)
    return await step_page(context, typed, state, shown)


@routes.get("/counts/{count_id:uuid}")
async def show_count(count_id: FromPath[UUID], context: SignedIn) -> Response[str]:
    """A complete dry run. While it runs, a page asks again immediately, so the response waits a moment."""
    run = await context.tidings.broadcasts.read_dry_run(count_id)
    if context.region and run.status is DryRunStatus.RUNNING:
        await asyncio.sleep(COUNT_EVERY)
        run = await context.tidings.broadcasts.read_dry_run(count_id)
    includes_one_off = bool(context.query.get("include_one_off"))
    skipped = skipped_in(run.plan, includes_one_off=includes_one_off)
    return context.render(
        "broadcasts/count.html", run=run, skipped=skipped, includes_one_off=includes_one_off
    )


async def _save_draft_if_needed(context: RequestContext, form: Form, action: str) -> DraftState:
    """Save the form, unless the script loads only parts that cannot show the result, such as the preview."""
    shows_state = not context.region or SAVED in context.region.split()
    if shows_state and (is_begun(form) or action == "save"):
        return await save_draft(context, form)
    return state_in(form)


async def _send_broadcast(context: RequestContext, typed: TypedBroadcast, state: DraftState) -> Response[Any]:
    shown = StepView("check") if state.is_conflict else await go_to(context, typed, "check")
    if shown.plan and typed.content.written:
        # A broadcast takes the newest version, and another page may have published one during the count.
        # That page has then saved the draft too.
        state = await save_draft(context, typed.form)
    if state.is_conflict:
        if sent_id := await _already_sent(context, typed, state):
            return redirect(f"/broadcasts/{sent_id}")
        return await step_page(context, typed, state, StepView("check"))
    if shown.plan is None:
        return await step_page(context, typed, state, shown)
    seen = typed.form.text("seen").split()
    if any(str(one.id) not in seen for one in await recent_broadcasts(context, typed)):
        fault = "Not sent yet, because there is a new broadcast to this audience. Check it below first."
        return await step_page(context, typed, state, replace(shown, faults={"": fault}))
    wanted = typed.request(confirm_required=bool(typed.form.text("sure")))
    sent = await submit(context.tidings.broadcasts.send(wanted), unless=NO_ACCESS)
    if not isinstance(sent, Rejection):
        if state.id and not typed.content.written:  # the draft of a written text stays with its broadcast
            await optional(context.tidings.broadcast_drafts.delete(state.id), None)
        return redirect(f"/broadcasts/{sent.id}")
    if sent.code == USED:
        typed = await typed_broadcast(context, Form({**typed.form.fields, "key": [str(new_id())]}))
        fault = "This form has already sent a broadcast. If you send this one too, users get both."
        shown = replace(shown, faults={"": fault})
    elif sent.code == REQUIRED:
        shown = replace(shown, faults={"sure": "Confirm this first"})
    else:
        shown = rejected_step(sent, typed.content)
    return await step_page(context, typed, state, shown)


async def _already_sent(context: RequestContext, typed: TypedBroadcast, state: DraftState) -> UUID | None:
    """The broadcast that this form has sent with an earlier click."""
    if state.stored and state.stored.values.get(EDITOR) == typed.form.text(EDITOR):
        return state.stored.broadcast_id
    if state.obstacle is not Obstacle.DELETED:
        return None
    page = await optional(context.tidings.broadcasts.find().page(limit=RECENT), None)
    return next((one.id for one in page.broadcasts if one.request_id == typed.key), None) if page else None


async def step_page(
    context: RequestContext, typed: TypedBroadcast, saved: DraftState, shown: StepView
) -> Response[str]:
    """The page of a step."""
    form = typed.form
    step = shown.step
    values: dict[str, Any] = {"faults": shown.faults}
    if step in {"what", "check"}:
        values = await writing_values(context, typed.content, form.text("audience").strip(), shown.faults)
    recent = await recent_broadcasts(context, typed) if step == "check" else []
    return context.render(
        "broadcasts/new.html",
        status=422 if shown.faults or saved.is_conflict else 200,
        **values,
        shown=shown,
        step=step,
        whole=typed,
        saved=saved,
        editor=form.text(EDITOR) or new_id(),
        content=typed.content,
        typed=form.typed(),
        hidden=[(name, value) for name, value in kept_fields(form) if not belongs_to(name, step)],
        lates=[(late.value, words) for late, words in LATE.items()],
        people=await _count_audience(context, form) if step == "who" else None,
        skipped=skipped_in(shown.plan, includes_one_off=bool(form.text("include_one_off")))
        if shown.plan
        else [],
        default_time_zone=context.default_time_zone,
        local=wall_clock(typed.send_at_local),
        from_line=await from_line(context, typed.content) if step == "check" else "",
        recent=await with_authors(context, recent),
        late_note=typed.late_note(context.zone) if step == "check" else "",
    )


async def _count_audience(context: RequestContext, form: Form) -> AudienceCount | None:
    """The number of people in the chosen audience."""
    audience = form.text("audience").strip()
    if audience and context.may(Scope.USERS_READ):
        return await or_none(context.tidings.audiences.count(audience))
    return None
