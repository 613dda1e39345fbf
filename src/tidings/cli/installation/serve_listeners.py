"""The addresses on which `tidings serve` listens: the public port, and private ones above it."""

import re
import socket
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress

from tidings.cli.ports import DEFAULT_PORTS, LOOPBACK, MAX_PORT, TOGETHER
from tidings.kit.settings import SettingsError, is_given, read_setting

PUBLIC = "public"
"""The public port's name in the log and in its health, where others have the name of a service."""
_DEFAULT_PORT = DEFAULT_PORTS["gateway"]
_OFFSETS = {service: DEFAULT_PORTS[service] - _DEFAULT_PORT for service in TOGETHER} | {"gateway": 11}
"""The distance of each service from the public port, which takes the gateway's usual place."""
_SMTP_SETTINGS = {"email": ["bounce_port"], "intake": ["certificate_file", "login_without_tls"]}
"""With one of these settings, other machines must reach the service, so TIDINGS_HOST applies to it."""


def read_public_port(environ: Mapping[str, str]) -> int:
    """The number in PORT, or the default.

    Raises:
        SettingsError: it is not a port, or leaves no room for the private ports.
    """
    text = environ.get("PORT", "").strip().strip("\"'") or str(_DEFAULT_PORT)
    highest = MAX_PORT - max(_OFFSETS.values())
    if not text.isdecimal() or not 0 < int(text) <= highest:
        raise SettingsError(f"PORT is {text!r}, and must be a number from 1 to {highest}, such as 8000")
    return int(text)


def default_listeners(environ: Mapping[str, str]) -> dict[str, str]:
    """The variables for the hosts and ports that no setting gives.

    Raises:
        SettingsError: PORT is malformed, or a service is to use it too.
    """
    port = read_public_port(environ)
    if re.fullmatch(rf"http://(127\.0\.0\.1|localhost):{port}/?", read_setting("gateway_url", environ) or ""):
        raise SettingsError("TIDINGS_GATEWAY_URL is the public port, which services cannot use. Remove it")
    variables = {f"TIDINGS_{PUBLIC.upper()}_PORT": str(port)}
    for service, offset in _OFFSETS.items():
        prefix = f"TIDINGS_{service.upper()}"
        given_port = read_setting(f"{service}_port", environ)
        if given_port == str(port):
            raise SettingsError(f"{prefix}_PORT is {port}, which is the public port. Remove that setting")
        if given_port is None:
            variables[f"{prefix}_PORT"] = str(port + offset)
        accepts_smtp = is_given(service, _SMTP_SETTINGS.get(service, []), environ)
        if not accepts_smtp and not read_setting(f"{service}_host", environ):
            variables[f"{prefix}_HOST"] = LOOPBACK
    return variables


@contextmanager
def announce_serving(environ: Mapping[str, str]) -> Iterator[None]:
    """Let `is_serving` find this process, even before its public port opens."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as sign:
        with suppress(OSError):  # another process has these ports, which the services report
            sign.bind(_name_sign(environ))
        yield


def is_serving(environ: Mapping[str, str]) -> bool:
    """Whether `tidings serve` runs on this machine with this PORT, which may be meant for another program."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as probe, suppress(SettingsError):
        return probe.connect_ex(_name_sign(environ)) == 0
    return False


def _name_sign(environ: Mapping[str, str]) -> str:
    """An abstract socket needs no disk, and ends with its process."""
    return f"\0tidings-serve-{read_public_port(environ)}"
