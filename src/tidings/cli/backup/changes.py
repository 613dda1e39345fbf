"""Shows the changes that a restore has undone, from the audit logs of the old database."""

from collections import Counter
from collections.abc import AsyncIterator
from typing import Final

import click
import msgspec

from tidings.cli.backup.old_database import open_both
from tidings.cli.output import out, table, warn
from tidings.cli.ports import STORING
from tidings.kit.audit.comparison_store import read_lost_entries
from tidings.kit.audit.entries import AuditEntry
from tidings.kit.postgres.reader import DatabaseReader, UnreadableDatabase
from tidings.kit.telemetry.logs import mask_address

NOT_TO_REPEAT: Final = frozenset(
    {
        *("api_key.created", "api_key.changed", "api_key.rotated", "api_key.revoked"),
        *("session.started", "session.ended"),
        *("user.erased", "user.erasure_requested", "user_history.erased"),
        *("suppression.added", "suppression.extended", "suppressions.imported"),
        *("device.removed", "destination.removed"),
        *("notification.cancelled", "notifications.cancelled", "broadcast.paused", "broadcast.stopped"),
        *("schedule.paused", "schedule.ended", "replay_job.cancelled"),
        *("partition.dropped", "audit_entries.dropped", "provider.tested"),
    }
)
"""Actions whose effects are copied from the old database, or that have none to restore."""


async def summarise_changes(old: DatabaseReader, new: DatabaseReader) -> None:
    """Print how many changes of each kind the operator has to repeat."""
    counts = Counter(
        [one.action async for one in _read_all_logs(old, new) if one.action not in NOT_TO_REPEAT]
    )
    if not counts:
        return
    out("These changes since the backup were not copied, except for opt-outs, mutes and finished replays:")
    table([(f"  {action}", f"{count:,}") for action, count in sorted(counts.items())])
    out("`tidings after-restore --old-database URL --list-changes` lists them.")


async def print_changes(admin_url: str, old_admin_url: str) -> None:
    """Print each entry that only the old database has as a line of JSON, oldest first."""
    async with open_both(admin_url, old_admin_url) as (old, new):
        entries = [entry async for entry in _read_all_logs(old, new)]
    for entry in sorted(entries, key=lambda one: one.id):
        click.echo(mask_address(msgspec.json.encode(entry).decode()))


async def _read_all_logs(old: DatabaseReader, new: DatabaseReader) -> AsyncIterator[AuditEntry]:
    for service in STORING:
        try:
            # An optional service only has tables once it has run.
            if await new.has_table(f"{service}.audit_log") and await old.has_table(f"{service}.migrations"):
                async for entry in read_lost_entries(old, new, service):
                    yield entry
        except UnreadableDatabase as error:
            warn(f"Changes are missing, because the audit log of {service} cannot be read: {error}")
