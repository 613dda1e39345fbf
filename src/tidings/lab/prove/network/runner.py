"""Runs the planned faults one after the other, each under load, and measures the recovery from each."""

import asyncio
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from time import monotonic
from uuid import UUID

from tidings.client.http import RemoteUnavailable
from tidings.client.sdk import Tidings
from tidings.contracts.codes import Channel
from tidings.lab.prove.kills import ProcessKiller
from tidings.lab.prove.network.disruptions import Disruptions
from tidings.lab.prove.network.injector import FaultInjector
from tidings.lab.prove.network.plan import FaultKind, PlannedFault
from tidings.lab.prove.network.topology import Network
from tidings.lab.prove.network.verdict import RESUME_TIMEOUT, Outage
from tidings.lab.prove.network.workload import Workload
from tidings.lab.prove.receiving import ReceivingEnd
from tidings.lab.prove.records import STALL_SECONDS, find_unfinished

POLL_SECONDS = 0.5
HANG_SECONDS = 600.0
"""Callers retry without a limit, so a fault may only take this much longer than its load."""


@dataclass(eq=False, repr=False, kw_only=True)
class FaultRunner:
    """Runs a `plan`, and records its `disruptions`. `now` describes the current fault."""

    plan: Sequence[PlannedFault]
    network: Network
    workload: Workload
    tidings: Tidings
    end: ReceivingEnd
    killer: ProcessKiller
    channels: Sequence[Channel]
    services: Sequence[str]
    disruptions: Disruptions
    outages: list[Outage] = field(default_factory=list, init=False)
    now: list[str] = field(default_factory=list, init=False)
    _stuck: set[UUID] = field(default_factory=set, init=False)

    async def run(self, report_phase: Callable[[str], None]) -> None:
        """Run all faults, or stop at the first after which Tidings hangs permanently."""
        started = monotonic()
        for number, fault in enumerate(self.plan, 1):
            report_phase(f"fault {number} of {len(self.plan)}")
            began = monotonic()
            try:
                async with asyncio.timeout(fault.load / self.workload.rate + HANG_SECONDS):
                    outage = await self._run_fault(fault, started)
            except TimeoutError:
                outage = Outage(
                    what=fault.description,
                    at=round(began - started, 2),
                    seconds=_seconds_since(began),
                    resumed_after=None,
                    finished_after=None,
                )
            self.outages.append(outage)
            if outage.resumed_after is None and outage.finished_after is None:
                return

    async def _run_fault(self, fault: PlannedFault, started: float) -> Outage:
        async with asyncio.TaskGroup() as tasks:
            injector = FaultInjector(
                fault=fault,
                tasks=tasks,
                network=self.network,
                workload=self.workload,
                tidings=self.tidings,
                end=self.end,
                killer=self.killer,
                channels=self.channels,
                disruptions=self.disruptions,
            )
            tasks.create_task(self.workload.send_load(fault.load))
            await asyncio.sleep(fault.load_before / self.workload.rate)
            began = monotonic()
            self.now = [fault.description]
            await injector.inject()
            self.now = []
            ended = monotonic()
            resumed_after = _seconds_since(ended) if await injector.probe_delivery(RESUME_TIMEOUT) else None
            if resumed_after is None:
                await self._restart_services(fault)
        # The next fault has to wait, because a reset or a kill could free notifications that are stuck.
        finished_after = _seconds_since(ended) if await self._wait_until_finished() else None
        if fault.kind is FaultKind.FAILOVER:
            await self.network.fence_old_primary()
        return Outage(
            what=fault.description,
            at=round(began - started, 2),
            seconds=round(ended - began, 2),
            resumed_after=resumed_after,
            finished_after=finished_after,
            missed_step=injector.missed_step,
            unconfirmed=injector.unconfirmed,
        )

    async def _restart_services(self, fault: PlannedFault) -> None:
        """Help as an operator would. The proof has failed, but the remaining faults may find more."""
        if fault.kind is FaultKind.FAILOVER:
            await self.network.fence_old_primary()
        await asyncio.gather(*map(self.killer.kill, self.services))

    async def _wait_until_finished(self) -> bool:
        """Returns False if notifications stop finishing. Later calls do not wait for those again."""
        waiting: set[UUID] = set()
        changed_at = monotonic()
        while monotonic() - changed_at < STALL_SECONDS:
            with suppress(RemoteUnavailable):
                unfinished = await find_unfinished(self.tidings) - self._stuck
                if not unfinished:
                    return True
                if unfinished != waiting:
                    waiting = unfinished
                    changed_at = monotonic()
            await asyncio.sleep(POLL_SECONDS)
        self._stuck |= waiting
        return False


def _seconds_since(moment: float) -> float:
    return round(monotonic() - moment, 2)
