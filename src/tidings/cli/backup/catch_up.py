"""Prepares a restored database for the start of the services.

It pauses what may have been sent since the backup, copies what protects people from the old database, and
requeues the notifications that still wait. It needs neither the services, nor Redis, nor the broker.
"""

from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from contextlib import asynccontextmanager, suppress
from datetime import datetime
from typing import Final
from urllib.parse import urlencode, urlsplit

from tidings.cli.backup.changes import summarise_changes
from tidings.cli.backup.held_work import show_held_work
from tidings.cli.backup.old_database import open_both
from tidings.cli.errors import CannotContinue
from tidings.cli.output import counted, moment, out, warn
from tidings.cli.setup.database import connected
from tidings.gateway.upkeep.restore import access_store, finished_store
from tidings.gateway.upkeep.restore.store import (
    HeldWork,
    has_gateway,
    hold_work,
    record_copy,
    record_restore,
    release_held,
    was_held,
)
from tidings.kit.errors import Unavailable
from tidings.kit.installation.store import renew_installation_ids
from tidings.kit.postgres.database import Database, open_database
from tidings.kit.postgres.reader import DatabaseReader, UnreadableDatabase
from tidings.users.restore import store as users_store

STEP_TIMEOUT: Final = 600.0
"""Seconds for each step. A restored database has no statistics and an empty cache."""
NEXT_STEP: Final = (
    "Next, if you keep the old Redis or RabbitMQ, stop the old services and run `tidings take-over`. "
    "Then start the services, and repeat the lost changes (docs/backup.md#changes-to-repeat)."
)

_Steps = Mapping[str, Callable[[DatabaseReader, Database], Awaitable[int]]]
USERS_STEPS: Final[_Steps] = {
    "opt-outs": users_store.copy_opt_outs,
    "muted topics": users_store.copy_mutes,
    "suppressed email addresses and devices": users_store.copy_suppressed_emails,
    "suppressed phone numbers": users_store.copy_suppressed_phones,
    "suppressed destinations": users_store.copy_suppressed_destinations,
    "removed destinations": users_store.remove_destinations,
    "removed devices": users_store.remove_devices,
    "erasures": users_store.request_erasures,
}
GATEWAY_STEPS: Final[_Steps] = {
    "revoked API keys": access_store.revoke_keys,
    "new API keys": access_store.add_keys,
    "rotated API keys": access_store.rotate_keys,
    "changed API keys": access_store.change_keys,
    "ended sessions": access_store.end_sessions,
    "disabled or deleted callback endpoints": access_store.disable_endpoints,
    "finished or cancelled notifications": finished_store.finish_notifications,
    "replayed dead letters": finished_store.mark_replayed,
    "ended broadcasts": finished_store.stop_broadcasts,
    "paused or ended schedules": finished_store.halt_schedules,
}
_OWNER: Final = "select pg_get_userbyid(nspowner) from pg_namespace where nspname = $1"


async def catch_up(admin_url: str, *, old_admin_url: str | None, backup_time: datetime) -> None:
    """Prepare a database that was just restored and migrated, and print the next step.

    Raises:
        CannotContinue: the old database was refused, or a part of it cannot be read. The restored data stays.
    """
    async with _open_schema(admin_url, "gateway") as gateway:
        if old_admin_url is None:
            await _hold_restored_work(gateway, backup_time)
            await _requeue_held(gateway)
            _show_losses(backup_time)
            return
        try:
            async with open_both(admin_url, old_admin_url) as (old, new):
                unreadable = await _run_copy_steps(old, admin_url, gateway)
                await _show_rest(old, new, gateway)
        except CannotContinue as error:
            await _hold_restored_work(gateway, backup_time)
            raise CannotContinue(
                f"{error}\nThe data is restored. Do not start the services yet. Run this command again with "
                "the right --old-database, or without it."
            ) from error
        await _hold_restored_work(gateway, backup_time)
        _check_complete(unreadable, "run it without --old-database")
        await _requeue_held(gateway)
    out(NEXT_STEP)


