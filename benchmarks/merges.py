"""The time of a merge, by the number of stored users: `.venv/bin/python benchmarks/merges.py`.

The user service runs in this process, and gets one request at a time. Each commit waits for the disk.
"""

import sys
from contextlib import AsyncExitStack
from functools import partial
from pathlib import Path
from statistics import median, quantiles
from time import perf_counter

import httpx
import structlog
import uvloop
from tables import print_head, print_row

sys.path.insert(0, str(Path(__file__).parents[1] / "tests"))

from support.postgres import PostgresNode
from support.servers import SERVICE_SECRET, ValkeyNode, client_of, create_database
from tidings.kit.postgres.urls import connected
from tidings.kit.security.auth import ServiceTokens
from tidings.users.app import open_app
from tidings.users.settings import UsersSettings

SIZES = (10_000, 100_000)
MERGES = 500

ADD_USERS = """
    insert into users.users (id, external_id, email, name, attributes)
    select gen_random_uuid(), 'user-' || n, n || '@example.com', 'Ada ' || n,
        jsonb_build_object('tags', array[n])
    from generate_series(0, $1::int - 1) as n
"""
# Each user has a list, a topic, a mute, an opt-out and a device, so that these tables grow too.
ADD_DATA = """
    set search_path = users;
    insert into audiences (id, name) values ('news', 'News');
    insert into audience_members select number, users.id from audiences, users;
    insert into followers (topic, user_id) select external_id, id from users;
    insert into mutes select id, external_id, '', '' from users;
    insert into opt_outs (subject, channel, category) select uuid_send(id), 'email', 'marketing' from users;
    insert into push_tokens (id, user_id, provider, token) select id, id, 'fcm', external_id from users;
    analyze;
"""


async def _time_merge(users: httpx.AsyncClient, number: int) -> float:
    began = perf_counter()
    response = await users.post(f"/users/user-{number}/merge", json={"from": f"user-{number + 1}"})
    response.raise_for_status()
    return (perf_counter() - began) * 1000


async def _measure(admin_url: str, cache_url: str) -> None:
    """Alternate between the sizes, so that other work on the machine affects both equally."""
    sign = partial(ServiceTokens("benchmark", SERVICE_SECRET).sign, "users", ["*"])
    async with AsyncExitStack() as stack:
        clients = {}
        for size in SIZES:
            url = await create_database(admin_url)
            settings = UsersSettings(
                port=0, service_secret=SERVICE_SECRET, database_url=url, cache_url=cache_url
            )
            app = await stack.enter_async_context(open_app(settings, background=False))
            clients[size] = await stack.enter_async_context(client_of(app, sign))
            async with connected(url) as connection:
                await connection.execute(ADD_USERS, size)
                await connection.execute(ADD_DATA)
        times: dict[int, list[float]] = {size: [] for size in SIZES}
        for number in range(MERGES):
            for size, users in clients.items():
                times[size].append(await _time_merge(users, number * size // MERGES))
    print_head("Stored users", "Median", "95th percentile")
    for size, measured in times.items():
        print_row(f"{size:,}", f"{median(measured):.1f} ms", f"{quantiles(measured, n=20)[-1]:.1f} ms")


def main() -> None:
    """Measure and print."""
    structlog.configure(wrapper_class=structlog.make_filtering_bound_logger("warning"))
    postgres = PostgresNode(durable=True)
    valkey = ValkeyNode()
    try:
        postgres.start()
        uvloop.run(_measure(postgres.admin_dsn, valkey.url))
    finally:
        valkey.stop()
        postgres.remove()


if __name__ == "__main__":
    main()
