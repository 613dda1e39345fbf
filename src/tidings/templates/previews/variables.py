"""Warnings about a template's variables and category, for publishing, `lint` and the preview of a draft."""

from collections.abc import Mapping
from typing import Any

from tidings.contracts.contents import RenderWarning
from tidings.contracts.templates import CompiledTemplate
from tidings.templates.previews.defaults import missing_defaults
from tidings.templates.previews.receipts import receipt_warnings
from tidings.templates.previews.secrets import secret_warnings


def variable_warnings(template: CompiledTemplate, sample: Mapping[str, Any]) -> list[RenderWarning]:
    """Warnings about secrets, receipts, and fields that a recipient may lack."""
    # Both can advise a category, and that for secrets is the stronger one.
    about_protection = [*secret_warnings(template)] or receipt_warnings(template)
    return [*about_protection, *missing_defaults(template, sample)]
