"""Logs an outage that every request or message meets, without a line for each of them."""

import structlog

from tidings.kit.telemetry.logs import log_ids, set_log_ids
from tidings.kit.telemetry.outage_logger import OUTAGES

log = structlog.get_logger(__name__)


def log_outage(event: str, *, error: str, **fields: object) -> None:
    """Log the warning `event` without the ids of the current work, so that the log leaves out its repeats.

    The same line then appears once in half a minute. So `fields` must not name a request or a message.
    """
    OUTAGES.count += 1
    ids = log_ids()
    set_log_ids({})
    log.warning(event, **fields, error=error)
    set_log_ids(ids)
