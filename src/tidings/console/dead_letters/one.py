"""The page of one dead letter: why it failed, and how to correct it."""

import asyncio
from collections.abc import Mapping
from dataclasses import replace
from typing import Any, Final
from uuid import UUID

from litestar import Response
from litestar.params import FromPath
from litestar.response import Redirect

from tidings.console.dead_letters.correction import (
    DeadLetterCorrection,
    differences,
    opened,
    patch_of,
    rewritten,
    typed_into,
    written,
)
from tidings.console.dead_letters.replays import titled
from tidings.console.dead_letters.words import CHOOSE_ADDRESS, cause_of
from tidings.console.layout.forms import Form
from tidings.console.layout.pages import redirect
from tidings.console.layout.people import people_with
from tidings.console.layout.request_context import RequestContext, SignedIn
from tidings.console.layout.submitting import Rejection, submit
from tidings.console.variables.fields import by_field, fields_of
from tidings.console.variables.previews import Preview, person_variable, preview_of, unreadable
from tidings.console.variables.typed import as_json
from tidings.contracts.broadcasts import PERSON
from tidings.contracts.channels import CHANNELS
from tidings.contracts.dead_letters import ADDRESS_CHANGED, DeadLetterDetail, DeadLetterPatch
from tidings.contracts.secrets import HIDDEN, hidden
from tidings.contracts.users import User
from tidings.kit.http.routes import Routes
from tidings.kit.ids import new_id

CHANGED: Final = "dead_letter_changed"

routes = Routes("/dead-letters/{letter_id:uuid}")


@routes.get()
async def dead_letter(letter_id: FromPath[UUID], context: SignedIn) -> Response[str]:
    """The failure and its reason, beside a preview of the replay."""
    letter = await context.tidings.dead_letters.read(letter_id)
    return await _render_dead_letter_page(
        context, letter, await opened(context, letter), saved="saved" in context.query
    )


@routes.post()
async def correct(letter_id: FromPath[UUID], context: SignedIn) -> Response[Any]:
    """Show a preview of the typed values; or save them; or save them and replay the dead letter.

    A dead letter without a template, or with a hidden text, has no `correction`, and no preview.
    """
    form = context.form
    letter = await context.tidings.dead_letters.read(letter_id)
    zone = context.zone
    correction = None
    if written(letter, zone) is None:
        correction = await typed_into(context, letter, form)
        if correction is None or form.text("do") not in {"save", "replay"}:
            return await _render_dead_letter_page(context, letter, correction, form=form)
        if correction.faults:
            return await _render_dead_letter_page(
                context, letter, correction, form=form, faults=correction.faults
            )
    try:
        patch = patch_of(letter, correction, zone) if correction else rewritten(letter, form, zone)
        done = await submit(_carried_out(context, letter_id, form, patch))
    except ValueError as error:
        return await _render_dead_letter_page(
            context, letter, correction, form=form, faults={"expires": str(error)}
        )
    return (
        await _render_rejection(context, letter_id, correction, done) if isinstance(done, Rejection) else done
    )


async def _carried_out(
    context: RequestContext, letter_id: UUID, form: Form, patch: DeadLetterPatch | None
) -> Redirect:
    """Save the changes, and replay the dead letter unless only saving was requested."""
    if patch is not None:
        await context.tidings.dead_letters.edit(letter_id, patch)
    if form.text("do") == "save":
        return redirect(f"/dead-letters/{letter_id}?saved=yes")
    again = bool(form.text("again"))
    key = form.text("key") or None
    to_current = form.choice("to_current_address")
    made = await context.tidings.dead_letters.replay(
        letter_id, again=again, to_current_address=to_current, key=key
    )
    return redirect(f"/notifications/{made.notification_id}")


