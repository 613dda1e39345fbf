"""The wait and the attempts of each device or destination, if a message has several.

The broker has one delay for a message, which ends with the earliest wait. Redis keeps the others, and the
targets that have failed permanently. If Redis loses them, all targets are tried at the next delivery, and
continue with the attempt of the message.
"""

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import replace
from functools import cache
from math import inf
from time import time
from uuid import UUID

import msgspec
from redis.asyncio import Redis
from redis.exceptions import RedisError

from tidings.contracts.ledger import KEPT_SECONDS
from tidings.delivery.outcome import Failed, Outcome, Retry
from tidings.delivery.pipeline.settlement import RetrySchedule

_Waits = dict[str, tuple[float, Retry]]
"""The last retry of each target, with the time at which its wait ends."""


class TargetWaits:
    """Keeps a separate retry time and attempt count for each device or destination of a message, in Redis.

    An instance serves one delivery, which has the number `attempt`.
    """

    def __init__(self, redis: Redis, schedule: RetrySchedule, notification_id: UUID, attempt: int) -> None:
        self._redis = redis
        self._key = f"delivery-waits:{notification_id}"
        self._schedule = schedule
        self._attempt = attempt
        self._delay = cache(schedule.delay)  # targets that fail in the same way share their next delivery
        self._stored: _Waits = {}
        self._new: dict[str, Retry] = {}

    async def load(self) -> dict[str, Retry | Failed]:
        """Load the targets to skip in this delivery: they have failed, or are not due yet."""
        skipped: dict[str, Retry | Failed] = {}
        with suppress(RedisError, OSError):
            found = await self._redis.get(self._key)
            if isinstance(found, bytes):
                self._stored, failed = msgspec.msgpack.decode(found, type=tuple[_Waits, dict[str, Failed]])
                skipped |= failed
        for key, (end, one) in self._stored.items():
            left = end - time()
            # An infinite wait ends if an operator has allowed more attempts since.
            if left > 0 and (end < inf or self._schedule.exhausted(one.attempt)):
                skipped[key] = replace(one, after=left)
        return skipped

    def attempt_of(self, key: str) -> int:
        """The number of a target's next attempt."""
        _, last = self._stored.get(key, (0, None))
        return max(self._attempt, last.attempt + last.counted if last else 0)

    def schedule_retry(self, key: str, retry: Retry) -> Retry:
        """Set the exact delay of one target's retry. After its last attempt, the delay is infinite."""
        attempt = self.attempt_of(key)
        after = retry.after if retry.is_turn else self._delay(attempt, retry.after)
        if retry.counted and self._schedule.exhausted(attempt):
            after = inf
        self._new[key] = replace(retry, after=after, is_turn=True, attempt=attempt)
        return self._new[key]

    async def save(self, outcomes: Mapping[str, Outcome]) -> None:
        """Store in Redis when each device or destination of a message is due again, and which have failed.

        Nothing is stored unless the message is retried. Nor is it for a message with a single destination,
        because the broker's delay already times that retry.
        """
        if (self._stored or len(outcomes) > 1) and any(isinstance(one, Retry) for one in outcomes.values()):
            at = time()
            waits = self._stored | {key: (at + (one.after or 0), one) for key, one in self._new.items()}
            failed = {key: one for key, one in outcomes.items() if isinstance(one, Failed)}
            with suppress(RedisError, OSError):
                await self._redis.set(self._key, msgspec.msgpack.encode((waits, failed)), ex=KEPT_SECONDS)
