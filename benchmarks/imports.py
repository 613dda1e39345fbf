"""The cost of an imported line in a small and in a large table of users.

Run `.venv/bin/python benchmarks/imports.py`, or with `--people 10000 100000`. It starts PostgreSQL, Valkey
and the user service on this machine, fills the table by SQL, and takes a minute or two. In each file, half of
the users are new, half have an external id, and a tenth have unsubscribed.
"""

import asyncio
import json
from argparse import ArgumentParser
from pathlib import Path
from urllib.parse import parse_qs, urlsplit

import aiohttp
import asyncpg
from contacts import engines, service
from engines import used_by_family

LINES = 4_000
PEOPLE = """
    insert into users.users (id, external_id, email, attributes)
    select
        ('01900000-0000-7000-8000-' || lpad(to_hex(number), 12, '0'))::uuid,
        'customer-' || number, 'p' || number || '@example.com', '{"plan": "free"}'
    from generate_series($1::int + 1, $2::int) as number
"""
# A connection reports its statistics when it ends, at the latest.
END_OTHERS = """
    select pg_terminate_backend(pid, 5000) from pg_stat_activity
    where backend_type = 'client backend' and pid <> pg_backend_pid()
"""
READ = """
    select coalesce(sum(seq_tup_read), 0) + (select sum(idx_tup_read) from pg_stat_user_indexes)
    from pg_stat_user_tables
"""


async def main(sizes: list[int]) -> None:
    with engines() as urls:
        folder = Path(parse_qs(urlsplit(urls[0]).query)["host"][0])
        postgres = int((folder / "postmaster.pid").read_text().split()[0])
        database = await asyncpg.connect(urls[0])
        await database.execute("alter system set autovacuum = off")  # its work is not the import's
        await database.execute("select pg_reload_conf()")
        async with service(*urls) as http, http.put("/audiences/list", json={"name": "List"}) as answer:
            answer.raise_for_status()
        print(
            f"{LINES:,} lines; for each line:\n\n{'users':>12}{'PostgreSQL, µs of CPU':>24}{'rows read':>12}"
        )
        for filled, size in zip([0, *sizes], sizes, strict=False):
            await database.execute(PEOPLE, filled, size)
            await database.execute("analyze; checkpoint; select pg_stat_force_next_flush()")
            before = await database.fetchval(READ)
            async with service(*urls) as http:
                started = used_by_family(postgres)
                await send(http, size)
                seconds = used_by_family(postgres) - started
            await database.execute(END_OTHERS)
            read = await database.fetchval(READ) - before
            print(f"{size:12,}{seconds / LINES * 1e6:24.0f}{read / LINES:12.1f}", flush=True)
        await database.close()


async def send(http: aiohttp.ClientSession, size: int) -> None:
    content = "external_id,email,unsubscribed\n" + "".join(line(place, size) for place in range(LINES))
    headers = {"Content-Type": "text/csv"}
    async with http.post("/users/import?audience=list", data=content, headers=headers) as answer:
        summary = json.loads((await answer.read()).splitlines()[-1])["summary"]
    if (summary["created"], summary["updated"]) != (LINES // 2, LINES // 2):
        raise RuntimeError(f"The import failed: {summary}")


def line(place: int, size: int) -> str:
    name = f"new-{size}-{place}" if place % 2 else str(1 + place * size // LINES)
    external_id = f"customer-{name}" if place // 2 % 2 else ""
    return f"{external_id},p{name}@example.com,{'yes' if place % 10 == 0 else 'no'}\n"


if __name__ == "__main__":
    parser = ArgumentParser(description=__doc__)
    parser.add_argument("--people", type=int, nargs="+", default=[10_000, 1_000_000])
    asyncio.run(main(sorted(parser.parse_args().people)))
