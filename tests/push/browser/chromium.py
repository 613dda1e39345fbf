"""Controls a headless Chromium (https://chromedevtools.github.io/devtools-protocol)."""

import asyncio
import os
import shutil
import signal
import tempfile
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from itertools import count
from pathlib import Path
from typing import Any

import aiohttp

from support.polling import eventually
from support.programs import require_program
from support.timeouts import TIMEOUT

COMMANDS = ("google-chrome", "chromium", "chromium-browser")
"""Chrome is first, because AppArmor on GitHub's runner allows its sandbox, but not that of Chromium."""
CHEAP_FLAGS = (
    "--disable-gpu",
    "--disable-site-isolation-trials",
    "--process-per-site",
    "--js-flags=--max-opt=1 --single-threaded --no-flush-bytecode",  # optimising never pays off in a test
)
COSTLY_FEATURES = (
    "BackForwardCache",
    "IsolateSandboxedIframes",
    "OriginKeyedProcessesByDefault",
    "PaintHolding",
    "RenderDocument",
    "SpareRendererForSitePerProcess",
)
"""Without these, all tabs and frames of a site share one process, and a new page reuses more of the last."""
WINDOW_FEATURES = ("InitialWebUI", "WebUIOmniboxAimPopup", "WebUIOmniboxPopup", "WebUIReloadButton")
"""Parts of the browser's window that are web pages themselves."""
FLAGS = (
    *CHEAP_FLAGS,
    f"--disable-features={','.join((*COSTLY_FEATURES, *WINDOW_FEATURES))}",
    "--headless",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE *.localhost, EXCLUDE 127.0.0.1",
    "--disable-quic",
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-dev-shm-usage",
    "--disable-sync",
    "--remote-debugging-port=0",
    "--window-size=500,300",
    "--animation-duration-scale=0",
    "--force-prefers-reduced-motion",
)

Answer = dict[str, Any]


def chromium() -> str:
    """The browser's command."""
    return require_program(*COMMANDS)


def lean_chromium() -> str:
    """Chromium without the parts around pages, if it is installed. It uses half the CPU, but has no push."""
    return shutil.which("chromium-headless-shell") or chromium()


class Browser:
    """One browser process, with one connection for the sessions of all its pages and workers."""

    def __init__(self, socket: aiohttp.ClientWebSocketResponse) -> None:
        self._socket = socket
        self._numbers = count(1)
        self._waiting: dict[int, asyncio.Future[Answer]] = {}
        self.events: list[Answer] = []

    async def listen(self) -> None:
        """Read responses and events until the browser ends."""
        async for message in self._socket:
            response = message.json()
            future = self._waiting.pop(response.get("id", 0), None)
            if future is None:
                self.events.append(response)
            elif not future.done():
                future.set_result(response)

    async def ask(self, method: str, session: str | None = None, **params: object) -> Answer:
        """Send a command, and return its result."""
        number = next(self._numbers)
        future = self._waiting[number] = asyncio.get_running_loop().create_future()
        addressed = {"sessionId": session} if session else {}
        await self._socket.send_json({"id": number, "method": method, "params": params, **addressed})
        async with asyncio.timeout(TIMEOUT):
            response = await future
        assert "error" not in response, f"{method}: {response['error']}"
        result: Answer = response["result"]
        return result

    async def tab(self) -> Tab:
        """An empty page, which reports service workers and their notifications."""
        session = await self.attach((await self.ask("Target.createTarget", url="about:blank"))["targetId"])
        await self.ask("ServiceWorker.enable", session)
        await self.ask("BackgroundService.startObserving", session, service="notifications")
        await self.ask("BackgroundService.setRecording", session, shouldRecord=True, service="notifications")
        return Tab(self, session)

    async def attach(self, target: str) -> str:
        """Open a session with a page or a worker."""
        attached = await self.ask("Target.attachToTarget", targetId=target, flatten=True)
        session: str = attached["sessionId"]
        return session

    async def evaluate(self, session: str, script: str) -> Any:
        """The result of a script, after its promise is resolved."""
        answer = await self.ask(
            "Runtime.evaluate",
            session,
            expression=script,
            awaitPromise=True,
            returnByValue=True,
            userGesture=True,
        )
        assert "exceptionDetails" not in answer, answer["exceptionDetails"]
        return answer["result"].get("value")


