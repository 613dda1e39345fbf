"""The ids of the notifications of one request.

They follow from the first id, so the response to a repeated request needs only the stored key. The last digit
numbers the channels of a recipient.
"""

from uuid import UUID

from tidings.gateway.notifications.storage.id_spans import GROUP_BITS
from tidings.kit.ids import new_id

MAX_OTHERS = 0xF
"""The bits of an id that number the further notifications to one recipient."""


def new_ids(count: int) -> list[UUID]:
    """Ids for the notifications to one recipient."""
    first = UUID(int=new_id().int & ~MAX_OTHERS)
    return [sibling_id(first, number) for number in range(count)]


def group_id_of(unused: UUID) -> UUID:
    """Derive the id shared by all notifications of a fan-out from `unused`, a newly generated UUID.

    It clears the low bits in which the notifications' ids are numbered. The result is therefore also the id
    of the first notification.
    """
    return UUID(int=unused.int & ~GROUP_BITS)


def sibling_id(first: UUID, number: int, recipient: int = 0) -> UUID:
    """Derive the id of one of a request's notifications from the id of its `first` notification.

    `number` is the index of the channel and `recipient` that of the recipient, both from 0. They go into bits
    that are otherwise random, so all these UUIDs contain the same timestamp. No id is less than `first`, so
    locking rows in id order locks a notification before its fallback on another channel.
    """
    return UUID(int=first.int | recipient * (MAX_OTHERS + 1) | number)
