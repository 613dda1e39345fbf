"""Finds the lists whose messages a confirmation or a merge stops."""

from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from uuid import UUID

from tidings.contracts.channels import CHANNELS
from tidings.contracts.codes import Channel
from tidings.contracts.senders import DEFAULT_SENDER
from tidings.contracts.users import Category, Contact
from tidings.contracts.users.consent import find_obstacle
from tidings.contracts.warnings import RequestWarning
from tidings.kit.postgres.database import Connection
from tidings.users.merged_ids import remaining_ids

# With outdated statistics, PostgreSQL 15 would read all members of a list without the `offset 0`.
_MEMBERSHIPS = f"""
    select user_id, audiences.id, category
    from (select * from audience_members where user_id = any({remaining_ids("$1")}) offset 0) as members
    join audiences on number = audience where category is not null
"""  # noqa: S608 - a constant of ours


@dataclass(frozen=True, slots=True)
class ReceivedList:
    """A list whose category a member gets on a channel."""

    user_id: UUID
    audience_id: str
    category: Category
    channel: Channel


@dataclass(frozen=True, slots=True, eq=False, repr=False)
class ListChecker:
    """Compares the lists that reach users' addresses before and after a change."""

    read_contacts: Callable[[Connection, Collection[UUID]], Awaitable[Mapping[UUID, Contact]]]
    read_categories: Callable[[Connection], Awaitable[Mapping[str, Category]]]

    async def find_received(self, connection: Connection, user_ids: Collection[UUID]) -> list[ReceivedList]:
        """The lists with a category that reach these users now."""
        rows = await connection.fetch(_MEMBERSHIPS, list(user_ids)) if user_ids else []
        if not rows:
            return []
        categories = await self.read_categories(connection)
        candidates = [
            ReceivedList(row["user_id"], row["id"], categories[row["category"]], channel)
            for row in rows
            for channel in Channel
            if row["category"] in categories and CHANNELS[channel].single_kind
        ]
        contacts = await self.read_contacts(connection, {row["user_id"] for row in rows})
        return [one for one in candidates if _can_receive_list(one, contacts)]

    async def find_stopped(self, connection: Connection, received: Sequence[ReceivedList]) -> list[str]:
        """The ids of those `received` lists that no longer arrive."""
        if not received:
            return []
        contacts = await self.read_contacts(connection, {one.user_id for one in received})
        return sorted({one.audience_id for one in received if not _can_receive_list(one, contacts)})


def warn_of_stopped_list(field: str, audience_id: str) -> RequestWarning:
    """The warning that a request stops a list that the person was getting."""
    message = (
        f"The person was getting the list {audience_id}, and this change stops it. "
        "They may have opted out since they subscribed. Only call `subscribe` if they ask for the list again"
    )
    return RequestWarning(code="list_stopped", field=field, message=message)


def _can_receive_list(received: ReceivedList, contacts: Mapping[UUID, Contact]) -> bool:
    contact = contacts.get(received.user_id)
    sender = received.category.sender or DEFAULT_SENDER
    return contact is not None and find_obstacle(contact, received.category, received.channel, sender) is None
