"""Sends many notifications and counts their outcomes, to prove that none is lost."""

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from functools import partial
from time import monotonic
from typing import Any

from support.polling import eventually
from support.stack import Stack
from tidings.contracts.codes import Status

CALLERS = 25
PAGE = 100

Arrivals = Counter[tuple[str, str]]
"""The number of arrivals for each notification and each address or device."""


@dataclass(frozen=True)
class Counts:
    """The number of accepted notifications, their final states, and those that arrived more than once.

    `settled_twice` notifications have two final states in their timelines.
    """

    accepted: int
    settled: Counter[str]
    settled_twice: int
    missing: int
    duplicates: int

    def __str__(self) -> str:
        states = ", ".join(f"{count} {state}" for state, count in sorted(self.settled.items()))
        return (
            f"{self.accepted} accepted: {states}; {self.settled_twice} settled twice, "
            f"{self.missing} missing, {self.duplicates} duplicates"
        )


async def accept_many(world: Stack, count: int, *, channel: str = "email", **fields: object) -> list[str]:
    """Send `count` requests as fast as possible."""
    slots = asyncio.Semaphore(CALLERS)

    async def one() -> str:
        async with slots:
            return await world.accept(channel, **fields)

    return await asyncio.gather(*(one() for _ in range(count)))


async def accept_steadily(
    world: Stack, *, per_second: int = 8, seconds: int = 6, channel: str = "email", **fields: object
) -> list[str]:
    """Send `per_second` requests a second: by default for longer than all retries of a message take."""
    ids: list[str] = []
    started = monotonic()
    for second in range(seconds):
        ids += await accept_many(world, per_second, channel=channel, **fields)
        await asyncio.sleep(max(0.0, started + second + 1 - monotonic()))  # the intended rate
    return ids


async def emails(world: Stack) -> Arrivals:
    """The emails in the simulator's inbox."""
    return Counter((email["message_id"].strip("<>").split("@")[0], "person") for email in await world.inbox())


async def pushes(world: Stack) -> Arrivals:
    """The push notifications in the simulator, by the id in their data."""
    return Counter(
        (_data(push["message"])["notification_id"], push["token"]) for push in await world.pushes()
    )


async def counted(
    world: Stack,
    ids: Sequence[str],
    *,
    arrivals: Callable[[Stack], Awaitable[Arrivals]] = emails,
) -> Counts:
    """Count the outcomes of notifications after all have finished."""
    # Wait for the newest first, which usually finishes last. Checking all of them constantly would slow down
    # the workers.
    await world.wait_settled(ids[-1])
    await eventually(partial(_all_settled, world, ids))
    slots = asyncio.Semaphore(CALLERS)

    async def one(notification_id: str) -> tuple[str, int]:
        async with slots:
            found = await world.notification(notification_id)
        return str(found["status"]), len(ends_of(found))

    settled = await asyncio.gather(*map(one, ids))
    mine = set(ids)
    arrived = {place: count for place, count in (await arrivals(world)).items() if place[0] in mine}
    counts = Counts(
        accepted=len(ids),
        settled=Counter(status for status, _ in settled),
        settled_twice=sum(ends > 1 for _, ends in settled),
        missing=len(mine - {notification_id for notification_id, _ in arrived}),
        duplicates=sum(count - 1 for count in arrived.values()),
    )
    print(counts)  # noqa: T201 - the proof is to be seen, with `pytest -s` and beside a failure
    return counts


def ends_of(notification: dict[str, Any]) -> list[dict[str, Any]]:
    """The final states in the timeline of the notification as a whole, without those of single devices."""
    return [
        step for step in notification["timeline"] if step["target"] is None and Status(step["status"]).settled
    ]


async def _all_settled(world: Stack, ids: Sequence[str]) -> bool:
    """Whether all notifications are finished, checked page by page."""
    left, cursor = set(ids), None
    while left:
        params = {"limit": str(PAGE), **({"cursor": cursor} if cursor else {})}
        page = (await world.http.get(f"{world.gateway}/v1/notifications", params=params)).json()
        ours = [each for each in page["notifications"] if each["id"] in left]
        if not all(each["settled"] for each in ours):
            return False
        left -= {each["id"] for each in ours}
        cursor = page["next_cursor"]
        if cursor is None:
            break
    return not left


def _data(message: dict[str, Any]) -> dict[str, Any]:
    """The data that the app gets: for Web Push the whole message, otherwise a part of it."""
    data: dict[str, Any] = message.get("data") or message["notification"]
    return data
