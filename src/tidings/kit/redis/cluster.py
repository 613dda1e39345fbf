"""A client for a Redis Cluster, with the interface and the errors of the client for a single server.

redis-py finds the nodes and their slots. Its `RedisCluster` is not used for the commands: it repeats scripts
that may have run, closes connections that other tasks use, and may send `ASKING` on the wrong connection.
"""

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from itertools import count
from math import inf
from time import monotonic
from typing import Any

import hiredis
from redis import exceptions
from redis.asyncio import Connection, ConnectionPool, Redis
from redis.asyncio.client import Pipeline
from redis.asyncio.cluster import ClusterNode, NodesManager
from redis.commands.core import AsyncScript
from redis.crc import key_slot

from tidings.kit.concurrency.batching import Batcher
from tidings.kit.installation.guard import InstallationGuard
from tidings.kit.redis.marks import guard_connections
from tidings.kit.redis.servers import UNREACHABLE, Address, count_rejection, on_new_server, redis_reason

PAUSE_SECONDS = 0.02
"""The time between two tries of a command whose slot is moving."""
MAP_SECONDS = 0.25
"""The shortest time between two look-ups of all slots, which take about 10 ms of CPU time."""

Command = tuple[Sequence[Any], Mapping[str, Any]]


class _NotSent(exceptions.ConnectionError):
    """A node could not be reached, so it has not run the command."""


