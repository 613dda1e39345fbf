"""The counters in Redis."""

import asyncio
from collections.abc import AsyncIterator
from itertools import count

import pytest
from redis.asyncio import Redis

from support.polling import eventually
from support.servers import PATIENCE
from tidings.gateway.access.limits.counters import Charge, LimitVerdict, RateLimitCounters
from tidings.gateway.access.limits.rules import Limit
from tidings.kit.redis.cache import open_redis
from tidings.kit.redis.hash_slots import primaries

TEN = Limit("notifications", 10, 3_600, "things")
TWO = Limit("requests", 2, 3_600, "things")
TODAY = Limit("day", 3, 86_400, "things", rolling=False)
SHORT = Limit("requests", 4, 1, "things")

_keys = (f"key{number}" for number in count())


@pytest.fixture
async def redis(any_valkey_url: str) -> AsyncIterator[Redis]:
    async with open_redis(any_valkey_url) as redis:
        yield redis


@pytest.fixture
def counters(redis: Redis) -> RateLimitCounters:
    return RateLimitCounters(redis, timeout=PATIENCE)


async def verdict(counters: RateLimitCounters, *charges: Charge) -> LimitVerdict:
    found = await counters.count(charges)
    assert found is not None
    return found


async def left(counters: RateLimitCounters, limit: Limit, key: str) -> int:
    return (await verdict(counters, Charge(limit, key, 0))).statuses[0].left


@pytest.mark.parametrize("limit", [TEN, TWO, TODAY])
async def test_quota_is_exact(redis: Redis, limit: Limit) -> None:
    """Of many concurrent charges in two processes, exactly the quota is permitted."""
    key, several = next(_keys), [RateLimitCounters(redis, timeout=PATIENCE) for _ in range(2)]
    verdicts = await asyncio.gather(
        *(verdict(several[number % 2], Charge(limit, key, 1)) for number in range(300))
    )
    assert sum(one.refused is None for one in verdicts) == limit.quota
    assert await left(several[0], limit, key) == 0


async def test_charges_count_together_or_not_at_all(counters: RateLimitCounters) -> None:
    """If one limit rejects a charge, none counts it, except for charges marked as `alone` before it."""
    key = next(_keys)
    charges = [Charge(SHORT, key, 0), Charge(TEN, key, 3), Charge(TWO, key, 1)]
    for refused in (None, None, TWO, TWO):
        found = await verdict(counters, *charges)
        assert (found.refused.limit if found.refused else None) == refused
    assert await left(counters, TEN, key) == 4
    await verdict(counters, Charge(TEN, key, 1, alone=True), Charge(TWO, key, 1))
    assert await left(counters, TEN, key) == 3


async def test_charge_is_not_split(counters: RateLimitCounters) -> None:
    """A charge for several is not permitted in part, and smaller ones still are."""
    key = next(_keys)
    assert (await verdict(counters, Charge(TEN, key, 8))).refused is None
    assert (await verdict(counters, Charge(TEN, key, 3))).refused is not None
    assert (await verdict(counters, Charge(TEN, key, 2))).refused is None
    assert (await verdict(counters, Charge(TEN, next(_keys), 11))).refused is not None


async def test_refunds(counters: RateLimitCounters) -> None:
    """Refunds are counted in the background, and never lower a counter below zero."""
    key = next(_keys)
    await verdict(counters, Charge(TEN, key, 10))
    counters.count_later([Charge(TEN, key, -4)])
    await counters.finish()
    assert await left(counters, TEN, key) == 4
    await verdict(counters, Charge(TEN, key, -100))
    assert await left(counters, TEN, key) == 10


async def test_retry_after_is_long_enough(counters: RateLimitCounters) -> None:
    """A rejected charge fits after the returned time, which is at most two windows."""
    key = next(_keys)
    await verdict(counters, Charge(SHORT, key, 4))
    refused = (await verdict(counters, Charge(SHORT, key, 3))).refused
    if refused is not None:  # unless the window ended between the two
        assert 1 <= refused.seconds <= 2 * SHORT.window
        await asyncio.sleep(refused.seconds)  # the exact time that was returned
        assert (await verdict(counters, Charge(SHORT, key, 3))).refused is None


async def test_old_counters_expire(counters: RateLimitCounters, redis: Redis) -> None:
    """Counters that are no longer used disappear from Redis."""
    key = next(_keys)
    await verdict(counters, Charge(SHORT, key, 1))

    async def gone() -> bool:
        return not any([await node.keys(f"*:*{key}") for node in await primaries(redis)])

    await eventually(gone)
