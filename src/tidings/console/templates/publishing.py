"""Publishes a draft, after showing its changes and the requests that it would break."""

from asyncio import gather
from collections.abc import Sequence
from contextlib import suppress
from typing import Any, Final

from litestar import Response
from litestar.exceptions import NotFoundException
from litestar.params import FromPath, FromQuery

from tidings.client.api.authoring import WithEtag
from tidings.client.http import RemoteProblem, RemoteUnavailable
from tidings.console.layout.pages import redirect
from tidings.console.layout.request_context import RequestContext, SignedIn
from tidings.console.layout.submitting import NOT_ALLOWED, Rejection, optional, or_none, submit
from tidings.console.templates.beginning import words_of
from tidings.console.templates.changes import changes_in
from tidings.console.templates.languages import declare_language, language_name
from tidings.console.templates.mistakes import outdated_plain_texts, unshown_in
from tidings.console.templates.previews import Appearance, as_typed, email_page, person_of, render_preview
from tidings.contracts.base import is_slug
from tidings.contracts.broadcasts import Broadcast, Broadcasts, BroadcastStatus
from tidings.contracts.codes import Channel
from tidings.contracts.contents import LocalContent
from tidings.contracts.scopes import Scope
from tidings.contracts.statistics import RejectedRequests
from tidings.contracts.templates import RenderRequest, Template, TemplateContent, TemplateDifference
from tidings.kit.http.routes import Routes

MAX_LANGUAGES: Final = 10
"""How many languages of a draft are checked for hints."""

routes = Routes("/templates/{template_id:str}")


@routes.get("/publish")
async def review(template_id: FromPath[str], context: SignedIn, locale: FromQuery[str] = "") -> Response[str]:
    """The changes that publishing the draft would make, and the requests that it would break."""
    return await _render_review_page(context, template_id, locale=locale)


@routes.get("/publish/email")
async def show_next(
    template_id: FromPath[str], context: SignedIn, locale: FromQuery[str] = "", images: FromQuery[str] = ""
) -> Response[str]:
    """The email that would be published: the draft's, or the live version's with the newest partials."""
    authoring = context.tidings.authoring
    draft, newest = await gather(authoring.draft(template_id), authoring.template(template_id))
    shown = draft or newest
    if shown is None:
        raise NotFoundException
    request = as_typed(TemplateContent(**words_of(shown.value)), locale)
    return email_page(await render_preview(context, template_id, request), images=bool(images))


@routes.post("/publish")
async def publish(template_id: FromPath[str], context: SignedIn) -> Response[Any]:
    """Publish the draft as the next version."""
    form = context.form
    note = form.text("note").strip()
    tag = form.text("tag") or None
    if (
        not form.text("again")
        and not form.text("confirmed")
        and (await _fetch_rejections(context, template_id))
    ):
        fault = "Tick the box to confirm that requests will be rejected, or change the draft"
        return await _render_review_page(context, template_id, note=note, fault=fault)
    call = _publish_template(context, template_id, note=note or None, tag=tag, again=bool(form.text("again")))
    published = await submit(call, unless=NOT_ALLOWED)
    if isinstance(published, Rejection):
        fault = published.detail
        if published.code == "changed_meanwhile":
            fault = "The draft was changed after you opened this page. Check it again."
        return await _render_review_page(context, template_id, note=note, fault=fault)
    return redirect(f"/templates/{template_id}")


async def _publish_template(
    context: RequestContext, template_id: str, *, note: str | None, tag: str | None, again: bool
) -> WithEtag[Template]:
    """Publish the draft; or, with `again`, the live version with the newest partials."""
    authoring = context.tidings.authoring
    author = context.session.person
    if not again:
        return await authoring.publish_draft(template_id, if_match=tag, note=note, published_by=author)
    newest = await authoring.template(template_id)
    if newest is None:
        raise NotFoundException
    content = TemplateContent(**words_of(newest.value))
    return await authoring.publish(template_id, content, if_match=tag, note=note, published_by=author)


@routes.get("/hints")
async def show_hints(template_id: FromPath[str], context: SignedIn) -> Response[str]:
    """The hints, as a separate part of the page, because rendering each language takes a moment."""
    draft = await context.tidings.authoring.draft(template_id)
    hints = await _hints_on(context, draft.value) if draft else []
    return context.render("templates/hints.html", hints=hints)


