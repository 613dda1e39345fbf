"""A second installation whose settings lead to the Redis and the broker of the first."""

from contextlib import suppress
from functools import partial
from urllib.parse import urlsplit

import httpx
import pytest

from delivery.outside import emails_to
from deploy.emailing import prepared, send, until_sent
from simulator.running import running, settings_in
from support.commands import folder_for_homes
from support.polling import eventually
from support.servers import create_database
from tidings.kit.redis.cache import open_redis

pytestmark = pytest.mark.long

SERVERS = {
    "gateway": ("CACHE", "BROKER"),
    "email": ("CACHE", "BROKER"),
    "users": ("CACHE",),
    "templates": ("CACHE",),
}


async def names_conflicts(installation, service):
    with suppress(httpx.TransportError):
        response = await installation.http.get(f"{installation.url(service)}/health/ready")
        detail = response.json()["checks"].get("installation", {}).get("detail", "")
        return response.status_code == 503 and all(f"TIDINGS_{one}_URL" in detail for one in SERVERS[service])
    return False


@pytest.mark.parametrize("rabbitmq", [False, pytest.param(True, marks=pytest.mark.rabbitmq)])
async def test_second_installation_waits_for_take_over(*, rabbitmq):
    """It names the conflict and sends nothing, until the first has stopped and `take-over` has run."""
    with folder_for_homes() as folder:
        async with (
            running(settings_in(folder)) as simulator,
            prepared(folder / "first", simulator, rabbitmq=rabbitmq) as first,
            prepared(folder / "second", simulator, rabbitmq=False) as second,
        ):
            theirs = first.settings()
            broker = theirs.get("TIDINGS_BROKER_URL") or (first.folder / "secrets/broker_url").read_text()
            (second.folder / "secrets/broker_url").write_text(broker)
            cache = {"TIDINGS_CACHE_URL": theirs["TIDINGS_CACHE_URL"]}
            take_over = (
                f"TIDINGS_CACHE_URL='{cache['TIDINGS_CACHE_URL']}' "
                "TIDINGS_BROKER_URL_FILE=secrets/broker_url tidings take-over 2>&1"
            )
            await first.start("all")
            async with open_redis(cache["TIDINGS_CACHE_URL"]) as redis:
                await redis.flushall()
                await eventually(partial(holds_all_ids, redis))

            await second.spawn("all", **cache)
            for service in SERVERS:
                await eventually(partial(names_conflicts, second, service))
            waiting = await send(second, "second@example.com")
            await until_sent(first, *[await send(first, "first@example.com") for _ in range(10)])
            findings = (await second.http.get("/v1/diagnosis")).json()["findings"]
            assert any("take-over" in one["remedy"] for one in findings if one["subject"] == "installation")
            assert "another installation" not in (await first.http.get("/v1/diagnosis")).text
            assert "installation_conflict" in (second.folder / "all.log").read_text()
            assert "in use" in await second.run(f"! {take_over}")

            await first.stop("all")
            await second.stop("all")
            assert await emails_to(simulator, "second@example.com") == []
            await second.run(take_over)
            await second.spawn("all", **cache)
            await second.until_ready(*SERVERS)
            await until_sent(second, waiting)


async def holds_all_ids(redis):
    return len(await redis.keys("installation:*")) == 3


@pytest.mark.parametrize("rabbitmq", [False, pytest.param(True, marks=pytest.mark.rabbitmq)])
async def test_snapshot_keeps_its_servers(*, rabbitmq):
    """The steps of release 1.0 after a snapshot need no `take-over`. Nor does a new service secret."""
    with folder_for_homes() as folder:
        async with (
            running(settings_in(folder)) as simulator,
            prepared(folder / "only", simulator, rabbitmq=rabbitmq) as installation,
        ):
            await installation.start("all")
            await installation.stop("all")
            (installation.folder / "secrets/service_secret").write_text("another secret " * 4)
            await installation.run(
                "TIDINGS_GATEWAY_DATABASE_URL_FILE=secrets/gateway_database_url tidings after-restore"
            )
            await installation.start("all")
            await until_sent(installation, await send(installation, "ada@example.com"))


async def test_restored_backup_takes_over_its_redis():
    """If only PostgreSQL was lost, the restored services refuse the old Redis until `take-over` has run."""
    with folder_for_homes() as folder:
        async with (
            running(settings_in(folder)) as simulator,
            prepared(folder / "only", simulator, rabbitmq=False) as installation,
        ):
            await installation.start("all")
            await installation.stop("all")
            cache_url = installation.folder / "secrets/cache_url"
            cache_url.write_text(installation.settings()["TIDINGS_CACHE_URL"])
            await installation.run('tidings backup tidings.backup --database "$ADMIN"')
            lost = urlsplit(installation.admin_url).path[1:]
            installation.admin_url = await create_database(installation.admin_url)
            await installation.run(f'psql "$ADMIN" -c "drop database {lost} with (force)"')
            shown = await installation.run(
                'tidings restore tidings.backup --database "$ADMIN" --old-database-lost'
            )
            assert "tidings take-over" in " ".join(shown.split())

            saved = cache_url.rename(folder / "cache_url")  # the services get it as a variable
            await installation.spawn("all")
            for service in SERVERS:
                await eventually(partial(only_redis_is_foreign, installation, service))
            await installation.stop("all")

            saved.rename(cache_url)
            await installation.run("tidings take-over")
            cache_url.unlink()
            await installation.start("all")
            await until_sent(installation, await send(installation, "ada@example.com"))


async def only_redis_is_foreign(installation, service):
    with suppress(httpx.TransportError):
        health = (await installation.http.get(f"{installation.url(service)}/health")).text
        return "TIDINGS_CACHE_URL leads" in health and "TIDINGS_BROKER_URL" not in health
    return False


async def test_worker_waits_for_its_user_service():
    """A worker that starts while the user service is down says why it waits, and sends afterwards."""
    with folder_for_homes() as folder:
        async with (
            running(settings_in(folder)) as simulator,
            prepared(folder / "only", simulator, rabbitmq=False) as installation,
        ):
            await installation.start(*SERVERS)
            await installation.stop("email")
            waiting = await send(installation, "ada@example.com")
            await installation.stop("users")
            await installation.spawn("email")

            async def says_why():
                with suppress(httpx.TransportError):
                    health = await installation.http.get(f"{installation.url('email')}/health/ready")
                    return "until the user service responds" in health.text
                return False

            await eventually(says_why)
            await installation.start("users")
            await until_sent(installation, waiting)
            await installation.until_ready("email")
