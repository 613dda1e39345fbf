"""The public port chooses a service by the path and the host of a request, and opens when all are ready."""

import asyncio
import socket
from contextlib import asynccontextmanager, suppress
from contextvars import ContextVar, copy_context
from typing import Any

import httpx
import psutil
import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer
from litestar import Request, get
from structlog.testing import capture_logs

from support.connections import http_client
from support.polling import eventually
from support.ports import free_port
from support.servers import SERVICE_SECRET
from support.timeouts import TIMEOUT
from tidings.cli.serve.public_port import PUBLIC_PORT
from tidings.cli.serve.routing import PublicRouter
from tidings.kit.http.process import CannotListen, SharedServer, shared_server
from tidings.kit.http.service import HttpApi, build_app
from tidings.kit.telemetry.logs import current_service

HOST = "notify.shop.example"
URL = f"https://{HOST}"
OTHER_HOST = "console.shop.example"

context_owner = ContextVar("context_owner", default=None)


@get(["/", "/{rest:path}"])
async def describe_request(request: Request[Any, Any, Any]) -> dict[str, Any]:
    return {
        "reached": request.app.state.service,
        "logs_as": current_service.get(),
        "context_of": context_owner.get(),
        "client": request.client,
        "headers": dict(request.headers),
    }


APIS = {
    name: HttpApi(name=name, version="1", routes=[describe_request])
    for name in ("gateway", "push", "console")
}


def build_apps(names=APIS, checks=None, optional_checks=None):
    """Services that describe each request. The checks are the gateway's."""
    own = {"checks": checks or {}, "optional_checks": optional_checks}
    return {
        name: build_app(
            APIS[name], authenticator=None, provides=[], **own if name == "gateway" else {"checks": {}}
        )
        for name in names
    }


async def fetch(path, *, apps=None, public_url=URL, console_url=URL, **headers):
    router = PublicRouter(apps or build_apps(), public_url=public_url, console_url=console_url)
    async with httpx.AsyncClient(transport=httpx.ASGITransport(router)) as http:
        # In a task, because the router sets the name of the service for the rest of it.
        return await asyncio.create_task(http.get(f"{URL}{path}", headers=headers))


def service_of(response):
    """The service that has responded; None if the public port has rejected the path."""
    if "x-correlation-id" in response.headers:
        return response.json()["reached"]
    assert (response.status_code, response.headers["content-type"]) == (404, "application/problem+json")
    assert (response.json()["status"], response.json()["code"]) == (404, "no_such_path")
    return None


@pytest.mark.parametrize(
    ("service", "paths"),
    [
        ("gateway", "/v1/users /unsubscribe/t /preferences/t /e/t /webhooks/ses /inbox/bell.js"),
        ("gateway", "/.well-known/jwks.json /.well-known/jwks.json/ //v1/users /v1/health /v1/webpush/x"),
        ("push", "/webpush/sw.js //webpush/sw.js /webpush/v1/x"),
        ("console", "/ /people /v1 /v1x/users /v2/users /email/x /inbox /webpush /webpushes/x"),
        ("console", "/x/v1/users /x/webpush/sw.js /.well-known/jwks.json/x /.well-known/jwks-json"),
        ("console", "/healthy /internals /schemas /metrics.js /templates/schema /people/health /x/metrics"),
        (None, "/internal /internal/keys /schema /schema/openapi.json /metrics/jobs /health/findings"),
        (None, "//schema /schema/ //metrics//jobs /health/live/x"),
    ],
)
async def test_service_of_a_path(service, paths):
    """Only whole segments at the start of a path count, however its slashes are written."""
    found = {path: service_of(await fetch(path)) for path in paths.split()}
    assert found == dict.fromkeys(paths.split(), service)


@pytest.mark.parametrize(
    ("public_url", "console_url", "host", "has_console"),
    [
        (URL, URL, "app.platform.example", True),
        (f"{URL}:443/", "https://Notify.Shop.example", "127.0.0.1:8000", True),
        (f"{URL}/notify", URL, "127.0.0.1:8000", True),
        (f"{URL}/notify", "", HOST, False),
        (f"{URL}/notify", "", "", False),
        (URL, f"https://{OTHER_HOST}", HOST, False),
        (URL, f"https://{OTHER_HOST}/", OTHER_HOST, True),
        (URL, f"https://{OTHER_HOST}", f"{OTHER_HOST.upper()}:443", True),
        (URL, f"http://{OTHER_HOST}", f"{OTHER_HOST}:80", True),
        (URL, f"https://{OTHER_HOST.upper()}:443", OTHER_HOST, True),
        (URL, f"https://{OTHER_HOST}", f"{OTHER_HOST}:8443", False),
        (URL, f"https://{OTHER_HOST}", f"{OTHER_HOST}.example", False),
        (URL, f"https://{OTHER_HOST}", "shop.example", False),
        (URL, f"{URL}:8443", f"{HOST}:8443", True),
        (URL, f"{URL}:8443", HOST, False),
    ],
)
async def test_host_of_the_console(public_url, console_url, host, has_console):
    """With a host of its own, the console is on no other. The API is on each host."""
    given = {"public_url": public_url, "console_url": console_url, "host": host}
    assert service_of(await fetch("/people", **given)) == ("console" if has_console else None)
    assert service_of(await fetch("/v1/users", **given)) == "gateway"


async def test_console_that_is_turned_off():
    """Its address alone opens nothing."""
    assert service_of(await fetch("/people", apps=build_apps(["gateway", "push"]))) is None


