"""Builds the notifications of a checked request, and their ids."""

from collections.abc import Mapping, Sequence
from datetime import timedelta
from typing import NamedTuple, Protocol
from uuid import UUID

import msgspec

from tidings.contracts.channels import CHANNELS
from tidings.contracts.codes import Channel
from tidings.contracts.contents import INLINE_ID
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.notifications import NewNotification
from tidings.contracts.recipients import FoundRecipient
from tidings.contracts.secrets import CONTENT, VARIABLES
from tidings.contracts.users import Contact
from tidings.gateway.accept.email_options import Enclosed, parts_for
from tidings.gateway.accept.inline_content import content_for
from tidings.gateway.accept.templates import CheckedTemplate
from tidings.gateway.accept.timing import Timing
from tidings.gateway.outbox.business_keys import BusinessKeyClaim
from tidings.gateway.outbox.store import NewRow
from tidings.kit.auth import Principal
from tidings.kit.ids import new_id, now
from tidings.kit.telemetry import trace_headers
from tidings.rendering.secrets import all_paths

DEDUPE_SECONDS = 3_600
"""How long a business key applies, unless the request says otherwise."""
MOST_OTHERS = 0xF
"""The bits of an id that number the further notifications to one recipient."""
GROUP_BITS = 0xFFFFF
"""The bits of an id that number all notifications of a request: 16 for each of up to 65,536 recipients."""


class CheckedContent(NamedTuple):
    """The channels of a request, each with the field that names it, its email options and its template.

    `by_template`: the template has chosen the channels.
    """

    channels: dict[Channel, str]
    email: Enclosed
    template: CheckedTemplate
    by_template: bool


class Holds(Protocol):
    """Decides which new notifications wait for a digest."""

    async def hold(
        self, rows: Sequence[NewRow], category_id: str | None, contacts: Mapping[str, Contact]
    ) -> Sequence[NewRow]:
        """The same rows in the same order, with a `digest_key` on those that wait."""


def messages_of(
    request: NewNotification,
    content: CheckedContent,
    caller: Principal,
    *,
    key: str,
    user_id: str,
    named: FoundRecipient,
) -> list[DeliveryMessage]:
    """The messages to one recipient, one for each channel."""
    channels, email, template, by_template = content
    paths = all_paths(request.variables) if template.secrets is None else template.secrets
    secrets = [[VARIABLES, *path] for path in paths]
    accepted_at, has_options = now(), email.parts is not None or bool(caller.senders)
    return [
        DeliveryMessage(
            notification_id=notification_id,
            request_id=request.request_id or key,
            channel=channel,
            user_id=user_id,
            address=CHANNELS[channel].address_of(named),
            template_id=request.template_id or INLINE_ID,
            template_version=template.version,
            variables=request.variables,
            locale=request.locale,
            priority=request.priority,
            metadata=request.metadata,
            accepted_at=accepted_at,
            expires_at=request.expires_at,
            email=parts_for(channel, email.parts, caller.senders) if has_options else None,
            sandbox=caller.sandbox,
            content=content_for(request.content, request.category, channel) if request.content else None,
            secrets=[[CONTENT, channel]] if request.confidential else secrets,
            topic=request.topic,
            template_channels=list(channels) if by_template else [],
        )
        for notification_id, channel in zip(_new_ids(len(channels)), channels, strict=True)
    ]


def rows_of(
    request: NewNotification,
    messages: Sequence[DeliveryMessage],
    timing: Timing,
    *,
    owner: str,
    group_id: UUID | None,
    schedule_id: UUID | None,
) -> list[NewRow]:
    """The notifications to one recipient as they are stored, each with its links to the others."""
    headers = trace_headers()
    rows = [
        NewRow(
            message=message,
            body=msgspec.json.encode(message),
            owner=owner,
            headers=headers,
            send_at=timing.send_at,
            group_id=group_id,
            schedule_id=schedule_id,
        )
        for message in messages
    ]
    if request.fallback is not None:
        rows[0] = msgspec.structs.replace(rows[0], fallback_id=messages[-1].notification_id)
        rows[-1] = msgspec.structs.replace(
            rows[-1],
            send_at=timing.fallback_at,
            fallback_of=messages[0].notification_id,
            fallback_unless=request.fallback.unless,
        )
    return rows


def _new_ids(count: int) -> list[UUID]:
    if count == 1:
        return [new_id()]
    first = UUID(int=new_id().int & ~MOST_OTHERS)
    return [sibling_id(first, number) for number in range(count)]


def sibling_id(first: UUID, number: int, recipient: int = 0) -> UUID:
    """The id of the notification on the channel `number` to a `recipient` of a request, both counted from 0.

    It follows from the first id, so the response to a repeated request needs only the stored key. It is
    greater, so locking rows in the order of their ids locks a first notification before its fallback. It only
    differs in bits that are random in other ids.
    """
    return UUID(int=first.int | recipient * (MOST_OTHERS + 1) | number)


def claims_of(
    request: NewNotification, rows: Sequence[NewRow], key: str, batch_keys: frozenset[str]
) -> list[BusinessKeyClaim]:
    """The claim of each recipient's first notification to the `dedupe_key`, if the request has one."""
    if request.dedupe_key is None:
        return []
    period = timedelta(seconds=request.dedupe_seconds or DEDUPE_SECONDS)
    return [
        BusinessKeyClaim(
            row.owner,
            request.dedupe_key,
            key,
            row.message.notification_id,
            row.message.accepted_at + period,
            row.message.user_id,
            row.message.address,
            None if request.is_event else batch_keys,
        )
        for row in rows[:: len(request.channels)]
    ]
