"""Builds the notifications of an event for each of its people, except those who have muted it."""

import asyncio
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final
from uuid import UUID
from zoneinfo import ZoneInfo

import msgspec
from msgspec.structs import replace

from tidings.contracts.channels import CHANNELS
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.notifications import LeftOut, NewNotification
from tidings.contracts.users import Contact
from tidings.gateway.notifications.storage.id_spans import GROUP_BITS
from tidings.gateway.notifications.storage.resolved import NewRow
from tidings.gateway.sending.accept.ids import sibling_id
from tidings.gateway.sending.accept.recipients import Participant, People, RecipientFinder
from tidings.gateway.sending.accept.room import Room
from tidings.gateway.sending.accept.timing import Timing, timing_of
from tidings.gateway.sending.digests.holding import DigestHolds
from tidings.gateway.sending.time_zones import DEFAULT_ZONE, zone_in

AT_ONCE: Final = 200
"""How many people get their notifications before other requests get a turn: that takes about 5 ms."""


@dataclass(slots=True)
class FanOut:
    """Builds the notifications of one event. `build` makes the rows of one person, with the group's id."""

    recipients: RecipientFinder
    holds: DigestHolds
    build: Callable[[Sequence[DeliveryMessage], Timing, UUID], list[NewRow]]
    request: NewNotification
    category_id: str | None

    async def rows(
        self, common: Sequence[DeliveryMessage], people: People, room: Room | None, *, heed_mutes: bool
    ) -> list[NewRow]:
        """A copy of the `common` messages for each person. If no one is left, one row records the event.

        Raises:
            ProblemError: the `room` is too small, or the times do not fit or cannot be found.
        """
        group_id = UUID(int=common[0].notification_id.int & ~GROUP_BITS)
        common = [replace(one, actor_id=people.actor_id) for one in common]
        everyone = list(people.wanted.values())
        if room is not None:
            await room.take(len(everyone) * len(common), len(everyone) * len(msgspec.json.encode(common)))
        rows: list[NewRow] = []
        for start in range(0, len(everyone), AT_ONCE):
            part = everyone[start : start + AT_ONCE]
            contacts = {one.user_id: one.named.contact for one in part if one.named.contact}
            if heed_mutes and (self.request.topic or self.request.send_at_local):
                await self._read_contacts(part, people, contacts)
                part = [one for one in part if one.user_id in people.wanted]
            built = await self._rows(common, part, contacts, group_id, first=len(rows) // len(common))
            rows += await self.holds.hold(built, self.category_id, contacts)
            if len(everyone) > AT_ONCE:
                await asyncio.sleep(0)
        if rows:
            return rows
        await self._timing(None, {})
        unsent = replace(common[0], notification_id=group_id)
        return self.build([unsent], Timing(None, None), group_id)

    async def _read_contacts(
        self, part: Sequence[Participant], people: People, contacts: dict[str, Contact]
    ) -> None:
        """Add the missing `contacts`, and leave out those who have muted the event or were just erased."""
        needed = (one.user_id for one in part if one.may_have_muted or self.request.send_at_local)
        stored = await self.recipients.contacts([one for one in needed if one not in contacts])
        contacts |= {user_id: contact for user_id, contact in stored.items() if contact}
        for one in part:
            contact = contacts.get(one.user_id)
            if contact is None and one.user_id in stored:
                people.leave_out(LeftOut(reason="unknown_user", user_id=one.user_id, index=one.place))
            elif contact is not None and contact.mutes and self._has_muted(contact):
                people.leave_out(LeftOut(reason="muted", user_id=one.user_id, index=one.place))

    def _has_muted(self, contact: Contact) -> bool:
        if self.category_id is None:  # the worker finds the template
            return False
        category = self.recipients.category(self.category_id)
        return all(contact.has_muted(self.request.topic, category, one) for one in self.request.channels)

    async def _rows(
        self,
        common: Sequence[DeliveryMessage],
        part: Sequence[Participant],
        contacts: Mapping[str, Contact],
        group_id: UUID,
        *,
        first: int,
    ) -> list[NewRow]:
        rows, timing = [], None
        for recipient, person in enumerate(part, start=first):
            if timing is None or self.request.send_at_local:
                timing = await self._timing(person.user_id, contacts)
            messages = [
                replace(
                    one,
                    notification_id=sibling_id(group_id, number, recipient),
                    user_id=person.user_id,
                    address=CHANNELS[one.channel].address_of(person.named),
                )
                for number, one in enumerate(common)
            ]
            rows += self.build(messages, timing, group_id)
        return rows

    async def _timing(self, user_id: str | None, contacts: Mapping[str, Contact]) -> Timing:
        async def find_zone() -> ZoneInfo:
            if user_id is None:
                return DEFAULT_ZONE
            return (
                zone_in(contacts[user_id]) if user_id in contacts else await self.recipients.zone_of(user_id)
            )

        return await timing_of(self.request, find_zone)
