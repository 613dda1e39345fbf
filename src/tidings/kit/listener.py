"""Listens for notifications from PostgreSQL, whichever process has sent them."""

import asyncio
from collections.abc import Callable
from typing import Final

import asyncpg

from tidings.kit.concurrency.timeouts import is_set_within
from tidings.kit.jobs import Job, Wakeup
from tidings.kit.postgres.urls import connect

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


def has_listeners_sql(name: str) -> str:
    """An SQL expression for whether a `LISTEN` connection with this name exists, so that `NOTIFY` is needed.

    Writers otherwise skip `NOTIFY`, because PostgreSQL runs commits that contain one serially.

    Listeners are found by their `application_name`, which all releases set. The expression also takes a
    shared advisory lock. A new listener waits for that lock, so that it does not miss the commits of writers
    that checked before it connected.
    """
    return f"""case when pg_try_advisory_xact_lock_shared(hashtext('{name}')) then exists (
        select from pg_stat_get_activity(null) where application_name = '{name}'
            and datid = (select oid from pg_database where datname = current_database())
    ) else true end"""  # noqa: S608 - our own name


def listener_job(
    url: str,
    channel: str,
    receive: Callable[[str | None], None],
    *,
    name: str,
    wakeup: Wakeup,
    is_wanted: Callable[[], bool],
    check_seconds: float = CHECK_SECONDS,
) -> Job:
    """Create a background job that listens to PostgreSQL's `NOTIFY` on `channel`.

    It calls `receive` with each payload, and with None if notifications may have been missed. It connects
    when woken, and stays connected while `is_wanted` returns True. `name` identifies the connection in
    PostgreSQL.
    """

    async def listen() -> None:
        if not is_wanted():
            return
        lost = asyncio.Event()
        connection = await connect(url, is_listener=True, timeout=5, command_timeout=check_seconds)
        try:
            connection.add_termination_listener(lambda _connection: lost.set())
            await connection.add_listener(channel, lambda *arguments: receive(str(arguments[-1])))
            # A statement, because poolers may ignore the parameters of a connection.
            await connection.execute(f"set application_name = '{name}'")
            receive(None)
            await connection.execute(f"select pg_advisory_xact_lock(hashtext('{name}'))")
            receive(None)
            while not await is_set_within(lost, check_seconds) and is_wanted():
                await connection.execute("select 1")
        finally:
            connection.terminate()
        wakeup.wake_in(RECONNECT_SECONDS)

    return Job("listen", listen, wakeup=wakeup, endless=True, waits="events_not_heard", outages=_LOST)
