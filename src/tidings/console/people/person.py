"""One person, as every page about them needs them."""

import asyncio
from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime
from uuid import UUID

from tidings.client.http import RemoteProblem, RemoteUnavailable
from tidings.console.layout.delays import delays_in
from tidings.console.layout.people import people_known_as
from tidings.console.layout.request_context import RequestContext
from tidings.console.layout.submitting import optional, or_none
from tidings.console.layout.words import WITH_DESTINATIONS
from tidings.console.people.reach import Reach, find_stopped_channels, reach_of
from tidings.contracts.audiences import UserList
from tidings.contracts.codes import Channel
from tidings.contracts.scopes import Scope
from tidings.contracts.statistics import Backlog, ChannelBacklog
from tidings.contracts.users import Category, Contact, User, is_sender_key


@dataclass(frozen=True, slots=True)
class Delay:
    """Why notifications are sent late on some channels, or why they fail (`failure`)."""

    channels: Sequence[Channel]
    cause: str | None
    oldest_due_at: datetime | None
    next_try_at: datetime | None
    failure: str | None


@dataclass(frozen=True, slots=True)
class KnownPerson:
    """A person, how they can be reached, and the categories and channels of the installation.

    `delays` are the reasons why notifications are sent late at the moment. `guests` have an address
    of the account. `lists` is None if they could not be read.
    """

    user: User
    contact: Contact | None
    categories: list[Category]
    reach: Reach
    channels: list[Channel]
    delays: list[Delay]
    lists: list[UserList] | None
    guests: Sequence[User] = ()

    @property
    def title(self) -> str:
        """The name that pages show for the person."""
        user = self.user
        if user.erased_at:
            return "Erased user"
        room = next((one.name for one in user.destinations if one.name), None)
        return user.name or user.address or user.external_id or room or "A user without a name"

    @property
    def delayed(self) -> list[Channel]:
        """The channels on which notifications are sent late."""
        return [channel for delay in self.delays for channel in delay.channels]

    @property
    def failing(self) -> list[Channel]:
        """The channels on which a provider rejects every message."""
        return [channel for delay in self.delays if delay.failure for channel in delay.channels]

    @property
    def has_destinations_tab(self) -> bool:
        """Whether the installation posts to destinations, or the person still has some."""
        return bool(self.user.destinations or WITH_DESTINATIONS.intersection(self.channels))

    @property
    def path(self) -> str:
        """Their page."""
        return f"/people/{self.user.id}"

    def stopped_channels(self, user_list: UserList) -> list[Channel]:
        """The channels on which the category of a list does not arrive."""
        category = next((one for one in self.categories if one.id == user_list.category), None)
        return find_stopped_channels(self.user, self.contact, category) if category and self.contact else []


async def read_person(context: RequestContext, user_id: UUID, *, all_categories: bool = False) -> KnownPerson:
    """A person with all details. `categories` is empty if the person has no choices and no lists.

    A page that shows every category sets `all_categories`.
    """
    tidings = context.tidings
    user, contact, backlog, lists = await asyncio.gather(
        tidings.users.read(user_id),
        or_none(tidings.users.contact(user_id)),
        _fetch_backlog(context),
        optional(tidings.audiences.lists_of(user_id), None),  # rejected for an erased user
    )
    known = _list_sender_categories(user)
    if all_categories or user.preferences.categories or lists:
        known += (await tidings.categories.find().page(limit=200)).categories
    channels = context.channels
    reach = reach_of(user, contact, known, channels)
    delays = _by_cause(delays_in(backlog, reach.gets)) if backlog else []
    return KnownPerson(
        user, contact, known, reach, channels, delays, lists, await _find_guests(context, user)
    )


def unconfirmed_addresses(user: User) -> list[str]:
    """The addresses of an account that may be a stranger's."""
    return [getattr(user, name) for name, confirmed in (user.confirmed or {}).items() if not confirmed]


async def _find_guests(context: RequestContext, user: User) -> list[User]:
    guests = dict[UUID, User]()
    for address in user.addresses.values() if user.external_id else ():
        found = await people_known_as(context.tidings, address)
        guests |= {one.id: one for one in found if one.external_id is None}
    return [*guests.values()]


def _by_cause(found: Iterable[ChannelBacklog]) -> list[Delay]:
    """One delay for each cause. An outage of the message broker affects all channels."""
    delays = dict[object, Delay]()
    for one in found:
        key = (one.cause, one.next_try_at) if one.cause else one.channel
        known = delays.get(key)
        channels = (*known.channels, one.channel) if known else (one.channel,)
        delays[key] = Delay(channels, one.cause, one.oldest_due_at, one.next_try_at, one.failure)
    return [*delays.values()]


def _list_sender_categories(user: User) -> list[Category]:
    """The senders about which the person has made a choice, as categories."""
    keys = filter(is_sender_key, user.preferences.categories)
    return [Category(id=key, name=f"Everything from “{key.partition(':')[2]}”") for key in keys]


async def _fetch_backlog(context: RequestContext) -> Backlog | None:
    """The waiting notifications of all people. None if the reader lacks the permission, or on an error."""
    if not context.may(Scope.NOTIFICATIONS_READ):
        return None
    with suppress(RemoteProblem, RemoteUnavailable):
        return await context.tidings.statistics.backlog()
    return None