@pytest.mark.parametrize(
    ("path", "service"), [("/v1/users", "gateway"), ("/webpush/sw.js", "push"), ("/people", "console")]
)
async def test_request_that_a_service_sees(path, service):
    """No request is local. The gateway gets no cookie and may run no script, but the others may."""
    response = await fetch(path, cookie="session=1", authorization="Bearer key")
    seen = response.json()
    is_gateway = service == "gateway"
    assert (seen["logs_as"], seen["client"], seen["headers"]["authorization"]) == (
        service,
        None,
        "Bearer key",
    )
    assert ("cookie" not in seen["headers"]) == is_gateway
    assert ("script-src 'none'" in response.headers.get_list("content-security-policy")) == is_gateway
    assert not is_gateway or response.headers["x-content-type-options"] == "nosniff"


async def fail_check():
    raise ConnectionError("db.internal is not responding")


@pytest.mark.parametrize(
    ("checks", "status", "verdict"),
    [
        ({}, 200, "pass"),
        ({"optional_checks": {"redis": fail_check}}, 200, "warn"),
        ({"checks": {"postgresql": fail_check}}, 503, "fail"),
    ],
)
async def test_health(checks, status, verdict):
    """The port is ready if the gateway is, and always alive. It shows no single check."""
    ready = (status, verdict)
    for path, expected in {"/health": ready, "/health/ready/": ready, "/health/live": (200, "pass")}.items():
        response = await fetch(path, apps=build_apps(**checks))
        assert (response.status_code, response.json().pop("status")) == expected
        assert (response.json()["service"], response.json()["checks"]) == ("public", {})


class LateEvent(asyncio.Event):
    """An event that only happens once a task waits for it."""

    async def wait(self):
        self.set()
        return await super().wait()


class Process:
    """The public port after three services. The template service rejects each request, or `is_down`."""

    def __init__(self, is_down=lambda: False):
        self.port = free_port()
        self._is_down = is_down
        self.services = {name: SharedServer("gateway", [], {}) for name in APIS}
        self.server = SharedServer("gateway", [], self.services)
        for name, app in build_apps().items():
            service = self.services[name]
            service.app = app
            service.context = copy_context()
            service.context.run(context_owner.set, name)
            service.context.run(shared_server.set, service)
            service.listening = LateEvent()

    async def reject_templates(self, _request):
        status = 503 if self._is_down() else 422
        problem = {"title": "Rejected", "status": status, "code": "invalid", "detail": "No such partial"}
        return web.json_response(problem, status=status, content_type="application/problem+json")

    @asynccontextmanager
    async def running(self, **variables):
        async with RawTestServer(self.reject_templates) as templates:
            required = {
                "TIDINGS_PUBLIC_PORT": str(self.port),
                "TIDINGS_SERVICE_SECRET": SERVICE_SECRET,
                "TIDINGS_TEMPLATES_URL": f"http://127.0.0.1:{templates.port}",
            }
            context = copy_context()
            context.run(shared_server.set, self.server)
            task = asyncio.create_task(
                PUBLIC_PORT.run(PUBLIC_PORT.load_settings(required | variables)), context=context
            )
            try:
                await eventually(lambda: task.done() or self.server.listening.is_set())
                yield
            finally:
                if not self.server.stop():
                    task.cancel()
                await asyncio.wait_for(task, TIMEOUT)

    def hosts(self):
        listeners = [one for one in psutil.Process().net_connections() if one.status == psutil.CONN_LISTEN]
        return {one.laddr.ip for one in listeners if one.laddr.port == self.port}


def all_addresses():
    with suppress(OSError), socket.create_server(("::", 0), family=socket.AF_INET6):
        return {"0.0.0.0", "::"}
    return {"0.0.0.0"}


@pytest.mark.parametrize("host", ["", "0.0.0.0", "::"])
async def test_addresses_of_the_public_port(host):
    """It is on loopback by default. Each spelling of all addresses means both IPv4 and IPv6."""
    process = Process()
    async with process.running(TIDINGS_HOST=host):
        assert process.hosts() == (all_addresses() if host else {"127.0.0.1"})


async def test_public_port_with_its_services():
    """It opens after them, and closes before the gateway and the console. It has the gateway's context."""
    process = Process()
    async with (
        process.running(TIDINGS_PUBLIC_URL=URL, TIDINGS_CONSOLE_URL=f"https://{OTHER_HOST}"),
        http_client(f"http://127.0.0.1:{process.port}") as http,
    ):
        assert all(service.listening.is_set() for service in process.services.values())
        assert (await http.get("/v1/users")).json()["context_of"] == "gateway"
        assert service_of(await http.get("/people", headers={"Host": OTHER_HOST})) == "console"
        assert service_of(await http.get("/people", headers={"Host": HOST})) is None
        awaited = [process.services[name].other_server for name in ("gateway", "console")]
        assert [task.done() for task in awaited] == [False, False]
    assert [task.done() for task in awaited] == [True, True]


async def test_templates_that_cannot_be_stored():
    """The port waits for a template service that is down. If a template is rejected, it only warns."""
    with capture_logs() as logged:

        def events():
            return [one["event"] for one in logged if "templates" in one["event"]]

        process = Process(is_down=lambda: not events())
        async with process.running():
            assert process.hosts() == {"127.0.0.1"}
    assert events() == ["waiting_for_templates", "ready_made_templates_not_stored"]


async def test_public_port_in_use():
    """The error names the variable that the operator can change."""
    process = Process()
    with socket.create_server(("127.0.0.1", process.port)), pytest.raises(CannotListen, match=r"\bPORT$"):
        async with process.running():
            pass


async def test_public_url_with_a_path_explains_the_missing_console():
    """The 404 names the variable, because the console cannot run below a path."""
    response = await fetch("/sign-in", public_url=f"{URL}/v1", console_url="")
    assert service_of(response) is None
    assert "TIDINGS_PUBLIC_URL has a path" in response.json()["detail"]
