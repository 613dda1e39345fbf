"""Publishes reports as soon as they are committed."""

from tidings.delivery.reporter import Reporter
from tidings.inbox.engagement.store import EngagementStore
from tidings.kit.jobs import Wakeup


class ReportsDue(Wakeup):
    """Wakes the job that publishes reports, after a commit with some."""


async def publish_reports(store: EngagementStore, reporter: Reporter) -> bool:
    """Publish the oldest reports; returns whether there may be more."""
    return await store.hand_over(lambda events: reporter.report(*events))
