"""A merge covers every table that can contain the id of a user, and every column of a user."""

from uuid import uuid4

from tidings.kit.postgres.urls import connected
from tidings.users.merges.rules import COMBINED_COLUMNS
from users.conftest import fresh_phone
from users.test_merges import add_audience, add_destination, add_device, choose, merge, post
from users.test_replies import receive

ID_COLUMNS = """
    select table_name || '.' || column_name from information_schema.columns
    where table_schema = 'users' and column_name <> 'id' and (udt_name ~ 'uuid' or column_name ~ 'user')
"""
NOT_MOVED = {
    "broadcast_lists.broadcast_id": "not a user",
    "pending_erasures.erasure_id": "not a user",
    "pending_erasures.notification_ids": "not a user",
    "pending_erasures.user_id": "such a user cannot be merged",
    "suppressions.tried_by": "not a user",
    "merges.user_id": "history",
    "merges.merged_into": "history",
    "push_tokens.moved_from": "history",
    "replies.sharer_ids": "exports and erasures also look for the merged ids",
    "replies.unconfirmed_ids": "exports and erasures also look for the merged ids",
    "erasures.user_id": "other services need each id",
    "moves.user_id": "other services need each id",
    "opt_outs_to_spread.user_id": "the merge spreads the opt-outs itself",
}


async def store_all_kinds_of_data(users, add_user):
    phone = fresh_phone()
    details = {"name": "Ada", "phone": phone, "confirmed": True, "attributes": {"plan": "pro"}}
    user_id = await add_user(external_id=uuid4().hex, **details)
    await merge(users, user_id, await add_user())
    left_list = await add_audience(users)
    for action in ("subscribe", "unsubscribe"):
        await post(users, f"/audiences/{left_list}/{action}", {"to": user_id, "category": "marketing"})
    await choose(users, user_id, email=False)
    await receive(users, phone, "Hello")
    await post(users, f"/audiences/{await add_audience(users)}/members", {"add": [user_id]})
    await post(users, "/topics/a/followers", {"add": [user_id]})
    await post(users, f"/users/{user_id}/mutes", {"add": [{"topic": "a"}]})
    for path in ("kept", "removed"):
        device = await add_device(users, user_id)
        destination = await add_destination(users, user_id, path)
    await users.delete(f"/users/{user_id}/tokens/{device['id']}")
    await users.post(
        "/destination-changes/gone", json={"user_id": user_id, "id": destination, "reason": "gone"}
    )
    return user_id


async def columns_with(connection, columns, user_id):
    search = "select true from users.{} where strpos({}::text, $1) > 0"
    return {one for one in columns if await connection.fetchval(search.format(*one.split(".")), user_id)}


async def test_no_table_keeps_a_merged_id(users, users_settings, add_user):
    """A new table needs a statement in merges/store.py and a row in this test, or a reason in `NOT_MOVED`."""
    into = await add_user(external_id=uuid4().hex)
    other = await store_all_kinds_of_data(users, add_user)
    async with connected(users_settings.database_url) as connection:
        columns = {row[0] for row in await connection.fetch(ID_COLUMNS)} - NOT_MOVED.keys()
        assert await columns_with(connection, columns, other) == columns
        await merge(users, into, other)
        assert await columns_with(connection, columns, other) == set()
        assert await columns_with(connection, columns, into) == columns
        row = await connection.fetchrow("select * from users.users where id = $1", other)
    filled = {name for name, value in row.items() if value and value != "{}" and not name.endswith("_at")}
    assert filled == {"id", "external_id", "merged_into"}
    # A new column of `users` needs a rule in merges/rules.py, unless each row keeps its own value.
    own = {"id", "merged_into", "created_at", "updated_at", "erased_at", "taken_over_at"}
    assert set(row.keys()) == {*COMBINED_COLUMNS, *own}
