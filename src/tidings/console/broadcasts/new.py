"""The form for a new broadcast. Each step is a page, which keeps the values of the other steps."""

import asyncio
from dataclasses import dataclass, field, replace
from http import HTTPStatus
from typing import Any, Final
from uuid import UUID

from litestar import Response
from litestar.params import FromPath

from tidings.console.broadcasts.content import BroadcastContent
from tidings.console.broadcasts.draft import STEPS, BroadcastDraft, belongs_to, draft_of, locate_field
from tidings.console.broadcasts.preview import writing_values
from tidings.console.broadcasts.words import LATE, skipped_in, wall_clock
from tidings.console.layout.forms import Form, kept_fields
from tidings.console.layout.pages import redirect
from tidings.console.layout.request_context import RequestContext, SignedIn
from tidings.console.layout.submitting import UPGRADING, Rejection, optional, or_none, submit
from tidings.contracts.audiences import AudienceCount
from tidings.contracts.broadcast_dry_runs import DryRunStatus
from tidings.contracts.broadcasts import BroadcastPlan, NewBroadcastTest
from tidings.contracts.scopes import Scope
from tidings.kit.http.routes import Routes
from tidings.kit.ids import new_id

USED: Final = "idempotency_key_reused"
NO_ACCESS: Final = (HTTPStatus.UNAUTHORIZED, "missing_scope")
REQUIRED: Final = "required_category"
"""The error if recipients cannot turn off the category. The person then has to confirm the category."""
CANNOT_SKIP: Final = (
    "Tidings is being upgraded, and cannot leave out one-off recipients yet. Continue after the upgrade, or "
    "include them. A list has no one-off recipients"
)
COUNT_EVERY: Final = 1.0
"""Seconds between two updates of a complete count."""

routes = Routes("/broadcasts")


@dataclass(frozen=True, slots=True)
class StepView:
    """The contents of a page besides the typed values.

    `tested` is the id of the test notification, and `counting` that of the complete dry run.
    """

    step: str
    faults: dict[str, str] = field(default_factory=dict)
    plan: BroadcastPlan | None = None
    required: str = ""
    tested: str = ""
    counting: str = ""


@routes.get("/new")
async def ask_for_broadcast(context: SignedIn) -> Response[str]:
    """The first step, with the values from the address: `audience` and `template`."""
    context.require(Scope.NOTIFICATIONS_WRITE)
    return await _page(context, await draft_of(context, Form.of(context.query)), StepView("who"))


@routes.post("/new")
async def write_broadcast(context: SignedIn) -> Response[Any]:
    """Go to another step, send a test, or send the broadcast, once for each form."""
    form = context.form
    draft = await draft_of(context, form)
    step = form.text("step") if form.text("step") in STEPS else STEPS[0]
    action, _, wanted = form.text("do").partition(" ")
    match action:
        case "to" if wanted in STEPS:
            shown = await _with_count(context, draft, await _go(context, draft, wanted))
        case "test":
            shown = await send_test(context, draft.content)
        case "send":
            return await _send(context, draft)
        case _:
            shown = StepView(step)
    return await _page(context, draft, shown)


@routes.get("/counts/{count_id:uuid}")
async def show_count(count_id: FromPath[UUID], context: SignedIn) -> Response[str]:
    """A complete dry run. While it runs, a page asks again immediately, so the response waits a moment."""
    run = await context.tidings.broadcasts.read_dry_run(count_id)
    if context.region and run.status is DryRunStatus.RUNNING:
        await asyncio.sleep(COUNT_EVERY)
        run = await context.tidings.broadcasts.read_dry_run(count_id)
    return context.render("broadcasts/count.html", run=run, skipped=skipped_in(run.plan))


async def _with_count(context: RequestContext, draft: BroadcastDraft, shown: StepView) -> StepView:
    """The same page, with a complete dry run if the quick one has not counted everyone."""
    if shown.plan is None or shown.plan.exact:
        return shown
    wanted = draft.request(confirm_required=bool(shown.required))
    run = await optional(context.tidings.broadcasts.start_dry_run(wanted), None)
    return replace(shown, counting=str(run.id)) if run else shown


async def _go(context: RequestContext, draft: BroadcastDraft, wanted: str) -> StepView:
    """The wanted step, or the first earlier step that is not complete."""
    for step in STEPS[: STEPS.index(wanted)]:
        if faults := draft.faults_at(step):
            return StepView(step, faults)
    return await _planned(context, draft) if wanted == "check" else StepView(wanted)


