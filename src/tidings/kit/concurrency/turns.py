"""Lets large bodies take turns in the memory of a process.

Sends, batches, imports and emails over SMTP need several times their size, so they share one budget. Smaller
bodies can pass larger ones. A container's temporary files are in memory too, so spooling would not help.
"""

import asyncio
from contextlib import AbstractAsyncContextManager, nullcontext
from typing import Final, NamedTuple

from tidings.kit.concurrency.sharing import shared
from tidings.kit.errors import Unavailable

MIB: Final = 1024 * 1024
MAX_BYTES: Final = 192 * MIB
MAX_LASTING_BYTES: Final = 72 * MIB
"""Enough for the largest import. It leaves room for the largest email over SMTP."""
LARGE_BYTES: Final = 256 * 1024
"""Smaller bodies take no turn. Hundreds of them fit beside the large ones."""
SEND_BYTES: Final = 72 * MIB
"""The memory for accepting the largest request to notify."""
WORKBOOK_BYTES: Final = 144 * MIB
"""The memory for reading the largest workbook."""
WAIT_SECONDS: Final = 20.0


class Demand(NamedTuple):
    """The bytes that a holder needs in the end: its `own`, and its `peak` with the turns of its calls.

    The peak must include calls to other services, or they could deadlock in a shared process. A `lasting`
    holder, such as an import, may keep its bytes for minutes.
    """

    own: int
    peak: int
    lasting: bool = False

    def share_of(self, received: int) -> int:
        """The bytes to hold while a body arrives. Its parts count twice, because they will be joined."""
        return min(2 * received, self.own)


class Turns:
    """Shares `MAX_BYTES` among holders whose memory grows, such as bodies that are arriving.

    A holder only grows while its whole demand fits beside all others. So the last one that grew can always
    finish, and a slow one holds only a share for what it has received.
    """

    def __init__(self) -> None:
        self._sizes: dict[object, int] = {}
        self._demands: dict[object, Demand] = {}
        self._released = asyncio.Event()

    async def take(self, holder: object, size: int, demand: Demand, seconds: float = WAIT_SECONDS) -> None:
        """Wait until `holder` may have `size` bytes in all.

        Raises:
            Unavailable: `busy`, after so many `seconds`.
        """
        try:
            async with asyncio.timeout(seconds):
                while not self._has_room(holder, demand):
                    await self._released.wait()
        except TimeoutError:
            detail = "Too many large requests or imports are running. Send this one again"
            raise Unavailable(detail, code="busy", retry_after=5) from None
        self._sizes[holder] = size
        self._demands[holder] = demand

    def lower(self, holder: object, size: int) -> None:
        """Keep only so many bytes of a turn."""
        self.release(holder)
        self._sizes[holder] = size
        self._demands[holder] = Demand(size, peak=size)

    def release(self, holder: object) -> None:
        if self._sizes.pop(holder, None) is not None:
            del self._demands[holder]
            self._released.set()
            self._released.clear()

    def _has_room(self, holder: object, demand: Demand) -> bool:
        others = sum(self._sizes.values()) - self._sizes.get(holder, 0)
        if others and others + demand.peak > MAX_BYTES:
            return False
        return not demand.lasting or self._has_lasting_room(holder, demand.own)

    def _has_lasting_room(self, holder: object, size: int) -> bool:
        """Whether the sends and emails that are arriving could finish while `holder` keeps so many bytes."""
        others = [(self._sizes[one], demand) for one, demand in self._demands.items() if one is not holder]
        lasting = size + sum(held for held, demand in others if demand.lasting)
        arriving = [
            (held, demand.peak - held)
            for held, demand in others
            if held < demand.own and not demand.lasting and demand.peak <= MAX_BYTES - MAX_LASTING_BYTES
        ]
        needed = sum(held for held, _ in arriving) + max((rest for _, rest in arriving), default=0)
        return lasting <= min(MAX_LASTING_BYTES, MAX_BYTES - needed)


def estimate_reading(size: int) -> int:
    """The bytes for reading a workbook, from the size of its file. No other import needs more."""
    return min(32 * size, WORKBOOK_BYTES)


def open_turns() -> AbstractAsyncContextManager[Turns]:
    """The turns that all services of this process share."""
    return shared(Turns, lambda: nullcontext(Turns()))