async def _render_review_page(
    context: RequestContext, template_id: str, *, locale: str = "", note: str = "", fault: str = ""
) -> Response[str]:
    if not is_slug(template_id):
        raise NotFoundException
    draft, newest, difference, rejections, broadcasts = await gather(
        context.tidings.authoring.draft(template_id),
        context.tidings.authoring.template(template_id),
        # If no version was published, there is nothing to compare with.
        or_none(context.tidings.authoring.compare(template_id), only={"unknown_version"}),
        _fetch_rejections(context, template_id),
        _unfinished_broadcasts(context, template_id),
    )
    shown = draft or newest
    languages = _list_email_languages(shown.value, difference) if shown else []
    chosen = locale if locale in languages else next(iter(languages), "")
    email = shown.value.content[chosen].email if shown and chosen else None
    outdated = outdated_plain_texts(newest.value.content, draft.value.content) if draft and newest else ()
    return context.render_form(
        "templates/publish.html",
        template_id=template_id,
        draft=draft.value if draft else None,
        next_version=newest.value.version + 1 if newest else 1,
        tag=shown.etag if shown else "",
        difference=difference,
        rejections=rejections,
        broadcasts=broadcasts,
        outdated=[*outdated],
        changes=changes_in(difference.fields) if difference else [],
        changed=[language_name(code) for code in _list_changed_languages(difference)],
        languages=languages,
        locale=chosen,
        subject=email.subject if email else "",
        language_name=language_name,
        note=note,
        fault=fault,
        person_of=person_of,
    )


async def _unfinished_broadcasts(context: RequestContext, template_id: str) -> list[Broadcast]:
    """The broadcasts that will still send an earlier version of a template."""
    states = (BroadcastStatus.SCHEDULED, BroadcastStatus.RUNNING, BroadcastStatus.PAUSED)
    asked = (context.tidings.broadcasts.find(status=state).page() for state in states)
    pages = await gather(*(optional(one, Broadcasts(broadcasts=[])) for one in asked))
    return [one for page in pages for one in page.broadcasts if one.notification.template_id == template_id]


def _list_changed_languages(difference: TemplateDifference | None) -> list[str]:
    paths = (one.field.split(".") for one in (difference.fields if difference else ()))
    return list(dict.fromkeys(path[1] for path in paths if path[0] == "content"))


def _list_email_languages(template: Template, difference: TemplateDifference | None) -> list[str]:
    """The languages with an email, beginning with those that differ from the live version."""
    changed = _list_changed_languages(difference)
    emails = (code for code, local in template.content.items() if local.email)
    return sorted(emails, key=lambda code: (code not in changed, code != template.default_locale, code))


async def _fetch_rejections(context: RequestContext, template_id: str) -> RejectedRequests | None:
    """The recent requests that the draft would reject; None if there are none, or no response."""
    if not context.may(Scope.NOTIFICATIONS_READ):
        return None
    with suppress(RemoteProblem, RemoteUnavailable):
        found = await context.tidings.statistics.rejections(template_id)
        return found if found.rejected else None
    return None


async def _hints_on(context: RequestContext, draft: Template) -> list[str]:
    first = draft.default_locale
    languages = [*draft.content][:MAX_LANGUAGES]
    requests = (RenderRequest(draft=True, locale=code) for code in languages)
    found = await gather(*(render_preview(context, draft.id, request) for request in requests))
    same = [
        f"{language_name(code)} has the same text as {language_name(first)}"
        for code in languages
        if code != first
        and _list_body_texts(draft.content[code], code) == _list_body_texts(draft.content.get(first), code)
    ]
    unshown = Appearance(unshown=[*unshown_in(draft.content)])
    return [*dict.fromkeys([*unshown.hints, *same, *(hint for one in found for hint in one.hints)])]


def _list_body_texts(local: LocalContent | None, code: str) -> Sequence[str]:
    """The texts of a copy in the language `code`, which remain if only its subject is translated."""
    parts = [one for channel in Channel if (one := local.on(channel))] if local else []
    fields = parts[0].fields() if parts else {}
    has_html = not fields.keys().isdisjoint({"html", "mjml", "markdown"})
    left_out = {"subject", "text"} if has_html else {"subject"}
    return [declare_language(text, code) for name, text in fields.items() if name not in left_out]
