"""Limits by country and by phone number."""

import asyncio
from collections import Counter
from datetime import timedelta
from itertools import count

import pytest

from support.metrics import sample
from support.outbound_messages import new_message, parcel_of
from support.servers import ValkeyNode
from tidings.contracts.allowances import NewForecast
from tidings.contracts.codes import Channel, Priority, Reason
from tidings.contracts.sms import RenderedSms
from tidings.delivery.outcome import Retry, Suppressed
from tidings.kit.ids import now
from tidings.kit.redis.cache import open_redis
from tidings.kit.redis.hash_slots import with_hash_tag
from tidings.sms.composed_sms import ComposedSms
from tidings.sms.limits import COUNTRIES_IN_FILE, HOUR, WITHOUT_REDIS, SmsGuard, SmsLimits

_numbers = count()
LIMITS = SmsLimits({"GB"}, other_countries_per_day=100, number_per_hour=2)


@pytest.fixture
async def redis(any_valkey_url):
    """A client of the shared Valkey server, without counts for other countries."""
    async with open_redis(any_valkey_url) as redis:
        await redis.delete(with_hash_tag(redis, "sms-limits") + ":other-countries")
        yield redis


def british():
    """A number that no other test uses. Its neighbours are not used either."""
    return f"+4479{next(_numbers):05}123"


def sms(phone, priority=Priority.CRITICAL):
    """A text message to a number, by default a one-time code."""
    return parcel_of(
        new_message(Channel.SMS, priority=priority), ComposedSms(RenderedSms(text="417 302")), phone
    )


async def reason_of(guard, outbound, **options):
    """The reason for a refusal."""
    refusal = await guard.refusal(outbound, **{"at": now(), "counts": True, **options})
    return refusal and refusal.reason


async def test_remedy_names_the_list_in_use(redis):
    """If the providers file lists the countries, the remedy names that list instead of the variable."""
    guard = SmsGuard(redis, SmsLimits({"GB"}, 0, number_per_hour=5, listed_in=COUNTRIES_IN_FILE))
    refusal = await guard.refusal(sms("+2348031234567"), at=now(), counts=True)
    assert "add NG to `countries` in the providers file" in refusal.detail


async def test_number_limit(redis):
    """A number gets as many messages within an hour as allowed. A repeated message does not count twice."""
    guard, phone = SmsGuard(redis, LIMITS), british()
    first, second, third = (sms(phone) for _ in range(3))
    for outbound in (first, first, second, first):
        assert await reason_of(guard, outbound) is None
    assert await reason_of(guard, third) is Reason.NUMBER_LIMIT
    assert await reason_of(guard, sms(british())) is None
    assert await reason_of(guard, third, at=now() + timedelta(hours=1)) is None


async def test_unsent_messages_are_not_counted(redis):
    """While a provider is down, requested codes do not use up the limit of the number."""
    guard, phone = SmsGuard(redis, SmsLimits(set(), other_countries_per_day=1, number_per_hour=1)), british()
    for _ in range(3):
        unsent = sms(phone)
        assert await reason_of(guard, unsent) is None
        await guard.release(unsent)
    assert await reason_of(guard, sms(phone)) is None
    assert await reason_of(guard, sms(phone)) is Reason.COUNTRY_LIMIT


async def test_simultaneous_messages_to_other_countries(redis):
    """All countries that are not listed share one limit, which many workers cannot exceed."""
    guard = SmsGuard(redis, SmsLimits({"GB"}, other_countries_per_day=7, number_per_hour=5))
    numbers = [f"+4915112345{last:03}" for last in range(20)]
    reasons = await asyncio.gather(*(reason_of(guard, sms(number)) for number in numbers))
    assert Counter(reasons) == {None: 7, Reason.COUNTRY_LIMIT: 13}
    assert await reason_of(guard, sms(british())) is None


@pytest.mark.parametrize("reason", [Reason.NUMBER_LIMIT, Reason.COUNTRY_LIMIT])
async def test_limits_keep_a_reserve_for_higher_priorities(redis, reason):
    """Bulk waits at its share, normal is suppressed at its share, and codes never exceed the limit."""
    by_number = reason is Reason.NUMBER_LIMIT
    limits = SmsLimits({"GB"}, 0, 5) if by_number else SmsLimits(set(), 5, 100)
    guard, phone, at = SmsGuard(redis, limits), british(), now()
    refusals = {}
    for priority, places in ((Priority.BULK, 3), (Priority.NORMAL, 1), (Priority.CRITICAL, 1)):
        *sent, refusals[priority] = [
            await guard.refusal(sms(phone, priority), at=at, counts=True) for _ in range(places + 1)
        ]
        assert sent == [None] * places
    assert [type(one) for one in refusals.values()] == [Retry, Suppressed, Suppressed]
    assert {one.reason for one in refusals.values()} == {reason}
    assert "except for 1 reserved for higher priorities" in refusals[Priority.NORMAL].detail
    assert (refusals[Priority.BULK].counted, refusals[Priority.BULK].after) == (False, HOUR)
    later = at + timedelta(hours=1 if by_number else 24, seconds=1)
    assert await reason_of(guard, sms(phone, Priority.BULK), at=later) is None


