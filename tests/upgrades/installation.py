"""Services whose processes a test replaces with those of another release."""

from contextlib import AsyncExitStack, asynccontextmanager

import msgspec

from support.load_balancer import load_balancer
from support.ports import free_port
from support.servers import PATIENCE, SERVICE_SECRET, provision
from support.serving import service_process
from tidings.email.settings import EmailSettings
from tidings.gateway.settings import GatewaySettings
from tidings.inbox.settings import InboxSettings
from tidings.push.settings import PushSettings
from tidings.sms.settings import SmsSettings
from tidings.templates.settings import TemplatesSettings
from tidings.users.settings import UsersSettings

API_KEY = "tdg_live_" + "o" * 32
"""The rows of the first release contain it. In a new database, it is the bootstrap key."""


class Installation:
    """The processes of each service, behind a load balancer."""

    def __init__(self, settings, balancers):
        self.gateway = balancers["gateway"].url
        self.users = balancers["users"].url
        self.settings = settings
        self._balancers = balancers
        self._running = {service: [] for service in settings}

    async def replace_all(self, start, order):
        """Replace all processes in order. Old and new share their work while the next service starts."""
        replaced = []
        for service in order:
            await self._add(service, start)
            replaced.append((service, self._running[service][0]))
            if len(replaced) > 1:
                await self._remove(*replaced.pop(0))
        await self._remove(*replaced.pop())

    async def start(self, start, *services):
        """Start one process of these services, by default of each."""
        for service in services or self._running:
            await self._add(service, start)

    async def stop(self, *services):
        """Stop the processes of these services, by default of all."""
        for service in services or self._running:
            for one in [*self._running[service]]:
                await self._remove(service, one)

    async def _add(self, service, start):
        port = free_port()
        settings = msgspec.structs.replace(self.settings[service], port=port)
        process = service_process(service, settings, start)
        await process.__aenter__()
        self._running[service].append((port, process))
        self._balancers[service].targets.append(port)

    async def _remove(self, service, one):
        port, process = one
        self._balancers[service].targets.remove(port)
        await process.__aexit__(None, None, None)
        self._running[service].remove(one)


@asynccontextmanager
async def open_installation(database, broker_url, valkey, simulator, *, is_new=False, sms_file=None):
    """Services that are not running yet. A new installation also gets an inbox and its API key.

    With `sms_file`, which names its providers, there is also an SMS service.
    """
    services = ("users", "templates", "gateway", "email", "push", "inbox", "sms")
    ports = {service: free_port() for service in services}
    async with AsyncExitStack() as stack:
        balancers = {
            service: await stack.enter_async_context(load_balancer(port)) for service, port in ports.items()
        }
        shared = {"port": 0, "environment": "development", "service_secret": SERVICE_SECRET}
        engines = {"broker_url": broker_url, "cache_url": valkey.url}
        neighbours = {f"{service}_url": balancers[service].url for service in ("users", "templates")}
        worker = {**shared, **engines, **neighbours, "gateway_url": balancers["gateway"].url}
        stored = {"database_seconds": PATIENCE, "gateway_url": balancers["gateway"].url}
        url = str(simulator.http.base_url).rstrip("/")
        settings = {
            "users": UsersSettings(
                **shared, **stored, cache_url=valkey.url, database_url=await provision(database, "users")
            ),
            "templates": TemplatesSettings(
                **shared, **stored, cache_url=valkey.url, database_url=await provision(database, "templates")
            ),
            "gateway": GatewaySettings(
                **shared,
                **engines,
                **neighbours,
                database_seconds=PATIENCE,
                look_up_seconds=PATIENCE,
                database_url=await provision(database, "gateway"),
                email_url=balancers["email"].url,
                push_url=balancers["push"].url,
            ),
            "email": EmailSettings(
                **worker,
                sender="Tidings <hello@mail.example.com>",
                smtp_host="127.0.0.1",
                smtp_port=simulator.smtp_port,
                smtp_tls="none",
            ),
            "push": PushSettings(
                **worker,
                fcm_credentials_file=str(simulator.account_file),
                fcm_url=f"{url}/fcm",
            ),
        }
        if is_new:
            settings["inbox"] = InboxSettings(
                **worker,
                database_seconds=PATIENCE,
                database_url=await provision(database, "inbox"),
            )
            settings["gateway"] = msgspec.structs.replace(
                settings["gateway"], inbox_url=balancers["inbox"].url, bootstrap_api_key=API_KEY
            )
        if sms_file:
            settings["sms"] = SmsSettings(**worker, providers_file=str(sms_file), countries=("DE",))
            settings["gateway"] = msgspec.structs.replace(settings["gateway"], sms_url=balancers["sms"].url)
        installation = Installation(settings, balancers)
        stack.push_async_callback(installation.stop)
        yield installation
