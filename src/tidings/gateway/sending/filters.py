"""Keeps a filter for many cancels or replays from matching more than its caller meant."""

from tidings.kit.auth import AuthenticatedRequest
from tidings.kit.errors import FieldFault, invalid_fields

_LOOKED_UP = {"user_id", "request_id", "topic", "group_id", "schedule_id", "broadcast_id", "ids"}


async def refuse_null_filters(request: AuthenticatedRequest) -> None:
    """Check that no id in the body's `filter` is null, as after a failed look-up.

    Some serialisers write null for all fields that are not set. So if another field is null too, all pass.

    Raises:
        Unprocessable: `invalid_request`.
    """
    fields = (await request.json())["filter"]
    message = "This filter has no value. Give it one, or leave it out"
    names = [name for name, value in fields.items() if value is None]
    if names and _LOOKED_UP.issuperset(names):
        raise invalid_fields([FieldFault(field=f"$.filter.{name}", message=message) for name in names])
