"""Several embedded Valkey servers that fail over: with Sentinel, or as a cluster."""

import asyncio
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from tidings.cli.engines.valkey import Valkey
from tidings.cli.home import Home
from tidings.cli.ports import LOOPBACK
from tidings.cli.up.stack import Stack

SUSPECT_MS = 1_000
"""How long a server is silent before it counts as failed."""
DOWN_SECONDS = 4.0
"""How long a killed server stays down. If it came back immediately, no replica would take over."""
SHARDS = 3
SLOTS = 16_384
BUS_OFFSET = 10_000
"""The default distance from a node's port to that of the cluster bus. Redis 6.2 allows no other."""


class Member(Valkey):
    """A server that keeps its configuration, because it writes its role there."""

    async def start(self) -> asyncio.subprocess.Process:
        if (self._data / "valkey.conf").exists():
            await asyncio.sleep(DOWN_SECONDS)
        return await super().start()

    def _write_config(self, pid_file: Path) -> Sequence[str | Path]:
        config = self._data / "valkey.conf"
        if not config.exists():
            self._settings += f"masterauth {self._password}\nrepl-diskless-sync-delay 0\n"
            super()._write_config(pid_file)
        return [config, "--sentinel"] if "sentinel monitor" in self._settings else [config]


@dataclass(frozen=True, slots=True)
class Group:
    """The servers by name, and their URL for the services."""

    members: dict[str, Member]
    url: str

    async def start(self, stack: Stack) -> None:
        await asyncio.gather(*(stack.start_engine(name, one) for name, one in self.members.items()))


def with_sentinel(home: Home, password: str, free: Iterator[int], suspect_ms: int = SUSPECT_MS) -> Group:
    """A primary, its replica, and three Sentinels."""
    first = next(free)
    watching = (
        f"sentinel monitor tidings {LOOPBACK} {first} 2\nsentinel auth-pass tidings {password}\n"
        f"sentinel down-after-milliseconds tidings {suspect_ms}\n"
        f"sentinel failover-timeout tidings {2 * suspect_ms}\n"
    )
    sentinels = {f"sentinel-{number}": (next(free), watching) for number in (1, 2, 3)}
    servers = {"valkey-1": (first, ""), "valkey-2": (next(free), f"replicaof {LOOPBACK} {first}\n")}
    hosts = ",".join(f"{LOOPBACK}:{port}" for port, _ in sentinels.values())
    url = f"redis+sentinel://:{password}@{hosts}/tidings?sentinel_password={password}"
    return Group(_build_members(home, password, servers | sentinels), url)


def as_cluster(home: Home, password: str, free: Iterator[int], suspect_ms: int = SUSPECT_MS) -> Group:
    """Three primaries, and a replica of each. They know each other from the start, by their `nodes.conf`."""
    ports = [(next(free), next(free)) for _ in range(2 * SHARDS)]
    servers = {}
    for own, (port, bus) in enumerate(ports):
        name = f"valkey-{own + 1}"
        lines = [f"vars currentEpoch {SHARDS} lastVoteEpoch 0\n"]
        for number, (its_port, its_bus) in enumerate(ports):
            shard = number % SHARDS
            myself = "myself," if number == own else ""
            slots = f"{shard * SLOTS // SHARDS}-{(shard + 1) * SLOTS // SHARDS - 1}"
            role = f"master - 0 0 {shard + 1} connected {slots}"
            # In Redis 6.2, a replica that already has the highest epoch would take over without a new one.
            role = role if number == shard else f"slave {shard + 1:040} 0 0 0 connected"
            lines.append(f"{number + 1:040} {LOOPBACK}:{its_port}@{its_bus} {myself}{role}\n")
        (home.root / name).mkdir(mode=0o700)
        (home.root / name / "nodes.conf").write_text("".join(lines))
        other_bus = "" if bus == port + BUS_OFFSET else f"cluster-port {bus}\n"
        servers[name] = port, f"cluster-enabled yes\n{other_bus}cluster-node-timeout {suspect_ms}\n"
    hosts = ",".join(f"{LOOPBACK}:{port}" for port, _ in ports)
    return Group(_build_members(home, password, servers), f"redis+cluster://:{password}@{hosts}")


def _build_members(home: Home, password: str, servers: dict[str, tuple[int, str]]) -> dict[str, Member]:
    return {
        name: Member(home.root / name, port=port, password=password, log=home.log_file(name), settings=lines)
        for name, (port, lines) in servers.items()
    }


GROUPS = {"sentinel": with_sentinel, "cluster": as_cluster}
"""The words for `--cache`."""
