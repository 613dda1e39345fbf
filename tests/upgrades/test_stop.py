"""The previous release and this one never work on the same data at the same time."""

import asyncio
import os
import re
from functools import partial
from urllib.parse import urlsplit

import pytest

from cli.test_backup import PROGRAMS
from serve.hosting import PUBLIC_URL, open_platform
from support.commands import (
    folder_for_homes,
    output_of,
    run_command,
    run_process,
    start_command,
    up_arguments,
)
from support.polling import eventually
from support.ports import free_port, free_port_base
from support.servers import SERVICE_SECRET, ValkeyNode, create_database, create_owned_database, provision
from support.serving import SERVICE_PROCESSES, ServiceProcess
from tidings.cli.ports import STORING
from tidings.kit.postgres.urls import connected
from upgrades.conftest import PREVIOUS, RABBITMQ, extract_release

pytestmark = pytest.mark.expensive

STOP = "Stop the processes of 1.x"
REFUSAL = "This database belongs to Tidings 2.0 or later"


@pytest.fixture
def previous(tmp_path_factory):
    """The variable with which a command has the code of the previous release."""
    return {"PYTHONPATH": str(extract_release(tmp_path_factory, PREVIOUS) / "src")}


def database_urls(installation):
    return {f"TIDINGS_{one.upper()}_DATABASE_URL": installation.settings[one].database_url for one in STORING}


def assert_refused(code, shown):
    assert (code, REFUSAL in shown, "Traceback" in shown) == (2, True, False), shown


async def assert_waits(home, previous, variables, *services):
    """Start `tidings migrate`, which says what to stop and leaves the schemas usable. Returns its process."""
    migration = ServiceProcess(await start_command(home / "new", "migrate", *services, env=variables))
    await eventually(lambda: STOP in output_of(home / "new") or migration.ended())
    code, shown = await run_process(home / "old", "migrate", "--check", *services, env=variables | previous)
    assert (code, migration.ended()) == (0, False), shown
    return migration


async def test_serve_waits_for_the_stop(postgres_admin_url, previous):
    """The old container keeps working. After its stop, the new one has its keys, links and settings."""
    async with open_platform(postgres_admin_url) as platform:
        old = await platform.start(**previous)
        push_key = await old.push_key()
        command = ("serve", "--print-settings")
        code, settings = await run_process(platform.folder, *command, env=platform.variables | previous)
        assert (code, "TIDINGS_EMAIL_DKIM_KEY=" in settings) == (0, True), settings

        port = str(free_port_base())
        starting = asyncio.create_task(platform.start(PORT=port))
        log = platform.folder / port / "shown.txt"
        await eventually(lambda: log.exists() and STOP in log.read_text())
        link = re.search(rf"<{PUBLIC_URL}(/unsubscribe/.+?)>", await platform.deliver_welcome(old))[1]
        assert "migrated" not in log.read_text()
        assert await old.process.end() == 0

        new = await starting
        assert await new.push_key() == push_key
        assert (await new.http.get(link)).status_code == 200
        assert "DKIM-Signature:" in await platform.deliver_welcome(new)
        assert "key_generated" not in new.log
        _, current = await run_command(*command, env=platform.variables)
        assert set(current.splitlines()) >= set(settings.splitlines())
        assert_refused(*await run_process(platform.folder, "serve", env=old.variables | previous))


@pytest.mark.parametrize("broker", ["postgres", RABBITMQ])
async def test_every_schema_changes_hands(installation, process_of_then, previous, valkey, tmp_path):
    """Even a single worker holds back the migration. Services that start together then migrate once."""
    await installation.start(process_of_then)
    await installation.stop(*STORING, "push")
    variables = database_urls(installation) | {"TIDINGS_CACHE_URL": valkey.url}
    migration = await assert_waits(tmp_path, previous, variables, *STORING)
    assert "email at " in output_of(tmp_path / "new")
    code, shown = await run_command("migrate", "--check", env=variables)
    assert (code, shown.count("data format 8")) == (1, len(STORING)), shown

    starts = [installation.start(SERVICE_PROCESSES.start, one) for one in (*STORING, *STORING)]
    await asyncio.gather(*starts, installation.stop("email"))
    await eventually(migration.ended)
    assert await migration.end() == 0
    for service in STORING:
        assert_refused(*await run_process(tmp_path, "migrate", service, env=variables | previous))


