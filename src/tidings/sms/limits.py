"""Limits by country and by phone number, which protect the account against fraud.

Fraudsters request one-time passwords for numbers that earn them money. Most of these numbers are in countries
without customers, and differ only in their last digits.

Priorities share each limit. At its share, a `bulk` message waits. Others are suppressed, because messages of
fraudsters would otherwise only be delayed.
"""

from collections import deque
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass
from datetime import datetime
from hashlib import sha256
from typing import Final, cast
from uuid import UUID

from prometheus_client import Counter
from redis.asyncio import Redis

from tidings.contracts.allowances import NewForecast, reserve_note, share_of
from tidings.contracts.codes import Priority, Reason
from tidings.contracts.warnings import RequestWarning
from tidings.delivery.health.allowances import AUDIENCE, describe_wait
from tidings.delivery.outcome import Retry, Suppressed
from tidings.kit.formats.phone_numbers import country_of
from tidings.kit.redis.hash_slots import with_hash_tag
from tidings.kit.redis.outages import log_redis_failure, unless_redis_fails
from tidings.kit.redis.servers import UNREACHABLE
from tidings.sms.composed_sms import OutboundSms

HOUR: Final = 3600
DAY: Final = 24 * HOUR
WITHOUT_REDIS: Final = 100
"""The number of text messages that a process sends within an hour while Redis is down."""
WITHOUT_REDIS_SECONDS: Final = 30.0
"""The time after which all other messages are tried again."""
SHORTEST_WAIT: Final = 300.0
LONGEST_WAIT: Final = float(HOUR)
"""Waiting messages check again after this time, because an operator may have raised the limit."""
BLOCK_DIGITS: Final = 3
"""Numbers are neighbours if they differ only in this many of their last digits."""
MAX_NAMED: Final = 5
MANY_NEIGHBOURS: Final = 10

NEIGHBOURS = Counter(
    "tidings_sms_neighbours_total",
    f"Text messages that were requested for a number with at least {MANY_NEIGHBOURS} neighbours within ten "
    "minutes; priority bulk does not count",
)

# Three sorted sets by time: the messages to this number, those to all countries that are not listed, and the
# numbers in this block. One script decides and writes, so two workers cannot both use the last slot.
# Messages are kept for a day, so repeating a call with the same id changes nothing. The response is the
# limit that is reached, the neighbours, and the seconds until the limit has a slot again.
_ADMIT = """
local at, id, counts = tonumber(ARGV[1]), ARGV[2], ARGV[3] == '1'
local number_most, others_most, digits = tonumber(ARGV[4]), tonumber(ARGV[5]), ARGV[6]
local hour, day, nearby = 3600, 86400, 600
if redis.call('ZSCORE', KEYS[1], id) then return {'', 0, 0} end
local function recent(key, seconds) return redis.call('ZCOUNT', key, '(' .. (at - seconds), '+inf') end
local function keep(key, member, seconds)
  redis.call('ZREMRANGEBYSCORE', key, '-inf', at - seconds)
  redis.call('ZADD', key, at, member)
  redis.call('EXPIRE', key, seconds)
end
local function until_free(key, most, seconds)
  local score = redis.call('ZREVRANGE', key, most - 1, most - 1, 'WITHSCORES')[2]
  return math.ceil(tonumber(score) + seconds - at)
end
local neighbours = 0
if counts and digits ~= '' then
  keep(KEYS[3], digits, nearby)
  neighbours = redis.call('ZCARD', KEYS[3]) - 1
end
if others_most >= 0 and recent(KEYS[2], day) >= others_most then
  return {'country', neighbours, until_free(KEYS[2], others_most, day)}
end
if recent(KEYS[1], hour) >= number_most then
  return {'number', neighbours, until_free(KEYS[1], number_most, hour)}
end
if counts then
  keep(KEYS[1], id, day)
  if others_most >= 0 then keep(KEYS[2], id, day) end
end
return {'', neighbours, 0}
"""

