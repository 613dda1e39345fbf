"""Makes a backup."""

import os
from collections.abc import Sequence
from contextlib import ExitStack, suppress
from pathlib import Path
from zipfile import ZipFile

import asyncpg
from rich.filesize import decimal

from tidings.cli.backup import archive, contents
from tidings.cli.backup.dump import NO_TIME_LIMITS
from tidings.cli.backup.extensions import find_extensions
from tidings.cli.backup.files import InstallationFiles, check_writable, private_file
from tidings.cli.backup.programs import ProgramFailed, find_program, libpq_login, running
from tidings.cli.backup.progress import step
from tidings.cli.backup.servers import check_own_session
from tidings.cli.backup.source import check_secrets_are_included, check_source, warn_about_files_elsewhere
from tidings.cli.errors import CannotContinue
from tidings.cli.output import moment, out, table
from tidings.cli.setup.database import connected

MAX_ATTEMPTS = 3
_COLLISIONS = ("does not exist", "could not open relation", "cache lookup failed", "deadlock detected")
"""The errors of `pg_dump` if retention drops a week while it starts."""
_TIME = "select coalesce(case when pg_is_in_recovery() then pg_last_xact_replay_timestamp() end, now())"
"""The time of the data. A standby may lag behind."""


async def save_backup(
    path: Path, admin_url: str, folder: Path, *, secrets_file: Path | None, without_secrets: bool
) -> None:
    """Check the installation, and write its backup to `path`."""
    files = InstallationFiles.read(folder)
    if not without_secrets:
        check_secrets_are_included(files, folder)
    for one in filter(None, (path, secrets_file)):
        _check_place(one, folder)
    if secrets_file:
        _check_secrets_file(secrets_file, path)
    async with connected(admin_url) as connection:
        if await contents.has_one_role(connection):
            await check_own_session(connection, admin_url)
        await connection.execute(NO_TIME_LIMITS)
        schemas = await check_source(connection, admin_url, files)
        _check_replaceable(path, await contents.read_origin(connection))
        server = connection.get_server_version().major
        program = await find_program("pg_dump", server, f"PostgreSQL {server}")
        included = InstallationFiles() if secrets_file or without_secrets else files
        saver = _Saver(connection, admin_url, program, schemas, next(iter(files.service_secrets()), None))
        with ExitStack() as stack:
            if secrets_file:
                archive.write_secrets(stack.enter_context(private_file(secrets_file)), files)
            manifest = await saver.save(path, included)
    saved = "not saved" if without_secrets else f"{len(files.contents)} files, in {secrets_file or path}"
    _show_saved_backup(path, manifest, saved)
    out("\nThe backup is not encrypted. Copy it to a safe place on another machine.")
    if not without_secrets:
        out("Back up again after you change a secret.")
        warn_about_files_elsewhere(files)


class _Saver:
    """Dumps a database, and describes it as of the same moment."""

    def __init__(
        self,
        connection: asyncpg.Connection,
        url: str,
        program: Path,
        schemas: Sequence[str],
        secret: str | None,
    ) -> None:
        self._connection = connection
        self._url = url
        self._program = program
        self._schemas = schemas
        self._secret = secret

    async def save(self, path: Path, files: InstallationFiles) -> archive.Manifest:
        for _ in range(MAX_ATTEMPTS - 1):
            try:
                with suppress(asyncpg.DeadlockDetectedError):
                    return await self._save_once(path, files)
            except ProgramFailed as error:
                if not any(words in str(error) for words in _COLLISIONS):
                    raise
            out("A table was dropped meanwhile, probably by retention. Starting again.")
        return await self._save_once(path, files)

    async def _save_once(self, path: Path, files: InstallationFiles) -> archive.Manifest:
        with (
            private_file(path) as file,
            ZipFile(file, "w") as members,
            step("Saving the database") as advance,
        ):
            writer = archive.BackupWriter(members)
            async with self._connection.transaction(isolation="repeatable_read", readonly=True):
                snapshot = await self._connection.fetchval("select pg_export_snapshot()")
                manifest = await self._build_manifest()
                arguments = ["--format=custom", "--encoding=UTF8", "--no-password", f"--snapshot={snapshot}"]
                arguments += [f"--schema={schema}" for schema in self._schemas]
                with libpq_login(self._url) as (url, variables), writer.member(archive.DUMP) as write:
                    async with running(
                        self._program, [*arguments, f"--dbname={url}"], variables=variables
                    ) as dump:
                        while chunk := await dump.read(archive.CHUNK_BYTES):
                            write(chunk)
                            advance(len(chunk))
            writer.finish(files, manifest)
        return manifest

    async def _build_manifest(self) -> archive.Manifest:
        connection = self._connection
        return archive.Manifest(
            format=archive.FORMAT,
            release=await contents.read_release(connection, self._schemas),
            taken_at=await connection.fetchval(_TIME),
            postgresql=await connection.fetchval("show server_version"),
            origin=await contents.read_origin(connection),
            secret=contents.fingerprint(self._secret) if self._secret else None,
            migrations=await contents.read_newest_migrations(connection, self._schemas),
            counts=await contents.count_contents(connection),
            extensions=await find_extensions(connection, self._schemas),
            has_one_role=await contents.has_one_role(connection),
        )


def _show_saved_backup(path: Path, manifest: archive.Manifest, secrets: str) -> None:
    out(f"Saved {path} ({decimal(path.stat().st_size)}).")
    table([("time", moment(manifest.taken_at)), *manifest.counts.rows(), ("secrets and settings", secrets)])


def _check_place(path: Path, folder: Path) -> None:
    if path.resolve().is_relative_to(folder.resolve()):
        raise CannotContinue(
            f"{path} is in the secrets folder, which the services read. Choose another place."
        )
    if not path.parent.is_dir():
        raise CannotContinue(f"The folder {path.parent} does not exist. Create it, or choose another.")
    if str(path) == "-" or (os.path.lexists(path) and (path.is_symlink() or not path.is_file())):
        raise CannotContinue(f"{path} is not a regular file. Name the file itself.")
    check_writable(path.parent)


def _has_content(path: Path) -> bool:
    return path.exists() and path.stat().st_size > 0


def _check_secrets_file(secrets_file: Path, path: Path) -> None:
    if secrets_file.resolve() == path.resolve():
        raise CannotContinue("--secrets names the backup itself. Name a second file.")
    if _has_content(secrets_file):
        try:
            archive.read_secrets(secrets_file)
        except CannotContinue as error:
            raise CannotContinue(
                f"{secrets_file} exists, and is not an archive with secrets. Choose another name."
            ) from error


def _check_replaceable(path: Path, origin: str) -> None:
    """Keep other files, and backups of other data: a lost database starts empty, and cron goes on."""
    if not _has_content(path):
        return
    if not archive.is_backup(path):
        raise CannotContinue(f"{path} exists, and is not a file of `tidings backup`. Choose another name.")
    if archive.find_origin(path) not in {origin, None}:
        raise CannotContinue(
            f"{path} is a backup of other data, and is kept. If your database was lost and is new, restore "
            "this file. Otherwise choose another name."
        )
