"""When a call that got no answer is tried again, and when it is given up."""

import logging
import random
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from time import monotonic

import msgspec

from tidings_client.errors import Unavailable

FIRST_PAUSE, LONGEST_PAUSE = 0.1, 2.0
LONGEST_ATTEMPT = 10.0
DOWNLOAD_SECONDS = 20.0

_KEYS = frozenset({"request_id", "dedupe_key", "replace_key"})
"""The fields with which a caller has decided what a second call does."""

_log = logging.getLogger("tidings_client")
_random = random.SystemRandom()


def download_seconds(body: bytes | None) -> float:
    """Extra time for a request with attachments, whose files the gateway may have to download."""
    return DOWNLOAD_SECONDS if body and b'"attachments":' in body else 0


class Outage:
    """Since when the gateway fails to answer, for all calls of a client.

    They wait for it together, `patience` seconds from the first failure on, and then fail at once: a web
    application whose every request waited would be down too. After as long without a failure, the next one
    begins anew.
    """

    def __init__(self, patience: float) -> None:
        self.patience = patience
        self._began: float | None = None
        self._last = 0.0

    def over(self) -> None:
        """There was an answer."""
        self._began = None

    def give_up(self) -> None:
        """Nobody waits any longer, until there is an answer or nobody has asked for a while."""
        self._began = self._last - self.patience

    def failed(self, at: float) -> float:
        """There was none; until when to go on trying."""
        began = self._began
        if began is None or at - self._last > self.patience:
            self._began = began = at
        self._last = at
        return began + self.patience


class Attempts:
    """Those of one call."""

    def __init__(self, outage: Outage) -> None:
        self._outage = outage
        self._until = monotonic() + outage.patience
        self._pause = FIRST_PAUSE

    def seconds(self) -> float:
        """How long the next one may take."""
        return min(max(self._until - monotonic(), 1.0), LONGEST_ATTEMPT)

    def pause_after(self, trouble: Unavailable) -> float:
        """Seconds until the next one.

        Raises:
            Unavailable: that would be too late.
        """
        at = monotonic()
        # The gateway only asks for patience, or it is a file's server that is down.
        is_well = 0 < trouble.problem.status < 500 or trouble.code == "attachment_unavailable"  # noqa: PLR2004 - HTTP
        if is_well:
            self._outage.over()
            until = self._until
        else:
            until = min(self._until, self._outage.failed(at))
        pause = trouble.retry_after or self._pause * _random.uniform(0.5, 1)
        self._pause = min(2 * self._pause, LONGEST_PAUSE)
        if at + pause > until:
            if not is_well:
                self._outage.give_up()
            raise trouble
        _log.warning("Tidings cannot take a call (%s); next try in %.1f s", trouble.code, pause)
        return pause


@contextmanager
def explaining_duplicates(requests: Iterable[Mapping[str, object]]) -> Iterator[None]:
    """Let `Unavailable` say that another call may send a duplicate, if a notification has no key."""
    try:
        yield
    except Unavailable as trouble:
        if trouble.code == "rate_limited" or all(any(map(one.get, _KEYS)) for one in requests):
            raise
        detail = (
            f"{trouble.problem.detail.rstrip('.')}. Tidings may have accepted the request, so another call "
            "may send it twice. To prevent that, always give each notification a `request_id`, such as "
            '"receipt-17"'
        )
        problem = msgspec.structs.replace(trouble.problem, detail=detail)
        raise Unavailable(problem, trouble.retry_after) from trouble.__cause__