class Cluster(Redis):
    """A Redis Cluster client that sends each command to the primary that holds its first key.

    Simultaneous commands to a node share a round trip. A command is only retried if it has not run.

    `new_servers` counts restarts and failovers of nodes, which may lose recent writes. `deleting` names a key
    whose value must not survive them, such as a cache's generation marker. The next `MGET` deletes it first.
    """

    def __init__(
        self,
        seeds: Sequence[Address],
        pool: Callable[..., ConnectionPool],
        deleting: str | None,
        guard: InstallationGuard | None,
    ) -> None:
        super().__init__(connection_pool=pool())
        self._seeds = seeds
        self._pool = pool
        self._deleting = deleting
        self._guard = guard
        self._seconds = self.connection_pool.connection_kwargs["socket_timeout"]
        self._slots: dict[int, Address] = {}
        self._known: set[Address] = set()
        self._maps: Batcher[None, None] = Batcher(self._read_slot_map)
        self._mapped_at = -inf
        self._nodes: dict[Address, tuple[Redis, Batcher[Sequence[Command], Any]]] = {}
        self._scripts: dict[str, str] = {}
        self._checks: dict[Address, str] = {}
        self._is_closed = False
        self.new_servers = 0
        self._deleted_at = 0

    async def execute_command(self, *args: Any, **options: Any) -> Any:  # noqa: ANN401 - as the library has it
        if args[0] == "MGET":
            return await self._get_across_slots(args[1:])
        until = monotonic() + self._seconds
        while monotonic() < until:
            with suppress(exceptions.TryAgainError):  # its slot is moving, and neither node has all its keys
                return await self._route_command(args, options)
            await asyncio.sleep(PAUSE_SECONDS)
        return await self._route_command(args, options)

    def pipeline(self, transaction: bool = True, shard_hint: str | None = None) -> Pipeline:  # noqa: FBT001, FBT002 - as above
        return _Pipeline(self, transaction, shard_hint)

    def register_script(self, script: Any) -> AsyncScript:  # type: ignore[override] # noqa: ANN401 - as above
        registered = super().register_script(script)
        self._scripts[registered.sha] = script
        return registered

    async def for_each(
        self,
        keys: Sequence[str],
        command: Callable[[list[int]], Sequence[Any]],
        into: list[Any] | None = None,
    ) -> list[Any]:
        """Run a multi-key Redis command once for each hash slot of `keys`, and return the reply for each key.

        `command` builds the command from the indexes in `keys` of one slot's keys. While a slot migrates, its
        keys may be on two nodes, so each key gets its own command. To keep the replies that arrived even if
        another slot fails, pass a list as long as `keys` as `into`.
        """
        replies: list[Any] = into or [None] * len(keys)

        async def send_for_keys(positions: list[int], *, is_last: bool = False) -> None:
            try:
                found = await self._route_command(command(positions), {})
            except exceptions.ResponseError as error:
                # A key is also "non local" in a moving slot after the script itself has deleted it.
                if is_last or not (isinstance(error, exceptions.TryAgainError) or "non local" in str(error)):
                    raise
                await _gather_all(
                    [send_for_keys(some, is_last=True) for some in _group_key_positions(keys, positions, str)]
                )
            else:
                for position, reply in zip(positions, found or (), strict=False):
                    replies[position] = reply

        await _gather_all(
            [send_for_keys(some) for some in _group_key_positions(keys, range(len(keys)), _slot_of)]
        )
        return replies

    async def primaries(self) -> dict[str, Redis]:
        """A client for each primary, indexed by a key on that primary that health checks may write."""
        if not self._slots:
            await self._maps.add(None)
        return {key: self._node_client_and_batcher(address)[0] for address, key in self._checks.items()}

    async def aclose(self, close_connection_pool: bool | None = None) -> None:  # noqa: FBT001 - as above
        self._is_closed = True
        await self._maps.join()
        for node, batcher in self._nodes.values():
            await batcher.join()
            with suppress(*UNREACHABLE):
                await node.aclose(close_connection_pool)

    async def _get_across_slots(self, keys: Sequence[str]) -> list[Any]:
        """Run `MGET` for keys that may be in different hash slots.

        After a node's restart or failover, cached values may be stale. So the client first deletes the key
        that marks the cache as valid, if it was given one (`deleting`).
        """
        while True:
            known = self.new_servers
            if self._deleting and self._deleted_at != known:
                await self.delete(self._deleting)
                self._deleted_at = known
            values = await self.for_each(keys, lambda some: ("MGET", *(keys[one] for one in some)))
            if not self._deleting or self.new_servers == known:
                return values

    async def _route_command(self, args: Sequence[Any], options: Mapping[str, Any]) -> Any:  # noqa: ANN401 - any reply
        """Send a command to the primary of its first key, and follow redirections."""
        keys = args[3:] if args[0] in {"EVAL", "EVALSHA"} else args[1:]
        slot = _slot_of(str(keys[0]) if keys else "")
        importing = None
        for _ in range(5):
            address = importing or await self._primary_of(slot)
            asking: list[Command] = [(["ASKING"], {})] if importing else []
            try:
                return await self._node_client_and_batcher(address)[1].add([*asking, (args, options)])
            except exceptions.MovedError as moved:
                await self._refresh_slot_map()
                self._slots[slot] = (moved.host or address[0], moved.port)
                importing = None
            except exceptions.AskError as asked:
                importing = asked.host or address[0], asked.port
            except exceptions.NoScriptError:
                args = ("EVAL", self._scripts[args[1]], *args[2:])
            except exceptions.ClusterDownError as error:
                raise exceptions.ConnectionError(redis_reason(error)) from error
            except exceptions.ResponseError as error:
                count_rejection(error)
                raise
            except UNREACHABLE as error:
                await self._refresh_slot_map()
                if not isinstance(error, _NotSent) or self._slots.get(slot) == address:
                    raise
                importing = None
        raise exceptions.ConnectionError(f"The nodes of the cluster do not agree on who has the slot {slot}")

    async def _primary_of(self, slot: int) -> Address:
        if self._is_closed:
            raise exceptions.RedisError("The client is closed")
        if slot not in self._slots:
            await self._maps.add(None)
        if slot not in self._slots:
            raise exceptions.ConnectionError(f"No node of the cluster has the slot {slot}")
        return self._slots[slot]

    async def _refresh_slot_map(self) -> None:
        if monotonic() >= self._mapped_at + MAP_SECONDS and not self._is_closed:
            with suppress(*UNREACHABLE):
                await self._maps.add(None)

    async def _read_slot_map(self, callers: list[None]) -> list[None]:
        pool = self.connection_pool
        options = {**pool.connection_kwargs, "connection_class": pool.connection_class}
        # The seeds stay, because all nodes may get new addresses behind their names.
        nodes = [ClusterNode(host, port, **options) for host, port in {*self._seeds, *self._known}]
        manager = NodesManager(nodes, False, options, dynamic_startup_nodes=False)
        try:
            await manager.initialize()
        except exceptions.RedisClusterException as error:  # which is not a `RedisError`
            reason = error.__cause__ or error
            if isinstance(
                reason.__context__, exceptions.ResponseError
            ):  # the library hides the server's words
                reason = reason.__context__
            raise exceptions.ConnectionError(f"Cannot read the slots of the cluster: {reason}") from error
        except IndexError as error:  # the library looks for the first primary
            raise exceptions.ConnectionError("No node of the cluster has any slots. Assign them") from error
        finally:
            self._mapped_at = monotonic()
            await manager.aclose("startup_nodes")
        self._known = {(one.host, int(one.port)) for one in manager.nodes_cache.values()}
        self._slots = {slot: (one.host, int(one.port)) for slot, (one, *_) in manager.slots_cache.items()}
        primaries = set(self._slots.values())
        if primaries != self._checks.keys():
            self.new_servers += 1
        self._checks = {}
        names = (f"check:{number}" for number in count())
        while len(self._checks) < len(primaries):
            key = next(names)
            if address := self._slots.get(_slot_of(key)):
                self._checks.setdefault(address, key)
        return callers

    def _node_client_and_batcher(self, address: Address) -> tuple[Redis, Batcher[Sequence[Command], Any]]:
        if address not in self._nodes:
            connect = guard_connections(self._guard, on_new_server(self._count_new_server))
            pool = self._pool(host=address[0], port=address[1], redis_connect_func=connect)
            node = Redis.from_pool(pool)
            self._nodes[address] = node, Batcher(partial(_send_batch, node))
        return self._nodes[address]

    async def _count_new_server(self, _: Connection) -> None:
        """Record that a node has restarted or was replaced, so that its latest writes may be lost."""
        self.new_servers += 1


