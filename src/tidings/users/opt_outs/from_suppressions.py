"""Turns a recipient's choice on the suppression list into an opt-out when an account leaves the address.

That list only knows addresses, so the unwanted messages would otherwise continue at the new one.
"""

from collections.abc import AsyncIterator, Collection
from contextlib import asynccontextmanager
from uuid import UUID

from tidings.contracts.channels import CHANNELS
from tidings.contracts.users import SuppressionReason
from tidings.kit.ids import now
from tidings.kit.postgres.database import Connection

_CHOICES = (SuppressionReason.COMPLAINT, SuppressionReason.UNSUBSCRIBE, SuppressionReason.STOPPED)
_CHANNELS = tuple(channel for channel, one in CHANNELS.items() if one.single_kind)

# At an address that is not confirmed, the entry may come from a stranger who got the messages by mistake.
_SUPPRESSED_BY_CHOICE = """
    select id, 'email', lower(email) from users
    where id = any($1) and confirmations ->> lower(email) is not null and exists (
        select from (
            select reason, expires_at from suppressions where lower(email) = lower(users.email) offset 0
        ) as entries
        where reason = any($2) and (expires_at is null or expires_at > $3)
    )
    union all
    select id, 'phone', phone from users
    where id = any($1) and confirmations ->> phone is not null and exists (
        select from (
            select reason, expires_at from suppressed_phones where phone = users.phone offset 0
        ) as entries
        where reason = any($2) and (expires_at is null or expires_at > $3)
    )
"""
_OPT_OUT_IF_MOVED = """
    insert into opt_outs (subject, channel, category)
    select distinct uuid_send(users.id), channel, ''
    from unnest($1::uuid[], $2::text[], $3::text[]) as earlier (user_id, kind, key)
        join users on users.id = (select coalesce(merged_into, id) from users where id = user_id)
        join addresses_of(email, phone, confirmations) as present using (kind)
        join unnest($4::text[]) as channel on address_kind_of(channel) = kind
    where present.key is distinct from earlier.key
    order by 1, 2
    on conflict do nothing
"""


@asynccontextmanager
async def converting_suppressions(connection: Connection, user_ids: Collection[UUID]) -> AsyncIterator[None]:
    """A block that may merge these users, or change their addresses. Spread their opt-outs afterwards."""
    rows = await connection.fetch(_SUPPRESSED_BY_CHOICE, list(user_ids), _CHOICES, now()) if user_ids else []
    yield
    if rows:
        await connection.execute(_OPT_OUT_IF_MOVED, *zip(*rows, strict=True), _CHANNELS)
