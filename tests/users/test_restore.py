"""After a restore, the old database only adds protection, and only to the rows that it names."""

from contextlib import AsyncExitStack
from dataclasses import dataclass
from datetime import UTC, datetime
from itertools import pairwise
from uuid import UUID

import pytest

from support.migrated import create_migrated_database
from support.servers import open_schema, provision
from tidings.kit.postgres.database import Database
from tidings.kit.postgres.reader import DatabaseReader, open_reader
from tidings.users.restore import store

IDS = {name: UUID(int=number) for number, name in enumerate(["ada", "bob", "cy", "erased", "later"], start=1)}
RESET = """
    delete from opt_outs; delete from mutes; delete from suppressions; delete from pending_erasures;
    delete from erasures; delete from users;
    insert into users (id, erased_at) values ({ada}, null), ({bob}, null), ({cy}, null), ({erased}, now())
"""


@dataclass(frozen=True)
class Databases:
    """An old database, and one that was restored from its backup. In SQL, `{ada}` is the id of a user."""

    old: Database
    restored: Database
    reader: DatabaseReader

    async def fill(self, *, both="", old="", restored=""):
        ids = {name: f"'{one}'::uuid" for name, one in IDS.items()}
        for database, own in ((self.old, old), (self.restored, restored)):
            await database.execute(f"{RESET}; {both}; {own}".format(**ids))

    async def copy(self, step):
        """Run a step twice. Returns its count; the repetition must count nothing."""
        count = await step(self.reader, self.restored)
        assert await step(self.reader, self.restored) == 0
        return count

    async def read(self, query):
        """The rows of a query in the restored database, with names in place of the users' ids."""
        names = {form: name for name, one in IDS.items() for form in (one, one.bytes)}
        return {tuple(names.get(one, one) for one in row) for row in await self.restored.fetch(query)}


@pytest.fixture(scope="module")
async def databases(postgres_admin_url):
    urls = [await provision(await create_migrated_database(postgres_admin_url), "users") for _ in range(2)]
    async with AsyncExitStack() as stack:
        opened = [await stack.enter_async_context(open_schema(url, "users", pool_size=1)) for url in urls]
        yield Databases(*opened, await stack.enter_async_context(open_reader(urls[0])))


async def test_opt_outs_are_added_and_narrowed(databases):
    """Those of an erased user do not come back, and a stored one keeps its author."""
    add = "insert into opt_outs (subject, channel, category, said_by, narrowed_from) values "
    await databases.fill(
        restored=add
        + """(uuid_send({ada}), 'email', 'a', {ada}, null), (uuid_send({ada}), 'email', 'b', null, null),
            (uuid_send({ada}), 'sms', 'a', null, null), (uuid_send({bob}), 'email', 'a', null, null)""",
        old=add
        + """(uuid_send({ada}), 'email', 'a', {bob}, ''), (uuid_send({bob}), 'push', 'a', null, null),
            (uuid_send({erased}), 'email', 'a', null, null)""",
    )
    await databases.old.execute("update users set merged_into = $1 where id = $2", IDS["bob"], IDS["cy"])
    assert await databases.copy(store.copy_opt_outs) == 2
    assert await databases.read(
        "select subject, channel, category, said_by, narrowed_from from opt_outs"
    ) == {
        ("ada", "email", "a", "ada", ""),
        ("ada", "email", "b", None, None),
        ("ada", "sms", "a", None, None),
        ("bob", "email", "a", None, None),
        ("bob", "push", "a", None, None),
        ("cy", "push", "a", None, None),
    }


async def test_mutes_need_their_user(databases):
    """Those of erased users, and of users who came after the backup, are left out."""
    await databases.fill(old="insert into mutes select unnest(array[{ada}, {erased}, {later}]), 'a', '', ''")
    assert await databases.copy(store.copy_mutes) == 1
    assert await databases.read("select user_id from mutes") == {("ada",)}


