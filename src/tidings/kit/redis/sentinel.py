"""Connections that follow the primary that Redis Sentinel names."""

import asyncio
from collections.abc import Iterable, Sequence
from contextlib import suppress
from typing import Any, ClassVar

from redis.asyncio import Connection, Redis, Sentinel, SSLConnection
from redis.asyncio.sentinel import MasterNotFoundError

from tidings.kit.redis.servers import UNREACHABLE, Address

POLL_SECONDS = 0.5
"""How often Sentinel is asked. After a planned failover, the old primary still accepts writes for seconds."""


class PrimaryTracker:
    """Tracks the address of the primary `name`. If the Sentinels are down, the last one stays in use.

    A process has several clients for one `url`, and they all switch together. Otherwise a send could continue
    on the new primary, while the check of its frequency cap still fails on the old one.
    """

    _following: ClassVar[set[PrimaryTracker]] = set()

    def __init__(self, url: str, name: str, sentinels: Sequence[Redis]) -> None:
        self.url = url
        self._name = name
        self._sentinel = Sentinel([])
        self._sentinel.sentinels = list(sentinels)
        self.address: Address | None = None

    async def discover_address(self) -> Address:
        """Ask the Sentinels for the address."""
        try:
            address: Address = await self._sentinel.discover_master(self._name)
        except MasterNotFoundError:  # its text contains the options of the connections
            raise MasterNotFoundError(
                f"No Sentinel names a working primary `{self._name}`. Check this name, the addresses of the "
                "Sentinels, and `sentinel_password`"
            ) from None
        for tracker in (self, *self._following):
            if tracker.url == self.url:
                tracker.address = address
        return address

    async def follow(self) -> None:
        """Keep the address up to date until this is cancelled."""
        self._following.add(self)
        try:
            while True:
                await asyncio.sleep(POLL_SECONDS)
                with suppress(*UNREACHABLE):
                    await self.discover_address()
        finally:
            self._following.remove(self)


class PrimaryConnection(Connection):
    """A Redis connection that switches to the new primary as soon as Sentinel reports a failover.

    The Sentinel connection of redis-py stays with the old server until a write is rejected. Two processes
    could then write to different servers, and make conflicting decisions.
    """

    def __init__(self, *, primary: PrimaryTracker, **options: Any) -> None:  # noqa: ANN401 - as the library has it
        super().__init__(**options)
        self._primary = primary

    async def _connect(self) -> None:
        self.host, self.port = self._primary.address or await self._primary.discover_address()
        await super()._connect()  # type: ignore[no-untyped-call] # not in the stubs

    async def send_packed_command(
        self,
        command: bytes | str | Iterable[bytes],
        check_health: bool = True,  # noqa: FBT001, FBT002 - as the library has it
    ) -> None:
        if (self.host, self.port) != self._primary.address:
            await self.disconnect(nowait=True)
        await super().send_packed_command(command, check_health)


class PrimaryTlsConnection(PrimaryConnection, SSLConnection):
    """A TLS connection that follows the current Redis primary."""