async def test_migration_without_redis_waits(installation, process_of_then, previous, tmp_path):
    """With only the database's URL, it finds the connections of the previous release."""
    await installation.start(process_of_then, "templates")
    migration = await assert_waits(tmp_path, previous, database_urls(installation), "templates")
    assert "tidings-templates, session " in output_of(tmp_path / "new")
    await installation.stop()
    await eventually(migration.ended)
    assert await migration.end() == 0


async def test_role_without_ownership_is_refused(postgres_admin_url, previous, valkey, tmp_path):
    """A service of the previous release that does not migrate gets the same message."""
    database = await create_database(postgres_admin_url)
    owner = {"TIDINGS_USERS_DATABASE_URL": await provision(database, "users")}
    assert (await run_process(tmp_path, "migrate", "users", env=owner | previous))[0] == 0
    other = await provision(database, "templates")
    role = urlsplit(other).username
    async with connected(database) as admin:
        await admin.execute(
            f'grant usage on schema users to "{role}"; grant all on all tables in schema users to "{role}"'
        )
    assert (await run_command("migrate", "users", env=owner))[0] == 0
    variables = {
        "TIDINGS_USERS_DATABASE_URL": other,
        "TIDINGS_MIGRATE": "false",
        "TIDINGS_CACHE_URL": valkey.url,
        "TIDINGS_SERVICE_SECRET": SERVICE_SECRET,
        "TIDINGS_ENVIRONMENT": "development",
        "TIDINGS_PORT": str(free_port()),
    }
    assert (await run_command("migrate", "users", "--check", env=variables))[0] == 0
    assert_refused(*await run_process(tmp_path, "run", "users", env=variables | previous))


async def test_backup_before_the_upgrade_is_the_way_back(postgres_admin_url, previous):
    """Both releases restore it, although this one has taken it. Going back keeps the later opt-outs."""
    async with open_platform(postgres_admin_url) as platform:
        old = await platform.start(**previous)
        email = await platform.deliver_welcome(old)
        assert await old.process.end() == 0

        async def run(*arguments, database, release):
            options = (
                "--without-secrets",
                "--database",
                database,
                "--folder",
                str(platform.folder / "secrets"),
            )
            variables = release | {"PATH": f"{PROGRAMS}:{os.environ['PATH']}"}
            code, shown = await run_process(platform.folder, *arguments, *options, env=variables)
            assert code == 0, shown

        backup, upgraded = str(platform.folder / "before.backup"), platform.variables["DATABASE_URL"]
        await run("backup", backup, database=upgraded, release={})
        await run("restore", backup, database=await create_owned_database(postgres_admin_url), release={})
        new = await platform.start()
        link = re.search(rf"<{PUBLIC_URL}(/unsubscribe/.+?)>", email)[1]
        (await new.http.post(link, data={"List-Unsubscribe": "One-Click"})).raise_for_status()
        assert await new.process.end() == 0

        restored = await create_owned_database(postgres_admin_url)
        await run("restore", backup, "--old-database", upgraded, database=restored, release=previous)
        empty_redis = ValkeyNode()
        try:
            back = await platform.start(DATABASE_URL=restored, REDIS_URL=empty_redis.url, **previous)
            (user,) = (await back.http.get("/v1/users", headers=platform.authorization)).json()["users"]
            assert user["opt_outs"]
            await platform.deliver_welcome(back)
        finally:
            empty_redis.stop()


@pytest.mark.long
async def test_folder_of_tidings_up(previous):
    """This release starts in the folder of the previous one, which then says why it cannot return."""
    with folder_for_homes() as home:
        arguments = up_arguments(home, free_port_base())
        ready = home / "for-scripts.json"
        for release in (previous, {}):
            ready.unlink(missing_ok=True)
            process = ServiceProcess(await start_command(home, *arguments, env=release))
            try:
                await eventually(partial(has_started, process, ready))
            finally:
                assert await process.end() == 0, output_of(home)
        code, shown = await run_process(home, *arguments, env=previous)
        assert (code != 0, REFUSAL in shown) == (True, True), shown


def has_started(process, ready):
    return process.ended() or ready.exists()
