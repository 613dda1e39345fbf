"""A change reaches only its own messages: none of another person, and none across the sandbox."""

import json
from datetime import timedelta
from uuid import UUID, uuid5

import pytest

from support.servers import PATIENCE, open_schema
from tidings.contracts.users.people import Erasure
from tidings.inbox.arrivals.store import Arrival, ArrivalStore
from tidings.inbox.items.store import ItemStore, Marks
from tidings.inbox.merges.store import MergeStore
from tidings.inbox.people import Part, Person
from tidings.inbox.retention.store import RetentionStore
from tidings.kit.errors import NotFound
from tidings.kit.ids import now

ADA, BOB, GUEST, OTHER = (UUID(int=number) for number in range(1, 5))
OWNERS = {
    Person(ADA, sandbox=False): "ada",
    Person(ADA, sandbox=True): "ada's tests",
    Person(BOB, sandbox=False): "bob",
    Person(BOB, sandbox=True): "bob's tests",
}
LIVE = Part(Person(ADA, sandbox=False))
KINDS = ["old", "expired", "withdrawn", "expiring", "new"]
"""The messages in each inbox, in the order of their arrival. Their categories have these names."""
READ = Marks(seen=True, read=True, archived=None)
CONTENT = json.dumps({"title": "Join?", "body": "", "actions": [{"id": "agree", "title": "Yes"}]})
AGE = """
    update items set hidden = category = 'withdrawn',
        created_at = now() - case category when 'old' then interval '31 days' else '29 days' end,
        expires_at = case category when 'expired' then now() when 'expiring' then now() + '1 day' end;
    insert into presses select user_id, id, 'refuse' from items where category = 'expiring'
"""
ROWS = """
    select user_id, sandbox, category, items::text from items
    union all select user_id, sandbox, 'inbox', inboxes::text from inboxes
    union all select user_id, sandbox, 'press of ' || category, presses::text
    from presses join items using (user_id) where id = item_id
"""


def id_of(kind, *, sandbox=False):
    """Ada's and Bob's messages have the same ids, as the copies of a message have during a merge."""
    return uuid5(UUID(int=sandbox), kind)


def named(owners, *kinds):
    return {(owner, kind) for owner in owners for kind in kinds}


class Tables:
    """The tables of an inbox service, which note the rows that a step changes."""

    def __init__(self, database):
        self.database = database
        self.items = ItemStore(database)
        self.retention = RetentionStore(database)
        self.merges = MergeStore(database)
        self._before = set()

    async def deliver(self, person, *kinds):
        arrivals = [
            Arrival(
                person.user_id, id_of(kind, sandbox=person.sandbox), person.sandbox, kind, CONTENT, None, None
            )
            for kind in kinds
        ]
        await ArrivalStore(self.database).add(arrivals, PATIENCE)

    async def changed(self):
        """The owner and the kind of Ada's and Bob's rows that have changed since the last call."""
        after = {tuple(row) for row in await self.database.fetch(ROWS)}
        rows = self._before ^ after
        self._before = after
        return {(OWNERS[row[:2]], row[2]) for row in rows if row[:2] in OWNERS}


@pytest.fixture(scope="module")
async def database(service_database):
    async with open_schema(await service_database("inbox"), "inbox") as database:
        yield database


@pytest.fixture
async def tables(database):
    """Four inboxes with a message of each kind."""
    await database.execute("delete from items; delete from inboxes; delete from merges; delete from erased")
    tables = Tables(database)
    for person in OWNERS:
        await tables.deliver(person, *KINDS)
    await database.execute(AGE)
    await tables.changed()
    return tables


ALL_IDS = [id_of(kind, sandbox=sandbox) for kind in KINDS for sandbox in (False, True)]
CHANGES = {
    "mark one": (lambda tables: tables.items.change(LIVE, id_of("new"), READ), ["new"]),
    "press": (lambda tables: tables.items.click(LIVE, id_of("new"), "agree"), ["new", "press of new"]),
    "mark by ids": (
        lambda tables: tables.items.mark(LIVE, READ, ids=ALL_IDS, up_to=None),
        ["old", "expiring", "new"],
    ),
    "mark a category": (
        lambda tables: tables.items.mark(LIVE._replace(category="old"), READ, ids=None, up_to=id_of("new")),
        ["old"],
    ),
    "trim": (lambda tables: tables.retention.trim([LIVE.person], most=3), ["old", "expired"]),
}


@pytest.mark.parametrize("name", CHANGES)
async def test_change_stays_in_its_inbox(tables, name):
    """Only the chosen messages and the revision of their inbox change. A repetition changes nothing."""
    change, kinds = CHANGES[name]
    for expected in (named(["ada"], "inbox", *kinds), set()):
        await change(tables)
        assert await tables.changed() == expected


