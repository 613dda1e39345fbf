"""Converts receipts to status events.

After a positive receipt, a push stays `sent`: Apple's or Google's push service has accepted it, which is also
the meaning of `sent` if they are called directly. After a negative one, it is `bounced`, if no other device
has it.
"""

from collections.abc import Mapping
from uuid import UUID

import msgspec

from tidings.contracts.codes import Status
from tidings.contracts.messages import StatusEvent
from tidings.contracts.push import PushTicket, TakenPush
from tidings.delivery.outcome import DETAIL_CHARS, Answer, Refused
from tidings.delivery.verdicts import REASONS
from tidings.kit.ids import now


def events_of(push: TakenPush, receipts: Mapping[str, Answer]) -> list[StatusEvent]:
    """The events for the receipts: one for the notification, and for each device if there are several."""
    known = [(ticket, receipts[ticket.id]) for ticket in push.tickets if ticket.id in receipts]
    events = [_event(push.notification_id, ticket, receipt) for ticket, receipt in known]
    if push.devices == 1:
        return [msgspec.structs.replace(event, target=None) for event in events]
    bounced = [event for event in events if event.status is Status.BOUNCED]
    if bounced and push.bounced + len(bounced) == push.devices:
        events.append(msgspec.structs.replace(bounced[-1], target=None))
    return events


def still_open(push: TakenPush, receipts: Mapping[str, Answer]) -> TakenPush | None:
    """The rest of a push whose receipts are still missing; None if all are known."""
    left = [ticket for ticket in push.tickets if ticket.id not in receipts]
    if not left:
        return None
    refused = sum(isinstance(receipts.get(ticket.id), Refused) for ticket in push.tickets)
    return msgspec.structs.replace(push, tickets=left, bounced=push.bounced + refused)


def _event(notification_id: UUID, ticket: PushTicket, receipt: Answer) -> StatusEvent:
    refused = isinstance(receipt, Refused)
    return StatusEvent(
        notification_id=notification_id,
        status=Status.BOUNCED if refused else Status.SENT,
        at=now(),
        reason=REASONS[receipt.owner] if isinstance(receipt, Refused) else None,
        detail=(receipt.detail or "")[:DETAIL_CHARS] or None,
        provider=ticket.provider,
        provider_ref=ticket.id,
        target=str(ticket.device_id),
    )
