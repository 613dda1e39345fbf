"""Whether an overload hurts only its sender: `.venv/bin/python benchmarks/overload.py`.

The capacity is the number of emails that `tidings serve` accepts and sends in a second. One API key then
sends five times as many requests for a minute, and never waits for a response. Meanwhile, the same key sends
15 login codes, another key sends 15 receipts, and the health is checked 15 times, each on a new connection.
An email's time runs from the start of its request to the step `sent` of the timeline. At the end, the
script waits until the backlog is sent. The exit code is 1 if a goal is missed.
"""

import argparse
import asyncio
import sys
from collections.abc import Awaitable, Callable
from datetime import UTC, datetime
from functools import partial
from itertools import count
from math import inf
from pathlib import Path
from time import perf_counter
from urllib.parse import urlsplit

import aiohttp
import asyncpg
import msgspec
import uvloop
from end_to_end import CUSTOMERS, System, customer, run_through
from flood import TIMEOUT, Flood, FloodResult, run_flood
from isolation import Caller, new_user, sent_at
from memory import mib_of_families
from sink import Sink, running_sink
from tables import print_head, print_row
from tidings_installed import install_serve
from welcome_email import TEMPLATE_ID, variables_for

from support.commands import folder_for_homes
from tidings.kit.telemetry.logs import configure_logging

GOAL_SECONDS = 2.0
GOAL_SHARE = 0.99
MAX_CONNECTIONS = 8_000
PROBES = 15
WARM_UP = 500
CAPACITY_REQUESTS = 3_000
STALL_SECONDS = 30
"""If no email is sent for so long, the rest of the backlog counts as lost."""
STORED = "select request_id, status::text from gateway.notifications where request_id like 'flood-%'"


def main() -> None:
    """Measure and print."""
    parser = argparse.ArgumentParser(description="Measure how Tidings responds to more than it can accept.")
    parser.add_argument("--seconds", type=float, default=60, help="duration of the overload")
    parser.add_argument("--times", type=float, default=5, help="its rate, as a multiple of the capacity")
    asked = parser.parse_args()
    configure_logging("benchmark", level="WARNING")
    with running_sink() as sink, folder_for_homes() as folder:
        missed = uvloop.run(_measure(asked, sink, folder))
    if missed:
        sys.exit(f"These goals were missed: {'; '.join(missed)}.")


async def _measure(asked: argparse.Namespace, sink: Sink, folder: Path) -> list[str]:
    """Print the table. Returns the goals that were missed."""
    async with install_serve(folder / "serve", sink) as tidings:
        # The default time limits are part of the trial.
        del tidings.environment["TIDINGS_DATABASE_SECONDS"]
        del tidings.environment["TIDINGS_LOOK_UP_SECONDS"]
        async with tidings.running() as system:
            customers = count()
            await run_through(system, sink, WARM_UP, customers)
            capacity = (await run_through(system, sink, CAPACITY_REQUESTS, customers)).per_second
            print_head("Measurement", "Result")
            print_row("Capacity", f"{capacity:,.0f} a second")
            return await _overload(system, sink, _build_flood(system, asked.times * capacity, asked.seconds))


def _build_flood(system: System, rate: float, seconds: float) -> Flood:
    email = {"request_id": "flood-@N@", "template_id": TEMPLATE_ID, "variables": variables_for("@N@")}
    return Flood(
        port=urlsplit(system.urls[0]).port or 80,
        key=system.key,
        bodies=[msgspec.json.encode(email | {"to": customer(one)}).decode() for one in range(CUSTOMERS)],
        rate=rate,
        seconds=seconds,
        max_connections=MAX_CONNECTIONS,
    )


