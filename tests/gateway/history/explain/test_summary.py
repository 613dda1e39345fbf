"""The sentence that describes a notification's state, without a running system."""

from datetime import UTC, datetime
from uuid import UUID

from tidings.contracts.codes import Channel, Priority, Reason, Status
from tidings.contracts.notifications import Notification, TimelineEvent
from tidings.gateway.history.explain.store import ExplanationFacts
from tidings.gateway.history.explain.summary import UNHINDERED, describe_wait, summary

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


def test_overdue_attempt_names_the_service_that_held_it_up():
    """While the next attempt hangs too, the summary does not blame the channel's service."""
    detail = "The templates service is not responding"
    reason = Reason.SERVICE_UNAVAILABLE
    found = Notification(
        id=UUID(int=1),
        request_id="1",
        channel=Channel.INBOX,
        user_id="1",
        template_id="welcome",
        priority=Priority.NORMAL,
        status=Status.PARKED,
        reason=reason,
        settled=False,
        accepted_at=AT,
        updated_at=AT,
        timeline=[
            TimelineEvent(
                status=Status.PARKED, at=AT, attempt=1, reason=reason, detail=detail, next_attempt_at=AT
            )
        ],
    )
    facts = ExplanationFacts("shop", AT, None, None, [], None, None, None, None, {})
    waits = describe_wait(found, facts, UNHINDERED)
    assert summary(found, waits) == f"It is waiting to be tried again: {detail} (service_unavailable)."
