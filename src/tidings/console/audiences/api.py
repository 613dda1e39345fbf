"""The pages for audiences."""

import asyncio
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from email.utils import getaddresses
from http import HTTPStatus
from typing import Any, Final

import msgspec
from litestar import Response
from litestar.params import FromPath, FromQuery

from tidings.console.audiences.conditions import (
    ATTRIBUTES,
    AUDIENCE,
    BROADCAST,
    KINDS,
    Draft,
    Filter,
    draft_of,
    in_words,
    typed_draft,
)
from tidings.console.layout.choices import OWN_CATEGORY, categories_of
from tidings.console.layout.forms import Form, without_id
from tidings.console.layout.pages import address_of, redirect
from tidings.console.layout.people import SEVERAL, people_known_as
from tidings.console.layout.refusals import link_work
from tidings.console.layout.request_context import RequestContext, SignedIn
from tidings.console.layout.submitting import Rejection, or_none, submit
from tidings.contracts.audiences import (
    MAX_CHANGES,
    Audience,
    ChangedMembers,
    CheckedCondition,
    FilterPreview,
    NewAudience,
)
from tidings.contracts.base import slug_of
from tidings.contracts.broadcasts import USUAL_CATEGORY
from tidings.contracts.scopes import Scope
from tidings.kit.formats.chunks import in_chunks
from tidings.kit.http.routes import Routes

INVALID: Final = {HTTPStatus.CONFLICT, HTTPStatus.UNPROCESSABLE_ENTITY, HTTPStatus.REQUEST_ENTITY_TOO_LARGE}
AT_ONCE: Final = 10
"""How many addresses are looked up at the same time."""

MAX_BROADCASTS: Final = 50

_CATEGORY_REJECTIONS: Final = {*INVALID, HTTPStatus.FORBIDDEN}
_EVERYONE: Final[Sequence[Filter]] = ({}, {"all": []})

routes = Routes()


@routes.get("/audiences")
async def audiences(context: SignedIn, cursor: FromQuery[str] = "") -> Response[str]:
    """The list of audiences."""
    page = await context.tidings.audiences.find().page(cursor=cursor or None)
    more = page.next_cursor and address_of("/audiences", cursor=page.next_cursor)
    names = await broadcast_names(context, [one.filter for one in page.audiences])
    shown = [
        {"id": one.id, "name": one.name, "words": _summarise_conditions(one, names)} for one in page.audiences
    ]
    return context.render("audiences/list.html", audiences=shown, more=more)


@routes.get("/new-audience")
async def ask_for_audience(context: SignedIn) -> Response[str]:
    """The form for a new audience."""
    context.require(Scope.USERS_WRITE)
    return await _AudiencePage(context).show(Draft())


@routes.post("/new-audience")
async def add_audience(context: SignedIn) -> Response[Any]:
    """Add an audience, but never replace one. The other buttons of the form only show who matches."""
    form = context.form
    page = _AudiencePage(context)
    draft = typed_draft(form)
    if draft.is_list and _is_newsletter(form):
        draft = replace(draft, category=OWN_CATEGORY)
    if form.text("do") != "save":
        return await page.show(draft, matches=await page.matches(draft))
    audience_id = slug_of(draft.id or draft.name)
    if audience_id is None:
        return await page.show(draft, faults=without_id(draft.name))
    if await or_none(context.tidings.audiences.read(audience_id), only={"unknown_audience"}):
        return await page.show(
            draft, faults={"id": f"There is already an audience with the ID {audience_id}"}
        )
    if draft.category == OWN_CATEGORY and audience_id in {one.id for one in await categories_of(context)}:
        fault = (
            f"There is already a category with the ID {audience_id}. Enter another ID. "
            "If the category is left from a deleted newsletter, you can delete it instead"
        )
        return await page.show(draft, faults={"id": fault})
    if draft.category == OWN_CATEGORY:
        # Changing the category copies the opt-outs, so addresses that have left `marketing` stay opted out.
        first = NewAudience(name=draft.name, category=USUAL_CATEGORY)
        added = await submit(context.tidings.audiences.put(audience_id, first), only=INVALID)
        if not isinstance(added, Rejection):
            return await _give_own_category(context, await context.tidings.audiences.read(audience_id))
    return await page.save(audience_id, draft)


