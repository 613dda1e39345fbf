"""Servers that a killed `tidings up` may have left running."""

import asyncio
import signal
from collections.abc import Sequence
from pathlib import Path

import psutil

from tidings.cli.errors import CannotContinue


async def stop_leftover(pid_file: Path, data: Path, signals: Sequence[tuple[signal.Signals, float]]) -> None:
    """End the server that still uses `data`, if there is one.

    Its pid is in the pid file. Because pids are reused, only a process with `data` as its working directory
    is ended, which both PostgreSQL and Valkey have. `signals` are tried in turn, each with its time limit in
    seconds.

    Raises:
        CannotContinue: the server does not end.
    """
    process = _server(pid_file, data)
    if process is None:
        return
    for number, seconds in signals:
        if await asyncio.to_thread(_end, process, number, seconds):
            return
    raise CannotContinue(
        f"Another server (pid {process.pid}) uses {data} and does not stop. End that process."
    )


def _server(pid_file: Path, data: Path) -> psutil.Process | None:
    try:
        process = psutil.Process(int(pid_file.read_text().split()[0]))
        return process if Path(process.cwd()) == data else None
    except (psutil.Error, OSError, ValueError, IndexError):
        return None


def _end(process: psutil.Process, number: signal.Signals, seconds: float) -> bool:
    try:
        process.send_signal(number)
        process.wait(seconds)
    except psutil.TimeoutExpired:
        return False
    except psutil.NoSuchProcess:
        return True
    return True
