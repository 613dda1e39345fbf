"""Changes of inboxes are only announced while a process listens, because such commits take turns."""

from uuid import uuid4

from support.announcements import overhearing
from support.servers import create_database, open_schema, provision
from tidings.inbox.items.store import ItemStore, Marks
from tidings.inbox.people import Part, Person

ADD_MESSAGE = """
    with inbox as (insert into inboxes (user_id, sandbox, revision) values ($1, false, 1))
    insert into items (user_id, id, sandbox, arrived, category, content, created_at)
    values ($1, gen_random_uuid(), false, 1, 'general', '{}', now())
"""


async def test_changes_are_announced_only_to_the_service(postgres_admin_url):
    """A process of any release is recognised by the name of its connection."""
    url = await provision(await create_database(postgres_admin_url), "inbox")
    async with open_schema(url, "inbox") as database, overhearing(url, "tidings_inbox") as count:
        part = Part(Person(uuid4(), sandbox=False))
        await database.execute(ADD_MESSAGE, part.person.user_id)
        await ItemStore(database).mark(part, Marks(seen=True, read=None, archived=None), ids=None)
        assert await count() == 0
        async with overhearing(url, "tidings_inbox", "tidings-inbox-changes"):
            await ItemStore(database).mark(part, Marks(seen=None, read=True, archived=None), ids=None)
        assert await count() == 1
