"""The ids of the notifications of one request."""

from uuid import UUID

from tidings.kit.ids import new_id

MOST_OTHERS = 0xF
"""The bits of an id that number the further notifications to one recipient."""


def new_ids(count: int) -> list[UUID]:
    """Ids for the notifications to one recipient."""
    first = UUID(int=new_id().int & ~MOST_OTHERS)
    return [sibling_id(first, number) for number in range(count)]


def sibling_id(first: UUID, number: int, recipient: int = 0) -> UUID:
    """The id of the notification on the channel `number` to a `recipient` of a request, both counted from 0.

    It follows from the first id, so the response to a repeated request needs only the stored key. It is
    greater, so locking rows in the order of their ids locks a first notification before its fallback. It only
    differs in bits that are random in other ids.
    """
    return UUID(int=first.int | recipient * (MOST_OTHERS + 1) | number)
