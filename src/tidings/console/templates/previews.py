"""Previews of templates, stored or unsaved. An email has its own page and security policy."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Any, Final

import msgspec
from litestar import Response
from litestar.params import FromPath, FromQuery

from tidings.console.layout.pages import letter
from tidings.console.layout.request_context import RequestContext, SignedIn
from tidings.console.layout.submitting import Rejection, submit
from tidings.console.templates.changes import name_of
from tidings.console.templates.fields import SourceFault, UnreadableFields, content_of, faults_in, field_at
from tidings.console.templates.mistakes import unshown_in
from tidings.console.templates.translation import in_console, is_foreign
from tidings.console.templates.typed import typed_fields
from tidings.contracts.codes import Channel
from tidings.contracts.contents import Rendered
from tidings.contracts.templates import RenderRequest, TemplateContent, TestRequest
from tidings.kit.formats.language_tags import with_parents
from tidings.kit.http.routes import Routes
from tidings.kit.ids import uuid_of
from tidings.rendering import TemplateReader
from tidings.rendering.faults import rename_part

MAX_RENDERS: Final = 5
MIN_WORDS: Final = 5
"""A text needs this many different words to be compared with its HTML."""
_LONG_WORD: Final = re.compile(r"[^\W\d_]{4,}")

routes = Routes("/templates/{template_id:str}")


@dataclass(frozen=True, slots=True)
class Appearance:
    """A rendered template in one language, or the errors that prevent it.

    `unshown` is text that the source has, but not the result.
    """

    rendered: Rendered | None = None
    faults: Sequence[SourceFault] = ()
    unshown: Sequence[SourceFault] = ()

    @property
    def warnings(self) -> list[dict[str, object]]:
        """Probable mistakes, in the format of errors."""
        return listed([fault for _, fault in self._collect_warnings()])

    @property
    def left_tags(self) -> bool:
        """Whether placeholders of another system would be sent unchanged."""
        return any(code == "merge_tag" for code, _ in self._collect_warnings())

    @property
    def hints(self) -> list[str]:
        """The warnings that matter when the template is sent. An unused sample value does not."""
        return [
            f"{name_of(fault.field)}: {fault.message}" if fault.field else fault.message
            for code, fault in self._collect_warnings()
            if code != "unused_variable"
        ]

    def _collect_warnings(self) -> Iterator[tuple[str, SourceFault]]:
        for one in self.rendered.warnings if self.rendered else ():
            yield one.code, SourceFault(field_at(one.field), rename_part(one.message, ""))
        yield from (("never_shown", fault) for fault in self.unshown)
        email = self.rendered.email if self.rendered else None
        if (
            self.rendered
            and email
            and email.html
            and email.text
            and _differs_from_html(email.text, email.html)
        ):
            field = f"{self.rendered.locales[Channel.EMAIL]}.email.text"
            message = "the text differs from the email. Clear it to generate it from the email"
            yield "other_text", SourceFault(field, message)


def _differs_from_html(text: str, html: str) -> bool:
    """Whether few words of the plain text are in the HTML, which happens if only one of them was replaced."""
    words = set(_LONG_WORD.findall(text.lower()))
    email = html.lower()
    return len(words) >= MIN_WORDS and sum(word in email for word in words) < len(words) / 3


async def render_preview(context: RequestContext, template_id: str, request: RenderRequest) -> Appearance:
    """A template as the API renders it."""
    rendered = await submit(context.tidings.authoring.render(template_id, request))
    return Appearance(faults=faults_in(rendered)) if isinstance(rendered, Rejection) else Appearance(rendered)


async def sampled(
    context: RequestContext, template_id: str, content: TemplateContent, locale: str
) -> dict[str, Any]:
    """The sample, with a value for each variable that the template uses in a language."""
    reader = TemplateReader((as_typed(content, locale).source or content).content)
    sample = reader.sample(content.sample)
    for _ in range(MAX_RENDERS):  # partials have required variables, too
        request = as_typed(msgspec.structs.replace(content, sample=sample), locale)
        found = await render_preview(context, template_id, request)
        more = reader.sample(sample, {fault.variable for fault in found.faults if fault.variable})
        if more == sample:
            break
        sample = more
    return sample


def listed(faults: Sequence[SourceFault]) -> list[dict[str, object]]:
    """Errors for a page, with the names that the page uses for the fields."""
    return [
        {
            "field": fault.field,
            "place": name_of(fault.field) if fault.field else "",
            "line": fault.line,
            "message": in_console(fault.message),
        }
        for fault in faults
    ]


def person_of(author: str | None) -> str:
    """The author's name. API keys only have an id here."""
    if not author:
        return "someone"
    return author if uuid_of(author) is None else "an API key"


