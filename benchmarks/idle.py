"""The load of an idle `tidings run all` on its servers: `.venv/bin/python benchmarks/idle.py`.

PostgreSQL is also the broker. After one email and a rest, the server logs every statement for a minute,
including `begin` and `commit`. Redis counts its commands, including those in scripts. The exit code is 1
if a limit is exceeded.
"""

import argparse
import asyncio
import re
import sys
from collections import Counter
from pathlib import Path

import asyncpg
import uvloop
from redis.asyncio import Redis

sys.path.insert(0, str(Path(__file__).parents[1] / "tests"))

from deploy.installation import PORTS, Installation
from simulator.running import running, settings_in
from support.commands import folder_for_homes

MAX_STATEMENTS, MAX_COMMANDS, MAX_CONNECTIONS = 150, 450, 8
REST_SECONDS = 70
"""An email causes work for a minute, such as storing when its API key was last used."""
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
    parser = argparse.ArgumentParser(description="Count what an idle process asks of its servers.")
    parser.add_argument("--details", action="store_true", help="list the statements and commands")
    details = parser.parse_args().details
    with folder_for_homes() as folder:
        statements, commands, connections = uvloop.run(_measure(folder))
    for (name, statement), count in statements.most_common() if details else ():
        print(f"{count:5} {name:32} {statement}")
    for name, count in commands.most_common() if details else ():
        print(f"{count:5} {'Redis':32} {name}")
    print(f"{statements.total():,} statements a minute, on at most {connections} connections")
    print(f"{commands.total():,} Redis commands a minute")
    sys.exit(
        statements.total() > MAX_STATEMENTS
        or commands.total() > MAX_COMMANDS
        or connections > MAX_CONNECTIONS
    )


async def _measure(folder: Path) -> tuple[Counter[tuple[str, str]], Counter[str], int]:
    async with (
        running(settings_in(folder)) as simulator,
        Installation(folder, simulator, rabbitmq=False) as installation,
        asyncpg.create_pool(installation.admin_url, min_size=1, max_size=1) as admin,
    ):
        await installation.run('tidings init secrets; tidings init database --broker --database "$ADMIN"')
        # In production, these servers' settings are errors, which a process checks more often.
        await installation.spawn("all", TIDINGS_ENVIRONMENT="development")
        await installation.until_ready(*PORTS)
        await installation.start()
        (await installation.http.post("/v1/notifications", json=EMAIL)).raise_for_status()
        await asyncio.sleep(REST_SECONDS)
        await admin.execute("alter system set log_line_prefix = '%a|'")
        await admin.execute("alter system set log_statement = 'all'")
        await admin.execute("select pg_reload_conf()")
        cache_url = installation.settings()["TIDINGS_CACHE_URL"]
        before = await _count_commands(cache_url)
        connections = 0
        for _ in range(60):
            await asyncio.sleep(1)
            connections = max(connections, await admin.fetchval(CONNECTIONS))
        commands = await _count_commands(cache_url) - before
        statements = Counter(STATEMENT.findall(await admin.fetchval("select pg_read_file('log')")))
        return statements, commands, connections


async def _count_commands(url: str) -> Counter[str]:
    """The commands that Redis has run so far, by name. The few of this function count too."""
    async with Redis.from_url(url.partition("?")[0]) as redis:
        found = await redis.info("commandstats")
    return Counter({name.removeprefix("cmdstat_"): one["calls"] for name, one in found.items()})


if __name__ == "__main__":
    main()
