"""Settings of the inbox service."""

from typing import Annotated

from tidings.delivery.settings import ChannelSettings
from tidings.kit.settings import (
    AuditRetentionDays,
    DatabaseSeconds,
    DatabaseUrl,
    DirectUrl,
    Migrate,
    Port,
    about,
)


class InboxSettings(ChannelSettings, frozen=True, kw_only=True):
    """Settings of the inbox service, which is a channel that stores its messages itself."""

    port: Port = 8007
    database_url: DatabaseUrl
    database_direct_url: DirectUrl | None = None
    migrate: Migrate = True
    database_seconds: DatabaseSeconds = 1.0
    audit_retention_days: AuditRetentionDays = 0
    retention_days: Annotated[
        int, about("days for which messages stay in an inbox; 0: permanently", "90", ge=0, le=36_500)
    ] = 90
    max_messages: Annotated[
        int,
        about(
            "how many messages of a user are kept; the oldest are deleted when there are about 100 more",
            "1000",
            ge=100,
            le=100_000,
        ),
    ] = 1_000
