"""Closes a user's inbox, devices and destinations before an unconfirmed external id takes the user over.

docs/design/users-and-templates.md explains why.
"""

from dataclasses import dataclass
from uuid import UUID

import structlog

from tidings.client.http import RemoteProblem, RemoteUnavailable, ServiceHttp
from tidings.kit.database import Connection
from tidings.kit.ids import now

_CLOSE = """
    with devices as (
        delete from push_tokens where user_id = $1 returning *
    ), removed_devices as (
        insert into removed_push_tokens (id, user_id, provider, token, platform, reason, created_at)
        select id, user_id, provider, token, platform, 'taken_over', created_at from devices
    ), rooms as (
        delete from destinations where user_id = $1 returning *
    ), removed_rooms as (
        insert into removed_destinations (id, user_id, provider, name, shown, reason)
        select id, user_id, provider, name, shown, 'taken_over' from rooms
    )
    update users set taken_over_at = $2 where id = $1
"""

log = structlog.get_logger(__name__)


@dataclass(frozen=True, slots=True)
class Takeovers:
    """Prepares takeovers. Without a `gateway`, no inbox can be closed."""

    gateway: ServiceHttp | None = None
    has_inbox: bool = False

    async def prepare(self, connection: Connection, user_id: UUID) -> bool:
        """Close what a locked user has. If the inbox cannot be closed, nothing else changes: False."""
        try:
            if self.gateway is not None:
                await self.gateway.call("POST", f"/internal/inboxes/{user_id}/closure")
            elif self.has_inbox:
                log.warning("user_not_taken_over", user_id=str(user_id), error="Set TIDINGS_GATEWAY_URL")
                return False
        except (RemoteProblem, RemoteUnavailable) as error:
            log.warning("user_not_taken_over", user_id=str(user_id), error=str(error))
            return False
        await connection.execute(_CLOSE, user_id, now())
        return True
