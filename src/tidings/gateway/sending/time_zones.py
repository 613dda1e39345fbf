"""The time zone in which a recipient's local times count."""

from zoneinfo import ZoneInfo

import structlog

from tidings.contracts.users import Contact
from tidings.kit.formats.wall_clock import zone_named

DEFAULT_ZONE = ZoneInfo.no_cache("UTC")
"""UTC where no time zone is known. It is not the cached object, so that it differs from a chosen UTC."""

log = structlog.get_logger(__name__)


def is_assumed(zone: ZoneInfo) -> bool:
    """Whether a time zone is UTC only because neither the user nor the installation has one."""
    return zone is DEFAULT_ZONE


def zone_in(contact: Contact) -> ZoneInfo:
    """The time zone of a contact; UTC if it is not known."""
    try:
        return zone_named(contact.time_zone) if contact.time_zone else DEFAULT_ZONE
    except ValueError:
        log.warning("unknown_time_zone", time_zone=contact.time_zone)
        return DEFAULT_ZONE
