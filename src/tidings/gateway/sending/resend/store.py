"""SQL for notifications that are shown with their content or sent again."""

from dataclasses import dataclass
from datetime import datetime
from uuid import UUID

import msgspec

from tidings.contracts.codes import Status
from tidings.contracts.dead_letters import DeadLetterEdits
from tidings.contracts.messages import DeliveryMessage
from tidings.gateway.history.texts import find_readable
from tidings.gateway.notifications.storage.attachments import has_all_files
from tidings.gateway.notifications.storage.recipients import RECIPIENT
from tidings.gateway.notifications.storage.resolved import NewRow
from tidings.gateway.notifications.storage.short_rows import WHOLE_MESSAGE
from tidings.gateway.notifications.store import ATTACHMENTS_TIMEOUT
from tidings.gateway.sending.broadcasts.corrections.repeating import Repeat, lock_broadcasts_and_originals
from tidings.gateway.sending.resend.preparer import add_repeats
from tidings.kit.audit.store import record as audit
from tidings.kit.errors import Conflict
from tidings.kit.postgres.stores import SqlStore
from tidings.kit.security.auth import Principal


@dataclass(frozen=True, slots=True)
class StoredNotification:
    """A stored notification with its variables. `owner` is the API key that has sent it.

    `address` is the one that its last attempt used, or that its request named. `broadcast_id` is the
    broadcast that it comes from, directly or through repeats.
    """

    message: DeliveryMessage
    owner: str
    status: Status
    redacted_at: datetime | None
    address: str | None
    broadcast_id: UUID | None


class ResendStore(SqlStore):
    """Reads whole notifications, and stores those that are sent again."""

    async def read(self, notification_id: UUID, *, only_tests: bool) -> StoredNotification | None:
        """Read a stored notification with its variables; None if it does not exist.

        With `only_tests`, only notifications that were sent with a test API key are found.
        """
        row = await self._database.fetchrow(_READ, notification_id, only_tests)
        return None if row is None else msgspec.convert(dict(row), StoredNotification)

    async def read_edits(self, stored: StoredNotification) -> DeadLetterEdits:
        """The edits in a notification's dead letter. A correction of its broadcast takes their place."""
        message = stored.message
        values = (message.notification_id, stored.broadcast_id, message.accepted_at)
        return DeadLetterEdits.from_stored(await self._database.fetchval(_EDITS, *values) or {})

    async def is_readable(self, notification_id: UUID, reader: Principal) -> bool:
        """Whether the reader may read the text of a notification."""
        return bool(await find_readable(self._database, reader, [notification_id]))

    async def repeat(self, repeat: Repeat, *, actor: str) -> NewRow | None:
        """Commit a repeat; None if one of its files was deleted.

        Raises:
            Conflict: its broadcast rejects it.
        """
        made = repeat.row.message.notification_id
        async with self._database.transaction(timeout=ATTACHMENTS_TIMEOUT) as connection:
            if not await has_all_files(connection, repeat.row.message):
                return None
            await lock_broadcasts_and_originals(connection, [repeat])
            (row,) = await add_repeats(connection, [repeat])
            if isinstance(row, Conflict):
                raise row
            # The dead letter, if there is one, shows that the notification was sent again.
            await connection.execute(_LINK, row.replay_of, made)
            await connection.execute(_END_SECRETS, row.replay_of)
            detail = {"notification_id": str(made)}
            await audit(connection, actor, "notification.repeated", str(row.replay_of), detail)
        return row


_READ = f"""
select {WHOLE_MESSAGE.format(row="n")} as message, owner, status, redacted_at,
    broadcast_of(id) as broadcast_id, {RECIPIENT.format(row="n")} ->> 'address' as address
from notifications n where id = $1 and (not $2::boolean or (message ->> 'sandbox')::boolean)
"""
_EDITS = """
select edits from dead_letters
where notification_id = $1 and edits is not null
    and not exists (select from broadcast_revisions where broadcast_id = $2 and replaced_at >= $3)
order by id desc limit 1
"""
_LINK = """
update dead_letters
set replayed_as = replayed_as || $2::uuid, revision = revision + 1,
    secrets_until = case when secrets_until is not null then now() end
where notification_id = $1
"""
# The secrets of a failed notification are deleted soon after it was sent again.
_END_SECRETS = "update kept_secrets set until = now() where notification_id = $1"
