"""Limits what one HTTP request can create with lists and followers, and runs large ones one at a time."""

import asyncio
from typing import Final, Self

from tidings.gateway.notifications.store import is_large
from tidings.kit.concurrency.fair_queuing import FairSemaphore
from tidings.kit.errors import ContentTooLarge, Overloaded, Unavailable

MAX_NOTIFICATIONS: Final = 100_000
MAX_BYTES: Final = 128 * 1024 * 1024
WAIT_SECONDS: Final = 10
WAIT_FOR_OTHERS_SECONDS: Final = 15  # the intake gives up after 20 s


class FanOutQuota:
    """Limits the number and total size of the notifications that one HTTP request creates in memory.

    Large requests also run one at a time: each holds the shared `semaphore` until its `with` block ends.
    """

    def __init__(self, semaphore: FairSemaphore) -> None:
        self._semaphore = semaphore
        self._acquiring: asyncio.Task[None] | None = None
        self._has_slot = False
        self._is_closed = False
        self._count = 0
        self._size = 0

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._is_closed = True
        if self._has_slot:
            self._has_slot = False
            self._semaphore.release()

    async def reserve(self, count: int, size: int) -> None:
        """Reserve `count` notifications with `size` bytes in all. A large request waits for earlier ones.

        Raises:
            ContentTooLarge: `event_too_large`.
            Unavailable: `busy`: other large requests take too long. `Overloaded` if they are the caller's.
        """
        count = self._count + count
        size = self._size + size
        if count > MAX_NOTIFICATIONS or size > MAX_BYTES:
            raise ContentTooLarge(
                f"The request would create {count:,} notifications with {size:,} bytes, because each has a "
                f"copy of its values. The limits for a request or batch are {MAX_NOTIFICATIONS:,} "
                f"notifications and {MAX_BYTES:,} bytes (128 MiB). Send it to fewer users at a time",
                code="event_too_large",
            )
        self._count = count
        self._size = size
        if is_large(count, size):
            self._acquiring = self._acquiring or asyncio.create_task(self._acquire_slot())
            await self._acquiring  # the fan-outs of a batch share one wait, and its error

    async def _acquire_slot(self) -> None:
        """Wait, with a timeout, until no other large request is being accepted."""
        is_behind_own = self._semaphore.has_backlog()
        seconds = WAIT_SECONDS if is_behind_own else WAIT_FOR_OTHERS_SECONDS
        try:
            async with asyncio.timeout(seconds):
                await self._semaphore.acquire()
        except TimeoutError as error:
            message = (
                "The gateway accepts one request with more than 1,000 notifications at a time, and this one "
                f"has waited for {seconds:g} s. Send it again"
            )
            if is_behind_own:
                raise Overloaded(message, code="busy", retry_after=5) from error
            raise Unavailable(message, code="busy", retry_after=5) from error
        self._has_slot = True
        if self._is_closed:  # the tasks of a batch can outlive its request
            self.__exit__()
