"""The sentence that describes a notification's state, without a running system."""

from datetime import UTC, datetime
from uuid import UUID

from tidings.contracts.codes import Channel, Priority, Reason, Status
from tidings.contracts.notifications import Notification, TimelineEvent
from tidings.gateway.history.explain.summary import summary

AT = datetime(2026, 5, 3, tzinfo=UTC)


def test_summary_after_the_last_attempt():
    """The summary says once that the notification failed, and does not quote Tidings as the provider."""
    detail = "Failed permanently after 4 attempts (provider_throttled). The last response: 450 not now"
    found = Notification(
        id=UUID(int=1),
        request_id="1",
        channel=Channel.EMAIL,
        user_id="1",
        template_id="welcome",
        priority=Priority.NORMAL,
        status=Status.DEAD_LETTERED,
        reason=Reason.ATTEMPTS_EXHAUSTED,
        settled=True,
        accepted_at=AT,
        updated_at=AT,
        timeline=[
            TimelineEvent(
                status=Status.DEAD_LETTERED,
                at=AT,
                attempt=4,
                reason=Reason.ATTEMPTS_EXHAUSTED,
                provider="smtp",
                detail=detail,
            )
        ],
    )
    assert summary(found, None) == f"It is kept as a dead letter. {detail} (attempts_exhausted)."
