"""Prepares and stores repeats and replays, which respect the broadcast or digest of their originals.

Those of digests leave out removed events, and take over unsent ones.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from uuid import UUID

import msgspec
from msgspec.structs import replace

from tidings.contracts.broadcasts import PERSON
from tidings.contracts.channels import CHANNELS
from tidings.contracts.codes import Channel
from tidings.contracts.dead_letters import DeadLetterEdits
from tidings.contracts.expiry import expiring_at
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.users import Contact
from tidings.contracts.users.consent import SECURITY
from tidings.gateway.notifications.storage.attachments import share_files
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
from tidings.kit.errors import Conflict, FieldFault, ProblemError, Unavailable, invalid_field, suggest
from tidings.kit.ids import new_id, now
from tidings.kit.postgres.database import Connection, Database
from tidings.kit.telemetry.logs import trace_headers

RESEND_CONFLICTS = (
    "`address_changed`: The user has another address, so set `to_current_address`. "
    "`broadcast_ended`, `redacted_broadcast`, `broadcast_paused`, `warm_up_used` or `broadcast_changed`: "
    "The broadcast of the notification rejects it. `removed_from_topic`: No event of the digest is left"
)

NO_EDITS = DeadLetterEdits()

_TO_CURRENT = suggest("to_current_address", "true", "set `to_current_address` to true")
_TO_ORIGINAL = suggest("to_current_address", "false", "set `to_current_address` to false")


@dataclass(frozen=True, slots=True)
class OriginalMessage:
    """A message to send again. Without a template version, it gets the newest one.

    `address` is that of its last attempt. `is_own`: the caller's API key has sent it.
    """

    message: DeliveryMessage
    address: str | None
    broadcast_id: UUID | None
    is_own: bool
    edited: Edited | None = None


@dataclass(frozen=True, slots=True)
class ResendPreparer:
    """Updates stored messages for a repeat or a replay, and checks them like new requests."""

    database: Database
    resolver: RequestResolver
    checks: RunningChecks

    async def prepare_message(
        self,
        original: OriginalMessage,
        senders: Sequence[str],
        *,
        again: bool,
        to_current: bool | None,
        fresh: bool,
    ) -> tuple[DeliveryMessage, BroadcastClaim | None]:
        """Update a stored message for resending, and validate it like a new request.

        Returns the message, still with its old id, and the link to its broadcast, if any, with which
        `admit_repeats` later checks the broadcast's limits. It raises an API error if the message can no
        longer be sent, for example because its user was removed from its topics or its address may not
        change. `to_current` is None if the caller has not chosen an address.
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
        is_secret = await self._is_secret(message, is_own=original.is_own)
        if message.follows_account:  # its last attempt may have gone to a later address than the named one
            message = replace(message, address=original.address or message.address)
        if is_secret or to_current is False:
            message = replace(message, follows_account=msgspec.UNSET)
        message = await _choose_address(
            finder, message, original.address, to_current_address=bool(to_current), is_secret=is_secret
        )
        if to_current is None:
            await self._reject_changed_address(message, is_secret=is_secret)
        return message, claim

    async def _is_secret(self, message: DeliveryMessage, *, is_own: bool) -> bool:
        """Whether it has secret values, or is another key's in `security`, where any value can be a link."""
        if message.secrets or is_own:
            return bool(message.secrets)
        if message.content is not None:
            return message.content.category == SECURITY.id
        template = await self.resolver.templates.fetch_version(message.template_id, message.template_version)
        return template is not None and template.category == SECURITY.id

    async def _reject_changed_address(self, message: DeliveryMessage, *, is_secret: bool) -> None:
        """Only the caller knows whether the original's address was a mistake, or was meant."""
        if message.address is None:
            return
        contacts = await self.resolver.recipients.contacts([message.user_id])
        if not contacts:
            text = "Cannot check the user's address, because the user service is not responding"
            raise Unavailable(text, code="users_unavailable", retry_after=2)
        if not _has_lost_address(contacts[message.user_id], message.channel, message.address):
            return
        current = "send a new notification, because this one is secret" if is_secret else _TO_CURRENT
        text = (
            "The user no longer has the address of the original. To reach the current address, "
            f"{current}. To use the original's address, {_TO_ORIGINAL}"
        )
        remedies = (_TO_ORIGINAL,) if is_secret else (_TO_CURRENT, _TO_ORIGINAL)
        fault = FieldFault(field="$.to_current_address", message=text, remedies=remedies)
        raise Conflict(text, code="address_changed", errors=[fault])

    async def with_current_address(self, message: DeliveryMessage, *, is_own: bool) -> DeliveryMessage:
        """Direct a prepared message of a replay job to its user's current address.

        Unlike `to_current` in `prepare_message`, this accepts secret values if the address has not changed,
        and never permits sending to a user who was taken over.

        Raises:
            Unprocessable: it would redirect secret values (`secret_address`).
        """
        if message.address is None or not await self._is_secret(message, is_own=is_own):
            return replace(message, address=None)
        contact = (await self.resolver.recipients.contacts([message.user_id])).get(message.user_id)
        if contact is None or _has_lost_address(contact, message.channel, message.address):
            raise _secret_address_error()
        return message


