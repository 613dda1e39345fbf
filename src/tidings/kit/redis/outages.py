"""Lets work continue while Redis is not responding."""

from collections.abc import Iterator
from contextlib import contextmanager

from tidings.kit.redis.servers import UNREACHABLE, redis_reason
from tidings.kit.telemetry.outages import log_outage


@contextmanager
def unless_redis_fails(event: str, **fields: str) -> Iterator[None]:
    """If a call to Redis fails, end the block, and log the warning `event` with the reason."""
    try:
        yield
    except UNREACHABLE as error:
        log_redis_failure(event, error, **fields)


def log_redis_failure(event: str, error: Exception, **fields: object) -> None:
    """Log the warning `event` with the reason, once in half a minute for the same `fields`."""
    log_outage(event, **fields, error=redis_reason(error))