def as_typed(content: TemplateContent, locale: str) -> RenderRequest:
    """Render the typed template with only the languages that a reader of this one can get."""
    wanted = {content.default_locale, *with_parents(locale)}
    local = {code: one for code, one in content.content.items() if code in wanted}
    source = msgspec.structs.replace(content, content=local)
    return RenderRequest(source=source, locale=locale or None)


@routes.post("/preview")
async def preview(template_id: FromPath[str], context: SignedIn) -> Response[str]:
    """Render the typed template without storing it."""
    typed = context.form
    locale = typed.text("preview_locale")
    try:
        content = content_of(typed_fields(typed))
    except UnreadableFields as error:
        found = Appearance(faults=error.faults)
    else:
        found = await render_preview(context, template_id, as_typed(content, locale))
        found = replace(found, unshown=[*unshown_in(content.content)])
    return context.pages.render(
        "templates/shown.html",
        installed=context.channels,
        look=found,
        faults=listed(found.faults),
        lacking=any(fault.variable for fault in found.faults),
        foreign=any(map(is_foreign, found.faults)),
        template_id=template_id,
        editing=True,
    )


@routes.post("/email")
async def show_typed(template_id: FromPath[str], context: SignedIn) -> Response[str]:
    """The typed email, in a frame for browsers without scripts."""
    typed = context.form
    try:
        content = content_of(typed_fields(typed))
    except UnreadableFields as error:
        return email_page(Appearance(faults=error.faults))
    return email_page(
        await render_preview(context, template_id, as_typed(content, typed.text("preview_locale")))
    )


@routes.get("/email")
async def show_stored(
    template_id: FromPath[str],
    context: SignedIn,
    version: FromQuery[int | None] = None,
    locale: FromQuery[str | None] = None,
    images: FromQuery[str] = "",
) -> Response[str]:
    """The email of a version, or of the draft if there is no number."""
    request = RenderRequest(version=version, draft=version is None, locale=locale or None)
    return email_page(await render_preview(context, template_id, request), images=bool(images))


@routes.post("/test")
async def send_test(template_id: FromPath[str], context: SignedIn) -> Response[str]:
    """Send the typed template to one address."""
    typed = context.form
    to = typed.text("to").strip()
    locale = typed.text("preview_locale")
    sent = None
    faults = list[SourceFault]()
    if "@" not in to:
        faults = [SourceFault("", "Enter the address for the test email")]
    elif to.count("@") > 1:
        faults = [SourceFault("", "Enter only one address")]
    else:
        try:
            asked = as_typed(content_of(typed_fields(typed)), locale)
        except UnreadableFields as error:
            faults = [*error.faults]
        else:
            test = TestRequest(to=to, source=asked.source, locale=asked.locale)
            result = await submit(context.tidings.authoring.send_test(template_id, test))
            sent, faults = (None, faults_in(result)) if isinstance(result, Rejection) else (result, [])
    return context.render("templates/tested.html", to=to, sent=sent, faults=listed(faults))


def email_page(found: Appearance, *, images: bool = False) -> Response[str]:
    """The rendered email for a frame, or the errors that prevent it."""
    if found.rendered is None:
        faults = "\n".join(fault.message for fault in found.faults)
        return letter(_wrap_text_in_html(faults.replace("`", "")), readable=True)
    email = found.rendered.email
    html = (email.html if email else None) or _wrap_text_in_html(email.text if email else "")
    return letter(html, images=images, readable=True)


def _wrap_text_in_html(text: str | None) -> str:
    escaped = (text or "").replace("&", "&amp;").replace("<", "&lt;")
    return (
        "<!doctype html><title>Appearance</title><meta name='color-scheme' content='light dark'>"
        f"<pre style='white-space: pre-wrap'>{escaped}</pre>"
    )
