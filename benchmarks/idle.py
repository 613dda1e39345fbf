"""The load of an idle `tidings run all` on PostgreSQL: `.venv/bin/python benchmarks/idle.py`.

PostgreSQL is also the broker. After one email and a rest, the server logs every statement for a minute,
including `begin` and `commit`. The exit code is 1 if a limit is exceeded.
"""

import argparse
import asyncio
import re
import sys
from collections import Counter
from pathlib import Path

import asyncpg
import uvloop

sys.path.insert(0, str(Path(__file__).parents[1] / "tests"))

from deploy.installation import Installation
from simulator.running import running, settings_in
from support.commands import folder_for_homes

MAX_STATEMENTS, MAX_CONNECTIONS = 420, 8
REST_SECONDS = 30
EMAIL = {
    "request_id": "1",
    "channel": "email",
    "to": "ada@example.com",
    "category": "general",
    "content": {"email": {"subject": "Hello", "text": "Hello"}},
}
STATEMENT = re.compile(r"^(tidings[^|]*)\|LOG:  (?:statement|execute [^:]*): \s*(.{0,70})", re.MULTILINE)
CONNECTIONS = "select count(*) from pg_stat_activity where application_name like 'tidings%'"


def main() -> None:
    """Measure and print."""
    parser = argparse.ArgumentParser(description="Count the statements and connections of an idle process.")
    parser.add_argument("--details", action="store_true", help="list the statements")
    details = parser.parse_args().details
    with folder_for_homes() as folder:
        statements, connections = uvloop.run(_measure(folder))
    for (name, statement), count in statements.most_common() if details else ():
        print(f"{count:5} {name:32} {statement}")
    print(f"{statements.total():,} statements a minute, on at most {connections} connections")
    sys.exit(statements.total() > MAX_STATEMENTS or connections > MAX_CONNECTIONS)


async def _measure(folder: Path) -> tuple[Counter[tuple[str, str]], int]:
    async with (
        running(settings_in(folder)) as simulator,
        Installation(folder, simulator, rabbitmq=False) as installation,
        asyncpg.create_pool(installation.admin_url, min_size=1, max_size=1) as admin,
    ):
        await installation.run('tidings init secrets; tidings init database --broker --database "$ADMIN"')
        await installation.start("all")
        (await installation.http.post("/v1/notifications", json=EMAIL)).raise_for_status()
        await asyncio.sleep(REST_SECONDS)
        await admin.execute("alter system set log_line_prefix = '%a|'")
        await admin.execute("alter system set log_statement = 'all'")
        await admin.execute("select pg_reload_conf()")
        connections = 0
        for _ in range(60):
            await asyncio.sleep(1)
            connections = max(connections, await admin.fetchval(CONNECTIONS))
        return Counter(STATEMENT.findall(await admin.fetchval("select pg_read_file('log')"))), connections


if __name__ == "__main__":
    main()
