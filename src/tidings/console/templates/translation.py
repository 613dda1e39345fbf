"""Translates sources of other services into the template language of Tidings."""

from collections.abc import Iterable, Mapping
from typing import Final

from tidings.console.templates.fields import SourceFault, is_of_language
from tidings.rendering.faults import CONVERTIBLE
from tidings.rendering.handlebars.translation import dialect_of, translate
from tidings.rendering.lint.merge_tags import translate_merge_tags
from tidings.rendering.lint.mistakes import CONVERT

_MARKUP: Final = ("source", "preheader")


def is_foreign(fault: SourceFault) -> bool:
    """Whether a field contains Handlebars, which can be translated."""
    return bool(fault.field) and fault.code == CONVERTIBLE


def in_console(message: str) -> str:
    """An error message of the API, with the console's button instead of the command."""
    return message.replace(CONVERT, "the placeholders can be converted")


def with_variables(fields: Mapping[str, str]) -> dict[str, str]:
    """The fields with variables instead of placeholders of other services, such as `*|FNAME|*`."""
    return {
        name: translate_merge_tags(text, html=name.endswith(_MARKUP)) if is_of_language(name) else text
        for name, text in fields.items()
    }


def from_handlebars(
    fields: Mapping[str, str], names: Iterable[str]
) -> tuple[dict[str, str], list[SourceFault]]:
    """The fields with some of them translated. A field stays unchanged if a part of it has no equivalent."""
    changed = dict(fields)
    faults = list[SourceFault]()
    for name in names:
        source = fields.get(name, "")
        text, errors = translate(source, dialect_of(source), html=name.endswith(_MARKUP))
        faults += [SourceFault(name, str(error), error.line) for error in errors]
        if not errors:
            changed[name] = text
    return changed, faults
