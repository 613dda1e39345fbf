"""The installation that the manual recommends: `tidings serve` with one database role, behind nginx.

Its servers have the limits of the cheapest plans.
"""

import asyncio
import secrets
import signal
from collections.abc import AsyncIterator, Mapping
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass
from importlib.resources import files
from pathlib import Path
from urllib.parse import urlsplit

import httpx

from support.certificates import trusted_certificates
from support.commands import folder_for_homes, output_of, start_command
from support.connections import http_client
from support.nginx import running_nginx
from support.patience import PATIENT
from support.polling import eventually
from support.ports import free_port, free_port_base
from support.postgres import PostgresNode
from support.relay import Relay, relay_to
from support.servers import PATIENCE, ValkeyNode, create_owned_database
from support.serving import ServiceProcess
from support.stack import QUICK_RETRIES, Stack
from tidings.kit.postgres.urls import connected

CONNECTIONS = 20
REDIS_CLIENTS = 40
SMS_PROVIDERS = files("tidings.cli.up").joinpath("sms-providers.toml").read_text()
"""The simulator's phones."""
_SIMULATOR_HTTP = 25
_SIMULATOR_SMTP = 26
_INTAKE_SMTP = 27
"""The distance of these ports from the public one, as in `tidings up`."""
_END_CONNECTIONS = """
select pg_terminate_backend(pid) from pg_stat_activity where usename = $1 and application_name like $2
"""


@dataclass(frozen=True)
class DatabasePlan:
    """The role of Tidings, and its database. Connections to `admin_url` do not count towards its limit."""

    role: str
    admin_url: str

    async def allow(self, connections: int) -> None:
        """Set the role's limit. Open connections stay."""
        async with connected(self.admin_url, timeout=PATIENCE) as admin:
            await admin.execute(f"alter role {self.role} connection limit {connections}")

    async def end_connections(self, name: str = "%") -> int:
        """End the role's connections whose `application_name` is like `name`. Returns their number."""
        async with connected(self.admin_url, timeout=PATIENCE) as admin:
            return len(await admin.fetch(_END_CONNECTIONS, self.role, name))


