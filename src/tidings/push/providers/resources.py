"""The resources that every push provider gets."""

from collections.abc import Callable
from dataclasses import dataclass
from uuid import UUID

import aiohttp

from tidings.kit.security.outbound import Outbound

ReportUrl = Callable[[UUID, UUID], str]
"""The URL where a browser reports that a notification was displayed or clicked on a device."""


@dataclass(frozen=True, slots=True)
class PushResources:
    """`outbound` is for addresses from users: it reaches the public Internet, but none of our own servers.

    Without `report_url`, browsers do not report anything.
    """

    session: aiohttp.ClientSession
    outbound: Outbound
    report_url: ReportUrl | None = None
