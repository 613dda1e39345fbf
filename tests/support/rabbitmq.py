"""A private RabbitMQ node on free ports, which leaves nothing behind."""

import os
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import time
from pathlib import Path

from support.ports import free_port
from support.programs import require_program
from tidings.cli.engines.rabbitmq import SERVER

_PLUGINS = re.compile("(?!rabbitmq_)|rabbitmq_(prelaunch|management|web_dispatch)")
"""The libraries of a node. It reads every installed plugin at each start, which takes two seconds of CPU
time."""
_START_LIMIT = 300.0
"""A node that cannot start ends automatically. A start takes five seconds of CPU time, and many run at
once."""
_STOP_LIMIT = 120.0
_CONFIG = """
log.console = false
raft.wal_max_size_bytes = 33554432
"""
_NO_SPINNING = "+sbwt none +sbwtdcpu none +sbwtdio none"
"""By default, Erlang's schedulers actively wait for work."""
_FEW_TICKS = " -rabbit quorum_tick_interval 60000 collect_statistics_interval 60000"
"""By default, each queue computes its statistics every 5 s. Only the management API shows them."""


class RabbitNode:
    """One node with its data in a separate folder, until `remove`.

    `login` is both its user's name and the password. A node `beside` another one can join its cluster.
    """

    def __init__(
        self,
        *,
        port: int | None = None,
        login: str = "guest",
        management: bool = False,
        beside: RabbitNode | None = None,
    ) -> None:
        require_program(SERVER)
        self._folder = Path(tempfile.mkdtemp(prefix="tidings-rabbit-"))
        # The name is not seeded, because all nodes on this machine need different ones.
        self.name = f"tidings-{os.urandom(4).hex()}@localhost"
        self._port = port or free_port()
        self._dist_port, self._epmd_port = free_port(), beside._epmd_port if beside else free_port()
        self._beside = beside
        self._login = login
        self._epmd: subprocess.Popen[bytes] | None = None
        self._server: subprocess.Popen[bytes] | None = None
        self._api_port = free_port() if management else None
        api = f"management.tcp.port = {self._api_port}\nmanagement.tcp.ip = 127.0.0.1\n" if management else ""
        (self._folder / "rabbitmq.conf").write_text(
            f"{_CONFIG}default_user = {login}\ndefault_pass = {login}\n{api}"
        )
        (self._folder / "enabled_plugins").write_text("[rabbitmq_management]." if management else "[].")
        self._installation = _lean_installation(self._folder / "rabbitmq")

    @property
    def url(self) -> str:
        """The URL for clients, which stays the same after every start."""
        return f"amqp://{self._login}:{self._login}@127.0.0.1:{self._port}/"

    def url_of(self, user: str, password: str, *, vhost: str) -> str:
        """The URL for another user."""
        return f"amqp://{user}:{password}@127.0.0.1:{self._port}/{vhost}"

    @property
    def api_url(self) -> str:
        """The URL of the management API, if the node has it."""
        return f"http://{self._login}:{self._login}@127.0.0.1:{self._api_port}"

    def start(self) -> None:
        """Start the node and wait until it accepts connections."""
        self._start_epmd()
        # With this variable, the script turns into the Erlang process, so the pid is the node's.
        self._server = self._spawn(
            str(SERVER),
            RUNNING_UNDER_SYSTEMD="1",
            RABBITMQ_SCRIPTS_DIR=f"{self._installation}/sbin",
            RABBITMQ_PLUGINS_DIR=f"{self._installation}/plugins",
        )
        deadline = time.monotonic() + _START_LIMIT
        while not _speaks_amqp(self._port):
            if self._server.poll() is not None or time.monotonic() > deadline:
                raise RuntimeError(f"RabbitMQ did not start:\n{(self._folder / 'output').read_text()}")
            time.sleep(0.05)

    def join(self) -> None:
        """Join the cluster of the node in `beside`."""
        assert self._beside is not None
        self.control("stop_app")
        self.control("join_cluster", self._beside.name)
        self.control("start_app")

    def stop(self) -> None:
        """Stop the node cleanly."""
        self._end(signal.SIGTERM)

    def kill(self) -> None:
        """Kill the node, as in a power cut."""
        self._end(signal.SIGKILL)

    def pause(self) -> None:
        """Make the node hang with open connections until `resume`."""
        self._signal(signal.SIGSTOP)
        if self._server is not None:
            # Its threads may continue for a moment, and confirm a message.
            os.waitid(os.P_PID, self._server.pid, os.WSTOPPED)

    def resume(self) -> None:
        """Continue a paused node."""
        self._signal(signal.SIGCONT)

    def control(self, *command: str, program: str = "rabbitmqctl") -> None:
        """Run `rabbitmqctl`, or another program of RabbitMQ, with these arguments, as the node's operator."""
        subprocess.run(
            [SERVER.with_name(program), "--node", self.name, *command],
            env=self._environment(),
            check=True,
            capture_output=True,
        )

    def run(self, script: str) -> None:
        """Run commands from the manual. For each password prompt, the answer is `secret`."""
        programs = {name: SERVER.with_name(name) for name in ("rabbitmqctl", "rabbitmq-plugins")}
        functions = [
            f'{name}() {{ {path} --node {self.name} "$@" <<< secret; }}' for name, path in programs.items()
        ]
        subprocess.run(
            ["bash", "-euc", "\n".join([*functions, script])],
            env=self._environment(),
            check=True,
            capture_output=True,
        )

    def remove(self) -> None:
        """Stop the node and delete the data."""
        self.kill()
        if self._epmd is not None:
            self._epmd.kill()
            self._epmd.wait()
        shutil.rmtree(self._folder, ignore_errors=True)

    def _start_epmd(self) -> None:
        # Otherwise Erlang would start a daemon that outlives the node, with an unknown pid.
        if self._beside is not None:
            cookie = ".erlang.cookie"
            shutil.copy(self._beside._folder / cookie, self._folder / cookie)
        elif self._epmd is None:
            self._epmd = self._spawn("epmd", "-port", str(self._epmd_port), "-address", "127.0.0.1")

    def _end(self, number: signal.Signals) -> None:
        if self._server is not None:
            self._server.send_signal(number)
            self._server.wait(_STOP_LIMIT)
            self._server = None

    def _signal(self, number: signal.Signals) -> None:
        if self._server is not None:
            self._server.send_signal(number)

    def _spawn(self, *command: str, **extra: str) -> subprocess.Popen[bytes]:
        with (self._folder / "output").open("ab") as output:
            return subprocess.Popen(
                command,
                env=self._environment() | extra,
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                start_new_session=True,
            )

    def _environment(self) -> dict[str, str]:
        folder = str(self._folder)
        return {
            "PATH": os.environ["PATH"],
            "HOME": folder,
            "RABBITMQ_NODENAME": self.name,
            "RABBITMQ_NODE_IP_ADDRESS": "127.0.0.1",
            "RABBITMQ_NODE_PORT": str(self._port),
            "RABBITMQ_DIST_PORT": str(self._dist_port),
            "ERL_EPMD_PORT": str(self._epmd_port),
            "ERL_EPMD_ADDRESS": "127.0.0.1",
            "RABBITMQ_MNESIA_BASE": f"{folder}/data",
            "RABBITMQ_LOG_BASE": f"{folder}/log",
            "RABBITMQ_ENABLED_PLUGINS_FILE": f"{folder}/enabled_plugins",
            "RABBITMQ_CONFIG_FILE": f"{folder}/rabbitmq.conf",
            "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": _NO_SPINNING + ("" if self._api_port else _FEW_TICKS),
        }


def _lean_installation(folder: Path) -> Path:
    """The installed RabbitMQ, with a folder of plugins that only has the needed ones."""
    installed = SERVER.resolve().parents[1]
    (folder / "plugins").mkdir(parents=True)
    for name in ("sbin", "escript"):
        (folder / name).symlink_to(installed / name)
    for plugin in (installed / "plugins").iterdir():
        if _PLUGINS.match(plugin.name):
            (folder / "plugins" / plugin.name).symlink_to(plugin)
    return folder


def _speaks_amqp(port: int) -> bool:
    try:
        with socket.create_connection(("127.0.0.1", port), timeout=1) as connection:
            connection.sendall(b"AMQP\x00\x00\x09\x01")
            return connection.recv(1) == b"\x01"  # the type of the first frame
    except OSError:
        return False
