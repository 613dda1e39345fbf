"""The users of a run: stores them, and reads their inboxes at the end."""

from collections.abc import Callable, Collection, Iterable

from tidings.cli.errors import CannotContinue
from tidings.cli.ports import LOOPBACK
from tidings.client.sdk import Tidings
from tidings.contracts.audiences import NewAudience
from tidings.contracts.codes import Channel
from tidings.contracts.users import NewUser, User
from tidings.lab.prove.channels import mailbox_of, register_address
from tidings.lab.prove.receiving import ReceivingServer
from tidings.lab.prove.records import for_each
from tidings.lab.prove.relays import Arrival

AUDIENCE = "proof"


async def store_users(tidings: Tidings, many: int, servers: Collection[ReceivingServer]) -> list[User]:
    """Store the users of the `AUDIENCE`. Each has a separate mailbox at each of the `servers`."""
    channels = {server.channel for server in servers}
    await tidings.audiences.put(AUDIENCE, NewAudience(name="Proof"))
    people = (
        NewUser(
            name="Ada",
            email=f"ada{number}@example.com",
            phone=f"+447900{number:06}" if Channel.SMS in channels else None,
        )
        for number in range(many)
    )
    await tidings.users.import_many(people, audience=AUDIENCE)
    users = [user async for user in tidings.audiences.members(AUDIENCE)]
    if len(users) != many:
        raise CannotContinue(f"Only {len(users):,} of {many:,} users were stored")

    async def register(user: User) -> None:
        for server in servers:
            await register_address(tidings, user, server.channel, f"http://{LOOPBACK}:{server.port}")

    await for_each(users, register)
    return users


async def read_stored_messages(
    tidings: Tidings, users: Iterable[User], channels: Collection[Channel], record: Callable[[Arrival], None]
) -> None:
    """Record each message in the inboxes of these users, if the run has that channel."""

    async def read(user: User) -> None:
        before = None
        mailboxes = [mailbox_of(user, Channel.INBOX)]
        while True:
            page = await tidings.inboxes.read(user.id, before=before, limit=100)
            for item in page.items:
                record(Arrival(id=str(item.id), mailboxes=mailboxes, at=item.created_at.timestamp()))
            if (before := page.next) is None:
                return

    if Channel.INBOX in channels:
        await for_each(users, read)
