"""Warnings about fields of `person` that fail a notification if its recipient lacks them."""

from collections.abc import Iterator, Mapping
from typing import Any, Final

from tidings.contracts.broadcasts import PERSON
from tidings.contracts.codes import Channel
from tidings.contracts.contents import RENDERED, RenderWarning
from tidings.contracts.readings import FIRST_NAME
from tidings.contracts.templates import CompiledTemplate
from tidings.rendering import Renderer, RenderError, TemplateReader
from tidings.rendering.faults import name_part
from tidings.rendering.lint.source import field_path, iter_forms, written_field
from tidings.rendering.syntax.tags import FIRST_NAME_FILTER
from tidings.templates.previews.rendered import PLACEHOLDERS, with_provided

MAX_FIELDS: Final = 20
MAX_RENDERINGS: Final = 400
"""A limit, so that the warnings do not make a template with many languages too costly to publish."""

_NULLABLE: Final = frozenset({"name", "locale", "external_id"})
"""Fields that are null if the user has no value. All others are missing."""


def missing_defaults(template: CompiledTemplate, sample: Mapping[str, Any]) -> list[RenderWarning]:
    """Warnings about each field of `person` without which a part of the template cannot be rendered."""
    return [*_try_without_each_field(template, sample)]


def _try_without_each_field(template: CompiledTemplate, sample: Mapping[str, Any]) -> Iterator[RenderWarning]:
    """Render without one field at a time, so that every kind of condition counts as a guard."""
    if PERSON not in template.provided:
        return
    reader = TemplateReader(template.forms, template.partials)
    names = reader.fields_without_default(PERSON)[:MAX_FIELDS]
    if not names:
        return
    values = with_provided(template, reader.sample(sample))
    person = values[PERSON] if isinstance(values[PERSON], dict) else {}
    renderer = Renderer()
    for locale, channel, form in [*iter_forms(template.forms)][: MAX_RENDERINGS // (len(names) + 1)]:
        other_errors = _collect_render_errors(renderer, template, values, locale, channel)
        generated = {"text"} if getattr(form, "text_made", False) else set()
        written = [written_field(form, part) for part in form.fields() if part not in generated]
        for name in names:
            if (name, channel) == ("email", Channel.EMAIL):  # users without an address get no email
                continue
            lacking = {**values, PERSON: _clear_field(person, name)}
            errors = _collect_render_errors(renderer, template, lacking, locale, channel) - other_errors
            failed = {error.split()[0] for error in errors}
            yield from (
                _build_warning(name, locale, channel, part)
                for part in written
                if f"{channel}.{part}" in failed
            )


def _clear_field(person: Mapping[str, Any], name: str) -> dict[str, Any]:
    others = {field: value for field, value in person.items() if field != name}
    return {**others, name: None} if name in _NULLABLE else others


def _collect_render_errors(
    renderer: Renderer, template: CompiledTemplate, values: Mapping[str, Any], locale: str, channel: Channel
) -> set[str]:
    """The messages of all errors. Each begins with its part, such as `email.subject`."""
    try:
        renderer.render(RENDERED[channel], template, values, [locale], PLACEHOLDERS)
    except RenderError as error:
        return {fault.message for fault in error.faults}
    return set()


def _build_warning(name: str, locale: str, channel: Channel, part: str) -> RenderWarning:
    example = "there" if name == "name" else "…"
    instead = (
        f'{FIRST_NAME_FILTER} or "there"' if name == FIRST_NAME else f'{PERSON}.{name}|default("{example}")'
    )
    message = (
        f"{name_part(part, locale)} fails for users without `{PERSON}.{name}`, and makes a dead letter. "
        f"Write `{instead}`"
    )
    return RenderWarning(code="missing_default", field=field_path(locale, channel, part), message=message)
