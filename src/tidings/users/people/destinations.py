"""SQL for destinations that other parts of the service need."""

from hashlib import sha256
from typing import Final

from tidings.kit.postgres.database import Connection, Database

_SHOWN = "'id', id, 'provider', provider, 'name', name, 'shown', shown, 'created_at', created_at"
DESTINATIONS_AS_JSON: Final = f"""
    coalesce(
        (select json_agg(json_build_object({_SHOWN}) order by id) from destinations where user_id = users.id),
        '[]'
    )
"""  # noqa: S608 - a constant of ours
SEALED_AS_JSON: Final = f"""
    coalesce(
        (
            select json_agg(json_build_object({_SHOWN}, 'sealed', sealed, 'key', key) order by id)
            from destinations
            where user_id = users.id and not exists (
                select from suppressed_destinations
                where suppressed_destinations.key = destinations.key
                    and (expires_at is null or expires_at > now())
            )
        ),
        '[]'
    )
"""  # noqa: S608 - the same

_KEY = "select encode(sha256(salt || $1), 'hex') from address_salt"


async def destination_key(database: Connection | Database, address: str) -> str:
    """The key of a normal address. It has a salt, and so does not change with the service secret."""
    # A slash after the path does not make another destination. It stays in the address: a server may need it.
    path, mark, query = address.partition("?")
    same = f"{path.rstrip('/')}{mark}{query}"
    # PostgreSQL may log parameters, so it only gets a digest.
    return str(await database.fetchval(_KEY, sha256(same.encode()).digest()))
