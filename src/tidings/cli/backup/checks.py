"""Checks a backup itself, before and after its data is loaded. A restore and its test share these."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from importlib.metadata import version
from pathlib import Path

import asyncpg

from tidings.cli.backup import contents
from tidings.cli.backup.archive import Backup
from tidings.cli.backup.dump import Dump
from tidings.cli.backup.extensions import create_extensions
from tidings.cli.backup.files import InstallationFiles
from tidings.cli.backup.programs import ProgramFailed
from tidings.cli.errors import CannotContinue
from tidings.cli.output import warn
from tidings.cli.ports import STORING
from tidings.kit.postgres.indexes import build_indexes_concurrently
from tidings.kit.postgres.migrations import migrate, newest_migration

_WRONG_SECRETS = (
    "Name the secrets that belong to it with --secrets, or put them into the folder. If you keep them in "
    "variables or a secret store, add --without-secrets."
)
_MISSING_OBJECT = (
    asyncpg.UndefinedObjectError,
    asyncpg.UndefinedFunctionError,
    asyncpg.UndefinedTableError,
    asyncpg.InvalidSchemaNameError,
)


@dataclass(frozen=True, kw_only=True, repr=False)
class CheckedBackup:
    """A backup that this release can restore. `service_secrets` is empty if they are not to be checked."""

    backup: Backup
    dump: Dump
    schemas: Sequence[str]
    service_secrets: Sequence[str]

    async def preview(self, connection: asyncpg.Connection) -> str:
        """Return the name of the data, and reject wrong secrets and missing extensions. Nothing changes.

        A plain dump has no manifest, so a few of its tables are loaded and rolled back.
        """
        transaction = connection.transaction()
        await transaction.start()
        try:
            if manifest := self.backup.manifest:
                await create_extensions(connection, manifest.extensions)
                return manifest.origin
            for schema, tables in contents.IDENTIFYING_TABLES.items():
                await connection.execute(f"create schema if not exists {schema}")
                await self.dump.load_tables(connection, schema, tables)
            await self._check_secrets(connection)
            return await contents.read_origin(connection)
        finally:
            await transaction.rollback()

    async def load(self, connection: asyncpg.Connection, roles: Mapping[str, str]) -> bool:
        """Load and check the data, in the caller's transaction. Returns whether the secrets decrypt it."""
        manifest = self.backup.manifest
        if manifest:
            await create_extensions(connection, manifest.extensions, roles.values())
        try:
            await self.dump.load(connection, {schema: roles.get(schema) for schema in self.schemas})
        except _MISSING_OBJECT as error:
            reason = str(error).partition("\n")[0]
            raise CannotContinue(
                f"{self.backup.path} needs something that is outside Tidings' schemas: {reason}. No data was "
                "restored. Create it in an empty database, for example with CREATE EXTENSION, and restore "
                "into that database without --test. Do not start the services before that."
            ) from error
        if manifest and manifest.counts != await contents.count_contents(connection):
            raise CannotContinue(
                f"The data in {self.backup.path} does not match its manifest. Use another backup."
            )
        return await self._check_secrets(connection)

    async def _check_secrets(self, connection: asyncpg.Connection) -> bool:
        manifest = self.backup.manifest
        if not self.service_secrets or await contents.can_decrypt(connection, self.service_secrets):
            return True
        if not (manifest and manifest.secret):
            raise CannotContinue(f"The service secret does not decrypt {self.backup.path}. {_WRONG_SECRETS}")
        # The installation had this problem before the backup, so it must not prevent a restore.
        warn("The service secret does not decrypt the data. Add the earlier one to old_service_secrets.")
        return False

    async def find_time(self, connection: asyncpg.Connection) -> datetime:
        """The time of the backup, once its data is loaded."""
        manifest = self.backup.manifest
        return manifest.taken_at if manifest else await contents.find_newest_change(connection)

    async def migrate(self, urls: Mapping[str, str]) -> None:
        """Update the restored schemas to this release, each through its URL."""
        for schema in self.schemas:
            if large := await migrate(urls[schema], schema, f"tidings.{schema}"):
                await build_indexes_concurrently(urls[schema], schema=schema, indexes=large)


async def check_backup(backup: Backup, folder: Path) -> CheckedBackup:
    """Reject a backup that cannot be restored here. If it has no secrets, those in `folder` have to fit."""
    dump = await Dump.open(backup)
    migrations = backup.manifest.migrations if backup.manifest else await _inspect_plain_dump(dump)
    if _is_from_newer_release(backup, migrations):
        release = f" ({backup.manifest.release})" if backup.manifest else ""
        raise CannotContinue(
            f"{backup.path} is from a newer release{release} than this one ({version('tidings')}). "
            "Nothing was changed. Restore it with that release."
        )
    schemas = [schema for schema in STORING if schema in migrations]
    return CheckedBackup(
        backup=backup, dump=dump, schemas=schemas, service_secrets=_find_secrets(backup, folder)
    )


async def _inspect_plain_dump(dump: Dump) -> Mapping[str, str]:
    path = dump.backup.path
    try:
        migrations = await dump.find_newest_migrations()
    except ProgramFailed as error:
        raise CannotContinue(f"{path} is damaged or incomplete. Nothing was changed. {error}") from error
    if lacking := [schema for schema in contents.REQUIRED_SCHEMAS if schema not in migrations]:
        raise CannotContinue(f"{path} is not a complete backup of Tidings: it lacks {', '.join(lacking)}.")
    return migrations


def _is_from_newer_release(backup: Backup, migrations: Mapping[str, str]) -> bool:
    if backup.manifest and _feature_release(backup.manifest.release) > _feature_release(version("tidings")):
        return True
    return any(
        schema not in STORING or number > newest_migration(f"tidings.{schema}")
        for schema, number in migrations.items()
    )


def _feature_release(release: str) -> list[int]:
    return [int(part) for part in release.split(".")[:2] if part.isdecimal()]


def _find_secrets(backup: Backup, folder: Path) -> list[str]:
    if not backup.checks_secrets:
        return []
    secrets = backup.files.service_secrets() or InstallationFiles.read(folder).service_secrets()
    expected = backup.manifest.secret if backup.manifest else None
    if not secrets or (expected and expected not in map(contents.fingerprint, secrets)):
        raise CannotContinue(
            f"The service secret of {backup.path} is missing. Nothing was changed. {_WRONG_SECRETS}"
        )
    return secrets
