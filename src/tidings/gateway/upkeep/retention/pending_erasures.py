"""Tells the user service when the last notifications of an erasure are finished.

That service stores the erasure and enforces its deadline, so the gateway keeps no state about it.
"""

from uuid import UUID

from tidings.client.http import ServiceHttp
from tidings.contracts.users.erasures import PendingErasure
from tidings.gateway.notifications.states import SETTLED
from tidings.kit.postgres.database import Database

_UNFINISHED = "select id from notifications where id = any($1::uuid[]) and status <> all($2::text[])"


async def release_erasures(database: Database, users: ServiceHttp) -> None:
    """Let the user service complete each erasure that has nothing left to wait for."""
    page = await _read_page(users, after=UUID(int=0))
    while page:
        awaited = [one for erasure in page for one in erasure.notification_ids]
        unfinished = {row["id"] for row in await database.fetch(_UNFINISHED, awaited, SETTLED)}
        for erasure in page:
            if unfinished.isdisjoint(erasure.notification_ids):
                await users.call("POST", f"/erasures/pending/{erasure.id}/completion")
        page = await _read_page(users, after=page[-1].id)


async def _read_page(users: ServiceHttp, *, after: UUID) -> list[PendingErasure]:
    return await users.read(list[PendingErasure], "/erasures/pending", params={"after": str(after)})
