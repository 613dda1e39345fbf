"""A row that another transaction has locked only fails the requests that need it."""

import asyncio
from uuid import uuid4

import pytest

from gateway.keys import add_key
from gateway.sending.accept.crowds import FOLLOWERS, PATH
from support.locks import until_waiting, waiting_sessions
from support.polling import eventually
from support.timeouts import TIMEOUT
from support.world import fresh_address


async def test_hanging_events_leave_connections_for_other_requests(gateway, users_admin, new_body):
    """The requests have the same API key and priority, and the user service has no shared connection left."""
    async with asyncio.TaskGroup() as tasks, users_admin.transaction():
        await users_admin.execute("lock table users.followers")
        bodies = [new_body(user_id=None, to=FOLLOWERS, topic="order/1") for _ in range(8)]
        events = [tasks.create_task(gateway.post(PATH, json=body)) for body in bodies]
        await until_waiting(users_admin, "from followers", sessions=7)
        assert (await gateway.post(PATH, json=new_body(user_id=None, to=fresh_address()))).status_code == 202
        assert not any(event.done() for event in events)


async def test_unchanged_user_is_found_while_an_index_is_built(gateway, users_admin, new_body):
    """A plain `create index` only blocks writes."""
    ada = {"external_id": str(uuid4()), "email": fresh_address()}
    assert (await gateway.post(PATH, json=new_body(user_id=None, to=ada))).status_code == 202
    async with users_admin.transaction():
        await users_admin.execute("lock table users.users in share mode")
        assert (await gateway.post(PATH, json=new_body(user_id=None, to=ada))).status_code == 202


async def test_locked_user_fails_no_other_recipient(gateway, users_admin, new_body):
    """The other items of the batch are accepted. After the lock has ended, the user can be changed."""
    ada = {"external_id": str(uuid4()), "email": fresh_address()}
    assert (await gateway.post(PATH, json=new_body(user_id=None, to=ada))).status_code == 202
    items = [new_body(user_id=None, to=to) for to in (ada | {"name": "Ada"}, fresh_address())]
    async with users_admin.transaction():
        await users_admin.execute(
            "select from users.users where external_id = $1 for update", ada["external_id"]
        )
        locked, other = (await gateway.post(f"{PATH}/batch", json={"notifications": items})).json()["items"]
    assert (locked["problem"]["code"], other.get("problem")) == ("users_unavailable", None)
    assert "has locked this user" in locked["problem"]["detail"]
    assert (await gateway.post(PATH, json=items[0])).status_code == 202


@pytest.mark.parametrize("table", ["idempotency_keys", "dedupe_keys"])
async def test_locked_key_fails_no_other_caller(open_gateway, admin, new_body, table):
    """Requests that shared the commit are accepted, and do not count as repeated."""
    other = {"Authorization": f"Bearer {await add_key(admin, 'notifications:write')}"}
    fields = {"dedupe_key" if table == "dedupe_keys" else "request_id": str(uuid4())}
    async with open_gateway(database_seconds=3) as gateway:
        first = (await gateway.post(PATH, json=new_body(**fields))).json()["id"]
        assert (await gateway.post(PATH, json=new_body(), headers=other)).status_code == 202
        # A `dedupe_key` in use is only read, so its lock stops no one.
        await admin.execute("update dedupe_keys set expires_at = now() where notification_id = $1", first)
        async with admin.transaction():
            await admin.execute(f"delete from {table} where notification_id = $1", first)  # noqa: S608 - a constant of ours
            locked, free = await asyncio.gather(
                gateway.post(PATH, json=new_body(**fields)),
                gateway.post(PATH, json=new_body(), headers=other),
            )
    assert (locked.status_code, free.status_code) == (503, 202)
    assert not any("replayed" in name for name in free.headers)


async def test_import_that_waits_for_a_user_gives_way(gateway, world, users_admin, new_body):
    """A new recipient is accepted although the import has the same address. The import names the lock."""
    ada, new = fresh_address(), fresh_address()
    assert (await gateway.post(PATH, json=new_body(user_id=None, to=ada))).status_code == 202
    file = {"content": f"email,name\n{ada},Ada\n{new},Bo\n", "headers": {"Content-Type": "text/csv"}}

    async def has_waited():
        return importing.done() or await waiting_sessions(users_admin, "for no key update")

    async with users_admin.transaction():
        await users_admin.execute("select from users.users where email = $1 for update", ada)
        importing = asyncio.create_task(world.users.http.post("/users/import", timeout=TIMEOUT, **file))
        await eventually(has_waited)
        assert (await gateway.post(PATH, json=new_body(user_id=None, to=new))).status_code == 202
        assert "has locked data of these users" in (await importing).text
