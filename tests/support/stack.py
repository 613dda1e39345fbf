"""Runs `tidings up` like a user: real processes, used only through their public interfaces."""

import asyncio
import os
import secrets
import signal
import sys
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any, Self

import httpx
import msgspec
import psutil

from support.commands import folder_for_homes, output_of, start_command, up_arguments
from support.connections import http_client
from support.patience import PATIENT
from support.polling import eventually
from support.ports import free_port_base
from support.servers import ValkeyNode
from support.timeouts import TIMEOUT
from tidings.contracts.codes import Status

QUICK_RETRIES = {"TIDINGS_RETRY_DELAYS": "0.2,0.5,1", "TIDINGS_MAX_ATTEMPTS": "4"}


class Stack:
    """A running `tidings up`. `output` is its output so far."""

    def __init__(
        self, process: asyncio.subprocess.Process, home: Path, port_base: int, http: httpx.AsyncClient
    ) -> None:
        self.home = home
        self.port_base = port_base
        self.ready_file = home / "for-scripts.json"
        self.ready: dict[str, Any] = {}
        self.options: Mapping[str, str] = {}
        self.http = http
        self._process = process

    @classmethod
    async def start(
        cls,
        home: Path,
        *,
        port_base: int | None = None,
        env: Mapping[str, str] = QUICK_RETRIES,
        options: Mapping[str, str] | None = None,
    ) -> Self:
        """Start the stack and wait until the ready file exists.

        `options` are those of `up`, such as `{"broker": url}`.

        Raises:
            AssertionError: the process ended, or was not ready within two minutes. The message contains its
                output.
        """
        base = port_base or free_port_base()
        arguments = up_arguments(home, base, **(options or {}))
        process = await start_command(home, *arguments, env={**PATIENT, **env})
        stack = cls(process, home, base, http_client())
        stack.options = options or {}
        try:
            await eventually(stack._is_ready)
        except BaseException:
            await stack.stop(signal.SIGKILL)
            raise
        stack.ready = stack.read_ready()
        stack.http.headers["Authorization"] = f"Bearer {stack.ready['api_key']}"
        return stack

    @property
    def output(self) -> str:
        """The output so far."""
        return output_of(self.home)

    @property
    def pid(self) -> int:
        """The pid of the supervisor."""
        return self._process.pid

    @property
    def gateway(self) -> str:
        """The public API."""
        return str(self.ready["services"]["gateway"]["url"])

    @property
    def simulator(self) -> str:
        """The simulated outside world."""
        return str(self.ready["simulator"]["url"])

    @property
    def client_variables(self) -> dict[str, str]:
        """The variables with which clients and commands reach the gateway."""
        return {"TIDINGS_URL": self.gateway, "TIDINGS_API_KEY": self.ready["api_key"]}

    def read_ready(self) -> dict[str, Any]:
        """The current content of the ready file."""
        return msgspec.json.decode(self.ready_file.read_bytes(), type=dict[str, Any])

    def service_pid(self, service: str) -> int:
        """The current pid of a service."""
        ready = self.read_ready()
        entry = ready["services"].get(service) or ready[service]
        return int(entry["pid"])

    def kill(self, service: str) -> int:
        """Kill a service like the out-of-memory killer. Returns its pid."""
        pid = self.service_pid(service)
        os.kill(pid, signal.SIGKILL)
        return pid

    async def restart(self, service: str, number: signal.Signals = signal.SIGKILL) -> None:
        """Restart a service, so that it forgets earlier failures, and wait for the new process."""
        before = self.service_pid(service)
        os.kill(before, number)
        await eventually(lambda: self.service_pid(service) != before)
        await eventually(lambda: self.is_up(service))

    def processes(self) -> list[psutil.Process]:
        """The supervisor and all its child processes."""
        supervisor = psutil.Process(self.pid)
        return [supervisor, *supervisor.children(recursive=True)]

    async def is_up(self, service: str) -> bool:
        """Whether a service is ready, according to its health check."""
        ready = self.read_ready()
        entry = ready["services"].get(service) or ready[service]
        try:
            return (await self.http.get(f"{entry['url']}/health/ready")).is_success
        except httpx.TransportError:
            return False

    def request(self, channel: str = "email", **fields: object) -> dict[str, Any]:
        """A request for the prepared user and template, with `fields` changed or added."""
        return {
            "request_id": secrets.token_hex(8),
            "channel": channel,
            "user_id": self.ready["user_id"],
            "template_id": self.ready["template_id"],
            "variables": {"name": "Ada", "link": "https://example.com/start"},
            **fields,
        }

    async def post_notification(self, channel: str = "email", **fields: object) -> httpx.Response:
        """Send `request(channel, **fields)`."""
        return await self.http.post(f"{self.gateway}/v1/notifications", json=self.request(channel, **fields))

    async def accept(self, channel: str = "email", **fields: object) -> str:
        """Send a request that must be accepted. Returns the notification's id."""
        answer = await self.post_notification(channel, **fields)
        assert answer.status_code == httpx.codes.ACCEPTED, answer.text
        return str(answer.json()["id"])

    async def notification(self, notification_id: str) -> dict[str, Any]:
        """A notification with its timeline."""
        return await self._read(f"{self.gateway}/v1/notifications/{notification_id}")

    async def wait_settled(self, notification_id: str) -> dict[str, Any]:
        """The notification, once it is finished."""
        found: dict[str, Any] = {}

        async def settled() -> bool:
            found.update(await self.notification(notification_id))
            return bool(found["settled"])

        await eventually(settled)
        return found

    async def inbox(self, to: str | None = None) -> list[dict[str, Any]]:
        """All emails in the simulator's inbox, newest first."""
        return await self._all("inbox", "messages", {"to": to} if to else {})

    async def pushes(self) -> list[dict[str, Any]]:
        """All pushes that the simulator accepted, newest first."""
        return await self._all("push", "pushes", {})

    async def faults(self, *faults: Mapping[str, Any]) -> None:
        """Replace all faults of the simulator with these.

        A fault with `times` and without `match` is for the next message, so earlier notifications end first.
        """
        if any("times" in fault and "match" not in fault for fault in faults):
            await eventually(self._cancel_unfinished)
        if any("times" in fault and "smtp_code" in fault for fault in faults):
            await self.close_smtp_connections()
        answer = await self.http.put(f"{self.simulator}/api/faults", json=list(faults))
        assert answer.is_success, answer.text

    async def close_smtp_connections(self) -> None:
        """Restart the email service, so that the next rejection ends its attempt.

        After 100 emails on a connection, the service repeats a rejected email on a new one. That would use up
        a fault with `times` without a trace.
        """
        await self.restart("email", signal.SIGTERM)

    async def clear(self) -> None:
        """Remove all faults, end all notifications and empty the simulator, so that it stays empty."""
        await self.faults()
        await eventually(self._cancel_unfinished)
        for path in ("inbox", "push", "sms", "chat"):
            await self.http.delete(f"{self.simulator}/api/{path}")

    async def stop(self, number: signal.Signals = signal.SIGINT) -> int:
        """Send a signal to the supervisor and wait for its end. Returns its exit code."""
        await self.http.aclose()
        if self._process.returncode is None:
            self._process.send_signal(number)
        async with asyncio.timeout(TIMEOUT):
            return await self._process.wait()

    def _is_ready(self) -> bool:
        ended = self._process.returncode
        assert ended is None, f"tidings up ended with {ended}:\n{self.output}"
        return self.ready_file.exists()

    async def _cancel_unfinished(self) -> bool:
        """Returns whether all notifications were finished. Those that are being sent cannot be cancelled."""
        unfinished = {"status": [status for status in Status if not status.settled]}
        response = await self.http.post(
            f"{self.gateway}/v1/notifications/cancel", json={"filter": unfinished}
        )
        assert not response.is_client_error, response.text
        return response.is_success and not response.json()["items"]

    async def _all(self, path: str, key: str, params: dict[str, str]) -> list[dict[str, Any]]:
        found: list[dict[str, Any]] = []
        cursor = None
        while True:
            query = {**params, "limit": "1000", **({"cursor": cursor} if cursor else {})}
            page = await self._read(f"{self.simulator}/api/{path}", query)
            found += page[key]
            cursor = page["next_cursor"]
            if cursor is None:
                return found

    async def _read(self, url: str, params: Mapping[str, str] | None = None) -> dict[str, Any]:
        answer = await self.http.get(url, params=params)
        assert answer.is_success, answer.text
        return dict(answer.json())


@asynccontextmanager
async def default_stack(**env: str) -> AsyncIterator[Stack]:
    """The stack that `make up` starts, in a separate folder, but with a Valkey server of the tests.

    With the embedded one, services give up after half a second, and then correctly send without a claim, or
    park messages. `env` contains additional variables.
    """
    valkey = ValkeyNode(hz="1")
    with folder_for_homes() as folder:
        (folder / ".venv").symlink_to(Path(sys.prefix))
        variables = {**QUICK_RETRIES, **env}
        stack = await Stack.start(folder / ".tidings", env=variables, options={"cache": valkey.url})
        try:
            yield stack
        finally:
            code = await stack.stop()
            valkey.stop()
        assert code == 0, stack.output
