"""The ongoing work of an API key, as lines for its page."""

from dataclasses import dataclass
from typing import Final

from tidings.console.layout.words import plural
from tidings.contracts.keys import MAX_COUNTED_WORK, KeyWork, OngoingWork

_KINDS: Final = {
    "broadcasts": ("broadcast", "/broadcasts/"),
    "schedules": ("schedule", "/schedules/"),
    "notifications": ("waiting notification", "/notifications/"),
    "replay_jobs": ("replay", "/dead-letters/replays/"),
    "callback_endpoints": ("callback endpoint", "/callbacks/"),
}


@dataclass(frozen=True, slots=True)
class WorkLine:
    """One kind of work, such as "2 broadcasts", with the page of the newest one."""

    words: str
    count: int
    newest: str


def describe_work(work: KeyWork) -> list[WorkLine]:
    """A line for each kind of work that the key has."""
    lines = []
    for kind, (noun, page) in _KINDS.items():
        ongoing: OngoingWork = getattr(work, kind)
        if ongoing.count:
            at_least = "At least " if ongoing.count == MAX_COUNTED_WORK else ""
            lines.append(
                WorkLine(at_least + plural(ongoing.count, noun), ongoing.count, f"{page}{ongoing.ids[0]}")
            )
    return lines
