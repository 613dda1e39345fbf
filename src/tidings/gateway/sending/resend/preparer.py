"""Prepares and stores repeats and replays, which respect the broadcast or digest of their originals.

Those of digests leave out removed events, and take over unsent ones.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from uuid import UUID

import msgspec
from msgspec.structs import replace

from tidings.contracts.channels import CHANNELS
from tidings.contracts.messages import DeliveryMessage
from tidings.gateway.notifications.storage.attachments import with_own_files
from tidings.gateway.notifications.storage.resolved import NewRow
from tidings.gateway.notifications.store import add_notifications
from tidings.gateway.sending.accept.recipients import RecipientFinder
from tidings.gateway.sending.accept.resolver import RequestResolver
from tidings.gateway.sending.accept.stored_messages import revalidate_message
from tidings.gateway.sending.broadcasts.corrections.repeating import (
    BroadcastClaim,
    Edited,
    Repeat,
    admit_repeats,
    apply_current_revision,
)
from tidings.gateway.sending.broadcasts.running.checks import RunningChecks
from tidings.gateway.sending.digests import closed_store
from tidings.gateway.sending.digests.closing import CLOSING_TIMEOUT
from tidings.gateway.sending.digests.contents import build_digests
from tidings.kit.errors import Conflict, invalid_field
from tidings.kit.ids import new_id, now
from tidings.kit.postgres.database import Connection, Database
from tidings.kit.telemetry.logs import trace_headers

RESEND_CONFLICTS = (
    "`broadcast_ended`, `redacted_broadcast`, `broadcast_paused`, `warm_up_used` or `broadcast_changed`: "
    "The broadcast of the notification rejects it. `removed_from_topic`: No event of the digest is left"
)


@dataclass(frozen=True, slots=True)
class OriginalMessage:
    """A message to send again. Without a template version, it gets the newest one.

    `address` is that of its last attempt.
    """

    message: DeliveryMessage
    address: str | None
    broadcast_id: UUID | None
    edited: Edited | None = None


@dataclass(frozen=True, slots=True)
class ResendPreparer:
    """Updates stored messages for a repeat or a replay, and checks them like new requests."""

    database: Database
    resolver: RequestResolver
    checks: RunningChecks

    async def prepare_message(
        self, original: OriginalMessage, senders: Sequence[str], *, again: bool, to_current: bool, fresh: bool
    ) -> tuple[DeliveryMessage, BroadcastClaim | None]:
        """The updated message to resend, still with its old id, and its claim for `admit_repeats`, if any.

        It raises the errors of `_without_removed_events`, `apply_current_revision`, `revalidate_message`
        and `_choose_address`.
        """
        message = await _without_removed_events(self.database, original.message)
        claim = None
        if broadcast_id := original.broadcast_id:
            message, claim = await apply_current_revision(
                self.database, self.checks, broadcast_id, message, edited=original.edited, again=again
            )
        message = await revalidate_message(
            self.resolver, message, version=message.template_version, key_senders=senders, fresh=fresh
        )
        finder = self.resolver.recipients
        return await _choose_address(finder, message, original.address, to_current_address=to_current), claim


async def _choose_address(
    finder: RecipientFinder, message: DeliveryMessage, used: str | None, *, to_current_address: bool
) -> DeliveryMessage:
    """Set the address to which a message is resent. `used` is that of its last attempt, if recorded.

    Secrets stay with their address. Otherwise a person who may edit users could redirect a code.

    Raises:
        Unprocessable: `secret_address` or `user_taken_over`.
    """
    if not to_current_address and CHANNELS[message.channel].single_kind is None:
        contact = (await finder.contacts([message.user_id])).get(message.user_id)
        if contact and contact.was_taken_over_after(message.notification_id, message.channel):
            text = (
                "An external id has taken over the user since, and may belong to another person. To send "
                "the notification anyway, set `to_current_address`"
            )
            raise invalid_field("$.to_current_address", text, code="user_taken_over")
    if not message.secrets:
        return replace(message, address=None) if to_current_address else message
    address = message.address or used
    if address and to_current_address:
        text = (
            "This notification contains secret values, so it can only go to the same address again. To "
            "reach another address, send a new notification"
        )
        raise invalid_field("$.to_current_address", text, code="secret_address")
    return replace(message, address=address)


def build_resend_row(
    old: DeliveryMessage, owner: str, replay_of: UUID | None, *, sandbox: bool
) -> tuple[NewRow, dict[UUID, UUID]]:
    """The row that sends a message again, and the new ids of its files. `sandbox`: a test key sends it."""
    new, copies = with_own_files(old)
    new = replace(new, notification_id=new_id(), accepted_at=now(), sandbox=old.sandbox or sandbox)
    body = msgspec.json.encode(new)
    headers = trace_headers()
    return NewRow(message=new, body=body, owner=owner, headers=headers, replay_of=replay_of), copies


async def add_repeats(connection: Connection, repeats: Sequence[Repeat]) -> list[NewRow | Conflict]:
    """Store repeats; returns each row as it is stored, or the error of its broadcast.

    Call `lock_broadcasts_and_originals` first.
    """
    outcomes: list[NewRow | Conflict] = [one.row for one in repeats]
    origins = [one.claim.broadcast_id if one.claim else None for one in repeats]
    for broadcast_id in set(filter(None, origins)):
        its = {index: one for index, one in enumerate(repeats) if origins[index] == broadcast_id}
        for index, outcome in zip(
            its, await admit_repeats(connection, broadcast_id, [*its.values()]), strict=True
        ):
            outcomes[index] = outcome
    rows = [one for one in outcomes if isinstance(one, NewRow)]
    await add_notifications(connection, rows)
    await _move_events_to_copies(connection, rows)
    return outcomes


async def _without_removed_events(database: Database, message: DeliveryMessage) -> DeliveryMessage:
    """Rebuild a digest without the events of topics that its user was removed from.

    A worker judges mutes and addresses, as at each attempt.

    Raises:
        Conflict: `removed_from_topic`.
    """
    if not message.has_events:
        return message
    async with database.connection(limit=CLOSING_TIMEOUT) as connection:
        old = await closed_store.read(connection, message.notification_id)
        if old is None or not old.has_removed:
            return message
        if not old.events:
            text = "The user was removed from the topics of all events in this digest, so it is not sent"
            raise Conflict(text, code="removed_from_topic")
        [row] = await build_digests(connection, [(message.template_id, [one.id for one in old.events])])
    new = row.message
    address = row.message.address if message.address else None
    return replace(
        message, variables=new.variables, topic=new.topic, address=address, of_events=new.of_events
    )


async def _move_events_to_copies(connection: Connection, rows: Sequence[NewRow]) -> None:
    """Link events to the new copies of their digests, in the transaction that stores the copies."""
    moves = {
        event.id: row.message.notification_id
        for row in rows
        if row.replay_of
        and row.message.has_events
        and (old := await closed_store.read(connection, row.replay_of))
        for event in old.events
    }
    if moves:
        await closed_store.move_events(connection, moves)
