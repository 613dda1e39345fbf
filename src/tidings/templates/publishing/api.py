"""Changes to templates over HTTP: versions, drafts, the archive."""

from http import HTTPStatus
from typing import Annotated

from litestar import Response
from litestar.di import NamedDependency
from litestar.params import QueryParameter

from tidings.contracts.broadcast_drafts import draft_id_of
from tidings.contracts.templates import Duplicate, NewTemplate, NewVersion, Publication, Rollback, Template
from tidings.kit.http.entity_tags import IfMatch
from tidings.kit.http.routes import Routes
from tidings.kit.security.auth import AuthenticatedRequest
from tidings.templates import examples
from tidings.templates.entity_tags import tagged
from tidings.templates.errors import template_id_in
from tidings.templates.hidden import changeable_id_in, check_new_id
from tidings.templates.parameters import (
    CHANGED,
    EXISTS,
    HIDDEN,
    INVALID,
    REFUSED,
    TOO_LARGE,
    UNCHANGEABLE,
    UNKNOWN,
    UNKNOWN_DRAFT,
    UNKNOWN_VERSION,
    WRITE,
    TemplateId,
)
from tidings.templates.publishing.publisher import TemplatePublisher

Publisher = NamedDependency[TemplatePublisher]
AsDraft = Annotated[bool, QueryParameter(description="Store the template as a draft without publishing it")]


routes = Routes("/templates", guards=WRITE, tags=["templates"], not_found=UNKNOWN)


@routes.post(
    summary="Create a template",
    responses=examples.responses(
        Template,
        examples.TEMPLATE | {"version": 1},
        status=HTTPStatus.CREATED,
        description="The stored template",
    ),
    errors={409: EXISTS, 413: TOO_LARGE, 422: REFUSED},
)
async def add_template(
    data: Annotated[NewTemplate, examples.body(examples.NEW)],
    publishing: Publisher,
    request: AuthenticatedRequest,
    *,
    draft: AsDraft = False,
) -> Response[Template]:
    """Publishes version 1 of a new template, or stores it as a draft.

    The source must compile. To be published, it must also render with its `sample`, if it has one.
    """
    check_new_id(data.id)
    return _build_created_response(await publishing.add(data, draft=draft, actor=request.user.owner))


@routes.put(
    "/{template_id:str}",
    summary="Publish a version",
    responses=examples.responses(Template, examples.TEMPLATE, description="The newest version")
    | {201: examples.response(Template, examples.TEMPLATE | {"version": 1}, "The template was created")},
    errors={409: UNCHANGEABLE, 412: CHANGED, 413: TOO_LARGE, 422: REFUSED},
)
async def replace_template(
    template_id: TemplateId,
    data: Annotated[NewVersion, examples.body(examples.CONTENT | examples.WHY)],
    publishing: Publisher,
    request: AuthenticatedRequest,
    if_match: IfMatch = None,
) -> Response[Template]:
    """Publishes the next version, unless the newest one has the same content and partials.

    A field that you leave out stays, and null removes it. If there is no such template, it is created, unless
    you set `If-Match`.
    """
    known_id, actor = changeable_id_in(template_id, request.user), request.user.owner
    published, is_new = await publishing.put(known_id, data, if_match, actor=actor)
    return tagged(published, status=HTTPStatus.CREATED if is_new else HTTPStatus.OK)


@routes.post(
    "/{template_id:str}/duplicate",
    summary="Copy a template",
    responses=examples.responses(
        Template,
        examples.TEMPLATE | {"id": "hello-partner", "version": 1},
        status=HTTPStatus.CREATED,
        description="The copy",
    ),
    errors={409: EXISTS, 422: REFUSED},
)
async def duplicate_template(
    template_id: TemplateId,
    data: Annotated[Duplicate, examples.body({"id": "hello-partner"})],
    publishing: Publisher,
    request: AuthenticatedRequest,
) -> Response[Template]:
    """Creates a template with the content of another template's newest version, or of its draft.

    The copy of a draft is a draft too.
    """
    check_new_id(data.id)
    source = template_id_in(template_id)
    return _build_created_response(await publishing.duplicate(source, data.id, actor=request.user.owner))


@routes.delete(
    "/{template_id:str}",
    summary="Archive a template",
    errors={409: f"`template_in_use`, or {HIDDEN}", 412: CHANGED, 422: INVALID},
)
async def archive_template(
    template_id: TemplateId, publishing: Publisher, request: AuthenticatedRequest, if_match: IfMatch = None
) -> None:
    """Removes a template from the lists. New notifications cannot use it; accepted ones are still sent.

    Its versions can still be read, and you can restore it. A template that a schedule or a digest needs
    cannot be archived.
    """
    known_id, actor = changeable_id_in(template_id, request.user), request.user.owner
    if draft_id_of(known_id) is None:
        await publishing.archive(known_id, if_match, actor=actor)
    else:  # Only the gateway gets here, once nothing uses a hidden template any more.
        await publishing.publishing.remove_with_versions(known_id, actor=actor)


