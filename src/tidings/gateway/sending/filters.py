"""Keeps a filter for many cancels or replays from matching more than its caller meant."""

from tidings.kit.errors import FieldFault, invalid_fields
from tidings.kit.security.auth import AuthenticatedRequest

_IN_EVERY_RELEASE = {"user_id", "channel", "template_id", "reason", "since", "until"}


async def refuse_null_filters(request: AuthenticatedRequest, *, strict: bool = False) -> None:
    """Reject a bulk cancel or replay whose filter has a null id, key or topic, which would match too much.

    Such a null can come from a failed look-up in the caller's code. But some serialisers write null for every
    unset field, so nulls are allowed if the filter lists all the basic fields, unless `strict` is set.

    Raises:
        Unprocessable: `invalid_request`.
    """
    fields = (await request.json())["filter"]
    ids = [
        name
        for name in fields
        if name.endswith(("_id", "_key")) or name in {"ids", "group", "replay_of", "topic"}
    ]
    message = "This filter has no value. Give it one, or leave it out"
    faults = [FieldFault(field=f"$.filter.{name}", message=message) for name in ids if fields[name] is None]
    if faults and (strict or not _IN_EVERY_RELEASE.issubset(fields)):
        raise invalid_fields(faults)
