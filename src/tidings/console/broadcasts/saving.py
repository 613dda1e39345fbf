"""Saves the form of a new broadcast as a draft, without overwriting what was saved from another page."""

from dataclasses import dataclass, replace
from datetime import datetime
from enum import StrEnum
from http import HTTPStatus
from typing import Final
from uuid import UUID

from tidings.console.broadcasts.written import MAX_TITLE, OWN, written_in
from tidings.console.layout.forms import Form, kept_fields
from tidings.console.layout.request_context import RequestContext
from tidings.console.layout.submitting import Rejection, submit
from tidings.contracts.broadcast_drafts import (
    BroadcastDraft,
    BroadcastDraftChange,
    BroadcastDraftSummary,
    NewBroadcastDraft,
)
from tidings.contracts.codes import Channel
from tidings.kit.ids import new_id, uuid_of

NO_ACCESS: Final = (HTTPStatus.UNAUTHORIZED, "missing_scope")
UNKNOWN: Final = "unknown_broadcast_draft"
EDITOR: Final = "editor"
"""The field that identifies an open form. Its own earlier request is never a conflict."""
_UNSAVED: Final = ("do", "step", "draft", "revision", "sure", "seen", "one_part", "user")


class Obstacle(StrEnum):
    """The reason why a draft was not saved."""

    CHANGED = "changed"
    SENT = "sent"
    DELETED = "deleted"
    REJECTED = "rejected"


@dataclass(frozen=True, slots=True)
class DraftState:
    """The draft of a form. `stored` is the other version, if it was changed or sent from another page."""

    id: UUID | None = None
    revision: int | None = None
    saved_at: datetime | None = None
    obstacle: Obstacle | None = None
    detail: str = ""
    stored: BroadcastDraft | None = None

    @property
    def is_conflict(self) -> bool:
        """Whether the form can only continue as a new draft."""
        return self.obstacle in {Obstacle.CHANGED, Obstacle.SENT, Obstacle.DELETED}


def state_in(form: Form) -> DraftState:
    """The draft that a form names, if any."""
    return DraftState(uuid_of(form.text("draft")), form.number("revision"))


def state_of(draft: BroadcastDraftSummary) -> DraftState:
    return DraftState(draft.id, draft.revision, draft.updated_at)


def saved_form(draft: BroadcastDraft) -> Form:
    """The form with the values of a draft. Programs can store other values, which are left out."""
    texts = {name: one for name, one in draft.values.items() if isinstance(one, str) and name not in _UNSAVED}
    return Form.of(texts | {"draft": str(draft.id), EDITOR: str(new_id())})


def as_new(form: Form) -> Form:
    """The same values for another draft, and another broadcast."""
    return Form({**form.fields, "draft": [], "revision": [], "key": [str(new_id())]})


def is_begun(form: Form) -> bool:
    """Whether a form has a draft, or more than its first choices. Opening the form leaves no draft behind."""
    names = ["draft", "name", "template", *(name for name in form.fields if name.startswith(f"{OWN}."))]
    return any(form.text(name).strip() for name in names)


async def save_draft(context: RequestContext, form: Form) -> DraftState:
    """Save the values of a form in its draft, or in a new one."""
    drafts = context.tidings.broadcast_drafts
    state = state_in(form)
    new = NewBroadcastDraft(name=_choose_draft_name(form), values=dict(kept_fields(form, without=_UNSAVED)))
    if state.id is None:
        return _apply_save_result(state, await submit(drafts.create(new), unless=NO_ACCESS))
    change = BroadcastDraftChange(name=new.name, values=new.values, revision=state.revision or 1)
    saved = await submit(drafts.save(state.id, change), unless=NO_ACCESS)
    if isinstance(saved, Rejection) and saved.code == "draft_changed":
        stored = await drafts.read(state.id)
        if stored.broadcast_id is None and stored.values.get(EDITOR) == form.text(EDITOR):
            return await save_draft(context, Form({**form.fields, "revision": [str(stored.revision)]}))
        return replace(
            state, obstacle=Obstacle.SENT if stored.broadcast_id else Obstacle.CHANGED, stored=stored
        )
    if not isinstance(saved, Rejection) and saved.broadcast_id:
        return replace(state, obstacle=Obstacle.SENT, stored=await drafts.read(state.id))
    return _apply_save_result(state, saved)


def _apply_save_result(state: DraftState, saved: BroadcastDraftSummary | Rejection) -> DraftState:
    if not isinstance(saved, Rejection):
        return state_of(saved)
    if saved.code == UNKNOWN:
        return replace(state, obstacle=Obstacle.DELETED)
    return replace(state, obstacle=Obstacle.REJECTED, detail=saved.first_error)


def _choose_draft_name(form: Form) -> str | None:
    """The name in the list of drafts: the typed one, or else the template or the subject."""
    channel = next((one for one in Channel if one == form.text("channel")), Channel.EMAIL)
    name = form.text("name").strip() or form.text("template") or written_in(form, channel, "").title
    return name.replace("\x00", "")[:MAX_TITLE] or None
