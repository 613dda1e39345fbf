"""Resolves a request to notify: checks it, finds its recipient, and builds its notifications."""

from collections.abc import Container, Mapping, Sequence
from datetime import timedelta
from typing import NamedTuple
from uuid import UUID
from zoneinfo import ZoneInfo

import msgspec

from tidings.contracts.channels import CHANNELS
from tidings.contracts.codes import Channel
from tidings.contracts.contents import INLINE_ID, INLINE_VERSION
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.notifications import NewNotification
from tidings.contracts.recipients import FoundRecipient
from tidings.contracts.secrets import CONTENT, VARIABLES, deleted_paths, json_path
from tidings.contracts.templates import DEFAULT_CATEGORY
from tidings.contracts.warnings import RequestWarning
from tidings.gateway.accept.email_options import Enclosed, enclosed, parts_for
from tidings.gateway.accept.inline_content import UNUSED_VARIABLES, check_content, content_for
from tidings.gateway.accept.recipients import RecipientFinder, zone_in
from tidings.gateway.accept.senders import SenderChecks
from tidings.gateway.accept.templates import CheckedTemplate, TemplateChecks
from tidings.gateway.accept.timing import Timing, check_expiry, timing_of
from tidings.gateway.accept.warnings import content_warnings
from tidings.gateway.outbox.business_keys import BusinessKeyClaim
from tidings.gateway.outbox.store import NewRow, ResolvedRequest
from tidings.kit.auth import Principal
from tidings.kit.errors import FieldFault, Unprocessable, invalid_field, invalid_fields
from tidings.kit.ids import new_id, now
from tidings.kit.telemetry import trace_headers
from tidings.rendering.secrets import all_paths

DEDUPE_SECONDS = 3_600
"""How long a business key applies, unless the request says otherwise."""
MOST_OTHERS = 0xF
"""The bits of an id that number the further notifications of its request."""


class _CheckedContent(NamedTuple):
    """The channels of a request, each with the field that names it, its email options and its template."""

    channels: dict[Channel, str]
    email: Enclosed
    template: CheckedTemplate


