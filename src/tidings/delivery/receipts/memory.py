"""Remembers the receipts and bounces of the last 7 days, in Redis.

Without Redis, every receipt counts as new. This is harmless, because applying a receipt twice changes
nothing. But soft bounces are not counted, and presumed dead addresses are not cleared.

Seven days are longer than any provider's signature is accepted, so a replayed webhook is recognised.
"""

import asyncio
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager, suppress
from datetime import datetime
from functools import partial
from hashlib import sha256
from math import inf
from time import monotonic
from typing import Any, Final
from uuid import UUID

from redis.asyncio import Redis

from tidings.contracts.messages import AddressReceipt, AnyReceipt, DeliveryMessage, SubscriptionChange
from tidings.kit.ids import new_id, now
from tidings.kit.mail.addresses import UnusableAddress, ascii_address
from tidings.kit.redis.outages import unless_redis_fails

SOFT_BOUNCE_LIMIT: Final = 3
KEPT_SECONDS: Final = 7 * 24 * 3600

_CLEARING_SECONDS: Final = 15
"""How long a bounce waits for a delivery of its address, whose process may have died."""
_POLL_SECONDS: Final = 0.05
_UNMATCHED: Final = "unmatched:"


_unless_redis_fails = partial(unless_redis_fails, "receipt_memory_unavailable")