class HostedStack(Stack):
    """A running `tidings serve`, with the user and the keys that `tidings up` would have prepared.

    Its services have no processes, ports or logs of their own.
    """

    def __init__(
        self,
        process: asyncio.subprocess.Process,
        home: Path,
        variables: Mapping[str, str],
        smtp: Relay,
        plan: DatabasePlan,
    ) -> None:
        super().__init__(process, home, int(variables["PORT"]), http_client())
        self.variables = variables
        self.plan = plan
        self._smtp = smtp

    @property
    def authority(self) -> Path:
        """The file of the authority that has signed the proxy's certificate."""
        return trusted_certificates().authority

    @property
    def client_variables(self) -> dict[str, str]:
        """The variables with which clients and commands reach the gateway, and trust its proxy."""
        return super().client_variables | {"SSL_CERT_FILE": str(self.authority)}

    async def close_smtp_connections(self) -> None:
        """End the connections to the mail server, so that the next rejection ends its attempt.

        A worker with waiting emails may have opened new connections before this method returns.
        """
        self._smtp.cut()
        await eventually(lambda: not self._smtp.is_closing)

    async def prepare(self) -> None:
        """Wait until the public address responds. Then fill `ready`, and create its user and test key."""
        variables = self.variables
        url = variables["TIDINGS_PUBLIC_URL"]
        key = variables["TIDINGS_GATEWAY_BOOTSTRAP_API_KEY"]
        self.ready = {
            "services": {"gateway": {"url": url}},
            "console": {"url": url},
            "simulator": {"url": variables["SIMULATOR_URL"]},
            "intake": {"smtp": f"127.0.0.1:{variables['TIDINGS_INTAKE_SMTP_PORT']}"},
            "api_key": key,
            "template_id": "welcome",
            "database": self.plan.admin_url,
        }
        self.http.headers["Authorization"] = f"Bearer {key}"
        await eventually(lambda: _is_ready(url, self._process, self.home))
        test_key = {"name": "bootstrap-test", "scopes": ["*"], "mode": "test"}
        self.ready["test_api_key"] = (await self._write("POST", "/v1/api-keys", test_key))["key"]
        user = {
            "name": "Ada Lovelace",
            "email": "ada@example.com",
            "phone": "+447900900123",
            "confirmed": True,
        }
        self.ready["user_id"] = (await self._write("PUT", "/v1/users/external/demo", user))["id"]
        device = {"provider": "fcm", "token": f"demo-device:APA91b{secrets.token_urlsafe(100)}"}
        await self._write("POST", f"/v1/users/{self.ready['user_id']}/tokens", device)

    @asynccontextmanager
    async def next_copy(self, proxied_port: int | None = None) -> AsyncIterator[ServiceProcess]:
        """Start another `tidings serve` on other ports, and use it once it is ready.

        It has no proxy, unless it gets a port that nginx knows. The block gets the earlier process, and
        should end it. `output` is then the log of the new one.
        """
        earlier = ServiceProcess(self._process)
        self.port_base = port = proxied_port or free_port_base()
        self.home = self.home.with_name(f"serve-{port}")
        ports = {"PORT": str(port), "TIDINGS_INTAKE_SMTP_PORT": str(port + _INTAKE_SMTP)}
        url = f"http://127.0.0.1:{port}"
        try:
            self._process = await start_command(self.home, "serve", env={**self.variables, **ports})
            await eventually(lambda: _is_ready(url, self._process, self.home))
            if not proxied_port:
                self.ready["services"]["gateway"]["url"] = self.ready["console"]["url"] = url
            self.ready["intake"]["smtp"] = f"127.0.0.1:{port + _INTAKE_SMTP}"
            yield earlier
        finally:
            await earlier.end(signal.SIGKILL)

    async def _write(self, method: str, path: str, body: Mapping[str, object]) -> dict[str, str]:
        response = await self.http.request(method, f"{self.gateway}{path}", json=body)
        assert response.is_success, response.text
        return response.json()


@asynccontextmanager
async def hosted_stack(**variables: str) -> AsyncIterator[HostedStack]:
    """`tidings serve` behind the manual's block for nginx, with TLS. `variables` are added or replaced."""
    port, tls_port = free_port_base(), free_port()
    with folder_for_homes() as folder, running_nginx(folder, "one-process", {443: tls_port, 8000: port}):
        async with _serving(port, f"https://localhost:{tls_port}", variables, CONNECTIONS) as stack:
            yield stack


@asynccontextmanager
async def production_stack(second_port: int, /, **variables: str) -> AsyncIterator[HostedStack]:
    """The same with the default time limits, a durable PostgreSQL, and a port in nginx for a deploy."""
    port, tls_port = free_port_base(), free_port()
    with (
        folder_for_homes() as folder,
        running_nginx(folder, "one-process", {443: tls_port, 8000: port}, second_port=second_port),
    ):
        url = f"https://localhost:{tls_port}"
        async with _serving(port, url, variables, CONNECTIONS, for_tests=False) as stack:
            yield stack


@asynccontextmanager
async def served_stack(
    connections: int = CONNECTIONS, redis_clients: int = REDIS_CLIENTS, /, **variables: str
) -> AsyncIterator[HostedStack]:
    """`tidings serve` without a proxy, for the tests that need nothing but `.venv`."""
    port = free_port_base()
    async with _serving(port, f"http://127.0.0.1:{port}", variables, connections, redis_clients) as stack:
        yield stack


