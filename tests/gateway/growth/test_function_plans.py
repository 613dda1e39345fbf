"""The plans of statements that call shared SQL functions."""

import pytest

from gateway.growth.sending_rows import new_database

CALLS = [
    "reach_of(n.id, n.status, n.reason)",
    "repeats_of(n.id)",
    "recipient_in(n.broadcast_id, n.user_id)",
    "other_notification_in(n.broadcast_id, n.user_id, n.id)",
    "included_in(n.id, n.message, n.user_id)",
]


@pytest.fixture
async def database(postgres_admin_url):
    async with new_database(postgres_admin_url) as database:
        yield database


async def test_shared_look_ups_are_inlined(database):
    """PostgreSQL plans each shared look-up as a part of its caller, instead of calling it for each row."""
    for call in CALLS:
        rows = await database.fetch(f"explain select its.* from notifications n cross join {call} as its")  # noqa: S608 - constants of ours
        plan = "\n".join(row[0] for row in rows)
        assert f"Function Scan on {call.partition('(')[0]}" not in plan
