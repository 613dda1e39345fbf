"""Valkey with Sentinel, and as a cluster. A replica only takes over when a test says so."""

import asyncio
import signal
import tempfile
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import AsyncExitStack, asynccontextmanager, contextmanager, suppress
from pathlib import Path
from typing import Any

from redis.asyncio import Redis
from redis.crc import key_slot
from redis.maint_notifications import MaintNotificationsConfig

from support.polling import eventually
from support.ports import free_cluster_ports, free_port
from support.servers import ASKED_AGAIN
from support.timeouts import TIMEOUT
from tidings.cli.home import Home
from tidings.kit.redis.cache import open_redis
from tidings.kit.redis.hash_slots import check_writes
from tidings.kit.redis.servers import UNREACHABLE
from tidings.lab.prove.valkeys import GROUPS

PASSWORD = "the-password-of-all-servers"
NEVER_MS = 3_600_000


class Valkeys:
    """Running servers. `nodes` are clients of those with data, and `url` is for services."""

    def __init__(self, url: str) -> None:
        self.url = f"{url}{'&' if '?' in url else '?'}socket_timeout={ASKED_AGAIN}"
        self.url += f"&timeout={ASKED_AGAIN}&socket_connect_timeout={ASKED_AGAIN}"
        self.nodes: list[Redis] = []
        self.sentinels: list[Redis] = []
        self.processes: dict[Redis, asyncio.subprocess.Process] = {}

    async def primary_of(self, key: str) -> Redis:
        """The server that has a key."""
        if self.sentinels:
            _, port = await self.sentinels[0].execute_command(
                "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "tidings"
            )
        else:
            ranges, slot = await self.nodes[0].execute_command("CLUSTER", "SLOTS"), key_slot(key.encode())
            (port,) = [primary[1] for first, last, primary, *_ in ranges if first <= slot <= last]
        return next(one for one in self.nodes if port_of(one) == int(port))

    async def replica_of(self, primary: Redis) -> Redis:
        """The replica of a server, once it has all the data."""
        roles = {one: await one.info("replication") for one in self.nodes}
        (replica,) = [one for one, role in roles.items() if role.get("master_port") == port_of(primary)]
        written = roles[primary]["master_repl_offset"]

        async def has_caught_up() -> bool:
            role = await replica.info("replication")
            return role["master_link_status"] == "up" and role["master_repl_offset"] >= written

        await eventually(has_caught_up)
        return replica

    async def stop_replication(self, primary: Redis) -> Redis:
        """Let a failover lose all further writes of a server. Returns its replica."""
        replica = await self.replica_of(primary)
        await replica.config_set("masterauth", "wrong")
        await primary.execute_command("CLIENT", "KILL", "TYPE", "replica")
        return replica

    async def kill(self, node: Redis) -> None:
        self.processes[node].kill()
        await self.processes[node].wait()
        (self.nodes if node in self.nodes else self.sentinels).remove(node)

    @contextmanager
    def hanging(self) -> Iterator[None]:
        """Stop all servers with data for as long as the block runs."""
        for node in self.nodes:
            self.processes[node].send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            for node in self.nodes:
                self.processes[node].send_signal(signal.SIGCONT)

    async def promote(self, replica: Redis) -> None:
        """Make a replica the primary, and wait until the others know it."""
        if not self.sentinels:
            await replica.execute_command("CLUSTER", "FAILOVER", "TAKEOVER")
        else:
            await eventually(
                lambda: _succeeds(self.sentinels[0].execute_command("SENTINEL", "FAILOVER", "tidings"))
            )

        async def is_known() -> bool:
            port = port_of(replica)
            if self.sentinels:
                return all([(await one.sentinel_master("tidings"))["port"] == port for one in self.sentinels])
            maps = [await one.execute_command("CLUSTER", "SLOTS") for one in self.nodes]
            return all(any(primary[1] == port for _, _, primary, *_ in ranges) for ranges in maps)

        await eventually(is_known)

    @asynccontextmanager
    async def moving(self, key: str) -> AsyncIterator[Callable[[str], Any]]:
        """Move the slot of a key to another primary. In the block, only the keys that it names are there."""
        slot, source = key_slot(key.encode()), await self.primary_of(key)
        primaries = [one for one in self.nodes if (await one.info("replication"))["role"] == "master"]
        target = next(one for one in primaries if one is not source)
        ids = {one: await one.execute_command("CLUSTER", "MYID") for one in (source, target)}
        await target.execute_command("CLUSTER", "SETSLOT", slot, "IMPORTING", ids[source])
        await source.execute_command("CLUSTER", "SETSLOT", slot, "MIGRATING", ids[target])

        async def move(one: str) -> None:
            await source.migrate("127.0.0.1", port_of(target), one, 0, 60_000, auth=PASSWORD)

        try:
            yield move
        finally:
            for one in await source.execute_command("CLUSTER", "GETKEYSINSLOT", slot, 100_000):
                await move(one)
            for node in (target, source):
                await node.execute_command("CLUSTER", "SETSLOT", slot, "NODE", ids[target])

            async def is_known() -> bool:
                return await self.primary_of(key) is target

            await eventually(is_known)


def port_of(node: Redis) -> int:
    return node.connection_pool.connection_kwargs["port"]


async def _succeeds(call: Any) -> bool:
    with suppress(*UNREACHABLE):
        await call
        return True
    return False


@asynccontextmanager
async def running_valkeys(kind: str) -> AsyncIterator[Valkeys]:
    """The servers of `tidings prove --cache <kind>`, each a subprocess."""
    async with AsyncExitStack() as stack:
        home = Home(Path(stack.enter_context(tempfile.TemporaryDirectory())))
        home.make()
        ports = free_cluster_ports() if kind == "cluster" else iter(free_port, None)
        group = GROUPS[kind](home, PASSWORD, ports, NEVER_MS)
        servers = Valkeys(group.url)
        for name, member in group.members.items():
            if name == "sentinel-1":  # it would only look for the replica again after 10 s
                await servers.replica_of(servers.nodes[0])
            process = await member.start()
            stack.push_async_callback(_end, process)
            await eventually(member.is_ready)
            # Without these notifications, a client notices that Sentinel has closed its connection.
            quiet = MaintNotificationsConfig(enabled=False)
            node = Redis.from_url(member.url, socket_timeout=TIMEOUT, maint_notifications_config=quiet)
            stack.push_async_callback(node.aclose)
            (servers.sentinels if name.startswith("sentinel") else servers.nodes).append(node)
            servers.processes[node] = process
        async with open_redis(servers.url) as redis:
            await eventually(lambda: _succeeds(check_writes(redis)))
        yield servers


async def _end(process: asyncio.subprocess.Process) -> None:
    with suppress(ProcessLookupError):
        process.kill()
    await process.wait()
