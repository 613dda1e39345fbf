"""Finds and runs PostgreSQL's `pg_dump` and `pg_restore`."""

import asyncio
import os
import re
import ssl
import tempfile
from collections.abc import AsyncIterator, Iterator, Mapping, Sequence
from contextlib import asynccontextmanager, contextmanager, suppress
from pathlib import Path
from typing import IO
from urllib.parse import parse_qsl, quote, unquote, urlencode, urlsplit

from tidings.cli.backup.archive import CHUNK_BYTES
from tidings.cli.backup.progress import Advance
from tidings.cli.errors import CannotContinue
from tidings.kit.postgres.urls import default_ca_path

DEBIAN_PROGRAMS = Path("/usr/lib/postgresql")
_VERSION = re.compile(rb"\(PostgreSQL\) (\d+)")


class ProgramFailed(CannotContinue):
    """A program ended with an error. The text has the program's own words."""


async def find_program(name: str, min_version: int, needed_by: str) -> Path:
    """The oldest installed program that is new enough, because more versions can read its output."""
    versions = {path: version for path in _list_installed(name) if (version := await _read_version(path))}
    if fitting := [path for path, version in versions.items() if version >= min_version]:
        return min(fitting, key=versions.__getitem__)
    found = f"{name} {max(versions.values())} is too old" if versions else f"{name} is not installed"
    raise CannotContinue(
        f"{found}: {needed_by} needs version {min_version} or newer. Nothing was changed. Install it, "
        f"on Debian with `apt install postgresql-client-{min_version}`, or add its folder to PATH."
    )


def _list_installed(name: str) -> list[Path]:
    folders = dict.fromkeys([*map(Path, os.get_exec_path()), *sorted(DEBIAN_PROGRAMS.glob("*/bin"))])
    return [folder / name for folder in folders if os.access(folder / name, os.X_OK)]


async def _read_version(program: Path) -> int | None:
    with suppress(OSError, ProgramFailed):
        async with running(program, ["--version"]) as output:
            found = _VERSION.search(await output.read())
        return int(found[1]) if found else None
    return None


@asynccontextmanager
async def running(
    program: Path,
    arguments: Sequence[str],
    *,
    variables: Mapping[str, str] | None = None,
    source: IO[bytes] | None = None,
    advance: Advance = lambda _: None,
) -> AsyncIterator[asyncio.StreamReader]:
    """Run a program that reads `source`. The block has to read all of its output.

    Raises:
        ProgramFailed: it ended with an error, so its output may be incomplete.
    """
    process = await asyncio.create_subprocess_exec(
        program,
        *arguments,
        stdin=asyncio.subprocess.PIPE,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.PIPE,
        env={**os.environ, "LC_ALL": "C", **(variables or {})},
        limit=CHUNK_BYTES,
        process_group=0,  # Ctrl-C only reaches this command, which then ends the program
    )
    assert process.stdin and process.stdout and process.stderr  # noqa: S101, PT018 - for the type checker
    feeding = asyncio.create_task(_feed_stdin(process.stdin, source, advance))
    errors = asyncio.create_task(process.stderr.read())
    try:
        with suppress(asyncio.IncompleteReadError):  # the exit code tells why
            yield process.stdout
        await feeding
        if await process.wait():
            reason = " ".join((await errors).decode(errors="replace").split())
            raise ProgramFailed(f"{program.name} failed: {reason or f'exit code {process.returncode}'}")
    finally:
        feeding.cancel()
        if process.returncode is None:
            with suppress(ProcessLookupError):
                process.kill()
        await asyncio.gather(feeding, errors, process.stdout.read(), return_exceptions=True)
        await process.wait()


async def _feed_stdin(pipe: asyncio.StreamWriter, source: IO[bytes] | None, advance: Advance) -> None:
    try:
        with suppress(ConnectionError):  # the program needs no more
            while source and (chunk := source.read(CHUNK_BYTES)):
                pipe.write(chunk)
                await pipe.drain()
                advance(len(chunk))
    finally:
        pipe.close()


@contextmanager
def libpq_login(url: str) -> Iterator[tuple[str, dict[str, str]]]:
    """A URL without passwords for a command line, and the variables with which it works like `url` does."""
    parts = urlsplit(url)
    parameters = dict(parse_qsl(parts.query))
    variables = {"PGTARGETSESSIONATTRS": os.environ.get("PGTARGETSESSIONATTRS", "read-write")}
    in_parameters = parameters.pop("password", None)
    if password := unquote(parts.password or "") or in_parameters:
        variables["PGPASSWORD"] = password
    if authorities := _system_authorities(parameters):
        parameters["sslrootcert"] = authorities
    key_password = parameters.pop("sslpassword", None)
    user = f"{parts.username}@" if parts.username else ""
    query = f"?{urlencode(parameters, quote_via=quote)}" if parameters else ""
    public = f"postgresql://{user}{parts.netloc.rpartition('@')[2]}{parts.path}{query}"
    if key_password is None:
        yield public, variables
        return
    # libpq has no variable for this password.
    with tempfile.NamedTemporaryFile("w", encoding="utf-8") as service:
        service.write(f"[tidings]\nsslpassword={key_password}\n")
        service.flush()
        yield public, variables | {"PGSERVICEFILE": service.name, "PGSERVICE": "tidings"}


def _system_authorities(parameters: Mapping[str, str]) -> str | None:
    """The file with the system's CAs, if Tidings' own connections use these. libpq would find none."""
    mode = parameters.get("sslmode") or os.environ.get("PGSSLMODE", "")
    named = parameters.get("sslrootcert") or os.environ.get("PGSSLROOTCERT")
    if named or not mode.startswith("verify-") or os.access(default_ca_path(), os.R_OK):
        return None
    return ssl.get_default_verify_paths().cafile
