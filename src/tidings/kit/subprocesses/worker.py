"""The program of a process in the pool.

It forks a process for the calls, and a new one if a call kills it.
"""

import mmap
import os
import pickle
import resource
import signal
import sys
import traceback
from contextlib import suppress
from importlib import import_module
from pathlib import Path
from typing import BinaryIO, NoReturn

import msgspec

from tidings.kit.heap import keep_large_blocks_apart
from tidings.kit.imports import importing_at_start
from tidings.kit.subprocesses.errors import pickled_failure
from tidings.kit.subprocesses.limits import HEAD, Cause, LimitExceeded, ProcessLimits, cause_of

RECYCLE_EXIT_CODE = 3
"""The exit code of a process that uses too much memory. A new one replaces it."""

STACK = 4 * 1024 * 1024
"""Half the usual size of a stack. So a call that succeeds here also succeeds in a normal process."""

STDERR = 2
GROWTH_KIB = 64 * 1024
IDLE_FACTOR = 20
"""A call may take this many times its CPU time, because others also use the processors."""


def main() -> None:
    """Process calls from standard input until it ends."""
    encoded_limits, *modules = sys.argv[1:]
    limits = msgspec.json.decode(encoded_limits, type=ProcessLimits)
    _close_inherited_files()
    responses = os.fdopen(os.dup(1), "wb")
    os.dup2(STDERR, 1)  # for the output of libraries
    os.nice(5)  # delivering messages has priority
    keep_large_blocks_apart()
    with importing_at_start():
        for name in modules:
            import_module(name)
    is_in_call = mmap.mmap(-1, 1)  # one byte that the forks share with this process
    while True:
        is_in_call[0] = False
        forked = os.fork()
        if forked == 0:
            _serve_calls(limits, responses, is_in_call)
        _, status = os.waitpid(forked, 0)
        # Outside a call, a response would go to the next caller, and each later one to the wrong caller too.
        if os.WIFSIGNALED(status) and is_in_call[0]:
            _write_response(responses, pickled_failure(LimitExceeded(cause_of(os.WTERMSIG(status)))))
        elif os.waitstatus_to_exitcode(status) != RECYCLE_EXIT_CODE:
            return


def _close_inherited_files() -> None:
    """Unlike asyncio, uvloop passes on the files that a service was started with, which may be secret."""
    for number in map(int, os.listdir("/proc/self/fd")):  # noqa: PTH208 - these are numbers, not paths
        with suppress(OSError):  # the listing has closed its own
            if number > STDERR and os.get_inheritable(number):
                os.close(number)


def _serve_calls(limits: ProcessLimits, responses: BinaryIO, is_in_call: mmap.mmap) -> NoReturn:
    if limits.expendable:
        with suppress(OSError):
            Path("/proc/self/oom_score_adj").write_text("1000", encoding="ascii")
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    os.dup2(os.open(os.devnull, os.O_WRONLY), STDERR)  # the response already says how a call ended
    _, longest = resource.getrlimit(resource.RLIMIT_STACK)
    resource.setrlimit(resource.RLIMIT_STACK, (STACK, longest))
    max_bytes = _virtual_memory_bytes() + limits.memory
    resource.setrlimit(resource.RLIMIT_AS, (max_bytes, max_bytes))
    enough = _peak_memory_kib() + GROWTH_KIB
    while head := sys.stdin.buffer.read(HEAD.size):
        request = sys.stdin.buffer.read(*HEAD.unpack(head))
        is_in_call[0] = True
        signal.setitimer(signal.ITIMER_PROF, limits.seconds)
        signal.setitimer(signal.ITIMER_REAL, limits.seconds * IDLE_FACTOR)
        response = _run_pickled_call(request)
        signal.setitimer(signal.ITIMER_PROF, 0)
        signal.setitimer(signal.ITIMER_REAL, 0)
        is_in_call[0] = False
        _write_response(responses, response)
        if _peak_memory_kib() > enough:
            os._exit(RECYCLE_EXIT_CODE)
    os._exit(0)


def _run_pickled_call(request: bytes) -> bytes:
    try:
        function, args, kwargs = pickle.loads(request)  # noqa: S301 - from the process that started this one
        return pickle.dumps((True, function(*args, **kwargs)))
    except MemoryError:
        return pickled_failure(LimitExceeded(Cause.MEMORY))
    except RecursionError:
        return pickled_failure(LimitExceeded(Cause.DEPTH))
    except BaseException as error:  # noqa: BLE001 - the caller's to handle
        error.add_note(traceback.format_exc())
        return pickled_failure(error)


def _write_response(responses: BinaryIO, response: bytes) -> None:
    responses.write(HEAD.pack(len(response)))
    responses.write(response)
    responses.flush()


def _virtual_memory_bytes() -> int:
    with open("/proc/self/statm", encoding="ascii") as sizes:  # noqa: PTH123 - as fast as it gets
        return int(sizes.read().split()[0]) * resource.getpagesize()


def _peak_memory_kib() -> int:
    """The highest memory use so far, in KiB."""
    return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss


if __name__ == "__main__":
    main()
