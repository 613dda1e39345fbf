"""Whether one caller's large job delays another caller: `.venv/bin/python benchmarks/isolation.py`.

Beside each job, a second API key sends login codes and receipts to new users. Each time runs from the start
of the request to the step `sent` of the timeline. The exit code is 1 if a goal is missed or a request fails.
"""

import argparse
import asyncio
import json
import sys
from base64 import b64encode
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from itertools import cycle
from pathlib import Path
from typing import Any
from uuid import uuid4

import aiohttp
import uvloop
from engines import Engines, running_engines
from sink import Sink, running_sink
from tables import print_head, print_row
from tidings_running import Tidings
from welcome_email import TEMPLATE_ID, variables_for

from support.commands import folder_for_homes
from support.polling import eventually
from tidings.kit.telemetry.logs import configure_logging

GOALS = {"critical": 1.0, "normal": 5.0}
"""Seconds within which each email of the second key must be sent."""
EVERY = 0.2
BATCH = 1_000
LONGEST_JOB = 300
EMAIL = {"template_id": TEMPLATE_ID, "variables": variables_for()}

Json = dict[str, Any]


@dataclass(frozen=True)
class Caller:
    """An application with its own API key."""

    http: aiohttp.ClientSession
    key: str = field(repr=False)

    async def call(self, path: str, body: Json | str | None = None) -> Json:
        """Get a path, or post JSON or CSV to it."""
        headers = {"Authorization": f"Bearer {self.key}"}
        if isinstance(body, str):
            request = self.http.post(path, data=body, headers=headers | {"Content-Type": "text/csv"})
        else:
            request = self.http.request("POST" if body else "GET", path, json=body, headers=headers)
        async with request as response:
            return json.loads((await response.read()).splitlines()[-1])  # an import ends with its summary

    async def send(self, **fields: object) -> str:
        """Send a notification; returns its id."""
        return (await self.call("/v1/notifications", {"request_id": str(uuid4()), **EMAIL, **fields}))["id"]

    async def send_batches(self, items: list[Json], **defaults: object) -> None:
        """Send all items, one batch after the other."""
        for start in range(0, len(items), BATCH):
            some = [one | {"request_id": str(uuid4())} for one in items[start : start + BATCH]]
            body = {"defaults": EMAIL | defaults, "notifications": some}
            if refused := (await self.call("/v1/notifications/batch", body))["refused"]:
                sys.exit(f"{refused:,} notifications of a batch were rejected.")


def new_user() -> Json:
    """A recipient for `to`, who is not stored yet."""
    return {"external_id": (name := uuid4().hex), "email": f"{name}@example.com"}


async def _import(caller: Caller, ids: list[str]) -> None:
    rows = "".join(f"{one},{one}@example.com\n" for one in ids)
    await caller.call("/v1/users/import", f"external_id,email\n{rows}" + ",\n" * 500_000)


async def _event(caller: Caller, ids: list[str]) -> None:
    for start in range(0, len(ids), BATCH):
        await caller.call("/v1/topics/everyone/followers", {"add": ids[start : start + BATCH]})
    await caller.send(topic="everyone", to={"followers": True})


