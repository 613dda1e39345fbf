"""SQL for the messages."""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

import msgspec

from tidings.kit.broker.port import Message
from tidings.kit.broker.postgres.schema import Connection
from tidings.kit.postgres.planner import BY_INDEX, NO_JIT, PLAN_ONCE, planner_sql

CHANNEL = "tidings_broker"
"""The NOTIFY channel; the payload is the queue's name."""

LEASE = 30.0
"""Seconds that a claim is valid without being renewed."""

Claimed = tuple[int, Message, int, int]
"""A row's seq, its message, the attempt, and the number of this delivery and earlier unsettled ones."""


class QueueState(NamedTuple):
    """A queue as one of its consumers sees it. `next_due_in` is the time until the next delay ends."""

    has_due: bool
    next_due_in: float | None
    has_claimed: bool
    has_other_owners: bool


async def insert(connection: Connection, queue: str, messages: Sequence[Message]) -> None:
    """Store the messages and wake the queue's consumers, in one commit."""
    await connection.execute(
        """
        WITH stored AS (
            INSERT INTO broker.message (queue, id, body, headers)
            SELECT $1, * FROM unnest($2::text[], $3::bytea[], $4::json[]) RETURNING 1
        ) SELECT pg_notify($5, $1) FROM (SELECT count(*) FROM stored) AS done
        """,
        queue,
        [message.id for message in messages],
        [message.body for message in messages],
        [_as_json(message.headers) for message in messages],
        CHANNEL,
    )


async def check_publishing(connection: Connection, *, always_writes: bool = False) -> None:
    """Check that publishing works, by inserting and deleting a test message that no consumer sees.

    To spare an idle server's disk, the statement normally inserts no row, which still tests write access. It
    inserts one with `always_writes`, or if there is a synchronous standby that has to confirm writes.
    """
    await connection.execute(
        f"""
        INSERT INTO broker.message (queue, id, body, headers) SELECT '', '', '', 'null'
        WHERE {always_writes} OR current_setting('synchronous_standby_names') <> '';
        DELETE FROM broker.message WHERE queue = '' AND owner IS NULL
        """
    )


async def count_ready(connection: Connection, queue: str) -> int:
    """Messages that could be delivered now."""
    count: int = await connection.fetchval(
        "SELECT count(*) FROM broker.message WHERE queue = $1 AND owner IS NULL AND available_at <= now()",
        queue,
    )
    return count


async def count_delayed(connection: Connection, queue: str) -> int:
    """Messages that can only be delivered later."""
    count: int = await connection.fetchval(
        "SELECT count(*) FROM broker.message WHERE queue = $1 AND owner IS NULL AND available_at > now()",
        queue,
    )
    return count


async def register_consumer(connection: Connection, queue: str, owner: int) -> None:
    """Take two advisory locks: one marks `owner` as alive, and one counts as a consumer of the queue."""
    await connection.execute(
        "SELECT pg_advisory_lock($2), pg_advisory_lock(hashtext($1), ($2::bigint >> 31)::integer)",
        queue,
        owner,
    )


async def unregister_consumer(connection: Connection, queue: str, owner: int) -> None:
    await connection.execute(
        "SELECT pg_advisory_unlock($2), pg_advisory_unlock(hashtext($1), ($2::bigint >> 31)::integer)",
        queue,
        owner,
    )


async def count_consumers(connection: Connection, queue: str) -> int:
    count: int = await connection.fetchval(
        """
        SELECT count(*) FROM pg_locks
        WHERE locktype = 'advisory' AND objsubid = 2 AND classid = hashtext($1)::oid
            AND database = (SELECT oid FROM pg_database WHERE datname = current_database())
        """,
        queue,
    )
    return count


async def plan_once(connection: Connection) -> None:
    """Make this session reuse generic query plans with index scans.

    The message table may be empty when a statement is planned, and huge a second later.
    """
    await connection.execute(planner_sql(PLAN_ONCE | BY_INDEX | NO_JIT, local=False))


async def claim(connection: Connection, queue: str, owner: int, limit: int) -> list[Claimed]:
    """Lease the messages that have waited longest to `owner`."""
    rows = await connection.fetch(
        """
        UPDATE broker.message
        SET owner = $2, leased_until = now() + make_interval(secs => $4), hand_outs = hand_outs + 1
        WHERE seq = ANY(ARRAY(
            SELECT seq FROM broker.message
            WHERE queue = $1 AND owner IS NULL AND available_at <= now()
            ORDER BY available_at, seq LIMIT $3 FOR UPDATE SKIP LOCKED))
        RETURNING seq, id, body, headers, attempt, hand_outs
        """,
        queue,
        owner,
        limit,
        LEASE,
    )
    return sorted(
        (seq, Message(own_id, body, msgspec.json.decode(headers)), attempt, hand_outs)
        for seq, own_id, body, headers, attempt, hand_outs in rows
    )


