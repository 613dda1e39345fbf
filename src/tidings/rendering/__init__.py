"""Renders templates: from source and variables to the subject, HTML, text and push fields. It does no I/O.

`lint` finds out what a template contains, and `renderer` fills it in. Both use `engine`, which is minijinja
with limits, additional filters and type coercion. `schemas` checks the values that callers send. `handlebars`
and `lint.merge_tags` translate templates of other services.
"""

from tidings.rendering.faults import Fault, RenderError, UnfitResult
from tidings.rendering.lint.source import PREFERENCE_LINKS, PROVIDED, TemplateReader, check_partial
from tidings.rendering.locales import pick_locale
from tidings.rendering.renderer import Renderer
from tidings.rendering.schemas.validator import check_schema
from tidings.rendering.schemas.variables import check_variables

__all__ = [
    "PREFERENCE_LINKS",
    "PROVIDED",
    "Fault",
    "RenderError",
    "Renderer",
    "TemplateReader",
    "UnfitResult",
    "check_partial",
    "check_schema",
    "check_variables",
    "pick_locale",
]
