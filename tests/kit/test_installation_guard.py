"""Connections to a Redis that belongs to another installation."""

from contextlib import asynccontextmanager

import pytest
from redis.exceptions import ConnectionError as RedisConnectionError

from tidings.kit.concurrency.sharing import sharing
from tidings.kit.installation.guard import InstallationGuard, current_guard
from tidings.kit.redis.cache import open_redis
from tidings.kit.redis.marks import RedisMarks


@asynccontextmanager
async def client_of(url, marks, installation_id):
    guard = InstallationGuard("users", marks)
    guard.installation_id = installation_id
    token = current_guard.set(guard)
    try:
        async with open_redis(url) as redis:
            yield redis
    finally:
        current_guard.reset(token)


async def test_redis_serves_only_the_first_installation(any_valkey_url):
    """Another one is rejected, also after Redis was emptied. So is a worker that does not know its id."""
    async with open_redis(any_valkey_url) as unguarded:
        marks = RedisMarks(unguarded)
        try:
            async with client_of(any_valkey_url, marks, "first") as first:
                await first.get("guarded")
            async with client_of(any_valkey_url, marks, None) as unknown:
                with pytest.raises(RedisConnectionError, match="until the user service responds"):
                    await unknown.get("guarded")
            async with client_of(any_valkey_url, marks, "second") as second:
                for _ in range(2):
                    with pytest.raises(RedisConnectionError, match="another installation"):
                        await second.get("guarded")
                    await marks.remove()
        finally:
            await marks.remove()


async def test_each_service_of_a_process_is_checked(any_valkey_url):
    """A service of another installation cannot use a shared connection, and does not block the others."""
    with sharing():
        async with open_redis(any_valkey_url) as unguarded:
            marks = RedisMarks(unguarded)
            try:
                async with client_of(any_valkey_url, marks, "first") as first:
                    await first.get("guarded")
                    async with client_of(any_valkey_url, marks, "second") as second:
                        with pytest.raises(RedisConnectionError, match="another installation"):
                            await second.get("guarded")
                        with pytest.raises(RedisConnectionError, match="another installation"):
                            await second.pipeline().get("guarded").execute()
                        assert await first.get("guarded") is None
            finally:
                await marks.remove()
