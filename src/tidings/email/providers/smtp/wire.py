"""Sends commands over one SMTP connection, and matches replies to them."""

import asyncio
import re
import ssl
from collections import deque
from functools import lru_cache
from typing import Final

from tidings.kit.concurrency.deadline_timer import DeadlineTimer

_LINE = re.compile(rb"([2-5][0-9]{2})(?:([ -])(.*))?", re.DOTALL)
_MAX_REPLY_BYTES: Final = 64 * 1024
_SLICE_BYTES: Final = 256 * 1024


class SmtpReply:
    """The server's reply to one command (RFC 5321, section 4.2)."""

    __slots__ = ("code", "lines", "positive", "text")

    def __init__(self, code: int, lines: tuple[str, ...]) -> None:
        self.code: Final = code
        self.lines: Final = lines
        self.text: Final = " ".join(lines)
        self.positive: Final = code < 300  # noqa: PLR2004 - RFC 5321, section 4.2.1
        """Whether the command succeeded."""

    def __str__(self) -> str:
        return f"{self.code} {self.text}"


class Wire(asyncio.Protocol):
    """One connection. Several commands may run at the same time (RFC 2920). Their replies keep the order."""

    def __init__(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._transport: asyncio.Transport | None = None
        self._buffer = b""
        self._lines: list[str] = []
        self._replies: deque[SmtpReply] = deque()
        self._expected = 1  # the greeting
        self._waiter: asyncio.Future[None] | None = None
        self._alarm = DeadlineTimer(self._give_up)
        self._seconds = 0.0
        self._end: str | None = None
        self._unwritten: deque[memoryview] = deque()
        self._is_paused = False

    @property
    def is_open(self) -> bool:
        return self._end is None

    @property
    def in_step(self) -> bool:
        """Whether the connection is open, and the reply to every command was read."""
        return self.is_open and not (self.pending or self._buffer or self._unwritten)

    @property
    def pending(self) -> int:
        """How many replies are still to be read."""
        return self._expected + len(self._replies)

    @property
    def is_waiting(self) -> bool:
        """Whether a reply has not arrived yet."""
        return self._expected > 0

    @property
    def own_address(self) -> str:
        """The IP address of this machine, without a zone."""
        name = self._transport.get_extra_info("sockname") if self._transport else None
        return str(name[0]).partition("%")[0] if name else "127.0.0.1"

    def send(self, *parts: bytes, answers: int = 1) -> None:
        """Write commands that will get this many replies.

        Raises:
            ConnectionError: the connection has ended.
        """
        # After a reset, uvloop raises `RuntimeError` for a write until it has called `connection_lost`.
        if self._end is not None or self._transport is None or self._transport.is_closing():
            raise ConnectionError(self._end or "The connection is closed")
        self._expected += answers
        if sum(map(len, parts)) <= _SLICE_BYTES and not self._unwritten:
            self._transport.write(b"".join(parts))
            return
        # TLS would encrypt a copy of the whole email, and keep a buffer of that size with the connection.
        for part in (memoryview(one) for one in parts):
            self._unwritten += (part[at : at + _SLICE_BYTES] for at in range(0, len(part), _SLICE_BYTES))
        self._write_slices()

    def next_reply(self) -> SmtpReply | None:
        """The next reply, if it has arrived."""
        return self._replies.popleft() if self._replies else None

    def more(self, seconds: float) -> asyncio.Future[None]:
        """Wait for another reply, or the end of the connection.

        Raises:
            ConnectionError: the connection has ended, or the server did not send a valid reply.
            TimeoutError: no reply within `seconds`.
        """
        if self._end is not None:
            raise ConnectionError(self._end)
        self._seconds = seconds
        self._alarm.set(seconds)
        self._waiter = waiter = self._loop.create_future()
        return waiter

    async def responds_within(self, seconds: float) -> bool:
        """Whether all pending replies, or the end of the connection, come, each within `seconds`."""
        while self._expected and self._end is None:
            try:
                await self.more(seconds)
            except TimeoutError:
                return False
        return True

    async def start_tls(self, context: ssl.SSLContext, host: str, seconds: float) -> None:
        """Encrypt the connection from now on.

        Raises:
            ConnectionError: the server sent data too early, which TLS would not protect (RFC 3207, section
                4.2).
            OSError, TimeoutError: the handshake failed; `ssl.SSLError` is an OSError.
        """
        if not self.in_step or self._transport is None:
            raise ConnectionError("The server spoke in plain text after it had agreed to TLS")
        async with asyncio.timeout(seconds):
            self._transport = await self._loop.start_tls(self._transport, self, context, server_hostname=host)
        if self._transport is None:
            raise ConnectionError("The connection was lost in the TLS handshake")

    def close(self) -> None:
        """Close the connection after all data was written."""
        self._mark_ended("The connection is closed")
        if self._transport is not None:
            self._transport.close()

    def abort(self) -> None:
        """Close the connection immediately."""
        self._abort_connection("The connection is closed")

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """For asyncio: the connection is open."""
        self._transport = transport  # type: ignore[assignment] # uvloop's are not subclasses of asyncio's

    def connection_lost(self, error: Exception | None) -> None:
        """For asyncio: the connection is closed."""
        # The alarm keeps this object until a garbage collection, and the buffers of TLS are large.
        self._transport = None
        self._mark_ended(f"The connection was lost: {error}" if error else "The server closed the connection")

    def pause_writing(self) -> None:
        """For asyncio: the buffer of the connection is full."""
        self._is_paused = True

    def resume_writing(self) -> None:
        """For asyncio: the buffer has space again."""
        self._is_paused = False
        self._loop.call_soon(self._write_slices)

    def data_received(self, data: bytes) -> None:
        """For asyncio: a part of a reply has arrived, or several replies."""
        *lines, self._buffer = (self._buffer + data).split(b"\n")
        for line in lines:
            if self._end is not None:
                break
            reply, is_last = _parse_reply_line(line)
            if reply is None:
                said = line.removesuffix(b"\r")[:100]
                self._abort_connection(f"The server does not speak SMTP, it said {said!r}")
                break
            if self._lines or not is_last:
                self._lines += reply.lines
                if not is_last:
                    continue
                reply = SmtpReply(reply.code, tuple(self._lines))
                self._lines.clear()
            if self._expected:
                self._expected -= 1
                self._replies.append(reply)
            else:  # without a command, a server only sends 421: it is closing (RFC 5321, section 3.8)
                self._abort_connection(f"The server said {reply}")
        if self._replies:
            self._wake_waiter()
        is_unfinished = self._buffer or self._lines
        if is_unfinished and len(self._buffer) + sum(map(len, self._lines)) > _MAX_REPLY_BYTES:
            self._abort_connection(f"The server's reply is longer than {_MAX_REPLY_BYTES} bytes")

    def _write_slices(self) -> None:
        transport = self._transport
        while self._unwritten and not self._is_paused and transport and not transport.is_closing():
            transport.write(self._unwritten.popleft())

    def _abort_connection(self, why: str) -> None:
        self._mark_ended(why)
        if self._transport is not None:
            self._transport.abort()

    def _mark_ended(self, why: str) -> None:
        if self._end is None:
            self._end = why
        self._unwritten.clear()
        self._alarm.close()
        self._wake_waiter()

    def _wake_waiter(self) -> None:
        if self._waiter is not None and not self._waiter.done():
            self._waiter.set_result(None)

    def _give_up(self) -> None:
        if self._waiter is not None and not self._waiter.done():
            self._waiter.set_exception(TimeoutError(f"No answer within {self._seconds:g} s"))


@lru_cache(maxsize=100)  # a server says the same few sentences about nearly every email
def _parse_reply_line(line: bytes) -> tuple[SmtpReply | None, bool]:
    """The reply in a line, and whether it ends there. None if this is not SMTP."""
    found = _LINE.fullmatch(line.removesuffix(b"\r"))
    if found is None:
        return None, True
    text = (found[3] or b"").strip().decode(errors="replace")
    return SmtpReply(int(found[1]), (text,)), found[2] != b"-"
