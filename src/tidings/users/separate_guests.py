"""Finds guests and replies at the unconfirmed addresses that an account has or had.

A trigger notes in `left_guests` who was at such an address when the account left it.
"""

from collections.abc import Iterable, Mapping
from typing import Any
from uuid import UUID

from tidings.contracts.channels import CHANNELS, SINGLE_KINDS
from tidings.contracts.codes import Channel
from tidings.contracts.scopes import Scope
from tidings.contracts.users import User
from tidings.contracts.warnings import RequestWarning
from tidings.kit.postgres.database import Connection, Database
from tidings.kit.security.auth import Principal
from tidings.users.addresses import compared, confirmed_in, is_address, is_unconfirmed
from tidings.users.replies.store import has_shared_replies, has_unconfirmed_replies

_GUESTS_OF = " union ".join(
    f"""
    select guest.id from users as account join users as guest
        on {compared(kind, f"guest.{kind.name}")} = {compared(kind, f"account.{kind.name}")}
    where account.id = {{0}} and '{kind.name}' = any($2::text[]) and {is_unconfirmed(kind, "account")}
        and guest.{kind.name} is not null and guest.external_id is null and guest.erased_at is null
    """  # noqa: S608 - constants of ours
    for kind in SINGLE_KINDS
)
_GUESTS = _GUESTS_OF.format("$1")
_GUESTS_OF_EACH = f"""
    select asked.id, array_agg(guests.id) as guest_ids from users as asked,
        lateral ({_GUESTS_OF.format("coalesce(asked.merged_into, asked.id)")}) as guests
    where asked.id = any($1::uuid[]) group by asked.id
"""  # noqa: S608 - the same
_AT_FORMER_ADDRESS = {
    kind: f"""
    select guest.id from left_guests
        join users as account on account.id = account_id join users as guest on guest.id = guest_id
    where account_id = $1 and '{kind.name}' = any($2::text[]) and guest.external_id is null
        and {compared(kind, f"guest.{kind.name}")} = any(account.former_addresses)
        and {compared(kind, f"guest.{kind.name}")} is distinct from {compared(kind, f"account.{kind.name}")}
    """  # noqa: S608 - the same
    for kind in SINGLE_KINDS
}
# An early change to a confirmed address has probably corrected a typo, so that guest is a stranger.
# A guest who has joined a first list since the account left may be a new owner of the address.
_LEFT_GUESTS = " union ".join(
    f"""{sql} and (not was_early or {is_unconfirmed(kind, "account")})
        and (was_member or not exists (select from audience_members where user_id = guest_id))
    """
    for kind, sql in _AT_FORMER_ADDRESS.items()
)
_LEFT_MEMBERS = " union ".join(
    f"""{sql} and was_member and exists (
        select from audience_members join audiences on number = audience
        where audiences.id = $3 and user_id = guest_id
    )
    """
    for sql in _AT_FORMER_ADDRESS.values()
)
_LEFT_SUBSCRIBERS = {
    kind: f"""
    select id from left_guests join users on id = guest_id
    where account_id = $1 and was_member and external_id is null and {is_address(kind, "$2")}
    order by id
    """  # noqa: S608 - the same
    for kind in SINGLE_KINDS
}
_RELEASE = "delete from left_guests where guest_id = $1"


async def find_guests_to_stop(
    connection: Connection, user_id: UUID, channels: Iterable[Channel]
) -> list[UUID]:
    """The guests whom the user's opt-outs stop on these channels, at present and former addresses."""
    return await _find_guests(connection, f"{_GUESTS} union {_LEFT_GUESTS}", user_id, channels)


async def find_separate_guests(database: Database, user_ids: Iterable[UUID]) -> dict[UUID, list[UUID]]:
    """The guests at the present unconfirmed addresses of each user who has any."""
    async with database.connection(by_key=True) as connection:
        rows = await connection.fetch(_GUESTS_OF_EACH, list(user_ids), [kind.name for kind in SINGLE_KINDS])
    return {row["id"]: row["guest_ids"] for row in rows}


async def release_guest(connection: Connection, guest_id: UUID) -> None:
    """Put a guest who subscribes out of reach of the accounts that have left the guest's addresses."""
    await connection.execute(_RELEASE, guest_id)


async def find_left_subscribers(
    connection: Connection, before: Mapping[str, Any], user: User
) -> list[tuple[str, UUID]]:
    """The guests on a list at the unconfirmed addresses that a write has replaced, each with its field."""
    found = []
    for kind, sql in _LEFT_SUBSCRIBERS.items():
        was_unconfirmed = confirmed_in(before).get(kind.name) is False
        if was_unconfirmed and kind.key(before[kind.name]) != kind.key(getattr(user, kind.name) or ""):
            found += [
                (kind.name, row["id"]) for row in await connection.fetch(sql, user.id, before[kind.name])
            ]
    return found


async def find_left_members(
    connection: Connection, account_id: UUID, channel: Channel, audience_id: str
) -> list[UUID]:
    """The guests on this list at the unconfirmed addresses that an account has left on a channel."""
    return await _find_guests(connection, _LEFT_MEMBERS, account_id, [channel], audience_id)


def warn_of_left_subscriber(caller: Principal, field: str, guest_id: UUID) -> RequestWarning:
    """The warning that a guest at an account's former address still gets a list. Readers learn the id."""
    guest = f"the guest {guest_id}" if caller.may(Scope.USERS_READ) else "that guest"
    message = (
        "A subscriber stays at the account's old address, which was unconfirmed. If it is the same person, "
        f"merge {guest} into the account with POST /v1/users/{{id}}/merge"
    )
    return RequestWarning(code="subscriber_not_moved", field=f"$.{field}", message=message)


async def _find_guests(
    connection: Connection, sql: str, user_id: UUID, channels: Iterable[Channel], *arguments: str
) -> list[UUID]:
    fields = [kind.name for channel in channels if (kind := CHANNELS[channel].single_kind)]
    return [row["id"] for row in await connection.fetch(sql, user_id, fields, *arguments)] if fields else []


async def warn_of_separate_guests(database: Database, user_id: UUID) -> list[RequestWarning]:
    """A warning for each guest whom the user's export leaves out."""
    async with database.connection(by_key=True) as connection:
        guests = await _find_guests(connection, _GUESTS, user_id, Channel)
    message = (
        "This request does not cover a guest at the account's unconfirmed address. If it is the same person, "
        "repeat the request for the user"
    )
    return [RequestWarning(code="guest_not_covered", field="$", message=f"{message} {one}") for one in guests]


async def warn_of_separate_replies(database: Database, user_id: UUID) -> list[RequestWarning]:
    """A warning if the user's export leaves out replies from an unconfirmed or a shared number."""
    async with database.connection() as connection:
        if await has_unconfirmed_replies(connection, [user_id]):
            message = (
                "This export leaves out replies from the account's unconfirmed phone number. If the number "
                "is the person's, confirm it and export again. If users share it, read the replies with "
                "GET /v1/replies"
            )
        elif await has_shared_replies(connection, user_id):
            message = (
                "This export leaves out replies from a phone number that several users shared. Read them "
                "with GET /v1/replies. Erasing this user deletes them"
            )
        else:
            return []
    return [RequestWarning(code="guest_not_covered", field="$", message=message)]
