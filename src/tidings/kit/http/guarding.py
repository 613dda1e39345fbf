"""Runs the guard of a service: learns a worker's id, and keeps the servers marked."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from time import monotonic
from typing import Final

import aiohttp

from tidings.kit.broker import open_broker_marks
from tidings.kit.broker.port import BrokerUnavailable
from tidings.kit.concurrency.background import background
from tidings.kit.installation.guard import ID_HEADER, InstallationGuard, SharedService, current_guard
from tidings.kit.redis.cache import open_redis
from tidings.kit.redis.marks import RedisMarks
from tidings.kit.redis.servers import UNREACHABLE
from tidings.kit.settings import HttpSettings

CHECK_SECONDS: Final = 5.0
"""How soon an emptied Redis is marked again."""
ASK_AGAIN_SECONDS: Final = 0.25
ASK_TIMEOUT: Final = 2.0
START_SECONDS: Final = 15.0
"""How long a starting worker waits for its user service, before it reports that it cannot use its servers."""


@asynccontextmanager
async def guarding(owner: str, settings: HttpSettings) -> AsyncIterator[None]:
    """Keep the service from the servers of other installations, for all connections that the block opens.

    `owner` is the service whose id counts. If that is another service, it is asked over HTTP. Otherwise
    `open_storage` reads the id.
    """
    async with AsyncExitStack() as stack:
        marks = None
        if cache_url := getattr(settings, "cache_url", None):
            marks = RedisMarks(await stack.enter_async_context(open_redis(cache_url)))
        guard = InstallationGuard(owner, marks)
        checks = [_keep_cache_marked(guard)]
        if owner_url := getattr(settings, f"{owner}_url", None):
            await _wait_for_id(guard, owner_url)
            if guard.installation_id is None:
                checks.append(_learn_id_later(guard, owner_url, getattr(settings, "broker_url")))  # noqa: B009 - only workers have it
        await stack.enter_async_context(background(*checks))
        stack.callback(current_guard.reset, current_guard.set(guard))
        yield


async def _keep_cache_marked(guard: InstallationGuard) -> None:
    """Check Redis regularly, because it keeps its connections when it is emptied."""
    while guard.cache is not None:
        await asyncio.sleep(CHECK_SECONDS)
        with suppress(*UNREACHABLE):  # the service's own calls report this
            await guard.admit(SharedService.CACHE, guard.cache)


async def _wait_for_id(guard: InstallationGuard, url: str) -> None:
    """Ask for the id. Services often start together, so wait a while if Redis cannot be used without it."""
    gives_up_at = monotonic() + START_SECONDS
    with suppress(*UNREACHABLE):
        while not await _ask_for_id(guard, url) and monotonic() < gives_up_at:
            if guard.cache is None or not await guard.cache.exists(guard.owner):
                return
            await asyncio.sleep(ASK_AGAIN_SECONDS)


async def _learn_id_later(guard: InstallationGuard, url: str, broker_url: str) -> None:
    """Ask until the id is known. Then mark the broker, whose connections may have been opened without it."""
    while guard.installation_id is None:
        await asyncio.sleep(ASK_AGAIN_SECONDS * 4 if guard.expects_id else CHECK_SECONDS)
        await _ask_for_id(guard, url)
    with suppress(BrokerUnavailable):  # the next connection checks again
        async with open_broker_marks(broker_url) as marks:
            await guard.admit(SharedService.BROKER, marks)


async def _ask_for_id(guard: InstallationGuard, url: str) -> bool:
    """Ask the owner's service for its id. Returns whether it responded."""
    try:
        async with (
            aiohttp.ClientSession(timeout=aiohttp.ClientTimeout(ASK_TIMEOUT)) as session,
            session.get(f"{url.rstrip('/')}/health/live", raise_for_status=True) as response,
        ):
            guard.installation_id = response.headers.get(ID_HEADER)
    except aiohttp.ClientError, TimeoutError:
        return False
    guard.expects_id = guard.installation_id is not None
    return True