@routes.get("/audiences/{audience_id:str}")
async def show_audience(
    *,
    audience_id: FromPath[str],
    context: SignedIn,
    saved: FromQuery[str] = "",
    count: FromQuery[str] = "",
    person: FromQuery[str] = "",
) -> Response[str]:
    """An audience, with a form to change it. `count` also shows who is in it, which may take seconds."""
    audience = await context.tidings.audiences.read(audience_id)
    page = _AudiencePage(context, audience)
    members = {"field": "audience", "is": audience.id}
    return await page.show(
        _stored_draft(audience),
        matches=await context.tidings.audiences.preview(members) if count else None,
        why=await page.why(person.strip()),
        asked=person,
        saved=bool(saved),
    )


@routes.post("/audiences/{audience_id:str}")
async def save_audience(audience_id: FromPath[str], context: SignedIn) -> Response[Any]:
    """Change an audience. The other buttons of the form only show who matches."""
    form = context.form
    page = _AudiencePage(context, await context.tidings.audiences.read(audience_id))
    draft = typed_draft(form)
    if form.text("do") != "save":
        return await page.show(draft, matches=await page.matches(draft))
    return await page.save(audience_id, draft)


@routes.post("/audiences/{audience_id:str}/members")
async def change_members(audience_id: FromPath[str], context: SignedIn) -> Response[Any]:
    """Add people to a list, or remove them."""
    form = context.form
    audience = await context.tidings.audiences.read(audience_id)
    page = _AudiencePage(context, audience)
    draft = _stored_draft(audience)
    named = [one for line in form.text("people").splitlines() for one in _read_names(line)]
    removing = form.text("do") == "remove"
    fault = "" if named else "Enter at least one address or ID"
    if len(named) > MAX_CHANGES:
        fault = f"Enter up to {MAX_CHANGES:,} addresses or IDs at once. For more, use an import"
    if fault:
        return await page.show(draft, people=form.text("people"), faults={"people": fault})
    done = await _change_list(context, audience_id, named, removing=removing)
    words = f"{done.removed:,} removed." if removing else f"{done.added:,} added."
    if done.unknown:
        fault = f"{words} No user has these addresses or IDs"
        return await page.show(draft, people="\n".join(done.unknown), faults={"people": fault})
    return redirect(f"/audiences/{audience_id}?saved=yes")


@routes.post("/audiences/{audience_id:str}/delete")
async def delete_audience(audience_id: FromPath[str], context: SignedIn) -> Response[Any]:
    """Delete an audience, unless a broadcast or the filter of another audience uses it."""
    deleted = await submit(context.tidings.audiences.delete(audience_id), only={HTTPStatus.CONFLICT})
    if isinstance(deleted, Rejection):
        audience = await context.tidings.audiences.read(audience_id)
        page = _AudiencePage(context, audience)
        return await page.show(
            _stored_draft(audience),
            faults={"delete": deleted.detail},
            refusal=await link_work(context, deleted.detail),
        )
    return redirect("/audiences")


