"""The server on the public port. It opens after all services are ready, and closes first."""

import asyncio
from functools import partial

import structlog

from tidings.cli.installation.serve_listeners import PUBLIC
from tidings.cli.serve.routing import PublicRouter
from tidings.cli.setup.templates import store_ready_made
from tidings.client.api.authoring import AuthoringClient
from tidings.client.http import RemoteProblem, RemoteUnavailable, ServiceHttp, open_session
from tidings.kit.http.process import START_AGAIN_SECONDS, Service, listen, shared_server
from tidings.kit.security.auth import ServiceTokens
from tidings.kit.settings import HttpSettings, TemplatesUrl
from tidings.kit.telemetry.outage_logger import OutageLogger

TEMPLATE_TIMEOUT = 60.0

log = structlog.get_logger(__name__)


class PublicSettings(HttpSettings, frozen=True, kw_only=True):
    """Settings of the public port. The services have checked these addresses."""

    public_url: str = ""
    console_url: str = ""
    templates_url: TemplatesUrl


async def _run_public_port(settings: PublicSettings) -> None:
    own = shared_server.get()
    assert own is not None  # noqa: S101 - it never runs alone
    services = own.predecessors
    for one in services.values():
        await one.listening.wait()
    await _store_templates(settings)
    router = PublicRouter(
        {name: one.app for name, one in services.items()},
        public_url=settings.public_url,
        console_url=settings.console_url,
    )
    # The gateway's requests need its context, in which new connections check whose servers they reach.
    context = services["gateway"].context.copy()
    context.run(shared_server.set, own)
    # Each of these two addresses is only one family. An empty host is both IPv4 and IPv6.
    host = "" if settings.host in {"0.0.0.0", "::"} else settings.host
    listening = listen(services["gateway"].app, settings, handler=router, host=host, port_variable="PORT")
    task = asyncio.create_task(listening, context=context)
    for name in services.keys() & {"gateway", "console"}:
        services[name].other_server = task
    await task


async def _store_templates(settings: PublicSettings) -> None:
    """Store the missing ready-made templates, as soon as the template service can."""
    outage = OutageLogger("waiting_for_templates")
    credential = partial(ServiceTokens("cli", settings.service_secret).sign, "templates")
    async with open_session() as session:
        http = ServiceHttp(session, settings.templates_url, credential, seconds=TEMPLATE_TIMEOUT)
        while True:
            try:
                await store_ready_made(AuthoringClient(http, prefix=""))
            except RemoteUnavailable as error:
                outage.log_failure(error=str(error))
                await asyncio.sleep(START_AGAIN_SECONDS)
                continue
            except RemoteProblem as error:  # an edited partial may not fit, which must not stop the start
                log.warning("ready_made_templates_not_stored", detail=error.problem.detail)
            return


PUBLIC_PORT = Service(PUBLIC, PublicSettings, _run_public_port)