class Tab:
    """A page, and the service worker that it registered."""

    def __init__(self, browser: Browser, session: str) -> None:
        self.browser = browser
        self.session = session
        self.origin = ""

    async def open(self, url: str) -> None:
        """Open a site that has permission to show notifications."""
        self.browser.events.clear()
        self.origin = "/".join(url.split("/")[:3])
        await self.browser.ask("Browser.grantPermissions", permissions=["notifications"], origin=self.origin)
        await self.visit(url)

    async def visit(self, url: str) -> None:
        """Open another page, and wait until it is loaded."""
        await self.browser.ask("Page.navigate", self.session, url=url)
        await self.until(f"location.href === {url!r} && document.readyState === 'complete'")

    async def evaluate(self, script: str) -> Any:
        """Run a script in the page, as after a click of the user."""
        return await self.browser.evaluate(self.session, script)

    async def until(self, condition: str) -> None:
        """Wait until a condition holds in the page."""

        async def holds() -> bool:
            return bool(await self.evaluate(f"Boolean({condition})"))

        await eventually(holds)

    async def in_worker(self, script: str) -> Any:
        """Run a script in the service worker."""
        targets = (await self.browser.ask("Target.getTargets"))["targetInfos"]
        (worker,) = [
            one["targetId"]
            for one in targets
            if one["type"] == "service_worker" and one["url"].startswith(self.origin)
        ]
        return await self.browser.evaluate(await self.browser.attach(worker), script)

    async def push(self, text: str) -> None:
        """Deliver a push message to the worker of this page's origin, like a push service."""
        await eventually(lambda: bool(self._registrations()))
        (registration,) = self._registrations()
        await self.browser.ask(
            "ServiceWorker.deliverPushMessage",
            self.session,
            origin=self.origin,
            registrationId=registration,
            data=text,
        )

    def _registrations(self) -> set[str]:
        """The workers of this origin that the browser has reported. Pages get this information separately."""
        return {
            one["registrationId"]
            for event in self.browser.events
            if event["method"] == "ServiceWorker.workerRegistrationUpdated"
            for one in event["params"]["registrations"]
            if one["scopeURL"].startswith(self.origin) and not one["isDeleted"]
        }

    def displayed(self) -> int:
        """The number of notifications that the browser has displayed for this origin."""
        logged = [
            event["params"]["backgroundServiceEvent"]
            for event in self.browser.events
            if event["method"] == "BackgroundService.backgroundServiceEventReceived"
        ]
        return sum(
            one["eventName"] == "Notification displayed" and one["origin"].startswith(self.origin)
            for one in logged
        )

    async def notifications(self) -> list[Answer]:
        """The notifications that the browser currently shows for this origin.

        Do not call this while one is being displayed, because Chromium then loses it.
        """
        shown: list[Answer] = await self.evaluate(_NOTIFICATIONS)
        return shown


_NOTIFICATIONS = """
(async () => {
  const registrations = await navigator.serviceWorker.getRegistrations();
  const shown = await Promise.all(registrations.map((one) => one.getNotifications()));
  return shown.flat().map((one) => ({
    title: one.title, body: one.body, icon: one.icon, image: one.image, actions: one.actions, data: one.data,
    tag: one.tag, renotify: one.renotify, silent: one.silent,
  }));
})()
"""


@asynccontextmanager
async def browsing(command: str) -> AsyncIterator[Browser]:
    """A browser with an empty profile, which is closed at the end."""
    with tempfile.TemporaryDirectory(prefix="tidings-chromium-", ignore_cleanup_errors=True) as folder:
        profile = Path(folder)
        with (profile / "output").open("wb") as output:
            process = await asyncio.create_subprocess_exec(
                command,
                *FLAGS,
                *(["--no-sandbox"] if os.geteuid() == 0 else []),  # required for root
                f"--user-data-dir={profile}",
                "about:blank",
                stdout=output,
                stderr=output,
                start_new_session=True,
            )
        try:
            address = await _address(process, profile)
            async with aiohttp.ClientSession() as http, http.ws_connect(address, max_msg_size=0) as socket:
                browser = Browser(socket)
                listening = asyncio.create_task(browser.listen())
                try:
                    yield browser
                finally:
                    await browser.ask("Browser.close")
                    await listening
        finally:
            # This includes its crash handlers, which end a little later.
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            await process.wait()


async def _address(process: asyncio.subprocess.Process, profile: Path) -> str:
    port_file = profile / "DevToolsActivePort"
    # The file has two lines: the port and the path.
    await eventually(lambda: process.returncode is not None or _lines(port_file) == 2)
    assert process.returncode is None, (profile / "output").read_text()
    port, path = port_file.read_text().split()
    return f"ws://127.0.0.1:{port}{path}"


def _lines(path: Path) -> int:
    return len(path.read_text().split()) if path.exists() else 0
