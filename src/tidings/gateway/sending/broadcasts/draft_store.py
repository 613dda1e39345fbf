"""SQL for the drafts of broadcasts."""

from datetime import timedelta
from typing import Final
from uuid import UUID

import asyncpg
import msgspec

from tidings.contracts.broadcast_drafts import (
    BroadcastDraft,
    BroadcastDraftChange,
    BroadcastDraftSummary,
    NewBroadcastDraft,
    draft_id_of,
    template_id_of,
)
from tidings.contracts.scopes import Scope
from tidings.gateway.access.credentials.visibility import owner_filter_for
from tidings.kit.audit.store import record as record_audit
from tidings.kit.errors import Conflict, invalid_field
from tidings.kit.http.resources import Resource
from tidings.kit.ids import new_id, now
from tidings.kit.postgres.database import Connection
from tidings.kit.postgres.stores import SqlStore
from tidings.kit.security.auth import Principal

DRAFT: Final = Resource("draft of a broadcast", code="unknown_broadcast_draft")
UNSENT_KEPT: Final = timedelta(days=180)
"""A draft that is neither saved nor published for this long is deleted."""
CHECK_INTERVAL: Final = timedelta(days=1)
"""How often the clean-up looks at sent and deleted drafts. Tests and dry runs on their way end earlier."""


class DraftStore(SqlStore):
    """Drafts, with the access rules of broadcasts. Those of others raise `NotFound`, like unknown ones."""

    async def create(self, new: NewBroadcastDraft, caller: Principal) -> BroadcastDraftSummary:
        """Store a new draft, which belongs to the caller."""
        draft_id = new_id()
        async with self._database.transaction() as connection:
            (row,) = await connection.fetch(
                _CREATE, draft_id, caller.owner, new.name, new.values, now(), UNSENT_KEPT
            )
            await record_audit(connection, caller.owner, "broadcast_draft.created", str(draft_id))
        return _summary_of(row, caller)

    async def page(
        self, caller: Principal, *, before: UUID | None, limit: int
    ) -> list[BroadcastDraftSummary]:
        """At most `limit` unsent drafts, newest first."""
        rows = await self._database.fetch(_PAGE, _readable_owner(caller), before, limit)
        return [_summary_of(row, caller) for row in rows]

    async def read(self, draft_id: UUID, caller: Principal) -> BroadcastDraft:
        """A draft with its values."""
        row = DRAFT.found(await self._database.fetchrow(_READ, draft_id, _readable_owner(caller)), draft_id)
        return BroadcastDraft(**msgspec.structs.asdict(_summary_of(row, caller)), values=row["form_values"])

    async def find(
        self, draft_id: UUID, caller: Principal, *, to_read: bool = False
    ) -> BroadcastDraftSummary:
        """A draft that the caller may change, or with `to_read`, read."""
        owner = _readable_owner(caller) if to_read else owner_filter_for(caller)
        row = DRAFT.found(await self._database.fetchrow(_FIND, draft_id, owner), draft_id)
        return _summary_of(row, caller)

    async def save(
        self, draft_id: UUID, change: BroadcastDraftChange, caller: Principal
    ) -> BroadcastDraftSummary:
        """Replace a draft's name and values. Saving what is stored is not an error, and changes nothing.

        Raises:
            Conflict: `draft_changed`.
        """
        async with self._database.transaction() as connection:
            before = await _lock_draft(connection, draft_id, caller)
            if await connection.fetchval(_IS_STORED, draft_id, change.name, change.values):
                return before
            require_revision(before, change.revision)
            (row,) = await connection.fetch(
                _SAVE, draft_id, caller.owner, change.name, change.values, now(), UNSENT_KEPT
            )
            # Forms are saved every few seconds, so only a change of the writer gets an entry.
            if before.updated_by != caller.owner:
                await record_audit(connection, caller.owner, "broadcast_draft.edited", str(draft_id))
        return _summary_of(row, caller)

    async def keep(self, draft_id: UUID) -> None:
        """Count an unsent draft as in use now."""
        await self._database.execute(_KEEP, draft_id, now() + UNSENT_KEPT)

    async def delete(self, draft_id: UUID, caller: Principal) -> None:
        """Delete a draft's name and values. The clean-up removes its template later.

        Raises:
            Conflict: `draft_sent`.
        """
        async with self._database.transaction() as connection:
            draft = await _lock_draft(connection, draft_id, caller)
            if draft.broadcast_id is not None:
                raise _sent_error(draft, "It is deleted together with that broadcast")
            await discard(connection, draft_id, actor=caller.owner)


