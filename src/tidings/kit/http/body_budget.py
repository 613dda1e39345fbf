"""Limits the memory for all bodies of callers without a credential together.

Anyone can post a webhook, and its signature can only be checked after its whole body has arrived.
"""

from statistics import fmean
from typing import Protocol

MAX_ANONYMOUS_BYTES = 16 * 1024 * 1024


class Body(Protocol):
    is_complete: bool

    def refuse(self) -> None:
        """End the request with an error, which frees the body's memory."""


class BodyBudget:
    """Makes room by refusing the oldest bodies that are still arriving, so that stalled ones block no others.

    Some providers never repeat a report, so small bodies are not refused for large ones. A body also needs
    its own size as free room, so large ones that are complete leave room for small ones.
    """

    def __init__(self) -> None:
        self._sizes: dict[Body, int] = {}
        self._total = 0

    def charge(self, body: Body, size: int) -> None:
        """Count `size` further bytes of a body. This may refuse the body itself."""
        self._sizes[body] = self._sizes.get(body, 0) + size
        self._total += size
        if self._has_room_for(body):
            return
        for one in [*self._list_sizeable_bodies(body), body]:
            self.release(one)
            one.refuse()
            if self._has_room_for(body):
                return

    def release(self, body: Body) -> None:
        self._total -= self._sizes.pop(body, 0)

    def _has_room_for(self, body: Body) -> bool:
        return self._total + self._sizes.get(body, 0) <= MAX_ANONYMOUS_BYTES

    def _list_sizeable_bodies(self, current: Body) -> list[Body]:
        """The bodies that are arriving and have at least half their average size, oldest first."""
        arriving = {one: size for one, size in self._sizes.items() if one is current or not one.is_complete}
        average = fmean(arriving.values())
        return [one for one, size in arriving.items() if size >= average / 2]
