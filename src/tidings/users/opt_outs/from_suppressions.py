"""Turns a recipient's choice on the suppression list into an opt-out when an account leaves the address.

That list only knows addresses, so the unwanted messages would otherwise continue at the new one.
"""

from collections.abc import AsyncIterator, Collection
from contextlib import asynccontextmanager
from uuid import UUID

from tidings.contracts.channels import SINGLE_KINDS, channels_with
from tidings.contracts.users import SuppressionReason
from tidings.kit.ids import now
from tidings.kit.postgres.database import Connection
from tidings.users.addresses import compared, confirmed_at, is_address

_CHOICES = (SuppressionReason.COMPLAINT, SuppressionReason.UNSUBSCRIBE, SuppressionReason.STOPPED)
_KIND_BY_CHANNEL = {channel: kind for kind in SINGLE_KINDS for channel in channels_with(kind)}

# At an address that is not confirmed, the entry may come from a stranger who got the messages by mistake.
_SUPPRESSED_BY_CHOICE = " union all ".join(
    f"""
    select id, '{channel}', {compared(kind, kind.name)} from users
    where id = any($1) and {confirmed_at(kind)} is not null and exists (
        select from (
            select reason, expires_at from {kind.suppression_table}
            where {is_address(kind, f"users.{kind.name}")} offset 0
        ) as entries
        where reason = any($2) and (expires_at is null or expires_at > $3)
    )
    """  # noqa: S608 - constants of ours
    for channel, kind in _KIND_BY_CHANNEL.items()
)
_HAS_MOVED = " or ".join(
    f"(channel = '{channel}' and {compared(kind, f'users.{kind.name}')} is distinct from address)"
    for channel, kind in _KIND_BY_CHANNEL.items()
)
_OPT_OUT_IF_MOVED = f"""
    insert into opt_outs (subject, channel, category)
    select distinct uuid_send(users.id), channel, ''
    from unnest($1::uuid[], $2::text[], $3::text[]) as earlier (user_id, channel, address)
        join users on users.id = (select coalesce(merged_into, id) from users where id = user_id)
    where {_HAS_MOVED}
    order by 1, 2
    on conflict do nothing
"""  # noqa: S608 - the same


@asynccontextmanager
async def converting_suppressions(connection: Connection, user_ids: Collection[UUID]) -> AsyncIterator[None]:
    """A block that may merge these users, or change their addresses. Spread their opt-outs afterwards."""
    rows = await connection.fetch(_SUPPRESSED_BY_CHOICE, list(user_ids), _CHOICES, now()) if user_ids else []
    yield
    if rows:
        await connection.execute(_OPT_OUT_IF_MOVED, *zip(*rows, strict=True))
