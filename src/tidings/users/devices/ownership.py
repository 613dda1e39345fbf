"""Decides whether a request may register a device: it belongs to the user who signed in last.

This is the rule of `set_times.py` for devices. Their times are in their own rows, because a device can pass
from one user to another.
"""

from collections.abc import Sequence
from datetime import datetime
from typing import NamedTuple
from uuid import UUID

from tidings.kit.postgres.database import Connection
from tidings.users.devices.rules import Device
from tidings.users.origins import Origin

# Another user's sign-out does not count, because it may arrive after the next user has signed in.
_IS_OUTDATED = """(
    given.written_at is not null and (
        exists (
            select from push_tokens
            where provider = given.provider and token_sha256 = given.token_sha256
                and registered_at > given.written_at
        ) or exists (
            select from removed_push_tokens
            where token_digest(token) = given.token_sha256 and given.written_at < case
                when user_id = given.user_id then removed_at else coalesce(registered_at, removed_at)
            end
        )
    )
)"""

# The devices of a user with an external id only change in requests with that id, like all other details.
# A test key neither gives a device to a user of live keys, nor takes one from them.
_FIND_DUE = f"""
    select given.place
    from unnest($1::uuid[], $2::text[], $3::bytea[], $4::timestamptz[], $5::bool[], $6::bool[])
        with ordinality as given (user_id, provider, token_sha256, written_at, by_external_id, sandbox, place)
    join users on users.id = given.user_id and (given.by_external_id or users.external_id is null)
    where not exists (
        select from push_tokens
        where user_id = given.user_id and provider = given.provider and token_sha256 = given.token_sha256
            and registered_at >= coalesce(given.written_at, '-infinity')
    ) and not {_IS_OUTDATED} and (
        not given.sandbox or users.origin = '{Origin.TEST_SEND}' and coalesce((
            select owner.origin is not distinct from '{Origin.TEST_SEND}'
            from push_tokens join users owner on owner.id = push_tokens.user_id
            where provider = given.provider and token_sha256 = given.token_sha256
        ), true)
    )
    order by given.token_sha256, given.place
"""  # noqa: S608 - constants of ours

_CHECK = f"""
    select {_IS_OUTDATED} from (values ($1::uuid, $2::text, $3::bytea, $4::timestamptz))
        as given (user_id, provider, token_sha256, written_at)
"""  # noqa: S608 - the same


class SignIn(NamedTuple):
    """A request's statement that a user has a device. Without `written_at`, it is about the present."""

    user_id: UUID
    device: Device
    written_at: datetime | None
    by_external_id: bool
    actor: str
    sandbox: bool = False


async def find_due(connection: Connection, sign_ins: Sequence[SignIn]) -> list[SignIn]:
    """The sign-ins that have to be stored, in the order in which devices are locked."""
    if not sign_ins:
        return []
    rows = [(*_to_columns(one), one.by_external_id, one.sandbox) for one in sign_ins]
    due = await connection.fetch(_FIND_DUE, *map(list, zip(*rows, strict=True)))
    return [sign_ins[row["place"] - 1] for row in due]


async def is_outdated(connection: Connection, sign_in: SignIn) -> bool:
    """Whether someone has signed in on the device since, or this user has signed out."""
    return sign_in.written_at is not None and bool(await connection.fetchval(_CHECK, *_to_columns(sign_in)))


def _to_columns(sign_in: SignIn) -> tuple[UUID, str, bytes, datetime | None]:
    return sign_in.user_id, sign_in.device.provider, sign_in.device.digest, sign_in.written_at
