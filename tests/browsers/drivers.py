"""Starts Firefox and WebKit, and gives both the same few commands of WebDriver.

Each browser has an empty home folder, and a proxy that refuses connections to all hosts but this machine.
Debian has no geckodriver, so Firefox gets its commands directly, over WebDriver BiDi.
"""

import asyncio
import json
import os
import signal
import socket
import subprocess
import tempfile
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager, suppress
from itertools import count
from pathlib import Path
from typing import Any

import aiohttp
from selenium.common import WebDriverException
from selenium.webdriver import Remote, WebKitGTKOptions
from selenium.webdriver.common.proxy import Proxy
from selenium.webdriver.remote.client_config import ClientConfig
from selenium.webdriver.remote.command import Command
from selenium.webdriver.remote.remote_connection import RemoteConnection

from support.polling import eventually
from support.ports import free_port
from support.programs import require_program
from support.timeouts import TIMEOUT

WIDTH, HEIGHT = 1300, 900
FIREFOX_SETTINGS = {
    "app.normandy.enabled": False,
    "app.shield.optoutstudies.enabled": False,
    "app.update.enabled": False,
    "datareporting.policy.dataSubmissionEnabled": False,
    "dom.push.connection.enabled": False,
    "network.captive-portal-service.enabled": False,
    "network.connectivity-service.enabled": False,
    "network.dns.disablePrefetch": True,
    "network.proxy.allow_bypass": False,
    "network.proxy.failover_direct": False,
    "network.proxy.http": "127.0.0.1",
    "network.proxy.ssl": "127.0.0.1",
    "network.proxy.type": 1,  # as set here
    "network.trr.mode": 5,  # no DNS over HTTPS
    "nimbus.rollouts.enabled": False,
    "toolkit.telemetry.enabled": False,
}


class Firefox:
    """A session of WebDriver BiDi. Commands go to the newest tab."""

    def __init__(self, connection: aiohttp.ClientWebSocketResponse) -> None:
        self._connection = connection
        self._ids = count()
        self._tabs: list[str] = []

    async def start(self) -> None:
        await self._send("session.new", capabilities={"alwaysMatch": {"acceptInsecureCerts": True}})
        await self.open_tab()

    async def visit(self, url: str) -> None:
        await self._send("browsingContext.navigate", context=self._tabs[-1], url=url, wait="complete")

    async def evaluate(self, expression: str) -> Any:
        """The value of an expression that has a text as its result, or a promise of one."""
        target = {"context": self._tabs[-1]}
        outcome = await self._send("script.evaluate", expression=expression, target=target, awaitPromise=True)
        if outcome["type"] != "success":
            raise WebDriverException(outcome["exceptionDetails"]["text"])
        return outcome["result"]["value"]

    async def perform(self, device: dict[str, Any]) -> None:
        await self._send("input.performActions", context=self._tabs[-1], actions=[device])

    async def open_tab(self) -> None:
        self._tabs.append((await self._send("browsingContext.create", type="tab"))["context"])

    async def close_tab(self) -> None:
        await self._send("browsingContext.close", context=self._tabs.pop())
        await self._send("browsingContext.activate", context=self._tabs[-1])

    async def _send(self, method: str, **params: object) -> dict[str, Any]:
        """Without a subscription to events, the next message is the response."""
        await self._connection.send_json({"id": next(self._ids), "method": method, "params": params})
        response = await self._connection.receive_json(timeout=TIMEOUT)
        if response["type"] != "success":
            raise WebDriverException(f"{method}: {response}")
        return response["result"]


class WebKit:
    """A session of Selenium. Its calls block, so they run in a thread."""

    def __init__(self, session: Remote) -> None:
        self._session = session

    async def visit(self, url: str) -> None:
        await asyncio.to_thread(self._session.get, url)

    async def evaluate(self, expression: str) -> Any:
        """The value of an expression that has a text as its result, or a promise of one."""
        return await asyncio.to_thread(self._session.execute_script, f"return {expression}")

    async def perform(self, device: dict[str, Any]) -> None:
        await asyncio.to_thread(self._session.execute, Command.W3C_ACTIONS, {"actions": [device]})


