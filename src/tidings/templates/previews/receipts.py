"""Warns about a receipt that users who have unsubscribed would not get."""

from collections.abc import Iterator

from tidings.contracts.contents import RenderWarning
from tidings.contracts.templates import DEFAULT_CATEGORY, CompiledTemplate
from tidings.rendering.lint.receipts import is_receipt, is_receipt_subject


def receipt_warnings(template: CompiledTemplate) -> Iterator[RenderWarning]:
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
