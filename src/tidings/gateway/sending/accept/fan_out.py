"""Decides which people get a fan-out, and copies its messages for each of them."""

from collections.abc import Mapping, Sequence
from datetime import datetime
from itertools import count
from typing import NamedTuple
from zoneinfo import ZoneInfo

import msgspec
from msgspec.structs import replace

from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.notifications import NewNotification
from tidings.contracts.users import Contact
from tidings.gateway.notifications.storage.resolved import LeftOutReason, ResolvedRecipient, leave_out
from tidings.gateway.sending.accept.ids import group_id_of, sibling_id
from tidings.gateway.sending.accept.quota import FanOutQuota
from tidings.gateway.sending.accept.recipients import FanOutParticipants, RecipientFinder
from tidings.gateway.sending.accept.rows import with_named_address
from tidings.gateway.sending.accept.timing import resolve_send_time
from tidings.gateway.sending.time_zones import DEFAULT_ZONE


class RecipientCopy(NamedTuple):
    """One recipient's share of a fan-out: a message for each channel, and the time to send them."""

    recipient: ResolvedRecipient
    messages: Sequence[DeliveryMessage]
    send_at: datetime | None


class FanOut:
    """Copies the `common` messages of a fan-out (a request with a list, topic or actor) for each recipient.

    `everyone` lists the recipients. It excludes the actor (the user who caused the event), duplicates and
    unknown users, who become the first entries of `left_out`.
    """

    def __init__(
        self,
        finder: RecipientFinder,
        request: NewNotification,
        category_id: str | None,
        common: Sequence[DeliveryMessage],
        people: FanOutParticipants,
    ) -> None:
        self._finder = finder
        self._request = request
        self._category_id = category_id
        self._common = [replace(one, actor_id=next(iter(people.actor_ids), None)) for one in common]
        self._may_have_muted = people.may_have_muted
        self._numbers = count()
        self.group_id = group_id_of(common[0].notification_id)
        firsts: dict[str, ResolvedRecipient] = {}

        def reason_to_leave_out(one: ResolvedRecipient) -> LeftOutReason | None:
            if not one.user_id:
                return "unknown_user"
            if one.user_id in people.actor_ids:
                return "actor"
            return None if firsts.setdefault(one.user_id, one) is one else "repeated"

        self.everyone, self.left_out = leave_out(people.named, reason_to_leave_out)

    async def reserve_quota(self, quota: FanOutQuota) -> None:
        """Charge the copies for all recipients to the request's quota of notifications and bytes.

        Raises:
            ProblemError: as `FanOutQuota.reserve`.
        """
        people = len(self.everyone)
        await quota.reserve(people * len(self._common), people * len(msgspec.json.encode(self._common)))

    async def without_muted(
        self, part: Sequence[ResolvedRecipient], contacts: dict[str, Contact]
    ) -> Sequence[ResolvedRecipient]:
        """The recipients in `part`, without followers who have muted the topic, or just erased users.

        A user whom the request names stays, so that the worker records why they get nothing.
        Contacts that have to be fetched are added to `contacts`.
        """
        request = self._request
        if not (request.topic or request.send_at_local):
            return part
        unread = (one.user_id for one in part if one.user_id not in contacts)
        stored = await self._finder.contacts(
            [one for one in unread if one in self._may_have_muted or request.send_at_local]
        )
        contacts |= {user_id: contact for user_id, contact in stored.items() if contact}

        def reason_to_leave_out(one: ResolvedRecipient) -> LeftOutReason | None:
            contact = contacts.get(one.user_id)
            if contact is None:
                return "unknown_user" if one.user_id in stored else None
            return "muted" if one.user_id in self._may_have_muted and self._has_muted(contact) else None

        staying, left_out = leave_out(part, reason_to_leave_out)
        self.left_out += left_out
        return staying

    async def build_copies(
        self, part: Sequence[ResolvedRecipient], contacts: Mapping[str, Contact]
    ) -> list[RecipientCopy]:
        """Copy the fan-out's messages for some recipients, each with their own ids, address and send time.

        Raises:
            ProblemError: the times do not fit, or cannot be found.
        """
        copies: list[RecipientCopy] = []
        for recipient in part:
            if not copies or self._request.send_at_local:
                send_at = await self._resolve_send_time(recipient.user_id, contacts)
            number = next(self._numbers)
            messages = [
                replace(
                    one,
                    notification_id=sibling_id(self.group_id, channel, number),
                    user_id=recipient.user_id,
                )
                for channel, one in enumerate(self._common)
            ]
            addressed = [with_named_address(one, recipient.named, self._category_id) for one in messages]
            copies.append(RecipientCopy(recipient, addressed, send_at))
        return copies

    async def build_unsent_message(self) -> DeliveryMessage:
        """Build a placeholder that is stored but never sent, to record a request with no recipients left.

        Raises:
            Unprocessable: the request's send time or expiry is invalid.
        """
        await self._resolve_send_time(None, {})
        return replace(self._common[0], notification_id=self.group_id)

    def _has_muted(self, contact: Contact) -> bool:
        if self._category_id is None:  # the worker finds the template
            return False
        category = self._finder.category(self._category_id)
        return all(contact.has_muted(self._request.topic, category, one) for one in self._request.channels)

    async def _resolve_send_time(
        self, user_id: str | None, contacts: Mapping[str, Contact]
    ) -> datetime | None:
        async def find_zone() -> ZoneInfo:
            if user_id is None:
                return DEFAULT_ZONE
            return await self._finder.require_zone(user_id, contacts.get(user_id))

        return await resolve_send_time(self._request, find_zone)
