"""Calls in separate processes, which are killed if they exceed a limit."""

import asyncio
import ctypes
import json
import operator
import os
import re
import signal
import subprocess
import sys
from collections.abc import AsyncIterator
from importlib import import_module
from pathlib import Path

import psutil
import pytest
from msgspec.structs import replace

from tidings.kit.subprocesses.errors import CallFailed
from tidings.kit.subprocesses.limits import Cause, LimitExceeded, ProcessLimits
from tidings.kit.subprocesses.pool import ProcessPool, open_pool

LIMITS = ProcessLimits(seconds=0.3, memory=64 * 1024 * 1024)


@pytest.fixture(scope="module")
async def pool() -> AsyncIterator[ProcessPool]:
    """A pool with the usual two processes."""
    async with open_pool(LIMITS, preload=[]) as opened:
        yield opened


async def test_results_and_errors_are_returned(pool: ProcessPool):
    """A call returns or raises the same as the function."""
    assert await pool.run(operator.add, 1, 2) == 3
    with pytest.raises(ValueError, match="invalid literal"):
        await pool.run(int, "x")


RAISE = """
from importlib import import_module
from operator import attrgetter
kind = attrgetter({name!r})(import_module({module!r}))
error = kind.__new__(kind, "words", 2)
error.__dict__["owner"] = [1]
raise error
"""


def _errors_of_tidings() -> list[type[Exception]]:
    """All errors that the processes for templates can raise, and all others that are loaded here."""
    for module in ("tidings.rendering", "tidings.templates.previews.rendered"):
        import_module(module)
    found, left = list[type[Exception]](), [Exception]
    while left:
        left += (kinds := left.pop().__subclasses__())
        found += kinds
    return [kind for kind in found if kind.__module__.startswith("tidings.") and "<" not in kind.__qualname__]


@pytest.mark.expensive
async def test_every_error_type_is_transferred():
    """Every type of error arrives with all its data, whatever arguments its `__init__` needs."""
    kinds = _errors_of_tidings()
    assert len(kinds) > 20
    async with open_pool(LIMITS, preload=list({kind.__module__ for kind in kinds}), size=1) as pool:
        for kind in kinds:
            with pytest.raises(kind) as raised:
                await pool.run(exec, RAISE.format(module=kind.__module__, name=kind.__qualname__))
            assert type(raised.value) is kind
            # Subclasses of OSError read their arguments in `__init__`, which is not called here.
            assert raised.value.args == kind.__new__(kind, "words", 2).args
            assert vars(raised.value)["owner"] == [1]


@pytest.mark.parametrize(
    ("source", "kind", "words"),
    [
        ("open('/nowhere/x')", FileNotFoundError, r"\[Errno 2\].*'/nowhere/x'"),
        ("b'\\xff'.decode()", UnicodeDecodeError, "can't decode byte 0xff"),
        ("class Own(Exception): pass\nraise Own('words')", CallFailed, "Own: words"),
        (
            "import sys\nerror = ValueError('words')\nerror.held = sys\nraise error",
            CallFailed,
            "ValueError: words",
        ),
        ("raise SystemExit('words')", CallFailed, "SystemExit: words"),
    ],
)
async def test_error_that_cannot_be_transferred(pool: ProcessPool, source, kind, words):
    """It arrives as `CallFailed` with its message, and never ends the caller."""
    with pytest.raises(kind, match=words):
        await pool.run(exec, source)


@pytest.mark.parametrize(
    ("work", "cause"),
    [
        ((re.fullmatch, "(a+)+", "a" * 64 + "b"), Cause.TIME),
        ((operator.mul, b"x", 10**9), Cause.MEMORY),
        ((ctypes.string_at, 0), Cause.DEPTH),  # as in native code whose stack overflows
    ],
)
async def test_call_beyond_limits_is_stopped(pool: ProcessPool, work, cause):
    """The error contains the cause, and the next calls succeed."""
    with pytest.raises(LimitExceeded) as ended:
        await pool.run(*work)
    assert ended.value.cause is cause
    assert await asyncio.gather(*(pool.run(operator.add, n, n) for n in range(5))) == [0, 2, 4, 6, 8]


