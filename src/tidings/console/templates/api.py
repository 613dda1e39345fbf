"""Templates to read: the list, one with its history, and differences between versions."""

from asyncio import gather
from collections.abc import Sequence
from typing import Any, Final

from litestar import Response
from litestar.exceptions import NotFoundException
from litestar.params import FromPath, FromQuery
from litestar.response import Redirect

from tidings.client.api.authoring import WithEtag
from tidings.console.layout.pages import address_of, redirect
from tidings.console.layout.request_context import RequestContext, SignedIn
from tidings.console.layout.submitting import Rejection, submit
from tidings.console.results.summary import summary_of
from tidings.console.templates.changes import changes_in
from tidings.console.templates.languages import language_name
from tidings.console.templates.previews import listed, person_of, render_preview
from tidings.contracts.base import is_slug
from tidings.contracts.codes import Channel
from tidings.contracts.results import ResultSplit
from tidings.contracts.schedules import ScheduleStatus
from tidings.contracts.templates import RenderRequest, Template
from tidings.kit.http.routes import Routes

SHOWN_SCHEDULES: Final = 5

routes = Routes("/templates")


@routes.get()
async def list_templates(
    context: SignedIn,
    *,
    search: FromQuery[str] = "",
    channel: FromQuery[str] = "",
    partial: FromQuery[str] = "",
    archived: FromQuery[str] = "",
    pictures: FromQuery[str] = "",
    cursor: FromQuery[str | None] = None,
) -> Response[str]:
    """All templates, or the archived ones, as a list or as pictures of their emails."""
    found = await context.tidings.authoring.find(
        search=search.strip()[:200] or None,
        channel=Channel(channel) if channel in set(Channel) else None,
        partial=partial if is_slug(partial) else None,
        archived=bool(archived),
    ).page(cursor=cursor)
    return context.render(
        "templates/list.html",
        templates=found.templates,
        search=search,
        channel=channel,
        channels=context.channels,
        partial=partial,
        archived=bool(archived),
        pictures=bool(pictures),
        address_of=address_of,
        next_cursor=found.next_cursor,
        language_name=language_name,
    )


@routes.get("/{template_id:str}")
async def read_template(
    template_id: FromPath[str],
    context: SignedIn,
    *,
    version: FromQuery[int | None] = None,
    locale: FromQuery[str] = "",
    cursor: FromQuery[str | None] = None,
) -> Response[str]:
    """The published version, or an older one, with the history."""
    return await _render_template_page(context, template_id, version=version, locale=locale, cursor=cursor)


@routes.get("/{template_id:str}/compare")
async def compare(
    template_id: FromPath[str],
    context: SignedIn,
    older: FromQuery[int | None] = None,
    newer: FromQuery[int] = 0,
) -> Response[str]:
    """The differences between two versions."""
    if not is_slug(template_id):
        raise NotFoundException
    authoring = context.tidings.authoring
    history, difference = await gather(
        authoring.versions(template_id).page(limit=200),
        authoring.compare(template_id, older=older, newer=newer),
    )
    return context.render(
        "templates/compare.html",
        template_id=template_id,
        versions=[one.version for one in history.versions],
        difference=difference,
        changes=changes_in(difference.fields),
    )


@routes.post("/{template_id:str}/rollback")
async def roll_back(template_id: FromPath[str], context: SignedIn) -> Response[Any]:
    """Publish an older version again."""
    form = context.form
    version = form.number("version") or 0
    restored = await submit(
        context.tidings.authoring.roll_back(
            template_id,
            version,
            note=f"Restored version {version}",
            published_by=context.session.person,
            if_match=form.text("tag") or None,
        ),
        only={"changed_meanwhile"},
    )
    if isinstance(restored, Rejection):
        fault = "Another version was published after you opened this page. Check it before you go back."
        return await _render_template_page(context, template_id, fault=fault)
    if notes := [one.message for one in restored.value.warnings if one.code == "partial_changed"]:
        return await _render_template_page(context, template_id, notes=notes)
    return redirect(f"/templates/{template_id}")


@routes.post("/{template_id:str}/archive")
async def archive(template_id: FromPath[str], context: SignedIn) -> Response[Any]:
    """Archive a template, so that new notifications with it are rejected."""
    archived = await submit(context.tidings.authoring.archive(template_id), only={"template_in_use"})
    if isinstance(archived, Rejection):
        return await _render_template_page(context, template_id, fault=archived.detail)
    return redirect(f"/templates/{template_id}")


@routes.post("/{template_id:str}/restore")
async def restore(template_id: FromPath[str], context: SignedIn) -> Redirect:
    """Restore a template from the archive."""
    await context.tidings.authoring.restore(template_id)
    return redirect(f"/templates/{template_id}")


async def _render_template_page(
    context: RequestContext,
    template_id: str,
    *,
    version: int | None = None,
    locale: str = "",
    cursor: str | None = None,
    fault: str = "",
    notes: Sequence[str] = (),
) -> Response[str]:
    if not is_slug(template_id):
        raise NotFoundException
    authoring = context.tidings.authoring
    newest, older, draft, history, use = await gather(
        authoring.template(template_id),
        _fetch_version(context, template_id, version),
        authoring.draft(template_id),
        authoring.versions(template_id).page(cursor=cursor, limit=20),
        _template_use(context, template_id),
    )
    shown = older or newest or draft
    if shown is None or (version and older is None):
        raise NotFoundException
    template = shown.value
    locale = locale if locale in template.content else template.default_locale
    number = None if template.state == "draft" else template.version
    request = RenderRequest(version=number, draft=number is None, locale=locale)
    found = await render_preview(context, template.id, request)
    return context.render(
        "templates/one.html",
        status=409 if fault else 200,
        template=template,
        live=newest.value.version if newest else 0,
        tag=newest.etag if newest else "",
        draft=draft.value if draft else None,
        history=history,
        use=use,
        look=found,
        faults=listed(found.faults),
        locale=locale,
        locales=sorted(template.content, key=lambda one: (one != template.default_locale, one)),
        language_name=language_name,
        person_of=person_of,
        required=sorted({name for names in template.variables.values() for name in names}),
        fault=fault,
        notes=notes,
    )


async def _template_use(context: RequestContext, template_id: str) -> dict[str, object] | None:
    """The recent results of a template and its active schedules; None without permission to read them."""
    if not context.may("notifications:read"):
        return None
    results, schedules = await gather(
        summary_of(context, ResultSplit.TEMPLATE_ID, template_id),
        context.tidings.schedules.find(
            status=ScheduleStatus.ACTIVE, template_id=template_id, all_keys=True
        ).page(limit=SHOWN_SCHEDULES),
    )
    return {
        "results": results,
        "schedules": schedules.schedules,
        "more_schedules": bool(schedules.next_cursor),
    }


async def _fetch_version(
    context: RequestContext, template_id: str, version: int | None
) -> WithEtag[Template] | None:
    return await context.tidings.authoring.template(template_id, version=version) if version else None
