"""Publishes all templates that use a changed partial, after showing the differences on one page."""

from asyncio import gather
from collections.abc import Sequence
from hashlib import sha256
from typing import Any, Final

import msgspec
from litestar import Response
from litestar.exceptions import NotFoundException
from litestar.params import FromPath, FromQuery

from tidings.console.layout.pages import address_of
from tidings.console.layout.request_context import RequestContext, SignedIn
from tidings.console.layout.submitting import NOT_ALLOWED, Rejection, submit
from tidings.console.templates.beginning import words_of
from tidings.console.templates.changes import changes_in
from tidings.contracts.base import is_slug
from tidings.contracts.templates import TemplateContent, TemplateDifference
from tidings.kit.http.routes import Routes

MAX_TEMPLATES: Final = 50
"""How many templates are on a page, and published together."""

routes = Routes("/partials/{name:str}/publish")


@routes.get()
async def review_all(name: FromPath[str], context: SignedIn, cursor: FromQuery[str] = "") -> Response[str]:
    """The differences that publishing all templates with a partial would make."""
    return await _render_review_page(context, name, cursor, published=[], failed={})


@routes.post()
async def publish_all(name: FromPath[str], context: SignedIn) -> Response[str]:
    """Publish the chosen templates again, with the newest partials.

    A template is left out if its differences are no longer those that the person has seen. This also protects
    drafts.
    """
    form = context.form
    note = form.text("note").strip() or f"With the newest version of {name}"
    failed = dict[str, str]()
    published = list[str]()
    for chosen in form.texts("template")[:MAX_TEMPLATES]:
        template_id, _, seen = chosen.partition(" ")
        done = await submit(_publish_if_unchanged(context, template_id, seen, note), unless=NOT_ALLOWED)
        if isinstance(done, Rejection):
            failed[template_id] = done.detail
        elif done:
            published.append(template_id)
        else:
            failed[template_id] = "It was changed after you opened this page. Check it again"
    return await _render_review_page(context, name, form.text("cursor"), published=published, failed=failed)


async def _publish_if_unchanged(context: RequestContext, template_id: str, seen: str, note: str) -> bool:
    """Whether the template is published with the differences that the person has seen."""
    authoring = context.tidings.authoring
    newest = await authoring.template(template_id)
    difference = await authoring.compare(template_id)
    if not difference.fields:  # an earlier attempt was interrupted after this template
        return True
    if newest is None or _hash_difference(difference) != seen:
        return False
    content = TemplateContent(**words_of(newest.value))
    await authoring.publish(
        template_id, content, note=note, published_by=context.session.person, if_match=newest.etag
    )
    return True


def _hash_difference(difference: TemplateDifference) -> str:
    return sha256(msgspec.json.encode(difference.fields)).hexdigest()


async def _render_review_page(
    context: RequestContext, name: str, cursor: str, published: Sequence[str], failed: dict[str, str]
) -> Response[str]:
    if not is_slug(name):
        raise NotFoundException
    found = await context.tidings.authoring.find(partial=name).page(
        cursor=cursor or None, limit=MAX_TEMPLATES
    )
    live = [one for one in found.templates if one.version and not one.draft]
    differences = await gather(*(context.tidings.authoring.compare(one.id) for one in live))
    changed = [one for one in differences if one.fields]
    return context.render(
        "templates/publish_all.html",
        status=422 if failed else 200,
        partial_name=name,
        templates=[{"id": one.id, "seen": _hash_difference(one)} for one in changed],
        cursor=cursor,
        more=found.next_cursor and address_of(f"/partials/{name}/publish", cursor=found.next_cursor),
        changes=_group_differences(changed),
        breaking=[(one.id, change) for one in changed for change in one.breaking],
        drafts=[one.id for one in found.templates if one.version and one.draft],
        published=published,
        failed=failed,
    )


def _group_differences(differences: Sequence[TemplateDifference]) -> list[dict[str, Any]]:
    """Each difference once, with the templates in which it is the same."""
    found: dict[tuple[str, str], dict[str, Any]] = {}
    for one in differences:
        for field, change in zip(one.fields, changes_in(one.fields), strict=True):
            shared = found.setdefault((field.field, field.diff), {"change": change, "templates": []})
            shared["templates"].append(one.id)
    return [*found.values()]
