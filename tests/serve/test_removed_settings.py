"""Settings that only 1.x accepted are refused while the database is still unchanged."""

import pytest

from serve.test_variables import VARIABLES
from support.commands import run_command
from support.servers import PATIENCE, create_owned_database
from tidings.kit.postgres.urls import connected

SMS = {
    "TIDINGS_OPTIONAL_SERVICES": "sms",
    "TIDINGS_SMS_PROVIDERS": 'countries = ["GB"]\nproviders.dry = {kind = "console"}',
}


async def has_tables(url):
    async with connected(url, timeout=PATIENCE) as connection:
        return await connection.fetchval("select exists (select from pg_stat_user_tables)")


@pytest.mark.parametrize(
    ("setting", "advice", "further_commands"),
    [
        ({"TIDINGS_RETENTION_DAYS": "0"}, "TIDINGS_GATEWAY_RETENTION_DAYS", ["run gateway", "run inbox"]),
        (
            {"TIDINGS_USERS_TAKE_OVER_GUESTS": "true"},
            '"confirmed": true',
            ["run gateway", "services gateway"],
        ),
        ({"TIDINGS_TAKE_OVER_GUESTS": "false"}, '"confirmed": true', ["run users"]),
        ({"TIDINGS_USERS_SUPPRESSIONS_STOP_SECURITY": "true"}, "`manual`", ["migrate templates"]),
        ({"TIDINGS_SMS_COUNTRIES": "FR", **SMS}, "are both set", ["services"]),
    ],
)
async def test_refusal_before_the_first_migration(postgres_admin_url, setting, advice, further_commands):
    """Each command names the variable and what to do, also if only another service read it."""
    url = await create_owned_database(postgres_admin_url)
    servers = {"TIDINGS_DATABASE_URL": url, "TIDINGS_BROKER_URL": url, "TIDINGS_CACHE_URL": "unix:///unused"}
    for command in ["serve", "run all", "migrate", "services all", *further_commands]:
        code, shown = await run_command(*command.split(), env=VARIABLES | servers | setting)
        assert (code, next(iter(setting)) in shown, advice in shown) == (2, True, True), (command, shown)
    assert not await has_tables(url)


async def test_migration_with_the_replacements(postgres_admin_url):
    """It needs none of the other settings of the services."""
    url = await create_owned_database(postgres_admin_url)
    environ = {"TIDINGS_DATABASE_URL": url, "TIDINGS_GATEWAY_RETENTION_DAYS": "0", **SMS}
    assert (await run_command("migrate", "templates", env=environ))[0] == 0
    assert await has_tables(url)


async def test_file_in_the_secrets_folder(tmp_path):
    """Each service would otherwise take it for its own retention."""
    (tmp_path / "retention_days").write_text("7")
    code, shown = await run_command("run", "users", env={"TIDINGS_SECRETS_FOLDER": str(tmp_path)})
    assert (code, "TIDINGS_RETENTION_DAYS no longer exists" in shown) == (2, True), shown
