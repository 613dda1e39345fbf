"""From the request to the mail server and the record of it: notifications a second, and the CPU they take."""

import asyncio
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from itertools import count, islice
from time import perf_counter
from urllib.parse import urlsplit

import msgspec
from engines import Cpu, Engines
from http_load import Job, run_job
from sink import Sink
from welcome_email import TEMPLATE_ID, variables_for

CALLERS = 32
"""At each address."""
PEOPLE = 1_000
"""How many users get all notifications in turn, if requests name them by Tidings' ids."""
CUSTOMERS = 30_000
"""How many users a system has if requests name them by their own ids."""
MAX_SECONDS = 150.0

_NUMBERS = count(step=10_000_000)


@dataclass(frozen=True, slots=True, kw_only=True)
class System:
    """What takes notifications, at one or several addresses, and sends them.

    `cpu` has the seconds that each of its processes, engines included, has used so far; `sent` tells how
    many of those accepted since a moment it has recorded as sent. `people` are Tidings' ids of users.
    `pids` are its own processes, without their children and without the `engines`.
    """

    urls: list[str]
    people: Sequence[str] = ()
    pids: Sequence[int]
    engines: Engines
    cpu: Callable[[], Cpu]
    sent: Callable[[datetime], Awaitable[int]]
    key: str = ""


class Run(msgspec.Struct, frozen=True):
    """One measurement. `cpu_us` are microseconds of CPU for each notification, in all processes together.

    `accepted_per_second` counts until the last 202, and `per_second` until the last one is sent and recorded.
    """

    per_second: float
    accepted_per_second: float
    cpu_us: float
    by_process: dict[str, float]


def customer(number: int) -> dict[str, str]:
    """A user as an application names them."""
    return {"external_id": f"comparison-{number}", "email": f"ada{number}@example.com", "name": "Ada"}


async def run_through(
    system: System, sink: Sink, notifications: int, customers: Iterator[int] | None = None
) -> Run:
    """Request so many, one by one, and wait until the last is sent and recorded.

    Each request names the next of the `customers`. Without them, the system's `people` take turns.

    Raises:
        TimeoutError: that took longer than two and a half minutes.
        ValueError: a request was refused.
    """
    if customers is None:
        recipients = [{"user_id": person} for person in system.people]
    else:
        recipients = [{"to": customer(number)} for number in islice(customers, notifications)]
    jobs = _jobs(system, notifications, recipients)
    sink.reset()
    started, before = datetime.now(UTC), cpu_of(system, sink)
    async with asyncio.timeout(MAX_SECONDS):
        results = await asyncio.gather(*map(run_job, jobs))
        if any(set(result.statuses) != {"202"} for result in results):
            raise ValueError(f"The answers were {[result.statuses for result in results]}")
        await until_recorded(system, sink, notifications, started)
    ended, began = perf_counter(), min(result.began for result in results)
    accepted = max(result.began + result.seconds for result in results)
    used = cpu_for_each(before, cpu_of(system, sink), notifications)
    return Run(
        per_second=notifications / (ended - began),
        accepted_per_second=notifications / (accepted - began),
        cpu_us=sum(used.values()),
        by_process=used,
    )


async def until_recorded(system: System, sink: Sink, notifications: int, started: datetime) -> None:
    """Wait until so many notifications have been sent since `started`, and are recorded."""
    # Reading the sink's count costs nothing, but a query would use the database's CPU.
    while sink.messages < notifications:  # noqa: ASYNC110 - another process counts
        await asyncio.sleep(0.01)
    while await system.sent(started) < notifications:  # noqa: ASYNC110 - the same
        await asyncio.sleep(0.02)


def cpu_of(system: System, sink: Sink) -> Cpu:
    """The seconds that each process of a system and the mail server have used so far."""
    return system.cpu() | {"mail server": sink.cpu()}


def cpu_for_each(before: Cpu, after: Cpu, notifications: int) -> dict[str, float]:
    """Microseconds for each notification, by process."""
    return {name: (used - before[name]) / notifications * 1e6 for name, used in after.items()}


def _jobs(system: System, notifications: int, recipients: Sequence[Mapping[str, object]]) -> list[Job]:
    """For each address a client of its own, with its part of the notifications."""
    bodies = [
        {
            "request_id": "benchmark-@N@",
            "channel": "email",
            **recipient,
            "template_id": TEMPLATE_ID,
            "variables": variables_for("@N@"),
        }
        for recipient in recipients
    ]
    return [
        Job(
            host=address.hostname or "",
            port=address.port or 80,
            path="/v1/notifications",
            key=system.key,
            bodies=[msgspec.json.encode(body).decode() for body in bodies],
            requests=notifications // len(system.urls),
            connections=CALLERS,
            first=next(_NUMBERS),
        )
        for address in map(urlsplit, system.urls)
    ]