async def _small_events(caller: Caller, ids: list[str]) -> None:
    await caller.call("/v1/topics/team/followers", {"add": ids[:3]})
    await caller.send_batches([{"topic": "team", "to": {"followers": True}}] * (len(ids) // 10))


async def _batches(caller: Caller, ids: list[str]) -> None:
    await asyncio.gather(*(caller.send_batches([{"to": new_user()} for _ in ids[::4]]) for _ in range(4)))


async def _reminders(caller: Caller, ids: list[str]) -> None:
    due = datetime.now(UTC) + timedelta(seconds=1 + len(ids) / BATCH)
    await caller.send_batches([{"to": {"external_id": one}} for one in ids], send_at=due.isoformat())
    await asyncio.sleep((due - datetime.now(UTC)).total_seconds())


async def _attachments(caller: Caller, _: list[str]) -> None:
    email = {"attachments": [{"filename": "scan.pdf", "content": b64encode(bytes(10 * 2**20)).decode()}]}
    for _round in range(4):
        await asyncio.gather(*(caller.send(to=new_user(), email=email, priority="bulk") for _ in range(2)))


JOBS = {
    "An import, with 500,000 empty rows": _import,  # first, because it stores the users
    "One event for all users": _event,
    "Batches of events with three followers": _small_events,
    "Batches for new users, from four clients": _batches,
    "Reminders for the same second": _reminders,
    "Eight `bulk` emails with 10 MiB": _attachments,
}


def main() -> None:
    """Measure and print."""
    parser = argparse.ArgumentParser(description="Measure how long emails take beside another key's job.")
    parser.add_argument("--people", type=int, default=20_000, help="users in each job")
    parser.add_argument("--rabbitmq", action="store_true", help="use RabbitMQ as the broker")
    asked = parser.parse_args()
    configure_logging("benchmark", level="WARNING")
    with running_sink() as sink, running_engines() as engines, folder_for_homes() as folder:
        disturbing = uvloop.run(_measure(asked, engines, sink, folder))
    if disturbing:
        sys.exit(f"These jobs delayed the other caller for too long: {'; '.join(disturbing)}.")


async def _measure(asked: argparse.Namespace, engines: Engines, sink: Sink, folder: Path) -> list[str]:
    """Print the table. Returns the jobs beside which a goal was missed."""
    ids, disturbing = [f"customer-{number}" for number in range(asked.people)], []
    async with (
        Tidings(engines, sink, folder).running(rabbitmq=asked.rabbitmq) as running,
        aiohttp.ClientSession(running.urls[0], raise_for_status=True) as http,
    ):
        busy = Caller(http, running.key)
        other = Caller(http, (await busy.call("/v1/api-keys", {"name": "other", "scopes": ["*"]}))["key"])
        print_head("Job of one API key", "Slowest code", "Slowest receipt")
        for name, job in JOBS.items():
            async with asyncio.timeout(LONGEST_JOB):
                slowest = await measure_beside(asyncio.create_task(job(busy, ids)), other)
            print_row(name, *(f"{slowest[priority]:.2f} s" for priority in GOALS))
            if any(slowest[priority] > goal for priority, goal in GOALS.items()):
                disturbing.append(name)
    return disturbing


async def measure_beside(job: asyncio.Task[object], caller: Caller) -> dict[str, float]:
    """Send until the job and its backlog are done. Returns the longest time of each priority."""

    async def finish() -> None:
        await job
        waiting = BATCH
        while waiting > 1 / EVERY:  # the caller's own newest emails
            await asyncio.sleep(1)
            waiting = sum(one["waiting"] for one in (await caller.call("/v1/statistics/backlog"))["channels"])

    finishing, requests, priorities = asyncio.create_task(finish()), [], cycle(GOALS)
    while not finishing.done():
        sending = asyncio.create_task(caller.send(to=new_user(), priority=(priority := next(priorities))))
        requests.append((priority, datetime.now(UTC), sending))
        await asyncio.sleep(EVERY)
    await finishing
    slowest = dict.fromkeys(GOALS, 0.0)
    for priority, began, sending in requests:
        seconds = (await sent_at(caller, await sending) - began).total_seconds()
        slowest[priority] = max(slowest[priority], seconds)
    return slowest


async def sent_at(caller: Caller, notification_id: str) -> datetime:
    """Wait until a notification is sent, and return the time from its timeline."""

    async def times() -> list[str]:
        timeline = (await caller.call(f"/v1/notifications/{notification_id}"))["timeline"]
        return [step["at"] for step in timeline if step["status"] == "sent"]

    await eventually(times)
    return datetime.fromisoformat((await times())[0])


if __name__ == "__main__":
    main()