async def test_unsubscription_of_a_newer_user_stays_with_the_address(databases):
    """A mail program's mute becomes an opt-out, unless its user is in the backup."""
    await databases.fill(
        old="""insert into mutes values ({ada}, 'acme/', 'news', 'email', 'of ada'),
            ({later}, 'acme/', 'news', 'email', 'of later'), ({later}, 'acme/', 'tips', 'email', null)"""
    )
    assert await databases.copy(store.copy_mutes) == 2
    opt_outs = await databases.read("select subject, channel, category from opt_outs")
    assert opt_outs == {(b"of later", "email", "news")}


SOON = datetime(2200, 1, 1, tzinfo=UTC)
LATER = datetime(2300, 1, 1, tzinfo=UTC)
TERMS = {
    "hard_bounce": [
        (SOON, "one_security_a_day"),
        (LATER, "one_security_a_day"),
        (LATER, None),
        (None, "required"),
        (None, "one_security_a_day"),
        (None, None),
    ],
    "complaint": [(SOON, None), (None, "required"), (None, None)],
}
"""The expiry and the exception of suppressions, from the mildest to the strictest."""


@pytest.mark.parametrize(
    ("reason", "milder", "stricter"),
    [(reason, *pair) for reason in TERMS for pair in pairwise(TERMS[reason])],
)
@pytest.mark.parametrize("is_old_stricter", [True, False])
async def test_stricter_suppression_stays(databases, reason, milder, stricter, is_old_stricter):
    """It does not matter which database has it, and it stops no more than it did there."""
    add = """
        insert into suppressions (id, email, reason, source, created_at, expires_at, allows)
        values (gen_random_uuid(), 'ada@example.com', $1, 'api', now(), $2, $3)
    """
    await databases.fill()
    await databases.old.execute(add, reason, *(stricter if is_old_stricter else milder))
    await databases.restored.execute(add, reason, *(milder if is_old_stricter else stricter))
    assert await databases.copy(store.copy_suppressed_emails) == is_old_stricter
    assert await databases.read("select expires_at, allows from suppressions") == {stricter}


async def test_only_removed_devices_are_removed(databases):
    """A device that has signed in again since its removal stays."""
    await databases.fill(
        restored="""
            insert into push_tokens (id, user_id, provider, token, token_sha256, registered_at)
            select id, {ada}, 'fcm', token, '', now() + since::interval from (
                values ({ada}, 'removed', '-1 day'), ({bob}, 'back', '1 day'), ({cy}, 'kept', '-1 day')
            ) as given (id, token, since)
        """,
        old="""
            insert into removed_push_tokens (id, user_id, provider, token, created_at)
            select unnest(array[{ada}, {bob}]), {ada}, 'fcm', 'token', now()
        """,
    )
    assert await databases.copy(store.remove_devices) == 1
    assert await databases.read("select token from push_tokens") == {("back",), ("kept",)}


async def test_only_removed_destinations_are_removed(databases):
    """One that a merge has dropped stays, because the restored database does not have that merge."""
    await databases.fill(
        restored="""
            insert into destinations (id, user_id, provider, shown, key, sealed, sealed_with)
            select id, id, 'slack', '', '', '', '' from users where erased_at is null
        """,
        old="""
            insert into removed_destinations (id, user_id, provider, shown, reason)
            values ({ada}, {ada}, 'slack', '', null), ({bob}, {bob}, 'slack', '', 'merged')
        """,
    )
    assert await databases.copy(store.remove_destinations) == 1
    assert await databases.read("select user_id from destinations") == {("bob",), ("cy",)}


async def test_only_a_completed_erasure_ends_a_wait(databases):
    """An erasure that still waits keeps its last notifications. Unknown and erased users get none."""
    await databases.fill(
        both="""
            insert into pending_erasures (erasure_id, user_id, notification_ids, erase_by, actor)
            select id, id, array[id], now(), 'key' from unnest(array[{ada}, {bob}]) as id
        """,
        old="""
            delete from pending_erasures where user_id = {ada};
            insert into erasures (user_id, erased_at) select unnest(array[{ada}, {erased}, {later}]), now()
        """,
    )
    assert await databases.copy(store.request_erasures) == 1
    found = await databases.read("select user_id, notification_ids[1] from pending_erasures")
    assert found == {("ada", None), ("bob", "bob")}
