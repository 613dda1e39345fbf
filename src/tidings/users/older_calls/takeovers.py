"""Closes a user's inbox, devices and destinations before an unconfirmed external id takes the user over.

docs/design/users-and-templates.md explains why.
"""

from dataclasses import dataclass
from typing import Final

import structlog
from asyncpg import Record

from tidings.client.http import RemoteProblem, RemoteUnavailable, ServiceHttp
from tidings.contracts.channels import SINGLE_KINDS
from tidings.contracts.users import NewUser
from tidings.kit.ids import now
from tidings.kit.postgres.database import DATABASE_TIMEOUT, Connection, Database
from tidings.users.older_calls.pairs import paired_with

CLOSING_SECONDS: Final = 2.0
"""How long the gateway may take to close an inbox."""
TAKEOVER_SECONDS: Final = CLOSING_SECONDS + DATABASE_TIMEOUT
"""The limit for a transaction that waits for that."""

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


@dataclass(slots=True)
class Takeovers:
    """Prepares takeovers. Without a `gateway`, no inbox can be closed."""

    gateway: ServiceHttp | None = None
    has_inbox: bool = False
    enabled: bool | None = None

    async def are_enabled(self, database: Database) -> bool:
        """Whether `PUT` and `POST` take over guests. Without a setting, the origin of the data decides."""
        if self.enabled is None:
            self.enabled = bool(await database.fetchval("select by_default from guest_takeovers"))
        return self.enabled

    async def prepare(self, connection: Connection, user: Record, new: NewUser) -> bool:
        """Close what a locked user has. Returns False and changes nothing if `new` may not take over.

        A user who may be another person is left alone: one who is known by an address that `new` lacks, or
        who is paired with another external id. So is a user whose inbox cannot be closed.
        """
        user_id = user["id"]
        known_by = next((kind for kind in SINGLE_KINDS if user[kind.name]), None)
        if known_by not in new.addresses or await paired_with(connection, user_id):
            return False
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