@routes.post(
    "/{template_id:str}/restore",
    status_code=HTTPStatus.OK,
    summary="Restore an archived template",
    responses=examples.responses(
        Template, examples.TEMPLATE, description="The newest version, or the draft if none is published"
    ),
    errors={409: HIDDEN},
)
async def restore_template(
    template_id: TemplateId, publishing: Publisher, request: AuthenticatedRequest
) -> Response[Template]:
    """Makes an archived template usable again. Restoring it twice is not an error."""
    return tagged(
        await publishing.restore(changeable_id_in(template_id, request.user), actor=request.user.owner)
    )


@routes.post(
    "/{template_id:str}/rollback",
    status_code=HTTPStatus.OK,
    tags=["versions"],
    summary="Restore an older version",
    responses=examples.responses(Template, examples.TEMPLATE, description="The newest version"),
    errors={404: UNKNOWN_VERSION, 409: UNCHANGEABLE, 412: CHANGED, 422: REFUSED},
)
async def roll_back(
    template_id: TemplateId,
    data: Annotated[Rollback, examples.body({"version": 1})],
    publishing: Publisher,
    request: AuthenticatedRequest,
    if_match: IfMatch = None,
) -> Response[Template]:
    """Publishes the content of an older version again as a new version, with the current partials.

    The warning `partial_changed` names each partial that has changed since that version.
    """
    known_id, actor = changeable_id_in(template_id, request.user), request.user.owner
    return tagged(await publishing.roll_back(known_id, data, if_match, actor=actor))


@routes.put(
    "/{template_id:str}/draft",
    tags=["drafts"],
    summary="Create or replace the draft",
    responses=examples.responses(Template, examples.DRAFT, description="The draft was replaced")
    | {201: examples.response(Template, examples.DRAFT, "The draft was created")},
    errors={409: UNCHANGEABLE, 412: CHANGED, 413: TOO_LARGE, 422: REFUSED},
)
async def save_draft(
    template_id: TemplateId,
    data: Annotated[NewVersion, examples.body(examples.CONTENT)],
    publishing: Publisher,
    request: AuthenticatedRequest,
    if_match: IfMatch = None,
) -> Response[Template]:
    """Stores the content for the next version. It must compile, but is not used for sending.

    A field that you leave out stays, and null removes it. If there is no draft yet, `If-Match` names the
    version that the draft is based on.
    """
    known_id, actor = changeable_id_in(template_id, request.user), request.user.owner
    draft, is_new = await publishing.save_draft(known_id, data, if_match, actor=actor)
    return tagged(draft, status=HTTPStatus.CREATED if is_new else HTTPStatus.OK)


@routes.post(
    "/{template_id:str}/publish",
    status_code=HTTPStatus.OK,
    tags=["drafts"],
    summary="Publish the draft",
    responses=examples.responses(Template, examples.TEMPLATE, description="The newest version"),
    errors={404: UNKNOWN_DRAFT, 409: UNCHANGEABLE, 412: CHANGED, 422: REFUSED},
)
async def publish_draft(
    template_id: TemplateId,
    publishing: Publisher,
    request: AuthenticatedRequest,
    data: Annotated[Publication | None, examples.body(examples.WHY)] = None,
    if_match: IfMatch = None,
) -> Response[Template]:
    """Publishes the draft as the next version, with the current partials. `If-Match` names the draft."""
    known_id, actor = changeable_id_in(template_id, request.user), request.user.owner
    return tagged(await publishing.publish_draft(known_id, if_match, actor=actor, publication=data))


@routes.delete(
    "/{template_id:str}/draft",
    tags=["drafts"],
    summary="Delete the draft",
    errors={404: UNKNOWN_DRAFT, 409: UNCHANGEABLE, 412: CHANGED, 422: INVALID},
)
async def discard_draft(
    template_id: TemplateId, publishing: Publisher, request: AuthenticatedRequest, if_match: IfMatch = None
) -> None:
    """Deletes the draft. If the template was never published, it is deleted too."""
    await publishing.drop_draft(
        changeable_id_in(template_id, request.user), if_match, actor=request.user.owner
    )


def _build_created_response(added: Template) -> Response[Template]:
    # Relative (RFC 9110, section 10.2.2), so that it is also right behind the gateway's /v1.
    location = f"templates/{added.id}{'?draft=true' if added.state == 'draft' else ''}"
    return tagged(added, status=HTTPStatus.CREATED, location=location)
