"""Lets work continue while Redis is not responding."""

from collections.abc import Iterator
from contextlib import contextmanager

import structlog

from tidings.kit.redis.servers import UNREACHABLE, redis_reason

log = structlog.get_logger(__name__)


@contextmanager
def unless_redis_fails(event: str, **fields: str) -> Iterator[None]:
    """If a call to Redis fails, end the block, and log the warning `event` with the reason."""
    try:
        yield
    except UNREACHABLE as error:
        log.warning(event, **fields, error=redis_reason(error))
