"""The CPU that a system uses while it is idle, and for each notification at a steady rate."""

import asyncio
from collections.abc import Iterator, Sequence
from time import perf_counter

import msgspec
from end_to_end import MAX_SECONDS, System, cpu_for_each, cpu_of
from paced import send_at
from sink import Sink


class SteadyCost(msgspec.Struct, frozen=True):
    """Microseconds of CPU for each notification, without what the idle system uses in the same time.

    `late_seconds` is the time from the last request until all were recorded. If it is more than about a
    second, the system did not keep up with the rate.
    """

    cpu_us: float
    by_process: dict[str, float]
    late_seconds: float


async def measure_idle(system: System, sink: Sink, seconds: float) -> dict[str, float]:
    """Busy cores by process, while no requests arrive."""
    before, began = cpu_of(system, sink), perf_counter()
    await asyncio.sleep(seconds)
    after, elapsed = cpu_of(system, sink), perf_counter() - began
    return {name: (used - before[name]) / elapsed for name, used in after.items()}


async def measure_steady(
    system: System, sink: Sink, moments: Sequence[float], customers: Iterator[int], idle: dict[str, float]
) -> SteadyCost:
    """Send a request at each moment. `idle` is the result of `measure_idle`."""
    before, began = cpu_of(system, sink), perf_counter()
    async with asyncio.timeout(moments[-1] + MAX_SECONDS):
        await send_at(moments, system, sink, customers)
    after, elapsed = cpu_of(system, sink), perf_counter() - began
    without_requests = {name: used + idle[name] * elapsed for name, used in before.items()}
    each = cpu_for_each(without_requests, after, len(moments))
    return SteadyCost(cpu_us=sum(each.values()), by_process=each, late_seconds=elapsed - moments[-1])
