"""The finding for calls that keep failing."""

from contextlib import suppress

import pytest
from redis.exceptions import ResponseError

from support.servers import SERVICE_SECRET, ValkeyNode, open_schema
from tidings.kit.diagnosis.check_runner import CheckRunner
from tidings.kit.diagnosis.redis import redis_check
from tidings.kit.errors import Unavailable
from tidings.kit.redis.cache import open_redis
from tidings.kit.security.encryption import Unsealable, seal, unseal
from tidings.kit.telemetry.failures import FAILURES_NEEDED, current_failures


@pytest.fixture
def node():
    node = ValkeyNode()
    yield node
    node.stop()


def service(*checks):
    """The checks of a service that starts in this task."""
    current_failures.set({})
    return CheckRunner("test", checks)


async def problems(runner):
    return {one.subject: one for one in await runner.findings() if one.severity == "warning"}


async def test_rejected_redis_calls_are_reported(node):
    """Any command counts, also one that no check tries. A few rejections are not enough."""
    runner = service()
    async with open_redis(node.url) as redis:
        await redis.execute_command("ACL SETUSER default -zadd")
        for _ in range(FAILURES_NEEDED):
            assert await problems(runner) == {}
            with pytest.raises(ResponseError):
                await redis.zadd("any", {"one": 1})
    assert "zadd" in (await problems(runner))["redis calls"].detail


async def test_expected_redis_errors_are_not_reported(node):
    """A script that Redis has forgotten does not count, and neither does a setting that it hides."""
    async with open_redis(node.url) as redis:
        runner = service(redis_check(redis, production=False))
        await redis.execute_command("ACL SETUSER default -config")
        for number in range(FAILURES_NEEDED + 1):
            assert await redis.register_script(f"return {number}")() == number
            assert await problems(runner) == {}


@pytest.mark.parametrize(("code", "is_reported"), [("disk_full", True), ("admin_shutdown", False)])
async def test_failing_statements_are_reported(service_database, code, is_reported):
    """A full disk is reported immediately. The errors of a short outage are not."""
    runner = service()
    async with open_schema(await service_database("users"), "users") as database:
        for _ in range(FAILURES_NEEDED):
            with suppress(Unavailable):
                await database.execute(f"do $$ begin raise {code}; end $$")
    found = await problems(runner)
    assert ["DiskFull" in one.detail for one in found.values()] == [True] * is_reported


async def test_missing_old_service_secret_is_reported():
    """Data that no secret decrypts leads to the setting for old secrets."""
    runner, sealed = service(), seal("an earlier secret", "id", b"content")
    for _ in range(FAILURES_NEEDED):
        with pytest.raises(Unsealable):
            unseal([SERVICE_SECRET], "id", sealed)
    assert "TIDINGS_OLD_SERVICE_SECRETS" in (await problems(runner))["encrypted data"].remedy


async def test_nothing_to_decrypt_is_not_reported():
    """Tokens of earlier releases have no sealed part, and are still valid."""
    runner = service()
    for _ in range(FAILURES_NEEDED):
        with pytest.raises(Unsealable):
            unseal([SERVICE_SECRET], "id", b"")
    assert await problems(runner) == {}
