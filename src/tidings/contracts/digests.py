"""Digests: one notification for the events that a person got in a category."""

from datetime import UTC, datetime, timedelta
from enum import StrEnum
from typing import Annotated, Any, Final
from uuid import UUID

import msgspec
from msgspec import UNSET, Meta

from tidings.contracts.base import Incoming, Slug

MAX_LISTED: Final = 100
"""How many events a digest lists. Its `count` includes the others."""
BRAND: Final = "sender"
"""The variable with which a request replaces the provided sender. An object with an `id` is a brand."""
NEVER_HELD: Final = datetime(1970, 1, 1, microsecond=1, tzinfo=UTC)
"""A `send_at` that only keeps a request out of digests. Gateways of all releases accept it."""
_UNITS: Final = {"s": "seconds", "m": "minutes", "h": "hours", "d": "days"}


class Frequency(StrEnum):
    """How often a user wants the digest of a category. `day` and `week` are at 08:00 on their clock."""

    NOW = "now"
    HOUR = "hour"
    DAY = "day"
    WEEK = "week"


class Digest(Incoming, frozen=True, kw_only=True):
    """Collects the notifications of a category, and sends them as one with the template `template_id`.

    `every` applies to people who have not chosen. With `per_topic`, each topic has its own digest.
    """

    template_id: Slug
    every: Annotated[
        str,
        Meta(
            pattern=r"^([1-9][0-9]{0,5}[smhd]|now|hour|day|week)(?!\n)$",
            description="Time from the first event to the digest, from `10s` to `7d`, such as `10m` or `2h`."
            " Or one of the choices that users have: `now`, `hour`, `day`, `week`",
            examples=["10m"],
        ),
    ]
    per_topic: bool = False

    @property
    def period(self) -> timedelta | Frequency:
        """The meaning of `every`."""
        if self.every[0].isdigit():
            return timedelta(**{_UNITS[self.every[-1]]: int(self.every[:-1])})
        return Frequency(self.every)


class StoredDigest(Digest, frozen=True, kw_only=True, forbid_unknown_fields=False):
    """A category's digest as readers take it."""


class DigestedEvent(msgspec.Struct, frozen=True, kw_only=True):
    """An event in a digest. The worker adds `actor`, the person with the `actor_id`, for the template."""

    id: UUID
    template_id: str
    variables: dict[str, Any]
    topic: str | None
    actor_id: str | None
    at: datetime


class DigestVariables(msgspec.Struct, frozen=True, kw_only=True):
    """The variables of a digest. The counts are exact, and `events` are the newest, in the order of time.

    `category` is that of the events. The worker goes by it, whichever category the digest's template has.
    """

    category: str
    count: int
    actor_count: int
    events: list[DigestedEvent]
    sender: Any = UNSET
