"""The table with the messages. The first use of the broker creates it."""

import asyncpg

type Connection = asyncpg.Connection[asyncpg.Record]

_LOCK = 0x7469_6469_6E67_73  # "tidings": any number that no other program locks

# If the role may not create schemas, the schema exists already, and `IF NOT EXISTS` would still fail.
_SCHEMA = """
DO $$ BEGIN
    IF to_regnamespace('broker') IS NULL THEN CREATE SCHEMA broker; END IF;
END $$;

CREATE TABLE IF NOT EXISTS broker.message (
    seq          bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    queue        text NOT NULL,
    id           text NOT NULL,
    body         bytea NOT NULL,
    headers      json NOT NULL,
    attempt      integer NOT NULL DEFAULT 1,
    hand_outs    integer NOT NULL DEFAULT 0,
    available_at timestamptz NOT NULL DEFAULT now(),
    owner        bigint,
    leased_until timestamptz
) WITH (fillfactor = 80, autovacuum_vacuum_scale_factor = 0.02, autovacuum_vacuum_threshold = 1000);

COMMENT ON COLUMN broker.message.hand_outs IS 'since it was last settled';
COMMENT ON COLUMN broker.message.owner IS 'advisory lock that the consumer holds while it lives';

CREATE INDEX IF NOT EXISTS message_waiting ON broker.message (queue, available_at, seq) WHERE owner IS NULL;
CREATE INDEX IF NOT EXISTS message_leased ON broker.message (queue) WHERE owner IS NOT NULL;
"""
# Separate, because a schema of release 1.0 lacks only this table, and the statements above lock messages.
# An even older schema can have messages for callbacks, which the gateway's migration makes due instead.
_SINCE_1_0 = """
CREATE TABLE IF NOT EXISTS broker.installation (owner text PRIMARY KEY, id text NOT NULL);
DELETE FROM broker.message WHERE queue = 'callbacks.queue';
"""


async def ensure_schema(connection: Connection) -> None:
    """Create missing tables. If several processes start together, only one does this."""
    if await connection.fetchval(
        "SELECT to_regclass('broker.installation') IS NOT NULL "
        "AND to_regclass('broker.message_leased') IS NOT NULL"
    ):
        return
    async with connection.transaction():
        await connection.execute("SELECT pg_advisory_xact_lock($1)", _LOCK)
        if await connection.fetchval("SELECT to_regclass('broker.message_leased') IS NULL"):
            await connection.execute(_SCHEMA)
        await connection.execute(_SINCE_1_0)
