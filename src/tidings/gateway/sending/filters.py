"""Keeps a filter for many cancels or replays from matching more than its caller meant."""

from tidings.kit.errors import FieldFault, invalid_fields
from tidings.kit.security.auth import AuthenticatedRequest


async def refuse_null_filters(request: AuthenticatedRequest) -> None:
    """Reject a filter with a null, which can come from a failed look-up and would match every value.

    Raises:
        Unprocessable: `invalid_request`.
    """
    fields = (await request.json())["filter"]
    message = "This filter has no value. Give it one, or leave it out to match every value"
    nulls = [name for name, value in fields.items() if value is None]
    if nulls:
        raise invalid_fields([FieldFault(field=f"$.filter.{name}", message=message) for name in nulls])
