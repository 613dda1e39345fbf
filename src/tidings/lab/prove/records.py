"""Reads the final states from the API, one of the three records that are compared."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from contextlib import suppress
from functools import partial
from time import monotonic
from uuid import UUID

from tidings.cli.errors import CannotContinue
from tidings.client.http import RemoteUnavailable
from tidings.client.sdk import Tidings
from tidings.contracts.codes import Status
from tidings.contracts.notifications import Notification

POLL_SECONDS = 1.0
STALL_SECONDS = 60.0
"""If nothing finishes for this long, the rest never will, because no retry in a run waits that long."""
STALL_SECONDS_ELSEWHERE = 240.0
"""The same for an existing RabbitMQ. After a crash, it may move waiting messages only 3 minutes later."""
AT_ONCE = 16


_OPEN = [status for status in Status if not status.settled]


async def count_settled(tidings: Tidings, report: Callable[[int], None]) -> None:
    """Report repeatedly how many notifications have finished, while the gateway responds."""
    while True:
        with suppress(RemoteUnavailable):  # the gateway is also killed
            counts = (await tidings.statistics.read()).counts
            report(sum(count for status, count in counts.items() if status not in _OPEN))
        await asyncio.sleep(POLL_SECONDS)


async def until_settled(tidings: Tidings, settled: Callable[[], int], *, stall: float) -> None:
    """Wait until all notifications are finished, or until none has finished for `stall` seconds."""
    before = -1
    since = monotonic()
    while True:
        if settled() != before:
            before = settled()
            since = monotonic()
        elif monotonic() - since > stall:
            return
        with suppress(RemoteUnavailable):
            if not (await tidings.notifications.find(status=_OPEN).page(limit=1)).notifications:
                return
        await asyncio.sleep(POLL_SECONDS)


async def find_unfinished(tidings: Tidings) -> set[UUID]:
    return {notification.id async for notification in tidings.notifications.find(status=_OPEN)}


async def read_all(tidings: Tidings) -> dict[UUID, Notification]:
    """Read all notifications with their timelines.

    Raises:
        CannotContinue: the API stays unavailable.
    """
    found: dict[UUID, Notification] = {}

    async def list_ids() -> list[UUID]:
        return [notification.id async for notification in tidings.notifications.find()]

    async def read(notification_id: UUID) -> None:
        found[notification_id] = await _retry_read(partial(tidings.notifications.read, notification_id))

    await for_each(await _retry_read(list_ids), read)
    return found


async def _retry_read[Item](read: Callable[[], Awaitable[Item]]) -> Item:
    """Retry for longer than the client does, so that a busy moment does not cost the result of a run."""
    deadline = monotonic() + STALL_SECONDS
    while True:
        try:
            return await read()
        except RemoteUnavailable as error:
            if monotonic() > deadline:
                raise CannotContinue(f"Cannot read the results: {error}") from error
        await asyncio.sleep(POLL_SECONDS)


async def for_each[Item](items: Iterable[Item], call: Callable[[Item], Awaitable[None]]) -> None:
    """Call the API for each item, with `AT_ONCE` calls at the same time."""
    left = iter(items)

    async def work() -> None:
        for item in left:
            await call(item)

    async with asyncio.TaskGroup() as callers:
        for _ in range(AT_ONCE):
            callers.create_task(work())
