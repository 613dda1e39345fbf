"""The time of `tidings migrate users` on the data of release 1.4: `.venv/bin/python benchmarks/upgrade.py`.

PostgreSQL has its default memory, and waits for the disk. The tables have no statistics, as after a restore.
The script fails if the migration takes two minutes, or is silent for a quarter of a minute.
"""

import argparse
import asyncio
import os
import sys
from importlib.resources import files
from itertools import pairwise
from pathlib import Path
from time import perf_counter

import asyncpg
import psutil
import uvloop
from tables import print_head, print_row

sys.path.insert(0, str(Path(__file__).parents[1] / "tests"))

from support.postgres import POSTMASTERS, PostgresNode
from support.servers import create_database, provision
from tidings.kit.postgres.indexes import build_small_indexes
from tidings.kit.postgres.urls import connected

MAX_SECONDS = 120
MAX_SILENCE = 15
MIGRATIONS = sorted(Path(str(files("tidings.users")), "migrations").glob("[0-9]*.sql"))
LAST_MIGRATION_OF_1_4 = "0078"

# Of 20 users, 14 are accounts without `confirmed`, 2 accounts with it, and 4 guests. One guest has the email
# address of an account, and every fifth user has a phone. Addresses and names are in no order.
ADD_USERS = """
    insert into users (
        id, external_id, email, phone, name, locale, time_zone, attributes, preferences, confirmations
    )
    select lpad(to_hex(n), 32, '0')::uuid, case when n % 20 < 16 then 'customer-' || n end, email,
        case when n % 5 = 0 then '+4915' || lpad((n::bigint * 7919 % 100000007)::text, 9, '0') end,
        initcap(left(md5('first' || n), 6) || ' ' || left(md5('last' || n), 9)), 'en', 'Europe/Berlin',
        jsonb_build_object('plan', 'pro', 'orders', n % 17, 'tags', array['tea', 'coffee']),
        case when n % 7 = 0 then '{"categories": {"marketing": {"email": false}}}' else '{}' end::jsonb,
        case n % 20 when 14 then jsonb_build_object(email, now()) when 15 then '{}' end
    from generate_series(0, $1::int - 1) as n,
        concat(left(md5((case when n % 20 = 19 then n - 19 else n end)::text), 14), '@example.com') as email
"""
# Half of the switches that are off are opt-outs, which also have a row at the address.
ADD_CHOICES = """
    insert into opt_outs (subject, channel, category)
    select unnest(array[uuid_send(id), sha256(uuid_send(id))]), 'email', 'marketing' from users
    where preferences <> '{}' and email < '8';
    insert into mutes select id, 'order:' || name, '', '' from users where email < '2';
"""
DROP_INDEXES = """
    select string_agg('drop index ' || indexrelid::regclass, ';') as drop_all,
        string_agg(pg_get_indexdef(indexrelid), ';') as create_all
    from pg_index where indrelid = 'users'::regclass and not indisunique
"""
COUNT_KEPT = "select count(*) from users.users where confirmations -> lower(email) = 'null'"


async def _create_schema_of_1_4(connection: asyncpg.Connection) -> None:
    await connection.execute(
        "set search_path = users; "
        "create table migrations (number text primary key, run_at timestamptz not null default now())"
    )
    for script in MIGRATIONS:
        number = script.name.partition("_")[0]
        if number <= LAST_MIGRATION_OF_1_4:
            await connection.execute(script.read_text())
            await connection.execute("insert into migrations values ($1)", number)
    await build_small_indexes(connection, "tidings.users")


async def _store_users(connection: asyncpg.Connection, count: int) -> None:
    """It is faster to build the indexes afterwards."""
    drop_all, create_all = await connection.fetchrow(DROP_INDEXES)
    await connection.execute(drop_all)
    await connection.execute(ADD_USERS, count)
    await connection.execute(f"set maintenance_work_mem = '256MB'; {create_all}; {ADD_CHOICES}")


def _server_cpu_seconds() -> float:
    """The CPU time of PostgreSQL's processes, including those that have ended."""
    (postmaster,) = POSTMASTERS
    running = [
        one.info["cpu_times"]
        for one in psutil.process_iter(["ppid", "cpu_times"])
        if one.info["ppid"] == postmaster.pid
    ]
    return sum(postmaster.cpu_times()[:4]) + sum(one.user + one.system for one in running)


async def _run_command(url: str) -> list[float]:
    """Migrate and show the output; returns the times of the start and of each line."""
    times = [perf_counter()]
    process = await asyncio.create_subprocess_exec(
        *(sys.executable, "-m", "tidings.cli", "migrate", "users"),
        env=os.environ | {"TIDINGS_USERS_DATABASE_URL": url},
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.STDOUT,
    )
    async for line in process.stdout:
        times.append(perf_counter())
        print(line.decode(), end="", flush=True)
    if await process.wait():
        sys.exit("The migration has failed")
    return times


async def _measure(admin_url: str, count: int) -> bool:
    database = await create_database(admin_url)
    url = await provision(database, "users")
    async with connected(database) as admin, connected(url) as connection:
        await admin.execute("alter system set autovacuum = off")
        await admin.execute("select pg_reload_conf()")
        await _create_schema_of_1_4(connection)
        await _store_users(connection, count)
        await admin.execute("checkpoint")
        cpu_before = _server_cpu_seconds()
        times = await _run_command(url)
        cpu = _server_cpu_seconds() - cpu_before
        kept = await connection.fetchval(COUNT_KEPT)
    seconds = times[-1] - times[0]
    silence = max(later - earlier for earlier, later in pairwise(times))
    print_head(
        "Users", "Accounts that keep their address", "Time", "CPU time of PostgreSQL", "Longest silence"
    )
    print_row(f"{count:,}", f"{kept:,}", f"{seconds:.0f} s", f"{cpu:.0f} s", f"{silence:.0f} s")
    return seconds < MAX_SECONDS and silence < MAX_SILENCE


def main() -> None:
    """Measure and print."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--users", type=int, default=1_000_000)
    count = parser.parse_args().users
    postgres = PostgresNode(durable=True)
    try:
        postgres.start()
        is_met = uvloop.run(_measure(postgres.admin_dsn, count))
    finally:
        postgres.remove()
    sys.exit(0 if is_met else "The goal is missed")


if __name__ == "__main__":
    main()
