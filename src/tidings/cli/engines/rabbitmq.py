"""A separate RabbitMQ node on loopback, from a system package such as Debian's `rabbitmq-server`."""

import asyncio
import os
import secrets
import shutil
import signal
from dataclasses import dataclass
from pathlib import Path

from tidings.cli.engines.server import reply_to, spawn
from tidings.cli.home import write_private
from tidings.cli.ports import LOOPBACK

# The wrapper in /usr/sbin only runs as the user of the system's service. The variable names another
# version, for scripts/with-servers.sh.
SERVER = Path(os.environ.get("RABBITMQ_SERVER_PROGRAM", "/usr/lib/rabbitmq/bin/rabbitmq-server"))
USER = "tidings"

_AMQP = b"AMQP\x00\x00\x09\x01"
# Erlang's schedulers would use CPU time while they wait for work. If the node dies while a message leaves a
# waiting queue, the message continues after this time. The default is 3 minutes
# (https://github.com/rabbitmq/rabbitmq-server, rabbit_fifo_dlx_worker).
_ARGUMENTS = (
    "+sbwt none +sbwtdcpu none +sbwtdio none -rabbit dead_letter_worker_publisher_confirm_timeout 5000"
)


def rabbitmq_is_installed() -> bool:
    return SERVER.exists() and shutil.which("epmd") is not None


@dataclass(frozen=True, slots=True)
class NodePorts:
    """The ports of a node: for clients, for other nodes, and for the directory of nodes (epmd)."""

    clients: int
    nodes: int
    directory: int


class RabbitMQ:
    """A node that uses `data`. After it was killed, the same object restarts it on the same ports."""

    stop_signal = signal.SIGTERM

    def __init__(self, data: Path, *, ports: NodePorts, password: str, log: Path) -> None:
        self._data = data
        self._ports = ports
        self._password = password
        self._log = log
        self._name = f"tidings-{secrets.token_hex(4)}@localhost"
        self._directory: asyncio.subprocess.Process | None = None
        self.port = ports.clients
        self.url = f"amqp://{USER}:{password}@{LOOPBACK}:{ports.clients}/"

    async def start(self) -> asyncio.subprocess.Process:
        """Start the node. It takes some seconds until it responds."""
        self._data.mkdir(mode=0o700, exist_ok=True)
        config = f"log.console = false\ndefault_user = {USER}\ndefault_pass = {self._password}\n"
        write_private(self._data / "rabbitmq.conf", config.encode())
        write_private(self._data / "plugins", b"[].")
        if self._directory is None or self._directory.returncode is not None:
            # Otherwise Erlang would start a directory that keeps running after the node has ended.
            port = str(self._ports.directory)
            self._directory = await self._spawn_program("epmd", "-port", port, "-address", LOOPBACK)
        # With this variable, the script is replaced by the Erlang process, so that the pid belongs to the
        # node.
        return await self._spawn_program(str(SERVER), RUNNING_UNDER_SYSTEMD="1")

    async def is_ready(self) -> bool:
        return bool(await reply_to(_AMQP, self._ports.clients, size=1))

    async def close(self) -> None:
        """End the helper processes of the node."""
        if self._directory is not None and self._directory.returncode is None:
            self._directory.kill()
            await self._directory.wait()

    async def _spawn_program(self, *command: str, **extra: str) -> asyncio.subprocess.Process:
        folder = str(self._data)
        env = {
            "PATH": os.environ.get("PATH", os.defpath),
            "HOME": folder,
            "RABBITMQ_NODENAME": self._name,
            "RABBITMQ_NODE_IP_ADDRESS": LOOPBACK,
            "RABBITMQ_NODE_PORT": str(self._ports.clients),
            "RABBITMQ_DIST_PORT": str(self._ports.nodes),
            "ERL_EPMD_PORT": str(self._ports.directory),
            "ERL_EPMD_ADDRESS": LOOPBACK,
            "RABBITMQ_MNESIA_BASE": f"{folder}/data",
            "RABBITMQ_LOG_BASE": f"{folder}/log",
            "RABBITMQ_ENABLED_PLUGINS_FILE": f"{folder}/plugins",
            "RABBITMQ_CONFIG_FILE": f"{folder}/rabbitmq.conf",
            "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": _ARGUMENTS,
        }
        return await spawn(*command, log=self._log, tie=signal.SIGKILL, env=env | extra, cwd=self._data)
