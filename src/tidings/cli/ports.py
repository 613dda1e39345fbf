"""Selects the ports of all servers, and checks that they are free."""

import errno
import socket
from collections.abc import Collection, Mapping
from dataclasses import dataclass

from tidings.cli.errors import CannotContinue
from tidings.contracts.channels import CHANNELS

LOOPBACK = "127.0.0.1"
SERVICES = ("simulator", "users", "templates", "gateway", *map(str, CHANNELS), "console", "intake", "outbox")
"""Every service that `tidings run` can start, in the order of their dependencies."""
ALL = "all"
TOGETHER = tuple(name for name in SERVICES if name != "simulator")
"""The services that `tidings run all` starts in one process, in the same order."""
STORING = ("gateway", "users", "templates", "inbox")
"""The services that have their own schema and migrate it."""

_PORTS = {
    "gateway": 8000,
    "users": 8001,
    "templates": 8002,
    "console": 8005,
    "intake": 8006,
    "outbox": 8009,
    "simulator": 8025,
}
_PORTS |= {str(channel): one.port for channel, one in CHANNELS.items()}
DEFAULT_PORTS = dict(sorted(_PORTS.items(), key=lambda pair: pair[1]))
_OFFSETS = {name: port - 8000 for name, port in DEFAULT_PORTS.items()}
_SMTP_PORTS = {"simulator": (1025, 26), "intake": (2587, 27)}
"""The SMTP servers: each with its default port, and its offset from `--port-base`."""
_LAST_OFFSET = 27
MAX_PORT = 65_535
_EVERYWHERE = {"0.0.0.0", "::"}


def is_set(variable: str, environ: Mapping[str, str]) -> bool:
    """Whether a variable has a value, or names a file with its value."""
    return bool(environ.get(variable) or environ.get(f"{variable}_FILE"))


@dataclass(frozen=True, slots=True)
class Ports:
    """The port of each service's HTTP server, and of the SMTP servers of the simulator and the intake.

    Servers listen on the address `listen`. Clients use `host`.
    """

    listen: str
    http: Mapping[str, int]
    smtp: int
    intake: int

    @property
    def host(self) -> str:
        """The host name or address for clients on this machine."""
        return LOOPBACK if self.listen in _EVERYWHERE else self.listen

    def url(self, service: str) -> str:
        """The URL of a service for clients on this machine."""
        return f"http://{self.host}:{self.http[service]}"


def described_offsets() -> str:
    """The ports that follow from `--port-base N`, for its help."""
    smtp = {name: f" (SMTP N+{offset})" for name, (_, offset) in _SMTP_PORTS.items()}
    return ", ".join(f"{name} N{f'+{n}' if n else ''}{smtp.get(name, '')}" for name, n in _OFFSETS.items())


def plan_ports(port_base: int | None, environ: Mapping[str, str]) -> Ports:
    """Ports from `--port-base`; without it from `TIDINGS_<SERVICE>_PORT`, then the defaults.

    Raises:
        CannotContinue: a value is not a port number.
    """
    if port_base is not None:
        http = {name: port_base + offset for name, offset in _OFFSETS.items()}
        smtp, intake = (port_base + offset for _, offset in _SMTP_PORTS.values())
    else:
        http = {
            name: _read_port(environ, f"TIDINGS_{name.upper()}_PORT", port)
            for name, port in DEFAULT_PORTS.items()
        }
        smtp, intake = (
            _read_port(environ, f"TIDINGS_{name.upper()}_SMTP_PORT", port)
            for name, (port, _) in _SMTP_PORTS.items()
        )
    if not all(0 < port <= MAX_PORT for port in (*http.values(), smtp, intake)):
        raise CannotContinue(f"--port-base must be between 1 and {MAX_PORT - _LAST_OFFSET}, such as 9000.")
    return Ports(listen=environ.get("TIDINGS_HOST") or LOOPBACK, http=http, smtp=smtp, intake=intake)


def refuse_taken(ports: Ports, services: Collection[str] = SERVICES) -> None:
    """Check that the ports of the `services` are free.

    Raises:
        CannotContinue: some ports are in use; the message names them.
    """
    wanted = [
        *((name, "PORT", port) for name, port in ports.http.items() if name in services),
        ("simulator", "SMTP_PORT", ports.smtp),
        ("intake", "SMTP_PORT", ports.intake),
    ]
    faults = [
        f"Port {port} is {reason}. The {service} service needs it, unless you set "
        f"TIDINGS_{service.upper()}_{setting}."
        for service, setting, port in wanted
        if (reason := _why_not(ports.listen, port))
    ]
    if faults:
        base = _free_base(ports.listen)
        way_out = f'To move all ports, use --port-base {base}. With make: make up ARGS="--port-base {base}"'
        raise CannotContinue("\n".join([*faults, way_out]))


def _free_base(listen: str) -> int:
    """A round number for `--port-base` with free ports."""
    offsets = (*_OFFSETS.values(), *(offset for _, offset in _SMTP_PORTS.values()))
    bases = range(9_000, 60_000, 1_000)
    return next((base for base in bases if not any(_why_not(listen, base + n) for n in offsets)), 9_000)


def free_port() -> int:
    """A port on loopback that is free now."""
    with socket.create_server((LOOPBACK, 0)) as server:
        return int(server.getsockname()[1])


def is_free(port: int) -> bool:
    """Whether a port on loopback is free now."""
    return _why_not(LOOPBACK, port) is None


def _why_not(host: str, port: int) -> str | None:
    try:
        socket.create_server((host, port)).close()
    except OSError as error:
        if error.errno == errno.EADDRINUSE:
            return "in use"
        return f"not available on {host} ({error.strerror})"
    return None


def _read_port(environ: Mapping[str, str], name: str, default: int) -> int:
    text = environ.get(name) or str(default)
    if not text.isdecimal() or not 0 < int(text) <= MAX_PORT:
        raise CannotContinue(
            f"{name} is {text!r}, and must be a port between 1 and {MAX_PORT}, like {default}."
        )
    return int(text)
