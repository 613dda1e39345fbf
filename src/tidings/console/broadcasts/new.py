"""The form for a new broadcast. Each step is a page, which keeps the values of the other steps."""

from contextlib import suppress
from dataclasses import dataclass, field, replace
from http import HTTPStatus
from typing import Any, Final

import msgspec
from litestar import Response

from tidings.client.http import RemoteProblem
from tidings.console.broadcasts.draft import STEPS, BroadcastDraft, belongs_to, draft_of, place_of
from tidings.console.broadcasts.words import LATE, skipped_words, wall_clock
from tidings.console.layout.forms import Form, kept_fields
from tidings.console.layout.pages import redirect
from tidings.console.layout.request_context import RequestContext, SignedIn
from tidings.console.layout.submitting import Rejection, or_none, submit
from tidings.console.variables.fields import fields_of
from tidings.console.variables.previews import Preview, preview_of, unreadable
from tidings.console.variables.samples import with_examples
from tidings.contracts.audiences import AudienceCount
from tidings.contracts.broadcasts import PERSON, BroadcastPlan, NewBroadcastTest
from tidings.contracts.scopes import Scope
from tidings.contracts.users import User
from tidings.kit.http.routes import Routes
from tidings.kit.ids import new_id

USED: Final = "idempotency_key_reused"
NO_ACCESS: Final = (HTTPStatus.UNAUTHORIZED, "missing_scope")
REQUIRED: Final = "required_category"
"""The error if recipients cannot turn off the category. The person then has to confirm the category."""

routes = Routes("/broadcasts/new")


@dataclass(frozen=True, slots=True)
class Shown:
    """The contents of a page besides the typed values. `tested` is the id of the test notification."""

    step: str
    faults: dict[str, str] = field(default_factory=dict)
    plan: BroadcastPlan | None = None
    required: str = ""
    tested: str = ""


@routes.get()
async def ask_for_broadcast(context: SignedIn) -> Response[str]:
    """The first step, with the values from the address: `audience` and `template`."""
    context.require(Scope.NOTIFICATIONS_WRITE)
    form = Form.of(context.query)
    return await _page(context, await draft_of(context, form), Shown("who"))


@routes.post()
async def write_broadcast(context: SignedIn) -> Response[Any]:
    """Go to another step, send a test, or send the broadcast, once for each form."""
    form = context.form
    draft = await draft_of(context, form)
    step = form.text("step") if form.text("step") in STEPS else STEPS[0]
    action, _, wanted = form.text("do").partition(" ")
    match action:
        case "to" if wanted in STEPS:
            shown = await _go(context, draft, wanted)
        case "test":
            shown = await _test(context, draft)
        case "send":
            return await _send(context, draft)
        case _:
            shown = Shown(step)
    return await _page(context, draft, shown)


async def _go(context: RequestContext, draft: BroadcastDraft, wanted: str) -> Shown:
    """The wanted step, or the first earlier step that is not complete."""
    for step in STEPS[: STEPS.index(wanted)]:
        if faults := draft.faults_at(step):
            return Shown(step, faults)
    return await _planned(context, draft) if wanted == "check" else Shown(wanted)


async def _planned(context: RequestContext, draft: BroadcastDraft) -> Shown:
    """The confirmation with the number of recipients, or the step with a value that the API rejects."""
    required = ""
    plan = await submit(
        context.tidings.broadcasts.plan(draft.request(confirm_required=False)), unless=NO_ACCESS
    )
    if isinstance(plan, Rejection) and plan.code == REQUIRED:
        required = draft.content.template.category if draft.content.template else ""
        plan = await submit(
            context.tidings.broadcasts.plan(draft.request(confirm_required=True)), unless=NO_ACCESS
        )
    return _rejected(plan) if isinstance(plan, Rejection) else Shown("check", plan=plan, required=required)


async def _send(context: RequestContext, draft: BroadcastDraft) -> Response[Any]:
    shown = await _go(context, draft, "check")
    if shown.plan is None:
        return await _page(context, draft, shown)
    wanted = draft.request(confirm_required=bool(draft.form.text("sure")))
    sent = await submit(context.tidings.broadcasts.send(wanted), unless=NO_ACCESS)
    if not isinstance(sent, Rejection):
        return redirect(f"/broadcasts/{sent.id}")
    if sent.code == USED:
        draft = replace(draft, content=replace(draft.content, key=str(new_id())))
        fault = "This form has already sent a broadcast. If you send this one too, people get both."
        shown = replace(shown, faults={"": fault})
    elif sent.code == REQUIRED:
        shown = replace(shown, faults={"sure": "Confirm this first"})
    else:
        shown = _rejected(sent)
    return await _page(context, draft, shown)


