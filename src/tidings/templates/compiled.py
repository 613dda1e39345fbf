"""Templates over HTTP, in the form in which gateways and workers render them."""

import msgspec
from litestar import Response
from litestar.di import NamedDependency

from tidings.contracts.templates import (
    CompiledTemplate,
)
from tidings.kit.http.entity_tags import IfNoneMatch, is_known, not_modified
from tidings.kit.http.routes import Routes
from tidings.templates import examples
from tidings.templates.catalogue.api import Draft, Version, Versions
from tidings.templates.catalogue.cache import Catalogue
from tidings.templates.catalogue.leases import NewestLeases
from tidings.templates.errors import TEMPLATE, template_id_in
from tidings.templates.parameters import (
    INVALID,
    READ,
    UNKNOWN_VERSION,
    TemplateId,
)
from tidings.templates.previews.previews import Previews

FOREVER = {"Cache-Control": "public, max-age=31536000, immutable"}

routes = Routes("/templates", guards=READ, tags=["versions"], not_found=UNKNOWN_VERSION)


@routes.get(
    "/{template_id:str}/compiled",
    summary="Read a compiled version",
    responses=examples.responses(
        CompiledTemplate,
        examples.COMPILED,
        description="The compiled version. A version requested by number never changes, so you can keep it",
        conditional=True,
    ),
    errors={422: INVALID},
)
async def read_compiled(
    template_id: TemplateId,
    catalogue: Versions,
    leases: NamedDependency[NewestLeases],
    previews: NamedDependency[Previews],
    *,
    version: Version = None,
    draft: Draft = False,
    if_none_match: IfNoneMatch = None,
) -> Response[CompiledTemplate]:
    """Returns the version that workers render: MJML is translated, CSS inlined, and the text generated.

    Only the newest version shows whether the template is `archived`, because numbered versions never change.
    """
    template_id_in(template_id)
    if draft:
        source = await catalogue.source(template_id, version=version, draft=True)
        return Response(await previews.compile_draft(source.template))
    if version is None:
        if not await leases.grant(template_id):
            raise TEMPLATE.missing(template_id)
        return await _respond_with_newest(catalogue, template_id, if_none_match)
    found, tag = await catalogue.compiled(template_id, version), _build_etag(version, archived=False)
    if is_known(if_none_match, tag):
        return not_modified(tag)
    return Response(found, headers={"ETag": tag, **FOREVER})


async def _respond_with_newest(
    catalogue: Catalogue, template_id: str, if_none_match: str | None
) -> Response[CompiledTemplate]:
    pointer = await catalogue.pointer(template_id)
    tag = _build_etag(pointer.newest, archived=pointer.archived)
    if is_known(if_none_match, tag):
        return not_modified(tag)
    newest = await catalogue.compiled(template_id, pointer.newest)
    return Response(msgspec.structs.replace(newest, archived=pointer.archived), headers={"ETag": tag})


def _build_etag(version: int, *, archived: bool) -> str:
    # Versions never change, so nothing but these two can make a difference.
    return f'"{version}-{"archived" if archived else "published"}"'
