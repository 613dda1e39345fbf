"""Recognises receipts by English words. Templates and a request's own content use the same rule."""

import re
from typing import Final

_CONFIRMATION: Final = "(?:booking|order|payment|purchase).?confirm"
_ID: Final = re.compile(f"dunning|invoice|receipt|refund|{_CONFIRMATION}")
_SUBJECT: Final = re.compile(
    rf"(?:your (?:\S{{1,30}} )?)?(?:(?:invoice|receipt|refund)\b|{_CONFIRMATION})"
    r"|thank(?:s| you) for your (?:booking|order|payment|purchase)"
)


def is_receipt(template_id: str) -> bool:
    """Whether a template's id names a payment or the confirmation of an order."""
    return _ID.search(template_id) is not None


def is_receipt_subject(subject: str) -> bool:
    """Whether a subject begins like that of a receipt. "New comment on your invoice" does not."""
    return _SUBJECT.match(subject.lower()) is not None
