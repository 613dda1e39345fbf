"""Settings of the simulator."""

import secrets
from typing import Annotated

from msgspec import Meta, field

from tidings.kit.settings import SECRET, HttpSettings, MetricsSecret, Port


class SimulatorSettings(HttpSettings, frozen=True, kw_only=True):
    """Settings for the simulator's ports and memory."""

    port: Port = 8025
    smtp_port: Annotated[
        int, Meta(ge=1, le=65535, description="port of the SMTP server", examples=["1025"])
    ] = 1025
    smtp_tls_port: (
        Annotated[
            int,
            Meta(ge=1, le=65535, description="port of the SMTP server with implicit TLS", examples=["1465"]),
        ]
        | None
    ) = None
    certificates_folder: (
        Annotated[
            str,
            Meta(
                min_length=1,
                description="folder for the SMTP server's certificates, which are generated if they are "
                "missing; turns on STARTTLS, and clients must trust the `ca.pem` in it",
                examples=["/var/lib/tidings/simulator-certificates"],
            ),
        ]
        | None
    ) = None
    service_account_file: Annotated[
        str,
        Meta(
            min_length=1,
            description="file for the fake Google service account; generated if it is missing",
            examples=["/var/lib/tidings/simulator-service-account.json"],
        ),
    ]
    apns_port: (
        Annotated[int, Meta(ge=1, le=65535, description="port of the fake APNs", examples=["8026"])] | None
    ) = None
    apns_key_file: (
        Annotated[
            str,
            Meta(
                min_length=1,
                description="file for the fake APNs signing key; generated if it is missing",
                examples=["/var/lib/tidings/simulator-apns-key.p8"],
            ),
        ]
        | None
    ) = None
    push_url: (
        Annotated[
            str,
            Meta(
                description="the push service, whose service worker the demonstration page uses",
                examples=["http://127.0.0.1:8004"],
            ),
        ]
        | None
    ) = None
    gateway_url: Annotated[
        str,
        Meta(
            description="the gateway, through which the page with the bell sends messages",
            examples=["http://gateway:8000"],
        ),
    ] = "http://127.0.0.1:8000"
    public_url: Annotated[
        str,
        Meta(
            description="the gateway's address for browsers, from which that page loads the bell",
            examples=["http://127.0.0.1:8000"],
        ),
    ] = "http://127.0.0.1:8000"
    demo_api_key: (
        Annotated[
            str,
            Meta(
                description="API key of the page with the bell",
                examples=["tdg_live_..."],
                extra=SECRET,
            ),
        ]
        | None
    ) = None
    max_messages: Annotated[
        int,
        Meta(
            ge=1,
            description="how many messages are kept, separately for emails, push notifications and text "
            "messages; the oldest are deleted",
            examples=["100000"],
        ),
    ] = 100_000
    max_megabytes: Annotated[
        int,
        Meta(
            ge=1,
            description="memory for the emails that are kept; the oldest are deleted",
            examples=["512"],
        ),
    ] = 512
    # The simulator signs no tokens for other services. The secret only protects /metrics from other machines.
    service_secret: MetricsSecret = field(default_factory=lambda: secrets.token_hex(32))