@asynccontextmanager
async def _serving(
    port: int,
    public_url: str,
    changes: Mapping[str, str],
    connections: int,
    redis_clients: int = REDIS_CLIENTS,
    *,
    for_tests: bool = True,
) -> AsyncIterator[HostedStack]:
    async with AsyncExitStack() as running:
        folder = running.enter_context(folder_for_homes())
        postgres = PostgresNode(durable=not for_tests)
        running.callback(postgres.remove)
        postgres.start()
        database_url = await create_owned_database(postgres.admin_dsn)
        owner = urlsplit(database_url)
        admin_url = urlsplit(postgres.admin_dsn)._replace(path=owner.path).geturl()
        plan = DatabasePlan(str(owner.username), admin_url)
        await plan.allow(connections)
        valkey = ValkeyNode(hz="1", maxclients=str(redis_clients))
        running.callback(valkey.stop)
        account = await running.enter_async_context(_simulating(folder / "simulator", port))
        smtp_url, smtp = await running.enter_async_context(relay_to(port + _SIMULATOR_SMTP))
        variables = {
            "PORT": str(port),
            "DATABASE_URL": database_url,
            "REDIS_URL": valkey.url if for_tests else valkey.hasty_url,
            "TIDINGS_SERVICE_SECRET": secrets.token_hex(32),
            "TIDINGS_GATEWAY_BOOTSTRAP_API_KEY": f"tdg_live_{secrets.token_hex(24)}",
            "TIDINGS_PUBLIC_URL": public_url,
            "TIDINGS_EMAIL_SENDER": "Tidings <hello@tidings.example>",
            "TIDINGS_EMAIL_PROVIDERS": 'providers.smtp = {kind = "smtp", host = "127.0.0.1", '
            f'port = {urlsplit(smtp_url).port}, tls = "none"}}',
            "TIDINGS_INTAKE_SMTP_PORT": str(port + _INTAKE_SMTP),
            **_variables_of_other_channels(port + _SIMULATOR_HTTP, account),
            **(PATIENT | QUICK_RETRIES if for_tests else {}),
            **changes,
        }
        home = folder / "serve"
        stack = HostedStack(await start_command(home, "serve", env=variables), home, variables, smtp, plan)
        try:
            await stack.prepare()
            yield stack
        finally:
            code = await stack.stop(signal.SIGTERM)
        assert code == 0, stack.output


def _variables_of_other_channels(simulator_port: int, service_account: str) -> dict[str, str]:
    """Push, SMS and chat, with the simulator as their provider."""
    simulator = f"http://127.0.0.1:{simulator_port}"
    hosts = f"127.0.0.1:{simulator_port},localhost:{simulator_port}"
    return {
        "SIMULATOR_URL": simulator,
        "TIDINGS_CONSOLE_INBOX_URL": simulator,
        "TIDINGS_OPTIONAL_SERVICES": "inbox,sms,chat",
        "TIDINGS_PUSH_FCM_CREDENTIALS": service_account,
        "TIDINGS_PUSH_FCM_URL": f"{simulator}/fcm",
        "TIDINGS_PUSH_WEBPUSH_HOSTS": hosts,
        "TIDINGS_SMS_PROVIDERS": SMS_PROVIDERS,
        "TIDINGS_SMS_COUNTRIES": "GB,US",
        "TIDINGS_CHAT_HOSTS": hosts,
        "TIDINGS_CHAT_TELEGRAM_TOKEN": "123456:simulator-key",
        "TIDINGS_CHAT_TELEGRAM_URL": f"{simulator}/chat/telegram",
    }


@asynccontextmanager
async def _simulating(folder: Path, port: int) -> AsyncIterator[str]:
    """Run the simulator, and yield its service account. A fork would not trust the proxy's certificate."""
    account = folder / "service-account.json"
    variables = {
        "TIDINGS_PORT": str(port + _SIMULATOR_HTTP),
        "TIDINGS_SMTP_PORT": str(port + _SIMULATOR_SMTP),
        "TIDINGS_SERVICE_ACCOUNT_FILE": str(account),
    }
    process = await start_command(folder, "run", "simulator", env=variables)
    try:
        await eventually(lambda: _is_ready(f"http://127.0.0.1:{port + _SIMULATOR_HTTP}", process, folder))
        yield account.read_text()
    finally:
        await ServiceProcess(process).end()


async def _is_ready(url: str, process: asyncio.subprocess.Process, folder: Path) -> bool:
    assert process.returncode is None, output_of(folder)
    async with http_client(url) as http:
        try:
            return (await http.get("/health/ready")).is_success
        except httpx.TransportError:
            return False
