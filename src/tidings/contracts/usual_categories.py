"""The refusal of content or a template without a category.

No default is right for everyone. With an optional one, an unsubscribe would stop password resets. A required
one would override opt-outs, mutes and quiet hours.
"""

from tidings.kit.errors import Unprocessable, invalid_field

MISSING_CATEGORY = (
    "Name a `category`, which decides whether users can turn this off. They always get `security` (password "
    "resets, sign-in codes) and `transactional` (receipts, orders). They can turn off `general` (comments, "
    "reminders) and `marketing` (newsletters, offers). You can also name a category of your own"
)


def missing_category_error() -> Unprocessable:
    """The error for content or a template without a category. It lists the usual ones."""
    return invalid_field("$.category", MISSING_CATEGORY, code="missing_category")
