"""Settings of the email service."""

import re
from email.utils import parseaddr
from functools import partial
from pathlib import Path
from typing import Annotated, Literal

from msgspec.structs import force_setattr, replace

from tidings.contracts.codes import Channel
from tidings.delivery.ignored_settings import ignored_settings_concern
from tidings.delivery.providers.plugins.config import load_config
from tidings.delivery.providers_file import (
    ProviderConfig,
    Providers,
    providers_in_order,
    read_providers,
    simulator_concerns,
)
from tidings.delivery.settings import ChannelSettings
from tidings.email.providers.registry import EMAIL_KINDS
from tidings.email.providers.smtp.config import SmtpConfig
from tidings.email.providers.smtp.server import IMPLICIT_TLS_PORT
from tidings.email.senders.domains import EmailDomainConfig, open_domain
from tidings.email.senders.sender import EmailSenders
from tidings.kit.formats.pasted_values import find_paste_mistake
from tidings.kit.mail.addresses import UnusableAddress, ascii_domain, sender_address
from tidings.kit.memory_files import find_source
from tidings.kit.production import is_reserved
from tidings.kit.settings import SECRET, CannotStart, Port, about

_HOST = re.compile(r"[\w-]+(\.[\w-]+)*\.?|[0-9A-Fa-f]*:[0-9A-Fa-f]*:[\w:.%]*")
"""A name or an IP address, without a scheme or a port."""