async def _overload(system: System, sink: Sink, flood: Flood) -> list[str]:
    """Send the flood with the probes beside it, and print the results. Returns the goals that were missed."""
    async with aiohttp.ClientSession(
        system.urls[0], connector=aiohttp.TCPConnector(force_close=True), raise_for_status=True
    ) as http:
        busy = Caller(http, system.key)
        other = Caller(http, (await busy.call("/v1/api-keys", {"name": "other", "scopes": ["*"]}))["key"])
        sink.reset()
        probe = partial(_repeat, seconds=flood.seconds)
        result, codes, receipts, checks, memory = await asyncio.gather(
            run_flood(flood),
            probe(partial(_start_email, busy, "critical")),
            probe(partial(_start_email, other, "normal")),
            probe(partial(_time_health_check, http)),
            probe(partial(asyncio.to_thread, mib_of_families, system.pids)),
        )
        goals = _report_responses(result)
        print_row("Memory", f"{', '.join(f'{one:.0f}' for one in memory)} MiB")
        goals |= await _report_backlog(system, sink, result)
        code_seconds = [await _seconds_until_sent(busy, one) for one in codes]
        receipt_seconds = [await _seconds_until_sent(other, one) for one in receipts]
    print_row("Login codes", _list_seconds(code_seconds))
    print_row("Receipts of another key", _list_seconds(receipt_seconds))
    print_row("Health checks", _list_seconds(checks))
    goals["each login code arrives in time"] = max(code_seconds) <= GOAL_SECONDS
    goals["another key is served"] = max(receipt_seconds) < inf
    goals["each health check passes in time"] = max(checks) <= GOAL_SECONDS
    return [goal for goal, is_met in goals.items() if not is_met]


async def _repeat[T](probe: Callable[[], Awaitable[T]], *, seconds: float) -> list[T]:
    """The results of `PROBES` calls, which start at even intervals during these `seconds`."""
    calls = []
    for _ in range(PROBES):
        await asyncio.sleep(seconds / (PROBES + 1))
        calls.append(asyncio.ensure_future(probe()))
    return await asyncio.gather(*calls)


async def _start_email(caller: Caller, priority: str) -> tuple[datetime, str] | None:
    """The start of a request and the id of its notification; None if it was not accepted."""
    began = datetime.now(UTC)
    try:
        async with asyncio.timeout(TIMEOUT):
            return began, await caller.send(to=new_user(), priority=priority)
    except aiohttp.ClientError, TimeoutError:
        return None


async def _seconds_until_sent(caller: Caller, email: tuple[datetime, str] | None) -> float:
    if email is None:
        return inf
    began, notification_id = email
    return (await sent_at(caller, notification_id) - began).total_seconds()


async def _time_health_check(http: aiohttp.ClientSession) -> float:
    began = perf_counter()
    try:
        async with asyncio.timeout(TIMEOUT), http.get("/health/ready"):
            return perf_counter() - began
    except aiohttp.ClientError, TimeoutError:
        return inf


def _report_responses(result: FloodResult) -> dict[str, bool]:
    """Print how the flood was answered. Returns whether each goal is met."""
    answered = [one for one in result.responses if one.status in {"202", "429"}]
    share = sum(one.seconds <= GOAL_SECONDS for one in answered) / len(result.responses)
    print_row("Responses", ", ".join(f"{status}: {number:,}" for status, number in result.statuses.items()))
    print_row(f"202 or 429 within {GOAL_SECONDS:g} s", f"{share:.2%}")
    print_row("Slowest response", _list_seconds([max(one.seconds for one in result.responses)]))
    print_row("Most connections", f"{result.connections:,}")
    return {"the flood gets its responses in time": share >= GOAL_SHARE}


async def _report_backlog(system: System, sink: Sink, result: FloodResult) -> dict[str, bool]:
    """Wait for the accepted emails, and print what became of them. Returns whether each goal is met."""
    accepted = {f"flood-{one.number}" for one in result.responses if one.status == "202"}
    refused = {f"flood-{one.number}" for one in result.responses if one.status == "429"}
    unsent = accepted
    progress_at = perf_counter()
    async with asyncpg.create_pool(system.engines.database, min_size=1, max_size=1) as database:
        while True:
            stored = dict(map(tuple, await database.fetch(STORED)))
            left = {one for one in accepted if stored.get(one) != "sent"}
            if len(left) < len(unsent):
                progress_at = perf_counter()
            unsent = left
            if not unsent or perf_counter() - progress_at > STALL_SECONDS:
                break
            await asyncio.sleep(5)
    lost = max(len(unsent), len(accepted) - sink.messages)
    stored_in_error = len(refused & stored.keys())
    print_row("Lost after a 202", f"{lost:,}")
    print_row("Stored after a 429", f"{stored_in_error:,}")
    return {"no accepted email is lost": not lost, "no refused request is stored": not stored_in_error}


def _list_seconds(times: list[float]) -> str:
    return f"{', '.join(f'{one:.2f}' for one in times)} s"


if __name__ == "__main__":
    main()
