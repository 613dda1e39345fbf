"""Finds the members that a merge has moved while an audience is being listed.

An audience is read in the order of ids. If a member who is not listed yet is merged into a user whom the
listing has passed, or into a new user, no part would contain that person.
"""

from datetime import datetime
from uuid import UUID

from msgspec.structs import replace

from tidings.contracts.audiences import AudienceSlice, AudienceSliceQuery
from tidings.kit.postgres.database import BACKGROUND_TIMEOUT, Database


async def build_merged_member_queries(
    database: Database,
    broadcast_id: UUID,
    query: AudienceSliceQuery,
    found: AudienceSlice,
    *,
    since: datetime,
) -> list[AudienceSliceQuery]:
    """Build a query for each user who may have replaced a member of the part `found`, and is in no part."""
    bounds = (query.after, found.next or found.up_to, found.up_to)
    rows = await database.fetch(_REMAINING, broadcast_id, since, *bounds, timeout=BACKGROUND_TIMEOUT)
    user_ids = [UUID(row["merged_into"]) for row in rows]
    return [replace(query, after=UUID(int=one.int - 1), up_to=one) for one in user_ids]


_REMAINING = """
select distinct merged_into from merges
where merged_at >= $2 and user_id::uuid > $3 and user_id::uuid <= $4
    and (merged_into::uuid <= $3 or merged_into::uuid > $5)
    and (
        select true from broadcast_recipients r
        where r.user_id = merged_into::uuid and broadcast_id is not distinct from $1
    ) is null
"""
