"""Merges a request into a category, and checks the result."""

from datetime import timedelta

import msgspec

from tidings.contracts.codes import Channel
from tidings.contracts.users import Category, NewCategory
from tidings.kit.errors import FieldFault, invalid_field
from tidings.users.validation import refuse

SHORTEST_DIGEST, LONGEST_DIGEST = timedelta(seconds=10), timedelta(days=7)


def apply_request(category_id: str, stored: Category | None, new: NewCategory) -> Category:
    """The category after a request. Fields that it leaves out stay, and null removes a field.

    Raises:
        Unprocessable: names each invalid field.
    """
    fields = msgspec.to_builtins(stored or {"id": category_id}) | msgspec.to_builtins(new)
    if "name" not in fields:
        raise invalid_field("$.name", "A new category needs a `name`, which recipients see")
    category = msgspec.convert({name: value for name, value in fields.items() if value is not None}, Category)
    refuse([*_required_but_off(category), *_digest_faults(category)])
    return category


def _digest_faults(category: Category) -> list[FieldFault]:
    if category.digest is None:
        return []
    if category.required:
        message = (
            "A required category is never held back, so it cannot have a digest. Send `digest` as null, or "
            "use another category"
        )
        return [FieldFault(field="$.digest", message=message)]
    period = category.digest.period
    if isinstance(period, timedelta) and not SHORTEST_DIGEST <= period <= LONGEST_DIGEST:
        return [FieldFault(field="$.digest.every", message="A digest can wait from `10s` to `7d`")]
    return []


def _required_but_off(category: Category) -> list[FieldFault]:
    message = "A required category cannot be off by default"
    off = [channel for channel in Channel if not getattr(category, channel)] if category.required else []
    return [FieldFault(field=f"$.{channel}", message=message) for channel in off]
