"""Merges, which join two users who are the same person."""

from datetime import datetime
from uuid import UUID

from msgspec import field

from tidings.contracts.base import Incoming, Outgoing
from tidings.contracts.users.fields import EitherId
from tidings.contracts.users.people import User


class NewMerge(Incoming, frozen=True, kw_only=True):
    """The user to merge into another one."""

    from_user: EitherId = field(name="from")


class MergeResult(Outgoing, frozen=True, kw_only=True):
    """The remaining user after a merge, with the lists that the user is on.

    `discarded` names the details of the merged user that gave way to other values, such as `attributes.plan`.
    """

    user: User
    merged_id: UUID
    discarded: list[str] = []
    audiences: list[str] = []
    stopped_audiences: list[str] = []


class Merge(Outgoing, frozen=True, kw_only=True):
    """The merge of a user into another one, who may be merged later too. `number` grows with each merge."""

    number: int
    user_id: UUID
    merged_into: UUID
    merged_at: datetime


class Merges(Outgoing, frozen=True, kw_only=True):
    """The next merges, oldest first. Continue with the last `number`. If the list is empty, ask later."""

    merges: list[Merge]
