"""The gateway and its neighbours, when some of them run an earlier release."""

from contextlib import asynccontextmanager
from functools import partial

import httpx
import pytest

from gateway.conftest import API_KEY
from support.commands import run_command
from support.migrated import create_migrated_database
from support.polling import eventually
from support.ports import free_port
from support.servers import PATIENCE, SERVICE_SECRET, create_database, provision
from support.serving import SERVICE_PROCESSES, service_process
from support.timeouts import TIMEOUT
from tidings.gateway.settings import GatewaySettings
from tidings.kit.diagnosis.reports import process_reports
from tidings.kit.redis.cache import open_redis
from tidings.users.settings import UsersSettings
from upgrades.conftest import DESTINATION, FIFTH_FORMAT, PREVIOUS, SIXTH_FORMAT
from upgrades.seventh_format import SPACE
from upgrades.third_format import NEWS, call

ADDRESS = "ada@example.com"
KEY = {"name": "Gitea", "scopes": ["notifications:write"], "smtp_confidential": True}
BROADCAST = {"request_id": "news", "audience": "everyone", "notification": NEWS}
ONE_OFF = {"not": {"field": "one_off", "is": True}}
SUBSCRIPTION = {"to": ADDRESS, "category": "marketing"}
REACHED = {
    "to": {"external_id": "ada"},
    "channel": "push",
    "fallback": {"channel": "email", "unless": "reached"},
    "content": {"push": {"title": "News"}, **NEWS["content"]},
}
ANDROID = {"push": {"title": "Hi", "manner": {"android_channel": "news"}}}
REQUESTS = [
    ("PUT", "users/external/ada", {"email": ADDRESS, "attributes": {"confirmed": True}}),
    ("POST", "notifications", NEWS | {"to": {"followers": True}, "topic": "issue:1"}),
    ("POST", "notifications", NEWS | {"to": "ada@example.com", "written_at": "2020-01-31T09:00:00Z"}),
    ("POST", "notifications", NEWS | {"user_id": "ada"}),
    ("POST", "notifications", NEWS | {"to": "ada"}),
    ("POST", "tokens/inbox", {"recipient": "ada"}),
    ("POST", "api-keys", KEY),
    ("GET", "users/ada", None),
    ("GET", "users/external/ada", None),
    ("GET", "users/ada/export?include_paired=true", None),
    ("POST", "users/ada/destinations", DESTINATION),
    ("PATCH", "users/ada/preferences", {"sms": False}),
    ("PUT", "audiences/news", {"name": "News"}),
    ("POST", "broadcasts/dry-run", BROADCAST),
    ("POST", "broadcasts", BROADCAST),
    ("GET", "notifications?user_id=ada", None),
    ("POST", "users", {"external_id": "erase"}),
    ("DELETE", "users/erase?include_paired=true", None),
    ("PUT", "senders/default/brand", {"postal_address": "5 Mill Lane"}),
    ("POST", "users/identify", {"external_id": "bo", "email": "bo@example.com"}),
    ("POST", "users", {"external_id": "cy", "email": "cy@example.com", "confirmed": False}),
    ("PUT", "users/external/di", {"email": "di@example.com", "confirmed": True}),
    ("PATCH", "users/di", {"email": "di@new.example.com", "confirmed": True}),
    ("POST", "users/di/merge/dry-run", {"from": "bo"}),
    ("POST", "users/di/merge", {"from": "bo"}),
    ("POST", "users/confirm", {}),
    ("POST", "users/erase", {"external_id": "eve"}),
    ("PUT", "audiences/news", {"name": "News", "category": "marketing"}),
    ("PUT", "audiences/known", {"name": "Known", "filter": ONE_OFF}),
    ("POST", "audiences/news/subscribe", SUBSCRIPTION),
    ("POST", "audiences/news/unsubscribe", SUBSCRIPTION),
    ("POST", "notifications", NEWS | {"to": {"external_id": "ada", "email": ADDRESS, "confirmed": True}}),
    ("POST", "notifications", REACHED | {"request_id": "reached"}),
    ("POST", "notifications", NEWS | {"to": ADDRESS, "replace_key": "table-17"}),
    ("POST", "notifications", {"to": ADDRESS, "content": ANDROID}),
    ("POST", "users/ada/tokens", {"provider": "fcm", "token": "t", "written_at": "2020-01-31T09:00:00Z"}),
    ("DELETE", "users/ada/tokens/11111111-2222-4333-8444-555555555555", None),
    ("POST", "broadcasts/dry-run", BROADCAST | {"skip_one_off": True}),
    ("POST", "broadcasts", BROADCAST | {"request_id": "skipping", "skip_one_off": True}),
    ("POST", "dead-letters/replays", {"filter": {}, "to_current_address": True}),
    ("POST", "users/ada/destinations", SPACE),
    ("POST", "notifications", NEWS | {"to": {"external_id": "di", "destinations": [SPACE]}}),
    ("PUT", "senders/default/brand", {"color": "#0a7f5a"}),
    ("PUT", "audiences/news", {"name": "News", "category": "news"}),
    ("GET", "users/ada/lists", None),
    ("POST", "users/erase", {"external_id": "cy", "unsubscribe": True}),
]


