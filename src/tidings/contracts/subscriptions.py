"""Subscriptions: a recipient's own choice to get a list's category, or to stop it."""

from uuid import UUID

from tidings.contracts.base import Incoming, Outgoing, Slug
from tidings.contracts.codes import Channel
from tidings.contracts.recipients import To
from tidings.contracts.users.consent import Obstacle


class SubscriptionRequest(Incoming, frozen=True, kw_only=True, omit_defaults=True):
    """A recipient who subscribes to a list, or unsubscribes from it."""

    to: To
    category: Slug | None = None
    channel: Channel | None = None


class Subscription(Outgoing, frozen=True, kw_only=True):
    """A user's subscription to a list, after a change."""

    user_id: UUID | None
    audience: str
    category: str
    channel: Channel
    subscribed: bool
    obstacle: Obstacle | None = None
