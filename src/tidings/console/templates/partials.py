"""Partials, which several templates share."""

from asyncio import gather
from typing import Any

from litestar import Response
from litestar.exceptions import NotFoundException
from litestar.params import FromPath, FromQuery

from tidings.console.layout.pages import redirect
from tidings.console.layout.request_context import RequestContext, SignedIn
from tidings.console.layout.submitting import NOT_ALLOWED, Rejection, submit
from tidings.console.templates.beginning import NO_NAME
from tidings.console.templates.changes import changes_between
from tidings.console.templates.fields import faults_in
from tidings.console.templates.previews import listed
from tidings.contracts.base import is_slug, slug_of
from tidings.kit.http.routes import Routes

routes = Routes("/partials")


@routes.get()
async def list_partials(
    context: SignedIn, cursor: FromQuery[str | None] = None, name: FromQuery[str] = ""
) -> Response[Any]:
    """All partials; or, if a new name was typed, the page to write it."""
    fault = ""
    if name:
        if slug := slug_of(name):
            return redirect(f"/partials/{slug}")
        fault = NO_NAME
    found = await context.tidings.authoring.find_partials().page(cursor=cursor)
    return context.render(
        "templates/partials.html",
        partials=found.partials,
        next_cursor=found.next_cursor,
        new_name=name,
        fault=fault,
    )


@routes.get("/{name:str}")
async def edit_partial(name: FromPath[str], context: SignedIn) -> Response[str]:
    """A partial with the templates that use it."""
    if not is_slug(name):
        raise NotFoundException
    return await _render_partial_page(context, name)


@routes.post("/{name:str}")
async def save_partial(name: FromPath[str], context: SignedIn) -> Response[Any]:
    """Save a partial; or delete it if no template uses it."""
    done = await submit(_save_or_delete_partial(context, name), unless=NOT_ALLOWED)
    if not isinstance(done, Rejection):
        return done
    met = done.code == "changed_meanwhile"
    faults = [] if met else [fault | {"place": "Source"} for fault in listed(faults_in(done))]
    typed = context.form.text("source")
    tag = context.form.text("tag")
    return await _render_partial_page(context, name, typed=typed, tag=tag, met=met, faults=faults)


async def _save_or_delete_partial(context: RequestContext, name: str) -> Response[Any]:
    form = context.form
    authoring = context.tidings.authoring
    tag = form.text("tag")
    typed = form.text("source")
    if form.text("step") == "delete":
        await authoring.delete_partial(name, if_match=tag or None)
        return redirect("/partials")
    if not tag and await authoring.partial(name):
        return await _render_partial_page(context, name, typed=typed, met=True)
    await authoring.put_partial(name, typed, if_match=tag or None)
    return redirect(f"/partials/{name}")


async def _render_partial_page(
    context: RequestContext,
    name: str,
    *,
    typed: str | None = None,
    tag: str = "",
    met: bool = False,
    faults: list[dict[str, object]] | None = None,
) -> Response[str]:
    """`met`: another person changed the partial meanwhile. The page shows both texts."""
    authoring = context.tidings.authoring
    stored, users = await gather(authoring.partial(name), authoring.find(partial=name).page())
    source = stored.value.source if stored else ""
    stored_tag = (stored.etag if stored else None) or ""
    changes = changes_between([name], {name: source}, {name: typed or ""}) if met else []
    return context.render(
        "templates/partial.html",
        status=200 if typed is None else 422,
        partial_name=name,
        partial=stored.value if stored else None,
        source=source if typed is None else typed,
        tag=stored_tag if typed is None or met else tag,
        users=users.templates,
        more_users=users.next_cursor,
        changes=changes,
        met=met,
        faults=faults or [],
    )
