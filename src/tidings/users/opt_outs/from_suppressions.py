"""Turns a complaint or an unsubscribe on the suppression list into an opt-out when an account moves.

That list only knows addresses, so the unwanted emails would otherwise continue at the new one.
"""

from collections.abc import AsyncIterator, Collection
from contextlib import asynccontextmanager
from uuid import UUID

from tidings.contracts.codes import Channel
from tidings.contracts.email import EMAIL_ADDRESS
from tidings.contracts.users import SuppressionReason
from tidings.kit.ids import now
from tidings.kit.postgres.database import Connection
from tidings.users.addresses import confirmed_at

# At an address that is not confirmed, the entry may come from a stranger who got the emails by mistake.
_SUPPRESSED_BY_CHOICE = f"""
    select id, lower(email) from users
    where id = any($1) and {confirmed_at(EMAIL_ADDRESS)} is not null and exists (
        select from suppressions
        where lower(suppressions.email) = lower(users.email)
            and reason in ('{SuppressionReason.COMPLAINT}', '{SuppressionReason.UNSUBSCRIBE}')
            and (expires_at is null or expires_at > $2)
        offset 0
    )
"""  # noqa: S608 - constants of ours
_OPT_OUT_IF_MOVED = f"""
    insert into opt_outs (subject, channel, category)
    select distinct uuid_send(users.id), '{Channel.EMAIL}', ''
    from unnest($1::uuid[], $2::text[]) as earlier (user_id, address)
        join users on users.id = (select coalesce(merged_into, id) from users where id = user_id)
    where lower(users.email) is distinct from address
    order by 1
    on conflict do nothing
"""  # noqa: S608 - the same


@asynccontextmanager
async def converting_suppressions(connection: Connection, user_ids: Collection[UUID]) -> AsyncIterator[None]:
    """A block that may merge these users, or change their addresses. Spread their opt-outs afterwards."""
    rows = await connection.fetch(_SUPPRESSED_BY_CHOICE, list(user_ids), now()) if user_ids else []
    yield
    if rows:
        await connection.execute(_OPT_OUT_IF_MOVED, *zip(*rows, strict=True))
