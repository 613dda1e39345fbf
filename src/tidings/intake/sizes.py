"""Reads emails from connections, within a limit for each and for all together."""

import asyncio
import re
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from tidings.intake.replies import Rejected
from tidings.kit.concurrency.turns import LARGE_BYTES, MIB, SEND_BYTES, Demand, Turns
from tidings.kit.errors import Unavailable

MAX_EMAIL_BYTES = 20 * 1024 * 1024
"""The API takes 10 MiB of attachments. Base64 in lines makes that 13.7 MiB, and the text needs room too."""
MAX_TOGETHER_BYTES = 128 * 1024 * 1024
"""Large emails wait for their turns long before this limit, so it is for the many small ones."""
MAX_SENDING_BYTES = 48 * MIB
"""An email is in memory about four times while it is sent."""
WAIT_SECONDS = 120.0
"""Many programs never repeat an email. They should wait three minutes (RFC 5321, section 4.5.3.2.5)."""
PAUSE_SECONDS = 60.0
"""The time for the next 64 KiB of an email that has a turn. A sender that has vanished must not keep it."""
_ARRIVING = Demand(MAX_SENDING_BYTES, peak=MAX_SENDING_BYTES + SEND_BYTES)
"""The size of an email is unknown until its end. In a shared process, the gateway takes a turn for it too."""
_ENDS = b"\r\n.\r\n"
_SINGLE_DOT_AFTER_LF = re.compile(rb"\n\.(?<!\r\n\.)(?!\.)")


class EmailMemory:
    """The memory for emails that are being received or sent."""

    def __init__(
        self, turns: Turns, max_total: int = MAX_TOGETHER_BYTES, max_each: int = MAX_EMAIL_BYTES
    ) -> None:
        self.turns = turns
        self.max_each = max_each
        self._left = max_total
        self._emails = 0
        self._closing = False
        self._empty = asyncio.Event()

    @contextmanager
    def reserve(self) -> Iterator[Reservation]:
        """Memory for one email, which is free again after the block.

        Raises:
            Rejected: the service is stopping.
        """
        if self._closing:
            raise Rejected(421, "4.3.2", "Tidings is restarting. Try again later")
        reservation = Reservation(self)
        self._emails += 1
        try:
            yield reservation
        finally:
            self._emails -= 1
            self._left += reservation.size
            self.turns.release(reservation)
            if not self._emails:
                self._empty.set()

    async def close(self, seconds: float) -> None:
        """Accept no more emails, and wait for those that are being received, up to so many seconds."""
        self._closing = True
        if self._emails:
            self._empty.clear()
            with suppress(TimeoutError):
                await asyncio.wait_for(self._empty.wait(), seconds)

    def take(self, size: int) -> bool:
        """Reserve so many bytes, if they are free."""
        if size > self._left:
            return False
        self._left -= size
        return True


class Reservation:
    """The memory of one email."""

    def __init__(self, memory: EmailMemory) -> None:
        self._memory = memory
        self.size = 0
        self.refusal: Rejected | None = None

    @property
    def needs_turn(self) -> bool:
        """Whether the email needs a turn while it arrives. Most wait only when their size is known."""
        return self.refusal is None and self.size > MIB

    async def admit(self, size: int) -> bool:
        """Whether the next piece can be kept. If not, the email will be rejected."""
        if self.refusal is None and self.size + size > self._memory.max_each:
            limit = f"{self._memory.max_each // 1024**2} MiB"
            text = f"The email is too large. The limit is {limit}. Link to large files instead"
            self.refuse(Rejected(552, "5.3.4", text))
        elif self.refusal is None and not self._memory.take(size):
            self.refuse(_no_memory_error())
        elif self.refusal is None:
            self.size += size
        if self.needs_turn:
            await self._take_turn(_ARRIVING.share_of(self.size), _ARRIVING)
        return self.refusal is None

    async def complete(self) -> None:
        """Wait for the memory to send the email. For the gateway, it is JSON of up to twice the size."""
        if self.refusal is None and self.size > LARGE_BYTES:
            own = min(4 * self.size, MAX_SENDING_BYTES)
            await self._take_turn(own, Demand(own, peak=own + min(10 * self.size, SEND_BYTES)))

    def refuse(self, refusal: Rejected) -> None:
        """Reject the email at its end, and give its turn back now."""
        self.refusal = refusal
        self._memory.turns.release(self)

    async def _take_turn(self, size: int, demand: Demand) -> None:
        try:
            await self._memory.turns.take(self, size, demand, WAIT_SECONDS)
        except Unavailable:
            self.refuse(_no_memory_error())


class EmailReader:
    """Reads one email after DATA."""

    def __init__(
        self, reader: asyncio.StreamReader, reservation: Reservation, pause_seconds: float = PAUSE_SECONDS
    ) -> None:
        self._reader = reader
        self._reservation = reservation
        self._pause_seconds = pause_seconds
        self._pieces: list[bytes] = []

    async def read(self) -> bytes:
        """The email, without the dots that SMTP adds to lines. It is read to its end even if it is rejected.

        Raises:
            Rejected: the email is too large or too slow, or there is no memory for it.
        """
        await self._read_pieces()
        await self._reservation.complete()
        if self._reservation.refusal is not None:
            raise self._reservation.refusal
        content = b"".join(self._pieces)
        self._pieces.clear()
        return _without_added_dots(content)

    async def _read_pieces(self) -> None:
        # The line end of DATA is the start of `_ENDS` if the email is empty, so it is read once more.
        self._reader._buffer[:0] = b"\r\n"  # type: ignore[attr-defined]  # noqa: SLF001 - streams cannot unread
        start = 2
        while True:
            try:
                async with asyncio.timeout(self._pause_seconds if self._reservation.needs_turn else None):
                    piece = await self._reader.readuntil(_ENDS)
            except TimeoutError:
                if self._reader.exception():  # the connection has timed out, and each read would say so again
                    raise
                self._reservation.refuse(Rejected(451, "4.4.2", "The email has arrived too slowly"))
                self._pieces.clear()
                continue
            except asyncio.LimitOverrunError as error:
                await self._buffer_piece((await self._reader.readexactly(error.consumed))[start:])
                start = 0
                continue
            await self._buffer_piece(piece[start : 2 - len(_ENDS)])
            return

    async def _buffer_piece(self, piece: bytes) -> None:
        if await self._reservation.admit(len(piece)):
            self._pieces.append(piece)
        else:
            self._pieces.clear()


def _no_memory_error() -> Rejected:
    return Rejected(452, "4.3.1", "Too many large emails at the same time. Try again later")


def _without_added_dots(content: bytes) -> bytes:
    """Remove the dot that the program added to each line that begins with one (RFC 5321, section 4.5.2).

    Some programs, such as Python's smtplib, also add it after a bare LF. A single dot there shows that this
    program does not.
    """
    line_end = b"\r\n" if _SINGLE_DOT_AFTER_LF.search(content) else b"\n"
    return content.removeprefix(b".").replace(line_end + b".", line_end)
