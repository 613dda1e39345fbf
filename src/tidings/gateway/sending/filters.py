"""Keeps a filter for many cancels or replays from matching more than its caller meant."""

from tidings.kit.auth import AuthenticatedRequest
from tidings.kit.errors import FieldFault, invalid_fields


async def refuse_null_filters(request: AuthenticatedRequest) -> None:
    """Check that no field of the body's `filter` is null, as after a failed look-up.

    Raises:
        Unprocessable: `invalid_request`.
    """
    fields = (await request.json())["filter"]
    message = "This filter has no value. Give it one, or leave it out"
    if names := [name for name, value in fields.items() if value is None]:
        raise invalid_fields([FieldFault(field=f"$.filter.{name}", message=message) for name in names])
