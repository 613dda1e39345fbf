"""Changes a broadcast that is not running. A change of its notification is a new revision."""

from typing import Any, Final
from uuid import UUID

import msgspec
from msgspec import UNSET
from msgspec.structs import asdict, replace

from tidings.contracts.base import given
from tidings.contracts.broadcast_changes import MAX_REVISIONS, BroadcastPatch
from tidings.contracts.broadcast_drafts import draft_id_of
from tidings.contracts.broadcasts import Broadcast, BroadcastStatus, NewBroadcast
from tidings.contracts.email import NewAttachment
from tidings.contracts.key_order import with_key_order
from tidings.contracts.messages import DeliveryMessage
from tidings.gateway.notifications.storage.attachments import use_broadcast_files
from tidings.gateway.sending.accept.fingerprints import encode_storable
from tidings.gateway.sending.broadcasts.corrections.retrying import read_sendable
from tidings.gateway.sending.broadcasts.draft_store import attach_draft
from tidings.gateway.sending.broadcasts.planner import BroadcastPlanner, check_warm_up
from tidings.gateway.sending.broadcasts.store import restore_variable_order
from tidings.kit.audit.store import record as record_audit
from tidings.kit.errors import Conflict, invalid_field
from tidings.kit.ids import now
from tidings.kit.postgres.database import Connection, Database
from tidings.kit.security.auth import Principal

_NOT_IN_REQUEST: Final = {"revision", "template_version"}


class _EditableBroadcast(msgspec.Struct, frozen=True):
    """A broadcast whose state allows changes."""

    id: UUID
    revision: int
    request: NewBroadcast
    message: DeliveryMessage


class BroadcastEditor:
    """Stores changes of broadcasts, after the checks that a new broadcast must pass."""

    def __init__(self, database: Database, planner: BroadcastPlanner) -> None:
        self._database = database
        self._planner = planner

    async def edit(self, broadcast_id: UUID, patch: BroadcastPatch, caller: Principal) -> None:
        """Change a broadcast that the caller may see. A patch that changes nothing is not an error.

        Raises:
            Conflict: `broadcast_running`, `broadcast_ended`, `redacted_broadcast`, `broadcast_changed` or
                `too_many_revisions`.
            Unprocessable: the changed broadcast could never be delivered.
            ContentTooLarge: the content is too large to be copied for each recipient.
            Forbidden: the caller may not use the sender.
            Unavailable: the user service or the template service is not responding.
        """
        encode_storable(patch)
        row = await _read_editable_broadcast(self._database, _READ, broadcast_id)
        if patch.revision not in {UNSET, row.revision}:
            raise _concurrent_change_error()
        old = restore_variable_order(row.message, row.request)
        message = row.message
        if caller.senders:
            await self._planner.check_sender(message, caller)
        changes = {name: value for name, value in asdict(patch).items() if value is not UNSET}
        new = replace(old, **{name: changes[name] for name in changes.keys() - _NOT_IN_REQUEST})
        check_warm_up(new.warm_up)
        revised = None
        if changes.keys() & {"notification", "template_version"}:
            version = _choose_template_version(patch, old, new, message)
            new, revised = await self._build_revision(row, new, version, caller)
        edited = [name for name, value in asdict(new).items() if value != getattr(old, name)]
        if revised is None:
            edited = [name for name in edited if name != "notification"]
        elif "notification" not in edited:
            is_same_version = revised[0]["template_version"] == message.template_version
            edited.append("notification" if is_same_version else "template_version")
        if edited:
            await self._store_edit(row, new, revised, edited, caller)

    async def use_newest_template(self, broadcast: Broadcast, caller: Principal) -> None:
        """Change a broadcast to the newest version of its template, if that is another one.

        It raises the errors of `edit`.
        """
        if template_id := followed_template(broadcast):
            newest = await self._planner.templates.fetch_version(template_id, None, fresh=True)
            if newest is not None and newest.version != broadcast.template_version:
                await self.edit(broadcast.id, BroadcastPatch(template_version=newest.version), caller)

    async def _build_revision(
        self, row: _EditableBroadcast, new: NewBroadcast, version: int | None, caller: Principal
    ) -> tuple[NewBroadcast, tuple[Any, Any] | None]:
        """Validate an edit of a broadcast, and return its request, and its new message and warnings.

        The second value is None if the edit does not change the message.
        """
        old = row.message
        if new.notification.channel is not old.channel:
            text = f"The channel cannot change. Use {old.channel}, or send another broadcast"
            raise invalid_field("$.notification.channel", text)
        notification, message, warnings = await self._planner.revise(new, old, caller, version)
        new = replace(new, notification=notification)
        if caller.senders:
            await self._planner.check_sender(message, caller)
        message = replace(message, notification_id=old.notification_id, accepted_at=old.accepted_at)
        if message.email and old.email and _attachments_of(new) == _attachments_of(row.request):
            # Their links may no longer work.
            message = replace(message, email=replace(message.email, attachments=old.email.attachments))
        else:
            message = await self._planner.take_files(message, caller)
        if with_key_order(message) == with_key_order(old):
            return new, None
        if row.revision >= MAX_REVISIONS:
            text = f"A broadcast can have up to {MAX_REVISIONS} revisions. Stop it, and send another one"
            raise Conflict(text, code="too_many_revisions")
        return new, (with_key_order(message), msgspec.to_builtins(warnings))

    async def _store_edit(
        self,
        read: _EditableBroadcast,
        new: NewBroadcast,
        revised: tuple[Any, Any] | None,
        edited: list[str],
        caller: Principal,
    ) -> None:
        broadcast_id = read.id
        async with self._database.transaction() as connection:
            # It was not locked while other services checked the change.
            row = await _read_editable_broadcast(connection, _LOCK, broadcast_id)
            if (row.revision, row.request) != (read.revision, read.request):
                raise _concurrent_change_error()
            if revised is not None:
                await attach_draft(connection, new.notification.template_id, broadcast_id, caller)
                await connection.execute(_KEEP_REVISION, broadcast_id, now())
                await connection.execute(_REVISE, broadcast_id, *revised)
                await use_broadcast_files(
                    connection, broadcast_id, msgspec.convert(revised[0], DeliveryMessage)
                )
            await connection.execute(_CHANGE, broadcast_id, msgspec.to_builtins(given(new)), now())
            # Only the names of the fields, because the audit log is never redacted.
            detail = {"edited_fields": edited, "revision": row.revision + (revised is not None)}
            await record_audit(connection, caller.owner, "broadcast.edited", str(broadcast_id), detail)


