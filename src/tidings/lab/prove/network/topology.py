"""The network of a run: a proxy on each link to a backing service, and a synchronous standby."""

import asyncio
from collections.abc import Collection, Iterator, Mapping
from urllib.parse import urlsplit
from uuid import UUID

from redis.asyncio import Redis

from tidings.cli.engines.postgres import PostgresStandby
from tidings.cli.errors import CannotContinue
from tidings.cli.home import Home
from tidings.cli.ports import LOOPBACK, STORING
from tidings.cli.setup.database import connected
from tidings.cli.up.stack import POLL_SECONDS, Stack
from tidings.cli.up.startup import EnginePlan
from tidings.contracts.codes import Channel
from tidings.lab.prove.network.plan import Link
from tidings.lab.prove.network.proxy import TcpProxy

STANDBY_TIMEOUT = 120
_IS_SYNCHRONOUS = "select exists (select from pg_stat_replication where sync_state = 'quorum')"


class Network:
    """The links between the services and the embedded servers of `plan`. Create it before they start."""

    def __init__(self, home: Home, plan: EnginePlan, free: Iterator[int]) -> None:
        if plan.postgres is None or plan.valkey is None:
            raise ValueError("network faults need the embedded servers")
        self._home = home
        self._cache_url = plan.valkey.url
        self._database_url = plan.engines.database
        self._primary = plan.postgres
        self._primary.allow_standbys()
        self._replication = TcpProxy(next(free), self._primary.port)
        self._standby_data = home.root / "standby"
        self._standby = PostgresStandby(
            self._standby_data,
            port=next(free),
            primary_port=self._replication.port,
            password=self._primary.password,
            log=home.log_file("standby"),
        )
        self._is_promoted = False
        databases = [self._primary.port, self._standby.port]
        servers = {
            Link.DATABASE: databases,
            Link.CACHE: [plan.valkey.port],
            Link.BROKER: [plan.rabbitmq.port] if plan.rabbitmq else databases,
        }
        self._proxies = {
            link: [TcpProxy(next(free), port) for port in ports]
            for links, ports in servers.items()
            for link in links
        }

    def reroute_services(
        self, environment: Mapping[str, str], channels: Collection[Channel]
    ) -> dict[str, str]:
        """The services' variables, with URLs that lead through the proxies."""
        cache = environment["TIDINGS_CACHE_URL"]
        broker = environment["TIDINGS_BROKER_URL"]
        urls = {
            "TIDINGS_CACHE_URL": self._reroute_url(cache, Link.OTHERS_CACHE),
            "TIDINGS_BROKER_URL": self._reroute_url(broker, Link.OTHERS_BROKER),
        }
        for channel in channels:
            urls[f"TIDINGS_{channel.upper()}_CACHE_URL"] = self._reroute_url(cache, Link.WORKERS_CACHE)
            urls[f"TIDINGS_{channel.upper()}_BROKER_URL"] = self._reroute_url(broker, Link.WORKERS_BROKER)
        for service in STORING:
            name = f"TIDINGS_{service.upper()}_DATABASE_URL"
            urls[name] = self._reroute_url(environment[name], Link.DATABASE)
        return {**environment, **urls}

    async def start_proxies(self) -> None:
        for proxy in (self._replication, *self._select_proxies(Link.ALL)):
            await proxy.start()

    async def start_standby(self, stack: Stack) -> None:
        """Copy the running primary, and return when its commits wait for the standby."""
        await stack.start_engine("standby", self._standby)
        async with connected(self._primary.admin_url) as primary:
            # The copy lacks this setting, so it needs no standby of its own after the failover.
            await primary.execute("alter system set synchronous_standby_names = 'ANY 1 (*)'")
            await primary.execute("select pg_reload_conf()")
            try:
                async with asyncio.timeout(STANDBY_TIMEOUT):
                    while not await primary.fetchval(_IS_SYNCHRONOUS):  # noqa: ASYNC110 - there is no event
                        await asyncio.sleep(POLL_SECONDS)
            except TimeoutError:
                log = self._home.last_lines("standby")
                raise CannotContinue(f"The standby does not replicate. The end of its log:\n{log}") from None

    def silence(self, links: Link) -> None:
        for proxy in self._select_proxies(links):
            proxy.silence()

    def resume(self, links: Link) -> None:
        for proxy in self._select_proxies(links):
            proxy.resume()

    def reset(self, links: Link) -> None:
        for proxy in self._select_proxies(links):
            proxy.reset()

    async def flush_cache(self) -> None:
        async with Redis.from_url(self._cache_url) as cache:
            await cache.flushall()

    def cut_off_standby(self) -> None:
        self._replication.silence()

    async def count_unconfirmed(self) -> int:
        """Count the notifications that a retry can find on the primary, and that the standby lacks."""
        on_primary = await self._read_notification_ids(self._primary.admin_url)
        on_standby = await self._read_notification_ids(self._standby.admin_url)
        return len(on_primary - on_standby)

    async def promote_standby(self) -> None:
        """Silence the primary, and let the standby take over without the changes that it has missed."""
        for proxy in self._select_primary_proxies():
            proxy.silence()
        await self._replication.close()
        async with connected(f"{self._standby.admin_url}?target_session_attrs=any") as standby:
            self._is_promoted = await standby.fetchval("select pg_promote(true, $1)", STANDBY_TIMEOUT)
        if not self._is_promoted:
            log = self._home.last_lines("standby")
            raise CannotContinue(f"The standby does not take over. The end of its log:\n{log}")

    async def fence_old_primary(self) -> None:
        """Refuse connections to the old primary, so that the end of a later silence does not revive it."""
        for proxy in self._select_primary_proxies():
            await proxy.close()

    async def close(self) -> None:
        """Close the proxies after the servers have stopped. Move the current data to where `up` finds it."""
        for proxy in (self._replication, *self._select_proxies(Link.ALL)):
            await proxy.close()
        if self._is_promoted:
            self._home.postgres.rename(self._home.root / "old-primary")
            self._standby_data.rename(self._home.postgres)

    async def _read_notification_ids(self, admin_url: str) -> set[UUID]:
        database = urlsplit(self._database_url).path
        url = urlsplit(admin_url)._replace(path=database, query="target_session_attrs=any")
        async with connected(url.geturl()) as server:
            return {row["id"] for row in await server.fetch("select id from gateway.notifications")}

    def _select_proxies(self, links: Link) -> list[TcpProxy]:
        return [proxy for link in links for proxy in self._proxies[link]]

    def _select_primary_proxies(self) -> list[TcpProxy]:
        return [proxy for proxy in self._select_proxies(Link.ALL) if proxy.server_port == self._primary.port]

    def _reroute_url(self, url: str, link: Link) -> str:
        parts = urlsplit(url)
        login = parts.netloc.rpartition("@")[0]
        hosts = ",".join(f"{LOOPBACK}:{proxy.port}" for proxy in self._proxies[link])
        return parts._replace(netloc=f"{login}@{hosts}").geturl()
