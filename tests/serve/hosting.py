"""A hosting platform: one role that owns one database, a Redis, and processes that get only variables."""

import secrets
import shlex
import signal
from contextlib import AsyncExitStack, asynccontextmanager

import httpx

from simulator.running import running, settings_in
from support.commands import folder_for_homes, output_of, run_command, start_command
from support.connections import http_client
from support.polling import eventually
from support.ports import free_port, free_port_base
from support.servers import PATIENCE, ValkeyNode, create_owned_database
from support.serving import ServiceProcess
from tidings.kit.postgres.urls import connected

HOST = "notify.shop.example"
PUBLIC_URL = f"https://{HOST}"


class Container:
    """`tidings serve`. `http` reaches it like a proxy on the same machine that adds no header."""

    def __init__(self, process, folder, variables):
        self.process = ServiceProcess(process)
        self.variables = variables
        self.port = int(variables["PORT"])
        self.http = http_client(f"http://127.0.0.1:{self.port}", headers={"Host": HOST})
        self._folder = folder

    @property
    def log(self):
        return output_of(self._folder)

    async def is_listening(self):
        assert not self.process.ended(), self.log
        try:
            return (await self.http.get("/health/live")).is_success
        except httpx.TransportError:
            return False

    async def push_key(self):
        return (await self.http.get("/webpush/public-key")).raise_for_status().text


class Platform:
    """`variables` are the seven that `tidings serve` needs, and time limits for a busy machine."""

    def __init__(self, stack, folder, simulator, database_url, redis_url):
        self._stack = stack
        self.folder = folder
        self.simulator = simulator
        self.key = f"tdg_live_{secrets.token_hex(24)}"
        self.authorization = {"Authorization": f"Bearer {self.key}"}
        server = f'kind = "smtp", host = "127.0.0.1", port = {simulator.smtp_port}'
        self.variables = {
            "DATABASE_URL": database_url,
            "REDIS_URL": redis_url,
            "TIDINGS_SERVICE_SECRET": secrets.token_hex(32),
            "TIDINGS_GATEWAY_BOOTSTRAP_API_KEY": self.key,
            "TIDINGS_PUBLIC_URL": PUBLIC_URL,
            "TIDINGS_EMAIL_SENDER": "Ada's shop <hello@shop.example>",
            "TIDINGS_EMAIL_PROVIDERS": f"providers.relay = {{{server}}}",
            "TIDINGS_DATABASE_SECONDS": str(PATIENCE),
            "TIDINGS_LOOK_UP_SECONDS": str(PATIENCE),
        }

    async def start(self, command=("serve",), **changes):
        """Start a container, and return as soon as its port responds."""
        ports = {"PORT": str(free_port_base()), "TIDINGS_INTAKE_SMTP_PORT": str(free_port())}
        variables = self.variables | ports | changes
        folder = self.folder / variables["PORT"]
        container = Container(await start_command(folder, *command, env=variables), folder, variables)
        self._stack.push_async_callback(container.process.end, signal.SIGKILL)
        self._stack.push_async_callback(container.http.aclose)
        await eventually(container.is_listening)
        return container

    async def printed_settings(self, **changes):
        """The output of `--print-settings`, as a shell reads it."""
        code, shown = await run_command("serve", "--print-settings", env=self.variables | changes)
        assert code == 0, shown
        return dict(word.split("=", 1) for line in shown.splitlines() for word in shlex.split(line))

    async def sql(self, statement):
        async with connected(self.variables["DATABASE_URL"], timeout=PATIENCE) as connection:
            return await connection.fetch(statement)

    async def deliver_welcome(self, container):
        """Send the ready-made template to a new address. Returns the source of the email that arrives."""
        address = f"{secrets.token_hex(6)}@example.com"
        request = welcome_request(address)
        response = await container.http.post("/v1/notifications", json=request, headers=self.authorization)
        assert response.status_code == 202, response.text
        await eventually(lambda: self.emails_to(address))
        [email] = await self.emails_to(address)
        return (await self.simulator.http.get(f"/api/inbox/{email['id']}/raw")).raise_for_status().text

    async def emails_to(self, address):
        return (await self.simulator.http.get("/api/inbox", params={"to": address})).json()["messages"]


def welcome_request(address):
    return {
        "request_id": secrets.token_hex(8),
        "channel": "email",
        "to": address,
        "template_id": "welcome",
        "variables": {"name": "Ada", "link": "https://shop.example"},
    }


@asynccontextmanager
async def open_platform(admin_url):
    """A platform with an empty database, whose role cannot create roles."""
    database_url = await create_owned_database(admin_url)
    async with AsyncExitStack() as stack:
        folder = stack.enter_context(folder_for_homes())
        valkey = ValkeyNode()
        stack.callback(valkey.stop)
        simulator = await stack.enter_async_context(running(settings_in(folder)))
        yield Platform(stack, folder, simulator, database_url, valkey.url)
