"""The receiving end: the servers of the channels in a run, and the messages that arrived there."""

import asyncio
import signal
import sys
from collections import defaultdict
from collections.abc import AsyncIterator, Collection, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass

import msgspec

from tidings.cli.processes.prctl import dies_with_parent
from tidings.contracts.codes import Channel
from tidings.lab.prove.channels import PROTOCOLS, SERVERS
from tidings.lab.prove.relays import Arrival, Instruction


@dataclass(frozen=True, slots=True)
class ReceivingServer:
    """A server that receives the messages of a channel. `name` is for people."""

    name: str
    channel: Channel
    port: int


class ReceivingEnd:
    """All servers. `arrivals` maps notifications to the times at which their messages arrived.

    `mailboxes` maps addresses, phone numbers, devices, webhooks and inboxes to the notifications that
    arrived there. `about_events` lists the emails that name events. A copy is only listed if it differs.
    """

    def __init__(
        self, servers: Sequence[ReceivingServer], orders: asyncio.StreamWriter, *, lose: int
    ) -> None:
        self.servers = servers
        self.arrivals: defaultdict[str, list[float]] = defaultdict(list)
        self.mailboxes: defaultdict[str, set[str]] = defaultdict(set)
        self._orders = orders
        self._about_events: dict[str, Arrival] = {}
        self._to_lose = lose
        self._lost: set[str] = set()

    @property
    def about_events(self) -> Collection[Arrival]:
        return self._about_events.values()

    def order(self, server: ReceivingServer, do: str, *, mailbox: str | None = None) -> None:
        """Tell a server to work, or to fail in one of the ways of `Instruction`."""
        order = msgspec.convert({"port": server.port, "do": do, "mailbox": mailbox}, Instruction)
        self._orders.write(msgspec.json.encode(order) + b"\n")

    def has_received(self, notification_id: str) -> bool:
        """Whether a message has reached a server, even if it is one of those to lose."""
        return notification_id in self.arrivals or notification_id in self._lost

    async def listen(self, output: asyncio.StreamReader) -> None:
        """Record arriving messages until the servers end."""
        async for line in output:
            self.record(msgspec.json.decode(line, type=Arrival))

    def record(self, arrival: Arrival) -> None:
        """Count a message, unless it is one of those to lose."""
        if arrival.id in self._lost or len(self._lost) < self._to_lose:
            self._lost.add(arrival.id)  # If Tidings sends it again, the copies are lost too.
        else:
            self.arrivals[arrival.id].append(arrival.at)
            for mailbox in arrival.mailboxes:
                self.mailboxes[mailbox].add(arrival.id)
            if arrival.count:
                self._about_events.setdefault(repr(msgspec.structs.replace(arrival, at=0.0)), arrival)


@asynccontextmanager
async def receiving_end(
    first_port: int, channels: Collection[Channel], *, lose: int = 0
) -> AsyncIterator[ReceivingEnd]:
    """Run the servers while the block runs. `lose`: number of messages to lose after they have arrived."""
    servers = [
        ReceivingServer(name, channel, port)
        for port, (name, channel) in enumerate(SERVERS.items(), first_port)
        if channel in channels
    ]
    process = await asyncio.create_subprocess_exec(
        sys.executable,
        "-m",
        "tidings.lab.prove.relays",
        msgspec.json.encode({server.port: PROTOCOLS[server.channel] for server in servers}),
        stdin=asyncio.subprocess.PIPE,
        stdout=asyncio.subprocess.PIPE,
        start_new_session=True,
        preexec_fn=dies_with_parent(signal.SIGKILL),
    )
    if process.stdin is None or process.stdout is None:
        raise RuntimeError("a process was started without the pipes that it was to have")
    end = ReceivingEnd(servers, process.stdin, lose=lose)
    listening = asyncio.create_task(end.listen(process.stdout))
    for server in servers:
        end.order(server, "work")
    try:
        yield end
    finally:
        process.stdin.close()
        await process.wait()
        await listening
