"""Warns about a receipt that users who have unsubscribed would not get."""

import re
from collections.abc import Iterator
from typing import Final

from tidings.contracts.contents import RenderWarning
from tidings.contracts.templates import DEFAULT_CATEGORY, CompiledTemplate

_CONFIRMATION: Final = "(?:booking|order|payment|purchase).?confirm"
_ID: Final = re.compile(f"dunning|invoice|receipt|refund|{_CONFIRMATION}")
_SUBJECT: Final = re.compile(
    rf"(?:your )?(?:(?:invoice|receipt|refund)\b|{_CONFIRMATION})"
    r"|thank(?:s| you) for your (?:booking|order|payment|purchase)"
)


def is_receipt(template_id: str) -> bool:
    """Whether a template's id names a payment or the confirmation of an order."""
    return _ID.search(template_id) is not None


def receipt_warnings(template: CompiledTemplate) -> Iterator[RenderWarning]:
    """A warning if an email seems to be a receipt, and still has the default category."""
    subjects = [local.email.subject.lower() for local in template.forms.values() if local.email]
    if template.category != DEFAULT_CATEGORY or not subjects:
        return
    if is_receipt(template.id) or any(map(_SUBJECT.match, subjects)):
        message = (
            "the template seems to be about a payment or an order, but users who unsubscribe from its "
            f"category `{DEFAULT_CATEGORY}` do not get it. Set `category: transactional`, or a category of "
            "your own if users may turn it off"
        )
        yield RenderWarning(code="optional_category", field="$.category", message=message)
