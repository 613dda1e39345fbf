"""Warnings about a template's variables and category, for publishing, `lint` and the preview of a draft."""

from collections.abc import Iterator, Mapping
from typing import Any

from tidings.contracts.contents import RenderWarning
from tidings.contracts.templates import DEFAULT_CATEGORY, CompiledTemplate
from tidings.rendering.lint.receipts import is_receipt, is_receipt_subject
from tidings.templates.previews.defaults import missing_defaults
from tidings.templates.previews.secrets import secret_warnings


def variable_warnings(template: CompiledTemplate, sample: Mapping[str, Any]) -> list[RenderWarning]:
    """Warnings about secrets, receipts, and fields that a recipient may lack."""
    # Both can advise a category, and that for secrets is the stronger one.
    about_protection = [*secret_warnings(template)] or _receipt_warnings(template)
    return [*about_protection, *missing_defaults(template, sample)]


def _receipt_warnings(template: CompiledTemplate) -> Iterator[RenderWarning]:
    """A warning if an email seems to be a receipt, and still has the default category."""
    subjects = [local.email.subject for local in template.forms.values() if local.email]
    if template.category != DEFAULT_CATEGORY or not subjects:
        return
    if is_receipt(template.id) or any(map(is_receipt_subject, subjects)):
        message = (
            "the template seems to be about a payment or an order, but users who unsubscribe from its "
            f"category `{DEFAULT_CATEGORY}` do not get it. Set `category: transactional`, or a category of "
            "your own if users may turn it off"
        )
        yield RenderWarning(code="optional_category", field="$.category", message=message)
