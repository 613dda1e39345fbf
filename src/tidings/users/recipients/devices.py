"""Registers the devices in requests for their users, unless they have them already."""

from collections.abc import Iterable, Mapping
from uuid import UUID

from tidings.kit.database import Connection
from tidings.users.devices.store import DeviceStore
from tidings.users.recipients.rules import Key, Named

# The devices of a user with an external id only change in requests with that id, like all other details.
FIND_MISSING = """
    select given.place
    from unnest($1::uuid[], $2::text[], $3::bytea[], $4::bool[]) with ordinality
        as given (user_id, provider, token_sha256, by_external_id, place)
    join users on users.id = given.user_id and (given.by_external_id or users.external_id is null)
    where not exists (
        select from push_tokens
        where user_id = given.user_id and provider = given.provider and token_sha256 = given.token_sha256
    )
    order by given.token_sha256
"""


async def missing_devices(
    connection: Connection, named: Iterable[Named], found: Mapping[Key, UUID | None]
) -> list[tuple[UUID, Named]]:
    """The users who do not have their device yet, in the order in which devices are locked."""
    asked = [(user_id, one) for one in named if one.device and (user_id := found.get(one.key))]
    if not asked:
        return []
    rows = await connection.fetch(
        FIND_MISSING,
        [user_id for user_id, _ in asked],
        [one.device.provider for _, one in asked if one.device],
        [one.device.digest for _, one in asked if one.device],
        [one.person.external_id is not None for _, one in asked],
    )
    return [asked[row["place"] - 1] for row in rows]


async def register_missing(
    connection: Connection, store: DeviceStore, named: Iterable[Named], found: Mapping[Key, UUID | None]
) -> None:
    """Register the devices, in the transaction that found or stored the users."""
    for user_id, one in await missing_devices(connection, named, found):
        if one.device:
            await store.register(connection, user_id, one.device, actor=one.actor)
