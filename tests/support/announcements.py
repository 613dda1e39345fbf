"""The notifications that PostgreSQL sends on a channel."""

from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager

from support.polling import eventually
from support.timeouts import TIMEOUT
from tidings.kit.postgres.urls import connected


@asynccontextmanager
async def overhearing(
    url: str, channel: str, name: str = "test"
) -> AsyncIterator[Callable[[], Awaitable[int]]]:
    """Listen with an application name. Yields a function that counts the notifications so far."""
    payloads: list[object] = []
    async with connected(url, timeout=TIMEOUT, server_settings={"application_name": name}) as connection:
        await connection.add_listener(channel, lambda *arguments: payloads.append(arguments[-1]))

        async def count() -> int:
            # Notifications arrive in the order of their commits.
            await connection.execute(f"notify {channel}, 'last'")
            await eventually(lambda: "last" in payloads)
            payloads.remove("last")
            return len(payloads)

        yield count
