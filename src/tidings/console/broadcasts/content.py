"""A broadcast's notification in a form: a template with variables, a written text, or literal content."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Any, Final
from uuid import UUID

import msgspec

from tidings.console.broadcasts.written import OWN, WrittenText, written_in, written_of
from tidings.console.layout.choices import categories_of
from tidings.console.layout.forms import Form
from tidings.console.layout.request_context import RequestContext
from tidings.console.layout.submitting import or_none
from tidings.console.sending.draft import NotificationDraft, draft_of
from tidings.console.variables.fields import is_below
from tidings.console.variables.reading import values_of
from tidings.console.variables.shapes import shape_of
from tidings.console.variables.typed import JSON, ROOT, typed_of
from tidings.contracts.base import is_slug
from tidings.contracts.broadcast_drafts import draft_id_of, template_id_of
from tidings.contracts.broadcasts import PERSON, USUAL_CATEGORY, Broadcast, BroadcastNotification
from tidings.contracts.channels import CHANNELS
from tidings.contracts.codes import Channel
from tidings.contracts.contents import INLINE, InlineContent
from tidings.contracts.email import EmailOptions
from tidings.contracts.scopes import Scope
from tidings.contracts.templates import GENERAL_CATEGORY
from tidings.contracts.users import Category
from tidings.kit.ids import uuid_of

LITERAL: Final = "literal"
"""The `source` of content that is sent unchanged, as the API's `content`. A written text has `own`."""
FILLED_IN: Final = f"{ROOT}.{PERSON}"
"""The variable that Tidings fills in for each recipient."""
_NAMES: Final = {
    "$.template_id": "template",
    "$.template_version": "version",
    "$.email.sender": "sender",
    "$.category": "category",
}


@dataclass(frozen=True, slots=True)
class BroadcastContent:
    """The typed values. `draft` has the template, and the recipient of a test.

    `written` or `literal` replaces the template. A written text is sent as the hidden template of `draft_id`.
    `saved` is the notification that is being corrected. Its values that the form does not show stay.
    """

    draft: NotificationDraft
    saved: BroadcastNotification
    written: WrittenText | None = None
    draft_id: UUID | None = None
    literal: InlineContent | None = None
    category: str = ""
    categories: Sequence[Category] = ()

    @property
    def is_own(self) -> bool:
        """Whether the text is in the form, and not in a template."""
        return self.written is not None or self.literal is not None

    @property
    def usual_name(self) -> str | None:
        """The name of the broadcast if none is typed. Only a written text needs one, for lists."""
        return (self.written and self.written.title) or None

    @property
    def missing(self) -> dict[str, str]:
        """The required variables that are still empty."""
        empty = (name.removesuffix(JSON) for name in self.draft.missing)
        own = (name for name in empty if name != FILLED_IN and not is_below(name, FILLED_IN))
        return dict.fromkeys(own, "Fill in this field")

    @property
    def faults(self) -> dict[str, str]:
        """The errors and missing values, by form field."""
        if self.written is not None:
            return self.written.faults
        if self.literal is not None:
            part: Any = self.literal.on(self.draft.channel)
            return {name and OWN + name: words for name, words in part.faults()}
        if self.draft.template is None:
            return {"template": "Choose a template"}
        return {**self.draft.faults, **self.missing}

    @property
    def forgotten(self) -> str:
        """The part of an email, `text` or `html`, that is unchanged although the other one was corrected."""
        old = self.saved.content and self.saved.content.email
        new = self.literal and self.literal.email
        if not old or not new:
            return ""
        parts = {"text": (old.text or "", new.text or ""), "html": (old.html or "", new.html or "")}
        same = [name for name, (before, after) in parts.items() if before.split() == after.split()]
        return same[0] if len(same) == 1 and parts[same[0]][0] else ""

    def shown_as(self, field: str) -> str:
        """The form field for an error. The API reports the category of a written text at its template."""
        return "category" if self.written and field == "template" else field

    def notification(self) -> BroadcastNotification:
        """The notification that everyone gets."""
        draft = self.draft
        options = self.saved.email
        if draft.sender or options:
            options = msgspec.structs.replace(options or EmailOptions(), sender=draft.sender or None)
        is_unnamed = self.saved.category is None and self.category == GENERAL_CATEGORY
        hidden = template_id_of(self.draft_id) if self.written and self.draft_id else None
        return msgspec.structs.replace(
            self.saved,
            template_id=hidden if self.is_own else draft.template_id,
            variables={name: value for name, value in draft.variables.items() if name != PERSON},
            content=self.literal,
            category=self.category if self.literal and not is_unnamed else None,
            email=options,
        )


