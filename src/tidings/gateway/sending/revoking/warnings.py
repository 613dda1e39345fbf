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
_REPEAT: Final = "Repeat this request"
_NOT_CANCELLED: Final = (
    f"One request cancels up to {MAX_COUNTED_WORK:,}. A notification cannot be cancelled while a worker is "
    f"sending it, or while Redis is not responding. {_REPEAT}"
)

NOT_COUNTED: Final = RequestWarning(
    code="work_continues",
    field="$",
    message="The key is revoked, but its work could not be counted, and may continue. Repeat this request",
)


def warn_of_work(work: KeyWork, *, was_stopped: bool) -> list[RequestWarning]:
    """One warning for each kind of work that continues."""
    return [
        RequestWarning(
            code="work_continues",
            field="$",
            message=f"{noun} of this key continue: {_describe_ongoing_work(ongoing)}. "
            + _choose_remedy(kind, was_stopped=was_stopped),
        )
        for kind, noun in _NOUNS.items()
        if (ongoing := getattr(work, kind)).count
    ]


def _choose_remedy(kind: str, *, was_stopped: bool) -> str:
    if not was_stopped:
        return _CHOOSE
    return _NOT_CANCELLED if kind == "notifications" else _REPEAT


def _describe_ongoing_work(ongoing: OngoingWork) -> str:
    at_least = "at least " if ongoing.count == MAX_COUNTED_WORK else ""
    others = ", and others" if ongoing.count > len(ongoing.ids) else ""
    return f"{at_least}{ongoing.count:,} ({', '.join(map(str, ongoing.ids))}{others})"
