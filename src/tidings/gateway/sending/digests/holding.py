"""Decides which new notifications wait for a digest, and until when."""

import asyncio
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from hashlib import blake2b
from time import monotonic
from typing import Final, NamedTuple

import msgspec
from msgspec.structs import replace

from tidings.client.http import RemoteProblem, RemoteUnavailable
from tidings.client.internal.templates import TemplatesClient
from tidings.client.internal.users import UsersClient
from tidings.contracts.channels import CHANNELS
from tidings.contracts.codes import Channel, Priority
from tidings.contracts.digests import BRAND, Digest, Frequency
from tidings.contracts.email import EmailParts
from tidings.contracts.kept_contacts import LEASE_SECONDS
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.notifications import NewNotification
from tidings.contracts.senders import is_brand
from tidings.contracts.templates import GENERAL_CATEGORY, CompiledTemplate
from tidings.contracts.users import Category, Contact
from tidings.gateway.notifications.storage.resolved import NewRow, ResolvedRecipient
from tidings.gateway.sending.digests.templates import (
    ACTIVITY_DIGEST,
    find_shown_variables,
    is_stricter_about_duplicates,
)
from tidings.gateway.sending.digests.timing import due_time, period_of
from tidings.kit.telemetry.outages import log_outage

REFRESH_TIMEOUT: Final = 0.25
"""How long requests wait for changes of the categories, before the known ones count."""
COOLDOWN_SECONDS: Final = 5.0
"""How long the known categories count after that."""
_NO_PARTS: Final = EmailParts()


class DigestPolicy(NamedTuple):
    """The digest settings of a category, which decide which notifications are combined.

    `channels` are those that have digests, each with the variables that the digest's template needs. `shown`
    are the only variables of notifications that it shows on a channel, where that is known.
    """

    category: Category
    digest: Digest
    channels: Mapping[Channel, Sequence[str]]
    template: CompiledTemplate | None
    shown: Mapping[Channel, frozenset[str]]

    def can_show(self, channel: Channel, names: Iterable[str]) -> bool:
        """Whether a digest would say anything about a notification that has values for these variables."""
        return channel not in self.shown or not self.shown[channel].isdisjoint(names)

    def can_print(self, message: DeliveryMessage) -> bool:
        """Whether a digest would print a notification rightly: no object, and no path as an email's link."""
        shown = {name: message.variables.get(name) for name in self.shown.get(message.channel, ())}
        url = shown.get("url")
        is_path = message.channel is Channel.EMAIL and isinstance(url, str) and url.startswith("/")
        return not (is_path or any(isinstance(one, dict) for one in shown.values()))

    def can_include(self, message: DeliveryMessage) -> bool:
        """Whether a digest can contain a notification."""
        return message.channel in self.channels and has_only_sender(message.email)

    def digest_key_of(self, owner: str, message: DeliveryMessage) -> bytes:
        """The grouping key of a message: notifications with the same key are combined into one digest.

        The key covers the user but not their address, because the address can change while notifications
        wait.
        """
        parts = message.email or _NO_PARTS
        sender = message.variables.get(BRAND)
        is_needed = BRAND in message.variables and BRAND in self.channels[message.channel]
        shared = (
            # Without a `from`, the key is the same as that of notifications which wait since 1.x.
            (owner, message.sandbox, parts.sender, parts.key_senders, *filter(None, [parts.from_address])),
            (message.user_id, message.channel),
            [sender] if is_brand(sender) or is_needed else [],
            message.topic if self.digest.per_topic else None,
            *filter(None, [parts.replies]),  # keys without a `reply_to` do not change either
        )
        text = msgspec.json.encode(shared, order="sorted")
        return key_prefix(self.category.id) + blake2b(text, digest_size=16).digest()


