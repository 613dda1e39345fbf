"""Warnings about fields of `person` that fail a notification if its recipient lacks them."""

from collections.abc import Mapping
from typing import Any, Final

from tidings.contracts.broadcasts import PERSON
from tidings.contracts.codes import Channel
from tidings.contracts.contents import RenderWarning
from tidings.contracts.readings import FIRST_NAME
from tidings.contracts.templates import CompiledTemplate
from tidings.rendering import TemplateReader
from tidings.rendering.faults import name_part
from tidings.rendering.lint.source import field_path
from tidings.rendering.needs import FailedPart, find_needed
from tidings.rendering.syntax.tags import FIRST_NAME_FILTER
from tidings.templates.previews.rendered import with_provided

MAX_FIELDS: Final = 20


def missing_defaults(template: CompiledTemplate, sample: Mapping[str, Any]) -> list[RenderWarning]:
    """Warnings about each field of `person` without which a part of the template cannot be rendered."""
    if PERSON not in template.provided:
        return []
    names = TemplateReader(template.forms, template.partials).fields_of(PERSON)[:MAX_FIELDS]
    values = with_provided(template, sample) if names else {}
    warnings: list[RenderWarning] = []
    for channel in Channel:
        # Users without an address get no email.
        paths = [(PERSON, name) for name in names if (name, channel) != ("email", Channel.EMAIL)]
        for path, parts in find_needed(template, channel, paths, values).items():
            written = (part for part in parts if not _is_generated(template, channel, part))
            warnings += (_build_warning(path[1], channel, part) for part in written)
    return warnings


def _is_generated(template: CompiledTemplate, channel: Channel, part: FailedPart) -> bool:
    return part.name == "text" and getattr(template.forms[part.locale].on(channel), "text_made", False)


def _build_warning(name: str, channel: Channel, part: FailedPart) -> RenderWarning:
    example = "there" if name == "name" else "…"
    instead = (
        f'{FIRST_NAME_FILTER} or "there"' if name == FIRST_NAME else f'{PERSON}.{name}|default("{example}")'
    )
    message = (
        f"{name_part(part.name, part.locale)} fails for users without `{PERSON}.{name}`, and makes a dead "
        f"letter. Write `{instead}`"
    )
    field = field_path(part.locale, channel, part.name)
    return RenderWarning(code="missing_default", field=field, message=message)
