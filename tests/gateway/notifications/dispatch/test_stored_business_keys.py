"""The migration that gives each user a row for a `dedupe_key`."""

from importlib.resources import files
from uuid import UUID

import asyncpg

from support.servers import create_database, provision

MIGRATION = "0095_dedupe_by_user.sql"
STORED = """
create function pg_temp.id(number int) returns uuid return lpad(number::text, 32, '0')::uuid;
insert into notifications (
    id, owner, request_id, channel, user_id, template_id, status, message, headers, accepted_at, updated_at
)
select pg_temp.id(n), 'shop', n::text, 'email', 'ada', '', 'sent', '{}', '{}', now(), now()
from generate_series(1, 3) as n;
insert into dedupe_keys (owner, key, notification_id, expires_at) values
    ('shop', 'single', pg_temp.id(1), now() + interval '1 day'),
    ('shop', 'shared', pg_temp.id(2), now() + interval '1 day'),
    ('shop', 'expired', pg_temp.id(3), now()),
    ('shop', 'first deleted', pg_temp.id(4), now() + interval '1 day');
insert into dedupe_recipients values
    (pg_temp.id(2), 'bo', pg_temp.id(5), now() + interval '1 day'),
    (pg_temp.id(3), 'bo', pg_temp.id(6), now()),
    (pg_temp.id(4), 'bo', pg_temp.id(7), now() + interval '1 day');
"""


async def test_users_keep_their_keys(postgres_admin_url):
    """The first user of a key and those who joined it each hold it, with their own notification."""
    folder = files("tidings.gateway") / "migrations"
    connection = await asyncpg.connect(await provision(await create_database(postgres_admin_url), "gateway"))
    try:
        await connection.execute("set search_path to gateway")
        for name in sorted(one.name for one in folder.iterdir() if one.name < MIGRATION):
            await connection.execute((folder / name).read_text())
        await connection.execute(STORED)
        await connection.execute((folder / MIGRATION).read_text())
        rows = await connection.fetch("select key, user_id, notification_id from dedupe_keys")
    finally:
        await connection.close()
    assert set(map(tuple, rows)) == {
        ("single", "ada", UUID(int=1)),
        ("shared", "ada", UUID(int=2)),
        ("shared", "bo", UUID(int=5)),
        ("first deleted", "bo", UUID(int=7)),
    }
