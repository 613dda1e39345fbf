"""Creates templates: from a ready-made one, as a copy, or empty."""

from collections.abc import Mapping
from typing import Any, Final

from litestar import Response
from litestar.exceptions import NotFoundException
from litestar.params import FromQuery

from tidings.console.layout.pages import redirect
from tidings.console.layout.request_context import RequestContext, SignedIn
from tidings.console.layout.submitting import Rejection, submit
from tidings.console.layout.words import OTHERS
from tidings.console.templates.editor_page import fetch_category_names
from tidings.contracts.base import is_slug, slug_of
from tidings.contracts.codes import Channel
from tidings.contracts.contents import SOURCE, LocalContent
from tidings.contracts.email import EmailContent
from tidings.contracts.scopes import Scope
from tidings.contracts.templates import NewTemplate, Template, TemplateContent
from tidings.kit.http.routes import Routes

READY_MADE: Final[Mapping[str, str]] = {
    "welcome": "Greets a new user, with a button",
    "email-verification": "Asks to confirm an address",
    "password-reset": "Contains a link to set a new password",
    "one-time-code": "Shows a code to sign in with",
    "invoice": "Lists the items to pay in a table",
    "security-alert": "Reports a new sign-in",
    "digest": "A newsletter with several items, which you send yourself",
    "activity-digest": "Lists the events of a digest, and who caused them",
}
"""The templates that come with Tidings. A new template starts with their version 1, not a later one."""
EMPTY: Final = ""
COPY: Final = "copy"
NO_NAME: Final = "Enter a name with letters from a to z or digits, such as order-shipped"
NO_CATEGORY: Final = "Choose a category"
FIRST_WORDS: Final = '<!doctype html>\n<html lang="en">\n<p>Hello {{ name }},</p>\n<p>…</p>\n</html>\n'

routes = Routes("/new-template")


@routes.get()
async def ask(context: SignedIn, copy: FromQuery[str] = "") -> Response[str]:
    """The choice between a ready-made template, a copy and an empty one."""
    context.require(Scope.TEMPLATES_WRITE)
    return await _render_new_template_form(context, source=COPY if copy else EMPTY, copied=copy)


@routes.post()
async def begin(context: SignedIn) -> Response[Any]:
    """Store the new template as a draft, and open the editor."""
    form = context.form
    typed = {name: form.text(name).strip() for name in ("source", "copied")}
    if typed["source"] == EMPTY and typed["copied"] != form.text("offered"):
        typed["source"] = COPY  # a typed name counts, even if the first choice is still selected
    new_id = slug_of(form.text("id"))
    if typed["source"] == COPY and not is_slug(typed["copied"]):
        return await _render_new_template_form(
            context, new_id=form.text("id"), fault="Enter the template to copy", **typed
        )
    if new_id is None:
        return await _render_new_template_form(context, new_id=form.text("id"), name_fault=NO_NAME, **typed)
    content = await _build_initial_content(context, **typed)
    content["category"] = form.text("category").strip() or content.get("category")
    if not is_slug(content["category"] or ""):
        return await _render_new_template_form(context, new_id=new_id, category_fault=NO_CATEGORY, **typed)
    new = NewTemplate(id=new_id, published_by=context.session.person, **content)
    created = await submit(context.tidings.authoring.create(new, draft=True), only={"template_exists"})
    if isinstance(created, Rejection):
        fault = "A template with this name already exists, perhaps in the archive"
        return await _render_new_template_form(context, new_id=new_id, name_fault=fault, **typed)
    return redirect(f"/templates/{new_id}/edit")


async def _build_initial_content(context: RequestContext, source: str, copied: str) -> dict[str, Any]:
    """The content of the new template."""
    if source == EMPTY:
        email = EmailContent(subject="Hello {{ name }}", html=FIRST_WORDS)
        return {"content": {"en": LocalContent(email=email)}, "sample": {"name": "Ada"}}
    if source in OTHERS:
        first = next(iter(OTHERS[Channel(source)].fields))
        parts: dict[str, Any] = {source: SOURCE[Channel(source)](**{first: "Hello {{ name }}"})}
        return {"content": {"en": LocalContent(**parts)}, "sample": {"name": "Ada"}}
    authoring = context.tidings.authoring
    if source == COPY:
        found = await authoring.template(copied) or await authoring.draft(copied)
    else:
        found = await authoring.template(source, version=1) if source in READY_MADE else None
    if found is None:
        raise NotFoundException
    return words_of(found.value)


def words_of(template: Template) -> dict[str, Any]:
    """All fields of the content, for a new template or version."""
    fields = {name: getattr(template, name) for name in TemplateContent.__struct_fields__}
    return fields | {"expires_after": template.expires_after or None}


async def _render_new_template_form(context: RequestContext, **values: Any) -> Response[str]:  # noqa: ANN401 - what a template shows
    ids = [one.id for one in (await context.tidings.authoring.find().page(limit=200)).templates]
    return context.render(
        "templates/new.html",
        status=422 if values.keys() & {"fault", "name_fault", "category_fault"} else 200,
        categories=await fetch_category_names(context),
        category=context.form.text("category"),
        ids=ids,
        ready_made={name: text for name, text in READY_MADE.items() if name in ids},
        **values,
    )