async def test_response_for_cancelled_caller_is_discarded(pool: ProcessPool):
    """No other caller gets the response for a cancelled one."""
    left = [asyncio.create_task(pool.run(operator.add, 40, 2)) for _ in range(4)]
    await asyncio.sleep(0)
    for call in left:
        call.cancel()
    assert await asyncio.gather(*(pool.run(operator.add, n, 0) for n in range(4))) == [0, 1, 2, 3]


async def test_killed_idle_process_is_replaced(pool: ProcessPool):
    """If an idle process was killed, the next call gets another one."""
    pids = {await pool.run(os.getpid) for _ in range(4)}
    for pid in pids:
        os.killpg(os.getpgid(pid), signal.SIGKILL)
    assert await pool.run(os.getpid) not in pids


async def test_killed_idle_fork_shifts_no_response(pool: ProcessPool):
    """A kernel without memory kills only the largest process. Each later call still gets its own result."""
    fork = psutil.Process(await pool.run(os.getpid))
    fork.kill()
    await asyncio.to_thread(fork.wait)
    assert [await pool.run(str, number) for number in range(3)] == ["0", "1", "2"]


async def test_only_expendable_calls_are_killed_first(pool: ProcessPool):
    """A killed call counts as too large. For a template, that would fail an innocent notification."""
    score = Path("/proc/self/oom_score_adj")
    assert await pool.run(Path.read_text, score) == await asyncio.to_thread(score.read_text)
    async with open_pool(replace(LIMITS, expendable=True), preload=[]) as expendable:
        assert int(await expendable.run(Path.read_text, score)) == 1000


SERVICE = """
import json, os, pathlib, psutil
from tidings.kit.concurrency.event_loop import run_in_loop
from tidings.kit.memory_files import create_memory_file
from tidings.kit.subprocesses.limits import ProcessLimits
from tidings.kit.subprocesses.pool import open_pool

async def show_child():
    async with open_pool(ProcessLimits(seconds=5, memory=2**26), preload=[]) as pool:
        child = psutil.Process(await pool.run(os.getppid))
        files = [str(link.readlink()) for link in pathlib.Path(f"/proc/{child.pid}/fd").iterdir()]
        print(json.dumps([child.environ(), files, os.readlink(key_file)]))

key_file = create_memory_file("TIDINGS_EMAIL_DKIM_KEY", "hunter2")
run_in_loop(show_child())
"""
"""Starts a process in the event loop of the services, which passes on more files than that of the tests."""


def test_process_inherits_no_secret(tmp_path):
    """It only gets the variables for Python, locales and time zones, and none of the service's open files."""
    needed = dict.fromkeys(["LANG", "LANGUAGE", "LC_TIME"], "C.UTF-8") | {"TZ": "Asia/Tokyo"}
    for name in ("HOME", "PATH", "PYTHONPATH", "PYTHONTZPATH", "LD_LIBRARY_PATH", "TZDIR"):
        needed[name] = os.environ.get(name, str(tmp_path))
    hidden = ["TIDINGS_SERVICE_SECRET", "DATABASE_URL", "RESEND_KEY", "LD_SDK_KEY", "PYTHON_INDEX_TOKEN"]
    with (tmp_path / "secret").open("w") as passed:  # as with TIDINGS_SERVICE_SECRET_FILE=/dev/fd/3
        shown = subprocess.check_output(
            [sys.executable, "-c", SERVICE],
            env=needed | dict.fromkeys(hidden, "hunter2"),
            pass_fds=[passed.fileno()],
        )
    variables, files, key_file = json.loads(shown)
    assert variables.items() >= needed.items()
    assert "hunter2" not in variables.values()
    assert not {key_file, passed.name} & set(files)
