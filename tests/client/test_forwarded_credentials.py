"""In services that pass credentials on to the gateway, wrong logins hold up no other login."""

import asyncio
from base64 import b64encode
from contextlib import asynccontextmanager, closing

import httpx
import pytest
from aiohttp import test_utils, web

from support.polling import eventually
from support.ports import free_port
from tidings.console import app as console
from tidings.console.settings import ConsoleSettings
from tidings.intake import app as intake
from tidings.intake.settings import IntakeSettings

LOGINS = 60
"""More than the connections that a client has by default."""


@asynccontextmanager
async def open_intake(gateway_url):
    settings = IntakeSettings(port=0, gateway_url=gateway_url, smtp_port=free_port())

    async def log_in(credential):
        reader, writer = await asyncio.open_connection("127.0.0.1", settings.smtp_port)
        with closing(writer):
            login = b64encode(f"\0program\0{credential}".encode())
            writer.write(b"EHLO program\r\nAUTH PLAIN %s\r\nQUIT\r\n" % login)
            assert b"\r\n535 " in await reader.read()

    async with intake.open_app(settings):
        yield log_in


@asynccontextmanager
async def open_console(gateway_url):
    async with (
        console.open_app(ConsoleSettings(port=0, gateway_url=gateway_url)) as app,
        httpx.AsyncClient(transport=httpx.ASGITransport(app), base_url="http://127.0.0.1") as browser,
    ):

        async def log_in(credential):
            headers = {"Sec-Fetch-Site": "same-origin"}
            page = await browser.post("/sign-in", data={"key": credential}, headers=headers)
            assert page.status_code == 422

        yield log_in


@pytest.mark.parametrize("open_service", [open_intake, open_console])
async def test_logins_do_not_wait_for_each_other(open_service):
    """Each login reaches the gateway before any of the others has been rejected."""
    arrived = []
    may_respond = asyncio.Event()

    async def reject(request):
        arrived.append(request.headers["Authorization"])
        await may_respond.wait()
        problem = {"type": "about:blank", "title": "Unauthorized", "status": 401, "detail": "Unknown key"}
        return web.json_response(problem | {"code": "invalid_token"}, status=401)

    async with test_utils.RawTestServer(reject) as gateway, open_service(str(gateway.make_url(""))) as log_in:
        logins = asyncio.gather(*(log_in(f"token-{number}") for number in range(LOGINS)))
        await eventually(lambda: len(arrived) >= LOGINS or logins.done())
        may_respond.set()
        await logins
    assert len(arrived) == len(set(arrived)) == LOGINS  # none has run out of time and tried again