async def discard(connection: Connection, draft_id: UUID, *, actor: str) -> None:
    """Delete the name and the values of a locked draft."""
    await connection.execute(_DISCARD, draft_id, now() + CHECK_INTERVAL)
    await record_audit(connection, actor, "broadcast_draft.deleted", str(draft_id))


async def attach_draft(
    connection: Connection, template_id: str | None, broadcast_id: UUID, caller: Principal
) -> None:
    """If a broadcast uses a hidden template, give its draft to that broadcast and to the broadcast's owner.

    So only those who may change the broadcast can publish further versions of its text.

    Raises:
        Unprocessable: the draft is deleted, or the caller may not change it.
        Conflict: `draft_sent`: it belongs to another broadcast.
    """
    draft_id = draft_id_of(template_id)
    if draft_id is None:
        return
    row = await connection.fetchrow(_LOCK, draft_id, owner_filter_for(caller))
    if row is None:
        message = f"The template {template_id} belongs to a draft that was deleted, or to another API key"
        raise invalid_field("$.notification.template_id", message, code="unknown_template")
    draft = _summary_of(row, caller)
    if draft.broadcast_id is None:
        await connection.execute(_ATTACH, draft_id, broadcast_id, now() + CHECK_INTERVAL)
    elif draft.broadcast_id != broadcast_id:
        raise _sent_error(draft, "To send its text again, copy it into a new draft")


def require_revision(draft: BroadcastDraftSummary, revision: int) -> None:
    """Raise `Conflict` unless the draft still has the revision that the caller has read."""
    if revision != draft.revision:
        message = f"The draft {draft.id} was changed or sent since you read it. Read it again"
        raise Conflict(message, code="draft_changed")


async def _lock_draft(connection: Connection, draft_id: UUID, caller: Principal) -> BroadcastDraftSummary:
    row = await connection.fetchrow(_LOCK, draft_id, owner_filter_for(caller))
    return _summary_of(DRAFT.found(row, draft_id), caller)


def _readable_owner(caller: Principal) -> str | None:
    """The owner whose drafts the caller may read; None for all."""
    if not caller.may(Scope.NOTIFICATIONS_READ):
        return caller.owner
    return owner_filter_for(caller, Scope.BROADCASTS_READ)


def _summary_of(row: asyncpg.Record, caller: Principal) -> BroadcastDraftSummary:
    may_change = caller.may(Scope.NOTIFICATIONS_WRITE) and owner_filter_for(caller) in {None, row["owner"]}
    fields = {**row, "template_id": template_id_of(row["id"]), "read_only": not may_change}
    return msgspec.convert(fields, BroadcastDraftSummary)


def _sent_error(draft: BroadcastDraftSummary, advice: str) -> Conflict:
    message = f"The draft {draft.id} was sent as the broadcast {draft.broadcast_id}. {advice}"
    return Conflict(message, code="draft_sent")


_SUMMARY = "id, owner, name, revision, broadcast_id, updated_by, created_at, updated_at"
_BY_ID = """
from broadcast_drafts where id = $1 and form_values is not null and ($2::text is null or owner = $2)
"""
_FIND = f"select {_SUMMARY} {_BY_ID}"
_LOCK = f"{_FIND} for update"
_READ = f"select {_SUMMARY}, form_values {_BY_ID}"
_PAGE = f"""
select {_SUMMARY} from broadcast_drafts
where broadcast_id is null and form_values is not null
    and ($1::text is null or owner = $1) and ($2::uuid is null or id < $2)
order by id desc limit $3
"""
_CREATE = f"""
insert into broadcast_drafts (id, owner, updated_by, name, form_values, created_at, updated_at, check_at)
values ($1, $2, $2, $3, $4, $5, $5, $5::timestamptz + $6::interval)
returning {_SUMMARY}
"""
_IS_STORED = "select name is not distinct from $2 and form_values = $3 from broadcast_drafts where id = $1"
_SAVE = f"""
update broadcast_drafts
set updated_by = $2, name = $3, form_values = $4, revision = revision + 1, updated_at = $5,
    check_at = case when broadcast_id is null then $5::timestamptz + $6::interval else check_at end
where id = $1
returning {_SUMMARY}
"""
_KEEP = """
update broadcast_drafts set check_at = $2 where id = $1 and broadcast_id is null and form_values is not null
"""
_DISCARD = "update broadcast_drafts set name = null, form_values = null, check_at = $2 where id = $1"
_ATTACH = """
update broadcast_drafts
set broadcast_id = $2, owner = (select owner from broadcasts where id = $2), revision = revision + 1,
    check_at = $3
where id = $1
"""