@pytest.mark.parametrize(
    ("per_day", "canadians", "hours", "expected"),
    [
        (100, 69, 0, None),
        (100, 70, 0, ("waits_for_budget", "(CA: 70). The limit for other countries has room for 69")),
        (100, 70, 25, None),
        (100, 140, 0, ("waits_for_budget", "at most 70 a day, so this one needs 2 more days")),
        (0, 1, 0, ("country_not_allowed", "add CA to TIDINGS_SMS_COUNTRIES")),
    ],
)
async def test_forecast_for_other_countries(redis, per_day, canadians, hours, expected):
    """The forecast counts recipients in unlisted countries, and the messages of the day before the start."""
    guard = SmsGuard(redis, SmsLimits({"GB"}, per_day, 5))
    await redis.zadd(
        with_hash_tag(redis, "sms-limits") + ":other-countries",
        {"sent by an earlier release": now().timestamp()},
    )
    wanted = NewForecast(
        priority=Priority.BULK,
        recipients=500 + canadians,
        countries={"GB": 500, "CA": canadians},
        at=now() + timedelta(hours=hours),
    )
    warnings = await guard.forecast(wanted)
    assert [one.code for one in warnings] == ([expected[0]] if expected else [])
    assert all(expected[1] in one.message for one in warnings)


async def test_dry_run_is_not_counted(redis):
    """A dry run sees the limits, and changes nothing."""
    guard, phone = SmsGuard(redis, LIMITS), british()
    for _ in range(3):
        assert await reason_of(guard, sms(phone), counts=False) is None
    for _ in range(2):
        await reason_of(guard, sms(phone))
    assert await reason_of(guard, sms(phone), counts=False) is Reason.NUMBER_LIMIT


@pytest.mark.parametrize(
    ("phone", "words"),
    [
        ("+2348031234567", "sent to NG. To allow it, add NG to TIDINGS_SMS_COUNTRIES, or raise"),
        ("+881612345678", "sent to satellite phones. To allow it, raise TIDINGS_SMS_OTHER_COUNTRIES_PER_DAY"),
    ],
)
async def test_no_other_countries(redis, phone, words):
    """If only the listed countries are allowed, the error names the setting that allows another one."""
    guard = SmsGuard(redis, SmsLimits({"GB"}, other_countries_per_day=0, number_per_hour=5))
    refusal = await guard.refusal(sms(phone), at=now(), counts=True)
    assert isinstance(refusal, Suppressed)
    assert refusal.reason is Reason.COUNTRY_NOT_ALLOWED
    assert words in refusal.detail


async def test_neighbouring_numbers_are_counted(redis):
    """The metric grows with the eleventh number of a block, but not with one number or broadcasts."""
    guard, start = SmsGuard(redis, SmsLimits({"GB"}, 0, number_per_hour=100)), british()[:-3]

    async def growth(*outbound_messages):
        before = sample("tidings_sms_neighbours_total")
        for outbound in outbound_messages:
            await guard.refusal(outbound, at=now(), counts=True)
        return sample("tidings_sms_neighbours_total") - before

    neighbours = [f"{start}{last:03}" for last in range(12)]
    assert await growth(*(sms(f"{start}500") for _ in range(12))) == 0
    assert await growth(*(sms(number, priority=Priority.BULK) for number in neighbours)) == 0
    assert await growth(*map(sms, neighbours)) == 3


async def test_without_redis():
    """Only the listed countries are served, each process sends a few messages, and others wait."""
    valkey = ValkeyNode()
    valkey.stop()
    async with open_redis(valkey.url) as redis:
        guard, phone = SmsGuard(redis, LIMITS), british()
        first = sms(phone)
        for outbound in (first, first, sms(phone)):
            assert await reason_of(guard, outbound) is None
        assert await reason_of(guard, sms(phone)) is Reason.NUMBER_LIMIT
        assert await reason_of(guard, sms("+4915112345678")) is Reason.SERVICE_UNAVAILABLE
        bulk = [await reason_of(guard, sms(british(), Priority.BULK)) for _ in range(WITHOUT_REDIS)]
        assert Counter(bulk) == {None: 68, Reason.SERVICE_UNAVAILABLE: 32}
        for _ in range(WITHOUT_REDIS - 70):
            assert await reason_of(guard, sms(british())) is None
        waiting = await guard.refusal(sms(british()), at=now(), counts=True)
        assert isinstance(waiting, Retry)
        assert not waiting.counted
