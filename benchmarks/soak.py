"""Use the recommended installation for two hours: `.venv/bin/python benchmarks/soak.py`.

`tidings serve` runs behind nginx with TLS, with a role of 20 connections. Each quarter of the time has the
same load, and begins with a broadcast. A deploy replaces the process during the first broadcast, so that the
second quarter and the last show the same process. The exit code is 1 if a goal is missed.
"""

import argparse
import asyncio
import json
import signal
import sys
from collections import Counter
from contextlib import suppress
from pathlib import Path

import httpx
import psutil
from redis.asyncio import Redis

sys.path.insert(0, str(Path(__file__).parents[1] / "tests"))

from soaking import people
from soaking.application import READERS, Application, Job, prepare
from soaking.ledger import Ledger, by_kind, count_arrivals
from soaking.record import Record

from support.browsers import open_browser
from support.commands import output_of
from support.hosted import HostedStack, production_stack
from support.ports import free_port_base
from tidings.kit.postgres.urls import connected

DEPLOY_AFTER_SECONDS = 10
SAMPLE_SECONDS = 2
PROGRESS_SECONDS = 300
LAST_ARRIVAL_SECONDS = 170
"""The last schedule has its second occurrence up to 150 seconds after its request."""
KEEP_INBOX_MESSAGES = {"TIDINGS_INBOX_MAX_MESSAGES": "100000"}
"""They are counted at the end."""
CONNECTIONS = "select count(*) from pg_stat_activity where usename = $1"


def main() -> None:
    """Run, and print the results."""
    parser = argparse.ArgumentParser(description="Use `tidings serve` for a long time, and look for wear.")
    parser.add_argument("--minutes", type=float, default=120, help="the length of the run (default: 120)")
    faults = asyncio.run(_soak(parser.parse_args().minutes * 60))
    print("\n".join(faults) or "All goals are reached.")
    sys.exit(bool(faults))


async def _soak(seconds: float) -> list[str]:
    """Returns a line for each goal that was missed."""
    second_port, ledger = free_port_base(), Ledger()
    async with production_stack(second_port, **KEEP_INBOX_MESSAGES) as stack:
        print(f"Until the end, the logs are in {stack.home.parent}", flush=True)
        record = await _use(stack, ledger, seconds, second_port)
        print(f"\n{record.table()}\n\nWaiting for the last digests and schedules", flush=True)
        await asyncio.sleep(LAST_ARRIVAL_SECONDS)
        arrivals = await count_arrivals(stack, READERS)
        print(f"{record.responses:,} responses, and {arrivals.total():,} messages: {by_kind(arrivals)}")
        await stack.stop(signal.SIGTERM)
        warnings, errors = _read_logs(stack)
        print(f"Warnings in the log: {dict(warnings)}")
    faults = {
        "Lost messages": by_kind(ledger.expected - arrivals),
        "Repeated or unwanted messages": by_kind(arrivals - ledger.expected),
        "Failures": dict(record.failures),
        "Errors in the log": dict(errors),
        "Changed by more than a tenth": record.unsteady(),
    }
    return [f"{name}: {found}" for name, found in faults.items() if found]


async def _use(stack: HostedStack, ledger: Ledger, seconds: float, second_port: int) -> Record:
    url, api_key = stack.gateway, stack.ready["api_key"]
    headers = {"Authorization": f"Bearer {api_key}"}
    async with (
        httpx.AsyncClient(base_url=url, headers=headers, timeout=30) as http,
        open_browser() as browser,
    ):
        await prepare(http, stack.simulator)
        record = Record(seconds)
        application = Application(http, ledger, record)
        async with people.serving_site(application, url) as site, asyncio.TaskGroup() as tasks:
            for job, interval in application.jobs().items():
                tasks.create_task(_repeat(job, interval, record))
            tasks.create_task(people.use_console(browser, record, url, api_key))
            tasks.create_task(people.stay(browser, record, url, f"{site}/{READERS[0]}"))
            for reader in READERS[1:]:
                tasks.create_task(people.come_and_go(browser, record, url, f"{site}/{reader}"))
            tasks.create_task(_deploy(stack, record, second_port))
            tasks.create_task(_sample(stack, record))
            tasks.create_task(_show_progress(record))
    return record


async def _repeat(job: Job, interval: float, record: Record) -> None:
    due = 0.0
    while due < record.seconds:
        await asyncio.sleep(due - record.elapsed)
        try:
            await job()
        except httpx.HTTPError as error:
            record.fail(f"{job.__name__}: {error!r}")
        due += interval


async def _deploy(stack: HostedStack, record: Record, port: int) -> None:
    await asyncio.sleep(DEPLOY_AFTER_SECONDS)
    async with stack.next_copy(port) as earlier:
        if code := await earlier.end(signal.SIGTERM):
            record.fail(f"The earlier copy ended with {code}")
    print(f"The deploy ended after {record.elapsed:.0f} s", flush=True)


async def _sample(stack: HostedStack, record: Record) -> None:
    async with (
        connected(stack.plan.admin_url) as database,
        Redis.from_url(stack.variables["REDIS_URL"]) as redis,
    ):
        while not record.is_over:
            record.add("Connections to PostgreSQL", await database.fetchval(CONNECTIONS, stack.plan.role))
            record.add("Clients of Redis", (await redis.info("clients"))["connected_clients"] - 1)
            with suppress(psutil.NoSuchProcess):  # a child has just ended
                processes = stack.processes()
                record.add("Memory in MiB", sum(one.memory_info().rss for one in processes) / 2**20)
                record.add("Open files and sockets", sum(one.num_fds() for one in processes))
            await asyncio.sleep(SAMPLE_SECONDS)


async def _show_progress(record: Record) -> None:
    while record.elapsed + PROGRESS_SECONDS < record.seconds:
        await asyncio.sleep(PROGRESS_SECONDS)
        failures = record.failures.total()
        print(
            f"{record.elapsed / 60:.0f} min: {record.responses:,} responses, {failures} failures", flush=True
        )


def _read_logs(stack: HostedStack) -> tuple[Counter[str], Counter[str]]:
    """Count the warnings and the errors of both copies, and print the first line of each kind.

    A line that is not JSON is an error too.
    """
    warnings: Counter[str] = Counter()
    errors: Counter[str] = Counter()
    for home in stack.home.parent.glob("serve*"):
        for line in output_of(home).splitlines():
            entry = json.loads(line) if line.startswith("{") else {"level": "error", "event": line}
            if entry["level"] != "info":
                counts = warnings if entry["level"] == "warning" else errors
                if entry["event"] not in counts:
                    print(line)
                counts[entry["event"]] += 1
    return warnings, errors


if __name__ == "__main__":
    main()
