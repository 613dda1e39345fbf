"""One port serves the API, the recipients' pages, Web Push and the console, and nothing else."""

import json
import re
from contextlib import closing
from fnmatch import fnmatchcase
from http.client import HTTPConnection
from pathlib import Path

import psutil
import pytest

from serve.hosting import PUBLIC_URL, open_platform
from support.commands import run_command
from support.connections import http_client
from support.openid_provider import CLIENT, openid_provider
from support.polling import eventually
from support.timeouts import TIMEOUT
from tidings.console.app import API as CONSOLE
from tidings.delivery.worker import channel_api
from tidings.gateway.routes import API as GATEWAY
from tidings.push.browser.api import routes as browser_routes

APIS = {"gateway": GATEWAY, "console": CONSOLE, "push": channel_api("push", browser_routes("key"))}
OWN_RESPONSE = {"/health", "/health/live", "/health/ready"}
PUBLIC = {
    "gateway": """
        /v1/* /.well-known/jwks.json /e/{token} /inbox/{name} /metrics /preferences/{token}
        /unsubscribe/{token} /webhooks/{channel}/{provider} /webhooks/{provider}
    """,
    "console": """
        / /{rest} /access* /assets* /audiences* /audit-log* /broadcasts* /callbacks* /categories*
        /dead-letters* /domains* /import-people* /new-* /notifications* /partials* /people* /preview*
        /providers* /replies* /results* /schedules* /search* /send* /sign-in* /sign-out /suppressions*
        /templates*
    """,
    "push": "/webpush/public-key /webpush/subscribe.js /webpush/sw.js",
}
PRIVATE = {
    "gateway": "/ /internal/* /metrics/jobs /schema*",
    "console": "/metrics /metrics/jobs /schema*",
    "push": "/contents /diagnosis /forecasts /metrics /metrics/jobs /providers* /rehearsals /schema*",
}
"""Add a new route to one of these two tables, and if it is public, to deploy/nginx/several-processes.conf."""


@pytest.fixture(scope="module")
async def platform(postgres_admin_url):
    async with open_platform(postgres_admin_url) as platform:
        yield platform


@pytest.fixture(scope="module")
async def provider():
    async with openid_provider() as provider:
        yield provider


@pytest.fixture(scope="module")
async def container(platform, provider):
    return await platform.start(
        TIDINGS_HOST="0.0.0.0",  # as in the image
        TIDINGS_OPENID_ISSUER=provider.url,
        TIDINGS_OPENID_CLIENT_ID=CLIENT,
        TIDINGS_CONSOLE_OPENID_CLIENT_SECRET="shown by the provider",
    )


def events(container, name):
    lines = map(json.loads, container.log.split("\n")[:-1])
    return [line for line in lines if line["event"] == name]


def is_listed(path, patterns):
    return any(fnmatchcase(path, pattern) for pattern in patterns.split())


def paths_of(service):
    return sorted({route.path_format for route in APIS[service].built.app.routes} - OWN_RESPONSE)


def example_of(path):
    return re.sub(r"\{\w+\}", "00000000-0000-7000-8000-000000000000", path)


def cookies_of(response):
    return {"Cookie": "; ".join(one.partition(";")[0] for one in response.headers.get_list("set-cookie"))}


async def test_first_email(platform, container):
    """As soon as the port responds, a ready-made template arrives, signed and with a link that works."""
    email = await platform.deliver_welcome(container)
    assert "DKIM-Signature:" in email
    page = await container.http.get(re.search(rf"<{PUBLIC_URL}(/unsubscribe/.+?)>", email)[1])
    assert page.status_code == 200
    assert "s shop" in page.text
    assert "default-src 'none'" in page.headers["content-security-policy"]
    for secret in (platform.key, platform.variables["TIDINGS_SERVICE_SECRET"], "PRIVATE KEY"):
        assert secret not in container.log


@pytest.mark.parametrize("path", ["/webpush/public-key", "/webpush/sw.js", "/inbox/tidings-inbox.js"])
async def test_files_for_browsers(container, path):
    """Web Push and the bell need no further setting."""
    assert (await container.http.get(path)).status_code == 200


async def test_script_of_the_bell_is_compressed(container):
    """The script has at most 40 KB with gzip. Other callers get it plain, and each form has its own ETag."""

    async def load(accepted, known=""):
        headers = {"Accept-Encoding": accepted, "If-None-Match": known}
        return await container.http.get("/inbox/tidings-inbox.js", headers=headers)

    small, plain = await load("br, gzip"), await load("gzip;q=0")
    assert (small.headers["content-encoding"], plain.headers.get("content-encoding")) == ("gzip", None)
    assert small.num_bytes_downloaded <= 40_000
    assert small.content == plain.content
    unchanged = await load("gzip", small.headers["etag"])
    assert (unchanged.status_code, unchanged.headers["etag"]) == (304, small.headers["etag"])
    assert (await load("identity", plain.headers["etag"])).status_code == 304
    assert (await load("identity", small.headers["etag"])).status_code == 200
    assert {one.headers["vary"] for one in (small, plain, unchanged)} == {"Accept-Encoding"}


def test_only_one_port_is_open_to_other_machines(container):
    """The services listen on loopback, and the public port opens after them."""
    listeners = events(container, "listening_for_smtp") + events(container, "listening")
    assert {one["port"] for one in listeners if one["host"] != "127.0.0.1"} == {container.port}
    assert listeners[-1]["port"] == container.port


