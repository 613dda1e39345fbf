"""Settings of the outbox relay."""

import secrets
from typing import Annotated

from msgspec import Meta, field

from tidings.kit.settings import CACHE_SCHEME, OWN, HttpSettings, MetricsSecret, Port
from tidings.outbox.table import DEFAULT_TABLE, TABLE_PATTERN


class OutboxSettings(HttpSettings, frozen=True, kw_only=True):
    """Where an application writes its requests, and where these go."""

    port: Port = 8009
    database_url: Annotated[
        str,
        Meta(
            pattern=r"^postgres(ql)?://",
            description="your application's PostgreSQL, or a pooler in front of it",
            examples=["postgresql://tidings_relay:secret@db/shop"],
            extra=OWN,
        ),
    ]
    api_key: Annotated[
        str,
        Meta(
            pattern=r"^[!-~]+$",
            description="API key with the scopes `notifications:write` and `notifications:read`",
            examples=["tdg_live_…"],
            extra=OWN,
        ),
    ]
    gateway_url: Annotated[
        str,
        Meta(
            pattern=r"^https?://[^/]",
            description="the gateway, which accepts the requests",
            examples=["http://gateway:8000"],
        ),
    ]
    table: Annotated[
        str,
        Meta(
            pattern=TABLE_PATTERN,
            description="name of the table, optionally with its schema",
            examples=["shop.tidings_outbox"],
            extra=OWN,
        ),
    ] = DEFAULT_TABLE
    retention_days: Annotated[
        int,
        Meta(
            ge=0,
            le=36_500,
            description="how many days finished rows are kept; 0: permanently",
            examples=["90"],
            extra=OWN,
        ),
    ] = 30
    lease_seconds: Annotated[
        float,
        Meta(
            ge=1,
            le=600,
            description="how long the rows of a relay that died wait until they are tried again",
            examples=["30"],
            extra=OWN,
        ),
    ] = 30.0
    cache_url: (
        Annotated[
            str,
            Meta(
                pattern=CACHE_SCHEME,
                description="Redis or Valkey of the other services; only `tidings doctor` needs it, to "
                "check the relay's processes",
                examples=["redis://cache:6379/0"],
            ),
        ]
        | None
    ) = None
    # The relay has an API key. This secret only protects /metrics from other machines.
    service_secret: MetricsSecret = field(default_factory=lambda: secrets.token_hex(32))
