"""The program of the fork server.

For each connection, it forks a supervisor. That forks a process for the calls, and a new one if a call kills
it.
"""

import mmap
import os
import pickle
import resource
import signal
import socket
import sys
import traceback
from contextlib import suppress
from importlib import import_module
from pathlib import Path
from typing import NamedTuple, NoReturn

import msgspec

from tidings.kit.heap import keep_large_blocks_apart
from tidings.kit.imports import importing_at_start
from tidings.kit.subprocesses.errors import pickled_failure
from tidings.kit.subprocesses.limits import HEAD, Cause, ForkRequest, LimitExceeded, ProcessLimits, cause_of

RECYCLE_EXIT_CODE = 3
"""The exit code of a process that uses too much memory. A new one replaces it."""

STACK = 4 * 1024 * 1024
"""Half the usual size of a stack. So a call that succeeds here also succeeds in a normal process."""

STDIN = 0
STDERR = 2
MAX_FORK_REQUEST_BYTES = 64 * 1024
MAX_KEPT_BYTES = 16 * 1024 * 1024
"""A process that has grown by more after a call is replaced."""
IDLE_FACTOR = 20
"""A call may take this many times its CPU time, because others also use the processors."""


class _Memory(NamedTuple):
    """The bytes of a process. The kernel cannot reclaim the `anonymous` ones."""

    virtual: int
    anonymous: int


def main() -> None:
    """Fork for each request on standard input, until that ends or the server is idle."""
    _close_inherited_files()
    os.dup2(STDERR, 1)  # for the output of libraries
    with suppress(OSError):  # If the container's memory is full, the kernel ends these processes first.
        Path("/proc/self/oom_score_adj").write_text("1000", encoding="ascii")
    keep_large_blocks_apart()
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)  # the kernel then reaps the supervisors
    requests = socket.socket(fileno=STDIN)
    requests.settimeout(float(sys.argv[1]))
    while received := _receive_fork_request(requests):
        request, connection = received
        with importing_at_start():
            for name in request.preload:
                import_module(name)
        if os.fork() == 0:
            requests.close()
            _supervise_calls(request.limits, connection)
        connection.close()


def _receive_fork_request(requests: socket.socket) -> tuple[ForkRequest, socket.socket] | None:
    """The next request, with the connection for its process. None means that the server must end."""
    while True:
        try:
            encoded, files, _, _ = socket.recv_fds(requests, MAX_FORK_REQUEST_BYTES, maxfds=1)
        except TimeoutError:
            if _has_children():
                continue
            return None
        if not encoded:
            return None
        return msgspec.json.decode(encoded, type=ForkRequest), socket.socket(fileno=files[0])


def _has_children() -> bool:
    try:
        os.waitpid(-1, os.WNOHANG)
    except ChildProcessError:
        return False
    return True


def _supervise_calls(limits: ProcessLimits, connection: socket.socket) -> NoReturn:
    """Respond for calls that have killed their process. After any other end, the connection is closed."""
    os.nice(5)  # delivering messages has priority
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    is_in_call = mmap.mmap(-1, 1)  # one byte that the forks share with this process
    while True:
        is_in_call[0] = False
        forked = os.fork()
        if forked == 0:
            _serve_calls(limits, connection, is_in_call)
        _, status = os.waitpid(forked, 0)
        # No limit sends SIGKILL, so that call may be innocent. Outside a call, a response would go to the
        # next caller, and each later one to the wrong caller too.
        if os.WIFSIGNALED(status) and os.WTERMSIG(status) != signal.SIGKILL and is_in_call[0]:
            _write_response(connection, pickled_failure(LimitExceeded(cause_of(os.WTERMSIG(status)))))
        elif os.waitstatus_to_exitcode(status) != RECYCLE_EXIT_CODE:
            os._exit(0)


def _close_inherited_files() -> None:
    """Unlike asyncio, uvloop passes on the files that a service was started with, which may be secret."""
    for number in map(int, os.listdir("/proc/self/fd")):  # noqa: PTH208 - these are numbers, not paths
        with suppress(OSError):  # the listing has closed its own
            if number > STDERR and os.get_inheritable(number):
                os.close(number)


def _serve_calls(limits: ProcessLimits, connection: socket.socket, is_in_call: mmap.mmap) -> NoReturn:
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    os.dup2(os.open(os.devnull, os.O_WRONLY), STDERR)  # the response already says how a call ended
    _, longest = resource.getrlimit(resource.RLIMIT_STACK)
    resource.setrlimit(resource.RLIMIT_STACK, (STACK, longest))
    at_start = _read_memory()
    max_bytes = at_start.virtual + limits.memory
    resource.setrlimit(resource.RLIMIT_AS, (max_bytes, max_bytes))
    requests = connection.makefile("rb")
    while head := requests.read(HEAD.size):
        request = requests.read(*HEAD.unpack(head))
        is_in_call[0] = True
        signal.setitimer(signal.ITIMER_PROF, limits.seconds)
        signal.setitimer(signal.ITIMER_REAL, limits.seconds * IDLE_FACTOR)
        response = _run_pickled_call(request)
        signal.setitimer(signal.ITIMER_PROF, 0)
        signal.setitimer(signal.ITIMER_REAL, 0)
        is_in_call[0] = False
        _write_response(connection, response)
        del request, response
        if _read_memory().anonymous > at_start.anonymous + MAX_KEPT_BYTES:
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


def _write_response(connection: socket.socket, response: bytes) -> None:
    with suppress(ConnectionError):  # the pool was closed, which the next read shows
        connection.sendall(HEAD.pack(len(response)))
        connection.sendall(response)


def _read_memory() -> _Memory:
    with open("/proc/self/statm", encoding="ascii") as sizes:  # noqa: PTH123 - as fast as it gets
        virtual, resident, of_files, *_ = (int(pages) * mmap.PAGESIZE for pages in sizes.read().split())
    return _Memory(virtual, anonymous=resident - of_files)


if __name__ == "__main__":
    main()