async def test_withdrawal_hides_one_visible_message(tables):
    """A test key reaches no live message, and no key reaches one that is gone."""
    for kind, only_tests in (("new", True), ("expired", False), ("withdrawn", False)):
        with pytest.raises(NotFound):
            await tables.items.withdraw(ADA, id_of(kind), only_tests=only_tests, actor="key")
    await tables.items.withdraw(ADA, id_of("new"), only_tests=False, actor="key")
    assert await tables.changed() == named(["ada"], "new", "inbox")


async def test_closure_hides_only_the_messages_of_its_user(tables):
    """Late messages are only hidden in an inbox that 1.x has closed."""
    await tables.database.execute("update inboxes set closed_before = $1 where not sandbox", UUID("f" * 32))
    await tables.database.execute(
        "update inboxes set closed_before = null where sandbox or user_id = $1", BOB
    )
    for person in OWNERS:
        await tables.deliver(person, "late")
    found = await tables.database.fetch("select user_id, sandbox, hidden from items where category = 'late'")
    assert {Person(*row[:2]): row["hidden"] for row in found} == {one: one == LIVE.person for one in OWNERS}


async def test_retention_removes_only_expired_and_old_messages(tables):
    """Each job then reports that it has no more work."""
    assert [await tables.retention.hide_expired() for _ in range(2)] == [True, False]
    assert await tables.changed() == named(OWNERS.values(), "expired", "inbox")
    assert [await tables.retention.delete_old(days=30) for _ in range(2)] == [True, False]
    assert await tables.changed() == named(OWNERS.values(), "old", "inbox")


async def test_erasure_spares_other_users(tables):
    """Later checks only visit the users who are due, and end when their time is over."""
    database = tables.database
    await tables.retention.erase([Erasure(number=1, user_id=ADA, erased_at=now())])
    assert await tables.changed() == named(["ada", "ada's tests"], *KINDS, "inbox", "press of expiring")

    day = timedelta(days=1)
    for user_id, due_in, ends_in in ((BOB, day, 2 * day), (GUEST, -day, day), (OTHER, -day, -day)):
        await database.execute(
            "insert into erased values ($1, $2, $3)", user_id, now() + due_in, now() + ends_in
        )
    await tables.retention.erase_stragglers()

    assert await tables.changed() == set()
    assert {row["user_id"] for row in await database.fetch("table erased")} == {ADA, BOB, GUEST}


async def test_merge_changes_only_the_newer_messages_of_the_remaining_user(tables):
    """A copy passes on its own marks and presses. Bob's messages stay, although they have the same ids."""
    database = tables.database
    await tables.deliver(Person(BOB, sandbox=False), "moved")
    await tables.deliver(Person(GUEST, sandbox=False), "moved", "new")
    await tables.deliver(Person(OTHER, sandbox=False), "of another merge")
    await tables.deliver(Person(ADA, sandbox=True), "newer")
    for user_id, kind, action in ((GUEST, "moved", "a"), (GUEST, "new", "b"), (BOB, "new", "c")):
        await database.execute("insert into presses values ($1, $2, $3)", user_id, id_of(kind), action)
    await database.execute("update items set read_at = now() where user_id = $1", GUEST)
    await database.execute("insert into merges values (1, $1, $2), (2, $3, $4)", OTHER, BOB, GUEST, ADA)
    await database.execute("insert into erased values (gen_random_uuid(), now(), now())")
    await tables.changed()

    assert [await tables.merges.apply_next(ADA) is None for _ in range(2)] == [False, True]

    moved = named(["ada"], "moved", "new", "press of moved", "press of new", "inbox")
    assert await tables.changed() == moved | {("ada's tests", "inbox")}
    pressed = await database.fetch("select action from presses where user_id = $1 order by action", ADA)
    assert [row["action"] for row in pressed] == ["a", "b", "refuse", "refuse"]
    await tables.deliver(LIVE.person, "later")
    assert [row["user_id"] for row in await database.fetch("select * from merges where is_due")] == [OTHER]


async def test_merge_keeps_the_sandbox_apart(tables):
    """Messages on both sides move to the end of their own inbox, whose revision grows by their number."""
    await tables.deliver(Person(GUEST, sandbox=False), "first", "second")
    await tables.deliver(Person(GUEST, sandbox=True), "test")
    await tables.database.execute("insert into merges values (1, $1, $2)", GUEST, ADA)

    arrived = await tables.merges.apply_next()

    assert {one.person.sandbox: one.after - one.before for one in arrived} == {False: 2, True: 1}
    moved = named(["ada"], "first", "second", "inbox") | named(["ada's tests"], "test", "inbox")
    assert await tables.changed() == moved


async def test_merge_into_an_erased_user_deletes_only_the_merged_messages(tables):
    """The erasure came first, so the merge has to delete them."""
    await tables.database.execute("insert into merges values (1, $1, $2)", ADA, GUEST)
    await tables.database.execute("insert into erased values ($1, now(), now())", GUEST)

    assert await tables.merges.apply_next() == []
    assert await tables.changed() == named(["ada", "ada's tests"], *KINDS, "inbox", "press of expiring")
