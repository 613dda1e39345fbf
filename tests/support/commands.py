"""Runs `tidings …` like a user, and returns its output."""

import asyncio
import logging
import os
import sys
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

import structlog
from click.testing import CliRunner

from support.timeouts import TIMEOUT
from tidings.cli.app import app


@contextmanager
def folder_for_homes() -> Iterator[Path]:
    """A folder that is deleted after the block.

    It does not come from pytest: each pytest that starts closes the root of its folders to other users, but
    if the tests run as root, PostgreSQL runs as another user.
    """
    with tempfile.TemporaryDirectory(prefix="tidings-homes-", ignore_cleanup_errors=True) as name:
        Path(name).chmod(0o711)
        yield Path(name)


def up_arguments(home: Path, port_base: int, **options: str) -> list[str]:
    """The arguments that start a stack."""
    arguments = ["up", "--home", str(home), "--port-base", str(port_base)]
    arguments += ["--ready-file", str(home / "for-scripts.json")]
    return arguments + [word for name, value in options.items() for word in (f"--{name}", value)]


async def start_command(
    home: Path, *arguments: str, env: Mapping[str, str] | None = None
) -> asyncio.subprocess.Process:
    """Start `tidings …` and store its output for `output_of(home)`.

    TIDINGS_ variables only come from `env`.
    """
    home.mkdir(parents=True, exist_ok=True)  # noqa: ASYNC240 - a moment
    clean = {key: value for key, value in os.environ.items() if not key.startswith("TIDINGS_")}
    with (home / "shown.txt").open("wb") as shown:
        return await asyncio.create_subprocess_exec(
            sys.executable,
            "-m",
            "tidings.cli",
            *arguments,
            env={**clean, **(env or {})},
            stdin=asyncio.subprocess.DEVNULL,
            stdout=shown,
            stderr=shown,
        )


async def run_command(*arguments: str, env: Mapping[str, str] | None = None) -> tuple[int, str]:
    """Run `tidings …` in this process, which saves time. Returns the exit code and the output.

    TIDINGS_ variables only come from `env`.
    """
    unset = dict.fromkeys(name for name in os.environ if name.startswith("TIDINGS_"))
    runner = CliRunner(env={**unset, **(env or {})}, catch_exceptions=False)
    with _logging_restored(), _added_variables_removed():
        done = await asyncio.to_thread(runner.invoke, app, arguments, prog_name="tidings")
    return done.exit_code, done.output


@contextmanager
def _logging_restored() -> Iterator[None]:
    """Commands turn off the log of their process, but later tests read it."""
    root = logging.getLogger()
    configuration, level, handlers = structlog.get_config(), root.level, list(root.handlers)
    try:
        yield
    finally:
        structlog.configure(**configuration)
        root.setLevel(level)
        root.handlers = handlers


@contextmanager
def _added_variables_removed() -> Iterator[None]:
    """`run` and `serve` add addresses to the environment, and the services of later tests would call them."""
    before = set(os.environ)
    try:
        yield
    finally:
        for name in os.environ.keys() - before:
            del os.environ[name]


async def run_process(home: Path, *arguments: str, env: Mapping[str, str] | None = None) -> tuple[int, str]:
    """Run `tidings …` to its end as a separate process, for commands that handle signals.

    The rest is as above.
    """
    process = await start_command(home, *arguments, env=env)
    async with asyncio.timeout(TIMEOUT):
        code = await process.wait()
    return code, output_of(home)


def output_of(home: Path) -> str:
    """The output of the last command that was started with this folder."""
    return (home / "shown.txt").read_text()
