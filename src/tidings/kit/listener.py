"""Listens for notifications from PostgreSQL, whichever process has sent them."""

import asyncio
from collections.abc import Callable
from typing import Final

import asyncpg

from tidings.kit.database_urls import connect
from tidings.kit.jobs import Job, Wakeup
from tidings.kit.timeouts import is_set_within

RECONNECT_SECONDS: Final = 1.0
CHECK_SECONDS: Final = 15.0
"""How often to check the connection, and how long to wait for the response. Firewalls drop quiet connections,
and neither side learns of it."""

_LOST: Final = (
    OSError,
    TimeoutError,
    asyncpg.PostgresError,
    asyncpg.InterfaceError,
    asyncpg.InternalClientError,  # a connection that ends in the middle of a response
)


def listening(
    url: str,
    channel: str,
    receive: Callable[[str | None], None],
    *,
    name: str,
    wakeup: Wakeup | None = None,
    check_seconds: float = CHECK_SECONDS,
) -> Job:
    """A job that calls `receive` with each payload, and with None if notifications may have been missed.

    `name` identifies the connection in PostgreSQL. With a `wakeup`, it only connects once it is woken.
    """
    if wakeup is None:
        (wakeup := Wakeup()).wake()

    async def listen() -> None:
        await _listen(url, channel, receive, name, check_seconds)
        wakeup.wake_in(RECONNECT_SECONDS)

    return Job("listen", listen, wakeup=wakeup, endless=True, waits="events_not_heard", outages=_LOST)


async def _listen(
    url: str, channel: str, receive: Callable[[str | None], None], name: str, check_seconds: float
) -> None:
    lost = asyncio.Event()
    connection = await connect(url, timeout=5, server_settings={"application_name": name})
    try:
        connection.add_termination_listener(lambda _connection: lost.set())
        await connection.add_listener(channel, lambda *arguments: receive(str(arguments[-1])))
        receive(None)
        while not await is_set_within(lost, check_seconds):
            await connection.execute("select 1", timeout=check_seconds)
    finally:
        connection.terminate()