async def read_queue_states(connection: Connection, consumers: Sequence[tuple[str, int]]) -> list[QueueState]:
    """The state of each consumer's queue. A consumer is given as its queue and its `owner`."""
    rows = await connection.fetch(
        """
        SELECT
            (SELECT true FROM broker.message WHERE queue = name AND owner IS NULL AND available_at <= now()
             ORDER BY available_at, seq LIMIT 1) IS NOT NULL,
            (SELECT extract(epoch FROM available_at - clock_timestamp())::float8 FROM broker.message
             WHERE queue = name AND owner IS NULL AND available_at > now()
             ORDER BY available_at, seq LIMIT 1),
            claimed.count > 0, claimed.by_others > 0
        FROM unnest($1::text[], $2::bigint[]) WITH ORDINALITY AS consumers (name, own, place), LATERAL (
            SELECT count(*), count(*) FILTER (WHERE owner <> own) AS by_others FROM broker.message
            WHERE queue = name AND owner IS NOT NULL
        ) AS claimed
        ORDER BY place
        """,
        [queue for queue, _ in consumers],
        [owner for _, owner in consumers],
    )
    return [QueueState(*row) for row in rows]


async def acknowledge(connection: Connection, owner: int, seqs: Sequence[int]) -> None:
    await connection.execute("DELETE FROM broker.message WHERE seq = ANY($1) AND owner = $2", seqs, owner)


async def requeue(connection: Connection, owner: int, seqs: Sequence[int]) -> None:
    """Make the messages available to any consumer immediately."""
    await connection.execute(
        """
        WITH returned AS (
            UPDATE broker.message SET owner = NULL, leased_until = NULL
            WHERE seq = ANY($1) AND owner = $2 RETURNING queue
        ) SELECT pg_notify($3, queue) FROM (SELECT DISTINCT queue FROM returned) AS queues
        """,
        seqs,
        owner,
        CHANNEL,
    )


async def delay(connection: Connection, owner: int, waits: Sequence[tuple[int, float, int, int]]) -> None:
    """Return messages to their queue, to be delivered after a delay.

    Each of the `waits` has the row's `seq`, the delay in seconds, the number of the next attempt, and the
    redelivery count.
    """
    seqs, seconds, attempts, returns = zip(*waits, strict=True)
    await connection.execute(
        """
        UPDATE broker.message AS m
        SET owner = NULL, leased_until = NULL, hand_outs = w.hand_outs, attempt = w.attempt,
            available_at = clock_timestamp() + make_interval(secs => w.seconds)
        FROM unnest($1::bigint[], $2::float8[], $3::integer[], $4::integer[])
            AS w(seq, seconds, attempt, hand_outs)
        WHERE m.seq = w.seq AND m.owner = $5
        """,
        seqs,
        seconds,
        attempts,
        returns,
        owner,
    )


async def dead_letter(
    connection: Connection, owner: int, failed_queue: str, letters: Sequence[tuple[int, dict[str, str]]]
) -> None:
    """Move messages to the failed queue. Each is given as its row's `seq` and its new headers."""
    await connection.execute(
        """
        WITH moved AS (
            UPDATE broker.message AS m
            SET queue = $1, headers = l.headers, attempt = 1, hand_outs = 0, available_at = now(),
                owner = NULL, leased_until = NULL
            FROM unnest($2::bigint[], $3::json[]) AS l(seq, headers)
            WHERE m.seq = l.seq AND m.owner = $4 RETURNING 1
        ) SELECT pg_notify($5, $1) FROM (SELECT count(*) FROM moved) AS done
        """,
        failed_queue,
        [seq for seq, _ in letters],
        [_as_json(headers) for _, headers in letters],
        owner,
        CHANNEL,
    )


async def renew(connection: Connection, queue: str, owner: int) -> None:
    """Extend the lease on all messages of `queue` that the consumer `owner` holds."""
    await connection.execute(
        """
        UPDATE broker.message SET leased_until = now() + make_interval(secs => $3)
        WHERE queue = $1 AND owner = $2
        """,
        queue,
        owner,
        LEASE,
    )


async def reclaim(connection: Connection, queue: str) -> bool:
    """Return messages to the queue if their owner is gone or has stopped renewing. True if there were any."""
    status = await connection.execute(
        """
        UPDATE broker.message SET owner = NULL, leased_until = NULL
        WHERE seq = ANY(ARRAY(
            SELECT seq FROM broker.message
            WHERE queue = $1 AND owner IS NOT NULL AND (
                leased_until < now() OR owner NOT IN (
                    SELECT classid::bigint << 32 | objid::bigint FROM pg_locks
                    WHERE locktype = 'advisory' AND objsubid = 1
                      AND database = (SELECT oid FROM pg_database WHERE datname = current_database())))
            FOR UPDATE SKIP LOCKED))
        """,
        queue,
    )
    return status != "UPDATE 0"


def _as_json(headers: Mapping[str, str]) -> str:
    return msgspec.json.encode(dict(headers)).decode()
