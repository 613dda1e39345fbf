"""The pages for audiences."""

from http import HTTPStatus
from typing import Any, Final

from litestar import Request, Response, get, post
from litestar.di import NamedDependency
from litestar.params import FromPath, FromQuery
from litestar.response import Redirect
from litestar.types import ControllerRouterHandler

from tidings.client.http import RemoteProblem
from tidings.console.audiences.conditions import ATTRIBUTES, KINDS, in_words
from tidings.console.audiences.draft import Draft, draft_of, typed_draft
from tidings.console.audiences.members import change_list
from tidings.console.layout.forms import Form, form_of, without_id
from tidings.console.layout.pages import Pages, address_of
from tidings.console.layout.people import people_known_as
from tidings.console.layout.request_context import RequestContext
from tidings.contracts.audiences import MAX_CHANGES, Audience, CheckedCondition, FilterPreview, NewAudience
from tidings.contracts.base import slug_of
from tidings.contracts.scopes import Scope

AnyRequest = Request[Any, Any, Any]
Visitor = NamedDependency[RequestContext]
Pager = NamedDependency[Pages]

REFUSED: Final = {HTTPStatus.CONFLICT, HTTPStatus.UNPROCESSABLE_ENTITY, HTTPStatus.REQUEST_ENTITY_TOO_LARGE}


@get("/audiences")
async def audiences(context: Visitor, pages: Pager, cursor: FromQuery[str] = "") -> Response[str]:
    """The list of audiences."""
    page = await context.tidings.audiences.find().page(cursor=cursor or None)
    more = page.next_cursor and address_of("/audiences", cursor=page.next_cursor)
    shown = [{"id": one.id, "name": one.name, "words": _summary(one)} for one in page.audiences]
    return pages.render("audiences/list.html", context, audiences=shown, more=more)


@get("/new-audience")
async def ask_for_audience(context: Visitor, pages: Pager) -> Response[str]:
    """The form for a new audience."""
    context.require(Scope.USERS_WRITE)
    return await _AudiencePage(context, pages).show(Draft())


@post("/new-audience", status_code=200)
async def add_audience(request: AnyRequest, context: Visitor, pages: Pager) -> Response[Any]:
    """Add an audience, but never replace one. The other buttons of the form only show who matches."""
    form, page = form_of(request), _AudiencePage(context, pages)
    draft = typed_draft(form)
    if form.text("do") != "save":
        return await page.show(draft, matches=await page.matches(draft))
    audience_id = slug_of(draft.id or draft.name)
    if audience_id is None:
        return await page.show(draft, faults=without_id(draft.name))
    if await _found(context, audience_id):
        return await page.show(
            draft, faults={"id": f"There is already an audience with the ID {audience_id}"}
        )
    return await page.save(audience_id, draft)


@get("/audiences/{audience_id:str}")
async def show_audience(
    *,
    audience_id: FromPath[str],
    context: Visitor,
    pages: Pager,
    saved: FromQuery[str] = "",
    count: FromQuery[str] = "",
    person: FromQuery[str] = "",
) -> Response[str]:
    """An audience, with a form to change it. `count` also shows who is in it, which may take seconds."""
    audience = await context.tidings.audiences.read(audience_id)
    page = _AudiencePage(context, pages, audience)
    return await page.show(
        draft_of(audience.name, audience.filter),
        matches=await page.members() if count else None,
        why=await page.why(person.strip()),
        asked=person,
        saved=bool(saved),
    )


@post("/audiences/{audience_id:str}", status_code=200)
async def save_audience(
    audience_id: FromPath[str], request: AnyRequest, context: Visitor, pages: Pager
) -> Response[Any]:
    """Change an audience. The other buttons of the form only show who matches."""
    form = form_of(request)
    page = _AudiencePage(context, pages, await context.tidings.audiences.read(audience_id))
    draft = typed_draft(form)
    if form.text("do") != "save":
        return await page.show(draft, matches=await page.matches(draft))
    return await page.save(audience_id, draft)


@post("/audiences/{audience_id:str}/members", status_code=200)
async def change_members(
    audience_id: FromPath[str], request: AnyRequest, context: Visitor, pages: Pager
) -> Response[Any]:
    """Add people to a list, or remove them."""
    form = form_of(request)
    audience = await context.tidings.audiences.read(audience_id)
    page = _AudiencePage(context, pages, audience)
    named = form.text("people").split()
    removing = form.text("do") == "remove"
    fault = "" if named else "Enter at least one address or ID"
    if len(named) > MAX_CHANGES:
        fault = f"Enter up to {MAX_CHANGES:,} addresses or IDs at once. For more, use an import"
    if fault:
        return await page.show(draft_of(audience.name, None), people=form, faults={"people": fault})
    done = await change_list(context, audience_id, named, removing=removing)
    words = f"{done.removed:,} removed." if removing else f"{done.added:,} added."
    if done.unknown:
        left = Form({"people": ["\n".join(done.unknown)]})
        fault = f"{words} No person has these addresses or IDs"
        return await page.show(draft_of(audience.name, None), people=left, faults={"people": fault})
    return Redirect(f"/audiences/{audience_id}?saved=yes", status_code=303)


