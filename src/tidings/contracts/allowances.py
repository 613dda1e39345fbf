"""Allowances that priorities share, such as a provider's daily budget, and the part that each may fill.

Priorities share one count, because separate counts would waste the part that a priority does not use.
"""

from collections.abc import Collection
from datetime import datetime
from math import ceil
from typing import Final

from tidings.contracts.base import Outgoing
from tidings.contracts.codes import Priority
from tidings.contracts.warnings import RequestWarning

RANKED: Final = (Priority.CRITICAL, Priority.NORMAL, Priority.BULK)
RESERVED_PERCENT: Final = {Priority.CRITICAL: 10, Priority.NORMAL: 20}
"""The part of an allowance that lower priorities cannot use."""


def share_of(allowance: int, priority: Priority, among: Collection[Priority] = RANKED) -> int:
    """The count at which a priority has used up an allowance. The count includes all priorities.

    Reserves are rounded up, and only kept for the priorities `among` which the allowance is shared. The first
    place is never reserved, so a tiny allowance shuts out no priority.
    """
    higher = RANKED[: RANKED.index(priority)]
    reserved = sum(ceil(allowance * RESERVED_PERCENT[one] / 100) for one in higher if one in among)
    return max(min(allowance, 1), allowance - reserved)


def reserve_note(allowance: int, share: int) -> str:
    """The end of a sentence about a used-up allowance, if a part of it is still reserved."""
    return f", except for {allowance - share:,} reserved for higher priorities" if share < allowance else ""


class NewForecast(Outgoing, frozen=True, kw_only=True):
    """Asks a channel's service whether so many notifications fit into its allowances `at` that time.

    `countries` counts the recipients by the country of their number. Satellite phones have an empty one.
    """

    priority: Priority
    recipients: int
    countries: dict[str, int] = {}
    at: datetime


class Forecast(Outgoing, frozen=True, kw_only=True):
    """A warning for each allowance that is too small."""

    warnings: list[RequestWarning] = []