class RequestResolver:
    """Turns requests into notifications. Notifications that are sent again pass the same checks.

    If the user service or the template service is not responding, a request is accepted unchecked where that
    is possible, and the worker checks it.
    """

    def __init__(
        self,
        recipients: RecipientFinder,
        templates: TemplateChecks,
        senders: SenderChecks,
        *,
        absent: Container[Channel] = (),
    ) -> None:
        self.recipients = recipients
        self.templates = templates
        self.senders = senders
        self._absent = absent
        """The channels whose services this installation does not run."""

    async def resolve(
        self,
        request: NewNotification,
        key: str,
        fingerprint: bytes,
        caller: Principal,
        *,
        schedule_id: UUID | None = None,
        shared: Enclosed | None = None,
        batch_keys: frozenset[str] = frozenset(),
        dry_run: bool = False,
    ) -> ResolvedRequest:
        """The notifications of a request. A new recipient in `to` is stored, except in a `dry_run`.

        `shared` are the request's email options, if several requests share them and they were checked before.
        `batch_keys` are the idempotency keys of its batch.

        Raises:
            Unprocessable: the request could never be delivered.
            ContentTooLarge: the attachments are too large.
            Forbidden: the caller may not store the recipient, or not use the sender.
            Unavailable: only the user service can answer, and it is not responding.
        """
        content = await self._content(request, caller, shared)
        # Look up the recipient after the content, so that a rejected request stores no user.
        user_id, found = await self.recipients.find(request, caller, dry_run=dry_run)
        contact = found.contact

        async def find_zone() -> ZoneInfo:
            return await self.recipients.zone_of(user_id) if contact is None else zone_in(contact)

        timing = await timing_of(request, find_zone)
        messages = _messages(request, content, caller, key=key, user_id=user_id, named=found)
        return ResolvedRequest(
            owner=caller.owner,
            key=key,
            fingerprint=fingerprint,
            rows=_rows(request, messages, timing, owner=caller.owner, schedule_id=schedule_id),
            files=content.email.files,
            dedupe=_business_key(request, messages[0], key, caller, batch_keys),
            contact=contact,
            # A request with a `user_id` should not have to wait for the user service.
            warnings=await self._warnings(request, content.template.category, cached=request.to is None),
        )

    async def warnings_again(self, request: NewNotification) -> list[RequestWarning]:
        """The warnings for a repeated request, which is not resolved again."""
        template = await self.templates.newest(request.template_id) if request.template_id else None
        return await self._warnings(request, template.category if template else request.category, cached=True)

    async def _warnings(
        self, request: NewNotification, category: str | None, *, cached: bool
    ) -> list[RequestWarning]:
        named = None if category == DEFAULT_CATEGORY else category
        unknown = named if named and await self.senders.lacks_category(named, cached=cached) else None
        return content_warnings(request, unknown) if unknown or request.content else []

    async def prototype(self, request: NewNotification, caller: Principal) -> tuple[DeliveryMessage, str]:
        """The common message for all recipients of a broadcast, and its category.

        Raises:
            Unprocessable: it could never be delivered.
            Forbidden: the caller may not use the sender.
            Unavailable: the template service is not responding.
        """
        content = await self._content(request, caller, None, fresh=True)
        (message,) = _messages(request, content, caller, key="", user_id="", named=FoundRecipient())
        return message, content.template.category or DEFAULT_CATEGORY

    async def _content(
        self, request: NewNotification, caller: Principal, shared: Enclosed | None, *, fresh: bool = False
    ) -> _CheckedContent:
        channels = _fields_by_channel(request)
        _refuse_absent(channels, self._absent)
        email = shared or (Enclosed() if request.email is None else enclosed(request.email, channels))
        _check_fields(request, channels)
        template = CheckedTemplate(INLINE_VERSION, [], request.category or DEFAULT_CATEGORY)
        if request.template_id is not None:
            template = await self.templates.check(
                request.template_id, request.variables, channels, fresh=fresh
            )
        requested = email.parts.sender if email.parts else None
        if requested or caller.senders:
            await self.senders.check(requested, template.category, caller.senders)
        return _CheckedContent(channels, email, template)

    async def resolve_again(
        self,
        message: DeliveryMessage,
        *,
        version: int | None,
        key_senders: Sequence[str],
        fresh: bool = False,
    ) -> DeliveryMessage:
        """A stored message, checked like a new request, with the `version` of its template that is sent.

        Without a `version`, that is the newest. `key_senders` are those of the caller.

        Raises:
            Forbidden: the caller cannot use the sender.
            Unprocessable: the message could not be delivered, has expired, or lacks a deleted secret value.
            Unavailable: `fresh` is set, and the template service is not responding.
        """
        _refuse_deleted(message)
        check_expiry(message.expires_at)
        await self.recipients.check(message.user_id)
        channels = {message.channel: "$.channel"}
        if message.content is not None:
            if message.variables:
                raise invalid_fields([UNUSED_VARIABLES])
            message = await self.senders.check_again(message, message.content.category, key_senders)
            return msgspec.structs.replace(message, template_version=INLINE_VERSION)
        template = await self.templates.check(
            message.template_id, message.variables, channels, version=version, fresh=fresh
        )
        secrets = message.secrets
        if template.secrets is not None:
            secrets = [[VARIABLES, *path] for path in template.secrets]
        message = await self.senders.check_again(message, template.category, key_senders)
        return msgspec.structs.replace(message, template_version=template.version, secrets=secrets)


def _fields_by_channel(request: NewNotification) -> dict[Channel, str]:
    """Each channel of a request with the field that names it, the request's own channel first.

    Raises:
        Unprocessable: `repeated_channel`.
    """
    if request.channel is None:
        raise invalid_field("$.channel", "Give a `channel`")
    fields = {request.channel: "$.channel"}
    others = [(channel, f"$.also[{index}]") for index, channel in enumerate(request.also or ())]
    if request.fallback is not None:
        others.append((request.fallback.channel, "$.fallback.channel"))
    for channel, field in others:
        if channel in fields:
            message = f"The channel {channel} is named twice. Each channel gets the notification once"
            raise invalid_field(field, message, code="repeated_channel")
        fields[channel] = field
    return fields


