"""Broadcasts as users send them, beside django-post-office: `.venv/bin/python benchmarks/broadcast.py`.

Each case of `broadcast_cases.py` starts `tidings up` with one worker for each channel, and sends one
broadcast. It is measured from the request until the last result is recorded. The providers' CPU time
does not count.

A distant provider is 20 ms away, and takes 80 ms more to accept a message. django-post-office sends the same
newsletter to the same mail server, with `send_many`, rendering on delivery, batches of 2,000, two processes,
and a log of failures only. Like Tidings, it has ten connections to the distant server.
"""

import argparse
import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from time import perf_counter

import asyncpg
import uvloop
from broadcast_cases import CASES, DISTANT, Case, dkim_key, prepare, settings_of
from end_to_end import cpu_for_each
from engines import Cpu, Engines, running_engines
from peers_running import install_peers, running_post_office
from sink import Sink, running_sink
from tables import print_head, print_row
from tidings_running import Tidings

from support.commands import folder_for_homes
from tidings.client.sdk import Tidings as Client
from tidings.contracts.broadcasts import NewBroadcast
from tidings.contracts.codes import Channel
from tidings.contracts.templates import RenderRequest
from tidings.kit.telemetry.logs import configure_logging

SLOW_SHARE = 3
"""A slow case has a third of the recipients."""
SLOWEST = 4
"""Notifications a second. A slower broadcast ends the measurement."""
_SIZE = """
select sum(pg_total_relation_size(relid)) from pg_stat_user_tables where schemaname <> 'broker'
"""
"""Bytes of tables and indexes. The broker's tables do not count, because they shrink again."""


@dataclass(frozen=True, slots=True)
class Figures:
    """One broadcast. The figures are rounded as they are printed, so that readers can check each ratio."""

    people: int
    per_second: int
    cpu_us: int
    stored_bytes: int

    def show(self, title: str) -> None:
        """Print a row of the table."""
        stored = f"{self.stored_bytes / 1000:.1f} KB"
        print_row(title, f"{self.people:,}", f"{self.per_second:,}", f"{self.cpu_us:,} µs", stored)


def main() -> None:
    """Measure and print."""
    parser = argparse.ArgumentParser(description="Measure broadcasts, and compare with django-post-office.")
    parser.add_argument("--cases", nargs="+", choices=CASES, default=list(CASES))
    parser.add_argument("--people", type=int, default=3_000, help="recipients of each broadcast")
    asked = parser.parse_args()
    configure_logging("benchmark", level="WARNING")
    install_peers()
    with running_sink() as sink, running_engines() as engines, folder_for_homes() as folder:
        uvloop.run(_run_cases([CASES[name] for name in asked.cases], asked.people, engines, sink, folder))


async def _run_cases(cases: list[Case], everyone: int, engines: Engines, sink: Sink, folder: Path) -> None:
    tidings, ratios = Tidings(engines, sink, folder / "home"), []
    print_head("Broadcast", "Recipients", "A second", "CPU for each", "Stored for each")
    for case in cases:
        people = everyone // SLOW_SHARE if case.slow else everyone
        async with (
            tidings.running(settings_of(case, sink, folder), rabbitmq=case.rabbitmq) as running,
            Client(running.urls[0], running.key) as client,
        ):
            send = partial(_send, client, await prepare(client, case, people), sink, people)
            sink.reset(case.pace)
            ours = await _measure(send, running.cpu, engines.database, people)
            email = await _email_for_django(client, case)
        ours.show(case.title)
        if case.compared:
            key = dkim_key(folder) if case.signed else None
            async with running_post_office(
                engines, sink, email, people, dkim_key=key, distant=case.pace is DISTANT
            ) as peer:
                sink.reset(case.pace)
                theirs = await _measure(peer.send, peer.cpu, peer.database, people)
            theirs.show("… with django-post-office")
            ratios.append((case.title, ours.per_second / theirs.per_second, theirs.cpu_us / ours.cpu_us))
    if ratios:
        print_head("Broadcast", "Rate: Tidings ÷ django-post-office", "CPU: django-post-office ÷ Tidings")
    for title, rate, cpu in ratios:
        print_row(title, f"{rate:.1f}", f"{cpu:.1f}")


async def _measure(
    send: Callable[[], Awaitable[None]], cpu: Callable[[], Cpu], database: str, people: int
) -> Figures:
    size, before, began = await _size_of(database), cpu(), perf_counter()
    async with asyncio.timeout(60 + people / SLOWEST):
        await send()
    seconds, used = perf_counter() - began, cpu_for_each(before, cpu(), people)
    stored = await _size_of(database) - size
    return Figures(people, round(people / seconds), round(sum(used.values())), stored // people)


async def _send(client: Client, request: NewBroadcast, sink: Sink, people: int) -> None:
    """Send a broadcast, and wait until all results are recorded.

    Raises:
        ValueError: a recipient did not get the notification.
    """
    broadcast, due = await client.broadcasts.send(request), 0.0
    while True:
        await asyncio.sleep(0.05)
        # Reading the progress uses CPU time, so it is rare while the sink shows that more is to come.
        if (
            request.notification.channel is not Channel.INBOX
            and sink.messages < people
            and perf_counter() < due
        ):
            continue
        progress, due = (await client.broadcasts.read(broadcast.id)).progress, perf_counter() + 2
        if progress.failed or progress.skipped:
            raise ValueError(f"The broadcast did not reach everyone: {progress}")
        if progress.sent + progress.delivered >= people:
            return


async def _email_for_django(client: Client, case: Case) -> dict[str, str]:
    """The email of a case as Tidings has compiled it, with variables in Django's syntax."""
    person = {"name": "{{name}}", "external_id": "{{external_id}}"}
    email = (await client.authoring.render(case.template, RenderRequest(variables={"person": person}))).email
    return {"subject": email.subject, "content": email.text, "html_content": email.html}


async def _size_of(database: str) -> int:
    connection = await asyncpg.connect(database)
    try:
        return int(await connection.fetchval(_SIZE))
    finally:
        await connection.close()


if __name__ == "__main__":
    main()
