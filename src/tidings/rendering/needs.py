"""Finds out which values a template needs, by rendering its sample without one of them at a time."""

from collections.abc import Collection, Mapping
from typing import Any, Final, NamedTuple

import msgspec

from tidings.contracts.broadcasts import PERSON
from tidings.contracts.codes import Channel
from tidings.contracts.contents import RENDERED, LocalForms
from tidings.contracts.templates import MUTE_URL, CompiledTemplate
from tidings.rendering.faults import RenderError
from tidings.rendering.lint.source import PROVIDED_OBJECTS, TemplateReader
from tidings.rendering.renderer import Renderer
from tidings.rendering.syntax.expressions import Path
from tidings.rendering.trials import STAND_IN_LINKS

MAX_RENDERINGS: Final = 400
"""A limit, so that a template with many languages is not too costly to publish."""

NULLABLE: Final = frozenset({"name", "locale", "external_id"})
"""The fields of `person` that are null if the user has no value. All others are missing."""


class FailedPart(NamedTuple):
    """A part of a template that cannot be rendered, such as the `subject` in `de`."""

    locale: str
    name: str


def find_needed(
    template: CompiledTemplate, channel: Channel, paths: Collection[Path], given: Mapping[str, Any]
) -> dict[Path, list[FailedPart]]:
    """Those of `paths` without which a template fails, each with the parts that fail.

    The sample consists of the `given` values, and of examples for the others.
    """
    if not paths:
        return {}
    reader = TemplateReader(template.forms, template.partials)
    sample = reader.sample(given, lacking={*template.provided} & {*PROVIDED_OBJECTS, "actors", MUTE_URL})
    unchecked = msgspec.structs.replace(template, variables={})
    renderer = Renderer()

    def list_errors(values: Mapping[str, Any], locale: str) -> dict[str, str]:
        try:
            renderer.render(RENDERED[channel], unchecked, values, [locale], STAND_IN_LINKS)
        except RenderError as error:
            # Each message begins with its part, such as `email.subject`.
            return {one.message.split()[0].partition(".")[2]: one.message for one in error.faults}
        return {}

    needed: dict[Path, list[FailedPart]] = {}
    for locale in template.locales[channel][: max(1, MAX_RENDERINGS // (len(paths) + 1))]:
        earlier = list_errors(sample, locale)
        for path in sorted(paths)[:MAX_RENDERINGS]:
            for part, message in list_errors(_without(sample, path), locale).items():
                # In a part that fails with the whole sample too, an unrelated error can take its turn.
                if part not in earlier or (message != earlier[part] and ".".join(path) in message):
                    needed.setdefault(path, []).append(FailedPart(locale, part))
    return needed


def find_required(forms: dict[str, LocalForms], partials: dict[str, str]) -> dict[Channel, list[str]]:
    """For each channel, the sorted names of the variables that a notification must have.

    A plain variable without a default is always required. An object is only required if rendering needs it.
    """
    reader = TemplateReader(forms, partials)
    template = CompiledTemplate(
        id="",
        version=0,
        default_locale=next(iter(forms), ""),
        category="",
        variables={},
        forms=forms,
        partials=partials,
        provided=reader.provided_variables(),
    )
    required: dict[Channel, list[str]] = {}
    for channel, paths in reader.paths_without_default().items():
        # Services look for `person` among the required variables to decide whether to fill it in.
        plain = {path[:1] for path in paths if len(path) == 1 or path[0] in PROVIDED_OBJECTS}
        objects = {path[:1] for path in paths} - plain
        required[channel] = sorted(path[0] for path in {*plain, *find_needed(template, channel, objects, {})})
    return required


def _without(values: Mapping[str, Any], path: Path) -> dict[str, Any]:
    """The values as they are if the one at `path` is not known."""
    if len(path) == 2 and path[0] == PERSON and path[1] in NULLABLE:  # noqa: PLR2004 - a field of it
        return {**values, PERSON: {**values.get(PERSON, {}), path[1]: None}}
    return _remove_field(values, path)


def _remove_field(values: Mapping[str, Any], path: Path) -> dict[str, Any]:
    name = path[0]
    if len(path) == 1:
        # An object stays true in a condition, as it does if it has other fields.
        return {key: value for key, value in values.items() if key != name} or {"": True}
    inner = values.get(name)
    return {**values, name: _remove_field(inner, path[1:])} if isinstance(inner, dict) else dict(values)
