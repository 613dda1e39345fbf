"""Finds the people who get an event, and builds the notifications of each."""

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Final
from uuid import UUID
from zoneinfo import ZoneInfo

import msgspec
from msgspec.structs import replace

from tidings.contracts.channels import CHANNELS
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.notifications import LeftOut, NewNotification
from tidings.contracts.recipients import FoundRecipient
from tidings.contracts.users import Contact
from tidings.gateway.accept.recipients import DEFAULT_ZONE, People, Person, RecipientFinder, zone_in
from tidings.gateway.accept.room import Room
from tidings.gateway.accept.rows import GROUP_BITS, CheckedContent, Holds, messages_of, rows_of, sibling_id
from tidings.gateway.accept.timing import Timing, timing_of
from tidings.gateway.outbox.store import NewRow
from tidings.kit.auth import Principal

AT_ONCE: Final = 200
"""How many people get their notifications before other requests get a turn: that takes about 5 ms."""


@dataclass(slots=True)
class FanOut:
    """One event on its way to notifications."""

    recipients: RecipientFinder
    holds: Holds
    request: NewNotification
    content: CheckedContent
    caller: Principal
    schedule_id: UUID | None

    async def run(self, key: str, room: Room | None, *, dry_run: bool) -> tuple[list[NewRow], People]:
        """The notifications, and who gets them. Without a recipient, one row records the event.

        Raises:
            ProblemError: as `RequestResolver.resolve`.
        """
        # The time of acceptance comes before the followers are read. So the removal of a follower finds the
        # events that still have them.
        common = messages_of(
            self.request, self.content, self.caller, key=key, user_id="", named=FoundRecipient()
        )
        group_id = UUID(int=common[0].notification_id.int & ~GROUP_BITS)
        people = await self.recipients.find_people(self.request, self.caller, dry_run=dry_run)
        common = [replace(one, actor_id=people.actor_id) for one in common]
        everyone = list(people.wanted.values())
        if room is not None:
            values = [(one.variables, one.content, one.metadata, one.email) for one in common]
            await room.take(len(everyone) * len(common), len(everyone) * len(msgspec.json.encode(values)))
        rows: list[NewRow] = []
        for start in range(0, len(everyone), AT_ONCE):
            part = everyone[start : start + AT_ONCE]
            contacts = await self._contacts(part, people)
            part = [one for one in part if one.user_id in people.wanted]
            built = await self._rows(common, part, contacts, group_id, first=len(rows) // len(common))
            rows += await self.holds.hold(built, self.content.template.category, contacts)
            await asyncio.sleep(0)
        if not rows:
            await self._timing(None, {})
            unsent = replace(common[0], notification_id=group_id, email=None)
            body = msgspec.json.encode(unsent)
            rows = [NewRow(message=unsent, body=body, owner=self.caller.owner, headers={}, group_id=group_id)]
        return rows, people

    async def _contacts(self, part: Sequence[Person], people: People) -> dict[str, Contact]:
        """The contacts, if needed. Leaves out those who have muted the event, or were just erased."""
        request, category_id = self.request, self.content.template.category
        contacts = {one.user_id: one.named.contact for one in part if one.named.contact}
        # A schedule goes on while its recipient has muted it, and the worker suppresses each occurrence.
        if self.schedule_id or not (request.topic or request.send_at_local):
            return contacts
        stored = await self.recipients.contacts([one.user_id for one in part if not one.named.contact])
        contacts |= {user_id: contact for user_id, contact in stored.items() if contact}
        category = self.recipients.category(category_id) if category_id else None
        for one in part:
            if contact := contacts.get(one.user_id):
                muted = (
                    category and contact.has_muted(request.topic, category, on)
                    for on in self.content.channels
                )
                if contact.mutes and all(muted):
                    people.leave_out(LeftOut(reason="muted", user_id=one.user_id, index=one.place))
            elif one.user_id in stored:
                people.leave_out(LeftOut(reason="unknown_user", user_id=one.user_id, index=one.place))
        return contacts

    async def _rows(
        self,
        common: Sequence[DeliveryMessage],
        part: Sequence[Person],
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
            rows += rows_of(
                self.request,
                messages,
                timing,
                owner=self.caller.owner,
                group_id=group_id,
                schedule_id=self.schedule_id,
            )
        return rows

    async def _timing(self, user_id: str | None, contacts: Mapping[str, Contact]) -> Timing:
        async def find_zone() -> ZoneInfo:
            if user_id is None:
                return DEFAULT_ZONE
            return (
                zone_in(contacts[user_id]) if user_id in contacts else await self.recipients.zone_of(user_id)
            )

        return await timing_of(self.request, find_zone)
