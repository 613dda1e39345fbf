"""Reads times from requests, and formats times for people."""

from datetime import UTC, datetime

from tidings.kit.errors import invalid_field


def storable_time(name: str, moment: datetime) -> datetime:
    """The same time in UTC. `name` is the name of the field or parameter.

    Raises:
        Unprocessable: the time has no UTC offset, or PostgreSQL cannot store it.
    """
    if moment.tzinfo is None:
        message = "Give a UTC offset, such as 2026-01-31T12:00:00Z"
        raise invalid_field(f"$.{name}", message, code="naive_time")
    try:
        return moment.astimezone(UTC)
    except OverflowError:
        message = "This moment is outside of the years 1 to 9999 in UTC"
        raise invalid_field(f"$.{name}", message) from None


def format_time(moment: datetime) -> str:
    """A time in a text, in the format of the API: in UTC, to the second, as `2026-01-31T12:00:00Z`."""
    return moment.astimezone(UTC).isoformat(timespec="seconds").removesuffix("+00:00") + "Z"
