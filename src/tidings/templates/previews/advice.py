"""Warnings about templates that work but are probably mistakes."""

from collections.abc import Iterator, Mapping
from typing import Any

from tidings.contracts.codes import Channel
from tidings.contracts.contents import Form, Rendered, RenderWarning
from tidings.contracts.templates import CompiledTemplate
from tidings.rendering import PROVIDED, TemplateReader
from tidings.rendering.faults import name_part
from tidings.rendering.lint.source import field_path
from tidings.templates.compiling.content import not_compiled


def render_warnings(
    template: CompiledTemplate, rendered: Rendered, variables: Mapping[str, Any], *, required_category: bool
) -> list[RenderWarning]:
    """Warnings about a template that was `rendered` with the `variables`.

    `required_category`: recipients cannot turn the category off, so it needs no unsubscribe link.
    """
    reader = TemplateReader(template.forms, template.partials)
    sizes = (size_warnings(rendered.on(channel), tag, channel) for channel, tag in rendered.locales.items())
    return [
        *_warn_about_unused_variables(template, reader, variables),
        *(() if required_category else _warn_about_links(template, reader, rendered)),
        *reader.warnings(rendered.locales),
        *not_compiled({locale: template.forms[locale] for locale in rendered.locales.values()}),
        *(warning for found in sizes for warning in found),
    ]


def _warn_about_unused_variables(
    template: CompiledTemplate, reader: TemplateReader, variables: Mapping[str, Any]
) -> Iterator[RenderWarning]:
    used = reader.used_variables() - PROVIDED
    if template.expires_after and template.expires_after.variable:
        used |= {template.expires_after.variable}
    for name in sorted(variables.keys() - used):
        message = "is filled in by Tidings; your value is not used" if name in PROVIDED else "is not used"
        yield RenderWarning(
            code="unused_variable", field=f"$.variables.{name}", message=f"`{name}` {message}"
        )


def _warn_about_links(
    template: CompiledTemplate, reader: TemplateReader, rendered: Rendered
) -> Iterator[RenderWarning]:
    for channel, locale in rendered.locales.items():
        if form := template.forms[locale].on(channel):
            yield from missing_links(reader, form, locale, channel)


def missing_links(
    reader: TemplateReader, form: Form, locale: str, channel: Channel
) -> Iterator[RenderWarning]:
    """Warnings about the bodies of a form that have no link to unsubscribe."""
    for field in reader.without_unsubscribe_link(form):
        yield RenderWarning(
            code="missing_unsubscribe_link",
            field=field_path(locale, channel, field),
            message=(
                f"{name_part(field, locale)} has no unsubscribe link, but recipients can turn "
                "its category off. Link to {{ unsubscribe_url }} or {{ preferences_url }}"
            ),
        )


def size_warnings(rendered: Any, locale: str, channel: Channel) -> Iterator[RenderWarning]:  # noqa: ANN401 - any channel's
    """Warnings about the size of a rendered message."""
    for code, field, message in rendered.warnings() if rendered else ():
        yield RenderWarning(code=code, field=f"$.content.{locale}.{channel}{field}", message=message)
