"""When the details of users were last set, so that an older request undoes no newer change.

A trigger notes the time of each change in `set_at`.

Each detail has its own time, because a changed locale must not block a new address that waited in the
outbox.
"""

from collections.abc import Mapping
from datetime import datetime
from typing import Any
from uuid import UUID

from tidings.kit.postgres.database import Connection
from tidings.users.addresses import TEXT_FIELDS

_NOTE = """
    update users set set_at = given.set_at
    from unnest($1::uuid[], $2::jsonb[]) as given (id, set_at) where users.id = given.id
"""


def details_in(fields: Mapping[str, Any]) -> list[str]:
    """The keys in `set_at` for some fields of a user."""
    attributes = [f"attributes.{name}" for name in fields.get("attributes", ())]
    return [name for name in TEXT_FIELDS if name in fields and name != "external_id"] + attributes


def last_set(stored: Mapping[str, Any], detail: str) -> datetime | None:
    """When a detail in a row of `users` was last set or cleared; None if it never was."""
    times = stored["set_at"] or {"": stored["updated_at"].isoformat()}
    moment = datetime.fromisoformat(times.get(detail, times[""]))
    has_value = stored.get(detail) is not None or detail.partition(".")[2] in stored["attributes"]
    return moment if has_value or detail in times or moment > stored["created_at"] else None


async def note_set_times(connection: Connection, times: Mapping[UUID, Mapping[str, datetime]]) -> None:
    """Store when callers wrote details, even if their values have not changed. Call this after the change."""
    if some := {user_id: one for user_id, one in times.items() if one}:
        await connection.execute(_NOTE, list(some), list(some.values()))
