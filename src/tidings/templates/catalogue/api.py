"""Templates over HTTP, to read: as they were written."""

from itertools import takewhile
from operator import attrgetter
from typing import Annotated

import msgspec
from litestar import Response
from litestar.di import NamedDependency
from litestar.params import QueryParameter

from tidings.contracts.codes import Channel
from tidings.contracts.templates import (
    Template,
    TemplateDifference,
    Templates,
    TemplateSource,
    TemplateSummary,
    TemplateVersions,
)
from tidings.kit.http.entity_tags import IfNoneMatch
from tidings.kit.http.pages import PageSize, page_of
from tidings.kit.http.routes import Routes
from tidings.templates import examples
from tidings.templates.catalogue.cache import Catalogue
from tidings.templates.catalogue.comparison import Comparison
from tidings.templates.catalogue.store import MAX_VERSION, TemplateStore
from tidings.templates.entity_tags import fresh, tag_of
from tidings.templates.errors import TEMPLATE, template_id_in
from tidings.templates.parameters import (
    INVALID,
    READ,
    SLUG,
    UNKNOWN,
    UNKNOWN_DRAFT,
    UNKNOWN_SOURCE,
    UNKNOWN_VERSION,
    NameCursor,
    TemplateId,
)

Store = NamedDependency[TemplateStore]
Versions = NamedDependency[Catalogue]

Search = Annotated[
    str | None,
    QueryParameter(
        max_length=200,
        # U+0000 cannot be stored, so nothing can hold it.
        pattern=r"^[^\x00]*$",
        description="Only templates whose id, subject or push title contains this text, in upper or lower "
        "case",
    ),
]
Category = Annotated[str | None, QueryParameter(pattern=SLUG, description="Only templates in this category")]
OnChannel = Annotated[
    Channel | None, QueryParameter(description="Only templates with content for this channel")
]
UsingPartial = Annotated[
    str | None,
    QueryParameter(
        pattern=SLUG, description="Only templates whose newest version or draft uses this partial"
    ),
]
Archived = Annotated[bool, QueryParameter(description="List the archived templates instead of the others")]
WithSources = Annotated[
    bool, QueryParameter(description="Include the source of each newest version in `source`")
]
Version = Annotated[
    int | None, QueryParameter(ge=1, description="Number of the version. The default is the newest")
]
Draft = Annotated[bool, QueryParameter(description="Return the draft instead of a version")]
VersionCursor = Annotated[
    int | None, QueryParameter(ge=1, le=MAX_VERSION, description="The `next_cursor` of the previous page")
]
From = Annotated[
    int | None,
    QueryParameter(name="from", ge=1, description="First version to compare. The default is the newest"),
]
To = Annotated[
    int,
    QueryParameter(
        ge=0,
        description="Second version to compare. 0 is the draft, or without a draft the newest version with "
        "the current partials",
    ),
]

SOURCES_BYTES = 2 * 1024 * 1024
"""The highest total size of the sources on one page. The first source is always included."""


routes = Routes("/templates", guards=READ, tags=["versions"], not_found=UNKNOWN_VERSION)


@routes.get(
    tags=["templates"],
    summary="List templates",
    responses=examples.responses(Templates, examples.PAGE, description="A page of templates, by id"),
    errors={422: INVALID},
)
async def list_templates(
    store: Store,
    *,
    search: Search = None,
    category: Category = None,
    channel: OnChannel = None,
    partial: UsingPartial = None,
    archived: Archived = False,
    sources: WithSources = False,
    cursor: NameCursor = None,
    limit: PageSize = 50,
) -> Templates:
    """Lists the templates by id, each with its newest version, or its draft if none is published.

    With `sources`, a page can be shorter than its `limit`, because it ends at 2 MiB.
    """
    found = await store.page(
        archived=archived,
        after=cursor,
        category=category,
        channel=channel,
        partial=partial,
        search=search,
        limit=limit + 1,
    )
    page, next_cursor = page_of(found, limit)
    if sources:
        whole = await _with_sources(store, page)
        next_cursor = whole[-1].id if len(whole) < len(page) else next_cursor
        page = whole
    return Templates(templates=page, next_cursor=next_cursor)


async def _with_sources(store: TemplateStore, page: list[TemplateSummary]) -> list[TemplateSummary]:
    """The page up to the first template whose source does not fit."""
    published = [line.id for line in page if line.version]
    found = await store.sources(published, limit_bytes=SOURCES_BYTES)
    sources = {
        name: TemplateSource(template=one.template, etag=tag_of(one.template), partials=one.partials)
        for name, one in found.items()
    }
    fits = takewhile(lambda line: not line.version or line.id in found, page)
    return [msgspec.structs.replace(line, source=sources[line.id]) if line.version else line for line in fits]


@routes.get(
    "/{template_id:str}",
    tags=["templates"],
    summary="Read a template",
    responses=examples.responses(
        Template, examples.TEMPLATE, description="The source of the template", conditional=True
    ),
    errors={404: UNKNOWN_SOURCE, 422: INVALID},
)
async def read_template(
    template_id: TemplateId,
    catalogue: Versions,
    *,
    version: Version = None,
    draft: Draft = False,
    if_none_match: IfNoneMatch = None,
) -> Response[Template]:
    """Returns the source of the newest version, of another version, or of the draft."""
    found = await catalogue.source(template_id_in(template_id), version=version, draft=draft)
    return fresh(found.template, if_none_match)


@routes.get(
    "/{template_id:str}/draft",
    tags=["drafts"],
    summary="Read the draft",
    responses=examples.responses(Template, examples.DRAFT, description="The draft", conditional=True),
    errors={404: UNKNOWN_DRAFT},
)
async def read_draft(
    template_id: TemplateId, catalogue: Versions, if_none_match: IfNoneMatch = None
) -> Response[Template]:
    """Returns the draft. Its `version` is the number that it would get."""
    return fresh((await catalogue.source(template_id_in(template_id), draft=True)).template, if_none_match)


@routes.get(
    "/{template_id:str}/versions",
    summary="List a template's versions",
    responses=examples.responses(
        TemplateVersions, examples.HISTORY, description="A page of versions, newest first"
    ),
    errors={404: UNKNOWN, 422: INVALID},
)
async def list_versions(
    template_id: TemplateId, store: Store, cursor: VersionCursor = None, limit: PageSize = 50
) -> TemplateVersions:
    """Lists all versions, newest first."""
    found = await store.history(template_id_in(template_id), before=cursor, limit=limit + 1)
    if not found:
        TEMPLATE.found(await store.pointer(template_id), template_id)
    versions, next_cursor = page_of(found, limit, attrgetter("version"))
    return TemplateVersions(versions=versions, next_cursor=next_cursor)


@routes.get(
    "/{template_id:str}/diff",
    summary="Compare two versions",
    responses=examples.responses(
        TemplateDifference, examples.DIFFERENCE, description="The fields that differ"
    ),
    errors={422: INVALID},
)
async def compare_versions(
    template_id: TemplateId, comparison: NamedDependency[Comparison], from_: From = None, to: To = 0
) -> TemplateDifference:
    """Shows the differences between two versions, or a version and the draft, including partials.

    `breaking` lists changes that callers of the older version would notice. Check it before you publish.
    """
    return await comparison.between(template_id_in(template_id), from_, to)