COUNTRIES_VARIABLE: Final = "TIDINGS_SMS_COUNTRIES"
COUNTRIES_IN_FILE: Final = "`countries` in the providers file"


@dataclass(frozen=True, slots=True)
class SmsLimits:
    """The limits in the settings. The `countries` have no daily limit, and `listed_in` names their place."""

    countries: Collection[str]
    other_countries_per_day: int
    number_per_hour: int
    listed_in: str = COUNTRIES_VARIABLE


@dataclass(eq=False, repr=False)
class SmsGuard:
    """Decides whether another text message may be sent to a number.

    Without Redis, only the listed countries are served, and each process sends only a few messages.
    `turned_away` is called for each message that is suppressed because of its country.
    """

    redis: Redis
    limits: SmsLimits
    turned_away: Callable[[str | None, Priority], None] = lambda *_: None

    def __post_init__(self) -> None:
        self._script = self.redis.register_script(_ADMIT)
        self._prefix = with_hash_tag(self.redis, "sms-limits")  # one slot, because all numbers share a limit
        self._other_countries = f"{self._prefix}:other-countries"
        self._sent: deque[tuple[float, UUID, str]] = deque()

    async def refusal(
        self, outbound: OutboundSms, *, at: datetime, counts: bool
    ) -> Suppressed | Retry | None:
        """The reason why the message must not be sent; None if it may be sent.

        A permitted message is counted once, unless this is a dry run.
        """
        country = country_of(outbound.target)
        refusal = await self._check_limits(outbound, country, at=at, counts=counts)
        if counts and isinstance(refusal, Suppressed) and refusal.reason is not Reason.NUMBER_LIMIT:
            self.turned_away(country, outbound.message.priority)
        return refusal

    async def _check_limits(
        self, outbound: OutboundSms, country: str | None, *, at: datetime, counts: bool
    ) -> Suppressed | Retry | None:
        phone = outbound.target
        limits = self.limits
        is_listed = country in limits.countries
        if not is_listed and not limits.other_countries_per_day:
            remedy = self._describe_remedy(country)
            detail = f"Text messages are not sent to {country or 'satellite phones'}. {remedy}"
            return Suppressed(Reason.COUNTRY_NOT_ALLOWED, detail)
        message = outbound.message
        priority = message.priority
        watched = priority is not Priority.BULK
        try:
            answer = await self._script(
                keys=[*self._counts_of(phone), f"{self._prefix}:block:{_hash_phone(phone[:-BLOCK_DIGITS])}"],
                args=[
                    at.timestamp(),
                    str(message.notification_id),
                    int(counts),
                    share_of(limits.number_per_hour, priority),
                    -1 if is_listed else share_of(limits.other_countries_per_day, priority),
                    phone[-BLOCK_DIGITS:] if watched else "",
                ],
            )
        except UNREACHABLE as error:
            log_redis_failure("sms_limits_unchecked", error)
            return self._without_redis(outbound, at.timestamp(), is_listed=is_listed, counts=counts)
        reached, neighbours, seconds = cast("tuple[bytes, int, int]", answer)
        if neighbours >= MANY_NEIGHBOURS:
            NEIGHBOURS.inc()
        if reached != b"country":
            return self._number_limit(priority, seconds) if reached == b"number" else None
        maximum = limits.other_countries_per_day
        detail = (
            f"The countries that {limits.listed_in} does not list have together used up their "
            f"{maximum} text messages within a day{reserve_note(maximum, share_of(maximum, priority))}. "
            f"{self._describe_remedy(country)}"
        )
        return _at_limit(Reason.COUNTRY_LIMIT, detail, priority, seconds)

    async def forecast(self, wanted: NewForecast) -> Sequence[RequestWarning]:
        """A warning if the limit for other countries is too small for these recipients."""
        others = {one: count for one, count in wanted.countries.items() if one not in self.limits.countries}
        recipients = sum(others.values())
        share = share_of(self.limits.other_countries_per_day, wanted.priority)
        try:
            used = await self.redis.zcount(self._other_countries, f"({wanted.at.timestamp() - DAY}", "+inf")
        except UNREACHABLE:
            used = 0
        left = max(0, share - used)
        if recipients <= left:
            return []
        ranked = sorted(others, key=lambda one: (-others[one], one))
        named = ", ".join(f"{one or 'satellite phones'}: {others[one]:,}" for one in ranked[:MAX_NAMED])
        listed_in = self.limits.listed_in
        detail = f"{listed_in} does not list the country of {recipients:,} of the recipients ({named})."
        if share:
            detail += f" The limit for other countries has room for {left:,}. "
            detail += describe_wait(recipients - left, share)
        else:
            detail += " They get nothing, because TIDINGS_SMS_OTHER_COUNTRIES_PER_DAY is 0."
        return [
            RequestWarning(
                code="waits_for_budget" if share else "country_not_allowed",
                field=AUDIENCE,
                message=f"{detail} {self._describe_remedy(ranked[0])}",
            )
        ]

    async def release(self, outbound: OutboundSms) -> None:
        """Forget a message that was permitted, but not sent. Its next attempt is checked again."""
        notification_id = outbound.message.notification_id
        self._sent = deque(one for one in self._sent if one[1] != notification_id)
        with unless_redis_fails("sms_limits_unchecked"):
            async with self.redis.pipeline(transaction=False) as pipe:
                for key in self._counts_of(outbound.target):
                    pipe.zrem(key, str(notification_id))
                await pipe.execute()

    def _counts_of(self, phone: str) -> tuple[str, str]:
        """The keys of the messages to this number, and of those to all countries that are not listed."""
        return f"{self._prefix}:number:{_hash_phone(phone)}", self._other_countries

    def _without_redis(
        self, outbound: OutboundSms, at: float, *, is_listed: bool, counts: bool
    ) -> Suppressed | Retry | None:
        sent = self._sent
        notification_id = outbound.message.notification_id
        while sent and sent[0][0] <= at - HOUR:
            sent.popleft()
        if any(one == notification_id for _, one, _ in sent):
            return None
        priority = outbound.message.priority
        if not is_listed or len(sent) >= share_of(WITHOUT_REDIS, priority):
            detail = (
                "Redis is not responding, so the limits on text messages cannot be checked. Until it is "
                f"back, each process sends at most {WITHOUT_REDIS} an hour, and only to the countries that "
                f"{self.limits.listed_in} lists"
            )
            return Retry(Reason.SERVICE_UNAVAILABLE, detail, after=WITHOUT_REDIS_SECONDS, counted=False)
        to_number = sum(phone == outbound.target for _, _, phone in sent)
        if to_number >= share_of(self.limits.number_per_hour, priority):
            return self._number_limit(priority, SHORTEST_WAIT)
        if counts:
            sent.append((at, notification_id, outbound.target))
        return None

    def _describe_remedy(self, country: str | None) -> str:
        listing = f"add {country} to {self.limits.listed_in}, or " if country else ""
        return f"To allow it, {listing}raise TIDINGS_SMS_OTHER_COUNTRIES_PER_DAY"

    def _number_limit(self, priority: Priority, seconds: float) -> Suppressed | Retry:
        maximum = self.limits.number_per_hour
        detail = (
            f"The number has used up its {maximum} text messages within an hour"
            f"{reserve_note(maximum, share_of(maximum, priority))}. "
            "TIDINGS_SMS_NUMBER_PER_HOUR changes the limit"
        )
        return _at_limit(Reason.NUMBER_LIMIT, detail, priority, seconds)


def _at_limit(reason: Reason, detail: str, priority: Priority, seconds: float) -> Suppressed | Retry:
    """The outcome at a limit that has a slot again after these `seconds`."""
    if priority is not Priority.BULK:
        return Suppressed(reason, detail)
    return Retry(reason, detail, after=min(max(seconds, SHORTEST_WAIT), LONGEST_WAIT), counted=False)


def _hash_phone(phone: str) -> str:
    return sha256(phone.encode()).hexdigest()[:32]