class DigestScheduler:
    """Delays notifications until they are due to be combined into one message, their digest.

    Users choose how often they get a digest. If the user service is down, the last known default interval of
    the notification's category is used instead.
    """

    def __init__(self, users: UsersClient, templates: TemplatesClient) -> None:
        self._users = users
        self._templates = templates
        self._fresh_until = 0.0
        self._refreshing = asyncio.Lock()
        self._shown_by_version: dict[int, Mapping[Channel, frozenset[str]]] = {}

    async def policy_for_request(
        self, request: NewNotification, template: CompiledTemplate | None
    ) -> DigestPolicy | None:
        """The digest that the notifications of a request can wait for, if there is one."""
        policy = (
            await self.policy_for_category(template.category)
            if template and not template.expires_after and _may_wait_for_digest(request)
            else None
        )
        return (
            None
            if template and policy and is_stricter_about_duplicates(template, policy.template)
            else policy
        )

    async def policy_for_category(self, category_id: str) -> DigestPolicy | None:
        """The digest settings of a category, if it has a digest."""
        if monotonic() >= self._fresh_until:
            await self._refresh_categories()
        category = self._users.categories.get(category_id) or await self._fetch_uncached_category(category_id)
        if category is None or category.digest is None or category.required:
            return None
        template = None  # without its template, a digest becomes a dead letter to replay
        with suppress(RemoteUnavailable, RemoteProblem):
            template = await self._templates.newest(category.digest.template_id)
        needs = template.variables if template else {one: [] for one in Channel}
        channels = {one: names for one, names in needs.items() if CHANNELS[one].address}
        return DigestPolicy(
            category, category.digest, channels, template, self._find_shown_variables(template)
        )

    async def hold_for_digest(
        self, recipients: Sequence[ResolvedRecipient], policy: DigestPolicy, contacts: Mapping[str, Contact]
    ) -> Sequence[ResolvedRecipient]:
        """Delay a request's notifications for their digest, where `policy` and the recipient allow it.

        Returns `recipients`, with a `digest_key` and a `send_at` on the rows that wait. `contacts` are those
        of the recipients that are known already.
        """
        known = await self._fetch_missing_contacts(recipients, contacts)
        return [replace(one, rows=_hold_rows(one.rows, known.get(one.user_id), policy)) for one in recipients]

    def _find_shown_variables(self, template: CompiledTemplate | None) -> Mapping[Channel, frozenset[str]]:
        # Other templates may describe an event in other ways, such as by its `template_id`.
        if template is None or template.id != ACTIVITY_DIGEST:
            return {}
        if template.version not in self._shown_by_version:
            self._shown_by_version = {template.version: find_shown_variables(template)}
        return self._shown_by_version[template.version]

    async def _refresh_categories(self) -> None:
        async with self._refreshing:
            if monotonic() < self._fresh_until:
                return
            try:
                async with asyncio.timeout(REFRESH_TIMEOUT):
                    await self._users.contacts([])  # each response has the categories
            except RemoteUnavailable, RemoteProblem, TimeoutError:
                self._fresh_until = monotonic() + COOLDOWN_SECONDS
            else:
                self._fresh_until = monotonic() + LEASE_SECONDS

    async def _fetch_uncached_category(self, category_id: str) -> Category | None:
        if category_id != GENERAL_CATEGORY:
            with suppress(RemoteUnavailable, RemoteProblem):
                return await self._users.category(category_id)
        return None

    async def _fetch_missing_contacts(
        self, recipients: Sequence[ResolvedRecipient], known: Mapping[str, Contact]
    ) -> Mapping[str, Contact]:
        missing = [one.user_id for one in recipients if one.user_id not in known]
        try:
            found = await self._users.contacts(missing) if missing else []
        except (RemoteUnavailable, RemoteProblem) as error:
            log_outage("accepted_unchecked", what="frequency", error=str(error))
            return known
        return {**known, **{user_id: one for user_id, one in zip(missing, found, strict=True) if one}}


def _may_wait_for_digest(request: NewNotification) -> bool:
    """Whether a request has a template, is not critical, and names no time, not even a past one."""
    has_time = request.send_at or request.send_at_local or request.expires_at
    return not (has_time or request.content or request.priority is Priority.CRITICAL)


def has_only_sender(parts: EmailParts | None) -> bool:
    """Whether an email has no options but its sender and `reply_to`, which are all that a digest keeps."""
    if parts is None:
        return True
    others = replace(
        parts,
        sender=None,
        key_senders=[],
        from_address=None,
        from_name=None,
        from_name_for=None,
        reply_to=None,
        further_reply_to=[],
    )
    return others == _NO_PARTS


def _needs_fallback(category: Category, contact: Contact, message: DeliveryMessage) -> bool:
    """Whether the user is unreachable on the message's channel, has opted out, or has muted its topic.

    The notification then does not wait for a digest, so that its fallback follows.
    """
    channel = message.channel
    is_reached = CHANNELS[channel].reaches(contact) and category.wanted(contact.preferences, channel)
    return not is_reached or contact.has_muted(message.topic, category, channel)


def _names_with_values(message: DeliveryMessage) -> Iterable[str]:
    return (name for name, value in message.variables.items() if value not in (None, ""))


def key_prefix(category_id: str) -> bytes:
    """The beginning of all digest keys of a category."""
    return f"{category_id}/".encode()


def category_of(key: bytes) -> str:
    """The id of the category of a digest key."""
    return key.partition(b"/")[0].decode()


def _hold_rows(rows: Sequence[NewRow], contact: Contact | None, policy: DigestPolicy) -> list[NewRow]:
    """Schedule one recipient's rows for a digest, on its channels and if the recipient wants digests."""
    category = policy.category
    period = period_of(category, contact)
    held: list[NewRow] = []
    for row in rows:
        message = row.message
        first = held[0] if row.fallback_of else None
        if first and first.digest_key and first.send_at and row.send_at:
            # The first notification may be sent as itself, and its time only begins then.
            held.append(replace(row, send_at=first.send_at + (row.send_at - message.accepted_at)))
        elif (
            period is not Frequency.NOW
            and policy.can_include(message)
            and policy.can_show(message.channel, _names_with_values(message))
            and policy.can_print(message)
            and not (row.fallback_id and contact and _needs_fallback(category, contact, message))
        ):
            if row.send_at:
                message = replace(message, due_at=row.send_at)
            held.append(
                replace(
                    row,
                    message=message,
                    body=msgspec.json.encode(message) if row.send_at else row.body,
                    send_at=due_time(period, contact, message.accepted_at, message.due_at),
                    digest_key=policy.digest_key_of(row.owner, message),
                )
            )
        else:
            held.append(row)
    return held
