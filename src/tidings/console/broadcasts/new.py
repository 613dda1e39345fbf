"""The form for a new broadcast. Each step is a page, which keeps the values of the other steps."""

from contextlib import suppress
from dataclasses import dataclass, field, replace
from http import HTTPStatus
from typing import Any, Final

import msgspec
from litestar import Request, Response, get, post
from litestar.di import NamedDependency
from litestar.response import Redirect
from litestar.types import ControllerRouterHandler

from tidings.client.http import RemoteProblem
from tidings.console.broadcasts.draft import STEPS, BroadcastDraft, belongs_to, draft_of, place_of
from tidings.console.broadcasts.words import LATE, skipped_words, wall_clock
from tidings.console.layout.forms import Form, form_of, kept_fields
from tidings.console.layout.pages import Pages
from tidings.console.layout.request_context import RequestContext
from tidings.console.variables.fields import fields_of
from tidings.console.variables.previews import Preview, preview_of, unreadable
from tidings.console.variables.samples import with_examples
from tidings.contracts.audiences import AudienceCount
from tidings.contracts.broadcasts import PERSON, BroadcastPlan, NewBroadcastTest
from tidings.contracts.scopes import Scope
from tidings.contracts.users import User
from tidings.kit.errors import Problem
from tidings.kit.ids import new_id

AnyRequest = Request[Any, Any, Any]
Visitor = NamedDependency[RequestContext]
Pager = NamedDependency[Pages]

USED: Final = "idempotency_key_reused"
REQUIRED: Final = "required_category"
"""The error if recipients cannot turn off the category. The person then has to confirm the category."""


@dataclass(frozen=True, slots=True)
class Shown:
    """The contents of a page besides the typed values. `tested` is the id of the test notification."""

    step: str
    faults: dict[str, str] = field(default_factory=dict)
    plan: BroadcastPlan | None = None
    required: str = ""
    tested: str = ""


@get("/broadcasts/new")
async def ask_for_broadcast(request: AnyRequest, context: Visitor, pages: Pager) -> Response[str]:
    """The first step, with the values from the address: `audience` and `template`."""
    context.require(Scope.NOTIFICATIONS_WRITE)
    form = Form({name: [value] for name, value in request.query_params.items()})
    return await _page(context, pages, await draft_of(context, form), Shown("who"))


@post("/broadcasts/new", status_code=200)
async def write_broadcast(request: AnyRequest, context: Visitor, pages: Pager) -> Response[Any]:
    """Go to another step, send a test, or send the broadcast, once for each form."""
    form = form_of(request)
    draft = await draft_of(context, form)
    step = form.text("step") if form.text("step") in STEPS else STEPS[0]
    action, _, wanted = form.text("do").partition(" ")
    match action:
        case "to" if wanted in STEPS:
            shown = await _go(context, draft, wanted)
        case "test":
            shown = await _test(context, draft)
        case "send":
            return await _send(context, pages, draft)
        case _:
            shown = Shown(step)
    return await _page(context, pages, draft, shown)


NEW_BROADCAST_ROUTES: list[ControllerRouterHandler] = [ask_for_broadcast, write_broadcast]


async def _go(context: RequestContext, draft: BroadcastDraft, wanted: str) -> Shown:
    """The wanted step, or the first earlier step that is not complete."""
    for step in STEPS[: STEPS.index(wanted)]:
        if faults := draft.faults_at(step):
            return Shown(step, faults)
    return await _planned(context, draft) if wanted == "check" else Shown(wanted)


async def _planned(context: RequestContext, draft: BroadcastDraft) -> Shown:
    """The confirmation with the number of recipients, or the step with a value that the API rejects."""
    required = ""
    try:
        try:
            plan = await context.tidings.broadcasts.plan(draft.request(confirm_required=False))
        except RemoteProblem as refused:
            if refused.code != REQUIRED:
                raise
            required = draft.content.template.category if draft.content.template else ""
            plan = await context.tidings.broadcasts.plan(draft.request(confirm_required=True))
    except RemoteProblem as refused:
        return _refused(refused)
    return Shown("check", plan=plan, required=required)


async def _send(context: RequestContext, pages: Pages, draft: BroadcastDraft) -> Response[Any]:
    shown = await _go(context, draft, "check")
    if shown.plan is None:
        return await _page(context, pages, draft, shown)
    try:
        wanted = draft.request(confirm_required=bool(draft.form.text("sure")))
        sent = await context.tidings.broadcasts.send(wanted)
    except RemoteProblem as refused:
        if refused.code == USED:
            draft = replace(draft, content=replace(draft.content, key=str(new_id())))
            message = "This form has already sent a broadcast. If you send this one too, people get both."
            shown = replace(shown, faults={"": message})
        elif refused.code == REQUIRED:
            shown = replace(shown, faults={"sure": "Confirm this first"})
        else:
            shown = _refused(refused)
        return await _page(context, pages, draft, shown)
    return Redirect(f"/broadcasts/{sent.id}", status_code=303)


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
    try:
        accepted = await context.tidings.broadcasts.test(test)
    except RemoteProblem as refused:
        return Shown("what", {**_refused(refused).faults, "user": refused.problem.detail})
    return Shown("what", tested=str(accepted.id))


def _refused(refused: RemoteProblem) -> Shown:
    """The first step that has an error, with the errors by field."""
    problem: Problem = refused.problem
    if problem.status == HTTPStatus.UNAUTHORIZED or refused.code == "missing_scope":
        raise refused
    found = [(*place_of(one.field), one.message) for one in problem.errors]
    step = min((one for one, _, _ in found), key=STEPS.index, default="check")
    return Shown(step, {name: message for _, name, message in found} or {"": problem.detail})


async def _page(context: RequestContext, pages: Pages, draft: BroadcastDraft, shown: Shown) -> Response[str]:
    content, form, step = draft.content, draft.form, shown.step
    hidden = [(name, value) for name, value in kept_fields(form) if not belongs_to(name, step)]
    seen = shown.faults or (content.faults if step == "what" else {})
    reader = await _reader(context, draft) if step in {"what", "check"} else None
    preview = await _preview(context, draft, reader) if step in {"what", "check"} else None
    return pages.render(
        "broadcasts/new.html",
        context,
        status=422 if shown.faults else 200,
        shown=shown,
        step=step,
        draft=draft,
        content=content,
        typed={name: form.text(name) for name in form.fields},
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
    if PERSON in draft.content.variables and audience and context.may(Scope.USERS_READ):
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
        with suppress(RemoteProblem):
            return await context.tidings.audiences.count(audience)
    return None
