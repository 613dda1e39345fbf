"""Guests at the unconfirmed addresses that an account has or had, and the opt-outs that they borrow from it.

Such a guest may be the same person as the account, or a stranger. So the account's opt-outs stop the guest,
but only on the channels of that address, and as copies under the guest's id that the account can take back.
A trigger notes in `left_guests` who was at such an address when the account left it.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any
from uuid import UUID

from tidings.contracts.channels import CHANNELS, SINGLE_KINDS
from tidings.contracts.codes import Channel
from tidings.contracts.scopes import Scope
from tidings.contracts.users import User
from tidings.contracts.warnings import RequestWarning
from tidings.kit.postgres.database import Connection, Database
from tidings.kit.security.auth import Principal
from tidings.users.addresses import confirmed_in
from tidings.users.opt_outs.lookup import SELECT_OPT_OUTS, refusals
from tidings.users.opt_outs.rules import Choice, to_columns

_GUESTS_OF_EACH = """
    select asked.id, array_agg(distinct guest.id) as guest_ids
    from users as asked join users as account on account.id = coalesce(asked.merged_into, asked.id),
        addresses_of(account.email, account.phone, account.confirmations) as own,
        users_at(own.kind, own.address) as guest
    where asked.id = any($1::uuid[]) and own.is_unconfirmed and guest.external_id is null
    group by asked.id
"""

# `$2` is the kinds of address. The second part finds the guests at former addresses, with two exceptions.
# An early change to a confirmed address has probably corrected a typo, so that guest is a stranger.
# A guest who has joined a first list since the account left may be a new owner of the address.
_GUESTS_TO_STOP = """
    select guest.id
    from users as account, addresses_of(account.email, account.phone, account.confirmations) as own,
        users_at(own.kind, own.address) as guest
    where account.id = $1 and own.kind = any($2) and own.is_unconfirmed and guest.external_id is null
    union
    select guest.id
    from left_guests join users as account on account.id = account_id
        join users as guest on guest.id = guest_id,
        addresses_of(account.email, account.phone, account.confirmations) as own
        join addresses_of(guest.email, guest.phone, guest.confirmations) as theirs using (kind)
    where account_id = $1 and kind = any($2) and guest.external_id is null
        and theirs.key = any(account.former_addresses) and theirs.key is distinct from own.key
        and (not was_early or own.is_unconfirmed)
        and (was_member or not exists (select from audience_members where user_id = guest_id))
"""

_LEFT_MEMBERS = """
    select guest.id
    from left_guests join users as account on account.id = account_id
        join users as guest on guest.id = guest_id,
        addresses_of(account.email, account.phone, account.confirmations) as own
        join addresses_of(guest.email, guest.phone, guest.confirmations) as theirs using (kind)
    where account_id = $1 and kind = address_kind_of($2) and guest.external_id is null
        and theirs.key = any(account.former_addresses) and theirs.key is distinct from own.key
        and was_member and exists (
            select from audience_members join audiences on number = audience
            where audiences.id = $3 and user_id = guest_id
        )
    order by guest.id
"""

_LEFT_SUBSCRIBERS = """
    select id from left_guests join users on id = guest_id, addresses_of(email, phone, confirmations)
    where account_id = $1 and was_member and external_id is null and kind = $2 and key = lower($3)
    order by id
"""

# `said_by` lets the account take its own opt-out back. A trigger clears it if anyone else opts out too.
_REFUSE_FOR_GUESTS = """
    insert into opt_outs (subject, channel, category, said_by)
    select uuid_send(guest), given.*, $1::uuid
    from unnest($2::uuid[]) as guest, unnest($3::text[], $4::text[]) as given
    order by 1, 2, 3
    on conflict do nothing
"""

# `$3` is the guests to stop. Those at an unstated address are added: an account's opt-out usually reaches
# them through the address. Without a `said_by`, the account cannot take the opt-out back.
_UNSUBSCRIBE_GUESTS = """
    insert into opt_outs (subject, channel, category)
    select uuid_send(id), $2::text, '' from (
        select unnest($3::uuid[]) as id
        union
        select guest.id
        from users as account, addresses_of(account.email, account.phone, account.confirmations) as own,
            users_at(own.kind, own.address) as guest
        where account.id = $1 and own.kind = address_kind_of($2)
            and is_unstated(account.confirmations, own.key) and guest.external_id is null
    ) as guests
    where id <> all($4::uuid[])
    order by 1
    on conflict do nothing returning subject
"""

# A guest with preferences may have subscribed since the account opted out.
# Each `offset` makes PostgreSQL read rows by their key. For a plain join, it may read the whole table.
_REFUSE_FOR_IMPORTED_GUESTS = """
    insert into opt_outs (subject, channel, category, said_at, said_by, narrowed_from)
    select distinct uuid_send(guest.id), channel, category, said_at, account.id, narrowed_from
    from (
        select distinct kind, key from unnest($1::uuid[]) as user_id,
            lateral (select * from users where id = user_id offset 0) as users,
            addresses_of(email, phone, confirmations)
        where key is not null
    ) as given, users_at(given.kind, given.key) as account, lateral (
        select * from opt_outs
        where subject = uuid_send(account.id) and address_kind_of(channel) = given.kind offset 0
    ) as refused, users_at(address_kind_of(channel), given.key) as guest
    where account.is_unconfirmed and guest.external_id is null and guest.preferences = '{}'
    order by 1, 2, 3
    on conflict do nothing returning subject
