"""Counts a notification as the descriptions of `ResultCounts` say, independently of the gateway's SQL."""

from collections import Counter
from collections.abc import Collection

_FIGURES = {
    "retrying": ["waiting"],
    "parked": ["waiting"],
    "suppressed": ["skipped"],
    "expired": ["skipped"],
    "cancelled": ["skipped"],
    "sent": ["attempted", "sent"],
    "delivered": ["attempted", "sent", "delivered"],
    "bounced": ["attempted", "bounced"],
    "failed": ["attempted", "failed"],
    "dead_lettered": ["attempted", "failed"],
}


def figures_of(status: str, reason: str | None, remarks: Collection[str | None], parts: int = 0) -> Counter:
    """The counts of one notification. `remarks` are the reasons in its timeline."""
    if status not in _FIGURES:
        return Counter()
    names = (
        ["attempted", "bounced"] if (status, reason) == ("failed", "recipient_refused") else _FIGURES[status]
    )
    reactions = Counter(
        complained=int("complained" in remarks),
        seen=int("displayed" in remarks or "clicked" in remarks),
        clicked=int("clicked" in remarks),
        parts=parts if status in {"sent", "delivered", "bounced"} else 0,
    )
    return Counter(["total", *names]) + reactions
