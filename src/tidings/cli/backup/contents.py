"""Reads what a database of Tidings contains, to describe a backup and to check it."""

import hmac
from collections.abc import Mapping, Sequence
from contextlib import suppress
from datetime import datetime
from importlib.metadata import version

import asyncpg
import msgspec

from tidings.cli.ports import STORING
from tidings.cli.serve.stored_keys import PURPOSE
from tidings.contracts.codes import Status
from tidings.contracts.users.destinations import SealedDestination, unseal_destination
from tidings.kit.postgres.ledger import LEDGER, find_ledger
from tidings.kit.security.encryption import Unsealable, unseal

REQUIRED_SCHEMAS = ("gateway", "users", "templates")
"""The schemas that have tables in every installation. The inbox is optional."""
IDENTIFYING_TABLES = {"gateway": ["signing_keys", "stored_keys"], "users": ["address_salt", "destinations"]}
"""The tables that `read_origin` and `can_decrypt` read, by schema."""

_COUNTS = """
select (select count(*) from users.users where erased_at is null) as users,
    (select count(*) from users.opt_outs) as opt_outs,
    (select count(*) from gateway.api_keys where revoked_at is null) as api_keys,
    (select count(*) from gateway.notifications where status = any($1::text[])) as waiting
"""
_SCHEMAS_WITH_TABLES = """
select nspname from pg_namespace
where nspname = any($1::text[]) and exists (
    select from pg_class where relnamespace = pg_namespace.oid
        and relname in ('applied_migrations', 'migrations', 'alembic_version')
)
"""
_OWNERS = "select distinct nspowner from pg_namespace where nspname in ('gateway', 'users', 'templates')"
# The ledger is only for an empty installation, because a restore creates that of the first format.
_NEWEST_CHANGE = """
select coalesce(greatest(
    (select max(at) from gateway.audit_log), (select max(at) from users.audit_log),
    (select max(accepted_at) from gateway.notifications), (select max(created_at) from users.users)
), (select min(run_at) from gateway.{ledger}))
"""


class Counts(msgspec.Struct, frozen=True, kw_only=True):
    """The numbers by which an operator recognises a backup."""

    users: int
    opt_outs: int
    api_keys: int
    waiting: int

    def rows(self) -> list[tuple[str, str]]:
        """The numbers with their names, for a table."""
        return [
            ("users", f"{self.users:,}"),
            ("opt-outs", f"{self.opt_outs:,}"),
            ("API keys", f"{self.api_keys:,}"),
            ("waiting notifications", f"{self.waiting:,}"),
        ]


async def count_contents(connection: asyncpg.Connection) -> Counts:
    """Count what the database contains."""
    [row] = await connection.fetch(_COUNTS, [status.value for status in Status if not status.settled])
    return Counts(**dict(row))


async def find_schemas(connection: asyncpg.Connection) -> list[str]:
    """The schemas in which a service has created its tables."""
    found = {row["nspname"] for row in await connection.fetch(_SCHEMAS_WITH_TABLES, STORING)}
    return [schema for schema in STORING if schema in found]


async def has_one_role(connection: asyncpg.Connection) -> bool:
    """Whether the services' schemas have the same owner. This prepares no statement."""
    return await connection.execute(_OWNERS) == "SELECT 1"


async def read_origin(connection: asyncpg.Connection) -> str:
    """A name for this data. It is random in a new database, and stays the same through restores.

    It is empty for the formats 1 and 2.
    """
    rows = await _fetch_if_exists(connection, "encode(sha256(salt), 'hex')", "users.address_salt")
    return str(rows[0][0]) if rows else ""


async def read_newest_migrations(connection: asyncpg.Connection, schemas: Sequence[str]) -> Mapping[str, str]:
    """The number of the newest migration in each schema."""
    newest = {}
    for schema in schemas:
        ledger = await find_ledger(connection, schema)
        newest[schema] = await connection.fetchval(f"select max(number) from {schema}.{ledger}")  # noqa: S608 - our names
    return newest


async def read_release(connection: asyncpg.Connection, schemas: Sequence[str]) -> str:
    """The release that a backup needs. One from before the upgrade from 1.x is the way back to that."""
    ledgers = {await find_ledger(connection, schema) for schema in schemas}
    return version("tidings") if LEDGER in ledgers else "1.x"


async def find_newest_change(connection: asyncpg.Connection) -> datetime:
    """The last time at which the data is known to be complete. A file of `pg_dump` has no time zone."""
    ledger = await find_ledger(connection, "gateway")
    found: datetime = await connection.fetchval(_NEWEST_CHANGE.format(ledger=ledger))
    return found


async def can_decrypt(connection: asyncpg.Connection, service_secrets: Sequence[str]) -> bool:
    """Whether the secrets decrypt any of the newest encrypted rows. True if there are no such rows."""
    keys = await connection.fetch(
        "select id, sealed_private_key from gateway.signing_keys order by created_at desc limit 10"
    )
    for key in keys:
        with suppress(Unsealable):
            unseal(service_secrets, key["id"], key["sealed_private_key"])
            return True
    destinations = await _fetch_if_exists(connection, "*", "users.destinations", "order by id desc limit 10")
    for destination in destinations:
        with suppress(Unsealable):
            unseal_destination(service_secrets, msgspec.convert(dict(destination), SealedDestination))
            return True
    stored = await _fetch_if_exists(connection, "name, sealed", "gateway.stored_keys")
    for name, sealed in stored:
        with suppress(Unsealable):
            unseal(service_secrets, name, sealed, purpose=PURPOSE)
            return True
    return not (keys or destinations or stored)


async def _fetch_if_exists(
    connection: asyncpg.Connection, columns: str, table: str, clauses: str = ""
) -> list[asyncpg.Record]:
    """Read a table that the data of an earlier format may lack."""
    if await connection.fetchval("select to_regclass($1) is null", table):
        return []
    return await connection.fetch(f"select {columns} from {table} {clauses}")  # noqa: S608 - our names


def fingerprint(service_secret: str) -> str:
    """A value that recognises a service secret, and does not reveal it."""
    return hmac.new(service_secret.encode(), b"tidings backup", "sha256").hexdigest()