"""

_RELEASE = "delete from left_guests where guest_id = $1"


async def refuse_for_guests(
    connection: Connection, account_id: UUID, refused: Collection[Choice]
) -> list[UUID]:
    """Copy opt-outs to an account's separate guests, each on its own channel alone; returns the guests."""
    stopped = []
    for channel in sorted({one.channel for one in refused}):
        if guests := await find_guests_to_stop(connection, account_id, [channel]):
            choices = [one for one in refused if one.channel == channel]
            await connection.execute(_REFUSE_FOR_GUESTS, account_id, guests, *to_columns(choices))
            stopped += guests
    return stopped


async def unsubscribe_guests(
    connection: Connection, account_id: UUID, *, except_for: Collection[UUID]
) -> dict[UUID, list[Channel]]:
    """Turn whole channels off for the guests at the addresses that an account has not confirmed.

    Returns the channels that each guest has lost. The account and the addresses get no opt-out.
    """
    stopped: dict[UUID, list[Channel]] = {}
    for channel in sorted(one for one in CHANNELS if CHANNELS[one].single_kind):
        guests = await find_guests_to_stop(connection, account_id, [channel])
        for row in await connection.fetch(_UNSUBSCRIBE_GUESTS, account_id, channel, guests, list(except_for)):
            stopped.setdefault(UUID(bytes=row["subject"]), []).append(channel)
    return stopped


async def refuse_for_imported_guests(connection: Connection, user_ids: Collection[UUID]) -> set[UUID]:
    """Copy opt-outs to the separate guests at the addresses of imported users; returns the changed guests."""
    rows = await connection.fetch(_REFUSE_FOR_IMPORTED_GUESTS, list(user_ids)) if user_ids else []
    return {UUID(bytes=row["subject"]) for row in rows}


async def read_borrowed(connection: Connection, user_id: UUID, keys: Sequence[bytes]) -> list[Choice]:
    """The opt-outs that only apply to a user because another user has made them, and can end them.

    That is an earlier owner of the devices, or an account that has a guest's address unconfirmed.
    """
    ((found, devices),) = await connection.fetch(SELECT_OPT_OUTS, user_id, keys)
    own = refusals([one for one in found if not one["is_guests_copy"] and one["subject"] not in devices], ())
    return [one for one in refusals(found, devices) if one not in own]


async def find_guests_to_stop(
    connection: Connection, user_id: UUID, channels: Iterable[Channel]
) -> list[UUID]:
    """The guests whom the user's opt-outs stop on these channels, at present and former addresses."""
    kinds = [kind.name for channel in channels if (kind := CHANNELS[channel].single_kind)]
    return [row["id"] for row in await connection.fetch(_GUESTS_TO_STOP, user_id, kinds)] if kinds else []


async def find_separate_guests(database: Database, user_ids: Iterable[UUID]) -> dict[UUID, list[UUID]]:
    """The guests at the present unconfirmed addresses of each user who has any."""
    async with database.connection(by_key=True) as connection:
        rows = await connection.fetch(_GUESTS_OF_EACH, list(user_ids))
    return {row["id"]: row["guest_ids"] for row in rows}


async def release_guest(connection: Connection, guest_id: UUID) -> None:
    """Put a guest who subscribes out of reach of the accounts that have left the guest's addresses."""
    await connection.execute(_RELEASE, guest_id)


async def find_left_subscribers(
    connection: Connection, before: Mapping[str, Any], user: User
) -> list[tuple[str, UUID]]:
    """The guests on a list at the unconfirmed addresses that a write has replaced, each with its field."""
    found = []
    for kind in SINGLE_KINDS:
        was_unconfirmed = confirmed_in(before).get(kind.name) is False
        if was_unconfirmed and kind.key(before[kind.name]) != kind.key(getattr(user, kind.name) or ""):
            rows = await connection.fetch(_LEFT_SUBSCRIBERS, user.id, kind.name, before[kind.name])
            found += [(kind.name, row["id"]) for row in rows]
    return found


async def find_left_members(
    connection: Connection, account_id: UUID, channel: Channel, audience_id: str
) -> list[UUID]:
    """The guests on this list at the unconfirmed addresses that an account has left on a channel."""
    if CHANNELS[channel].single_kind is None:
        return []
    return [row["id"] for row in await connection.fetch(_LEFT_MEMBERS, account_id, channel, audience_id)]


def warn_of_left_subscriber(caller: Principal, field: str, guest_id: UUID) -> RequestWarning:
    """The warning that a guest at an account's former address still gets a list. Readers learn the id."""
    guest = f"the guest {guest_id}" if caller.may(Scope.USERS_READ) else "that guest"
    message = (
        "A subscriber stays at the account's old address, which was unconfirmed. If it is the same person, "
        f"merge {guest} into the account with POST /v1/users/{{id}}/merge"
    )
    return RequestWarning(code="subscriber_not_moved", field=f"$.{field}", message=message)