class ReceiptMemory:
    """Remembers recent receipts in Redis, to skip duplicates and count bounces. Addresses are hashed."""

    def __init__(self, redis: Redis) -> None:
        self._redis = redis

    async def unseen[Report: AnyReceipt](self, receipts: Sequence[Report]) -> list[Report]:
        """The receipts that were not applied in the last 7 days, each event once."""
        events = {_seen_key(receipt): receipt for receipt in receipts}
        marks: Sequence[object] = [None] * len(events)
        with _unless_redis_fails(step="unseen"):
            marks = await self._redis.mget(list(events)) if events else []
        return [receipt for receipt, mark in zip(events.values(), marks, strict=True) if mark is None]

    async def remember(self, receipts: Sequence[AnyReceipt]) -> None:
        """Mark receipts as applied, so that `unseen` skips their duplicates."""
        with _unless_redis_fails(step="remember"):
            async with self._redis.pipeline(transaction=False) as pipe:
                for receipt in receipts:
                    pipe.set(_seen_key(receipt), b"1", ex=KEPT_SECONDS)
                await pipe.execute()

    async def remember_copies(self, message: DeliveryMessage, user_address: str | None) -> None:
        """Store the addresses of an email's copies before it is sent, because they share its Message-ID."""
        if message.email is None or not message.email.copies:
            return
        keys = {_copy_key(message.notification_id, one) for one in message.email.copies.values()}
        keys.discard(_copy_key(message.notification_id, user_address or ""))
        with _unless_redis_fails(step="remember_copies"):
            async with self._redis.pipeline(transaction=False) as pipe:
                for key in keys:
                    pipe.set(key, b"1", ex=KEPT_SECONDS)
                await pipe.execute()

    async def is_about_copy(self, receipt: AddressReceipt) -> bool | None:
        """Whether the recipient only got a copy; None if the notification is unknown, or Redis fails."""
        if receipt.notification_id:
            with _unless_redis_fails(step="is_about_copy"):
                return bool(await self._redis.exists(_copy_key(receipt.notification_id, receipt.recipient)))
        return None

    async def note_soft_bounce(self, address: str, receipt: AnyReceipt) -> bool:
        """Count a soft bounce.

        Returns whether 3 emails to the address have soft-bounced in the last 7 days. Bounces without a
        notification are counted separately, because SES can report one bounce with and without our reference.
        """
        key = _address_key("soft", address)
        expired = now().timestamp() - KEPT_SECONDS
        email_id = str(receipt.notification_id or _UNMATCHED + (receipt.provider_ref or receipt.event_id))
        emails: list[bytes] = []
        with _unless_redis_fails(step="note_soft_bounce"):
            async with self._redis.pipeline(transaction=False) as pipe:
                pipe.zadd(key, {email_id: receipt.at.timestamp()})
                pipe.zremrangebyscore(key, "-inf", expired)
                pipe.zrange(key, 0, 2 * SOFT_BOUNCE_LIMIT)
                pipe.expire(key, KEPT_SECONDS)
                _, _, emails, _ = await pipe.execute()
        unmatched = sum(one.decode().startswith(_UNMATCHED) for one in emails)
        return max(unmatched, len(emails) - unmatched) >= SOFT_BOUNCE_LIMIT

    async def note_dead(self, address: str, at: datetime) -> None:
        """Remember the latest time at which an address was reported dead.

        This waits for deliveries that are clearing the address, because they would remove a new suppression.
        """
        key = _address_key("clearing", address)
        deadline = monotonic() + _CLEARING_SECONDS
        with _unless_redis_fails(step="note_dead"):
            await self._redis.set(_address_key("dead", address), str(at.timestamp()), ex=KEPT_SECONDS)
            while await self._redis.exists(key) and monotonic() < deadline:  # noqa: ASYNC110 - other processes
                await asyncio.sleep(_POLL_SECONDS)

    @asynccontextmanager
    async def clearing_bounces(self, address: str, at: datetime) -> AsyncIterator[bool]:
        """Clear an address's soft bounces before a delivery `at`; yields whether it counts as reachable.

        False if it was reported not to exist after that time, or if Redis fails. Times are compared because a
        bounce may follow a delivery, and their reports may arrive in any order. New bounces of the address
        wait until the block ends.
        """
        key = _address_key("clearing", address)
        token = new_id().hex
        died_at: Any = inf  # without Redis, the address may still be dead
        with _unless_redis_fails(step="note_delivered"):
            async with self._redis.pipeline(transaction=False) as pipe:
                pipe.sadd(key, token)
                pipe.expire(key, _CLEARING_SECONDS)
                pipe.zremrangebyscore(_address_key("soft", address), "-inf", at.timestamp())
                pipe.get(_address_key("dead", address))
                *_, died_at = await pipe.execute()
        try:
            yield died_at is None or float(died_at) < at.timestamp()
        finally:
            if died_at != inf:
                with _unless_redis_fails(step="note_delivered"):
                    await self._redis.srem(key, token)

    async def note_subscription(self, change: SubscriptionChange) -> bool:
        """Record the time of an opt-in or opt-out that a provider reports; returns whether to apply it.

        False if a later change is known, or if this one was already applied.
        """
        key = _address_key(f"subscription:{change.provider}:{change.scope}", change.address)
        at = change.at
        with _unless_redis_fails(step="note_subscription"):
            if await self._redis.exists(_change_key(change)):
                return False
            latest = await self._redis.get(key)
            if latest is not None and float(latest) > at.timestamp():
                return False
            if not change.only_unblocks:  # it must not hide an earlier opt-out that it does not end
                await self._redis.set(key, str(at.timestamp()), ex=KEPT_SECONDS)
        return True

    async def remember_change(self, change: SubscriptionChange) -> None:
        """Remember an opt-in or opt-out that was handled, so that its repetition cannot undo a later one."""
        with _unless_redis_fails(step="remember_change"):
            await self._redis.set(_change_key(change), b"1", ex=KEPT_SECONDS)


def _copy_key(notification_id: UUID, address: str) -> str:
    with suppress(UnusableAddress):
        address = ascii_address(address)  # reports write domains in ASCII
    return _address_key("copy", f"{notification_id}:{address}")


def _change_key(change: SubscriptionChange) -> str:
    kind = "opt-in" if change.wanted else "opt-out"
    return _address_key(f"{kind}:{change.provider}", f"{change.address}:{change.scope}:{change.event_id}")


def _seen_key(receipt: AnyReceipt) -> str:
    if "@" in receipt.event_id:  # the ids of Postmark's events contain the address
        return _address_key(f"seen:{receipt.provider}", receipt.event_id)
    return f"receipt:{receipt.provider}:{receipt.event_id}"


def _address_key(what: str, address: str) -> str:
    return f"receipt-{what}:{sha256(address.casefold().encode()).hexdigest()[:32]}"