async def _test(context: RequestContext, draft: BroadcastDraft) -> Shown:
    """Send a test to the typed address or person."""
    if faults := draft.faults_at("what"):
        return Shown("what", {**faults, "user": "Complete the notification first"})
    person, address = draft.content.person, draft.content.new_address
    if person is None and address is None:
        several = "Several people match. Enter the ID of one person"
        fault = several if draft.content.people else "No person has this address or ID"
        return Shown("what", {"user": fault})
    test = NewBroadcastTest(
        notification=draft.notification(), to=address, user_id=str(person.id) if person else None
    )
    accepted = await submit(context.tidings.broadcasts.test(test), unless=NO_ACCESS)
    if isinstance(accepted, Rejection):
        return Shown("what", {**_rejected(accepted).faults, "user": accepted.detail})
    return Shown("what", tested=str(accepted.id))


def _rejected(rejection: Rejection) -> Shown:
    """The first step that has an error, with the errors by field."""
    found = [(*place_of(one.field), one.message) for one in rejection.errors]
    step = min((one for one, _, _ in found), key=STEPS.index, default="check")
    return Shown(step, {name: message for _, name, message in found} or {"": rejection.detail})


async def _page(context: RequestContext, draft: BroadcastDraft, shown: Shown) -> Response[str]:
    content, form, step = draft.content, draft.form, shown.step
    hidden = [(name, value) for name, value in kept_fields(form) if not belongs_to(name, step)]
    seen = shown.faults or (content.faults if step == "what" else {})
    reader = await _reader(context, draft) if step in {"what", "check"} else None
    preview = await _preview(context, draft, reader) if step in {"what", "check"} else None
    return context.render(
        "broadcasts/new.html",
        status=422 if shown.faults else 200,
        shown=shown,
        step=step,
        draft=draft,
        content=content,
        typed=form.typed(),
        hidden=hidden,
        faults=seen,
        lates=[(late.value, words) for late, words in LATE.items()],
        fields=with_examples(fields_of(content.shape, content.typed, seen), content.samples),
        preview=preview,
        needs_name=bool(preview and preview.rendered) and await _needs_name(context, draft, reader),
        reader=reader,
        people=await _people(context, form) if step == "who" else None,
        skipped=skipped_words(shown.plan.skipped) if shown.plan else "",
        without=sum(shown.plan.skipped.values()) if shown.plan else 0,
        local=wall_clock(draft.send_at_local),
        late_note=draft.late_note(context.zone) if step == "check" else "",
    )


async def _preview(context: RequestContext, draft: BroadcastDraft, reader: User | None) -> Preview | None:
    content = draft.content
    if content.template is None:
        return None
    if content.faults:
        return unreadable(content.channel, content.faults)
    variables = dict(content.variables)
    if reader is not None:
        own = {"name": reader.name, "locale": reader.locale, "external_id": reader.external_id}
        variables[PERSON] = {**reader.attributes, **own}
    locale = reader.locale if reader else None
    return await preview_of(context.tidings, content.template.id, content.channel, variables, locale=locale)


async def _needs_name(context: RequestContext, draft: BroadcastDraft, reader: User | None) -> bool:
    """Whether the notification would fail for people without a name."""
    if reader is None:
        return False
    nameless = await _preview(context, draft, msgspec.structs.replace(reader, name=None))
    return nameless is not None and nameless.rendered is None


async def _reader(context: RequestContext, draft: BroadcastDraft) -> User | None:
    """A person in the audience for the preview, if the template contains details of each person.

    The attributes are the details that the template gets.
    """
    audience = draft.form.text("audience").strip()
    provided = draft.content.template.provided if draft.content.template else ()
    if PERSON in (*draft.content.variables, *provided) and audience and context.may(Scope.USERS_READ):
        with suppress(RemoteProblem):
            page = await context.tidings.audiences.members(audience).page(limit=1)
            for user in page.users:
                details = (await context.tidings.audiences.check_member(audience, user.id)).person
                return msgspec.structs.replace(user, attributes=details or user.attributes)
    return None


async def _people(context: RequestContext, form: Form) -> AudienceCount | None:
    """The number of people in the chosen audience."""
    audience = form.text("audience").strip()
    if audience and context.may(Scope.USERS_READ):
        return await or_none(context.tidings.audiences.count(audience))
    return None
