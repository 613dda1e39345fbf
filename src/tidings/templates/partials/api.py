"""Partials: the layouts and pieces that templates share."""

from http import HTTPStatus
from operator import attrgetter
from typing import Annotated

from litestar import Response
from litestar.di import NamedDependency

from tidings.contracts.base import is_slug
from tidings.contracts.templates import NewPartial, Partial
from tidings.contracts.templates import Partials as PartialPage
from tidings.kit.errors import Conflict, invalid_field
from tidings.kit.http.entity_tags import IfMatch, IfNoneMatch
from tidings.kit.http.pages import PageSize, page_of
from tidings.kit.http.routes import Routes
from tidings.kit.security.auth import AuthenticatedRequest
from tidings.templates import examples
from tidings.templates.compiling.rules import check_partial
from tidings.templates.entity_tags import fresh, require_match, tagged
from tidings.templates.errors import PARTIAL
from tidings.templates.parameters import (
    CHANGED,
    INVALID,
    READ,
    TOO_LARGE,
    UNKNOWN_PARTIAL,
    WRITE,
    NameCursor,
    PartialName,
)
from tidings.templates.partials.store import PartialStore
from tidings.templates.processes import TemplateProcesses

Partials = NamedDependency[PartialStore]

IN_USE = "`partial_in_use`: The newest version or the draft of the templates in `detail` uses the partial"


routes = Routes("/partials", guards=READ, write_guards=WRITE, tags=["partials"])


@routes.get(
    summary="List partials",
    responses=examples.responses(
        PartialPage,
        {"partials": [examples.PARTIAL], "next_cursor": None},
        description="A page of partials, by name",
    ),
    errors={422: INVALID},
)
async def list_partials(partials: Partials, cursor: NameCursor = None, limit: PageSize = 50) -> PartialPage:
    """Lists the partials by name."""
    found = await partials.page(after=cursor, limit=limit + 1)
    page, next_cursor = page_of(found, limit, attrgetter("name"))
    return PartialPage(partials=page, next_cursor=next_cursor)


@routes.get(
    "/{name:str}",
    summary="Read a partial",
    responses=examples.responses(
        Partial, examples.PARTIAL, description="The current partial", conditional=True
    ),
    errors={404: UNKNOWN_PARTIAL},
)
async def read_partial(
    name: PartialName, partials: Partials, if_none_match: IfNoneMatch = None
) -> Response[Partial]:
    """Returns the current partial. Published template versions keep the source they were published with."""
    found = await partials.find(name) if is_slug(name) else None
    return fresh(PARTIAL.found(found, name), if_none_match)


@routes.put(
    "/{name:str}",
    summary="Create or replace a partial",
    responses=examples.responses(Partial, examples.PARTIAL, description="The partial was replaced")
    | {201: examples.response(Partial, examples.PARTIAL, "The partial was created")},
    errors={
        412: CHANGED,
        413: TOO_LARGE,
        422: "`invalid_request`, `template_does_not_compile` or `template_too_costly`: "
        "`errors` lists each invalid field",
    },
)
async def save_partial(
    name: PartialName,
    data: Annotated[NewPartial, examples.body(examples.PARTIAL_SOURCE)],
    partials: Partials,
    request: AuthenticatedRequest,
    processes: NamedDependency[TemplateProcesses],
    *,
    if_match: IfMatch = None,
) -> Response[Partial]:
    """Stores a layout or a part of one. Templates use the new source when they are next published."""
    if not is_slug(name):
        raise invalid_field(
            "$.name",
            f"{name!r} is not a valid name. Use up to 100 of a-z, 0-9, `_`, `.` and `-`, starting with a "
            "letter or digit",
        )
    await processes.run(check_partial, data.source)
    async with partials.hold(name, actor=request.user.owner) as held:
        require_match(if_match, held.stored)
        saved = await held.save(data.source)
    return tagged(saved, status=HTTPStatus.OK if held.stored else HTTPStatus.CREATED)


@routes.delete(
    "/{name:str}",
    summary="Delete a partial",
    errors={404: UNKNOWN_PARTIAL, 409: IN_USE, 412: CHANGED, 422: INVALID},
)
async def delete_partial(
    name: PartialName, partials: Partials, request: AuthenticatedRequest, if_match: IfMatch = None
) -> None:
    """Deletes a partial, unless the newest version or the draft of an active template uses it."""
    if not is_slug(name):
        raise PARTIAL.missing(name)
    async with partials.hold(name, actor=request.user.owner) as held:
        require_match(if_match, PARTIAL.found(held.stored, name))
        if users := await held.users():
            raise Conflict(
                f"The partial {name} is used by {', '.join(users)}. Publish them without it, and "
                "delete or change drafts that use it",
                code="partial_in_use",
            )
        await held.delete()