@pytest.fixture
async def database(postgres_admin_url, release):
    """The superuser's URL of a database with the current schemas. Older releases get an empty one."""
    create = create_migrated_database if release == PREVIOUS else create_database
    return await create(postgres_admin_url)


@pytest.fixture
async def users(database, valkey_url):
    """The settings of a user service."""
    return UsersSettings(
        port=free_port(),
        environment="development",
        service_secret=SERVICE_SECRET,
        database_url=await provision(database, "users"),
        cache_url=valkey_url,
        database_seconds=PATIENCE,
    )


@pytest.fixture
async def settings(database, users):
    """The settings of a gateway beside that user service."""
    return GatewaySettings(
        port=free_port(),
        environment="development",
        service_secret=SERVICE_SECRET,
        database_url=await provision(database, "gateway"),
        broker_url=await provision(database, "broker"),
        cache_url=users.cache_url,
        users_url=f"http://127.0.0.1:{users.port}",
        templates_url=f"http://127.0.0.1:{free_port()}",
        bootstrap_api_key=API_KEY,
        database_seconds=PATIENCE,
        look_up_seconds=PATIENCE,
    )


@asynccontextmanager
async def running_gateway(settings, start=SERVICE_PROCESSES.start):
    """A client of a gateway process. `start` starts that of another release."""
    url, headers = f"http://127.0.0.1:{settings.port}", {"Authorization": f"Bearer {API_KEY}"}
    async with (
        service_process("gateway", settings, start),
        httpx.AsyncClient(base_url=url, headers=headers, timeout=TIMEOUT) as client,
    ):
        yield client


async def make_requests(gateway):
    """Make all `REQUESTS`, each of which must succeed."""
    for number, (method, path, body) in enumerate(REQUESTS):
        named = body | {"request_id": str(number)} if path == "notifications" else body
        response = await gateway.request(method, f"/v1/{path}", json=named)
        assert response.is_success, (method, path, response.text)


async def assert_only_live_keys_merge(gateway):
    """The user service learns from the gateway which recipients a test key has named."""
    guest = await call(gateway, "POST", "users", {"email": "gus@example.com"})
    test_key = await call(gateway, "POST", "api-keys", {"name": "test", "scopes": ["*"], "mode": "test"})
    request = NEWS | {"to": {"external_id": "gus", "email": "gus@example.com", "confirmed": True}}
    for number, (key, expected) in enumerate([(test_key["key"], False), (API_KEY, True)]):
        body, headers = request | {"request_id": f"gus-{number}"}, {"Authorization": f"Bearer {key}"}
        (await gateway.post("/v1/notifications", json=body, headers=headers)).raise_for_status()
        account = await call(gateway, "GET", "users/gus")
        assert (guest["id"] in [account["id"], *account.get("merged_ids", [])]) == expected


