"""Requests and responses about the inbox of a person in your application."""

from datetime import datetime
from typing import Annotated, Literal
from uuid import UUID

from msgspec import Meta

from tidings.contracts.base import Incoming, Outgoing, Slug
from tidings.contracts.keys import MAX_TOKEN_SECONDS, TokenRecipient
from tidings.contracts.topics import TopicOrPrefix
from tidings.contracts.users.fields import ExternalId

MAX_COUNTED = 100
"""The highest count. Show it as `99+`."""

Selection = Literal["all", "unread", "read", "archived"]
_CATEGORY = "[a-z0-9][a-z0-9_.-]{0,99}"
Categories = Annotated[
    str, Meta(pattern=rf"^{_CATEGORY}(?:, ?{_CATEGORY}){{0,49}}(?!\n)$", examples=["orders"])
]
"""A category, or up to 50 with commas between them."""


class InboxButton(Outgoing, frozen=True, kw_only=True):
    """A button below a message. `pressed` is true once the person has pressed it."""

    id: str
    title: str
    link: str | None = None
    pressed: bool = False


class InboxItem(Outgoing, frozen=True, kw_only=True):
    """A message in an inbox. All texts are plain text.

    `id` is the id of the notification. A time is null if this has not happened.
    """

    id: UUID
    category: str
    topic: str | None = None
    title: str
    body: str
    link: str | None
    icon: str | None = None
    actions: list[InboxButton]
    data: dict[str, str]
    created_at: datetime
    expires_at: datetime | None
    seen_at: datetime | None
    read_at: datetime | None
    archived_at: datetime | None


class InboxCounts(Outgoing, frozen=True, kw_only=True):
    """The messages that are unseen and unread, without archived ones. 100 means 100 or more.

    Each change increases `revision`, so ignore counts with a lower `revision`. `newest` is the id of
    the message that arrived last.
    """

    unseen: int
    unread: int
    revision: int
    newest: UUID | None


class InboxPage(Outgoing, frozen=True, kw_only=True):
    """A page of an inbox, latest arrival first. Send `next` as `before` for the following page."""

    items: list[InboxItem]
    next: str | None
    counts: InboxCounts


class InboxChange(Incoming, frozen=True, kw_only=True):
    """New marks of a message; `false` removes one.

    Reading or archiving a message also marks it as seen, and a message that is not seen is not read.
    """

    seen: bool | None = None
    read: bool | None = None
    archived: bool | None = None


class ChangedItem(Outgoing, frozen=True, kw_only=True):
    """A message after a change, with the new counts."""

    item: InboxItem
    counts: InboxCounts


class NewInboxToken(Incoming, frozen=True, kw_only=True):
    """A token that opens the inbox of one user, and with `preferences` also their preferences.

    If `recipient` is a text or a whole number, it is the user's `external_id`.
    """

    recipient: ExternalId | TokenRecipient
    seconds: Annotated[int, Meta(ge=1, le=MAX_TOKEN_SECONDS)] = 900
    preferences: bool = False


class InboxClick(Incoming, frozen=True, kw_only=True):
    """The opened link: a button's id in `action`, or nothing for the link of the message itself."""

    action: Slug | None = None


class InboxTopicMark(Incoming, frozen=True, kw_only=True):
    """Marks for the messages of a topic or prefix. With `ids` or `category`, only these are marked."""

    seen: Literal[True] | None = None
    read: Literal[True] | None = None
    archived: Literal[True] | None = None
    ids: Annotated[list[UUID], Meta(min_length=1, max_length=100)] | None = None
    category: Categories | None = None


class InboxMark(InboxTopicMark, frozen=True, kw_only=True):
    """Marks for several messages: either those in `ids`, or all that arrived no later than `up_to`.

    `up_to` is the newest message that the person can see. With a `category`, only its messages are marked.
    """

    up_to: UUID | None = None


class MarkedInbox(Outgoing, frozen=True, kw_only=True):
    """The counts after many messages were marked."""

    counts: InboxCounts


MAX_OWNERS = 500
"""How many inboxes a gateway can count with one request."""


class InboxOwner(Incoming, frozen=True, kw_only=True):
    """The user whose inbox it is. Test keys have inboxes of their own (`sandbox`)."""

    user_id: UUID
    sandbox: bool


class InboxPart(InboxOwner, frozen=True, kw_only=True, omit_defaults=True):
    """The messages of an inbox that are counted: all, or those with a `topic` and a `category`."""

    topic: TopicOrPrefix | None = None
    category: Slug | None = None

    @property
    def owner(self) -> InboxOwner:
        """The owner of the whole inbox."""
        return InboxOwner(user_id=self.user_id, sandbox=self.sandbox)


class InboxOwners(Incoming, frozen=True, kw_only=True):
    """The gateway's request to count the messages of several users."""

    owners: Annotated[list[InboxPart], Meta(max_length=MAX_OWNERS)]


class CountedInboxes(Outgoing, frozen=True, kw_only=True):
    """The counts in the order of the request."""

    counts: list[InboxCounts]


class ChangedInboxes(Outgoing, frozen=True, kw_only=True, omit_defaults=True):
    """The owners of inboxes that have just changed. `all`: any may have changed, because some were missed."""

    owners: list[InboxOwner] = []
    all: bool = False
