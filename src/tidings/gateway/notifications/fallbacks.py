"""Decides whether a fallback is sent, from the state of the notification on the first channel.

Only workers know a user's quiet hours and the provider of a send, so these facts come with their reports.
Acceptance could not decide them, because preferences and providers may change before the send.
"""

from collections.abc import Iterable
from dataclasses import dataclass
from datetime import datetime
from typing import Final, Self
from uuid import UUID

from tidings.contracts.codes import Reached, Reason, Status
from tidings.contracts.messages import StatusEvent

_ORDER = list(Reached)
_BY_STATE = {Status.SENT: Reached.SENT, Status.DELIVERED: Reached.DELIVERED}
_BY_REMARK = {Reason.DISPLAYED: Reached.DISPLAYED, Reason.CLICKED: Reached.CLICKED}


@dataclass(frozen=True, slots=True)
class PrimaryNotification:
    """A notification that has a fallback, with its state and progress, such as clicked."""

    fallback_id: UUID
    status: Status
    reason: Reason | None
    reached: Reached | None

    @classmethod
    def of(
        cls,
        fallback_id: UUID,
        status: Status,
        reason: Reason | None,
        remarks: Iterable[Reason | None],
        *,
        expects_no_receipt: bool = False,
    ) -> Self:
        """Derive a notification's progress from its state and `remarks`, the reasons of its latest events.

        A displayed notification counts as displayed even if its state says that it bounced on another device.
        With `expects_no_receipt`, one of its sends has gone as far as its provider can report.
        """
        signs = [_BY_STATE.get(status), *(_BY_REMARK.get(one) for one in remarks if one)]
        if expects_no_receipt and status is Status.SENT:
            signs.append(Reached.REACHED)
        return cls(fallback_id, status, reason, max(filter(None, signs), key=_ORDER.index, default=None))

    @property
    def is_decisive(self) -> bool:
        """Whether the notification has been sent or has finished, so its fallback may need a decision."""
        return self.reached is not None or self.status.settled


@dataclass(frozen=True, slots=True)
class CancelFallback:
    """The decision to cancel a fallback, or the first notification that it has overtaken, with the reason."""

    reason: Reason | None
    detail: str

    def event(self, fallback_id: UUID, at: datetime) -> StatusEvent:
        """The last event of the fallback."""
        return StatusEvent(
            notification_id=fallback_id,
            status=Status.CANCELLED,
            at=at,
            reason=self.reason,
            detail=self.detail,
        )


OVERTAKEN: Final = CancelFallback(Reason.NOT_NEEDED, "Its fallback was sent first")


class SendFallbackNow:
    """The decision to send a fallback immediately."""


def decide_fallback(primary: PrimaryNotification, unless: Reached) -> CancelFallback | SendFallbackNow | None:
    """Decide whether to cancel a waiting fallback, send it now, or keep waiting (None).

    The fallback is not sent if the `primary` notification has reached the stage `unless`, such as displayed.
    """
    if primary.reached is not None and _ORDER.index(primary.reached) >= _ORDER.index(unless):
        state = Reached.SENT if primary.reached is Reached.REACHED else primary.reached
        return CancelFallback(Reason.NOT_NEEDED, f"The first notification was {state}")
    if primary.status is Status.CANCELLED:
        return CancelFallback(primary.reason, "The first notification was cancelled")
    if primary.reason is Reason.DIGESTED:
        return None  # the digest's outcome decides (sending/digests/following.py)
    if primary.status.settled and primary.status not in _BY_STATE:
        return SendFallbackNow()
    return None