def followed_template(broadcast: Broadcast) -> str | None:
    """The id of a broadcast's template, if its newer versions are meant for recipients.

    Those of a hidden template are not: the test of an unsaved correction publishes one too.
    """
    template_id = broadcast.notification.template_id
    return None if draft_id_of(template_id) else template_id


def _attachments_of(request: NewBroadcast) -> list[NewAttachment]:
    return request.notification.email.attachments if request.notification.email else []


def _choose_template_version(
    patch: BroadcastPatch, old: NewBroadcast, new: NewBroadcast, message: DeliveryMessage
) -> int | None:
    """The version of the template to send; None for the newest, and without a template."""
    template_id = new.notification.template_id
    if patch.template_version is UNSET:
        is_same = template_id is not None and template_id == old.notification.template_id
        return message.template_version if is_same else None
    if template_id is None and patch.template_version is not None:
        text = "This broadcast has no template. Change the `content` of its `notification`"
        raise invalid_field("$.template_version", text)
    return patch.template_version


async def _read_editable_broadcast(
    source: Database | Connection, statement: str, broadcast_id: UUID
) -> _EditableBroadcast:
    row = await read_sendable(source, statement, broadcast_id)
    if row["status"] == BroadcastStatus.RUNNING:
        message = "The broadcast is running. Pause it, change it, and then resume it"
        raise Conflict(message, code="broadcast_running")
    return msgspec.convert(dict(row), _EditableBroadcast)


def _concurrent_change_error() -> Conflict:
    message = "Another request has changed the broadcast. Read it again"
    return Conflict(message, code="broadcast_changed")


_READ = """
select id, status, revision, request, message, message = '{}' as is_redacted
from broadcasts where id = $1
"""
_LOCK = f"{_READ} for no key update"
_KEEP_REVISION = """
insert into broadcast_revisions
select id, revision, round, request -> 'notification',
    case when request #>> '{notification,template_id}' is not null
        then (message ->> 'template_version')::integer end,
    $2
from broadcasts where id = $1
"""
_REVISE = """
update broadcasts
set message = $2, warnings = $3, revision = revision + 1, round = round + 1,
    replacing_at = case when started_at is not null then clock_timestamp() end
where id = $1
"""
_CHANGE = "update broadcasts set request = $2, updated_at = $3 where id = $1"
