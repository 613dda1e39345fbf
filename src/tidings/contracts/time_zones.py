"""The refusal of a local time for which neither the request, the user nor the installation has a zone."""

from tidings.kit.errors import Unprocessable, invalid_field


def missing_time_zone_error(field: str, problem: str) -> Unprocessable:
    """The error for a local time without a zone. `problem` says whose zone is missing, and how to give it."""
    message = f"{problem}, or set TIDINGS_DEFAULT_TIME_ZONE for all users without a time zone"
    return invalid_field(field, message, code="missing_time_zone")
