"""The changes that callbacks announce. Each is stored in the transaction that makes it.

A change is listed until a gateway has applied it. Only gateways use these paths, and do not forward them.
"""

from typing import Final
from uuid import UUID

import msgspec
from litestar.di import NamedDependency
from litestar.params import JSONBody

from tidings.contracts.changes import AppliedChanges, Changes, DestinationNews
from tidings.contracts.users.destinations import Destination
from tidings.kit.http.requests import POLLED
from tidings.kit.http.routes import Routes
from tidings.kit.ids import new_id
from tidings.kit.postgres.database import Connection, Database
from tidings.kit.security.auth import only_services, requires
from tidings.users.replies.store import read_reply

PAGE: Final = 200

_ANY = "select exists (select from replies where pending) or exists (select from destination_news)"
_REPLIES = "select * from replies where pending order by id limit $1"
# If a slow gateway announces a reply after its deletion, the deletion becomes pending again.
_REPLIES_APPLIED = """
    update replies set pending = deleted_at is not null and id = any($1::uuid[])
    where id = any(array(select id from replies where id = any($1 || $2::uuid[]) order by id for update))
"""
_ADD_REMOVAL = "insert into destination_news (id, user_id, destination, reason) values ($1, $2, $3, $4)"
_REMOVALS = """
    select id, user_id::text, destination, reason, removed_at from destination_news order by id limit $1
"""
_REMOVALS_APPLIED = """
    delete from destination_news where id = any(array(
        select id from destination_news where id = any($1::uuid[]) order by id for update
    ))
"""

routes = Routes("/changes", guards=[requires("users:write"), only_services], include_in_schema=False)


@routes.get(opt={POLLED: True})
async def list_changes(database: NamedDependency[Database]) -> Changes:
    """The oldest changes that no gateway has applied yet. Without any, this costs one statement."""
    if not await database.fetchval(_ANY):
        return Changes()
    replies = await database.fetch(_REPLIES, PAGE)
    removals = await database.fetch(_REMOVALS, PAGE)
    return Changes(
        replies=[read_reply(row) for row in replies if not row["deleted_at"]],
        deleted_replies=[row["id"] for row in replies if row["deleted_at"]],
        removed_destinations=[msgspec.convert(dict(row), DestinationNews) for row in removals],
    )


@routes.post("/applied", status_code=204)
async def note_applied(data: JSONBody[AppliedChanges], database: NamedDependency[Database]) -> None:
    """These changes are not listed again."""
    async with database.transaction() as connection:
        await connection.execute(_REPLIES_APPLIED, data.replies, data.deleted_replies)
        await connection.execute(_REMOVALS_APPLIED, data.removed_destinations)


async def note_removed(connection: Connection, user_id: UUID, destination: Destination, reason: str) -> None:
    """Store the removal of a destination for callbacks, in the transaction that removes it."""
    await connection.execute(_ADD_REMOVAL, new_id(), user_id, msgspec.to_builtins(destination), reason)