class _AudiencePage:
    """The page of an audience, or of a new one."""

    def __init__(self, context: RequestContext, audience: Audience | None = None) -> None:
        self._context = context
        self._audience = audience

    async def show(
        self, draft: Draft, *, why: list[dict[str, Any]] | None = None, **values: object
    ) -> Response[str]:
        """Render the page. `people` are the ids that were typed for a list."""
        fields = {KINDS[row.kind].field for row in draft.rows if row.kind in KINDS}
        return self._context.render_form(
            "audiences/one.html",
            audience=self._audience,
            draft=draft,
            kinds={name: kind._asdict() for name, kind in KINDS.items()},
            attributes=ATTRIBUTES,
            choices={
                BROADCAST: await broadcast_names(self._context, [{"field": field} for field in fields]),
                AUDIENCE: await self._other_audiences() if AUDIENCE in fields else {},
            },
            categories=await categories_of(self._context) if draft.is_list else [],
            own_category=OWN_CATEGORY,
            why=why,
            **values,
        )

    async def _other_audiences(self) -> dict[str, str]:
        """The names of the audiences that a condition can name, by id."""
        own_id = self._audience.id if self._audience else None
        return {one.id: one.name async for one in self._context.tidings.audiences.find() if one.id != own_id}

    async def save(self, audience_id: str, draft: Draft) -> Response[Any]:
        """Store the audience, or show what is wrong with it."""
        if not all(row.is_complete for row in draft.rows):
            return await self.show(draft, faults={"filter": "Complete each condition, or remove it"})
        category = audience_id if draft.category == OWN_CATEGORY else draft.category
        try:
            if self._becomes_everyone(draft) and not self._context.form.text("sure"):
                return await self.show(draft, matches=await self.matches(draft), asks_everyone=True)
            new = NewAudience(name=draft.name, filter=draft.filter, category=category or None)
            saved = await submit(self._context.tidings.audiences.put(audience_id, new), only=INVALID)
        except ValueError as error:
            return await self.show(draft, faults={"filter": str(error)})
        if isinstance(saved, Rejection):
            return await self.show(draft, faults=saved.faults(_find_form_field))
        return redirect(f"/audiences/{audience_id}?saved=yes")

    def _becomes_everyone(self, draft: Draft) -> bool:
        return draft.filter in _EVERYONE and (
            self._audience is None or self._audience.filter not in _EVERYONE
        )

    async def matches(self, draft: Draft) -> FilterPreview | dict[str, str] | None:
        """The people who match the conditions so far."""
        if draft.is_list:
            return None
        try:
            conditions = draft.filter or {}
            if conditions == {"any": []}:
                return {"fault": "Add a condition"}
            preview = await submit(self._context.tidings.audiences.preview(conditions), only=INVALID)
        except ValueError as error:
            return {"fault": str(error)}
        return {"fault": preview.first_error} if isinstance(preview, Rejection) else preview

    async def why(self, person: str) -> list[dict[str, Any]] | None:
        """Whether people with an address or id are in the audience, and which conditions they meet."""
        if self._audience is None or not person:
            return None
        found = []
        names = await broadcast_names(self._context, self._audience.filter)
        for user in await people_known_as(self._context.tidings, person):
            if user.erased_at is None:
                membership = await self._context.tidings.audiences.check_member(self._audience.id, user.id)
                conditions = [_explain_condition(one, names) for one in membership.conditions]
                found.append({"user": user, "member": membership.member, "conditions": conditions})
        return found


def _explain_condition(checked: CheckedCondition, broadcasts: Mapping[str, str]) -> dict[str, Any]:
    """A condition, with its `not` if it has one, and whether the person matches it."""
    negated = checked.path.count(".not") % 2 == 1
    condition = {"not": checked.condition} if negated else checked.condition
    return {"words": in_words(condition, broadcasts), "json": condition, "fits": checked.met != negated}


async def _give_own_category(context: RequestContext, audience: Audience) -> Response[Any]:
    """Change the category of a new list. If that is rejected, its page says why."""
    own = NewAudience(name=audience.name, category=audience.id)
    changed = await submit(context.tidings.audiences.put(audience.id, own), only=_CATEGORY_REJECTIONS)
    if not isinstance(changed, Rejection):
        return redirect(f"/audiences/{audience.id}?saved=yes")
    fault = f"The list was added, but without its own category. {changed.detail}"
    return await _AudiencePage(context, audience).show(_stored_draft(audience), faults={"category": fault})