async def find_outdated(gateway):
    """The doctor's finding about processes that are too old, if it has one."""
    findings = (await call(gateway, "GET", "diagnosis"))["findings"]
    return next((one for one in findings if one["subject"] == "outdated release"), None)


async def test_gateway_beside_the_previous_user_service(settings, users, process_of_then):
    """No request of that release waits for the upgrade, and the doctor finds no outdated process."""
    async with service_process("users", users, process_of_then), running_gateway(settings) as gateway:
        await make_requests(gateway)
        await assert_only_live_keys_merge(gateway)
        assert await find_outdated(gateway) is None


async def test_user_service_beside_the_previous_gateway(settings, users, process_of_then):
    """No request of that release waits for the end of the upgrade."""
    async with service_process("users", users), running_gateway(settings, process_of_then) as gateway:
        await make_requests(gateway)
        await assert_only_live_keys_merge(gateway)


async def test_rollback(settings, users, process_of_then):
    """`--prepare-rollback` finds nothing, and the previous release lists what ours has stored."""
    paths = ("users", "audiences", "broadcasts", "notifications", "api-keys")

    async def list_ids(gateway):
        pages = {path: await call(gateway, "GET", path) for path in paths}
        return {path: {one["id"] for one in pages[path][path.replace("-", "_")]} for path in paths}

    async with service_process("users", users), running_gateway(settings) as gateway:
        await make_requests(gateway)
        stored = await list_ids(gateway)
    environment = {
        "TIDINGS_GATEWAY_DATABASE_URL": settings.database_url,
        "TIDINGS_USERS_DATABASE_URL": users.database_url,
    }
    code, shown = await run_command("migrate", "gateway", "users", "--prepare-rollback", env=environment)
    assert (code, shown.count("ready for the previous release, 1.3. Nothing was found")) == (0, 2), shown
    async with (
        service_process("users", users, process_of_then),
        running_gateway(settings, process_of_then) as gateway,
    ):
        for path, ids in (await list_ids(gateway)).items():
            assert ids >= stored[path] != set(), path


@pytest.mark.parametrize("release", [SIXTH_FORMAT])
async def test_running_release_1_1_is_named(settings, users, process_of_then, capsys):
    """The log of a starting process and the doctor say to stop it, or to upgrade through 1.3."""
    async with (
        service_process("users", users, process_of_then),
        open_redis(users.cache_url, seconds=PATIENCE) as redis,
    ):
        reports = process_reports(redis)

        async def has_reported(service):
            return any(one.service == service for one in await reports.read())

        await eventually(partial(has_reported, "users"))
        (report,) = await reports.read()
        async with running_gateway(settings) as gateway:
            await eventually(partial(has_reported, "gateway"))
            finding = await find_outdated(gateway)
            findings = (await call(gateway, "GET", "diagnosis"))["findings"]
    assert "releases" not in [one["subject"] for one in findings]
    assert (finding["severity"], finding["processes"]) == ("error", [report.name])
    (logged,) = [one for one in capsys.readouterr().out.splitlines() if "outdated_release_runs" in one]
    assert report.name in logged
    for advice in ("Stop these processes", "upgrade to 1.3 first"):
        assert advice in finding["remedy"]
        assert advice in logged


@pytest.mark.parametrize("release", [FIFTH_FORMAT])
async def test_dry_run_of_an_import_with_release_1_0(settings, users, process_of_then, tmp_path):
    """Today's command tries a file of users there, but never reads unsubscribes as users."""
    file = tmp_path / "users.csv"
    file.write_text(f"email\n{ADDRESS}\n")
    async with (
        service_process("users", users, process_of_then),
        running_gateway(settings, process_of_then) as gateway,
    ):
        env = {"TIDINGS_URL": str(gateway.base_url), "TIDINGS_API_KEY": API_KEY}
        dry_run = partial(run_command, "users", "import", str(file), "--dry-run", env=env)
        code, shown = await dry_run()
        assert (code, "1 added" in shown) == (0, True), shown
        code, shown = await dry_run("--means", "unsubscribes")
        assert (code != 0, "'means'" in shown) == (True, True), shown
