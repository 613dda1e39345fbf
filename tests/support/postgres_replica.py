"""A PostgreSQL server that replicates another one, and can replace it."""

import asyncio
import shutil
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass

import asyncpg

from support.polling import eventually
from support.postgres import PostgresNode, create_server_folder, run_program, start_server
from tidings.kit.concurrency.timeouts import is_set_within

_CANCEL_WAITS = "select pg_cancel_backend(pid) from pg_stat_activity where wait_event = 'SyncRep'"
_IS_SYNCHRONOUS = "select count(*) = 1 from pg_stat_replication where sync_state = 'sync'"


class PostgresReplica:
    """A streaming replica of `primary`, which must be durable, with its data in a separate folder."""

    def __init__(self, primary: PostgresNode) -> None:
        self._folder = create_server_folder()
        self._data = self._folder / "data"
        options = ["--dbname", primary.admin_dsn, "--write-recovery-conf", "--checkpoint", "fast"]
        run_program("pg_basebackup", self._data, *options)

    @property
    def socket_folder(self) -> str:
        """The host for URLs."""
        return str(self._folder)

    def start(self) -> None:
        """Start the server and wait until it accepts connections."""
        start_server(self._data, self._folder)

    def promote(self) -> None:
        """Make the replica accept writes, as after the end of the primary."""
        run_program("pg_ctl", self._data, "promote", "--wait")

    def remove(self) -> None:
        """Stop the server and delete the data."""
        run_program("pg_ctl", self._data, "stop", "--mode", "immediate")
        shutil.rmtree(self._folder, ignore_errors=True)


@dataclass(frozen=True)
class SynchronousPair:
    """A primary whose commits wait for its standby, with a superuser's connection to each."""

    primary: PostgresNode
    standby: PostgresReplica
    on_primary: asyncpg.Connection
    on_standby: asyncpg.Connection

    @asynccontextmanager
    async def without_standby(self, *, returns: bool = True) -> AsyncIterator[None]:
        """Cut off the standby. Waits are cancelled, as at a time limit, so tests need no short one."""
        has_ended = asyncio.Event()

        async def cancel_waits() -> None:
            while not await is_set_within(has_ended, 0.01):
                await self.on_primary.execute(_CANCEL_WAITS)

        source = await self.on_standby.fetchval("select quote_literal(current_setting('primary_conninfo'))")
        await _change_setting(self.on_standby, "primary_conninfo = ''")
        await eventually(lambda: self.on_primary.fetchval("select count(*) = 0 from pg_stat_replication"))
        cancelling = asyncio.create_task(cancel_waits())
        try:
            yield
        finally:
            has_ended.set()
            await cancelling
            if returns:
                await _change_setting(self.on_standby, f"primary_conninfo = {source}")
                await eventually(lambda: self.on_primary.fetchval(_IS_SYNCHRONOUS))


@asynccontextmanager
async def open_synchronous_pair() -> AsyncIterator[SynchronousPair]:
    async with AsyncExitStack() as stack:
        primary = PostgresNode(durable=True)
        stack.callback(primary.remove)
        primary.start()
        on_primary = await asyncpg.connect(primary.admin_dsn)
        stack.callback(on_primary.terminate)
        for setting in (
            "fsync = off",
            "autovacuum = off",
            "wal_keep_size = '1GB'",
            "wal_retrieve_retry_interval = 50",
        ):
            await _change_setting(on_primary, setting)
        standby = PostgresReplica(primary)
        standby.start()
        stack.callback(standby.remove)
        on_standby = await asyncpg.connect(primary.admin_dsn, host=standby.socket_folder)
        stack.callback(on_standby.terminate)
        await _change_setting(on_primary, "synchronous_standby_names = '*'")
        await eventually(lambda: on_primary.fetchval(_IS_SYNCHRONOUS))
        await on_primary.execute("checkpoint")  # commits only wait once the checkpointer has read the setting
        yield SynchronousPair(primary, standby, on_primary, on_standby)


async def _change_setting(connection: asyncpg.Connection, assignment: str) -> None:
    await connection.execute(f"alter system set {assignment}")
    await connection.execute("select pg_reload_conf()")
