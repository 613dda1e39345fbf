"""Settings of the gateway."""

from typing import Annotated

from msgspec import Meta

from tidings.contracts.channels import OptionalChannelSettings
from tidings.contracts.codes import Channel
from tidings.contracts.queues import RETRY_DELAYS, RetryDelays
from tidings.contracts.scopes import Role, Scope
from tidings.kit.security.openid import OpenIdClientId, OpenIdIssuer, check_openid
from tidings.kit.settings import (
    CACHE_SCHEME,
    OF_EMAIL,
    SECRET,
    BrokerUrl,
    Port,
    TemplatesUrl,
    UsersUrl,
    about,
)

RabbitMqApiUrl = Annotated[
    str,
    about(
        "RabbitMQ's management API, with which `tidings doctor` checks policies, "
        "alarms and free disk space; the user needs the tag `monitoring` and access "
        "to the virtual host",
        "http://monitor:secret@mq:15672",
        pattern=r"^https?://[^/]",
        extra=SECRET,
    ),
]
FirstApiKey = Annotated[
    str,
    about(
        "first API key, with every scope; it is added when the gateway starts",
        "tdg_live_ and the output of: openssl rand -hex 24",
        pattern=r"^tdg_live_[A-Za-z0-9_-]{32,}$",
    ),
]
FirstTestKey = Annotated[
    str,
    about(
        "first test key; notifications sent with it reach no real provider",
        "tdg_test_ and the output of: openssl rand -hex 24",
        pattern=r"^tdg_test_[A-Za-z0-9_-]{32,}$",
    ),
]
GatewayCacheUrl = Annotated[
    str,
    about(
        "Redis or Valkey, the same as for the channel services; without it, there "
        "are no limits, and only notifications that are not due yet can be cancelled",
        "redis://cache:6379/0",
        pattern=CACHE_SCHEME,
    ),
]