@asynccontextmanager
async def open_firefox() -> AsyncIterator[Firefox]:
    """Firefox without a screen. If it is not installed, the test is skipped."""
    program, port = require_program("firefox-esr", "firefox"), free_port()
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as home, _closed_port() as proxy:
        settings = {**FIREFOX_SETTINGS, "network.proxy.http_port": proxy, "network.proxy.ssl_port": proxy}
        lines = [f'user_pref("{name}", {json.dumps(value)});\n' for name, value in settings.items()]
        await asyncio.to_thread(Path(home, "user.js").write_text, "".join(lines))
        options = ("--headless", "--no-remote", "--profile", home, "--remote-debugging-port", str(port))
        size = {"MOZ_HEADLESS_WIDTH": str(WIDTH), "MOZ_HEADLESS_HEIGHT": str(HEIGHT)}
        with _running(program, *options, home=home, **size):
            # Firefox listens before it has registered the path. It writes this file afterwards.
            await eventually(Path(home, "WebDriverBiDiServer.json").exists)
            async with (
                aiohttp.ClientSession() as http,
                http.ws_connect(f"ws://127.0.0.1:{port}/session") as connection,
            ):
                firefox = Firefox(connection)
                await firefox.start()
                yield firefox


@asynccontextmanager
async def open_webkit() -> AsyncIterator[WebKit]:
    """WebKitGTK's own small browser, on a virtual screen. If it is not installed, the test is skipped."""
    program, port = require_program("WebKitWebDriver"), free_port()
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as home, _closed_port() as proxy:
        async with _screen(home) as display:
            variables = {"DISPLAY": display, "WEBKIT_DISABLE_COMPOSITING_MODE": "1", "NO_AT_BRIDGE": "1"}
            with _running(program, "--host=127.0.0.1", f"--port={port}", home=home, **variables):
                await eventually(lambda: _listens(port))
                session = await asyncio.to_thread(_start_session, f"http://127.0.0.1:{port}", proxy)
                try:
                    yield WebKit(session)
                finally:
                    session.command_executor.close()


def _start_session(url: str, proxy: int) -> Remote:
    """`Remote` uses a driver that is running, so Selenium looks for none, and sends no statistics."""
    options = WebKitGTKOptions()
    options.accept_insecure_certs = True
    options.timeouts = {"script": int(TIMEOUT * 1_000), "pageLoad": int(TIMEOUT * 1_000)}
    # With WebDriver's own capability for a proxy, the browser sometimes crashes while it starts.
    local = ("--ignore-host=localhost", "--ignore-host=127.0.0.1")
    options.arguments.extend(["--automation", f"--proxy=http://127.0.0.1:{proxy}", *local])
    config = ClientConfig(url, proxy=Proxy({"proxyType": "direct"}), timeout=TIMEOUT)
    session = Remote(RemoteConnection(client_config=config), options=options)
    session.set_window_size(WIDTH, HEIGHT)
    return session


@asynccontextmanager
async def _screen(home: str) -> AsyncIterator[str]:
    """The name of a new display. The server chooses a free number, and prints it when it is ready."""
    options = ("-displayfd", "1", "-screen", "0", f"{WIDTH}x{HEIGHT}x24", "-nolisten", "tcp")
    with _running(require_program("Xvfb"), *options, home=home, stdout=subprocess.PIPE) as server:
        number = await asyncio.to_thread(server.stdout.readline)
        assert number, "Xvfb did not start"
        yield f":{int(number)}"
        server.terminate()  # lets it remove its socket
        await asyncio.to_thread(server.wait)


@contextmanager
def _running(
    *command: str, home: str, stdout: int | None = None, **variables: str
) -> Iterator[subprocess.Popen[bytes]]:
    """A program that ends with the block, together with its children."""
    environment = {"PATH": os.environ["PATH"], "HOME": home, "TMPDIR": home, "LANG": "C.UTF-8", **variables}
    with subprocess.Popen(command, env=environment, stdout=stdout, start_new_session=True) as process:
        try:
            yield process
        finally:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)


@contextmanager
def _closed_port() -> Iterator[int]:
    """A port on which nothing listens, and which no other test can take."""
    with socket.socket() as holder:
        holder.bind(("127.0.0.1", 0))
        yield holder.getsockname()[1]


def _listens(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0
