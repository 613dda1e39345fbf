"""Senders that a provider rejects. Only their own messages wait: others can use the provider."""

from collections.abc import Callable
from dataclasses import dataclass
from time import monotonic
from typing import Final

import structlog

from tidings.delivery.outcome import ProviderAccepted, ProviderResponse, Refused

REFUSALS_IN_A_ROW: Final = 5
"""A single rejection can be about the recipient, whose server checks the sender."""
FIRST_PAUSE: Final = 60.0
LONGEST_PAUSE: Final = 600.0
PROBE_SECONDS: Final = 10.0
"""How long other messages of the sender wait for the result of a probe."""

log = structlog.get_logger(__name__)


@dataclass(slots=True)
class _Refusals:
    """The rejections of one sender since its last success. `pause` is in seconds; 0 if there is none."""

    since: float
    detail: str = ""
    count: int = 0
    pause: float = 0.0
    until: float = 0.0
    probed: bool = False


class RejectedSenders:
    """Pauses each sender that one provider rejects.

    After 5 rejections in a row, the provider gets no messages from the sender for a minute. After that, one
    message tries it. The pause doubles with each further rejection, up to ten minutes.
    """

    def __init__(
        self, provider: str, changed: Callable[[], None], clock: Callable[[], float] = monotonic
    ) -> None:
        self._provider = provider
        self._changed = changed
        self._clock = clock
        self._by_sender: dict[str, _Refusals] = {}

    def paused(self) -> list[str]:
        """The senders that are paused after repeated rejections, or await a successful trial message."""
        return [sender for sender in list(self._by_sender) if self.is_paused(sender)]

    def is_paused(self, sender: str) -> bool:
        """Whether a sender is paused because the provider kept rejecting it.

        This stays true after the pause, while a single message tests whether the provider accepts it again.
        """
        found = self._find_refusals(sender)
        return found is not None and found.pause > 0

    def detail(self, sender: str) -> str:
        """A readable explanation of why the sender is paused."""
        found = self._find_refusals(sender)
        return f"it rejects the sender {sender}: {found.detail}" if found else ""

    def age(self, sender: str) -> float:
        """Seconds since the first of the sender's rejections."""
        found = self._find_refusals(sender)
        return self._clock() - found.since if found else 0.0

    def seconds_until_ready(self, sender: str) -> float:
        """Seconds until a message from this sender may be tried; 0 if it may be tried now."""
        found = self._find_refusals(sender)
        return max(0.0, found.until - self._clock()) if found else 0.0

    def admit(self, sender: str) -> bool:
        """Whether a message from this sender may be tried. After a pause, this is true for one message."""
        found = self._find_refusals(sender)
        if found is None or not found.pause:
            return True
        if self.seconds_until_ready(sender):
            return False
        found.until = self._clock() + PROBE_SECONDS
        found.probed = True
        return True

    def end_probe(self, sender: str) -> None:
        """Let the next message test a paused sender, if the last one neither ended nor renewed the pause."""
        found = self._find_refusals(sender)
        if found is not None and found.probed:
            found.until = self._clock()
            self._changed()

    def record_response(self, sender: str, response: ProviderResponse) -> None:
        """Count a rejection of this sender, or end its pause if the provider accepted its message."""
        if isinstance(response, ProviderAccepted):
            found = self._by_sender.pop(sender, None)
            if found and found.pause:
                log.info("sender_accepted_again", provider=self._provider, sender=sender)
                self._changed()
        elif response.sender_only:
            self._record_refusal(sender, response)

    def _find_refusals(self, sender: str) -> _Refusals | None:
        """The rejections of a sender. They are forgotten if it sends nothing for long after its pause."""
        found = self._by_sender.get(sender)
        if found is not None and found.pause and self._clock() > found.until + LONGEST_PAUSE:
            del self._by_sender[sender]
            return None
        return found

    def _record_refusal(self, sender: str, refused: Refused) -> None:
        """Count a rejection, and start or double the sender's pause if there were enough."""
        found = self._by_sender.setdefault(sender, _Refusals(self._clock()))
        found.count += 1
        found.detail = refused.detail
        # Messages that were sent before the pause do not make it longer.
        if found.count < REFUSALS_IN_A_ROW or (found.pause and not found.probed):
            return
        found.pause = min(found.pause * 2 or FIRST_PAUSE, LONGEST_PAUSE)
        found.until = self._clock() + found.pause
        found.probed = False
        log.error(
            "sender_left_alone",
            alert=True,
            provider=self._provider,
            sender=sender,
            detail=refused.detail,
            seconds=found.pause,
        )
        self._changed()