async def _planned(context: RequestContext, draft: BroadcastDraft) -> StepView:
    """The confirmation with the number of recipients, or the step with a value that the API rejects."""
    required = ""
    client = context.tidings.broadcasts
    plan = await submit(client.plan(draft.request(confirm_required=False)), unless=NO_ACCESS)
    if isinstance(plan, Rejection) and plan.code == REQUIRED:
        required = draft.content.category
        plan = await submit(client.plan(draft.request(confirm_required=True)), unless=NO_ACCESS)
    if not isinstance(plan, Rejection):
        return StepView("check", plan=plan, required=required)
    # A gateway of release 1.0 does not know the field.
    is_upgrading = plan.code == UPGRADING or "skip_one_off" in plan.faults()
    if is_upgrading and not draft.form.text("include_one_off"):
        return StepView("who", {"": CANNOT_SKIP})
    return _rejected(plan)


async def _send(context: RequestContext, draft: BroadcastDraft) -> Response[Any]:
    shown = await _go(context, draft, "check")
    if shown.plan is None:
        return await _page(context, draft, shown)
    wanted = draft.request(confirm_required=bool(draft.form.text("sure")))
    sent = await submit(context.tidings.broadcasts.send(wanted), unless=NO_ACCESS)
    if not isinstance(sent, Rejection):
        return redirect(f"/broadcasts/{sent.id}")
    if sent.code == USED:
        draft = await draft_of(context, Form({**draft.form.fields, "key": [str(new_id())]}))
        fault = "This form has already sent a broadcast. If you send this one too, users get both."
        shown = replace(shown, faults={"": fault})
    elif sent.code == REQUIRED:
        shown = replace(shown, faults={"sure": "Confirm this first"})
    else:
        shown = _rejected(sent)
    return await _page(context, draft, shown)


async def send_test(context: RequestContext, content: BroadcastContent) -> StepView:
    """Send a test to the typed address or person."""
    if faults := content.faults:
        return StepView("what", {**faults, "user": "Complete the notification first"})
    person = content.draft.person
    address = content.draft.new_address
    if person is None and address is None:
        several = "Several users match. Enter the ID of one user"
        fault = several if content.draft.people else "No user has this address or ID"
        return StepView("what", {"user": fault})
    test = NewBroadcastTest(
        notification=content.notification(), to=address, user_id=str(person.id) if person else None
    )
    accepted = await submit(context.tidings.broadcasts.test(test), unless=NO_ACCESS)
    if isinstance(accepted, Rejection):
        return StepView("what", {**_rejected(accepted).faults, "user": accepted.detail})
    return StepView("what", tested=str(accepted.id))


def _rejected(rejection: Rejection) -> StepView:
    """The first step that has an error, with the errors by field."""
    found = [(*locate_field(one.field), one.message) for one in rejection.errors]
    step = min((one for one, _, _ in found), key=STEPS.index, default="check")
    return StepView(step, {name: message for _, name, message in found} or {"": rejection.detail})


async def _page(context: RequestContext, draft: BroadcastDraft, shown: StepView) -> Response[str]:
    form = draft.form
    step = shown.step
    values: dict[str, Any] = {"faults": shown.faults}
    if step in {"what", "check"}:
        values = await writing_values(context, draft.content, form.text("audience").strip(), shown.faults)
    return context.render(
        "broadcasts/new.html",
        status=422 if shown.faults else 200,
        **values,
        shown=shown,
        step=step,
        draft=draft,
        content=draft.content,
        typed=form.typed(),
        hidden=[(name, value) for name, value in kept_fields(form) if not belongs_to(name, step)],
        lates=[(late.value, words) for late, words in LATE.items()],
        people=await _people(context, form) if step == "who" else None,
        skipped=skipped_in(shown.plan) if shown.plan else [],
        local=wall_clock(draft.send_at_local),
        late_note=draft.late_note(context.zone) if step == "check" else "",
    )


async def _people(context: RequestContext, form: Form) -> AudienceCount | None:
    """The number of people in the chosen audience."""
    audience = form.text("audience").strip()
    if audience and context.may(Scope.USERS_READ):
        return await or_none(context.tidings.audiences.count(audience))
    return None