class GatewaySettings(OptionalChannelSettings, frozen=True, kw_only=True):
    """Settings of the gateway (the public API), such as its broker, limits and the URLs of other services."""

    port: Port = 8000
    broker_url: BrokerUrl
    users_url: UsersUrl
    templates_url: TemplatesUrl
    email_url: Annotated[
        str | None, about("the email service, for dry runs and providers' webhooks", "http://email:8003")
    ] = None
    push_url: Annotated[str | None, about("the push service, for dry runs", "http://push:8004")] = None
    intake_url: Annotated[
        str | None,
        about("the HTTP port of the SMTP intake, for `tidings doctor` and alerts", "http://intake:8006"),
    ] = None
    outbox_url: Annotated[
        tuple[Annotated[str, Meta(pattern=r"^https?://[^/@]+(/|$)")], ...],
        about("the outbox relay of each application, for `tidings doctor` and alerts", "http://outbox:8009"),
    ] = ()
    console_service_url: Annotated[
        str | None,
        about(
            "the console as the gateway reaches it, for `tidings doctor` and alerts", "http://console:8005"
        ),
    ] = None
    public_url: Annotated[
        str | None,
        about(
            "the gateway as recipients reach it; `tidings doctor` checks there whether a "
            "proxy buffers the inbox's stream",
            "https://notify.example.com",
        ),
    ] = None
    rabbitmq_api_url: RabbitMqApiUrl | None = None
    retry_delays: RetryDelays = RETRY_DELAYS
    window_size: Annotated[
        int,
        about(
            "how many notifications of one API key, template and sender wait in a queue, besides what "
            "workers take in 1.5 s; the rest waits in the table, so that others can pass; 0 for no limit",
            "1000",
            ge=0,
        ),
    ] = 250
    bundle_notifications: Annotated[
        bool,
        about(
            "whether several notifications may share one message of RabbitMQ, which saves CPU under load",
            "false",
        ),
    ] = True
    bootstrap_api_key: FirstApiKey | None = None
    bootstrap_test_api_key: FirstTestKey | None = None
    session_hours: Annotated[
        float, about("how long colleagues stay signed in to the console", "12", gt=0, le=720)
    ] = 12.0
    openid_issuer: OpenIdIssuer | None = None
    openid_client_id: OpenIdClientId | None = None
    openid_roles_claim: Annotated[
        str,
        about(
            "claim that contains a colleague's role, in the ID token or otherwise in the "
            "userinfo response; use dots for a nested claim",
            "realm_access.roles",
            min_length=1,
        ),
    ] = "roles"
    openid_roles: Annotated[
        tuple[Annotated[str, Meta(pattern=rf"^.+=({'|'.join((*Role, Scope.CONTENT_READ))})$")], ...],
        about(
            "values of that claim and their roles, or `content:read`; colleagues without a role cannot "
            "sign in",
            "notify-admins=admin,support=operator",
        ),
    ] = tuple(f"{one}={one}" for one in (*Role, Scope.CONTENT_READ))
    cache_url: GatewayCacheUrl | None = None
    limit_requests_per_second: Annotated[
        int, about("requests per second for each API key; 0: no limit", "5000", ge=0)
    ] = 5_000
    limit_burst_seconds: Annotated[
        int,
        about(
            "length of the window for this limit, in seconds; all its requests may arrive at the same time",
            "10",
            ge=1,
            le=60,
        ),
    ] = 10
    limit_notifications_per_minute: Annotated[
        int, about("notifications per minute for each API key; 0: no limit", "300000", ge=0)
    ] = 300_000
    limit_notifications_per_day: Annotated[
        int, about("notifications per day (UTC) for each API key; 0: no limit", "0", ge=0)
    ] = 0
    limit_recipient_per_hour: Annotated[
        int,
        about(
            "notifications per hour for each API key to one user on one channel; 0: no limit", "10000", ge=0
        ),
    ] = 10_000
    limit_own_requests_per_minute: Annotated[
        int,
        about("requests per minute with the tokens of one user, for their inbox; 0: no limit", "300", ge=0),
    ] = 300
    limit_event_streams: Annotated[
        int, about("open event streams for each API key at one gateway", "20", ge=1, le=10_000)
    ] = 20
    limit_patience: Annotated[
        float,
        about(
            "how long a request may wait for Redis; after that, limits do not apply to it",
            "0.05",
            gt=0,
            le=10,
        ),
    ] = 0.05
    idempotency_hours: Annotated[
        int, about("how long a used idempotency key is kept", "24", ge=1, le=720)
    ] = 24
    idempotency_lease_seconds: Annotated[
        float,
        about(
            "how long a write with an idempotency key counts as in progress after its "
            "gateway has died; use more than the longest outage of PostgreSQL",
            "30",
            ge=1,
            le=3600,
        ),
    ] = 30.0
    schedule_grace_seconds: Annotated[
        float,
        about(
            "how late an occurrence of a schedule may be sent if no gateway ran when it was due",
            "3600",
            ge=1,
            le=86_400,
        ),
    ] = 3_600.0
    attachment_hosts: Annotated[
        tuple[str, ...],
        about(
            "`host:port` of internal servers from which attachments may be downloaded; "
            "the public Internet is always allowed",
            "files.internal:8080",
            extra=OF_EMAIL,
        ),
    ] = ()
    callback_hosts: Annotated[
        tuple[str, ...],
        about(
            "exact `host:port` of callback endpoints that may use http or a private address",
            "127.0.0.1:3000,hooks.internal:8443",
        ),
    ] = ()
    callback_retry_delays: Annotated[
        tuple[float, ...],
        about(
            "seconds to wait after the first, second, … failure of a callback",
            "5,300,1800,7200,18000,36000,36000",
            min_length=1,
            max_length=50,
        ),
    ] = (5.0, 300.0, 1800.0, 7200.0, 18000.0, *[36000.0] * 10)
    callback_seconds: Annotated[
        float, about("how long a callback endpoint may take to respond", "15", gt=0, le=60)
    ] = 15.0
    callback_concurrency: Annotated[
        int,
        about("the most requests that a quick callback endpoint gets at the same time", "128", ge=1, le=1000),
    ] = 128
    callback_rest_seconds: Annotated[
        float,
        about(
            "how long a callback endpoint is paused at most, after five failures in a row",
            "60",
            gt=0,
            le=3600,
        ),
    ] = 60.0
    callback_suspend_hours: Annotated[
        float,
        about(
            "hours without a success after which a failing callback endpoint is suspended",
            "120",
            gt=0,
            le=720,
        ),
    ] = 120.0
    retention_days: Annotated[
        int,
        about(
            "days for which finished notifications and dead letters are kept; 0: permanently",
            "90",
            ge=0,
            le=36_500,
        ),
    ] = 90
    redact_after_days: Annotated[
        int,
        about(
            "days after which the content of finished notifications is redacted; 0: never",
            "30",
            ge=0,
            le=36_500,
        ),
    ] = 0
    erasure_seconds: Annotated[
        float, about("how often the gateway asks the user service for erased users", "5", gt=0, le=3600)
    ] = 5.0
    look_up_seconds: Annotated[
        float,
        about(
            "how long each look-up at the user or template service may take, before the "
            "request is accepted unchecked; the followers of a topic get six times as long",
            "0.5",
            gt=0,
            le=60,
        ),
    ] = 0.5
    pool_size: Annotated[int, about("database connections", "10", ge=2, le=100)] = 10

    @property
    def channel_urls(self) -> dict[str, str]:
        """The addresses of the channels' services, by the names of the channels."""
        urls = {str(channel): getattr(self, f"{channel}_url") for channel in Channel}
        return {channel: url for channel, url in urls.items() if url}

    @property
    def front_end_urls(self) -> dict[str, str | None]:
        """The addresses of the services that only use the public API, and do not have the service secret.

        Of several outbox relays, each has its address in its name: `outbox at shop:8009`.
        """
        relays = {f"outbox at {url.partition('://')[2].rstrip('/')}": url for url in self.outbox_url}
        if len(relays) == 1:
            relays = {"outbox": self.outbox_url[0]}
        return {"console": self.console_service_url, "intake": self.intake_url, **relays}

    @property
    def absent_channels(self) -> frozenset[Channel]:
        """The channels that this installation does not have: optional ones whose service has no address."""
        return frozenset(Channel).difference(self.channels)

    def __post_init__(self) -> None:
        """Check that the OpenID settings are complete."""
        check_openid(self.openid_issuer, self.openid_client_id)
