"""Features that wait for the end of an upgrade, and the list of what the previous release cannot handle."""

from contextlib import AsyncExitStack
from functools import partial

import asyncpg
import msgspec
import pytest

from gateway.conftest import API_KEY, Gateway
from support.commands import run_command
from support.migrated import create_migrated_database
from support.polling import eventually
from support.ports import free_port
from support.servers import PATIENCE, SERVICE_SECRET, provision
from support.serving import service_process
from tidings.gateway.app import open_app
from tidings.gateway.settings import GatewaySettings
from tidings.intake.settings import IntakeSettings
from tidings.kit.diagnosis.releases import FORMAT_OF_1_0, UpgradeGate
from tidings.kit.diagnosis.reports import ProcessReport, process_reports
from tidings.kit.ids import now
from tidings.kit.redis.cache import open_redis
from tidings.users.settings import UsersSettings
from upgrades.third_format import NEWS, call

KEY = {"name": "Gitea", "scopes": ["notifications:write"], "smtp_confidential": True}
NEW_FEATURES = [
    ("POST", "notifications", NEWS | {"to": {"followers": True}, "topic": "issue:1"}),
    ("POST", "notifications", NEWS | {"to": "ada@example.com", "written_at": "2020-01-31T09:00:00Z"}),
    ("POST", "notifications", NEWS | {"user_id": "ada"}),
    ("POST", "notifications", NEWS | {"to": "ada"}),
    ("POST", "tokens/inbox", {"recipient": "ada"}),
    ("POST", "api-keys", KEY),
    ("GET", "users/ada", None),
    ("GET", "users/external/ada", None),
    ("GET", "users/ada/export?include_paired=true", None),
]
REFUSED = (503, "upgrade_in_progress")


@pytest.fixture
async def database(postgres_admin_url):
    """The superuser's URL of a database with the current schemas."""
    return await create_migrated_database(postgres_admin_url)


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
        port=0,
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


async def outcome(gateway, method, path, body):
    """True after a success, otherwise the status and the code."""
    if path == "notifications":
        body = body | {"request_id": str(hash(str(body)))}
    response = await gateway.request(method, f"/v1/{path}", json=body)
    return response.is_success or (response.status_code, response.json()["code"])


async def is_open(gateway):
    return await outcome(gateway, "POST", "api-keys", KEY) is True


async def test_new_features_wait_for_the_last_old_process(settings, users, process_of_then):
    """Requests of the previous release work all the time. The others work once its last process has ended."""
    async with AsyncExitStack() as stack:
        earlier = await stack.enter_async_context(service_process("users", users, process_of_then))
        app = await stack.enter_async_context(open_app(settings, background=False))
        gateway = await stack.enter_async_context(Gateway(app))

        async def is_closed():
            return not await is_open(gateway)

        await eventually(is_closed)
        user = await call(gateway, "PUT", "users/external/ada", {"email": "ada@example.com"})
        for request in NEW_FEATURES:
            assert await outcome(gateway, *request) == REFUSED, request
        for request in (
            ("POST", "notifications", NEWS | {"user_id": user["id"]}),
            ("POST", "notifications", NEWS | {"to": ["ada"]}),
            ("POST", "notifications", NEWS | {"to": {"external_id": "ada"}}),
            ("POST", "notifications", NEWS | {"topic": "issue:1"}),
            ("POST", "tokens", {"recipient": "ada"}),
            ("POST", "api-keys", KEY | {"smtp_confidential": False}),
            ("GET", "users/ada/mutes", None),
        ):
            assert await outcome(gateway, *request) is True, request
        for method, path in (("GET", "users/grace/preferences"), ("DELETE", "users/grace")):
            assert await outcome(gateway, method, path, None) == (404, "unknown_user"), path
        items = [body | {"request_id": f"item-{at}"} for at, (_, _, body) in enumerate(NEW_FEATURES[:2])]
        items.append(NEWS | {"to": "ada@example.com", "request_id": "plain"})
        batch = (await gateway.post("/v1/notifications/batch", json={"notifications": items})).json()
        assert [one.get("problem", {}).get("code") for one in batch["items"]] == [*[REFUSED[1]] * 2, None]
        findings = {one["subject"]: one for one in (await call(gateway, "GET", "diagnosis"))["findings"]}
        assert "outdated release" not in findings

        await earlier.end()
        await stack.enter_async_context(service_process("users", users))
        await eventually(partial(is_open, gateway))
        for request in NEW_FEATURES:
            assert await outcome(gateway, *request) is True, request


async def test_provider_tests_wait_for_release_1_0(settings):
    """A worker of release 1.0 would send the test message through any provider."""
    earlier = ProcessReport(service="email", process="host:1", at=now(), data_format=FORMAT_OF_1_0)
    test = {"channel": "email", "provider": "ses", "to": "ada@example.com"}
    async with (
        open_redis(settings.cache_url, seconds=PATIENCE) as redis,
        open_app(settings, background=False) as app,
        Gateway(app) as gateway,
    ):

        async def setup_responds(expected):
            return await outcome(gateway, "GET", "providers/inbox/ses/setup", None) == expected

        await process_reports(redis).put(earlier.name, earlier, seconds=3_600)
        await eventually(partial(setup_responds, REFUSED))
        assert await outcome(gateway, "POST", "providers/tests", test) == REFUSED
        await process_reports(redis).withdraw(earlier.name)
        await eventually(partial(setup_responds, (404, "unknown_provider")))