@post("/audiences/{audience_id:str}/delete", status_code=200)
async def delete_audience(audience_id: FromPath[str], context: Visitor, pages: Pager) -> Response[Any]:
    """Delete an audience, unless a broadcast or the filter of another audience uses it."""
    try:
        await context.tidings.audiences.delete(audience_id)
    except RemoteProblem as refused:
        if refused.problem.status != HTTPStatus.CONFLICT:
            raise
        audience = await context.tidings.audiences.read(audience_id)
        page = _AudiencePage(context, pages, audience)
        return await page.show(
            draft_of(audience.name, audience.filter), faults={"delete": refused.problem.detail}
        )
    return Redirect("/audiences", status_code=303)


AUDIENCE_ROUTES: list[ControllerRouterHandler] = [
    audiences,
    ask_for_audience,
    add_audience,
    show_audience,
    save_audience,
    change_members,
    delete_audience,
]


class _AudiencePage:
    """The page of an audience, or of a new one."""

    def __init__(self, context: RequestContext, pages: Pages, audience: Audience | None = None) -> None:
        self._context = context
        self._pages = pages
        self._audience = audience

    async def show(
        self,
        draft: Draft,
        *,
        matches: dict[str, Any] | None = None,
        why: list[dict[str, Any]] | None = None,
        asked: str = "",
        people: Form | None = None,
        faults: dict[str, str] | None = None,
        saved: bool = False,
    ) -> Response[str]:
        """Render the page. `people` are the ids that were typed for a list."""
        return self._pages.render(
            "audiences/one.html",
            self._context,
            status=422 if faults else 200,
            audience=self._audience,
            draft=draft,
            kinds={name: kind._asdict() for name, kind in KINDS.items()},
            attributes=ATTRIBUTES,
            matches=matches,
            why=why,
            asked=asked,
            people=people.text("people") if people else "",
            faults=faults or {},
            saved=saved,
        )

    async def save(self, audience_id: str, draft: Draft) -> Response[Any]:
        """Store the audience, or show what is wrong with it."""
        if not all(row.is_complete for row in draft.rows):
            return await self.show(draft, faults={"filter": "Complete each condition, or remove it"})
        try:
            new = NewAudience(name=draft.name, filter=draft.filter)
            await self._context.tidings.audiences.put(audience_id, new)
        except ValueError as error:
            return await self.show(draft, faults={"filter": str(error)})
        except RemoteProblem as refused:
            if refused.problem.status not in REFUSED:
                raise
            faults = {_place(one.field): one.message for one in refused.errors}
            return await self.show(draft, faults=faults or {"": refused.problem.detail})
        return Redirect(f"/audiences/{audience_id}?saved=yes", status_code=303)

    async def matches(self, draft: Draft) -> dict[str, Any] | None:
        """The people who match the conditions so far."""
        if draft.is_list:
            return None
        try:
            said = draft.filter or {}
            if said == {"any": []}:
                return {"fault": "Add a condition"}
            return _shown(await self._context.tidings.audiences.preview(said))
        except ValueError as error:
            return {"fault": str(error)}
        except RemoteProblem as refused:
            if refused.problem.status not in REFUSED:
                raise
            return {"fault": next((one.message for one in refused.errors), refused.problem.detail)}

    async def members(self) -> dict[str, Any] | None:
        """The people in the audience."""
        if self._audience is None:
            return None
        return _shown(
            await self._context.tidings.audiences.preview({"field": "audience", "is": self._audience.id})
        )

    async def why(self, person: str) -> list[dict[str, Any]] | None:
        """Whether people with an address or id are in the audience, and which conditions they meet."""
        if self._audience is None or not person:
            return None
        found = []
        for user in await people_known_as(self._context.tidings, person):
            if user.erased_at is None:
                membership = await self._context.tidings.audiences.check_member(self._audience.id, user.id)
                conditions = [_explained(one) for one in membership.conditions]
                found.append({"user": user, "member": membership.member, "conditions": conditions})
        return found


def _shown(preview: FilterPreview) -> dict[str, Any]:
    return {
        "count": preview.count,
        "exact": preview.exact,
        "sample": preview.sample,
        "warnings": preview.warnings,
    }


def _explained(checked: CheckedCondition) -> dict[str, Any]:
    """A condition, with its `not` if it has one, and whether the person matches it."""
    negated = checked.path.count(".not") % 2 == 1
    said = {"not": checked.condition} if negated else checked.condition
    return {"words": in_words(said), "said": said, "fits": checked.met != negated}


def _place(field: str) -> str:
    """The part of the form that an error is about."""
    return "name" if field == "$.name" else "filter"


def _summary(audience: Audience) -> str:
    """The conditions of an audience in a few words."""
    if audience.filter is None:
        return "List"
    group = next((name for name in ("all", "any") if name in audience.filter), None)
    if audience.filter == {"all": []}:
        return "Everyone"
    words = [in_words(one) for one in (audience.filter[group] if group else [audience.filter])]
    return (
        (" or " if group == "any" else " and ").join(words) if all(words) else "Several groups of conditions"
    )


async def _found(context: RequestContext, audience_id: str) -> bool:
    try:
        await context.tidings.audiences.read(audience_id)
    except RemoteProblem as refused:
        if refused.code != "unknown_audience":
            raise
        return False
    return True