async def content_of(
    context: RequestContext, form: Form, saved: BroadcastNotification | None = None
) -> BroadcastContent:
    """The notification in a form. A correction of a `saved` one keeps its channel."""
    is_undecided = not form.text("source") and not form.text("template").strip()
    if form.text("source") in {OWN, LITERAL} or (is_undecided and context.may(Scope.USERS_READ)):
        return await _read_own_content(context, form, saved)
    version = form.number("version") if form.text("made_for") == form.text("template").strip() else None
    draft = await draft_of(context, form, version=version or None)
    if saved and saved.template_id == draft.template_id:
        # The API accepts empty texts, so a correction can leave them empty.
        empty = {name for name, text in typed_of(draft.shape, saved.variables) if not text.strip()}
        missing = {name: sample for name, sample in draft.missing.items() if name not in empty}
        variables, _ = values_of(draft.shape, {**draft.typed, **missing})
        draft = replace(draft, missing=missing, variables=variables)
    members = {name: one for name, one in draft.shape.members.items() if name != PERSON}
    draft = replace(draft, shape=replace(draft.shape, members=members))
    category = draft.template.category if draft.template else ""
    return BroadcastContent(draft, saved or BroadcastNotification(channel=draft.channel), category=category)


async def _read_own_content(
    context: RequestContext, form: Form, saved: BroadcastNotification | None
) -> BroadcastContent:
    channel = next((one for one in context.channels if one == form.text("channel")), Channel.EMAIL)
    is_new = saved is None
    saved = saved or BroadcastNotification(channel=channel)
    channel = saved.channel
    draft = replace(await draft_of(context, Form({**form.fields, "template": []})), channel=channel)
    if channel is not Channel.EMAIL:
        draft = replace(draft, senders={}, sender="")
    category, categories = await _choose_category(context, form, is_new=is_new)
    content = BroadcastContent(draft, saved, category=category, categories=categories)
    if form.text("source") == LITERAL:
        return replace(
            content, literal=_read_literal_content(form, channel, saved.content or InlineContent())
        )
    draft_id = draft_id_of(saved.template_id) or uuid_of(form.text("draft"))
    return replace(content, written=written_in(form, channel, category), draft_id=draft_id)


def _read_literal_content(form: Form, channel: Channel, before: InlineContent) -> InlineContent:
    kind = INLINE[channel]
    empty = {one.name: "" if one.required else one.default for one in msgspec.structs.fields(kind)}
    typed = {name: form.text(f"{OWN}.{name}") or empty[name] for name in CHANNELS[channel].fields}
    part = msgspec.structs.replace(before.on(channel) or kind.saying(""), **typed)
    fill = False if form.text("keep_tags") else before.fill_unsubscribe_url or None
    return msgspec.structs.replace(before, fill_unsubscribe_url=fill, **{channel: part})


async def _choose_category(
    context: RequestContext, form: Form, *, is_new: bool
) -> tuple[str, list[Category]]:
    """The category of a text, and those to choose from. A new broadcast follows a change of its audience."""
    known = await categories_of(context)
    of_list = await _list_category(context, form)
    unfit = {one.id for one in known if of_list and one.id != of_list and not one.required} | {
        GENERAL_CATEGORY
    }
    typed = form.text("category").strip()
    category = typed if typed and not (is_new and typed in unfit) else of_list or USUAL_CATEGORY
    return category, [one for one in known if one.id == category or one.id not in unfit]


async def _list_category(context: RequestContext, form: Form) -> str | None:
    """The category of the chosen audience, or of the list that its filter requires."""
    audience_id = form.text("audience").strip()
    if not is_slug(audience_id):
        return None
    audience = await or_none(context.tidings.audiences.read(audience_id))
    return (audience.category or audience.list_category or None) if audience else None


async def content_fields(context: RequestContext, broadcast: Broadcast) -> dict[str, str]:
    """The form fields with the notification of a broadcast."""
    saved = broadcast.notification
    version = broadcast.template_version
    fields = {"channel": str(saved.channel), "sender": (saved.email and saved.email.sender) or ""}
    if saved.template_id is None:
        part = saved.content.on(saved.channel) if saved.content else None
        texts = {f"{OWN}.{name}": getattr(part, name, None) or "" for name in CHANNELS[saved.channel].fields}
        if saved.content and saved.content.fill_unsubscribe_url is False:
            fields["keep_tags"] = "yes"
        return fields | texts | {"source": LITERAL, "category": saved.category or GENERAL_CATEGORY}
    if written := await saved_text(context, broadcast):
        return fields | written.fields
    if found := await context.tidings.authoring.template(saved.template_id, version=version):
        fields.update(typed_of(shape_of(found.value, saved.channel, saved.variables), saved.variables))
    return fields | {"template": saved.template_id, "made_for": saved.template_id, "version": str(version)}


async def saved_text(context: RequestContext, broadcast: Broadcast) -> WrittenText | None:
    """The text that a broadcast sends, if it was written in the console."""
    draft_id = draft_id_of(broadcast.notification.template_id)
    if draft_id is None:
        return None
    template = await context.tidings.broadcast_drafts.template(draft_id, version=broadcast.template_version)
    return written_of(template, broadcast.notification.channel)


def content_field(path: str) -> str:
    """The form field for the JSONPath in an error about the notification; empty if there is none."""
    inner = path.replace("$.notification", "$", 1)
    if inner.startswith("$.content."):
        channel, _, name = inner.removeprefix("$.content.").partition(".")
        return f"{OWN}.{name}" if channel in CHANNELS and name in CHANNELS[Channel(channel)].fields else ""
    return inner if inner.startswith(ROOT) else _NAMES.get(inner, "")
