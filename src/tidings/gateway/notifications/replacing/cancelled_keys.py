"""SQL that remembers when a `replace_key` was cancelled, for requests that arrive after the cancel."""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from datetime import datetime
from hashlib import sha256

from tidings.gateway.notifications.replacing.rules import Slot, slot_of
from tidings.gateway.notifications.storage.resolved import ResolvedRequest
from tidings.kit.ids import normalize_id
from tidings.kit.postgres.database import Connection

_ALL = ""
"""Stands for all live API keys, or for all users."""
_ALL_TEST_KEYS = "*test"


def all_owners(*, sandbox: bool) -> str:
    """The owner of a cancel that applies to all live API keys, or to all test keys."""
    return _ALL_TEST_KEYS if sandbox else _ALL


async def record_cancel(
    connection: Connection, key: str, *, owner: str, user: str | None, at: datetime
) -> None:
    """Store the time of a cancel. Without a `user`, it applies to all users. Lock the key first."""
    await connection.execute(_RECORD, _hash_key_and_user(key, user or _ALL), owner, at)


async def read_cancels(
    connection: Connection,
    requests: Sequence[ResolvedRequest],
    other_ids: Mapping[str, Sequence[str]],
    persons: Mapping[str, str],
) -> dict[Slot, datetime]:
    """The time of the last cancel for the recipients of those requests that have a `written_at`."""
    slots: dict[bytes, set[Slot]] = defaultdict(set)
    for request in requests:
        wanted = request.replacement
        if wanted is None or wanted.written_at is None:
            continue
        for one in request.recipients:
            # A cancel only has the caller's own id of a user whom this request has created.
            own_id = wanted.own_ids.get(one.index or 0, _ALL)
            for user in {_ALL, own_id, one.user_id, *other_ids.get(one.user_id, ())}:
                slots[_hash_key_and_user(wanted.key, user)].add(slot_of(request, one, persons))
    rows = await connection.fetch(_READ, list(slots)) if slots else []
    return {
        slot: row["cancelled_at"]
        for row in rows
        for slot in slots[row["digest"]]
        if row["owner"] in {all_owners(sandbox=slot.sandbox), slot.owner}
    }


def _hash_key_and_user(key: str, user: str) -> bytes:
    return sha256(f"{key}\0{normalize_id(user)}".encode()).digest()


_RECORD = """
insert into cancelled_keys (digest, owner, cancelled_at) values ($1, $2, $3)
on conflict (digest, owner) do update set cancelled_at = greatest(cancelled_keys.cancelled_at, $3)
"""
_READ = """
select digest, owner, cancelled_at from cancelled_keys where digest = any($1::bytea[]) order by cancelled_at
"""
