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
from contextlib import asynccontextmanager
from importlib import import_module
from pathlib import Path

import psutil
import pytest

from support.polling import eventually
from tidings.kit.concurrency.event_loop import run_in_loop
from tidings.kit.concurrency.fair_queuing import URGENT, TrafficClass, current_traffic_class
from tidings.kit.concurrency.sharing import sharing
from tidings.kit.subprocesses.errors import CallFailed
from tidings.kit.subprocesses.fork_server import open_fork_server
from tidings.kit.subprocesses.limits import Cause, ForkRequest, LimitExceeded, ProcessLimits
from tidings.kit.subprocesses.pool import ProcessLost, ProcessPool, open_pool

LIMITS = ProcessLimits(seconds=0.3, memory=64 * 1024 * 1024)
PATIENT = ProcessLimits(seconds=30, memory=64 * 1024 * 1024)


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


def has_ended(process: psutil.Process) -> bool:
    try:
        return process.status() == psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return True


async def find_family(pool: ProcessPool) -> dict[str, psutil.Process]:
    """The processes that the next call uses."""
    fork = psutil.Process(await pool.run(os.getpid))
    return {"fork": fork, "supervisor": fork.parent(), "server": fork.parent().parent()}


@pytest.mark.parametrize("killed", ["fork", "supervisor", "server", "fork server", "fork supervisor server"])
@pytest.mark.parametrize("is_noticed", [True, False], ids=["earlier", "just now"])
async def test_killed_idle_process_is_replaced(killed: str, *, is_noticed: bool):
    """Each later call gets its own result. This runs on uvloop, whose errors differ from asyncio's."""

    async def kill_and_call() -> None:
        async with open_pool(LIMITS, preload=[]) as pool:
            family = await find_family(pool)
            for name in killed.split():
                family[name].kill()
            if is_noticed:
                ending = [*killed.split(), *(["supervisor"] if "fork" in killed else [])]
                await eventually(lambda: all(has_ended(family[name]) for name in ending))
                await asyncio.sleep(0.01)  # the event loop reads the end of the connection
            assert await asyncio.gather(*(pool.run(str, number) for number in range(4))) == list("0123")

    await asyncio.to_thread(run_in_loop, kill_and_call())


KILLED_ONCE = """
import os, pathlib
if not pathlib.Path({mark!r}).exists():
    pathlib.Path({mark!r}).touch()
    os.kill(os.getpid(), 9)
"""


async def test_killed_call_is_repeated(pool: ProcessPool, tmp_path: Path):
    """The kernel may kill an innocent call if memory is short, so that does not count as a limit."""
    await pool.run(exec, KILLED_ONCE.format(mark=str(tmp_path / "killed")))
    with pytest.raises(ProcessLost):
        await pool.run(signal.raise_signal, signal.SIGKILL)
    assert await pool.run(str, 1) == "1"


async def test_calls_are_killed_before_their_service(pool: ProcessPool):
    """If the container's memory is full, the kernel ends a call, however large the service is."""
    assert int(await pool.run(Path.read_text, Path("/proc/self/oom_score_adj"))) == 1000


async def test_idle_processes_end():
    """They give all their memory back, and the next call starts new ones."""
    async with open_fork_server(idle_seconds=0.1) as server:
        pool = ProcessPool(server, ForkRequest(LIMITS, []), size=2, idle_seconds=0.1)
        for _ in range(2):
            pids = await pool.run(eval, "[(os := __import__('os')).getpid(), os.getppid(), os.getpgrp()]")
            await eventually(lambda: not any(map(psutil.pid_exists, pids)))  # noqa: B023 - it is awaited here


async def test_process_that_has_grown_is_replaced(pool: ProcessPool):
    """Memory that a call leaves behind comes back even if the pool is never idle."""
    grown = await pool.run(eval, "setattr(os := __import__('os'), 'kept', b'x' * 2**25) or os.getpid()")
    assert await pool.run(os.getpid) != grown


async def test_pools_share_their_fork_server():
    """The pools of one process load Python once, and each keeps its own limits."""
    with sharing():
        async with open_pool(LIMITS, preload=[]) as small:
            async with open_pool(ProcessLimits(seconds=30, memory=2**28), preload=[]) as large:
                assert await small.run(os.getpgrp) == await large.run(os.getpgrp)
                assert await large.run(eval, "len(bytes(10**8))") == 10**8
            with pytest.raises(LimitExceeded):
                await small.run(eval, "len(bytes(10**8))")


@asynccontextmanager
async def occupied_pool(folder: Path) -> AsyncIterator[ProcessPool]:
    """A pool whose only slot is taken until something is written to the pipe `folder / "gate"`."""
    os.mkfifo(folder / "gate")
    async with open_pool(PATIENT, preload=[], size=1) as pool:
        running = asyncio.create_task(pool.run(Path.read_text, folder / "gate"))
        await asyncio.sleep(0)
        yield pool
        running.cancel()


def start_call(pool: ProcessPool, traffic_class: TrafficClass) -> asyncio.Task[str]:
    with current_traffic_class.set(traffic_class):
        return asyncio.create_task(pool.run(str, traffic_class.source))


async def test_urgent_call_waits_for_no_other(tmp_path: Path):
    """It neither waits for the calls in the queue, nor for those that are running."""
    async with occupied_pool(tmp_path) as pool:
        assert await start_call(pool, TrafficClass(URGENT, "code")) == "code"
        with pytest.raises(TimeoutError):
            await pool.run_unless_busy(0.01, str)


async def test_waiting_calls_take_turns(tmp_path: Path):
    """A call does not wait for the whole backlog of another source."""
    async with occupied_pool(tmp_path) as pool:
        calls = [start_call(pool, TrafficClass(source=name)) for name in ["email"] * 3 + ["sms"]]
        await asyncio.to_thread(Path.write_text, tmp_path / "gate", "open")
        assert [await call for call in asyncio.as_completed(calls)] == ["email", "sms", "email", "email"]


SERVICE = """
import json, os, pathlib, psutil
from tidings.kit.concurrency.event_loop import run_in_loop
from tidings.kit.memory_files import create_memory_file
from tidings.kit.subprocesses.limits import ProcessLimits
from tidings.kit.subprocesses.pool import open_pool

async def show_child():
    async with open_pool(ProcessLimits(seconds=5, memory=2**26), preload=[]) as pool:
        child = psutil.Process(await pool.run(os.getpgrp))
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
