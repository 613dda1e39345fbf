"""The look-up of earlier requests stays cheap while its tables grow."""

import asyncpg
import pytest

ROWS = 2_000
FILL = """
with keys as (
    insert into idempotency_keys
    select '', n::text, '', gen_random_uuid(), now(), n::text, now() + n * interval '1 s', true
    from generate_series($1::int, $2::int) as n returning *
), responses as (
    insert into stored_responses select owner, key, expires_at, '' from keys
)
insert into notifications (
    id, owner, request_id, channel, user_id, template_id, status, message, headers, accepted_at, updated_at
)
select notification_id, owner, key, 'email', '', '', 'sent', '{}', '{}', now(), now() from keys
"""
LOOK_UP = "select response is not null and not scheduled from receipts_of(array[''], array['1'])"
READ = """
select sum(pg_stat_get_xact_tuples_returned(oid)) from pg_class where relnamespace = 'gateway'::regnamespace
"""


@pytest.mark.parametrize("known_rows", [0, 5])
async def test_receipts_are_found_by_key(module_database, known_rows):
    """A plan that was made for small tables reads only the rows of the wanted key."""
    connection = await asyncpg.connect(module_database, server_settings={"search_path": "gateway"})
    try:
        await connection.execute("vacuum idempotency_keys, stored_responses, notifications")
        await connection.execute("begin")
        await connection.execute(FILL, 1, known_rows)
        await connection.execute("analyze idempotency_keys, stored_responses, notifications")
        await connection.execute(LOOK_UP)
        await connection.execute(FILL, known_rows + 1, ROWS)
        before = await connection.fetchval(READ)
        assert await connection.fetchval(LOOK_UP)
        assert await connection.fetchval(READ) - before < 10
    finally:
        await connection.close()
