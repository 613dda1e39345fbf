"""Opt-outs from before they had a table."""

from uuid import uuid4

import pytest

from support.polling import eventually

pytestmark = pytest.mark.expensive

REFUSED = '{"email": true, "push": true, "categories": {"marketing": {"email": false, "push": null}}}'
ADD = "insert into users (id, email, preferences) values ($1, $2, $3)"
NOTE = """
insert into audit_log (id, at, actor, action, subject, detail)
values ($1, now(), $2, 'preferences.changed', $3, '{"fields": ["categories"]}')
"""


async def store(connection, email, preferences, changed_by=None):
    """Store a user as the first release did."""
    user_id = uuid4()
    await connection.execute(ADD, user_id, email, preferences)
    if changed_by:
        await connection.execute(NOTE, uuid4(), changed_by, str(user_id))
    return user_id


async def gets_news(client, user_id):
    contact = (await client.get(f"/users/{user_id}/contact")).json()["preferences"]
    return contact["categories"].get("marketing", {}).get("email") is not False


async def add(client, email):
    return (await client.post("/users", json={"email": email})).json()["id"]


async def test_opt_outs_of_recipients(users_connection, users_service):
    """They apply to all users with the address, and only opt-outs by callers can be replaced by callers."""
    twin = await store(users_connection, "ada@example.com", "{}")
    recipients = [
        await store(users_connection, "ada@example.com", REFUSED, "recipient"),
        await store(users_connection, "bob@example.com", REFUSED),  # the log no longer says who it was
    ]
    callers = await store(users_connection, "eve@example.com", REFUSED, "a key")
    async with users_service() as client:
        for user_id in (*recipients, callers):
            assert await gets_news(client, user_id) is False
            assert (await client.put(f"/users/{user_id}/preferences", json={})).status_code == 200
        assert [await gets_news(client, one) for one in (*recipients, callers)] == [False, False, True]

        async def noted():
            return not await gets_news(client, twin)

        await eventually(noted)
        assert await gets_news(client, await add(client, "Ada@example.com")) is False