def test_ports_of_the_services(container):
    """The seven variables start the inbox, but no other optional service."""
    private = [one for one in events(container, "listening") if one["port"] != container.port]
    offsets = {one["port"] - container.port: one["service"] for one in private}
    in_order = ["users", "templates", "email", "push", "console", "intake", "inbox"]
    assert offsets == dict(enumerate(in_order, start=1)) | {11: "gateway"}


def test_generated_keys_are_logged(container):
    """The log names each key, before any service starts."""
    generated = {(one["service"], one["setting"]) for one in events(container, "key_generated")}
    assert generated == {("all", "push_vapid_private_key"), ("all", "email_dkim_key")}


def test_process_for_templates_has_no_secret(container):
    """It has compiled the ready-made templates without any setting, stored key or file in memory."""
    children = psutil.Process(container.process.pid).children()
    assert children
    for child in children:
        assert [
            name for name in child.environ() if name.startswith("TIDINGS_") or name in container.variables
        ] == []
        assert not any("memfd" in str(link.readlink()) for link in Path(f"/proc/{child.pid}/fd").iterdir())


@pytest.mark.parametrize("service", APIS)
def test_each_route_is_public_or_private(service):
    """A new route needs a decision."""
    undecided = [
        path
        for path in paths_of(service)
        if is_listed(path, PUBLIC[service]) == is_listed(path, PRIVATE[service])
    ]
    assert undecided == []


@pytest.mark.parametrize("service", APIS)
async def test_public_routes_reach_their_service(container, service):
    """No service hides a route of another, and the gateway's responses cannot run scripts."""
    # Requests for metrics are not logged.
    paths = [path for path in paths_of(service) if is_listed(path, PUBLIC[service]) and path != "/metrics"]
    ids = set()
    for path in paths:
        response = await container.http.get(example_of(path))
        ids.add(response.headers["x-correlation-id"])
        if service != "console" and "script-src 'none'" not in response.headers.get(
            "content-security-policy", ""
        ):
            assert service == "push", path
            assert "html" not in response.headers["content-type"]

    def handled():
        return {one["correlation_id"] for one in events(container, "request") if one["service"] == service}

    await eventually(lambda: ids <= handled())


@pytest.mark.parametrize("service", APIS)
async def test_private_routes_are_not_served(platform, container, service):
    """Not even an admin key opens them."""
    for path in paths_of(service):
        if not is_listed(path, " ".join(PUBLIC.values())):
            response = await container.http.get(example_of(path), headers=platform.authorization)
            assert response.status_code == 404, path
            # Either no service responds, or the console does, with its page for unknown paths.
            assert "x-correlation-id" not in response.headers or "<html" in response.text, path


@pytest.mark.parametrize(
    "spelling",
    [
        "/{}",
        "//{}/",
        "/%2f{}",
        "/./{}",
        "/v1/../{}",
        "/inbox/..%2f{}",
        "/unsubscribe/..%2f{}",
        "/webpush/../{}",
    ],
)
def test_no_request_is_local(container, spelling):
    """A proxy on the same machine opens nothing, although it adds no header and cleans no path."""
    for path in ("metrics", "metrics/jobs", "schema", "schema/openapi.json"):
        with closing(HTTPConnection("127.0.0.1", container.port, timeout=TIMEOUT)) as connection:
            connection.request("GET", spelling.format(path))
            with connection.getresponse() as response:
                assert response.status in {303, 401, 404, 405}, path


async def test_metrics_with_a_credential(platform, container):
    """Prometheus can use the public port."""
    assert (
        "tidings_clock_seconds" in (await container.http.get("/metrics", headers=platform.authorization)).text
    )


async def test_details_of_health_are_private(container):
    """Any host name gets the verdict. `tidings health` finds the private ports, which have the reasons."""
    response = await container.http.get("/health/ready", headers={"Host": "health.platform.example"})
    assert (response.status_code, response.json()["checks"]) == (200, {})
    code, shown = await run_command("health", "all", "--ready", env=container.variables)
    assert code == 0, shown
    assert "shop.example is an example" in shown
    assert "inbox: " in shown


async def test_session_is_only_for_the_console(platform, container):
    """Scripts cannot read the cookie, and the API does not accept it."""
    response = await container.http.post(
        "/sign-in", data={"key": platform.key}, headers={"Origin": PUBLIC_URL}
    )
    cookie = response.headers["set-cookie"]
    assert cookie.startswith("__Host-")
    assert {"httponly", "secure", "samesite=lax"} <= set(cookie.lower().split("; "))
    assert (await container.http.get("/templates/welcome", headers=cookies_of(response))).status_code == 200
    assert (
        await container.http.get("/v1/templates/welcome", headers=cookies_of(response))
    ).status_code == 401


async def test_openid_sign_in(container, provider):
    """The provider sends a colleague back to the public address."""
    await provider.add("grace", name="Grace Hopper", roles=["admin"])
    begun = await container.http.get("/sign-in/openid")
    async with http_client() as browser:
        back = (await browser.post(begun.headers["location"], data={"sub": "grace"})).headers["location"]
    assert back.startswith(f"{PUBLIC_URL}/sign-in/openid/done?")
    done = await container.http.get(back.removeprefix(PUBLIC_URL), headers=cookies_of(begun))
    assert "Grace Hopper" in (await container.http.get("/access", headers=cookies_of(done))).text
