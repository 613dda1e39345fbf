"""Checks a service's PostgreSQL: its schema, its clock, and whether commits are durable and replicated."""

from collections.abc import Iterable, Sequence
from contextlib import suppress

import asyncpg

from tidings.kit.diagnosis.check_runner import DiagnosticCheck
from tidings.kit.diagnosis.clocks import compare_clock
from tidings.kit.diagnosis.configuration import fault_and_remedy
from tidings.kit.diagnosis.findings import Area, Finding, Subject
from tidings.kit.errors import Unavailable
from tidings.kit.ids import now
from tidings.kit.postgres.connection_limit import (
    LIMITS,
    MORE_CONNECTIONS,
    READ_LIMIT,
    SHORTAGE_SUBJECT,
    find_shortage,
)
from tidings.kit.postgres.database import NO_WRITES, Database
from tidings.kit.postgres.migrations import Migrator
from tidings.kit.postgres.urls import connected_in_turn
from tidings.kit.settings import CannotStart, name_variable

_DURABILITY_SETTINGS = ("fsync", "synchronous_commit", "full_page_writes")
_LOCAL = frozenset({"off", "local"})
"""Values of `synchronous_commit` with which commits do not wait for a replica."""
_NEON_STORAGE = "walproposer"
"""The synchronous standby through which Neon stores commits. Its servers keep no data, and need no fsync."""
_REPLICAS = Subject(Area.DATABASE, "postgresql replicas")
_STANDBY = (
    f"It {NO_WRITES}",
    "During a failover, wait. Otherwise put the address of the primary into the database URLs",
)


def database_checks(
    database: Database, url: str, *, schema: str, production: bool
) -> Sequence[DiagnosticCheck]:
    """Checks of the server, through the service's own connections, and of the migrations."""
    tables = Subject(Area.DATABASE, f"schema {schema}")
    server = Subject(Area.DATABASE, "postgresql")

    async def check_migrations() -> Iterable[Finding]:
        if find_shortage():
            return [tables.unknown("The check needs a further connection to PostgreSQL")]
        try:
            lacking, indexes = await Migrator(url, schema, f"tidings.{schema}").missing()
        except CannotStart as error:
            return [tables.error(*fault_and_remedy(error.fault))]
        if indexes:
            message = f"Some queries are slow, because indexes are missing: {', '.join(indexes)}"
            remedy = f"After an upgrade, wait until they are built. Otherwise run `tidings migrate {schema}`"
            return [tables.warning(message, remedy)]
        if not lacking:
            return [tables.ok("The schema is up to date")]
        return [tables.error(f"Missing migrations: {', '.join(lacking)}", f"Run `tidings migrate {schema}`")]

    async def check_server() -> Iterable[Finding]:
        asked_at = now()
        try:
            (row,) = await database.fetch(_STATE)
        except Unavailable as error:
            return [_explain_outage(server, error.__cause__)]
        found = [
            _check_durability(server, row, production=production),
            compare_clock("postgresql", row["at"], asked_at),
        ]
        if (
            row["synchronous_standby_names"]
            and row["synchronous_commit"] not in _LOCAL
            and not row["standby"]
        ):
            return [*found, await _check_synchronous_commit(database)]
        return [*found, *_check_replicas(row)]

    return [
        DiagnosticCheck(tables, check_migrations),
        DiagnosticCheck(server, check_server, quick=True, asks_server=True),
    ]


def connection_limit_check(database: Database, url: str) -> DiagnosticCheck:
    """A check that names the limit while work of this process fails for lack of connections."""
    subject = Subject(Area.DATABASE, SHORTAGE_SUBJECT)

    async def examine() -> Iterable[Finding]:
        if (shortage := find_shortage()) is None:
            return []
        message = f"Work waits or fails, for lack of connections: {shortage.refusal}"
        if shortage is LIMITS[url]:
            with suppress(Unavailable):  # the check of the server reports this
                message = f"{message}. This role's limit is {await database.fetchval(READ_LIMIT)}"
        return [subject.error(message, MORE_CONNECTIONS)]

    return DiagnosticCheck(subject, examine, quick=True)


def dead_messages_check(broker_url: str) -> DiagnosticCheck:
    """Build a check that warns if an old transaction slows down the PostgreSQL broker.

    Such a transaction keeps vacuum from removing the rows of deleted messages.
    """
    subject = Subject(Area.BROKER, "deleted messages")

    async def examine() -> Iterable[Finding]:
        try:
            async with connected_in_turn(broker_url) as connection:
                holder = await connection.fetchval(_KEEPS_DEAD_MESSAGES)
        except OSError, ValueError, asyncpg.PostgresError:
            return []  # the check of the connection reports this
        message = f"Sending is slower, because an old transaction ({holder}) keeps deleted messages"
        remedy = "If it is a backup, wait for its end. Otherwise end it with `pg_terminate_backend`"
        return [subject.warning(message, remedy)] if holder else []

    return DiagnosticCheck(subject, examine)


