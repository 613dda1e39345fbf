"""Stores the recipients of a verification, and afterwards deletes what the run has created."""

from collections.abc import AsyncIterator, Collection
from contextlib import asynccontextmanager
from typing import Any
from uuid import UUID

from tidings.cli.output import warn
from tidings.client.http import RemoteProblem, RemoteUnavailable
from tidings.client.sdk import Tidings
from tidings.contracts.codes import Channel
from tidings.contracts.users import NewUser, SuppressionReason, User

NAME = "Tidings Test"
"""Some providers repeat a recipient's name in their events, which must not hide the address."""


@asynccontextmanager
async def temporary_recipient(
    client: Tidings, channel: Channel, address: str, expected: SuppressionReason, sent: Collection[UUID]
) -> AsyncIterator[None]:
    """Make sure that this address names a user while the block runs. A stored user is not changed.

    By the end of the block, `sent` contains the ids of the test messages. Their suppressions with the
    `expected` reason are then removed. Others, such as a reply with STOP, are the recipient's own choice.
    """
    name = "email" if channel is Channel.EMAIL else "phone"
    field: dict[str, Any] = {name: address}
    holders = (await client.users.find(**field).page()).users
    # An address does not name an account that has not confirmed it.
    is_stored = any((one.confirmed or {}).get(name) is not False for one in holders)
    created = None if is_stored else await client.users.add(NewUser(name=NAME, **field))
    try:
        yield
    finally:
        try:
            async for entry in client.suppressions.find(reason=expected, **field):
                if any(str(notification_id) in entry.source for notification_id in sent):
                    await client.suppressions.remove(entry.id, why="Caused by `tidings providers verify`")
            if created and not await _is_in_use(client, created, sent):
                await client.users.erase(created.id)
        except (RemoteProblem, RemoteUnavailable) as error:
            warn(f"Could not delete the test user and the suppression of {address}: {error}")


async def _is_in_use(client: Tidings, created: User, sent: Collection[UUID]) -> bool:
    """Whether an application has changed, subscribed or notified the user since the run created them."""
    stored = await client.users.export(created.id)
    if stored.user != created or stored.audiences or stored.topics:
        return True
    page = await client.notifications.find(user_id=str(created.id)).page()
    return any(notification.id not in sent for notification in page.notifications)
