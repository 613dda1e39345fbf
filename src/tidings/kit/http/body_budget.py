"""Limits the memory for all bodies of callers without a credential together (docs/design/security.md)."""

from typing import Protocol

MAX_ANONYMOUS_BYTES = 16 * 1024 * 1024


class Body(Protocol):
    is_complete: bool

    def refuse(self) -> None:
        """End the request with an error, which frees the body's memory."""


class BodyBudget:
    """Makes room by refusing the oldest bodies that are still arriving, so that stalled ones block no others.

    A body also needs its own size as free room. So large bodies cannot take the room of small ones, such as
    the reports of providers that never repeat a request.
    """

    def __init__(self) -> None:
        self._sizes: dict[Body, int] = {}
        self._total = 0

    def charge(self, body: Body, size: int) -> None:
        """Count `size` further bytes of a body. This may refuse the body itself."""
        self._sizes[body] = self._sizes.get(body, 0) + size
        self._total += size
        while body in self._sizes and self._total + self._sizes[body] > MAX_ANONYMOUS_BYTES:
            oldest = next(one for one in self._sizes if one is body or not one.is_complete)
            self.release(oldest)
            oldest.refuse()

    def release(self, body: Body) -> None:
        self._total -= self._sizes.pop(body, 0)
