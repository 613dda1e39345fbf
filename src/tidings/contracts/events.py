"""Events of the live streams: steps of notifications."""

from uuid import UUID

from tidings.contracts.codes import Channel
from tidings.contracts.notifications import TimelineEvent


class NotificationStep(TimelineEvent, frozen=True, kw_only=True):
    """One step of a notification, with the notification's details.

    `sandbox`: it was sent with a test key. `digest_id` is the digest that it went into.
    """

    notification_id: UUID
    request_id: str
    channel: Channel
    user_id: str
    template_id: str
    sandbox: bool = False
    topic: str | None = None
    actor_id: str | None = None
    digest_id: UUID | None = None
