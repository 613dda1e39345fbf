"""Requests about a few users read no whole table, even while the statistics are from before an import."""

from functools import partial

import httpx
import msgspec
import pytest

from support.migrated import create_migrated_database
from support.servers import client_of, provision
from tidings.kit.postgres.database import Database
from tidings.kit.postgres.planner import PLAN_ONCE, planner_sql
from tidings.users.app import open_app
from users.plan_cases import ANALYSE, AUDIENCES, FILL, Call, calls_about

pytestmark = pytest.mark.expensive

ACCOUNTS = 2_000
NAMED = range(10, 110, 2)
ROWS_READ = """
    select relname, pg_stat_get_tuples_returned(oid) from pg_class where relnamespace = 'users'::regnamespace
"""
UNTIL_ANALYSED = {
    "mute": {"mutes_pkey"},
    "new category": {"opt_outs"},
    "export": {"opt_outs", "mutes", "suppressions"},
    "sign up": {"opt_outs"},
    "correct": {"opt_outs"},
    "import opt-outs": {"opt_outs_pkey"},
    "import accounts": {
        "opt_outs_pkey",
        "push_tokens_by_user",
        "replies_by_user",
        "audience_members_by_user",
        "followers_by_user",
        "mutes_pkey",
    },
}
"""The tables and indexes that a request may still read completely while their statistics are outdated."""
WHILE_EMPTY = ["details", "contacts", "import opt-outs", "import suppressions"]
"""The requests that even find the right index if the statistics say that all indexes are empty."""


async def send(users: httpx.AsyncClient, call: Call) -> None:
    if isinstance(call.body, str):
        response = await users.post(call.path, content=call.body, headers={"Content-Type": "text/csv"})
        assert '"failed":0' in response.text
    else:
        response = await users.request(call.method, call.path, json=call.body)
    assert response.is_success, response.text


async def count_rows_read(database: Database) -> dict[str, int]:
    """The rows read from each table and index. One request at a time uses only one session of the pool."""
    await database.fetch("select pg_stat_force_next_flush()")
    return dict(await database.fetch(ROWS_READ))


@pytest.mark.parametrize("statistics", ["empty", "outdated", "current"])
async def test_requests_read_no_whole_table(statistics, users_settings, service_token, postgres_admin_url):
    """Each request reads fewer rows from a table or an index than there are accounts."""
    url = await provision(await create_migrated_database(postgres_admin_url), "users")
    allowed = UNTIL_ANALYSED if statistics == "outdated" else {}
    calls = calls_about(NAMED)
    whole_scans = []
    async with (
        open_app(msgspec.structs.replace(users_settings, database_url=url), background=False) as app,
        client_of(app, partial(service_token, "users")) as users,
    ):
        database = app.state["collaborators"][Database]
        for name, audience in AUDIENCES.items():
            await send(users, Call("PUT", f"/audiences/{name}", {"name": name, **audience}))
        async with database.connection() as connection:
            if statistics != "empty":
                await connection.execute(FILL.format(first=2, last=4))
            await connection.execute(ANALYSE)
            await connection.execute(FILL.format(first=6, last=4 + 2 * ACCOUNTS))
            if statistics == "current":
                await connection.execute(ANALYSE)
        before = await count_rows_read(database)
        for name in WHILE_EMPTY if statistics == "empty" else calls:
            await send(users, calls[name])
            after = await count_rows_read(database)
            whole_scans += [
                f"{name}: {rows} rows of {relation}"
                for relation in sorted(after.keys() - allowed.get(name, ()))
                if (rows := after[relation] - before[relation]) >= ACCOUNTS
            ]
            before = after
    assert not whole_scans, "\n".join(whole_scans)


@pytest.mark.parametrize(
    ("change", "table"), [("time_zone = 'Asia/Tokyo'", "moves"), ("email = 'new@example.com'", "users")]
)
async def test_triggers_keep_no_plan_that_reads_a_whole_table(connection, change, table):
    """A session keeps the plans of a trigger, so they use an index even while the table is tiny."""
    scanned = "select seq_tup_read from pg_stat_xact_user_tables where relname = $1"
    await connection.execute(f"begin; {FILL.format(first=2, last=4)}; analyze {table}")
    await connection.execute("update users set confirmations = '{}'")
    await connection.execute("declare account cursor for select from users for update; move account")
    await connection.execute("set constraints all immediate")
    before = await connection.fetchval(scanned, table)
    await connection.execute(f"update users set {change} where current of account")  # noqa: S608 - our text
    assert await connection.fetchval(scanned, table) == before


async def test_new_opt_out_reads_no_other(connection):
    """The trigger for opt-outs that several users share also uses an index while the table is tiny."""
    scanned = "select seq_tup_read from pg_stat_xact_user_tables where relname = 'opt_outs'"
    await connection.execute(f"begin; {FILL.format(first=2, last=4)}; analyze opt_outs")
    before = await connection.fetchval(scanned)
    await connection.execute("insert into opt_outs (subject, channel, category) values ('a', 'email', '')")
    assert await connection.fetchval(scanned) == before


async def test_lists_of_users_are_planned_each_time(users_settings, service_token, postgres_admin_url):
    """These statements keep no plan, which could be from before an import."""
    url = await provision(await create_migrated_database(postgres_admin_url), "users")
    new_plans = "select coalesce(sum(custom_plans), 0) from pg_prepared_statements"
    async with (
        open_app(msgspec.structs.replace(users_settings, database_url=url), background=False) as app,
        client_of(app, partial(service_token, "users")) as users,
    ):
        database = app.state["collaborators"][Database]
        await send(users, Call("PUT", "/audiences/few", {"name": "few"}))
        await database.execute(FILL.format(first=NAMED.start, last=NAMED.stop))
        await database.execute(planner_sql(PLAN_ONCE, local=False))
        kept = []
        for name, statements in {"followers": 1, "mutes": 2, "members": 1, "receivers": 1}.items():
            before = await database.fetchval(new_plans)
            await send(users, calls_about(NAMED)[name])
            if await database.fetchval(new_plans) - before < statements:
                kept.append(name)
    assert kept == []


@pytest.mark.parametrize("is_analysed", [False, True])
async def test_search_reads_no_whole_table(is_analysed, users_settings, service_token, postgres_admin_url):
    """Rare, common and unknown words of names, and former addresses, are all found in indexes."""
    url = await provision(await create_migrated_database(postgres_admin_url), "users")
    cases = {"lüden": 5, "lüden, marg": 5, "1234 müller": 1, "nobody": 0, "former-12@example.com": 1}
    async with (
        open_app(msgspec.structs.replace(users_settings, database_url=url), background=False) as app,
        client_of(app, partial(service_token, "users")) as users,
    ):
        database = app.state["collaborators"][Database]
        async with database.connection() as connection:
            await connection.execute(FILL.format(first=2, last=2 * ACCOUNTS))
            await connection.execute(
                "update users set name = 'Margarete Müller-Lüdenscheidt ' || external_id"
            )
            await connection.execute("analyze users" if is_analysed else "select")
        fetched = "select seq_tup_read + idx_tup_fetch from pg_stat_user_tables where relname = 'users'"
        for text, count in cases.items():
            await database.fetch("select pg_stat_force_next_flush()")
            before = await database.fetchval(fetched)
            response = await users.post("/users/search", json={"text": text, "limit": 5})
            await database.fetch("select pg_stat_force_next_flush()")
            assert len(response.json()["users"]) == count, text
            assert await database.fetchval(fetched) - before < 100, text