async def test_gate_opens_without_redis(settings, users, valkey, process_of_then):
    """An outage of Redis refuses nothing, even during an upgrade."""
    async with (
        service_process("users", users, process_of_then),
        open_app(settings, background=False) as app,
        Gateway(app) as gateway,
    ):

        async def is_closed():
            return not await is_open(gateway)

        await eventually(is_closed)
        valkey.stop()
        await eventually(partial(is_open, gateway))


async def test_gate_stays_closed_while_redis_hangs_once(valkey):
    """A single read without a response is not an outage."""
    async with open_redis(valkey.url, seconds=PATIENCE) as redis:
        earlier = ProcessReport(service="users", process="host:1", at=now())
        await process_reports(redis).put(earlier.name, earlier, seconds=3_600)
    async with open_redis(valkey.url) as redis:
        gate = UpgradeGate(redis)

        async def is_closed():
            await gate.refresh()
            return gate.is_closed_for(FORMAT_OF_1_0)

        await eventually(is_closed)
        with valkey.hanging():
            assert await is_closed()


async def test_confidential_key_waits_for_the_intake(settings, process_of_then):
    """The intake leaves no report in Redis, so the gateway asks it."""
    gateway_url = f"http://127.0.0.1:{free_port()}"
    intake = IntakeSettings(
        port=free_port(), smtp_port=free_port(), environment="development", gateway_url=gateway_url
    )
    settings = msgspec.structs.replace(settings, intake_url=f"http://127.0.0.1:{intake.port}")
    async with open_app(settings, background=False) as app, Gateway(app) as gateway:
        async with service_process("intake", intake, process_of_then):
            assert await outcome(gateway, "POST", "api-keys", KEY) == REFUSED
            key = await call(gateway, "POST", "api-keys", KEY | {"smtp_confidential": False})
            change = ("PATCH", f"api-keys/{key['id']}", {"smtp_confidential": True})
            assert await outcome(gateway, *change) == REFUSED
        async with service_process("intake", intake):
            assert await is_open(gateway)
            assert await outcome(gateway, *change) is True


async def test_rollback_list(settings, users, database):
    """It counts each kind of thing that the previous release cannot handle, until none is left."""
    environment = {"TIDINGS_GATEWAY_DATABASE_URL": settings.database_url}
    listed = partial(run_command, "migrate", "gateway", "--prepare-rollback")
    async with (
        service_process("users", users),
        open_app(settings, background=False) as app,
        Gateway(app) as gateway,
    ):
        await call(gateway, "POST", "api-keys", KEY | {"smtp_confidential": False})
        assert "Nothing was found" in (await listed(env=environment))[1]
        keys = [await call(gateway, "POST", "api-keys", KEY) for _ in range(3)]
        (await gateway.delete(f"/v1/api-keys/{keys[0]['id']}")).raise_for_status()
        await call(gateway, "PATCH", f"api-keys/{keys[1]['id']}", {"role": "viewer"})
        request = NEWS | {"to": "ada@example.com", "email": {"bcc": ["grace@example.com"]}}
        ids = [
            (await call(gateway, "POST", "notifications", request | {"request_id": name}))["id"]
            for name in ("waiting", "copy waits", "all sent", "digest")
        ]
    connection = await asyncpg.connect(database, server_settings={"search_path": "gateway"})
    await connection.execute(_PROGRESS.format(*ids))
    await connection.close()
    code, shown = await listed(env=environment | {"TIDINGS_CACHE_URL": "redis+cluster://127.0.0.1:1"})
    assert code == 0
    for line in (
        "API keys with `smtp_confidential`: 2.",
        "changed within the last hour: 1.",
        "closed digests that are not finished: 1.",
        "may still be sent apart: 2.",
        "more than two valid secrets: 1.",
        "Sentinels or a cluster",
    ):
        assert line in shown


_PROGRESS = """
update notifications set status = 'retrying' where id = '{0}';
update notifications set status = 'sent' where id in ('{1}', '{2}');
insert into events (notification_id, attempt, status, at, target) values
    ('{1}', 1, 'retrying', now(), 'bcc[0]'), ('{2}', 1, 'retrying', now(), 'bcc[0]'),
    ('{2}', 2, 'sent', now(), 'bcc[0]');
update notifications set message = message - 'email' || '{{"of_events": {{}}}}' where id = '{3}';
insert into callback_endpoints (
    id, owner, url, events, channels, status, secret, older_secrets, old_secret_until, created_at, updated_at
) values (gen_random_uuid(), '', '', '{{}}', '{{}}', 'active', '', '{{a}}', now() + '1 day', now(), now());
"""
