"""Warnings from rendering the sample of a version that is published."""

from collections.abc import Iterator, Mapping
from dataclasses import replace

from tidings.contracts.contents import RENDERED, SHORT, RenderWarning
from tidings.contracts.templates import CompiledTemplate, TemplateContent
from tidings.rendering import Renderer, RenderError
from tidings.rendering.source import path_to
from tidings.templates.compiling.content import Compiled
from tidings.templates.compiling.rules import compile_checked
from tidings.templates.previews.advice import size_warnings
from tidings.templates.previews.rendered import PLACEHOLDERS, with_provided


def compile_with_advice(content: TemplateContent, partials: Mapping[str, str]) -> Compiled:
    """Compile like `compile_checked`, and add warnings about the length of short messages."""
    compiled = compile_checked(content, partials)
    if not content.sample:
        return compiled
    found = _too_long(compiled.template("new", 0, content), content)
    return replace(compiled, warnings=[*compiled.warnings, *found])


def _too_long(template: CompiledTemplate, content: TemplateContent) -> Iterator[RenderWarning]:
    renderer, sample = Renderer(), with_provided(template, content.sample)
    written = (
        (locale, channel)
        for locale, local in content.content.items()
        for channel in SHORT
        if local.on(channel)
    )
    for locale, channel in written:
        try:
            rendered = renderer.render(RENDERED[channel], template, sample, [locale], PLACEHOLDERS)
        except RenderError as error:
            # Samples may be incomplete. But if a short `text` does not fit, it has more parts than allowed.
            text = path_to(locale, channel, "text")
            for fault in error.faults:
                if fault.path == text and fault.variable is None:
                    yield RenderWarning(code="several_parts", field=text, message=fault.message)
        else:
            yield from size_warnings(rendered, locale, channel)
