"""Measures how long `critical` notifications, such as login codes, have waited for a provider.

The gateway's table cannot tell: there, a message that waits in a worker looks like any queued one.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from math import inf
from time import time
from typing import Final, NamedTuple
from uuid import UUID

from cachetools import TLRUCache
from prometheus_client import Gauge

from tidings.contracts.codes import Channel, Priority, Reason
from tidings.contracts.messages import DeliveryMessage
from tidings.delivery.outcome import Expired, Failed, Outcome, Retry, Sent
from tidings.delivery.pipeline.provider_outcomes import PROVIDER_REASONS
from tidings.kit.broker.port import Delay, Settlement

RETURN_SECONDS: Final = 10.0
"""The time allowed for a retry to come back. After that, another worker has it."""
LOST_SECONDS: Final = 300.0
"""How long a notification still counts after the outage has ended it, so that short lives raise an alert."""

CRITICAL_WAIT = Gauge(
    "tidings_critical_wait_seconds",
    "For how long a critical notification has waited for a provider that has accepted no other one since",
    ["channel"],
)


class _Wait(NamedTuple):
    """A wait, in seconds since 1970.

    It stops counting when `provider` accepts any message. Without one, it stops when a critical one is sent.
    """

    since: float
    until: float
    provider: str | None


class CriticalWaits:
    """The waits of the critical messages that this worker has, or has delayed."""

    def __init__(self, channel: Channel) -> None:
        self._waits = TLRUCache[UUID, _Wait](inf, ttu=lambda _id, wait, _now: wait.until, timer=time)
        self._accepted_at: dict[str | None, float] = defaultdict(float)
        self._unanswered_since: dict[str | None, float] = defaultdict(float)
        CRITICAL_WAIT.labels(channel).set_function(self._longest_wait)

    @contextmanager
    def watching(self, messages: Iterable[DeliveryMessage]) -> Iterator[None]:
        """Count the critical messages as waiting until `record_outcome`, or the end of the block."""
        begun = {}
        for message in filter(_is_watched, messages):
            earlier = self._waits.get(message.notification_id)
            provider = earlier.provider if earlier else None
            begun[message.notification_id] = _Wait(message.begins_at.timestamp(), inf, provider)
        self._waits.update(begun)
        try:
            yield
        finally:
            for notification_id, wait in begun.items():
                if self._waits.get(notification_id) is wait:
                    del self._waits[notification_id]

    def record_outcome(self, message: DeliveryMessage, outcome: Outcome, settlement: Settlement) -> None:
        """End the wait of a message, unless a provider is the reason why it was not sent."""
        wait = self._waits.pop(message.notification_id, None)
        if isinstance(outcome, Sent):
            for provider in (outcome.taken.provider, None) if wait else (outcome.taken.provider,):
                self._accepted_at[provider] = max(self._accepted_at[provider], outcome.taken.at.timestamp())
            return
        if wait is None:
            return
        if isinstance(outcome, Retry | Failed) and outcome.reason is Reason.OUTCOME_UNKNOWN:
            since = self._unanswered_since[outcome.provider]
            accepted_at = self._accepted_at[outcome.provider]
            if since <= accepted_at:
                # One lost response is no outage, and the message has probably arrived. Two in a row are.
                self._unanswered_since[outcome.provider] = wait.since if wait.since > accepted_at else time()
                return
            wait = wait._replace(since=since, provider=outcome.provider)
        match outcome, settlement:
            case Retry(is_for_recipient=False) as retry, Delay() as delay if retry.reason in PROVIDER_REASONS:
                returns_at = time() + delay.seconds
                until = returns_at + (LOST_SECONDS if returns_at >= _expiry_of(message) else RETURN_SECONDS)
                # A provider may reject the sender of login codes, and accept all other messages.
                provider = None if retry.reason is Reason.CREDENTIAL_REFUSED else retry.provider
                self._waits[message.notification_id] = _Wait(wait.since, until, provider)
            case Expired() | Failed(reason=Reason.OUTCOME_UNKNOWN), _:
                self._waits[message.notification_id] = wait._replace(until=time() + LOST_SECONDS)
            case _:
                pass

    def _longest_wait(self) -> float:
        """If the provider has accepted another message since, it works, and this one is the cause."""
        with self._waits.timer:  # so that no entry expires between its key and its value
            starts = [
                one.since for one in self._waits.values() if one.since > self._accepted_at[one.provider]
            ]
        return max(0.0, time() - min(starts, default=inf))


def _is_watched(message: DeliveryMessage) -> bool:
    """A message that has expired before it arrives has not waited for a provider here."""
    return (
        message.priority is Priority.CRITICAL and not message.skips_routing and _expiry_of(message) > time()
    )


def _expiry_of(message: DeliveryMessage) -> float:
    return message.expires_at.timestamp() if message.expires_at else inf
