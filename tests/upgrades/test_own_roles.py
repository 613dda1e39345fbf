"""An installation of compose.small.yaml that ran `tidings run all`, with a role for each service."""

from datetime import timedelta

import pytest

from serve.hosting import open_platform, welcome_request
from support.commands import run_command, run_process
from support.polling import eventually
from support.ports import free_port_base
from support.postgres import PostgresNode
from support.servers import create_database
from tidings.cli.ports import DEFAULT_PORTS
from tidings.kit.ids import now
from upgrades.conftest import PREVIOUS, extract_release

pytestmark = pytest.mark.expensive

CONSOLE = "console.shop.example"
OWNERS = (
    "select distinct tableowner from pg_tables where schemaname not in ('pg_catalog', 'information_schema')"
)


@pytest.fixture
async def platform():
    """As in the Compose file, DATABASE_URL is the administrator's. Roles need a server of their own."""
    server = PostgresNode()
    server.start()
    try:
        async with open_platform(server.admin_dsn) as platform:
            platform.variables["DATABASE_URL"] = await create_database(server.admin_dsn)
            yield platform
    finally:
        server.remove()


async def test_serve_keeps_roles_keys_and_waiting_emails(platform, tmp_path_factory):
    """The administrator's URL is not used, and the console, push and the inbox are on the public port."""
    previous = {"PYTHONPATH": str(extract_release(tmp_path_factory, PREVIOUS) / "src")}
    folder = platform.folder / "secrets"
    admin = {"TIDINGS_ADMIN_DATABASE_URL": platform.variables["DATABASE_URL"]}
    for step in (["secrets"], ["database", "--broker"]):
        code, shown = await run_process(
            platform.folder, "init", *step, f"--folder={folder}", env=admin | previous
        )
        assert code == 0, shown
    del platform.variables["TIDINGS_SERVICE_SECRET"], platform.variables["TIDINGS_GATEWAY_BOOTSTRAP_API_KEY"]
    platform.variables |= {
        "TIDINGS_SECRETS_FOLDER": str(folder),
        "TIDINGS_CACHE_URL": platform.variables.pop("REDIS_URL"),
        "TIDINGS_CONSOLE_URL": f"https://{CONSOLE}",
        "TIDINGS_PUSH_VAPID_SUBJECT": "mailto:ops@shop.example",
    }
    key = {"Authorization": f"Bearer {(folder / 'gateway_bootstrap_api_key').read_text()}"}

    base = free_port_base()
    ports = {f"TIDINGS_{name.upper()}_PORT": str(base + port - 8000) for name, port in DEFAULT_PORTS.items()}
    old = await platform.start(
        ("run", "all"), PORT=str(base), TIDINGS_OPTIONAL_SERVICES="inbox", **ports, **previous
    )
    push_port = ports["TIDINGS_PUSH_PORT"]
    await eventually(lambda: f'"port":{push_port}' in old.log)
    push_key = (await old.http.get(f"http://127.0.0.1:{push_port}/webpush/public-key")).text
    request = welcome_request("ada@example.com") | {"send_at": (now() + timedelta(hours=1)).isoformat()}
    code, shown = await run_process(platform.folder, "init", "templates", env=old.variables | previous)
    assert code == 0, shown
    (await old.http.post("/v1/notifications", json=request, headers=key)).raise_for_status()
    assert await old.process.end() == 0
    owners = set(await platform.sql(OWNERS))
    await platform.sql("update gateway.notifications set dispatch_at = now()")

    new = await platform.start()
    await eventually(lambda: platform.emails_to("ada@example.com"))
    assert (await new.push_key(), "key_generated" in new.log) == (push_key, False)
    assert (await new.http.get("/sign-in", headers={"Host": CONSOLE})).status_code == 200
    assert set(await platform.sql(OWNERS)) == owners
    code, shown = await run_command("health", "all", "--ready", env=new.variables)
    assert (code, "inbox" in shown) == (0, True), shown