def _is_newsletter(form: Form) -> bool:
    """Whether a new list gets its own category. It does, unless the form had the box and it was cleared."""
    return "newsletter" not in form.fields or "yes" in form.texts("newsletter")


def _stored_draft(audience: Audience) -> Draft:
    return draft_of(audience.name, audience.filter, audience.category or "")


def _find_form_field(path: str) -> str:
    """The part of the form that an error is about."""
    return path if path in {"name", "category"} else "filter"


def _summarise_conditions(audience: Audience, broadcasts: Mapping[str, str]) -> str:
    """The conditions of an audience in a few words."""
    if audience.filter is None:
        return "List"
    group = next((name for name in ("all", "any") if name in audience.filter), None)
    if audience.filter in _EVERYONE:
        return "Everyone"
    words = [in_words(one, broadcasts) for one in (audience.filter[group] if group else [audience.filter])]
    return (
        (" or " if group == "any" else " and ").join(words) if all(words) else "Several groups of conditions"
    )


def _read_names(line: str) -> list[str]:
    """The addresses and ids in a line, which may be pasted from a mail program."""
    if "@" not in line:
        return [line.strip()] if line.strip() else []  # an id can contain spaces
    if "<" not in line:
        return line.replace(",", " ").replace(";", " ").split()
    # Some programs write `Lee, Ann <…>` without quotes. "Lee" must not be taken for an id.
    pairs = getaddresses([line.replace(";", ",")], strict=False)
    return [address for name, address in pairs if address and (name or "@" in address)]


async def _change_list(
    context: RequestContext, audience_id: str, named: Sequence[str], *, removing: bool
) -> ChangedMembers:
    """Add people to a list, or remove them. An address stands for everyone who has it."""

    async def change(names: Sequence[str]) -> ChangedMembers:
        changes = {"remove" if removing else "add": names}
        return await context.tidings.audiences.change_members(audience_id, **changes)

    # An address can also be an external id, so the API has to look first.
    done = await change(named)
    people = await _people_at(context, (one for one in done.unknown if "@" in one))
    ids = list(dict.fromkeys(one for found in people.values() for one in found))
    added = done.added
    removed = done.removed
    for chunk in in_chunks(ids, MAX_CHANGES):
        more = await change(chunk)
        added = added + more.added
        removed = removed + more.removed
    unknown = [one for one in done.unknown if not people.get(one)]
    return msgspec.structs.replace(done, added=added, removed=removed, unknown=unknown)


async def _people_at(context: RequestContext, addresses: Iterable[str]) -> dict[str, list[str]]:
    """The ids of the people with each address."""
    free = asyncio.Semaphore(AT_ONCE)

    async def find(address: str) -> tuple[str, list[str]]:
        async with free:
            page = await or_none(context.tidings.users.find(email=address).page(limit=SEVERAL))
        return address, [str(user.id) for user in page.users] if page else []  # none for an invalid address

    return dict(await asyncio.gather(*map(find, addresses)))


async def broadcast_names(context: RequestContext, filters: object) -> dict[str, str]:
    """The names of the newest broadcasts, by id. Empty unless a condition in the `filters` is about one."""
    if not _names_broadcast(filters) or not context.may(Scope.NOTIFICATIONS_READ):
        return {}
    page = await context.tidings.broadcasts.find().page(limit=MAX_BROADCASTS)
    live = [(one, one.created_at.astimezone(context.zone)) for one in page.broadcasts if not one.sandbox]
    return {str(one.id): f"{one.name or f'To {one.audience}'}, {at:%-d %b %H:%M}" for one, at in live}


def _names_broadcast(part: object) -> bool:
    if isinstance(part, dict):
        return part.get("field") == BROADCAST or any(map(_names_broadcast, part.values()))
    return isinstance(part, list) and any(map(_names_broadcast, part))
