"""The suppression list, and the emails that it lets through (docs/bounces.md)."""

import math
from dataclasses import dataclass, field
from enum import IntEnum, auto

from stories.model.people import Place
from stories.timetable import DAY

SECURITY = "security"


class Allows(IntEnum):
    """The emails that an entry lets through, from the fewest to the most."""

    NOTHING = auto()
    ONE_SECURITY_A_DAY = auto()
    REQUIRED = auto()


@dataclass
class Entry:
    allows: Allows
    until: float
    next_try: float = 0
    is_tried: bool = False
    """A `security` email was sent since the last bounce."""

    def lets_through(self, now: float, *, required: bool, is_security: bool) -> bool:
        """Whether an email may be attempted."""
        if self.allows is Allows.ONE_SECURITY_A_DAY:
            return is_security and self.next_try <= now
        return required and self.allows is Allows.REQUIRED


@dataclass
class SuppressionList:
    """A place has one entry for each reason."""

    entries: dict[tuple[Place, str], Entry] = field(default_factory=dict)

    def of(self, place: Place, now: float) -> dict[str, Entry]:
        """The entries of a place that have not expired, by their reasons."""
        own = {reason: entry for (other, reason), entry in self.entries.items() if other == place}
        return {reason: entry for reason, entry in own.items() if now < entry.until}

    def stopping(self, place: Place, now: float, *, required: bool) -> list[Entry]:
        """The entries that stop a message, unless they make an exception for it."""
        entries = self.of(place, now).items()
        return [entry for reason, entry in entries if not (required and reason == "unsubscribe")]

    def add(self, place: Place, reason: str, now: float, allows: Allows, until: float = math.inf) -> None:
        """A later cause can make an entry stop more, but never less. No story lasts a bounce's 30 days."""
        if entry := self.of(place, now).get(reason):
            entry.allows = min(entry.allows, allows)
            entry.until = max(entry.until, until)
            entry.is_tried = False
        else:
            self.entries[place, reason] = Entry(allows, until)

    def add_bounce(self, place: Place, now: float) -> None:
        self.add(place, "hard_bounce", now, Allows.ONE_SECURITY_A_DAY)

    def remove(self, place: Place, reason: str) -> None:
        self.entries.pop((place, reason), None)

    def needs_try(self, place: Place, now: float) -> bool:
        return bool(self._with_tries(place, now))

    def use_try(self, place: Place, now: float) -> None:
        for entry in self._with_tries(place, now):
            entry.next_try = now + DAY
            entry.is_tried = True

    def _with_tries(self, place: Place, now: float) -> list[Entry]:
        return [one for one in self.of(place, now).values() if one.allows is Allows.ONE_SECURITY_A_DAY]

    def confirm(self, place: Place) -> None:
        """A new confirmation shows that the email which was tried has arrived."""
        if (entry := self.entries.get((place, "hard_bounce"))) and entry.is_tried:
            self.remove(place, "hard_bounce")
