"""The addresses at which the services reach one another, where no setting gives them."""

import ipaddress
import re
import socket
from collections.abc import Mapping
from urllib.parse import urlsplit

from tidings.cli.installation.services import (
    LIST_VARIABLE,
    enabled_services,
    refuse_former_switches,
    removed,
    services_together,
)
from tidings.cli.ports import DEFAULT_PORTS, LOOPBACK
from tidings.contracts.channels import CHANNELS
from tidings.kit.settings import Port, Settings, SettingsError, load_settings, read_setting

HOST_VARIABLE = "TIDINGS_SERVICES_HOST"

_EVERYWHERE = {"0.0.0.0": "127.0.0.1", "::": "::1"}
"""The address for services that listen on all addresses."""


class _Listener(Settings, frozen=True, kw_only=True):
    host: str = LOOPBACK
    port: Port | None = None


def local_address(service: str, environ: Mapping[str, str]) -> tuple[str, int]:
    """The host and the port of a service that runs on this machine with these settings."""
    listener = load_settings(_Listener, service, environ)
    port = DEFAULT_PORTS[service] if listener.port is None else listener.port
    return _EVERYWHERE.get(listener.host, listener.host), port


def addresses_apart(environ: Mapping[str, str]) -> dict[str, str]:
    """The variables to add for a service that has a process of its own."""
    if LIST_VARIABLE not in environ and not environ.get(HOST_VARIABLE):
        return {}  # each address is a setting, as in the chart
    urls = {service: _url_apart(service, environ) for service in enabled_services(environ)}
    return _as_variables(urls, environ)


def addresses_together(environ: Mapping[str, str]) -> dict[str, str]:
    """The variables to add for `tidings run all`. An empty value takes an address away."""
    refuse_unlisted_services(environ)
    urls = {one: _build_url(*local_address(one, environ)) for one in services_together(environ)}
    return _as_variables(urls, environ)


def refuse_unlisted_services(environ: Mapping[str, str]) -> None:
    """Raise `SettingsError` if the settings expect a service that `tidings run all` would not start."""
    running = services_together(environ)
    refuse_former_switches(running, environ)
    for channel in CHANNELS:
        if channel not in {*running, *removed(environ)} and _leads_here(channel, environ):
            raise SettingsError(
                f"TIDINGS_{channel.upper()}_URL leads to this machine, but {LIST_VARIABLE} lacks {channel}. "
                f"Add {channel} to that list, or remove the address"
            )


def own_url(service: str, environ: Mapping[str, str]) -> str:
    """The address of a service for a command that has the installation's settings."""
    if given := _given_url(service, environ):
        return given
    if environ.get(HOST_VARIABLE):
        return _url_apart(service, environ)
    return _build_url(*local_address(service, environ))


def _as_variables(urls: Mapping[str, str], environ: Mapping[str, str]) -> dict[str, str]:
    variables = {
        f"TIDINGS_{_name_url_setting(service)}".upper(): url
        for service, url in urls.items()
        if not read_setting(_name_url_setting(service), environ)
    }
    for service in removed(environ):
        variables |= _without_address(service)
    return variables


def _without_address(service: str) -> dict[str, str]:
    names = [f"TIDINGS_{reader}{_name_url_setting(service)}".upper() for reader in ("", "gateway_", "users_")]
    return {name + end: "" for name in names for end in ("", "_FILE")}


def _name_url_setting(service: str) -> str:
    # `console_url` is the address that browsers use.
    return "console_service_url" if service == "console" else f"{service}_url"


def _given_url(service: str, environ: Mapping[str, str]) -> str | None:
    return read_setting(f"gateway_{_name_url_setting(service)}", environ) or read_setting(
        _name_url_setting(service), environ
    )


def _url_apart(service: str, environ: Mapping[str, str]) -> str:
    pattern = environ.get(HOST_VARIABLE, "").strip().strip("\"'") or LOOPBACK
    host = pattern.replace("{service}", service).strip("[]")
    if not re.fullmatch(r"[\w.-]+", host) and _as_ip_address(host) is None:
        raise SettingsError(
            f"{HOST_VARIABLE} is malformed: the host of the services without a scheme or a port, "
            "for example 10.0.0.5 or tidings-{service}"
        )
    # TIDINGS_PORT is only the port of the service in this process.
    others = {name: value for name, value in environ.items() if name != "TIDINGS_PORT"}
    return _build_url(host, local_address(service, others)[1])


def _build_url(host: str, port: int) -> str:
    return f"http://[{host}]:{port}" if ":" in host else f"http://{host}:{port}"


def _leads_here(service: str, environ: Mapping[str, str]) -> bool:
    try:
        given = urlsplit(_given_url(service, environ) or "")
        host, port = given.hostname, given.port
    except ValueError:
        return False
    if host is None:
        return False
    own_host, own_port = local_address(service, environ)
    if port not in {own_port, DEFAULT_PORTS[service]}:
        return False
    address = _as_ip_address(host)
    names = {own_host, "localhost", socket.gethostname().lower(), *_EVERYWHERE}
    return host in names or (address is not None and address.is_loopback)


def _as_ip_address(host: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address | None:
    try:
        return ipaddress.ip_address(host)
    except ValueError:
        return None
