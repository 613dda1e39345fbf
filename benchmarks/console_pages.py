"""Measures the console with a million notifications: `.venv/bin/python benchmarks/console_pages.py`.

It fills `tidings up` with one month of notifications (`console_rows.py`), and requests each main page as a
browser does, without its scripts and frames. It fails if a median is not below the goal.
"""

import argparse
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from statistics import median
from time import perf_counter

import asyncpg
import httpx
import uvloop
from console_rows import add_content, fill, wait_for_counts
from engines import Engines, running_engines
from gateway_rows import open_pool
from tables import print_head, print_row

from support.commands import folder_for_homes
from support.stack import Stack
from tidings.kit.telemetry.logs import configure_logging

GOAL_MS = 100
WARM_UP = 3
ZONE = "Europe/Berlin"
"""The reader's time zone. Days in UTC would be quicker to read."""
PAGES = (
    ("Overview", "/", "in the last 24 hours"),
    ("Overview, 30 days", "/?period=month", "in the last 30 days"),
    ("Results by template", "/results", 'id="groups"'),
    ("Results by template, 30 days", "/results?period=month", 'id="groups"'),
    ("Results by mailbox provider, 30 days", "/results?period=month&split=mailbox_provider", 'id="groups"'),
    ("Results by broadcast, 30 days", "/results?period=month&split=broadcast_id", 'id="groups"'),
    ("Results of Gmail by template, 30 days", "/results?period=month&mailbox_provider=gmail", 'id="groups"'),
    ("Notifications", "/notifications", "/notifications/0"),
    ("Bounces of a template", "/notifications?status=bounced&template_id=order-created", "/notifications/0"),
    ("A notification", "/notifications/{notification}", "{email}"),
    ("Broadcasts", "/broadcasts", "Newsletter 1"),
    ("A broadcast", "/broadcasts/{broadcast}", "Newsletter 1"),
    ("Dead letters", "/dead-letters", "451 Try again later"),
    ("Users", "/people", "shopper"),
    ("A user", "/people/{person}", "{email}"),
    ("A template", "/templates/order-created", "All results"),
    ("Search by name", "/search?q=amara", "Amara"),
    ("Search by address", "/search?q={email}", "{email}"),
    ("Search by phone number", "/search?q=%2B{digits}", "{email}"),
    ("Search by the last digits of a number", "/search?q={last_digits}", "{email}"),
    ("Search by subject", "/search?q=payment+reminder", "Payment Reminder"),
    ("Search without a result", "/search?q=no+such+words", "no such words"),
)
"""The title, the address, and a text that shows that the page has its content."""
_EXAMPLES = """
select n.id as notification, n.broadcast_id as broadcast, u.id as person, u.email,
    substr(u.phone, 2) as digits, right(u.phone, 7) as last_digits
from (select * from notifications where broadcast_id is not null order by id offset 99 limit 1) n
join users.users u on u.id = n.user_id::uuid
"""


def main() -> None:
    """Measure and print."""
    parser = argparse.ArgumentParser(description="Measure the pages of the console in a full installation.")
    parser.add_argument("--rows", type=int, default=1_000_000, help="notifications; at least 10,000")
    parser.add_argument("--rounds", type=int, default=15, help="requests for each page")
    asked = parser.parse_args()
    configure_logging("benchmark", level="WARNING")
    with running_engines() as engines, folder_for_homes() as folder:
        slow = uvloop.run(_measure(asked, engines, folder))
    if slow:
        sys.exit(f"Not below {GOAL_MS} ms: {'; '.join(slow)}")


@asynccontextmanager
async def filled_system(engines: Engines, home: Path, rows: int) -> AsyncIterator[tuple[Stack, asyncpg.Pool]]:
    """A running system with this number of notifications, and its database."""
    began = perf_counter()
    stack = await Stack.start(home, options=engines.options)
    try:
        await add_content(stack)
    finally:
        await stack.stop()
    await fill(engines, rows)
    stack = await Stack.start(home, options=engines.options)
    try:
        async with open_pool(engines.database) as pool:
            await wait_for_counts(pool)
            print(f"Filled with {rows:,} notifications in {perf_counter() - began:.0f} s.")
            yield stack, pool
    finally:
        await stack.stop()


async def _measure(asked: argparse.Namespace, engines: Engines, folder: Path) -> list[str]:
    """Returns the titles of the pages that miss the goal."""
    slow = []
    async with (
        filled_system(engines, folder / "home", asked.rows) as (stack, pool),
        httpx.AsyncClient(
            base_url=stack.ready["console"]["url"], follow_redirects=True, timeout=60
        ) as browser,
    ):
        examples = dict(await pool.fetchrow(_EXAMPLES))
        browser.cookies["time_zone"] = ZONE
        await browser.post("/sign-in", data={"key": stack.ready["api_key"]})
        print_head("Page", "Median", "Slowest")
        for title, path, text in PAGES:
            wanted = path.format(**examples), text.format(**examples)
            times = [await _time(browser, *wanted) for _ in range(WARM_UP + asked.rounds)][WARM_UP:]
            if None in times:
                print_row(title, "wrong page", "")
            else:
                print_row(title, f"{median(times):.0f} ms", f"{max(times):.0f} ms")
            if None in times or median(times) >= GOAL_MS:
                slow.append(title)
    return slow


async def _time(browser: httpx.AsyncClient, path: str, text: str) -> float | None:
    """Milliseconds until the whole page has arrived. None if it is an error, or lacks the text."""
    began = perf_counter()
    page = await browser.get(path)
    took = 1000 * (perf_counter() - began)
    return took if page.is_success and text in page.text else None


if __name__ == "__main__":
    main()
