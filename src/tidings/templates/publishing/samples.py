"""Renders a template with its own sample, so that a version that fails with it is never published."""

from collections.abc import Iterator, Mapping
from typing import Any

from tidings.contracts.contents import RENDERED
from tidings.contracts.secrets import without_quotations
from tidings.contracts.templates import CompiledTemplate, TemplateContent
from tidings.kit.errors import FieldFault, Unprocessable
from tidings.rendering import Fault, Renderer, RenderError
from tidings.rendering.lint.source import iter_forms
from tidings.rendering.schemas.secrets import has_secrets
from tidings.templates.compiling.content import Compiled
from tidings.templates.previews.rendered import PLACEHOLDERS, digest_sample, is_for_digests, with_provided
from tidings.templates.publishing.advice import compile_with_advice


def compile_for_publishing(
    template_id: str, content: TemplateContent, partials: Mapping[str, str]
) -> Compiled:
    """Compile like `compile_with_advice`, and check the result with `check_sample`."""
    compiled = compile_with_advice(template_id, content, partials)
    check_sample(compiled.template(template_id, 0, content), content.sample)
    return compiled


def check_sample(template: CompiledTemplate, sample: Mapping[str, Any]) -> None:
    """Render every language and channel with the sample, if there is one.

    Raises:
        Unprocessable: `invalid_template`. If the template has secret variables, it quotes no value.
    """
    found = dict.fromkeys(_find_render_faults(template, sample)) if sample else {}
    faults = [
        FieldFault(
            field=fault.path.replace("$.variables", "$.sample", 1),
            message=without_quotations(fault.message) if has_secrets(template.schema) else fault.message,
        )
        for fault in found
    ]
    if faults:
        messages = "; ".join(fault.message for fault in faults)
        raise Unprocessable(
            f"The template fails with its own sample: {messages}. Correct the template or the sample",
            code="invalid_template",
            errors=faults,
        )


def _find_render_faults(template: CompiledTemplate, sample: Mapping[str, Any]) -> Iterator[Fault]:
    values = with_provided(template, digest_sample(template, sample) if is_for_digests(template) else sample)
    renderer = Renderer()
    for locale, channel, _ in iter_forms(template.forms):
        try:
            renderer.render(RENDERED[channel], template, values, [locale], PLACEHOLDERS, strict=True)
        except RenderError as error:
            yield from error.faults
