"""SQL for replies. Triggers empty a deleted reply, and delete the replies of erased users."""

from collections.abc import Sequence
from datetime import timedelta
from hashlib import sha256
from typing import Final, NamedTuple
from uuid import UUID

import asyncpg
import msgspec

from tidings.contracts.replies import NewReply, Reply
from tidings.kit.audit.store import record
from tidings.kit.ids import new_id
from tidings.kit.postgres.database import Connection, Database
from tidings.kit.postgres.parameters import NamedStatement

BATCH: Final = 2_000

_HOLDS = "erased_at is null and not is_unconfirmed(confirmations, phone)"
# The lock makes an erasure wait, so that it finds the reply.
_LOCK_USERS = f"""
    select id, {_HOLDS} as holds from users where phone = $1 and erased_at is null order by id for share
"""
_ADD = NamedStatement("""
    insert into replies (
        id, digest, phone, "to", text, provider, received_at, media, treated_as, advertising_sender,
        user_id, sharer_ids, unconfirmed_ids
    )
    values ($id, $digest, $phone, $to, $text, $provider, $received_at, $media, $treated_as,
        $advertising_sender, $user_id, $sharer_ids, $unconfirmed_ids)
    on conflict (digest) do nothing
""")
_PAGE = """
    select *, (
        select entry.id from suppressed_phones as entry
        where entry.phone = replies.phone and (expires_at is null or expires_at > now())
            and (reason = 'stopped' or reason = 'unsubscribe' and advertising_sender is not null)
        order by reason limit 1
    ) as suppression_id
    from replies
    where deleted_at is null and ($1::text is null or phone = $1) and ($2::uuid is null or id < $2)
    order by id desc limit $3
"""
_OWN_IDS = "select $1::uuid || array(select id from users where merged_into = $1) as ids"
_OF_USER = f"""
    with person as (select phone from users where id = $1 and {_HOLDS}), own as ({_OWN_IDS})
    select replies.* from replies where user_id = $1
    union select replies.* from replies, own
    where sharer_ids && ids and (sharer_ids || unconfirmed_ids) <@ ids
    union select replies.* from replies join person using (phone), own
    where user_id is null and sharer_ids is null and coalesce(unconfirmed_ids <@ ids, true)
        and not exists (select from users where phone = person.phone and erased_at is null and id <> $1)
    order by id
"""
_ANY_UNCONFIRMED = """
    select exists (
        select from users join replies using (phone)
        where users.id = any($1) and is_unconfirmed(confirmations, users.phone)
            and user_id is null and (sharer_ids is null or users.id = any(unconfirmed_ids))
    )
"""
# For `exists`, PostgreSQL would expect an early match, and read all replies instead of the index of sharers.
_ANY_SHARED = f"""
    select (
        select count(*) > 0 from replies, ({_OWN_IDS}) as own
        where sharer_ids && ids and not (sharer_ids || unconfirmed_ids) <@ ids
    ) or exists (
        select from users join replies using (phone), ({_OWN_IDS}) as own
        where users.id = $1 and unconfirmed_ids && ids and not (sharer_ids || unconfirmed_ids) <@ ids
    )
"""
_DELETE = "update replies set deleted_at = now() where id = $1 and deleted_at is null returning id"
_EXPIRE = """
    update replies set deleted_at = now() where id = any(array(
        select id from replies where deleted_at is null and received_at < now() - $1::interval
        limit $2 for update skip locked
    )) returning id
"""
_DROP = """
    delete from replies where id = any(array(
        select id from replies where deleted_at < now() - $1::interval and not pending
        limit $2 for update skip locked
    )) returning id
"""


class _Owners(NamedTuple):
    """Whose a reply is, or may be."""

    user_id: UUID | None
    sharer_ids: list[UUID] | None
    unconfirmed_ids: list[UUID] | None


class ReplyStore:
    """The replies of the last `days`; 0 keeps all."""

    def __init__(self, database: Database, days: int) -> None:
        self._database = database
        self._days = days

    async def add(self, new: NewReply) -> None:
        """Store a reply. Storing it twice changes nothing."""
        digest = sha256(f"{new.provider}:{new.event_id}".encode()).digest()
        async with self._database.transaction() as connection:
            owners = await _lock_owners(connection, new.phone)
            bound = _ADD.bind(
                id=new_id(),
                digest=digest,
                phone=new.phone,
                to=new.to,
                text=new.text,
                provider=new.provider,
                received_at=new.at,
                media=new.media or None,
                treated_as=new.treated_as,
                advertising_sender=new.advertising_sender,
                **owners._asdict(),
            )
            await connection.execute(*bound)

    async def page(self, phone: str | None, *, before: UUID | None, limit: int) -> list[Reply]:
        """Replies, newest first, from the one that follows `before`."""
        return _to_replies(await self._database.fetch(_PAGE, phone, before, limit))

    async def delete(self, reply_id: UUID, *, actor: str) -> None:
        """Delete a reply. Deleting it twice is not an error."""
        async with self._database.transaction() as connection:
            if await connection.fetchval(_DELETE, reply_id):
                await record(connection, actor, "reply.deleted", str(reply_id))

    async def delete_old(self) -> None:
        """Delete replies after their time, and the empty rows of deleted ones after a day."""
        for statement, days in ((_EXPIRE, self._days), (_DROP, 1)):
            while days:
                async with self._database.transaction() as connection:
                    if len(await connection.fetch(statement, timedelta(days=days), BATCH)) < BATCH:
                        break


async def _lock_owners(connection: Connection, phone: str) -> _Owners:
    """Lock the users with a number; returns its only user, or else all who share it."""
    rows = await connection.fetch(_LOCK_USERS, phone)
    ids = [row["id"] for row in rows if row["holds"]]
    if unconfirmed_ids := [row["id"] for row in rows if not row["holds"]]:
        return _Owners(None, ids or None, unconfirmed_ids)
    if len(ids) > 1:
        return _Owners(None, ids, None)
    return _Owners(next(iter(ids), None), None, None)


async def replies_of(connection: Connection, user_id: UUID) -> list[Reply]:
    """The replies that an erasure of this user would delete, except those that may be another user's."""
    return _to_replies(await connection.fetch(_OF_USER, user_id))


async def has_shared_replies(connection: Connection, user_id: UUID) -> bool:
    """Whether replies came from a number that this user shared with others, so that they are in no export."""
    return bool(await connection.fetchval(_ANY_SHARED, user_id))


async def has_unconfirmed_replies(connection: Connection, user_ids: Sequence[UUID]) -> bool:
    """Whether replies that may be these users' came from a number that they have not confirmed."""
    return bool(await connection.fetchval(_ANY_UNCONFIRMED, user_ids))


def read_reply(row: asyncpg.Record) -> Reply:
    """The reply in a row that is not deleted."""
    return msgspec.convert({name: value for name, value in row.items() if value is not None}, Reply)


def _to_replies(rows: Sequence[asyncpg.Record]) -> list[Reply]:
    return [read_reply(row) for row in rows]
