"""The look-ups behind imports and sends read little, even with statistics from the time of tiny tables."""

from contextlib import asynccontextmanager
from uuid import UUID

import pytest

from support.migrated import create_migrated_database
from support.servers import drop_database, open_schema, provision
from tidings.contracts.codes import Channel
from tidings.contracts.users import NewUser
from tidings.kit.postgres.planner import BY_KEY, PLAN_EACH_TIME, PLAN_ONCE, planner_sql
from tidings.users.erased_addresses import find_erased_addresses
from tidings.users.opt_outs.from_suppressions import converting_suppressions
from tidings.users.opt_outs.separate_guests import copy_refusals, delete_switches, store_refusals
from tidings.users.opt_outs.store import Choice, OptOuts
from users.plan_cases import ANALYSE, FILL

ACCOUNTS = 2_000
IDS = [UUID(int=number) for number in range(10, 110, 2)]
ADDRESSES = [f"new-{number}@example.com" for number in range(50)]
ROWS_READ = """
    select sum(pg_stat_get_xact_tuples_returned(oid)) from pg_class
    where relnamespace = 'users'::regnamespace and relname ~ $1
"""


async def forget_nothing(_connection, _user_ids):
    """These tests have no cache of contacts."""


OPT_OUTS = OptOuts(["a-secret"], forget_nothing)


@pytest.fixture(scope="module")
async def grown_database(postgres_admin_url):
    url = await create_migrated_database(postgres_admin_url)
    async with open_schema(await provision(url, "users"), "users") as database:
        await database.execute(FILL.format(first=2, last=4))
        await database.execute(ANALYSE)
        await database.execute(FILL.format(first=6, last=4 + 2 * ACCOUNTS))
        yield database
    await drop_database(postgres_admin_url, url)


@pytest.fixture(params=[PLAN_ONCE, PLAN_EACH_TIME], ids=["generic plan", "custom plan"])
async def transaction(request, grown_database):
    async with grown_database.dry_run() as connection:
        await connection.execute(f"discard plans; {planner_sql(request.param)}")
        yield connection


@asynccontextmanager
async def reads_fewer_than(rows, table, connection):
    before = await connection.fetchval(ROWS_READ, f"^{table}")
    yield
    assert await connection.fetchval(ROWS_READ, f"^{table}") - before < rows


async def test_erased_addresses(transaction):
    """An import looks up each of its addresses among those of erased users."""
    async with reads_fewer_than(ACCOUNTS, "erased_addresses", transaction):
        assert await find_erased_addresses(transaction, ADDRESSES, OPT_OUTS.keys) == set()


async def test_suppressions_before_a_change_of_address(transaction):
    """Only the suppressions of the changed users are read."""
    async with (
        reads_fewer_than(ACCOUNTS, "suppressions", transaction),
        converting_suppressions(transaction, IDS),
    ):
        pass


@pytest.mark.parametrize("table", ["users", "opt_outs"])
async def test_guests_of_accounts(transaction, table):
    """Accounts that stop and release their guests read only their own rows, and those at their addresses."""
    await transaction.execute(planner_sql(BY_KEY))
    unconfirm = (
        """update users set confirmations = '{}', preferences = '{"email": false}' where id = any($1)"""
    )
    await transaction.execute(unconfirm, IDS)
    refused = [(one, Choice(channel=Channel.EMAIL, category="marketing")) for one in IDS]
    async with reads_fewer_than(ACCOUNTS, table, transaction):
        await store_refusals(transaction, refused, OPT_OUTS.keys)
        await copy_refusals(transaction, IDS, OPT_OUTS.keys)
        assert len(await delete_switches(transaction, IDS, [])) == len(IDS)


async def test_opt_outs_at_addresses(transaction):
    """Imported opt-outs read only the users at their addresses."""
    lines = [(None, NewUser(email=address), [Choice(channel=Channel.EMAIL)]) for address in ADDRESSES]
    async with reads_fewer_than(ACCOUNTS, "users", transaction):
        await OPT_OUTS.refuse_at_addresses(transaction, lines)
