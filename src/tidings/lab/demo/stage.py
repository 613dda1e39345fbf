"""Shared by all scenes: the API, the simulator, the users, and functions that wait for results."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Any, Final
from uuid import UUID

from tidings.cli.errors import CannotContinue
from tidings.cli.ready_file import Ready
from tidings.client.sdk import Tidings
from tidings.contracts.batches import MAX_ITEMS, BatchDefaults, NewBatch
from tidings.contracts.codes import Status
from tidings.contracts.notifications import Notification
from tidings.contracts.users import User
from tidings.kit.formats.chunks import in_chunks
from tidings.kit.ids import now
from tidings.lab.demo.narrator import Narrator, progress
from tidings.lab.demo.outside import Email, OutsideWorld
from tidings.lab.demo.people import DemoPeople

TIMEOUT: Final = 600.0
"""Maximum seconds that a scene waits for a result."""
FIRST_PAUSE, LONGEST_PAUSE = 0.02, 0.5
UNSETTLED: Final = [status for status in Status if not status.settled]


@dataclass(frozen=True, slots=True)
class StoryStage:
    """The shared objects of all scenes. `customers` are all users except Mia."""

    ready: Ready
    tidings: Tidings
    outside: OutsideWorld
    narrator: Narrator
    cast: DemoPeople
    mia: User
    customers: Sequence[User]

    def console(self, path: str) -> str:
        return f"{self.ready.console.url}{path}"

    def inbox(self, notification_id: UUID | None = None) -> str:
        """The address of the inbox with the email of a notification open."""
        return f"{self.ready.simulator.url}/{f'notifications/{notification_id}' if notification_id else ''}"

    async def hand_in(self, items: Sequence[Mapping[str, Any]], defaults: BatchDefaults) -> list[UUID]:
        """Send many notifications, a thousand in each request; returns their ids.

        Raises:
            CannotContinue: one was rejected.
        """
        found: list[UUID] = []
        for chunk in in_chunks(items, MAX_ITEMS):
            batch = NewBatch(notifications=list(chunk), defaults=defaults)
            for item in (await self.tidings.notifications.send_batch(batch)).items:
                if item.id is None:
                    problem = item.problem
                    why = f"{problem.detail} ({problem.code})" if problem else "no reason given"
                    raise CannotContinue(f"The gateway rejected a notification of the demo: {why}")
                found.append(item.id)
        return found

    async def waiting(self, template_id: str, since: datetime) -> list[Notification]:
        """Unfinished notifications of a template, the newest 200 at most."""
        wanted = self.tidings.notifications.find(template_id=template_id, status=UNSETTLED, since=since)
        return (await wanted.page(limit=200)).notifications

    async def settled(self, template_id: str) -> int:
        """The number of a template's notifications that have finished in the last hours."""
        since = (now() - timedelta(hours=2)).replace(minute=0, second=0, microsecond=0)
        counts = (await self.tidings.statistics.read(since=since, template_id=template_id)).counts
        return sum(number for status, number in counts.items() if Status(status).settled)

    async def all_settled(
        self, template_id: str, since: datetime, total: int, *, before: int, words: str
    ) -> None:
        """Wait, with a progress bar, until all notifications of a template are finished.

        `before`: the first count.
        """

        async def nothing_waits() -> bool:
            update(await self.settled(template_id) - before)
            return not await self.waiting(template_id, since)

        with progress(words, total) as update:
            await until(nothing_waits, f"{total} notifications of {template_id} to be settled")

    async def arrived(self, notification_id: UUID, to: User) -> Email:
        """Wait for the email of a notification in the inbox, and return it."""
        return await until(
            lambda: self.outside.email_of(notification_id, str(to.email)), f"the email of {notification_id}"
        )


async def until[T](look: Callable[[], Awaitable[T | None]], what: str) -> T:
    """Call `look` until it returns something, and return that.

    Raises:
        CannotContinue: it returned nothing for ten minutes.
    """
    pause = FIRST_PAUSE
    try:
        async with asyncio.timeout(TIMEOUT):
            while not (found := await look()):
                await asyncio.sleep(pause)
                pause = min(pause * 1.5, LONGEST_PAUSE)
            return found
    except TimeoutError as error:
        raise CannotContinue(
            f"The story waited for {what} for {TIMEOUT / 60:.0f} minutes. `tidings doctor` may know why."
        ) from error
