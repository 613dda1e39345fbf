"""Counts the messages that have arrived. Each has a mark in its text, so no status has to be trusted."""

import json
import re
from collections import Counter
from collections.abc import AsyncIterator, Iterable
from itertools import count

from support.hosted import HostedStack

_MARK = re.compile(r"mark-[a-z]+-\d+(?:-\d+)?")
_LISTS_OF_SIMULATOR = {"inbox": "messages", "push": "pushes", "sms": "messages", "chat": "messages"}


class Ledger:
    """The messages that must arrive."""

    def __init__(self) -> None:
        self.expected: Counter[str] = Counter()
        self._numbers = count(1_000_000)  # all have the same length, so that responses keep their size

    def new_mark(self, kind: str, *, arrivals: int = 1) -> str:
        """A mark that must arrive this number of times."""
        mark = f"mark-{kind}-{next(self._numbers)}"
        self.expected[mark] = arrivals
        return mark


def by_kind(marks: Counter[str]) -> dict[str, int]:
    """The sum for each kind of mark."""
    return dict(Counter(mark.split("-")[1] for mark in marks.elements()))


async def count_arrivals(stack: HostedStack, readers: Iterable[str]) -> Counter[str]:
    """The number of messages with each mark, in the simulator and in the inboxes of these users."""
    lists = [_read_simulator(stack, path, key) for path, key in _LISTS_OF_SIMULATOR.items()]
    lists += [_read_inbox(stack, reader) for reader in readers]
    arrivals: Counter[str] = Counter()
    for messages in lists:
        async for message in messages:
            arrivals.update(set(_MARK.findall(json.dumps(message))))
    return arrivals


def _read_simulator(stack: HostedStack, path: str, key: str) -> AsyncIterator[object]:
    return _read_pages(stack, f"{stack.simulator}/api/{path}", key, field="next_cursor", parameter="cursor")


def _read_inbox(stack: HostedStack, reader: str) -> AsyncIterator[object]:
    url = f"{stack.gateway}/v1/users/{reader}/inbox"
    return _read_pages(stack, url, "items", field="next", parameter="before")


async def _read_pages(
    stack: HostedStack, url: str, key: str, *, field: str, parameter: str
) -> AsyncIterator[object]:
    """The items in `key` of all pages. A page has its cursor in `field`, to be sent as `parameter`."""
    query = {"limit": "100"}
    while True:
        page = (await stack.http.get(url, params=query)).raise_for_status().json()
        for message in page[key]:
            yield message
        if page[field] is None:
            return
        query[parameter] = page[field]
