"""The form that sends one notification, beside a dry run."""

import asyncio
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Any, Final

from litestar import Response

from tidings.console.layout.forms import Form
from tidings.console.layout.pages import redirect
from tidings.console.layout.request_context import RequestContext, SignedIn
from tidings.console.layout.submitting import INVALID_FIELDS, Rejection, submit
from tidings.console.layout.words import in_words, listed
from tidings.console.sending.draft import NotificationDraft, draft_of
from tidings.console.variables.fields import by_field, fields_of, with_examples
from tidings.console.variables.previews import Preview, person_variable, preview_of, unreadable
from tidings.console.variables.typed import JSON
from tidings.contracts.broadcasts import PERSON
from tidings.contracts.codes import Reason, Step, Verdict
from tidings.contracts.explaining import ChannelOutlook, DryRun, ExplainedStep, Would
from tidings.contracts.scopes import Scope
from tidings.contracts.stored_details import read_call
from tidings.kit.http.routes import Routes
from tidings.kit.ids import new_id

USED: Final = "idempotency_key_reused"

routes = Routes("/send")


@dataclass(frozen=True, slots=True)
class SendPreview:
    """The result of the dry run: a `tone` and a text, which can end with a time."""

    tone: str
    words: str
    until: datetime | None = None
    detail: str = ""
    channels: Sequence[tuple[ChannelOutlook, SendPreview]] = ()


def outlook_of(dry: DryRun) -> SendPreview:
    """The result of the dry run. With several channels, it lists the result on each."""
    channel = dry.channels[0] if dry.channels else None
    if len(dry.channels) < 2:  # noqa: PLR2004 - several
        return _on_channel(dry, channel)
    each = [(one, _on_channel(one, one)) for one in dry.channels]
    tones = {found.tone for _, found in each}
    tone = next(tone for tone in ("done", "note", "fault") if tone in tones)
    return SendPreview(tone, "The template chooses the channels.", channels=each)


def _on_channel(dry: DryRun | ChannelOutlook, channel: ChannelOutlook | None) -> SendPreview:
    provider = _name_first_providers(channel.steps if channel else ())
    by = f" by {provider}" if provider else ""
    match dry.would:
        case Would.SEND:
            return SendPreview("done", f"It would be sent now{by}.")
        case Would.WAIT:
            reason = dry.reason or (channel and channel.reason)
            until = dry.until or (channel and channel.until) or None
            if reason in {None, Reason.DEFERRED}:
                return SendPreview("done", f"It would be sent{by} at", until)
            return SendPreview(
                "note", f"It would wait ({in_words(reason)})" + (" until" if until else "."), until
            )
        case Would.NOT_SEND:
            reason_words = in_words(getattr(dry, "code", None) or dry.reason)
            detail = dry.detail or (channel and channel.detail) or reason_words
            return SendPreview("fault", "It would not be sent.", detail=detail)
    return SendPreview("note", "Could not check what would happen: the channel's service is not responding.")


def _name_first_providers(steps: Iterable[ExplainedStep]) -> str:
    """The provider that would be tried first, for each device or destination."""
    first = [step for step in steps if step.step == Step.PROVIDER and step.verdict is Verdict.PASSED]
    names = dict.fromkeys(step.provider or read_call(step.detail)[0] for step in first)
    return listed(names)


@routes.get()
async def write(context: SignedIn) -> Response[str]:
    """The form with the values from the address: `user`, `template` and `channel`."""
    context.require(Scope.NOTIFICATIONS_WRITE)
    context.require(Scope.TEMPLATES_READ)
    return await _render_send_page(context, await draft_of(context, Form.of(context.query)))


@routes.post()
async def send(context: SignedIn) -> Response[Any]:
    """Show the dry run; or send the notification, once for each form."""
    form = context.form
    draft = await draft_of(context, form)
    if form.text("do") != "send":
        return await _render_send_page(context, draft)
    wanted = draft.request()
    if wanted is None or draft.missing:
        return await _render_send_page(context, draft, faults={**_find_missing_fields(draft), **draft.faults})
    sent = await submit(context.tidings.notifications.send(wanted))
    if not isinstance(sent, Rejection):
        return redirect(f"/notifications/{sent.id}")
    if sent.code == USED:
        fault = "This form has already sent a notification. If you click Send again, it sends another one."
        return await _render_send_page(context, replace(draft, key=str(new_id())), fault=fault)
    faults = by_field(sent.errors)
    fault = "" if any(name in draft.typed for name in faults) else sent.detail
    return await _render_send_page(context, draft, faults=faults, fault=fault)


def _find_missing_fields(draft: NotificationDraft) -> dict[str, str]:
    faults = {} if draft.template else {"template": "Choose a template"}
    if draft.person is None and draft.new_address is None:
        several = "Several users match. Choose one beside this form"
        faults["user"] = several if draft.people else "No user has this address or ID"
    return faults | {name.removesuffix(JSON): "Fill in this field" for name in draft.missing}


async def _render_send_page(
    context: RequestContext,
    draft: NotificationDraft,
    *,
    faults: dict[str, str] | None = None,
    fault: str = "",
) -> Response[str]:
    outlook, preview = await asyncio.gather(
        _predict_outcome(context, draft), _preview_content(context, draft)
    )
    known = faults if faults is not None else draft.faults
    return context.render(
        "sending/send.html",
        status=422 if faults or fault else 200,
        draft=draft,
        fields=with_examples(fields_of(draft.shape, draft.typed, known), draft.samples),
        faults=known,
        fault=fault,
        outlook=outlook,
        preview=preview,
    )


async def _predict_outcome(context: RequestContext, draft: NotificationDraft) -> SendPreview | None:
    wanted = draft.request()
    if wanted is None:
        return None
    dry = await submit(context.tidings.notifications.dry_run(wanted), only={INVALID_FIELDS})
    if isinstance(dry, Rejection):
        return SendPreview("fault", "It would not be sent.", detail=dry.detail)
    return outlook_of(dry)


async def _preview_content(context: RequestContext, draft: NotificationDraft) -> Preview | None:
    if draft.template is None:
        return None
    if wrong := {name: message for name, message in draft.faults.items() if name in draft.typed}:
        return unreadable(draft.channel, wrong)
    locale = draft.person.locale if draft.person else None
    variables = dict(draft.variables)
    if (draft.person or draft.new_address) and PERSON in draft.template.provided:
        new_user = {"name": None, "email": draft.new_address}
        variables.setdefault(PERSON, person_variable(draft.person) if draft.person else new_user)
    return await preview_of(context.tidings, draft.template.id, draft.channel, variables, locale=locale)
