"""Creates one network fault. Probes meet its dangerous moment, so that the result does not depend on luck."""

import asyncio
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from time import time
from uuid import UUID

from tidings.client.http import RemoteUnavailable
from tidings.client.sdk import Tidings
from tidings.contracts.codes import Channel, Priority, Status
from tidings.lab.prove.channels import mailbox_of
from tidings.lab.prove.kills import ProcessKiller
from tidings.lab.prove.network.disruptions import Disruptions
from tidings.lab.prove.network.plan import CANCEL_PROBES, FAILOVER_PROBES, FaultKind, Link, PlannedFault
from tidings.lab.prove.network.topology import Network
from tidings.lab.prove.network.workload import Workload
from tidings.lab.prove.receiving import ReceivingEnd

STEP_TIMEOUT = 60.0
POLL_SECONDS = 0.05
RETRY_SECONDS = 5.0
"""Time in which a caller gets its 503 and sends the request again."""
STEP_PRIORITY = Priority.CRITICAL
"""For probes that a fault waits for. Without Valkey, the load can use up the limit on other SMS."""


@dataclass(eq=False, repr=False, kw_only=True)
class FaultInjector:
    """Creates a `fault`. Requests and restarts that outlast it continue in `tasks`.

    `missed_step` is set if a step did not succeed in time. For `unconfirmed`, see `Outage`.
    """

    fault: PlannedFault
    tasks: asyncio.TaskGroup
    network: Network
    workload: Workload
    tidings: Tidings
    end: ReceivingEnd
    killer: ProcessKiller
    channels: Sequence[Channel]
    disruptions: Disruptions
    missed_step: str | None = field(default=None, init=False)
    unconfirmed: int = field(default=0, init=False)

    async def inject(self) -> None:
        """Create the fault, and return when it has ended."""
        began = time()
        match self.fault.kind:
            case FaultKind.RESET:
                self.network.reset(self.fault.links)
            case FaultKind.SILENCE | FaultKind.SILENCE_AND_RESET:
                await self._silence_links()
            case FaultKind.FLUSH:
                await self._flush_cache()
            case FaultKind.FAILOVER:
                await self._fail_over()
            case FaultKind.CANCEL_AND_SILENCE:
                await self._cancel_and_silence()
            case FaultKind.CANCEL_AND_FLUSH:
                await self._cancel_and_flush()
            case FaultKind.KILL_IN_SILENCE:
                await self._kill_in_silence()
            case FaultKind.KILL_AND_FLUSH:
                await asyncio.gather(*map(self._kill_and_flush, self.channels))
        if self.fault.silences(Link.WORKERS_CACHE):
            self.disruptions.cache_silences.append((began, time()))

    async def probe_delivery(self, seconds: float, priority: Priority = Priority.NORMAL) -> bool:
        """Send a notification on each channel. Returns whether all arrive within `seconds`."""
        probes = [
            self.tasks.create_task(self.workload.send(channel, priority=priority))
            for channel in self.channels
        ]
        return await _wait_until(lambda: all(map(self._has_arrived, probes)), seconds)

    async def _silence_links(self) -> None:
        self.network.silence(self.fault.links)
        await asyncio.sleep(self.fault.seconds)
        if self.fault.kind is FaultKind.SILENCE_AND_RESET:
            self.network.reset(self.fault.links)
        self.network.resume(self.fault.links)

    async def _flush_cache(self) -> None:
        self.disruptions.flushes.append(time())
        await self.network.flush_cache()

    async def _fail_over(self) -> None:
        """Let retries find rows that only the primary has, and then lose those rows."""
        self.network.cut_off_standby()
        for channel in self.channels:
            for number in range(FAILOVER_PROBES):
                # A request with `to` may wait in the user service, and then leaves no row in the gateway.
                self.tasks.create_task(self.workload.send(channel, by_address=number > 0))
        await asyncio.sleep(self.fault.seconds - RETRY_SECONDS)
        self.unconfirmed = await self.network.count_unconfirmed()
        if not self.unconfirmed:
            self.missed_step = "the primary stored no request that the standby lacked"
        await asyncio.sleep(RETRY_SECONDS)
        await self.network.promote_standby()

    async def _cancel_and_silence(self) -> None:
        """Hand cancelled messages to workers that cannot reach Valkey."""
        self.network.silence(Link.WORKERS_BROKER)
        await self._cancel_queued_probes()
        self.network.silence(self.fault.links)
        self.network.resume(Link.WORKERS_BROKER)
        # These probes are behind the cancelled messages, so they show that the workers have got that far.
        if not await self.probe_delivery(STEP_TIMEOUT, STEP_PRIORITY):
            self.missed_step = "a worker sent nothing without Valkey"
        await asyncio.sleep(self.fault.seconds)
        self.network.resume(self.fault.links)

    async def _cancel_and_flush(self) -> None:
        """Hand cancelled messages to the workers after Valkey has lost the cancels."""
        self.network.silence(Link.WORKERS_BROKER)
        await self._cancel_queued_probes()
        await self._flush_cache()
        self.network.resume(Link.WORKERS_BROKER)

    async def _cancel_queued_probes(self) -> None:
        channels = [*self.channels] * CANCEL_PROBES
        cancels = [self.tasks.create_task(self._send_and_cancel(channel)) for channel in channels]
        await asyncio.wait(cancels, timeout=STEP_TIMEOUT)
        if not all(cancel.done() and cancel.result() for cancel in cancels):
            self.missed_step = "a queued notification could not be cancelled"

    async def _send_and_cancel(self, channel: Channel) -> bool:
        notification_id = await self.workload.send(channel, priority=STEP_PRIORITY)
        while True:
            with suppress(RemoteUnavailable):
                if (await self.tidings.notifications.read(notification_id)).status is not Status.ACCEPTED:
                    return await self.workload.cancel(notification_id)
            await asyncio.sleep(POLL_SECONDS)

    async def _kill_in_silence(self) -> None:
        self.network.silence(self.fault.links)
        await asyncio.gather(*map(self._kill_during_send, self.channels))
        self.network.reset(self.fault.links)  # otherwise the claims of the dead workers would still arrive
        self.network.resume(self.fault.links)

    async def _kill_and_flush(self, channel: Channel) -> None:
        await self._kill_during_send(channel)
        await self._flush_cache()

    async def _kill_during_send(self, channel: Channel) -> None:
        """Kill a worker while it waits for the response to a `give_up` message that has arrived."""
        user = self.workload.reserved_user
        servers = [server for server in self.end.servers if server.channel is channel]
        for server in servers:
            self.end.order(server, "withhold", mailbox=mailbox_of(user, channel))
        probe = self.tasks.create_task(
            self.workload.send(channel, user=user, give_up=True, priority=STEP_PRIORITY)
        )
        if not await _wait_until(lambda: self._has_arrived(probe), STEP_TIMEOUT):
            self.missed_step = "a notification with give_up was not sent"
        self.tasks.create_task(self.killer.kill(channel.value))
        for server in servers:
            self.end.order(server, "work")

    def _has_arrived(self, probe: asyncio.Task[UUID]) -> bool:
        return probe.done() and self.end.has_received(str(probe.result()))


async def _wait_until(condition: Callable[[], bool], seconds: float) -> bool:
    with suppress(TimeoutError):
        async with asyncio.timeout(seconds):
            while not condition():  # noqa: ASYNC110 - arrivals have no event
                await asyncio.sleep(POLL_SECONDS)
    return condition()
