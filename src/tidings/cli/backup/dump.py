"""Loads the output of `pg_dump` into a database.

`pg_restore` only turns the dump into SQL, which runs on our own connection. So all schemas are restored in
one transaction, each as its own role, and a `pg_restore` that is newer than the server works too.
"""

import asyncio
import re
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Self

import asyncpg

from tidings.cli.backup.archive import CHUNK_BYTES, Backup
from tidings.cli.backup.programs import find_program, running
from tidings.cli.backup.progress import Advance, step
from tidings.cli.ports import STORING
from tidings.kit.postgres.ledger import LEDGER, LEDGER_OF_1_X, LEDGER_OF_FORMAT_1

_MIN_VERSIONS = {b"\x01\x0f": 16, b"\x01\x10": 17}
"""The first `pg_restore` that reads each version of the format (`pg_backup_archiver.h` in PostgreSQL)."""
_OLDEST_VERSION = 15
_FORMAT_VERSION = slice(5, 7)

_NAME = re.compile(rb'\w++|(?:"[^"]*+")++')
_COPY = re.compile(rb"COPY (\w+)\.(%s) (.*) FROM stdin;\n" % _NAME.pattern)
_LEDGERS = {LEDGER, LEDGER_OF_1_X, LEDGER_OF_FORMAT_1}
_END_OF_ROWS = b"\\.\n"
_EVENTS = re.compile(r"gateway\.events_(\d+|default)")
"""The partitions of the gateway's table of events."""
_LEFT_OUT = (b"\\restrict ", b"\\unrestrict ", b"SET transaction_timeout = ")
"""Commands for `psql`, and a setting that servers before version 17 reject."""
_ANALYZE = """
select string_agg(format('analyze %s;', oid::regclass), '') from pg_class
where relnamespace = to_regnamespace($1) and relkind in ('r', 'p') and not relispartition
"""
NO_TIME_LIMITS = """
select set_config(name, '0', false) from pg_settings
where name in ('statement_timeout', 'lock_timeout', 'idle_in_transaction_session_timeout',
    'transaction_timeout', 'idle_session_timeout')
"""


@dataclass(frozen=True)
class Dump:
    """The dump in a backup, with a `pg_restore` that can read it."""

    backup: Backup
    program: Path

    @classmethod
    async def open(cls, backup: Backup) -> Self:
        """Find the program for a backup."""
        with backup.open_dump() as file:
            version = file.read(_FORMAT_VERSION.stop)[_FORMAT_VERSION]
        needed = max(
            (one for first, one in _MIN_VERSIONS.items() if first <= version), default=_OLDEST_VERSION
        )
        return cls(backup, await find_program("pg_restore", needed, str(backup.path)))

    async def find_newest_migrations(self) -> dict[str, str]:
        """Read the whole dump, and return the number of the newest migration in each of our schemas."""
        newest = dict[str, str]()
        with step("Reading the dump", self.backup.dump_bytes) as advance:
            async with self._open_script("--data-only", advance=advance) as script:
                while line := await _read_line(script):
                    if not (copy := _COPY.fullmatch(line)):
                        continue
                    schema = copy[1].decode()
                    async for rows in _read_rows(script):
                        if copy[2].decode() in _LEDGERS and schema in STORING:
                            numbers = [row.partition("\t")[0] for row in rows.decode().splitlines()]
                            newest[schema] = max(newest.get(schema, ""), *numbers)
        return newest

    async def load(self, connection: asyncpg.Connection, roles: Mapping[str, str | None]) -> None:
        """Fill each schema of `roles` as its role, or as the connection's own. This needs a transaction."""
        for schema, role in roles.items():
            await connection.execute("select set_config('role', $1, true)", role or "none")
            with step(f"Restoring the schema {schema}", self.backup.dump_bytes) as advance:
                async with self._open_script(f"--schema={schema}", advance=advance) as script:
                    last_statements = await _run_up_to_last_rows(connection, script)
                # These build the indexes. Only now is it certain that the script is complete.
                await connection.execute(last_statements + await connection.fetchval(_ANALYZE, schema))
        await connection.execute("reset role")

    async def load_tables(self, connection: asyncpg.Connection, schema: str, tables: Sequence[str]) -> None:
        """Create and fill only some tables, without their indexes and constraints."""
        selection = [f"--schema={schema}", *(f"--table={table}" for table in tables)]
        with step(f"Checking the schema {schema}", self.backup.dump_bytes) as advance:
            async with self._open_script(*selection, advance=advance) as script:
                await _run_up_to_last_rows(connection, script)

    @asynccontextmanager
    async def _open_script(self, *selection: str, advance: Advance) -> AsyncIterator[asyncio.StreamReader]:
        arguments = [
            *selection,
            "--no-owner",
            "--no-privileges",
            "--no-tablespaces",
            "--no-publications",
            "--file=-",
        ]
        with self.backup.open_dump() as source:
            async with running(self.program, arguments, source=source, advance=advance) as script:
                yield script


async def _run_up_to_last_rows(connection: asyncpg.Connection, script: asyncio.StreamReader) -> str:
    """Run a script, and return the statements that follow the rows of its last table."""
    statements: list[bytes] = []
    while line := await _read_line(script):
        if copy := _COPY.fullmatch(line):
            # asyncpg fails on a text that has only comments.
            await connection.execute(b"".join(statements).decode() + "select")
            statements.clear()
            schema = copy[1].decode()
            table = _unquote_identifier(copy[2])
            columns = [_unquote_identifier(column) for column in _NAME.findall(copy[3])]
            rows = _read_rows(script)
            # Event streams must not see another server's transaction numbers. Clearing them after the load
            # would write each event twice.
            if _EVENTS.fullmatch(f"{schema}.{table}") and "transaction" in columns:
                rows = _clear_column(rows, columns.index("transaction"))
            await connection.copy_to_table(table, schema_name=schema, columns=columns, source=rows)
        elif not line.startswith(_LEFT_OUT):
            statements.append(line)
    return b"".join(statements).decode()


def _unquote_identifier(name: bytes) -> str:
    return name.decode().removeprefix('"').removesuffix('"').replace('""', '"')


async def _read_rows(script: asyncio.StreamReader) -> AsyncIterator[bytes]:
    """The rows of one table, in pieces. No row looks like the end mark, because backslashes are doubled."""
    rows = bytearray()
    while (line := await _read_line(script)) != _END_OF_ROWS:
        if not line:
            raise asyncio.IncompleteReadError(b"", None)
        rows += line
        if len(rows) >= CHUNK_BYTES:
            yield bytes(rows)
            rows.clear()
    if rows:
        yield bytes(rows)


async def _clear_column(pieces: AsyncIterator[bytes], position: int) -> AsyncIterator[bytes]:
    """The same rows, with null in one column. Tabs and line breaks within values are escaped."""
    async for piece in pieces:
        rows = bytearray()
        for row in piece.splitlines():
            values = row.split(b"\t")
            values[position] = rb"\N"
            rows += b"\t".join(values) + b"\n"
        yield bytes(rows)


async def _read_line(script: asyncio.StreamReader) -> bytes:
    """A line of any length, such as the row of an attachment. It is empty at the end of the script."""
    start = bytearray()
    while True:
        try:
            line = await script.readuntil()
        except asyncio.LimitOverrunError as error:
            start += await script.readexactly(error.consumed)
        except asyncio.IncompleteReadError as error:
            return bytes(start) + error.partial
        else:
            return bytes(start) + line if start else line
