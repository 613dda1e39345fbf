"""A migration that is killed after most of its work loses nothing."""

import signal
from contextlib import asynccontextmanager
from functools import partial
from urllib.parse import urlsplit

import pytest

from support.commands import output_of, start_command
from support.polling import eventually
from support.postgres import PostgresNode
from support.serving import ServiceProcess
from tidings.kit.postgres.urls import connected
from upgrades.conftest import PREVIOUS
from upgrades.test_pairs import Household, describe, has_spread_opt_outs

pytestmark = pytest.mark.expensive

# This trigger follows the copies for pairs, the drops, and the rewrite of the users.
HOLD_MIGRATION = """
create function public.hold() returns event_trigger language plpgsql set lock_timeout = 0 as $$
begin
    perform pg_advisory_xact_lock(1) from pg_event_trigger_ddl_commands()
    where starts_with(object_identity, 'begin_confirmations on ');
end
$$;
create event trigger hold on ddl_command_end execute function public.hold();
select pg_advisory_lock(1)
"""


@pytest.fixture
def postgres():
    """A server for this test alone."""
    node = PostgresNode()
    node.start()
    yield node
    node.remove()


@pytest.fixture
def postgres_admin_url(postgres):
    return postgres.admin_dsn


@pytest.fixture
async def stored(earlier_users_service):
    """The description of users whom the previous release has stored."""
    async with earlier_users_service(PREVIOUS) as earlier:
        households = [Household(earlier, 7, number) for number in range(10)]
        for household in households:
            await household.live()
        return await describe(earlier, [user_id for one in households for user_id in one.user_ids])


@asynccontextmanager
async def held_migration(postgres_admin_url, users_url, home):
    """`tidings migrate`, which has logged its progress, and is held before its end until the block is left.

    Until its first report, it has outlasted the database's limit for statements.
    """
    name = urlsplit(users_url).path[1:]
    async with connected(postgres_admin_url, database=name) as admin:
        await admin.execute(HOLD_MIGRATION)
        await admin.execute(f"alter database {name} set statement_timeout = '4s'")
        variables = {"TIDINGS_USERS_DATABASE_URL": users_url}
        migration = ServiceProcess(await start_command(home, "migrate", "users", env=variables))
        await eventually(lambda: "all users and indexes" in output_of(home) or migration.ended())
        assert not migration.ended(), output_of(home)
        await admin.execute(f"alter database {name} reset statement_timeout")
        yield migration


async def test_killed_command(
    postgres_admin_url, users_url, stored, earlier_users_service, users_service, *, tmp_path
):
    """The previous release still finds all its data, and the next start migrates it."""
    async with held_migration(postgres_admin_url, users_url, tmp_path) as migration:
        await migration.end(signal.SIGKILL)
        async with earlier_users_service(PREVIOUS) as earlier:
            assert await describe(earlier, stored) == stored
    async with users_service() as client:
        await eventually(partial(has_spread_opt_outs, users_url))
        assert await describe(client, stored) == stored


async def test_killed_server(postgres, users_url, stored, users_service, tmp_path):
    """The command begins again when PostgreSQL is back."""
    async with held_migration(postgres.admin_dsn, users_url, tmp_path) as migration:
        postgres.kill()
    postgres.start()
    await eventually(migration.ended)
    assert await migration.end() == 0, output_of(tmp_path)
    async with users_service() as client:
        await eventually(partial(has_spread_opt_outs, users_url))
        assert await describe(client, stored) == stored