class _Pipeline(Pipeline):
    """A Redis pipeline for a cluster. Commands keep their order for each key, but are never a transaction."""

    def __init__(self, cluster: Cluster, transaction: bool, shard_hint: str | None) -> None:  # noqa: FBT001 - as above
        super().__init__(cluster.connection_pool, cluster.response_callbacks, transaction, shard_hint)
        self._cluster = cluster

    async def execute(self, raise_on_error: bool = True) -> list[Any]:  # noqa: ARG002, FBT001, FBT002 - as above
        commands = self.command_stack
        self.command_stack = []
        return await _gather_all(
            [self._cluster.execute_command(*args, **options) for args, options in commands]
        )


async def _send_batch(node: Redis, batch: list[Sequence[Command]]) -> list[Any]:
    """Send lists of commands in one round trip. Returns the last reply to each list, or its error."""
    try:
        connection = await node.connection_pool.get_connection()  # type: ignore[no-untyped-call] # untyped
    except UNREACHABLE as error:
        raise _NotSent(redis_reason(error)) from error
    try:
        await connection.send_packed_command(
            [hiredis.pack_command((*args[0].split(), *args[1:])) for some in batch for args, _ in some]
        )
        replies: list[Any] = [None] * len(batch)
        for position, some in enumerate(batch):
            for args, options in some:
                try:
                    replies[position] = await node.parse_response(connection, args[0], **options)
                except exceptions.ResponseError as error:
                    replies[position] = error
        return replies
    except BaseException:
        await connection.disconnect(nowait=True)  # the next commands would get the remaining replies
        raise
    finally:
        await node.connection_pool.release(connection)


async def _gather_all(calls: Sequence[Awaitable[Any]]) -> list[Any]:
    """Await all calls concurrently, and return their results.

    An error is only raised once all calls have ended, so that no command still runs when the caller goes on.
    """
    results = await asyncio.gather(*calls, return_exceptions=True)
    if errors := [one for one in results if isinstance(one, BaseException)]:
        # A node that rejects a command must not hide one that is down.
        raise min(errors, key=lambda one: isinstance(one, exceptions.ResponseError))
    return results


def _group_key_positions(
    keys: Sequence[str], positions: Sequence[int], by: Callable[[str], object]
) -> list[list[int]]:
    groups: dict[object, list[int]] = {}
    for position in positions:
        groups.setdefault(by(keys[position]), []).append(position)
    return list(groups.values())


def _slot_of(key: str) -> int:
    return key_slot(key.encode())
