"""The range of ids in a week. UUIDv7 ids begin with their time."""

from collections.abc import Iterator
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from uuid import UUID

from tidings.kit.ids import first_id_at

WEEK = timedelta(days=7)


@dataclass(frozen=True, slots=True)
class Week:
    """Seven days from a Monday, 00:00 UTC."""

    monday: datetime

    @classmethod
    def of(cls, moment: datetime) -> "Week":
        """The week that contains a time."""
        day = moment.astimezone(UTC).replace(hour=0, minute=0, second=0, microsecond=0)
        return cls(day - timedelta(days=day.weekday()))

    @property
    def first(self) -> UUID:
        """The least id of the week."""
        return first_id_at(self.monday)

    @property
    def end(self) -> UUID:
        """The least id of the next week."""
        return first_id_at(self.monday + WEEK)

    @property
    def suffix(self) -> str:
        """The end of a partition's name, such as `20270104`."""
        return f"{self.monday:%Y%m%d}"

    def following(self, count: int) -> Iterator["Week"]:
        """This week and that many weeks after it."""
        return (Week(self.monday + number * WEEK) for number in range(count + 1))
