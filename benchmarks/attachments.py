"""Memory and delays while a large file goes to many users: `.venv/bin/python benchmarks/attachments.py`.

Meanwhile the same API key sends small emails with the same template, through the same provider. Each row has
new processes. The exit code is 1 if a goal is missed.
"""

import argparse
import asyncio
import random
import re
import sys
from base64 import b64encode
from dataclasses import dataclass
from itertools import product
from pathlib import Path
from time import monotonic
from urllib.parse import urlsplit
from uuid import uuid4

import aiohttp
import asyncpg
import uvloop
from broadcast_cases import PROVIDERS, dkim_key
from engines import running_engines
from isolation import EMAIL, GOALS, Caller, Json, measure_beside, new_user
from sink import Sink, running_sink
from tables import print_head, print_row
from tidings_running import Tidings

from support.answering import answering
from support.commands import folder_for_homes
from tidings.kit.telemetry.logs import configure_logging

FILE = random.Random(1).randbytes(9 * 2**20)  # noqa: S311 - no secret
MAX_MIB = 400
LONGEST_ROW = 1_800
_UNSENT = """
select distinct status, reason from gateway.notifications where group_id = any($1) and status <> 'sent'
"""


@dataclass(frozen=True)
class Case:
    """A way to send the file. The users are shared among the `priorities`."""

    title: str
    provider: str = "smtp"
    by_url: bool = False
    copies: int = 0
    priorities: tuple[str, ...] = ("normal",)


CASES = {
    "stored": Case("In the request"),
    "url": Case("From a URL", by_url=True),
    "copies": Case("With four separate copies", copies=4),
    "ses": Case("Through SES", provider="ses"),
    "priorities": Case("In all three priorities", priorities=("critical", "normal", "bulk")),
}


def main() -> None:
    """Measure and print."""
    parser = argparse.ArgumentParser(description="Measure memory and delays while 9 MiB go to many users.")
    parser.add_argument("--people", type=int, nargs="+", default=[50, 500], help="users who get the file")
    parser.add_argument("--cases", nargs="+", choices=CASES, default=["stored"], help="ways to send it")
    parser.add_argument("--rabbitmq", action="store_true", help="use RabbitMQ as the broker")
    asked = parser.parse_args()
    configure_logging("benchmark", level="WARNING")
    with running_sink() as sink, running_engines() as engines, folder_for_homes() as folder:
        tidings = Tidings(engines, sink, folder / "home", users=1)
        print_head("File", "Users", "All sent", "Worker", "Gateway", "Slowest code", "Slowest receipt")
        met = [
            uvloop.run(
                _measure(
                    tidings,
                    _write_settings(CASES[name], sink, folder),
                    CASES[name],
                    people,
                    rabbitmq=asked.rabbitmq,
                )
            )
            for name, people in product(asked.cases, asked.people)
        ]
    if not all(met):
        sys.exit(f"A goal was missed: less than {MAX_MIB} MiB, and these seconds for small emails: {GOALS}.")


def _write_settings(case: Case, sink: Sink, folder: Path) -> dict[str, str]:
    """The settings for a provider. SMTP uses TLS and DKIM, which both need memory."""
    file = folder / "providers.toml"
    file.write_text(
        f'[providers.sink]\nkind = "{case.provider}"\n{PROVIDERS[case.provider].format(sink=sink)}'
    )
    return {"TIDINGS_EMAIL_PROVIDERS_FILE": str(file), "TIDINGS_EMAIL_DKIM_KEY_FILE": str(dkim_key(folder))}


async def _measure(
    tidings: Tidings, settings: dict[str, str], case: Case, people: int, *, rabbitmq: bool
) -> bool:
    """Print a row. Returns whether it meets the goals."""
    async with (
        answering(b"HTTP/1.0 200 OK\r\n\r\n" + FILE) as files,
        tidings.running(
            settings | {"TIDINGS_EMAIL_ATTACHMENT_HOSTS": urlsplit(files.url).netloc}, rabbitmq=rabbitmq
        ) as running,
        aiohttp.ClientSession(running.urls[0], raise_for_status=True) as http,
        asyncio.timeout(LONGEST_ROW),
    ):
        caller = Caller(http, running.key)
        sending = asyncio.create_task(
            _send_file(caller, running.database, case, _email_options(case, files.url), people)
        )
        slowest = await measure_beside(sending, caller)
        peaks = [_read_peak_mib(running.stack.service_pid(name)) for name in ("email", "gateway")]
    delays = [f"{slowest[priority]:.2f} s" for priority in GOALS]
    print_row(case.title, str(people), f"{sending.result():.0f} s", *(f"{one} MiB" for one in peaks), *delays)
    return max(peaks) < MAX_MIB and all(slowest[priority] <= goal for priority, goal in GOALS.items())


def _email_options(case: Case, url: str) -> Json:
    source = {"url": url} if case.by_url else {"content": b64encode(FILE).decode()}
    return {
        "attachments": [{"filename": "report.pdf", **source}],
        "bcc": [new_user()["email"] for _ in range(case.copies)],
        # Copies must not have this header, so each is an email of its own.
        "headers": {"List-Unsubscribe": "<https://example.com/leave>"},
    }


async def _send_file(caller: Caller, database: asyncpg.Pool, case: Case, email: Json, people: int) -> float:
    """Returns the seconds until all emails are sent."""
    began = monotonic()
    users = [new_user() for _ in range(people)]
    groups = []
    for index, priority in enumerate(case.priorities):
        fields = {"to": users[index :: len(case.priorities)], "email": email, "priority": priority}
        accepted = await caller.call("/v1/notifications", {"request_id": str(uuid4()), **EMAIL, **fields})
        groups.append(accepted["group_id"])
    while unsent := await database.fetch(_UNSENT, groups):
        if failures := [tuple(row) for row in unsent if row["reason"] not in {None, "paced"}]:
            raise RuntimeError(f"Emails were not sent at their first attempt: {failures}")
        await asyncio.sleep(0.5)
    return monotonic() - began


def _read_peak_mib(pid: int) -> int:
    return int(re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())[1]) // 1024


if __name__ == "__main__":
    main()
