"""The server of an SMTP provider, and rules for a safe connection to it."""

import ssl
from dataclasses import dataclass
from ipaddress import ip_address
from typing import Final, Literal

from tidings.email.providers.smtp.config import SmtpConfig
from tidings.email.providers.smtp.presets import PRESETS, find_preset
from tidings.kit.memory_files import name_file
from tidings.kit.settings import SettingsError

Tls = Literal["none", "starttls", "implicit"]

IMPLICIT_TLS_PORT: Final = 465
SUBMISSION_PORT: Final = 587


@dataclass(frozen=True, slots=True)
class SmtpServer:
    """An SMTP server. `context` verifies its certificate; None means no encryption.

    `ehlo_name` is our name in the greeting; the default is our IP address.
    """

    host: str
    port: int
    tls: Tls
    context: ssl.SSLContext | None
    ehlo_name: str | None = None

    def __str__(self) -> str:
        return f"{self.host}:{self.port}"


def host_of(config: SmtpConfig) -> str:
    """The server's name; empty without a host and a preset."""
    preset = find_preset(config.preset)
    host = preset.eu_host if preset.eu_host and config.region.startswith("eu") else preset.host
    return config.host or host.format(region=config.region)


def server_of(name: str, config: SmtpConfig) -> SmtpServer:
    """The server of the provider `name`.

    Raises:
        SettingsError: there is no host, the certificates cannot be read, or a password would be sent
            unencrypted to another machine.
    """
    host = host_of(config)
    if not _is_name(host):
        raise SettingsError(
            f"The provider `{name}` has no server: give it a `host`, for example smtp.example.com, "
            f"or a `preset` ({', '.join(PRESETS)}){f'; {host} is not a valid name' if host else ''}"
        )
    tls = config.tls or _usual_tls(host, config)
    if tls == "none" and config.username and not is_loopback(host):
        raise SettingsError(
            f"The provider `{name}` would send its password unencrypted to {host}: set `tls` to `starttls` "
            f"or, for port {IMPLICIT_TLS_PORT}, to `implicit`"
        )
    port = config.port or (IMPLICIT_TLS_PORT if tls == "implicit" else SUBMISSION_PORT)
    return SmtpServer(host, port, tls, None if tls == "none" else _create_tls_context(name, config.ca_file))


def is_loopback(host: str) -> bool:
    """Whether data for this host never leaves this machine."""
    try:
        return ip_address(host.strip("[]")).is_loopback
    except ValueError:
        return host.lower() == "localhost"


def _is_name(host: str) -> bool:
    try:
        return bool(host.encode("idna")) and not host.startswith(".")
    except UnicodeError:
        return False


def _usual_tls(host: str, config: SmtpConfig) -> Tls:
    if config.port == IMPLICIT_TLS_PORT:
        return "implicit"
    return "none" if is_loopback(host) else "starttls"


def _create_tls_context(name: str, ca_file: str | None) -> ssl.SSLContext:
    try:
        return ssl.create_default_context(cafile=ca_file)
    except OSError as error:
        raise SettingsError(
            f"The provider `{name}` cannot read its `ca_file` {name_file(ca_file or '')} "
            f"as certificates (PEM): {error}"
        ) from error