def broker_pooler_check(broker_url: str) -> DiagnosticCheck:
    """A check for a pooler in front of the PostgreSQL broker, whose locks and listeners need sessions."""
    subject = Subject(Area.BROKER, "pooler")

    async def examine() -> Iterable[Finding]:
        try:
            async with connected_in_turn(broker_url) as connection:
                # A pooler gives its clients invented process ids.
                status = await connection.execute(
                    f"select where pg_backend_pid() = {connection.get_server_pid():d}"
                )
        except OSError, ValueError, asyncpg.PostgresError:
            return []  # the check of the connection reports this
        variable = name_variable("TIDINGS_BROKER_URL")
        message = f"{variable} leads to a pooler. In transaction mode, notifications get stuck"
        return [] if status == "SELECT 1" else [subject.warning(message, "Set it to PostgreSQL itself")]

    return DiagnosticCheck(subject, examine)


def _explain_outage(server: Subject, cause: BaseException | None) -> Finding:
    match cause:
        case asyncpg.TargetServerAttributeNotMatched():
            return server.error(*_STANDBY)
        case asyncpg.DiskFullError():
            return server.error("It has no disk space left", "Free space on its disk, or enlarge it")
        case asyncpg.TooManyConnectionsError():
            return server.error(f"It has no connection left: {cause}", MORE_CONNECTIONS)
        case _:
            return server.error("It is not responding", "Check its log, its disk and its locks")


async def _check_synchronous_commit(database: Database) -> Finding:
    """Check that a synchronous replica confirms commits.

    This tries a commit, because a replica that is not responding is still listed for a while.
    """
    try:
        await database.ping()
    except Unavailable:
        return _REPLICAS.error(
            "No synchronous replica has confirmed a commit in time, so changes get a 503",
            "Check that a replica runs, its network, and the disks and load of both servers. Without "
            "`synchronous_standby_names`, work continues, but a failover can lose accepted notifications",
        )
    return _REPLICAS.ok("Each commit waits for a synchronous replica")


def _check_replicas(row: asyncpg.Record) -> Iterable[Finding]:
    """Warn that PostgreSQL's replicas are asynchronous, so that a failover would lose the last commits.

    A database role without `pg_read_all_stats` cannot tell a replica from a running backup. The warning then
    says so.
    """
    count = row["replicas"]
    if not count:
        return
    which = "The replica is" if count == 1 else f"All {count} replicas are"
    message = f"{which} asynchronous: a failover loses the last notifications that were accepted"
    remedy = (
        "Set `synchronous_standby_names = 'ANY 1 (*)'` in postgresql.conf and reload it. "
        "Have two replicas, so that one can fail"
    )
    if not row["seen"]:
        message = f"{message}. It could also be a backup that is running: {row['role']} cannot see which"
        remedy = f"{remedy}. To let the doctor see more, run `grant pg_read_all_stats to {row['role']}`"
    yield _REPLICAS.warning(message, remedy)


def _check_durability(server: Subject, row: asyncpg.Record, *, production: bool) -> Finding:
    if row["standby"]:
        return server.error(*_STANDBY)
    if row["synchronous_standby_names"] == _NEON_STORAGE and row["synchronous_commit"] not in _LOCAL:
        return server.ok("It responds, and each commit waits for Neon's storage")
    off = [name for name in _DURABILITY_SETTINGS if row[name] == "off"]
    if not off:
        return server.ok("It responds, and writes each commit to its disk")
    message = f"{' and '.join(off)} {'is' if len(off) == 1 else 'are'} off"
    if not production:
        return server.ok(f"It responds. {message}, which is fine for development")
    lost = f"{message}, so a crash may lose accepted notifications"
    return server.error(lost, f"Set {' and '.join(f'{name} = on' for name in off)} in postgresql.conf")


_STATE = """
select clock_timestamp() as at, pg_is_in_recovery() as standby, current_setting('fsync') as fsync,
    current_setting('synchronous_commit') as synchronous_commit,
    current_setting('full_page_writes') as full_page_writes,
    current_setting('synchronous_standby_names') as synchronous_standby_names,
    current_user as role, replicas, seen
from (
    select count(*) as replicas, coalesce(bool_and(state is not null), true) as seen
    from pg_stat_replication
    where (state is null or state in ('catchup', 'streaming')) and pid not in (
        select active_pid from pg_replication_slots where slot_type = 'logical' and active_pid is not null
    )
) as standbys
"""
# Only privileged roles see when another role's transaction began. Others count the later transactions.
# Autovacuum has no role.
_KEEPS_DEAD_MESSAGES = """
select concat_ws(', ', 'pid ' || pid, 'role ' || usename, nullif(application_name, '')) from pg_stat_activity
where coalesce(datname = current_database(), true) and greatest(age(backend_xmin), age(backend_xid)) > 1000
    and coalesce(xact_start < now() - '1 min'::interval, greatest(age(backend_xmin), age(backend_xid)) > 1e5)
    and usesysid is not null and pg_stat_get_dead_tuples(to_regclass('broker.message')) > 50000
order by greatest(age(backend_xmin), age(backend_xid)) desc limit 1
"""
