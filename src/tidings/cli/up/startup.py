"""Starts everything for `tidings up`, as much at the same time as the dependencies permit."""

import asyncio
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass

from tidings.cli.engines.postgres import Postgres
from tidings.cli.engines.rabbitmq import RabbitMQ
from tidings.cli.engines.valkey import Valkey
from tidings.cli.home import Home, HomeState
from tidings.cli.ports import Ports, free_port, is_set
from tidings.cli.setup.jobs import BrokerCheck, DatabaseSetup, RelayKey, Seeding
from tidings.cli.setup.roles import OWNERS
from tidings.cli.up.environment import Engines, environment_of
from tidings.cli.up.progress import Progress
from tidings.cli.up.stack import Engine, Stack


@dataclass(frozen=True, slots=True)
class EnginePlan:
    """The URLs of the backing services, and those that `tidings up` runs itself."""

    engines: Engines
    postgres: Postgres | None
    valkey: Valkey | None
    rabbitmq: RabbitMQ | None = None


def plan_engines(
    home: Home,
    state: HomeState,
    *,
    database: str | None,
    cache: str | None,
    broker: str | None,
    port: Callable[[], int] = free_port,
) -> EnginePlan:
    """Plan to run the backing services without a URL, each on a free `port`."""
    postgres = valkey = None
    if database is None:
        log = home.log_file("postgresql")
        postgres = Postgres(home.postgres, port=port(), password=state.admin_password, log=log)
        database = postgres.url
    if cache is None:
        log = home.log_file("valkey")
        valkey = Valkey(home.valkey, port=port(), password=state.cache_password, log=log)
        cache = valkey.url
    return EnginePlan(Engines(database=database, cache=cache, broker=broker), postgres, valkey)


@dataclass(frozen=True, slots=True, kw_only=True)
class Startup:
    """A start of the backing services and of these `services`."""

    home: Home
    stack: Stack
    plan: EnginePlan
    state: HomeState
    environment: Mapping[str, str]
    progress: Progress
    services: Collection[str]

    async def run(self, ports: Ports) -> str:
        """Start everything and wait until it is ready; returns the demonstration user's id.

        Raises:
            CannotContinue: in an exception group. Processes that were started are still running.
        """
        async with asyncio.TaskGroup() as engines:
            engines.create_task(self.stack.prepare_forks())
            engines.create_task(self._start_database())
            engines.create_task(self._start_cache())
            engines.create_task(self._start_broker())
            # The simulator writes the credentials that the push service reads at its start.
            if "simulator" in self.services:
                engines.create_task(self._start_service("simulator"))
        async with asyncio.TaskGroup() as services:
            needed = [services.create_task(self._start_service(name)) for name in ("users", "templates")]
            for name in set(self.services) - {"simulator", "users", "templates", "outbox"}:
                services.create_task(self._start_service(name))
            user_id = services.create_task(self._seed_data(needed, ports))
        if "outbox" in self.services:
            await self._start_outbox_relay()
        return user_id.result()

    async def _start_database(self) -> None:
        postgres = self.plan.postgres
        await self._start_engine("postgresql", postgres)
        preparation = DatabaseSetup(
            database_url=self.plan.engines.database,
            server_url=postgres.admin_url if postgres else None,
            installation=self.state.installation,
            passwords={owner: self.state.role_password(owner) for owner in OWNERS},
        )
        with self.progress.step("schemas"):
            await self.stack.run_job(preparation)

    async def _start_engine(self, name: str, engine: Engine | None) -> None:
        """Start a backing service, if it is our own."""
        if engine:
            with self.progress.step(name):
                await self.stack.start_engine(name, engine)

    async def _start_cache(self) -> None:
        await self._start_engine("valkey", self.plan.valkey)
        if self.plan.valkey:
            await self.plan.valkey.remove_marks()

    async def _start_broker(self) -> None:
        await self._start_engine("rabbitmq", self.plan.rabbitmq)
        broker = self.plan.engines.broker
        # If both are given, they are meant to belong together. A database created here contains none of the
        # users that notifications on a shared broker name.
        if broker and self.plan.postgres and not self.plan.rabbitmq:
            with self.progress.step("broker"):
                await self.stack.run_job(BrokerCheck(broker_url=broker))

    async def _start_service(self, name: str, **variables: str) -> None:
        with self.progress.step(name):
            await self.stack.start_service(name, environment_of(name, self.environment) | variables)

    async def _start_outbox_relay(self) -> None:
        """Start the relay last, because the gateway has to check its API key."""
        if is_set("TIDINGS_OUTBOX_API_KEY", self.environment):
            await self._start_service("outbox")
            return
        # Callbacks and request ids belong to a key, so the relay shares the one that is printed. But if the
        # folder has a key for the relay, its rows and endpoints depend on that one.
        if own_key := self.state.outbox_api_key:
            job = RelayKey(gateway_url=self.environment["TIDINGS_GATEWAY_URL"], key=own_key)
            self.state.outbox_api_key = await self.stack.run_job(job)
        key = self.state.outbox_api_key or self.environment["TIDINGS_GATEWAY_BOOTSTRAP_API_KEY"]
        await self._start_service("outbox", TIDINGS_OUTBOX_API_KEY=key)

    async def _seed_data(self, needed: Sequence[asyncio.Task[None]], ports: Ports) -> str:
        await asyncio.gather(*needed)
        seeding = Seeding(
            users_url=ports.url("users"),
            templates_url=ports.url("templates"),
            service_secret=self.environment["TIDINGS_SERVICE_SECRET"],
            user_id=self.state.user_id,
        )
        with self.progress.step("first data"):
            user_id = await self.stack.run_job(seeding)
        if user_id is None:
            raise RuntimeError("the first data was stored without a user")
        return user_id
