"""How soon an email is sent, with each broker: `.venv/bin/python benchmarks/latency.py`.

It measures ordinary emails on an idle system, then critical ones during a broadcast. Each time runs from the
start of the request to the step `sent` of the timeline. The exit code is 1 if a goal is missed.
"""

import argparse
import asyncio
import sys
from collections.abc import Callable
from datetime import UTC, datetime
from math import ceil
from pathlib import Path
from uuid import UUID, uuid4

import uvloop
from broadcast_cases import CASES, prepare, settings_of
from engines import Engines, running_engines
from sink import Sink, running_sink
from tables import print_head, print_row
from tidings_running import Tidings
from welcome_email import TEMPLATE_ID, variables_for

from support.commands import folder_for_homes
from support.polling import eventually
from tidings.client.sdk import Tidings as Client
from tidings.contracts.codes import Channel, Priority, Status
from tidings.contracts.notifications import NewNotification
from tidings.kit.telemetry.logs import configure_logging

WARM_UP = 5
IDLE_EVERY, CRITICAL_EVERY = 0.15, 0.04
GOAL = 0.25
"""Seconds within which 99 % of the critical emails must be sent."""


def main() -> None:
    """Measure and print."""
    parser = argparse.ArgumentParser(description="Measure how soon an email is sent.")
    parser.add_argument("--idle", type=int, default=30, help="emails on the idle system")
    parser.add_argument("--critical", type=int, default=300, help="emails during the broadcast, at most")
    parser.add_argument("--during", choices=("signed", "distant", "short"), default="signed")
    parser.add_argument("--people", type=int, default=15_000, help="recipients of that broadcast")
    asked = parser.parse_args()
    configure_logging("benchmark", level="WARNING")
    with running_sink() as sink, running_engines() as engines, folder_for_homes() as folder:
        slowest = uvloop.run(_measure(asked, engines, sink, folder))
    if slowest > GOAL:
        sys.exit(f"The 99th percentile of critical emails is above {GOAL * 1000:.0f} ms.")


async def _measure(asked: argparse.Namespace, engines: Engines, sink: Sink, folder: Path) -> float:
    """Print the table. Returns the highest 99th percentile of critical emails."""
    case, slowest = CASES[asked.during], 0.0
    print_head("Email", "Broker", "Emails", "Median", "99th percentile")
    # Each has its own installation, so that the rest of the previous broadcast is not sent.
    for broker, own in (("PostgreSQL", engines), ("RabbitMQ", await engines.for_second_installation())):
        tidings = Tidings(own, sink, folder / broker)
        async with (
            tidings.running(settings_of(case, sink, folder), rabbitmq=broker == "RabbitMQ") as running,
            Client(running.urls[0], running.key) as client,
        ):
            sink.reset(case.pace)
            people = running.people
            await _send(client, people[-WARM_UP:], Priority.NORMAL, IDLE_EVERY)
            idle = await _send(client, people[: asked.idle], Priority.NORMAL, IDLE_EVERY)
            _show("on an idle system", broker, idle)

            sink.reset(case.pace)
            await client.broadcasts.send(await prepare(client, case, asked.people))
            await eventually(lambda: sink.messages > 0)
            critical = await _send(
                client,
                people[: asked.critical],
                Priority.CRITICAL,
                CRITICAL_EVERY,
                until=lambda: sink.messages >= asked.people,
            )
            _show("critical, during a broadcast", broker, critical)
            slowest = max(slowest, _percentile(critical, 99))
    return slowest


async def _send(
    client: Client, people: list[str], priority: Priority, every: float, until: Callable[[], bool] = bool
) -> list[float]:
    """Send each person an email, without waiting for the one before. Returns the seconds that each took."""

    async def request(person: str) -> tuple[datetime, UUID]:
        notification = NewNotification(
            request_id=str(uuid4()),
            channel=Channel.EMAIL,
            user_id=person,
            template_id=TEMPLATE_ID,
            variables=variables_for(person),
            priority=priority,
        )
        return datetime.now(UTC), (await client.notifications.send(notification)).id

    requests = []
    for person in people:
        requests.append(asyncio.create_task(request(person)))
        await asyncio.sleep(every)
        if until():
            break
    seconds = []
    for began, notification_id in await asyncio.gather(*requests):
        timeline = (await client.notifications.wait(notification_id)).timeline
        (sent,) = (step.at for step in timeline if step.status is Status.SENT)
        seconds.append((sent - began).total_seconds())
    return seconds


def _percentile(seconds: list[float], percent: int) -> float:
    return sorted(seconds)[ceil(len(seconds) * percent / 100) - 1]


def _show(title: str, broker: str, seconds: list[float]) -> None:
    times = (f"{_percentile(seconds, percent) * 1000:,.0f} ms" for percent in (50, 99))
    print_row(title, broker, f"{len(seconds):,}", *times)


if __name__ == "__main__":
    main()