def apply_edits(message: DeliveryMessage, edits: DeadLetterEdits) -> DeliveryMessage:
    """The message with the edits that were saved in its dead letter."""
    edited = msgspec.structs.asdict(edits)
    changes = {name: value for name, value in edited.items() if value is not msgspec.UNSET}
    message = replace(message, **changes)
    return expiring_at(message, changes["expires_at"]) if "expires_at" in changes else message


def edited_part(message: DeliveryMessage, edits: DeadLetterEdits) -> Edited | None:
    """The part of a message that the edits of its dead letter change.

    Returns "person" if the recipient's details in the template variable `person` changed, and "text" for any
    other edit. None if there are no edits, or only a new expiry.
    """
    if replace(edits, expires_at=msgspec.UNSET) == NO_EDITS:
        return None
    is_same = apply_edits(message, edits).variables.get(PERSON) == message.variables.get(PERSON)
    return "text" if is_same else "person"


def _has_lost_address(contact: Contact | None, channel: Channel, address: str) -> bool:
    """Whether a known user has another address on the channel, or none any longer."""
    kind = CHANNELS[channel].single_kind
    if kind is None or contact is None:
        return False
    current = CHANNELS[channel].address_of(contact)
    return current is None or kind.key(current) != kind.key(address)


async def _choose_address(
    finder: RecipientFinder,
    message: DeliveryMessage,
    used: str | None,
    *,
    to_current_address: bool,
    is_secret: bool,
) -> DeliveryMessage:
    """Set the address to which a message is resent. `used` is the address of its last attempt, if recorded.

    A secret message, such as a sign-in code, keeps its address. Otherwise a person who may edit
    users could redirect the code.

    Raises:
        Unprocessable: `to_current_address` would redirect secret values (`secret_address`), or it is not set
            and the user record may now belong to another person (`user_taken_over`).
    """
    if not to_current_address and CHANNELS[message.channel].single_kind is None:
        contact = (await finder.contacts([message.user_id])).get(message.user_id)
        if contact and contact.was_taken_over_after(message.notification_id, message.channel):
            text = (
                "An external id has taken over the user since, and may belong to another person. To send "
                "the notification anyway, set `to_current_address`"
            )
            raise invalid_field("$.to_current_address", text, code="user_taken_over")
    if not is_secret:
        return replace(message, address=None) if to_current_address else message
    address = message.address or used
    if address and to_current_address:
        raise _secret_address_error()
    return replace(message, address=address)


def _secret_address_error() -> ProblemError:
    text = (
        "This notification contains secret values, or another API key has sent it in `security`. So it can "
        "only go to the same address again. To reach another address, send a new notification"
    )
    return invalid_field("$.to_current_address", text, code="secret_address")


def build_resend_row(old: DeliveryMessage, owner: str, replay_of: UUID | None, *, sandbox: bool) -> NewRow:
    """Build the database row of a new notification that sends the message `old` again.

    `sandbox`: the caller uses a test API key.
    """
    new = replace(old, notification_id=new_id(), accepted_at=now(), sandbox=old.sandbox or sandbox)
    # Only administrators may choose the provider and skip its budget, so a test becomes an ordinary message.
    new = replace(new, provider_under_test=msgspec.UNSET)
    body = msgspec.json.encode(new)
    headers = trace_headers()
    return NewRow(message=new, body=body, owner=owner, headers=headers, replay_of=replay_of)


async def add_repeats(connection: Connection, repeats: Sequence[Repeat]) -> list[NewRow | Conflict]:
    """Store new notifications that send earlier ones again; returns the stored row or an error for each.

    An error means that the original belongs to a broadcast whose state or limits forbid the resend. Call
    `lock_broadcasts_and_originals` first.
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
    await share_files(connection, [one.message for one in rows])
    await _move_events_to_copies(connection, rows)
    return outcomes


async def _without_removed_events(database: Database, message: DeliveryMessage) -> DeliveryMessage:
    """Rebuild a digest for resending, without the entries of topics that its user was removed from.

    Muted topics and addresses are not checked here, because the worker checks them at each attempt.

    Raises:
        Conflict: no entry is left (`removed_from_topic`).
    """
    if not message.has_events:
        return message
    async with database.connection(timeout=CLOSING_TIMEOUT) as connection:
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
    """For each resent digest in `rows`, link the notifications that it summarises to the new digest.

    Call it in the transaction that stores `rows`.
    """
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
