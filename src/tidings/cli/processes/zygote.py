"""The process from which services and jobs are forked.

It reads requests from stdin and responds on stdout.
"""

import asyncio
import gc
import os
import select
import signal
import sys
from contextlib import suppress
from importlib import import_module

import msgspec

from tidings.cli import COLLECT_AT_START_EVERY
from tidings.cli.errors import CannotContinue
from tidings.cli.processes.entry_point import run_service
from tidings.cli.processes.messages import Ended, Event, Forked, Request, Result, RunJob
from tidings.cli.processes.prctl import dies_with_parent, show_as
from tidings.kit.imports import importing_at_start
lazy from tidings.cli.setup.runner import run_job

_SHARED = (
    "aiohttp",
    "aiosmtpd.smtp",
    "asyncpg",
    "email_validator",
    "litestar._kwargs",
    "phonenumbers",
    "redis.asyncio",
    "regex",
    "tomllib",
    "uvicorn.lifespan.off",
    "uvicorn.protocols.http.httptools_impl",
    "uvloop",
    "tidings.client.internal.credentials",
    "tidings.client.internal.links",
    "tidings.client.internal.templates",
    "tidings.client.internal.users",
    "tidings.client.sdk",
    "tidings.contracts.callbacks",
    "tidings.contracts.dead_letters",
    "tidings.contracts.explaining",
    "tidings.contracts.keys",
    "tidings.contracts.messages",
    "tidings.contracts.providers",
    "tidings.contracts.queues",
    "tidings.cli.installation.start_log",
    "tidings.delivery.worker",
    "tidings.kit.audit.api",
    "tidings.kit.broker.port",
    "tidings.kit.redis.cache",
    "tidings.kit.postgres.database",
    "tidings.kit.diagnosis.api",
    "tidings.kit.http.process",
    "tidings.kit.http.resources",
    "tidings.kit.mail.addresses",
    "tidings.kit.mail.headers",
    "tidings.kit.security.outbound",
    "tidings.kit.subprocesses.pool",
    "tidings.providers",
    "tidings.rendering",
    "tidings.rendering.plaintext.list_marks",
    "tidings.rendering.syntax.markup",
)

STDIN, STDOUT, STDERR = 0, 1, 2
READ_BYTES = 64 * 1024

_encode = msgspec.json.Encoder().encode
_decode_request = msgspec.json.Decoder(Request).decode


def preload() -> None:
    """Load the common libraries of the services, and exclude them from garbage collection permanently.

    The services share this memory until one of them writes to it. If a library is missing here, it only costs
    time and memory. The services' own modules are not loaded, so that each process only exports its own
    metrics. Those of `delivery` have no values until a channel uses them.
    """
    with importing_at_start():
        for name in _SHARED:
            import_module(name)
        # The framework imports many of its modules only when the first application is created.
        _ = import_module("tidings.kit.http.service").HttpApi(name="preload", version="0", routes=[]).built
    gc.set_threshold(COLLECT_AT_START_EVERY)


class Zygote:
    """Forks on request, and reports the end of each fork."""

    def __init__(self) -> None:
        self._ids: dict[int, int] = {}
        self._signals, self._wake_up = os.pipe()
        self._tie = dies_with_parent(signal.SIGKILL)

    def serve(self) -> None:
        """Process requests until stdin is closed."""
        # Signals use a pipe. If one comes just before a wait, Python only runs its handler after the wait.
        os.set_blocking(self._wake_up, False)
        signal.set_wakeup_fd(self._wake_up, warn_on_full_buffer=False)
        signal.signal(signal.SIGCHLD, lambda *_: None)
        signal.pthread_sigmask(signal.SIG_UNBLOCK, {signal.SIGCHLD})  # the caller may have blocked it
        unfinished_line = b""
        while True:
            readable, _, _ = select.select([self._signals, STDIN], [], [])
            if self._signals in readable:
                os.read(self._signals, READ_BYTES)
                self._collect_ended()
            if STDIN in readable:
                received = os.read(STDIN, READ_BYTES)
                if not received:
                    return
                *lines, unfinished_line = (unfinished_line + received).split(b"\n")
                for line in lines:
                    self._start_fork(_decode_request(line))

    def _start_fork(self, request: Request) -> None:
        pid = os.fork()
        if pid == 0:
            os._exit(self._run_in_fork(request))
        self._ids[pid] = request.id
        _report_event(Forked(id=request.id, pid=pid))

    def _run_in_fork(self, request: Request) -> int:
        """Run the work of a fork; returns its exit code."""
        # Ctrl-C in a terminal is for the supervisor, which stops its processes in order.
        os.setsid()
        self._tie()
        signal.signal(signal.SIGCHLD, signal.SIG_DFL)
        signal.set_wakeup_fd(-1)
        os.close(self._signals)
        os.close(self._wake_up)
        os.dup2(_open_log(request.log), STDERR)
        os.dup2(os.open(os.devnull, os.O_RDONLY), STDIN)
        try:
            _run_request(request)
        except SystemExit as end:
            return end.code if isinstance(end.code, int) else int(end.code is not None)
        except BaseException:  # noqa: BLE001 - as at the end of any process
            sys.excepthook(*sys.exc_info())
            return 1
        finally:
            for output in (sys.stdout, sys.stderr):
                with suppress(OSError):  # a full disk
                    output.flush()
        return 0

    def _collect_ended(self) -> None:
        with suppress(ChildProcessError):
            while self._ids:
                pid, status = os.waitpid(-1, os.WNOHANG)
                if pid == 0:
                    return
                _report_event(Ended(id=self._ids.pop(pid), code=os.waitstatus_to_exitcode(status)))


def _open_log(path: str) -> int:
    try:
        return os.open(path, os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o600)
    except OSError:  # on a full disk, the service runs without a log
        return os.open(os.devnull, os.O_WRONLY)


def _run_request(request: Request) -> None:
    if isinstance(request, RunJob):
        show_as("tidings-job")
        _run_job(request)
    else:
        show_as(f"tidings-{request.service}")
        os.dup2(STDERR, STDOUT)
        os.environ.clear()
        os.environ.update(request.environment)
        run_service(request.service)


def _run_job(request: RunJob) -> None:
    answers = os.dup(STDOUT)
    os.dup2(STDERR, STDOUT)
    try:
        result = Result(id=request.id, value=asyncio.run(run_job(request.job)))
    except CannotContinue as error:
        result = Result(id=request.id, error=str(error)[:2000])
    os.write(answers, _encode(result) + b"\n")


def _report_event(event: Event) -> None:
    # Lines of several processes do not mix, because each is one write of less than PIPE_BUF bytes.
    os.write(STDOUT, _encode(event) + b"\n")


if __name__ == "__main__":
    preload()

    show_as("tidings-zygote")
    Zygote().serve()
