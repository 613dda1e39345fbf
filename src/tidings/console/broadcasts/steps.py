"""Checks the steps of a broadcast's form, and sends a test."""

from dataclasses import dataclass, field, replace
from typing import Final

from tidings.console.broadcasts.content import BroadcastContent
from tidings.console.broadcasts.proofs import proofread, text_faults
from tidings.console.broadcasts.saving import NO_ACCESS
from tidings.console.broadcasts.typed import STEPS, TypedBroadcast, locate_field
from tidings.console.layout.request_context import RequestContext
from tidings.console.layout.submitting import Rejection, optional, submit
from tidings.contracts.broadcast_drafts import DraftPublication
from tidings.contracts.broadcasts import BroadcastPlan, NewBroadcastTest
from tidings.contracts.codes import Status
from tidings.contracts.explaining import Explanation
from tidings.contracts.scopes import Scope
from tidings.kit.errors import FieldFault

REQUIRED: Final = "required_category"
"""The error if recipients cannot turn off the category. The person then has to confirm the category."""
_AS_TYPED: Final = (
    "To send it now, without the layout and the fields of recipients, choose “Send it exactly as typed”"
)
NO_DRAFT: Final = f"This text can only be sent when its draft is saved. {_AS_TYPED}"
NO_PERMISSION: Final = f"This text can only be sent with the permission to read users. {_AS_TYPED}"


@dataclass(frozen=True, slots=True)
class StepView:
    """The contents of a page besides the typed values.

    `tested` says what has become of the test notification, and `counting` is the id of the complete dry run.
    """

    step: str
    faults: dict[str, str] = field(default_factory=dict)
    plan: BroadcastPlan | None = None
    required: str = ""
    tested: Explanation | None = None
    counting: str = ""


async def go_to(context: RequestContext, typed: TypedBroadcast, wanted: str) -> StepView:
    """The wanted step, or the first earlier step that is not complete."""
    for step in STEPS[: STEPS.index(wanted)]:
        faults = typed.faults_at(step)
        if step == "what" and not faults:
            faults = await written_faults(context, typed.content)
        if faults:
            return StepView(step, faults)
    return await _plan_broadcast(context, typed) if wanted == "check" else StepView(wanted)


async def with_count(context: RequestContext, typed: TypedBroadcast, shown: StepView) -> StepView:
    """The same page, with a complete dry run if the quick one has not counted everyone."""
    if shown.plan is None or shown.plan.exact:
        return shown
    wanted = typed.request(confirm_required=bool(shown.required))
    run = await optional(context.tidings.broadcasts.start_dry_run(wanted), None)
    return replace(shown, counting=str(run.id)) if run else shown


async def publish_text(context: RequestContext, content: BroadcastContent) -> int | dict[str, str]:
    """Publish a written text as its draft's hidden template. Returns the version, or the errors by field."""
    if content.written is None or content.draft_id is None:
        return {"": NO_DRAFT}
    publication = DraftPublication(source=content.written.source())
    call = context.tidings.broadcast_drafts.publish(content.draft_id, publication)
    published = await submit(call, unless=NO_ACCESS)
    if isinstance(published, Rejection):
        return await text_faults(content.written, published)
    return published.version


async def send_test(context: RequestContext, content: BroadcastContent) -> StepView:
    """Send a test to the typed address or person, and wait a few seconds for its outcome."""
    if faults := content.faults or await written_faults(context, content):
        return StepView("what", {**faults, "user": faults.get("") or "Complete the notification first"})
    person = content.draft.person
    address = content.draft.new_address
    if person is None and address is None:
        several = "Several users match. Enter the ID of one user"
        fault = several if content.draft.people else "No user has this address or ID"
        return StepView("what", {"user": fault})
    if content.written and isinstance(published := await publish_text(context, content), dict):
        return StepView("what", {**published, "user": next(iter(published.values()))})
    test = NewBroadcastTest(
        notification=content.notification(), to=address, user_id=str(person.id) if person else None
    )
    accepted = await submit(context.tidings.broadcasts.test(test), unless=NO_ACCESS)
    if isinstance(accepted, Rejection):
        return StepView("what", {**rejected_step(accepted, content).faults, "user": accepted.detail})
    notifications = context.tidings.notifications
    await optional(notifications.wait(accepted.id), None)
    unknown = Explanation(id=accepted.id, status=Status.ACCEPTED, settled=False, summary="", steps=[])
    return StepView("what", tested=await optional(notifications.explain(accepted.id), unknown))


def rejected_step(rejection: Rejection, content: BroadcastContent) -> StepView:
    """The first step that has an error, with the errors by field."""
    found = [(*locate_field(one.field), _word_for_form(one)) for one in rejection.errors]
    step = min((one for one, _, _ in found), key=STEPS.index, default="check")
    faults = {content.shown_as(name): message for _, name, message in found}
    return StepView(step, faults or {"": rejection.detail})


def _word_for_form(fault: FieldFault) -> str:
    """The message of an error, with the form's checkbox in the place of the API's field."""
    for remedy in fault.remedies:
        if (remedy.parameter, remedy.value) == ("content.fill_unsubscribe_url", "false"):
            return fault.message.replace(remedy.text, "select the checkbox below")
    return fault.message


async def written_faults(context: RequestContext, content: BroadcastContent) -> dict[str, str]:
    """The reasons why a written text cannot be sent to anyone."""
    if content.written is None:
        return {}
    if not context.may(Scope.USERS_READ):
        return {"": NO_PERMISSION}
    if content.draft_id is None:
        return {"": NO_DRAFT}
    return (await proofread(context, content.written)).faults


async def _plan_broadcast(context: RequestContext, typed: TypedBroadcast) -> StepView:
    """The confirmation with the number of recipients, or the step with a value that the API rejects."""
    if typed.content.written and isinstance(published := await publish_text(context, typed.content), dict):
        return StepView("what", published)
    required = ""
    client = context.tidings.broadcasts
    plan = await submit(client.plan(typed.request(confirm_required=False)), unless=NO_ACCESS)
    if isinstance(plan, Rejection) and plan.code == REQUIRED:
        required = typed.content.category
        plan = await submit(client.plan(typed.request(confirm_required=True)), unless=NO_ACCESS)
    if not isinstance(plan, Rejection):
        return StepView("check", plan=plan, required=required)
    return rejected_step(plan, typed.content)
