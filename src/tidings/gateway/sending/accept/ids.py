"""The ids of the notifications of one request.

They follow from the first id, so the response to a repeated request needs only the stored key. The last digit
numbers the channels of a recipient. It must stay so while gateways of the previous release can run beside
this one: when they close a digest, they find a user's other notifications by that digit.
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
    """The group id for the notifications of a fan-out: `unused`, with the bits that number them cleared.

    It is also the id of the first notification.
    """
    return UUID(int=unused.int & ~GROUP_BITS)


def sibling_id(first: UUID, number: int, recipient: int = 0) -> UUID:
    """The id of the notification on the channel `number` to a `recipient` of a request, both counted from 0.

    It is not less than the first id, so locking rows in the order of their ids locks a first notification
    before its fallback. It only differs in bits that are random in other ids, so it has the same time.
    """
    return UUID(int=first.int | recipient * (MAX_OTHERS + 1) | number)
