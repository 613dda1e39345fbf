"""Warnings about broadcasts that can be sent, but probably should not be sent like this."""

from collections.abc import Iterator

import msgspec

from tidings.contracts.contents import SHORT
from tidings.contracts.notifications import NewNotification
from tidings.contracts.templates import DEFAULT_CATEGORY, CompiledTemplate
from tidings.contracts.unsubscribe_tag import TAG, tag_warnings
from tidings.contracts.users import Category
from tidings.contracts.warnings import RequestWarning
from tidings.rendering.source import BODIES, TemplateReader


def warnings_about(
    request: NewNotification, template: CompiledTemplate | None, category: Category
) -> list[RequestWarning]:
    """The warnings about the notification of a broadcast. Reading a long template takes a while."""
    found = [*tag_warnings(request.content)] if request.content else []
    if not category.required:
        found += _missing_links(request, template)
    if category.id == DEFAULT_CATEGORY:
        message = (
            f"The broadcast is in the default category, {category.id}. Users who turned off marketing get "
            "it, and users who unsubscribe from it also lose your other notifications in this category. For "
            f"news and offers, give the {'template' if template else 'notification'} a category such as "
            "marketing"
        )
        field = "$.template_id" if template else "$.category"
        found.append(RequestWarning(code="default_category", field=field, message=message))
    return [msgspec.structs.replace(one, field=in_notification(one.field)) for one in found]


def outdated_template(template_id: str, *, kept: int, newest: int) -> RequestWarning:
    """The warning that a broadcast does not send the newest version of its template."""
    message = (
        f"The broadcast sends version {kept} of {template_id}, but the newest is version {newest}. To send "
        "the newest, stop the broadcast and create another one"
    )
    return RequestWarning(code="outdated_template", field="$.notification.template_id", message=message)


def in_notification(field: str) -> str:
    """The path of a field of a single request in the request for a broadcast."""
    return f"$.notification{field.removeprefix('$')}"


def _missing_links(request: NewNotification, template: CompiledTemplate | None) -> Iterator[RequestWarning]:
    lacking: dict[str, str] = {}
    if template is not None:
        reader = TemplateReader(template.forms, template.partials)
        forms = ((locale, local.on(request.channel)) for locale, local in template.forms.items())
        locales = [locale for locale, form in forms if form and reader.without_unsubscribe_link(form)]
        if locales:
            lacking["$.template_id"] = f"The template {template.id} ({', '.join(locales)})"
    elif request.content is not None and request.channel not in SHORT:
        for name in BODIES:
            body = getattr(request.content.on(request.channel), name)
            if body is not None and not (request.content.fill_unsubscribe_url and TAG in body):
                lacking[f"$.content.{request.channel}.{name}"] = f"The {name}"
    for field, subject in lacking.items():
        message = (
            f"{subject} has no visible link to unsubscribe, which Gmail and Yahoo require in bulk email. "
            f"Add a link to `{TAG}`"
        )
        yield RequestWarning(code="missing_unsubscribe_link", field=field, message=message)
