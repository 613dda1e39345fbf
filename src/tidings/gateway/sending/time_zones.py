"""The time zone in which a recipient's local times count."""

from zoneinfo import ZoneInfo

import structlog

from tidings.contracts.users import Contact
from tidings.kit.formats.wall_clock import zone_named

DEFAULT_ZONE = ZoneInfo("UTC")

log = structlog.get_logger(__name__)


def zone_in(contact: Contact) -> ZoneInfo:
    """The time zone of a contact; UTC if it is not known."""
    try:
        return zone_named(contact.time_zone) if contact.time_zone else DEFAULT_ZONE
    except ValueError:
        log.warning("unknown_time_zone", time_zone=contact.time_zone)
        return DEFAULT_ZONE
