"""When guests last got a notification. After a year without one, an address may have a new owner."""

from collections.abc import Collection
from typing import Final
from uuid import UUID

from tidings.kit.postgres.database import Connection

IS_UNUSED: Final = "users.used_at < now() - interval '1 year'"
"""The SQL condition that a guest has had a gap of a year."""

# A use after the gap is not noted. Otherwise the email that asks a new owner to confirm would hide the gap.
IS_USE_DUE: Final = f"""
    (users.external_id is null and users.used_at < now() - interval '30 days' and not {IS_UNUSED})
"""
"""The SQL condition for `note_uses`. It limits the writes to one a month for each guest."""

_NOTE = f"""
    update users set used_at = now() where id = any(array(
        select id from users where id = any($1) and {IS_USE_DUE} for no key update skip locked
    ))
"""  # noqa: S608 - a constant of ours


async def note_uses(connection: Connection, user_ids: Collection[UUID]) -> None:
    """Note that these guests get a notification. Locked ones are left for their next notification."""
    if user_ids:
        await connection.execute(_NOTE, list(user_ids))