class EmailSettings(ChannelSettings, frozen=True, kw_only=True):
    """Settings for sending emails. With one SMTP server, no providers file is needed."""

    port: Port = 8003
    sender: Annotated[
        str,
        about(
            "sender (From) of emails without a named sender", "Example <hello@mail.example.com>", pattern="@"
        ),
    ]
    providers_file: Annotated[
        str | None,
        about(
            "TOML file with several providers or domains, instead of the one SMTP server",
            "/etc/tidings/email-providers.toml",
        ),
    ] = None
    smtp_host: Annotated[str | None, about("the SMTP server", "smtp.example.com")] = None
    smtp_port: Annotated[int, about("port of the SMTP server", "587", ge=1, le=65535)] = 587
    smtp_tls: Annotated[
        Literal["none", "starttls", "implicit"] | None,
        about(
            "encryption; by default `implicit` for port 465, otherwise `starttls`; `none` for a server "
            "without a login, or on this machine",
            "starttls",
        ),
    ] = None
    smtp_username: Annotated[str | None, about("login, if the SMTP server requires one", "apikey")] = None
    smtp_password: Annotated[
        str | None, about("password of that login", "from your provider's console", extra=SECRET)
    ] = None
    dkim_key_file: Annotated[
        str | None,
        about(
            "private key (PEM, RSA or Ed25519) that signs emails from the sender's domain",
            "/run/secrets/dkim.pem",
        ),
    ] = None
    dkim_selector: Annotated[str, about("DNS selector of the public DKIM key", "tidings")] = "tidings"
    dkim_domain: Annotated[str | None, about("domain that signs; by default the sender's", "example.com")] = (
        None
    )
    bounce_domain: Annotated[
        str | None,
        about(
            "domain whose MX record points to the bounce mailbox; each email gets a return path in it",
            "bounces.example.com",
        ),
    ] = None
    bounce_port: Annotated[int, about("port of the bounce mailbox", "2525", ge=1, le=65535)] | None = None
    ehlo_name: (
        Annotated[
            str,
            about(
                "name that this machine sends to mail servers (EHLO), for relays that "
                "require a domain; by default its address",
                "app1.example.com",
                pattern=r"^[A-Za-z0-9][A-Za-z0-9.-]{0,252}$",
            ),
        ]
        | None
    ) = None
    dns_server: Annotated[
        str | None,
        about(
            "DNS server with which `tidings doctor` checks the sender's records; by default the system's",
            "10.0.0.2",
        ),
    ] = None
    attachment_hosts: Annotated[
        tuple[str, ...],
        about(
            "`host:port` of internal servers from which attachments may be downloaded; "
            "the public Internet is always allowed",
            "files.internal:8080",
        ),
    ] = ()
    attachment_megabytes: Annotated[
        int,
        about(
            "MiB of large attachments that a worker sends at the same time, for each priority; if you raise "
            "it, raise the worker's memory too; it does not cover `data:` images in the HTML, so attach "
            "large images instead",
            "15",
            ge=10,
        ),
    ] = 15

    def __post_init__(self) -> None:
        """Convert the sender to a form that all programs read correctly, whatever its name contains.

        Raises:
            SettingsError: the sender has no valid address.
        """
        try:
            sender = str(sender_address(self.sender))
        except UnusableAddress as error:
            raise CannotStart(
                "email",
                f"TIDINGS_EMAIL_SENDER is malformed ({find_paste_mistake(self.sender) or error}): "
                "the sender (From) of emails, for example Example <hello@mail.example.com>",
            ) from error
        force_setattr(self, "sender", sender)
        force_setattr(self, "email_sender", sender)

    def concerns(self) -> dict[str, str]:
        providers = self.providers()
        domain = parseaddr(self.sender)[1].rpartition("@")[2]
        concerns = {**super().concerns(), **simulator_concerns(providers)}
        replaceable = {
            "TIDINGS_EMAIL_SMTP_HOST": self.smtp_host,
            "TIDINGS_EMAIL_SMTP_USERNAME": self.smtp_username,
            "TIDINGS_EMAIL_SMTP_PASSWORD": self.smtp_password,
        }
        if self.providers_file is not None:
            concerns |= ignored_settings_concern(providers, replaceable)
        if is_reserved(domain):
            concerns["sender"] = f"{domain} is an example. Set TIDINGS_EMAIL_SENDER to an address of yours"
        bounces_by_email = any(
            one.expect_reports and one.accepts_return_path and not one.reports_by_webhook
            for one in providers.configs.values()
            if isinstance(one, SmtpConfig)
        )
        if bounces_by_email and self.bounce_domain is None:
            concerns["return_path"] = (
                "bounces are not noticed, and addresses that do not exist are written to again. "
                "Set TIDINGS_EMAIL_BOUNCE_DOMAIN, and open a port as in docs/email.md#bounce-mailbox"
            )
        return concerns

    def providers(self) -> Providers:
        """The providers from the providers file, or the one SMTP server.

        Raises:
            SettingsError: there is neither, or the file is malformed.
        """
        one_server = self._one_server()
        if self.providers_file is not None:
            file = Path(self.providers_file)
            plugins = partial(load_config, Channel.EMAIL, ProviderConfig)
            return read_providers(
                file, EMAIL_KINDS.config_type, plugins=plugins, domains=EmailDomainConfig, only=one_server
            )
        if not one_server:
            raise CannotStart(
                "email",
                "TIDINGS_EMAIL_SMTP_HOST is not set: the SMTP server, "
                "for example smtp.example.com. Or list providers in TIDINGS_EMAIL_PROVIDERS, or in "
                "email_providers.toml in the secrets folder (TIDINGS_EMAIL_PROVIDERS_FILE)",
            )
        if not _HOST.fullmatch(host := self.smtp_host or ""):
            why = find_paste_mistake(host) or "it must be a host name without a scheme or a port"
            raise CannotStart(
                "email", f"TIDINGS_EMAIL_SMTP_HOST is malformed ({why}): for example smtp.example.com"
            )
        return providers_in_order(one_server)

    def _one_server(self) -> dict[str, ProviderConfig]:
        if self.smtp_host is None:
            return {}
        table = {
            "host": self.smtp_host,
            "port": self.smtp_port,
            "tls": self.smtp_tls or ("implicit" if self.smtp_port == IMPLICIT_TLS_PORT else "starttls"),
            "username": self.smtp_username,
            "password": self.smtp_password,
        }
        return {"smtp": SmtpConfig(**SmtpConfig.add_defaults(table))}

    def senders(self) -> EmailSenders:
        """The sender in these settings, and all domains that emails can come from.

        The table of the sender's own domain is optional. TIDINGS_EMAIL_DKIM_... are its defaults.

        Raises:
            SettingsError: a DKIM key cannot be read or used.
        """
        sender = sender_address(self.sender)
        tables: dict[str, EmailDomainConfig] = {**self.providers().domains}
        own = ascii_domain(sender.address.rpartition("@")[2])
        place = find_source(self.providers_file) or "the providers file"
        key_settings = {name: f'`dkim_key_file` in `[domains."{name}"]` of {place}' for name in tables}
        if own not in tables or tables[own].dkim_key_file is None:
            key_settings[own] = "TIDINGS_EMAIL_DKIM_KEY_FILE"
            tables[own] = replace(
                tables.get(own, EmailDomainConfig()),
                dkim_key_file=self.dkim_key_file,
                dkim_selector=self.dkim_selector,
                dkim_domain=self.dkim_domain,
            )
        domains = {}
        for name, table in tables.items():
            config = replace(table, bounce_domain=table.bounce_domain or self.bounce_domain)
            domains[name] = open_domain(name, config, key_settings[name])
        return EmailSenders(sender, domains)
