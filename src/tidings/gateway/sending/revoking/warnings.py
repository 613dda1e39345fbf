"""The warnings about work that continues after its API key was revoked."""

from collections.abc import Mapping
from typing import Final

from tidings.contracts.keys import MAX_COUNTED_WORK, KeyWork, OngoingWork
from tidings.contracts.warnings import RequestWarning

_NOUNS: Final[Mapping[str, str]] = {
    "broadcasts": "Broadcasts",
    "schedules": "Schedules",
    "notifications": "Waiting notifications",
    "replay_jobs": "Replay jobs",
    "callback_endpoints": "Callback endpoints",
}
_CHOOSE: Final = "To stop all work of the key permanently, repeat this request with ?stop_work=true"
_REPEAT: Final = (
    f"A request cancels up to {MAX_COUNTED_WORK:,} notifications, and none that a worker is sending or that "
    "Redis cannot decide about. Repeat this request"
)

NOT_COUNTED: Final = RequestWarning(
    code="work_continues",
    field="$",
    message="The key is revoked, but its work could not be counted, and may continue. Repeat this request",
)


def warn_of_work(work: KeyWork, *, was_stopped: bool) -> list[RequestWarning]:
    """One warning for each kind of work that continues."""
    remedy = _REPEAT if was_stopped else _CHOOSE
    return [
        RequestWarning(
            code="work_continues",
            field="$",
            message=f"{noun} of this key continue: {_describe(ongoing)}. {remedy}",
        )
        for kind, noun in _NOUNS.items()
        if (ongoing := getattr(work, kind)).count
    ]


def _describe(ongoing: OngoingWork) -> str:
    at_least = "at least " if ongoing.count == MAX_COUNTED_WORK else ""
    others = ", and others" if ongoing.count > len(ongoing.ids) else ""
    return f"{at_least}{ongoing.count:,} ({', '.join(map(str, ongoing.ids))}{others})"
