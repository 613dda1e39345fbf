"""The keys for Web Push and DKIM that `tidings serve` generates, and stores in its database."""

import asyncio

import pytest
from structlog.testing import capture_logs

from support.commands import run_command
from support.locks import until_waiting
from support.polling import eventually
from support.servers import PATIENCE, create_database
from tidings.cli.serve.settings import ServeSettings
from tidings.cli.serve.stored_keys import StoredKeys
from tidings.email.senders.dkim import DkimSigner
from tidings.kit.postgres.urls import connected
from tidings.kit.settings import SettingsError, load_settings
from tidings.push.providers.webpush.keys import read_private_key

SECRET = "first-secret-" * 3
NEXT_SECRET = "next-secret-" * 3
VAPID = "TIDINGS_PUSH_VAPID_PRIVATE_KEY"
DKIM = "TIDINGS_EMAIL_DKIM_KEY"
KEYS = {VAPID: "vapid", DKIM: "dkim\nkey\n"}
ROWS = {
    "push_vapid_private_key": "baa04bb572a43cbdeb1362f390db2ee0af61704cd91b018bba4a39cf29e673ddf5",
    "email_dkim_key": "445f8eaf48775f37ea95af0e3a83a717094ef520138684a3ea915f14b25873a07dcd497d42",
}
"""`KEYS`, as release 1.3.0 stores them with `SECRET`."""
VARIABLES = {
    "TIDINGS_PORT": "8011",
    "TIDINGS_CACHE_URL": "redis://cache",
    "TIDINGS_SERVICE_SECRET": SECRET,
    "TIDINGS_GATEWAY_BOOTSTRAP_API_KEY": "tdg_live_" + "k" * 32,
    "TIDINGS_PUBLIC_URL": "https://notify.example.com",
    "TIDINGS_EMAIL_SENDER": "hello@example.com",
    "TIDINGS_EMAIL_SMTP_HOST": "mail",
    "TIDINGS_DATABASE_SECONDS": str(PATIENCE),
}


def stored_keys(database_url, **changes):
    environ = VARIABLES | {"TIDINGS_DATABASE_URL": database_url} | changes
    return StoredKeys(load_settings(ServeSettings, "gateway", environ), environ)


async def insert_rows(connection):
    await connection.executemany(
        "insert into gateway.stored_keys values ($1, decode($2, 'hex'))", ROWS.items()
    )


async def read_rows(connection):
    return dict(await connection.fetch("select name, encode(sealed, 'hex') from gateway.stored_keys"))


async def read_tables(connection):
    return [
        name
        for (name,) in await connection.fetch("select tablename from pg_tables where schemaname = 'gateway'")
    ]


@pytest.fixture(scope="module")
async def url(module_database):
    """The URL of a database after its first start."""
    await stored_keys(module_database).prepare()
    return module_database


@pytest.fixture
async def connection(url):
    """A connection to that database, which has only `ROWS`."""
    async with connected(url, timeout=PATIENCE) as connection:
        await connection.execute("delete from gateway.stored_keys")
        await insert_rows(connection)
        yield connection


async def test_keys_of_an_earlier_start(url, connection):
    """The rows of release 1.3.0 stay readable. Reading changes no row, and a start changes no key."""
    assert await stored_keys(url).read() == KEYS
    assert await read_rows(connection) == ROWS
    assert await stored_keys(url).prepare() == KEYS
    assert await stored_keys(url).read() == KEYS


@pytest.mark.usefixtures("connection")
async def test_printed_keys_have_one_line(url):
    """`--print-settings` writes the line breaks of PEM as the services read them."""
    _, shown = await run_command("serve", "--print-settings", env=VARIABLES | {"TIDINGS_DATABASE_URL": url})
    assert {f"{VAPID}='vapid'", f"{DKIM}='dkim\\nkey'"} <= set(shown.splitlines())


async def test_only_the_missing_key_is_generated(url, connection):
    """The new key is usable, and the next start gets it too."""
    await connection.execute("delete from gateway.stored_keys where name = 'email_dkim_key'")
    with capture_logs() as logged:
        keys = await stored_keys(url).prepare()
    assert [one["setting"] for one in logged if one["event"] == "key_generated"] == ["email_dkim_key"]
    assert keys == await stored_keys(url).read() == {VAPID: KEYS[VAPID], DKIM: keys[DKIM]}
    assert DkimSigner(domain="example.com", selector="s", key_pem=keys[DKIM].encode()).record_name


