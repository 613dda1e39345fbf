"""The calls that `bounded` makes in a subprocess. They are apart, because its imports need much memory."""

from collections.abc import Mapping, Sequence
from functools import cache
from typing import Any

from tidings.contracts.base import RenderedMessage
from tidings.contracts.templates import CompiledTemplate
from tidings.rendering.faults import Fault
from tidings.rendering.renderer import Renderer
from tidings.rendering.trials import ProvidedUses, Trial, find_faults


def render_in_subprocess[M: RenderedMessage](
    kind: type[M],
    template: CompiledTemplate,
    variables: Mapping[str, Any],
    locales: Sequence[str | None],
    extra: Mapping[str, str],
    *,
    strict: bool,
) -> M | None:
    return _subprocess_renderer().render(kind, template, variables, locales, extra, strict=strict)


def find_faults_in_subprocess(
    template: CompiledTemplate, uses: ProvidedUses, trial: Trial
) -> Sequence[Fault]:
    return find_faults(_subprocess_renderer(), template, uses, trial)


@cache
def _subprocess_renderer() -> Renderer:
    return Renderer()
