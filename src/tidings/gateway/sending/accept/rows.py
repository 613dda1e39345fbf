"""Builds the messages and database rows of a checked request."""

from collections.abc import Sequence
from datetime import datetime, timedelta
from uuid import UUID

import msgspec

from tidings.contracts.channels import CHANNELS
from tidings.contracts.codes import Channel
from tidings.contracts.contents import INLINE_ID
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.notifications import NewNotification
from tidings.contracts.recipients import FoundRecipient
from tidings.contracts.secrets import CONTENT, VARIABLES
from tidings.contracts.users.consent import SECURITY
from tidings.gateway.notifications.storage.business_keys import BusinessKeyClaim
from tidings.gateway.notifications.storage.resolved import NewRow
from tidings.gateway.sending.accept.content import CheckedContent
from tidings.gateway.sending.accept.email_options import (
    email_parts_for_channel,
)
from tidings.gateway.sending.accept.ids import new_ids
from tidings.gateway.sending.accept.inline_content import content_for
from tidings.gateway.sending.accept.timing import (
    with_template_expiry,
)
from tidings.kit.ids import new_id, now
from tidings.kit.security.auth import Principal
from tidings.kit.telemetry.logs import trace_headers
from tidings.rendering.schemas.secrets import all_paths

DEDUPE_SECONDS = 3_600
"""How long a business key applies, unless the request says otherwise."""


class RequestOrigin(msgspec.Struct, frozen=True):
    """Where a request comes from. `key` is its idempotency key."""

    caller: Principal
    key: str
    schedule_id: UUID | None
    occurs_at: datetime | None

    @property
    def is_new(self) -> bool:
        """Whether a caller waits for the response, which is not so for the occurrence of a schedule."""
        return self.occurs_at is None


def build_messages(
    request: NewNotification,
    content: CheckedContent,
    caller: Principal,
    *,
    key: str,
    user_id: str,
    named: FoundRecipient,
    is_new: bool,
) -> list[DeliveryMessage]:
    """The messages to one recipient, one for each channel. `is_new` is that of `RequestOrigin`."""
    channels, email, template, by_template = content
    paths = all_paths(request.variables) if template.secrets is None else template.secrets
    secrets = [[VARIABLES, *path] for path in paths]
    ids = new_ids(len(channels)) if len(channels) > 1 else [new_id()]
    accepted_at = now()
    inline = request.content
    has_options = email.parts is not None or bool(caller.senders)
    messages = [
        DeliveryMessage(
            notification_id=notification_id,
            request_id=request.request_id or key,
            channel=channel,
            user_id=user_id,
            template_id=request.template_id or INLINE_ID,
            template_version=template.version,
            variables=request.variables,
            locale=request.locale,
            priority=request.priority,
            metadata=request.metadata,
            accepted_at=accepted_at,
            expires_at=request.expires_at,
            expires_from=accepted_at if template.leaves_expiry_to_worker else msgspec.UNSET,
            lifetime=template.lifetime,
            email=email_parts_for_channel(channel, email.parts, caller.senders) if has_options else None,
            sandbox=caller.sandbox,
            content=content_for(inline, template.category, channel) if inline and template.category else None,
            secrets=[[CONTENT, channel]] if request.is_confidential else secrets,
            renders_strictly=(is_new and inline is None) or msgspec.UNSET,
            topic=request.topic,
            template_channels=list(channels) if by_template else [],
            owner=caller.owner if channel is Channel.INBOX else msgspec.UNSET,
        )
        for notification_id, channel in zip(ids, channels, strict=True)
    ]
    return [with_named_address(message, named, template.category) for message in messages]


def with_named_address(
    message: DeliveryMessage, named: FoundRecipient, category: str | None
) -> DeliveryMessage:
    """A message with the address that its request named for the channel, and with the name of a guest.

    A secret or a warning must not reach an account's next address, whoever sets that. Without a `category`,
    the template is unknown, and the message may be either.
    """
    address = CHANNELS[message.channel].address_of(named)
    is_ordinary = not message.secrets and category not in {SECURITY.id, None}
    follows = is_ordinary and address in named.account_addresses
    return msgspec.structs.replace(
        message,
        address=address,
        follows_account=follows or msgspec.UNSET,
        guest_name=named.guest_name or msgspec.UNSET,
    )


def build_rows(
    request: NewNotification,
    origin: RequestOrigin,
    messages: Sequence[DeliveryMessage],
    send_at: datetime | None,
    group_id: UUID | None,
) -> list[NewRow]:
    """Build the database rows for one recipient's notifications, one for each channel.

    If the request has a fallback channel, its row is scheduled for later and linked to the first row.
    """
    headers = trace_headers()
    if messages[0].lifetime is not msgspec.UNSET or messages[0].expires_from is not msgspec.UNSET:
        messages = with_template_expiry(messages, request, send_at or origin.occurs_at)
    rows = [
        NewRow(
            message=message,
            body=msgspec.json.encode(message),
            owner=origin.caller.owner,
            headers=headers,
            send_at=send_at,
            group_id=group_id,
            schedule_id=origin.schedule_id,
        )
        for message in messages
    ]
    if request.fallback is not None and len(rows) > 1:
        rows[0] = msgspec.structs.replace(rows[0], fallback_id=messages[-1].notification_id)
        rows[-1] = msgspec.structs.replace(
            rows[-1],
            # The distance is exact, so that the fallbacks of a digest's events are due at the same moment.
            send_at=(send_at or messages[0].accepted_at) + timedelta(seconds=request.fallback.after_seconds),
            fallback_of=messages[0].notification_id,
            fallback_unless=request.fallback.unless,
        )
    return rows


def build_dedupe_claim(
    request: NewNotification, origin: RequestOrigin, first: DeliveryMessage
) -> BusinessKeyClaim | None:
    """Build the record that reserves a request's `dedupe_key` for the notification `first`.

    None if the request has no `dedupe_key`.
    """
    if request.dedupe_key is None:
        return None
    return BusinessKeyClaim(
        origin.caller.owner,
        request.dedupe_key,
        first.user_id,
        first.notification_id,
        first.accepted_at + timedelta(seconds=request.dedupe_seconds or DEDUPE_SECONDS),
        None if request.is_event else origin.key,
    )
