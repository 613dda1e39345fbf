"""SQL that stores messages as they arrive."""

from collections.abc import Sequence
from datetime import datetime
from time import monotonic
from typing import NamedTuple
from uuid import UUID

from asyncpg import LockNotAvailableError

from tidings.inbox.people import NOTIFY, Person
from tidings.kit.postgres.stores import SqlStore

BATCH_TIMEOUT = 5.0
"""How long a batch may take, before its messages are retried."""


class Arrival(NamedTuple):
    """A message for a person. `content` is JSON."""

    user_id: UUID
    id: UUID
    sandbox: bool
    category: str
    content: str
    expires_at: datetime | None
    topic: str | None
    request_id: str | None = None
    owner: str | None = None


class Arrived(NamedTuple):
    """The owner of an inbox that got messages, with the revisions of its last message before and after."""

    person: Person
    before: int
    after: int


class ArrivalStore(SqlStore):
    """Stores messages, many in one statement. A message that is stored already changes nothing."""

    async def ping(self) -> None:
        """Raise unless PostgreSQL responds."""
        await self._database.ping()

    async def add(self, arrivals: Sequence[Arrival], lock_seconds: float) -> list[Arrived] | None:
        """Add messages and notify open streams. Returns the changed inboxes; None if one stays locked."""
        columns = [list(column) for column in zip(*arrivals, strict=True)]
        began = monotonic()
        try:
            rows = await self._database.fetch(_ADD, *columns, f"{lock_seconds}s", timeout=BATCH_TIMEOUT)
        except LockNotAvailableError:
            return None
        if not rows:  # all were stored already, so the statement has committed nothing
            await self._database.barrier.confirm_reads(since=began)
        return [
            Arrived(Person(row["user_id"], row["sandbox"]), row["latest"], row["revision"]) for row in rows
        ]


# Inboxes are locked in the order of their keys, as everywhere, which prevents deadlocks. `latest` is the last
# message from before this statement: marks also increment the revision, so it says nothing about arrivals.
# Setting `lock_timeout` here costs no round trip. It ends before the commit, where notifiers are serialised.
_ADD = f"""
with given as (
    select * from unnest(
        $1::uuid[], $2::uuid[], $3::boolean[], $4::text[], $5::text[], $6::timestamptz[], $7::text[],
        $8::text[], $9::text[]
    ) with ordinality
        as given (user_id, id, sandbox, category, content, expires_at, topic, request_id, owner, place)
    where (select set_config('lock_timeout', $10, true)) is not null
), fresh as (
    select *, row_number() over (partition by user_id, sandbox order by place) as step,
        count(*) over (partition by user_id, sandbox) as added
    from given
    where not exists (select from items where items.user_id = given.user_id and items.id = given.id)
), owners as (
    insert into inboxes as held (user_id, sandbox, revision)
    select user_id, sandbox, count(*) from fresh group by user_id, sandbox order by user_id, sandbox
    on conflict (user_id, sandbox) do update set revision = held.revision + excluded.revision
    returning user_id, sandbox, revision
), stored as (
    insert into items (
        user_id, id, sandbox, arrived, category, content, created_at, expires_at, topic, request_id, owner
    )
    select user_id, id, sandbox, revision - added + step, category, content, now(), expires_at, topic,
        request_id, owner
    from fresh join owners using (user_id, sandbox)
    on conflict do nothing
)
select user_id, sandbox, revision, (select {NOTIFY} from owners), coalesce((
    select max(arrived) from items where items.user_id = owners.user_id and items.sandbox = owners.sandbox
), 0) as latest, (select set_config('lock_timeout', '0', true) from owners having count(*) > 0)
from owners
"""