@pytest.mark.parametrize(
    ("setting", "replaced"),
    [
        (VAPID, VAPID),
        (f"{VAPID}_FILE", VAPID),
        ("TIDINGS_VAPID_PRIVATE_KEY", VAPID),
        ("push_vapid_private_key", VAPID),
        (DKIM, DKIM),
        (f"{DKIM}_FILE", DKIM),
        ("email_dkim_key.pem", DKIM),
    ],
)
async def test_setting_replaces_a_stored_key(url, connection, tmp_path, setting, replaced):
    """A variable or a file wins. The row stays as it is, for a start without that setting."""
    (tmp_path / setting).write_text("own key")
    is_variable = setting.startswith("TIDINGS_")
    given = {setting: str(tmp_path / setting)} if is_variable else {"TIDINGS_SECRETS_FOLDER": str(tmp_path)}
    assert await stored_keys(url, **given).prepare() == {
        name: KEYS[name] for name in KEYS.keys() - {replaced}
    }
    row = replaced.removeprefix("TIDINGS_").lower()
    assert (await read_rows(connection))[row] == ROWS[row]


async def test_no_key_is_generated_beside_a_setting(url, connection):
    """An installation with its own DKIM key only gets a key for Web Push."""
    await connection.execute("delete from gateway.stored_keys")
    keys = await stored_keys(url, **{DKIM: "own key"}).prepare()
    assert (list(keys), list(await read_rows(connection))) == ([VAPID], ["push_vapid_private_key"])
    assert read_private_key(keys[VAPID]).curve.name == "secp256r1"


@pytest.mark.usefixtures("connection")
async def test_rotation_of_the_secret(url):
    """In both of its steps, a start stores the keys under the secret that signs."""
    assert await stored_keys(url, TIDINGS_OLD_SERVICE_SECRETS=NEXT_SECRET).prepare() == KEYS
    assert await stored_keys(url).read() == KEYS
    rotated = {"TIDINGS_SERVICE_SECRET": NEXT_SECRET}
    old_secrets = f"{'x' * 32}, {SECRET}"
    assert await stored_keys(url, **rotated, TIDINGS_OLD_SERVICE_SECRETS=old_secrets).prepare() == KEYS
    assert await stored_keys(url, **rotated).read() == KEYS
    with pytest.raises(SettingsError, match="TIDINGS_SERVICE_SECRET"):
        await stored_keys(url).read()


async def test_starts_at_the_same_moment(url, connection):
    """They wait for the process that is storing its keys, instead of replacing them."""
    await connection.execute("delete from gateway.stored_keys")
    async with connection.transaction():
        await insert_rows(connection)
        starts = asyncio.gather(*(stored_keys(url).prepare() for _ in range(2)))
        await until_waiting(connection, "gateway.stored_keys", sessions=2)
    assert await starts == [KEYS, KEYS]


async def test_no_keys_without_an_api_key(url, connection):
    """An installation that no key opens does not start."""
    await connection.execute("delete from gateway.stored_keys")
    with pytest.raises(SettingsError, match="TIDINGS_GATEWAY_BOOTSTRAP_API_KEY"):
        await stored_keys(url, TIDINGS_GATEWAY_BOOTSTRAP_API_KEY="").prepare()
    assert await read_rows(connection) == {}


async def test_starts_that_must_not_migrate(postgres_admin_url):
    """With a wrong secret, the start ends. With TIDINGS_MIGRATE=false, it waits."""
    url = await create_database(postgres_admin_url)
    async with connected(url, timeout=PATIENCE) as connection:
        await connection.execute("create schema gateway create table stored_keys (name text, sealed bytea)")
        await insert_rows(connection)
        with pytest.raises(SettingsError, match=r"^TIDINGS_SERVICE_SECRET "):
            await stored_keys(url, TIDINGS_SERVICE_SECRET=NEXT_SECRET).prepare()
        with capture_logs() as logged:
            start = asyncio.create_task(stored_keys(url, TIDINGS_MIGRATE="false").prepare())
            await eventually(
                lambda: start.done() or any("waiting_for_migrations" in one.values() for one in logged)
            )
        assert start.cancel()
        await asyncio.wait([start])
        assert await read_tables(connection) == ["stored_keys"]
