"""The page of the template editor, and buttons that change it before anything is saved."""

from collections.abc import Sequence
from typing import Any, Final

from litestar import Response

from tidings.console.layout.choices import categories_of
from tidings.console.layout.forms import Form
from tidings.console.layout.request_context import RequestContext
from tidings.console.templates.fields import (
    Fields,
    SourceFault,
    UnreadableFields,
    buttons_of,
    content_of,
    in_json,
    pretty,
    with_all_fields,
)
from tidings.console.templates.languages import (
    KNOWN,
    copy_language,
    language_code,
    language_name,
    languages_in,
)
from tidings.console.templates.previews import as_typed, listed, person_of, render_preview, sampled
from tidings.console.templates.translation import from_handlebars, is_foreign, with_variables
from tidings.console.templates.typed import sample_fields, typed_fields
from tidings.contracts.base import LONGEST_HTML
from tidings.contracts.codes import WhenAmbiguous
from tidings.contracts.email import CLIPPED_HTML_BYTES

MORE: Final = "+"
"""The name of the tab that adds a language."""
SAMPLES: Final = "samples"
"""The part of the page with the sample values."""
AS_JSON: Final = "json"
RECIPIENT_FIELDS: Final = (
    {"name": "name", "label": "Name", "default": "there"},
    {"name": "first_name", "label": "First name", "default": "there", "expression": "person|first_name"},
    {"name": "last_name", "label": "Last name", "default": ""},
    {"name": "external_id", "label": "ID in your app", "default": ""},
)
"""The fields of `person` that the editor inserts. Each has a default, so that no user's email fails."""


async def editor_page(
    context: RequestContext,
    template_id: str,
    fields: Fields,
    *,
    status: int = 200,
    **values: Any,  # noqa: ANN401 - what a template shows
) -> Response[str]:
    """The editor with these `fields`."""
    categories = await fetch_category_names(context)
    fields = with_all_fields(fields)
    values.setdefault("samples", sample_fields(fields.get("sample", "")))
    return context.render(
        "templates/edit.html",
        status=status,
        template_id=template_id,
        fields=fields,
        languages=languages_in(fields),
        known_languages=[language_name(code) for code in KNOWN],
        without_email=not any(
            fields.get(name) for name in fields if ".email." in name and not name.endswith(".form")
        ),
        outcomes=list(WhenAmbiguous),
        categories=categories,
        buttons_of=buttons_of,
        in_json=in_json,
        recipient_fields=RECIPIENT_FIELDS,
        longest=LONGEST_HTML,
        clipped=CLIPPED_HTML_BYTES,
        person_of=person_of,
        **values,
    )


async def fetch_category_names(context: RequestContext) -> dict[str, str]:
    """The names of the categories, by id. Without them, the id is typed."""
    return {
        one.id: f"{one.name} (cannot be turned off)" if one.required else one.name
        for one in await categories_of(context)
    }


async def add_language(context: RequestContext, template_id: str, form: Form) -> Response[str]:
    """The editor with another language, which starts with the texts of the default one."""
    fields = typed_fields(form)
    code = language_code(form.text("new_locale"))
    faults: list[SourceFault] = []
    if code is None:
        fault = "Choose a language from the list, or enter its tag, such as de, or pt-BR for one region"
        faults = [SourceFault("new_locale", fault)]
    elif f"{code}.email.subject" in fields:
        faults = [SourceFault("", f"{language_name(code)} already exists")]
    else:
        fields |= copy_language(fields, code)
    values = {"chosen": MORE, "new_locale": form.text("new_locale")} if faults else {"chosen": code}
    return await _changed_page(context, template_id, form, fields, faults=faults, **values)


async def show_samples(context: RequestContext, template_id: str, form: Form) -> Response[str]:
    """The sample with a row more or less, as fields or as JSON."""
    fields = typed_fields(form)
    samples = None if form.text("do") == AS_JSON else sample_fields(fields.get("sample", ""))
    if context.region == SAMPLES:
        return context.render("templates/samples.html", fields=with_all_fields(fields), samples=samples)
    return await _changed_page(context, template_id, form, fields, samples=samples)


async def complete(
    context: RequestContext, template_id: str, form: Form, *, translate: bool
) -> Response[str]:
    """The editor with sample values for variables that have none.

    With `translate`, sources for other services are also translated into the template language of Tidings.
    """
    fields = typed_fields(form)
    locale = form.text("preview_locale")
    faults: Sequence[SourceFault] = ()
    try:
        if translate:
            shown = await render_preview(context, template_id, as_typed(content_of(fields), locale))
            names = dict.fromkeys(fault.field for fault in shown.faults if is_foreign(fault))
            fields, faults = from_handlebars(with_variables(fields), names)
        if not faults:
            fields["sample"] = pretty(await sampled(context, template_id, content_of(fields), locale))
    except UnreadableFields as error:
        faults = error.faults
    return await _changed_page(
        context, template_id, form, fields, faults=faults, filled=not faults, chosen=locale
    )


async def _changed_page(
    context: RequestContext,
    template_id: str,
    form: Form,
    fields: Fields,
    *,
    faults: Sequence[SourceFault] = (),
    **values: Any,  # noqa: ANN401 - what a template shows
) -> Response[str]:
    """The editor with typed values that were changed and are not saved yet."""
    return await editor_page(
        context,
        template_id,
        fields,
        status=422 if faults else 200,
        tag=form.text("tag"),
        mark=form.text("mark"),
        faults=listed(faults),
        unsaved=True,
        **values,
    )
