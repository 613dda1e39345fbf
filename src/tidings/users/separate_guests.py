"""Finds guests and replies at an account's unconfirmed addresses, which its export does not cover."""

from collections.abc import Iterable
from uuid import UUID

from tidings.contracts.channels import CHANNELS, SINGLE_KINDS
from tidings.contracts.codes import Channel
from tidings.contracts.warnings import RequestWarning
from tidings.kit.postgres.database import Connection, Database
from tidings.users.addresses import compared, is_unconfirmed
from tidings.users.replies.store import has_shared_replies, has_unconfirmed_replies

_GUESTS = " union ".join(
    f"""
    select guest.id from users as account join users as guest
        on {compared(kind, f"guest.{kind.name}")} = {compared(kind, f"account.{kind.name}")}
    where account.id = $1 and '{kind.name}' = any($2::text[]) and {is_unconfirmed(kind, "account")}
        and guest.{kind.name} is not null and guest.external_id is null and guest.erased_at is null
    """  # noqa: S608 - constants of ours
    for kind in SINGLE_KINDS
)


async def find_separate_guests(
    connection: Connection, user_id: UUID, channels: Iterable[Channel]
) -> list[UUID]:
    """The guests at the user's unconfirmed addresses on these channels."""
    fields = [kind.name for channel in channels if (kind := CHANNELS[channel].single_kind)]
    return [row["id"] for row in await connection.fetch(_GUESTS, user_id, fields)] if fields else []


async def warn_of_separate_guests(database: Database, user_id: UUID) -> list[RequestWarning]:
    """A warning for each guest whom the user's export leaves out."""
    async with database.connection(by_key=True) as connection:
        guests = await find_separate_guests(connection, user_id, Channel)
    message = (
        "This request does not cover a guest at the account's unconfirmed address. If it is the same person, "
        "repeat the request for the user"
    )
    return [RequestWarning(code="guest_not_covered", field="$", message=f"{message} {one}") for one in guests]


async def warn_of_separate_replies(database: Database, user_id: UUID) -> list[RequestWarning]:
    """A warning if the user's export leaves out replies from an unconfirmed or a shared number."""
    async with database.connection(by_key=True) as connection:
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
