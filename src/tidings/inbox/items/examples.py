"""Examples for the API description."""

from datetime import UTC, datetime
from uuid import UUID

from tidings.contracts.inboxes import ChangedItem, InboxButton, InboxCounts, InboxItem, InboxPage

ARRIVED = datetime(2026, 11, 20, 9, 30, tzinfo=UTC)
ITEM = InboxItem(
    id=UUID("01990c3e-5d34-7f6e-8f50-1c3d7d1d2f5a"),
    category="orders",
    topic="order:17",
    title="Your order is on its way",
    body="It arrives on Friday.",
    link="https://shop.example/orders/17",
    actions=[InboxButton(id="track", title="Track it", link="https://shop.example/orders/17/track")],
    data={"order": "17"},
    created_at=ARRIVED,
    expires_at=None,
    seen_at=ARRIVED,
    read_at=None,
    archived_at=None,
)
COUNTS = InboxCounts(unseen=0, unread=1, revision=812, newest=ITEM.id)
PAGE = InboxPage(items=[ITEM], next=None, counts=COUNTS)
CHANGED = ChangedItem(item=ITEM, counts=COUNTS)
