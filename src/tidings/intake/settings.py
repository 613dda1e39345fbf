"""Settings of the SMTP intake."""

import secrets
from typing import Annotated

from msgspec import field

from tidings.kit.settings import CACHE_SCHEME, CannotStart, HttpSettings, MetricsSecret, Port, about


class IntakeSettings(HttpSettings, frozen=True, kw_only=True):
    """Where programs deliver their emails, and where these go."""

    port: Port = 8006
    gateway_url: Annotated[
        str,
        about(
            "the gateway, which checks API keys and accepts the emails",
            "http://gateway:8000",
            pattern=r"^https?://[^/]",
        ),
    ]
    smtp_port: Annotated[
        int, about("port for SMTP with STARTTLS; publish it as 587", "2587", ge=1, le=65535)
    ] = 2587
    smtp_tls_port: Annotated[
        int,
        about("port for SMTP over TLS; publish it as 465. It needs a certificate", "2465", ge=1, le=65535),
    ] = 2465
    certificate_file: Annotated[
        str | None,
        about(
            "certificate for SMTP with its chain (PEM); renewed files are read again",
            "/etc/tidings/smtp/fullchain.pem",
        ),
    ] = None
    key_file: Annotated[
        str | None, about("private key of that certificate (PEM)", "/etc/tidings/smtp/privkey.pem")
    ] = None
    login_without_tls: Annotated[
        bool,
        about(
            "whether programs on other machines can log in without TLS, because a proxy in front "
            "ends TLS, or only trusted machines reach the port",
            "true",
        ),
    ] = False
    proxy_protocol: Annotated[
        bool,
        about(
            "whether a proxy in front begins each connection to the SMTP port with the PROXY "
            "protocol; other connections are then rejected",
            "true",
        ),
    ] = False
    hostname: Annotated[
        str,
        about(
            "name with which the server greets programs",
            "smtp.example.com",
            pattern=r"^[A-Za-z0-9][A-Za-z0-9.-]{0,252}$",
        ),
    ] = "tidings"
    cache_url: (
        Annotated[
            str,
            about(
                "Redis or Valkey of the other services; only `tidings doctor` needs it, to "
                "check the intake's processes",
                "redis://cache:6379/0",
                pattern=CACHE_SCHEME,
            ),
        ]
        | None
    ) = None
    # Programs bring their own API keys. This secret only protects /metrics from other machines.
    service_secret: MetricsSecret = field(default_factory=lambda: secrets.token_hex(32))

    def __post_init__(self) -> None:
        """Check that the certificate has a key.

        Raises:
            SettingsError: only one of the two files is set.
        """
        if (self.certificate_file is None) != (self.key_file is None):
            raise CannotStart(
                "intake", "Set TIDINGS_INTAKE_CERTIFICATE_FILE and TIDINGS_INTAKE_KEY_FILE, or neither"
            )