async def catch_up_later(admin_url: str, old_admin_url: str) -> None:
    """Do the same after a snapshot, or again. Work is only paused once for each restore.

    Raises:
        CannotContinue: as for `catch_up`.
    """
    async with (
        open_both(admin_url, old_admin_url) as (old, new),
        _open_schema(admin_url, "gateway") as gateway,
    ):
        unreadable = await _run_copy_steps(old, admin_url, gateway)
        await _show_rest(old, new, gateway)
        is_held = False
        with suppress(UnreadableDatabase):  # Pausing twice does less harm than not pausing.
            is_held = await was_held(old, gateway)
        if not is_held:
            held = await _hold_restored_work(gateway, None)
            if not held.gateway_runs:  # Running services would lose their Redis and their broker.
                async with connected(admin_url) as connection:
                    await renew_installation_ids(connection)
        _check_complete(unreadable, "run `tidings requeue`")
        await _requeue_held(gateway)
    out(f"{NEXT_STEP} Services that run already apply the copied changes within a minute.")


@asynccontextmanager
async def _open_schema(admin_url: str, schema: str) -> AsyncIterator[Database]:
    """Open a service's schema as its owner, so that missing migrations create tables that it can use."""
    async with connected(admin_url) as connection:
        owner = await connection.fetchval(_OWNER, schema)
    if owner is None:
        raise CannotContinue(f"--database has no schema {schema}, so the backup has not been restored.")
    url = f"{admin_url}{'&' if urlsplit(admin_url).query else '?'}{urlencode({'role': owner})}"
    try:
        async with open_database(
            url, schema=schema, package=f"tidings.{schema}", pool_size=1, min_timeout=STEP_TIMEOUT
        ) as database:
            yield database
    except Unavailable as error:
        raise CannotContinue(
            "PostgreSQL stopped responding. Run this command again before you start the services."
        ) from error


async def _run_copy_steps(old: DatabaseReader, admin_url: str, gateway: Database) -> list[str]:
    """Run all steps, and print the result of each; returns the names of those that could not read."""
    out("Copying from the old database:")
    counts: dict[str, int] = {}
    unreadable = []
    async with _open_schema(admin_url, "users") as users:
        for database, steps in ((users, USERS_STEPS), (gateway, GATEWAY_STEPS)):
            for name, step in steps.items():
                try:
                    counts[name] = await step(old, database)
                except UnreadableDatabase as error:
                    unreadable.append(name)
                    out(f"  {name}: cannot be read: {error}", style="yellow")
                else:
                    out(f"  {name}: {counts[name]:,}")
    await record_copy(gateway, {name: count for name, count in counts.items() if count}, unreadable)
    return unreadable


async def _show_rest(old: DatabaseReader, new: DatabaseReader, gateway: Database) -> None:
    """Print what cannot be copied from the old database."""
    await summarise_changes(old, new)
    try:
        if await has_gateway(old):
            warn("A gateway still uses the old database. Stop the old services, and copy its changes again.")
        lost, unfinished = await finished_store.count_lost(old, gateway)
    except UnreadableDatabase as error:
        warn(f"Cannot count the lost notifications: {error}")
    else:
        out(f"Lost: {counted(lost, 'notification')} accepted after the backup, {unfinished:,} not yet sent.")


async def _hold_restored_work(gateway: Database, backup_time: datetime | None) -> HeldWork:
    held = await hold_work(gateway)
    await record_restore(gateway, backup_time)
    show_held_work(held)
    return held


def _check_complete(unreadable: list[str], alternative: str) -> None:
    """Let the operator decide about the requeue if a part of the old database is missing."""
    if unreadable:
        raise CannotContinue(
            f"The old database cannot show all {', '.join(unreadable)}. The rest was copied. If you can "
            f"repair it, run this command again. Otherwise {alternative}, and repeat these changes yourself. "
            "docs/backup.md#changes-to-repeat says how."
        )


async def _requeue_held(gateway: Database) -> None:
    out(f"{counted(await release_held(gateway), 'waiting notification')} requeued.")


def _show_losses(backup_time: datetime) -> None:
    out(
        f"Lost: everything after {moment(backup_time)}, including opt-outs, erasures and revoked API keys. "
        "Requeued notifications that were sent after that time arrive twice."
    )
    out("If you can still read the old database, run `tidings after-restore --old-database URL` first.")
    out(NEXT_STEP)
