"""Migrations run beside a publication for all tables. `test_upgrade_after_a_stop` covers 1.x."""

import pytest

from docs.schema_files import SERVICES
from support.commands import run_command, run_process
from support.servers import create_database, provision
from tidings.kit.broker.postgres.schema import ensure_schema
from tidings.kit.postgres.urls import connected
from upgrades.conftest import EIGHTH_FORMAT, extract_release, publish_all_tables

pytestmark = pytest.mark.expensive


@pytest.mark.parametrize("release", [None, EIGHTH_FORMAT], ids=["new installation", "upgrade"])
async def test_migrations_beside_a_publication(postgres_admin_url, tmp_path_factory, release):
    """The schemas of all services and of the broker are created or upgraded."""
    database = await create_database(postgres_admin_url)
    variables = {f"TIDINGS_{one.upper()}_DATABASE_URL": await provision(database, one) for one in SERVICES}
    if release:
        earlier = variables | {"PYTHONPATH": str(extract_release(tmp_path_factory, release) / "src")}
        code, shown = await run_process(tmp_path_factory.mktemp("old"), "migrate", *SERVICES, env=earlier)
        assert code == 0, shown
    await publish_all_tables(database)

    code, shown = await run_command("migrate", *SERVICES, env=variables)
    assert code == 0, shown
    async with connected(await provision(database, "broker")) as owner:
        await ensure_schema(owner)