async def _render_rejection(
    context: RequestContext, letter_id: UUID, correction: DeadLetterCorrection | None, rejection: Rejection
) -> Response[str]:
    """The form with its errors. If someone else has saved changes meanwhile, it shows them too."""
    letter = await context.tidings.dead_letters.read(letter_id)
    form = context.form
    correction = correction and replace(correction, revision=letter.revision)
    if rejection.code == CHANGED:
        theirs = differences(letter, correction) if correction else []
        return await _render_dead_letter_page(
            context, letter, correction, form=form, theirs=theirs, changed=True
        )
    if rejection.code == ADDRESS_CHANGED:
        return await _render_dead_letter_page(
            context, letter, correction, form=form, fault=CHOOSE_ADDRESS, must_choose=True
        )
    faults = by_field(rejection.errors) if correction else {}
    fault = "" if correction and any(name in faults for name in correction.typed) else rejection.detail
    return await _render_dead_letter_page(context, letter, correction, form=form, faults=faults, fault=fault)


async def _render_dead_letter_page(
    context: RequestContext,
    letter: DeadLetterDetail,
    correction: DeadLetterCorrection | None,
    *,
    form: Form | None = None,
    faults: Mapping[str, str] | None = None,
    **values: Any,  # noqa: ANN401 - what a template shows
) -> Response[str]:
    people = await people_with(context, [letter.user_id] if letter.user_id else [])
    person = people.get(letter.user_id or "")
    provided = {PERSON: person_variable(person)} if person else {}
    preview, original = await asyncio.gather(
        _preview_correction(context, correction, provided), _preview_original(context, letter, form, provided)
    )
    used = next((step.address for step in reversed(letter.attempts) if step.address), None)
    known = faults or (correction.faults if correction and form else {})
    wrong = faults or values.get("fault") or values.get("changed")
    return context.render(
        "dead_letters/dead_letter.html",
        status=422 if wrong else 200,
        letter=letter,
        recipient=(person and person.name) or used or (person and person.external_id),
        used=used,
        new_address=_new_address(letter, person),
        broadcasts=await titled(context, filter(None, [letter.broadcast_id])),
        cause=cause_of(letter.reason),
        correction=correction,
        fields=fields_of(correction.shape, correction.typed, known) if correction else (),
        faults=known,
        preview=preview,
        original=original,
        inline=_read_inline_fields(context, letter, form),
        original_json=as_json(letter.message.variables) if letter.message else letter.body,
        key=(form and form.text("key")) or str(new_id()),
        again=bool(form and form.text("again")),
        **values,
    )


def _new_address(letter: DeadLetterDetail, person: User | None) -> str | None:
    """The person's current address, if a replay can go there instead of the one that the request named."""
    message = letter.message
    if person is None or message is None or message.address is None or message.secrets:
        return None
    current = CHANNELS[message.channel].address_of(person)
    return current if current and current.lower() != message.address.lower() else None


def _read_inline_fields(
    context: RequestContext, letter: DeadLetterDetail, form: Form | None
) -> dict[str, str] | None:
    """The fields for content without a template: the typed values, or otherwise the saved ones."""
    saved = written(letter, context.zone)
    return saved if saved is None or form is None else {name: form.text(name) for name in saved}


async def _preview_correction(
    context: RequestContext, correction: DeadLetterCorrection | None, provided: Mapping[str, Any]
) -> Preview | None:
    if correction is None:
        return None
    message = correction.message
    if correction.faults:
        return unreadable(message.channel, correction.faults)
    version = correction.chosen_version
    locale = correction.locale or None
    variables = {**provided, **correction.variables}
    return await preview_of(
        context.tidings, message.template_id, message.channel, variables, version=version, locale=locale
    )


async def _preview_original(
    context: RequestContext, letter: DeadLetterDetail, form: Form | None, provided: Mapping[str, Any]
) -> Preview | None:
    """The content at the time of the failure, if it can be shown. It never changes, so it is cached."""
    message = None if letter.message is None else hidden(letter.message, deleted=HIDDEN)
    if message is None or letter.redacted_at or letter.text_hidden or not message.template_version:
        return None
    if form is not None and not form.text("do"):
        return None
    return await preview_of(
        context.tidings,
        message.template_id,
        message.channel,
        {**provided, **message.variables},
        version=message.template_version,
        locale=message.locale,
    )
