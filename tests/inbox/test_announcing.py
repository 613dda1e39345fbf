"""Changes of inboxes are only announced while a process listens, because such commits take turns."""

from uuid import uuid4

from support.announcements import overhearing
from support.servers import create_database, open_schema, provision
from tidings.inbox.items.store import ItemStore


async def test_changes_are_announced_only_to_the_service(postgres_admin_url):
    """A process of any release is recognised by the name of its connection."""
    url = await provision(await create_database(postgres_admin_url), "inbox")
    async with open_schema(url, "inbox") as database, overhearing(url, "tidings_inbox") as count:
        await ItemStore(database).close(uuid4())
        assert await count() == 0
        async with overhearing(url, "tidings_inbox", "tidings-inbox-changes"):
            await ItemStore(database).close(uuid4())
        assert await count() == 1
