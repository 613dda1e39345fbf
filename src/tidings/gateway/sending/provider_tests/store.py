"""SQL for the notifications that test a provider."""

from tidings.gateway.notifications.storage.resolved import NewRow
from tidings.gateway.notifications.store import add_notifications
from tidings.kit.audit.store import record as audit
from tidings.kit.postgres.stores import SqlStore


class ProviderTestStore(SqlStore):
    """Stores test messages."""

    async def add(self, row: NewRow, provider: str) -> None:
        """Commit a notification together with its entry in the audit log."""
        detail = {"channel": row.message.channel, "notification_id": str(row.message.notification_id)}
        async with self._database.transaction() as connection:
            await add_notifications(connection, [row])
            await audit(connection, row.owner, "provider.tested", provider, detail)
