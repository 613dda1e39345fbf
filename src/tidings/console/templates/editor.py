"""Edits the draft of a template, and merges the changes of two people who save at the same time."""

import json
from asyncio import gather
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from hashlib import blake2b
from typing import Any, Final

from litestar import Response
from litestar.exceptions import NotFoundException
from litestar.params import FromPath
from litestar.response import Redirect

from tidings.client.api.authoring import WithEtag
from tidings.console.layout.pages import redirect
from tidings.console.layout.request_context import RequestContext, SignedIn
from tidings.console.layout.submitting import NOT_ALLOWED, Rejection, submit
from tidings.console.templates.changes import FieldChange, changes_between, name_of
from tidings.console.templates.editor_page import add_language, complete, editor_page, show_samples
from tidings.console.templates.fields import Fields, UnreadableFields, content_of, faults_in, fields_of
from tidings.console.templates.previews import listed, person_of
from tidings.console.templates.typed import typed_fields
from tidings.contracts.base import is_slug
from tidings.contracts.templates import Template
from tidings.kit.http.routes import Routes

_DIGEST_BYTES: Final = 6

STATE: Final = "state"
"""The part of the page that shows what is saved. The script loads only this part, as the rest is large."""

routes = Routes("/templates/{template_id:str}")


@dataclass(frozen=True, slots=True)
class Merge:
    """`theirs` are the fields that only the other person changed, `both` those that both changed.

    `fields` contains the changes of both. If both changed a field, it contains mine.
    """

    theirs: Sequence[str]
    both: Sequence[str]
    fields: Fields


def mark_of(fields: Fields) -> str:
    """Digests of the texts that the form started with, so that the form does not contain them twice."""
    return json.dumps(
        {name: _hash_text(text) for name, text in fields.items() if text}, separators=(",", ":")
    )


def merge(mark: str, mine: Fields, theirs: Fields) -> Merge:
    """Merge my fields with the saved ones. `mark` contains the digests of the common texts."""
    base = _parse_mark(mark)
    names = [*dict.fromkeys((*theirs, *mine))]
    changed = [name for name in names if mine.get(name, "") != theirs.get(name, "")]
    by_me = {name for name in changed if base.get(name, "") != _hash_text(mine.get(name, ""))}
    by_them = {name for name in changed if base.get(name, "") != _hash_text(theirs.get(name, ""))}
    merged = {name: (mine if name in by_me else theirs).get(name, "") for name in names}
    return Merge(
        theirs=[name for name in changed if name in by_them - by_me],
        both=[name for name in changed if name in by_them & by_me],
        fields=merged,
    )


def _parse_mark(mark: str) -> Mapping[str, str]:
    """If the mark cannot be read, all fields count as changed by both."""
    try:
        found = json.loads(mark)
    except ValueError:
        return {}
    return found if isinstance(found, dict) else {}


def _hash_text(text: str) -> str:
    return blake2b(text.encode(errors="replace"), digest_size=_DIGEST_BYTES).hexdigest() if text else ""


@dataclass(frozen=True, slots=True)
class EditConflict:
    """A version that another person saved meanwhile. `changes` are those of fields that both have changed."""

    theirs: Template
    merge: Merge
    changes: Sequence[FieldChange]

    @property
    def others(self) -> str:
        """The fields that only the other person changed."""
        return ", ".join(name_of(field) for field in self.merge.theirs)


@routes.get("/edit")
async def edit(template_id: FromPath[str], context: SignedIn) -> Response[str]:
    """The draft, or the published version as the start of one."""
    latest = await _fetch_draft_or_newest(context, template_id)
    fields = fields_of(latest.value)
    return await editor_page(
        context, template_id, fields, latest=latest, tag=latest.etag, mark=mark_of(fields)
    )


@routes.post("/edit")
async def save(template_id: FromPath[str], context: SignedIn) -> Response[Any]:
    """Save the draft. If this fails, the page keeps everything that was typed."""
    form = context.form
    fields: Fields = typed_fields(form)
    tag = form.text("tag")
    action = form.text("step")
    if form.text("do"):
        return await show_samples(context, template_id, form)
    if action == "add":
        return await add_language(context, template_id, form)
    if action in {"samples", "translate"}:
        return await complete(context, template_id, form, translate=action == "translate")
    if action == "merge":
        theirs = await _fetch_draft_or_newest(context, template_id)
        fields = merge(form.text("mark"), fields, fields_of(theirs.value)).fields
        tag = form.text("theirs")
    values = await _save_draft(context, template_id, fields, tag=tag, mark=form.text("mark"))
    status = 200 if "saved" in values else 422
    if context.region == STATE:
        return context.render(
            "templates/state.html", status=status, template_id=template_id, person_of=person_of, **values
        )
    if "saved" not in values:
        return await editor_page(context, template_id, fields, status=status, unsaved=True, **values)
    after = "publish" if action == "review" else "edit"
    return redirect(f"/templates/{template_id}/{after}")


@routes.post("/discard")
async def discard(template_id: FromPath[str], context: SignedIn) -> Redirect:
    """Delete the draft. If nothing was published, this also deletes the template."""
    await context.tidings.authoring.discard_draft(template_id, if_match=context.form.text("tag") or None)
    exists = await context.tidings.authoring.exists(template_id)
    return redirect(f"/templates/{template_id}" if exists else "/templates")


async def _fetch_draft_or_newest(context: RequestContext, template_id: str) -> WithEtag[Template]:
    """The draft, or the newest version if there is none."""
    if not is_slug(template_id):
        raise NotFoundException
    authoring = context.tidings.authoring
    draft, newest = await gather(authoring.draft(template_id), authoring.template(template_id))
    latest = draft or newest
    if latest is None:
        raise NotFoundException
    return latest


async def _save_draft(
    context: RequestContext, template_id: str, fields: Fields, *, tag: str, mark: str
) -> dict[str, Any]:
    """Save the draft, and return the values for the page."""
    try:
        call = context.tidings.authoring.save_draft(
            template_id, content_of(fields), published_by=context.session.person, if_match=tag or None
        )
    except UnreadableFields as error:
        return {"faults": listed(error.faults), "tag": tag, "mark": mark}
    saved = await submit(call, unless=NOT_ALLOWED)
    if isinstance(saved, Rejection):
        if saved.code != "changed_meanwhile":
            return {"faults": listed(faults_in(saved)), "tag": tag, "mark": mark}
        theirs = await _fetch_draft_or_newest(context, template_id)
        stored = fields_of(theirs.value)
        merged = merge(mark, fields, stored)
        conflict = EditConflict(theirs.value, merged, changes_between(merged.both, stored, fields))
        return {"conflict": conflict, "theirs": theirs.etag, "tag": tag, "mark": mark}
    return {"latest": saved, "saved": True, "tag": saved.etag, "mark": mark_of(fields)}
