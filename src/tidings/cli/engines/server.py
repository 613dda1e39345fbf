"""A server: finds its program, starts it, checks whether it responds, and ends one that was left running."""

import asyncio
import signal
from collections.abc import Sequence
from contextlib import closing, suppress
from importlib.util import find_spec
from pathlib import Path
from typing import Any

import psutil

from tidings.cli.errors import CannotContinue
from tidings.cli.ports import LOOPBACK
from tidings.cli.processes.prctl import dies_with_parent


async def spawn(
    *command: str | Path,
    log: Path,
    tie: signal.Signals,
    **options: Any,  # noqa: ANN401 - those of `Popen`
) -> asyncio.subprocess.Process:
    """Start a program that appends its output to `log`, and gets the signal `tie` when this process ends.

    Its files are private, because their folder may have existed before, and be open to others.
    """
    log.touch(mode=0o600)  # noqa: ASYNC240 - a moment
    with log.open("ab") as output:
        return await asyncio.create_subprocess_exec(
            *command,
            stdin=asyncio.subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            start_new_session=True,
            umask=0o077,
            preexec_fn=dies_with_parent(tie),
            **options,
        )


async def reply_to(request: bytes, port: int, *, size: int = -1) -> bytes:
    """The reply of a server on loopback, by default until it closes the connection. Empty after an error."""
    try:
        reader, writer = await asyncio.open_connection(LOOPBACK, port)
        with closing(writer):
            writer.write(request)
            return await reader.read(size)
    except OSError:
        return b""


async def stop_leftover(pid_file: Path, data: Path, signals: Sequence[tuple[signal.Signals, float]]) -> None:
    """End the server that still uses `data`, if a killed `tidings up` has left one running.

    Its pid is in the pid file. Because pids are reused, only a process with `data` as its working directory
    is ended, which both PostgreSQL and Valkey have. `signals` are tried in turn, each with its time limit in
    seconds.

    Raises:
        CannotContinue: the server does not end.
    """
    process = _find_server_process(pid_file, data)
    if process is None:
        return
    for number, seconds in signals:
        with suppress(psutil.TimeoutExpired):
            with suppress(psutil.NoSuchProcess):
                process.send_signal(number)
                await asyncio.to_thread(process.wait, seconds)
            return
    raise CannotContinue(
        f"Another server (pid {process.pid}) uses {data} and does not stop. End that process."
    )


def _find_server_process(pid_file: Path, data: Path) -> psutil.Process | None:
    try:
        process = psutil.Process(int(pid_file.read_text().split()[0]))
        return process if Path(process.cwd()) == data else None
    except psutil.Error, OSError, ValueError, IndexError:
        return None


def find_in_wheel(package: str, pattern: str) -> Path:
    """The newest path in an installed package that matches the glob `pattern`.

    It does not import the package, which also contains a Python client.

    Raises:
        CannotContinue: the package is not installed, for example because there is no wheel for this platform.
    """
    spec = find_spec(package)
    roots = spec.submodule_search_locations if spec else None
    found = sorted(path for root in roots or () for path in Path(root).glob(pattern))
    if not found:
        raise CannotContinue(
            f"The package {package} is not installed, or has no {pattern} for this platform. Use running "
            "servers instead: --database postgresql://… --cache redis://…"
        )
    return found[-1]