def _refuse_absent(channels: Mapping[Channel, str], absent: Container[Channel]) -> None:
    for channel, field in channels.items():
        if channel in absent:
            name = f"TIDINGS_GATEWAY_{channel}_URL".upper()
            message = f"This installation has no {channel} service. Start it, and set {name}"
            raise invalid_field(field, message, code="channel_not_set_up")


def _check_fields(request: NewNotification, channels: dict[Channel, str]) -> None:
    """Check that the fields of a request fit together: it has a template, or content that can be sent."""
    if request.dedupe_seconds is not None and request.dedupe_key is None:
        message = (
            "`dedupe_seconds` only works with a `dedupe_key`. Add a `dedupe_key`, or remove `dedupe_seconds`"
        )
        raise invalid_field("$.dedupe_seconds", message)
    if request.content is None:
        if request.template_id is None:
            raise invalid_field("$.template_id", "Give a `template_id`, or your own text as `content`")
        if request.category is not None:
            message = "The template decides the category. Remove `category`, which is only for `content`"
            raise invalid_field("$.category", message)
        if request.confidential:
            message = (
                "Remove `confidential`, which is only for `content`. In a template, mark secret "
                "variables with `writeOnly` in the schema"
            )
            raise invalid_field("$.confidential", message)
    else:
        check_content(request.content, request, channels)


def _messages(
    request: NewNotification,
    content: _CheckedContent,
    caller: Principal,
    *,
    key: str,
    user_id: str,
    named: FoundRecipient,
) -> list[DeliveryMessage]:
    channels, email, template = content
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
        )
        for notification_id, channel in zip(_new_ids(len(channels)), channels, strict=True)
    ]


def _rows(
    request: NewNotification,
    messages: Sequence[DeliveryMessage],
    timing: Timing,
    *,
    owner: str,
    schedule_id: UUID | None,
) -> tuple[NewRow, ...]:
    """The notifications of a request as they are stored, each with its links to the others."""
    headers, first_id = trace_headers(), messages[0].notification_id
    rows = [
        NewRow(
            message=message,
            body=msgspec.json.encode(message),
            owner=owner,
            headers=headers,
            send_at=timing.send_at,
            group_id=first_id if len(messages) > 1 else None,
            schedule_id=schedule_id,
        )
        for message in messages
    ]
    if request.fallback is not None:
        rows[0] = msgspec.structs.replace(rows[0], fallback_id=messages[-1].notification_id)
        rows[-1] = msgspec.structs.replace(
            rows[-1],
            send_at=timing.fallback_at,
            fallback_of=first_id,
            fallback_unless=request.fallback.unless,
        )
    return tuple(rows)


def _refuse_deleted(message: DeliveryMessage) -> None:
    gone = list(dict.fromkeys(map(json_path, deleted_paths(message))))
    if gone:
        raise Unprocessable(
            f"Secret values are deleted after sending. Give them again: {', '.join(gone)}",
            code="deleted_secret",
            errors=[FieldFault(field=one, message="This secret value was deleted") for one in gone],
        )


def _new_ids(count: int) -> list[UUID]:
    """Ids for the notifications of one request."""
    if count == 1:
        return [new_id()]
    first = UUID(int=new_id().int & ~MOST_OTHERS)
    return [sibling_id(first, number) for number in range(count)]


def sibling_id(first: UUID, number: int) -> UUID:
    """The id of the notification on the further channel `number` of a request, counted from 1.

    It follows from the first id, so the response to a repeated request needs only the stored key. It is
    greater, so locking rows in the order of their ids locks a first notification before its fallback. It only
    differs in bits that are random in other ids.
    """
    return UUID(int=first.int | number)


def _business_key(
    request: NewNotification,
    message: DeliveryMessage,
    key: str,
    caller: Principal,
    batch_keys: frozenset[str],
) -> BusinessKeyClaim | None:
    if request.dedupe_key is None:
        return None
    seconds = DEDUPE_SECONDS if request.dedupe_seconds is None else request.dedupe_seconds
    until = message.accepted_at + timedelta(seconds=seconds)
    return BusinessKeyClaim(
        caller.owner,
        request.dedupe_key,
        key,
        message.notification_id,
        until,
        message.user_id,
        message.address,
        batch_keys,
    )
