"""Audiences for broadcasts. The gateway reads them in slices, and counts the users it can reach."""

from collections import Counter
from contextlib import suppress
from dataclasses import dataclass, replace
from math import inf
from time import monotonic
from typing import Any, Literal
from uuid import UUID

import msgspec
from litestar.di import NamedDependency
from litestar.params import FromPath, FromQuery, JSONBody

from tidings.contracts.audiences import (
    AddressKeysQuery,
    AudienceMember,
    AudienceReach,
    AudienceReachQuery,
    AudienceSlice,
    AudienceSliceQuery,
    AudienceSummary,
    Reachable,
    ReachableQuery,
)
from tidings.contracts.channels import CHANNELS
from tidings.contracts.codes import Channel
from tidings.contracts.senders import DEFAULT_SENDER, choose_sender
from tidings.contracts.sms import PHONE_NUMBER
from tidings.contracts.users import Category, Contact
from tidings.contracts.users.consent import ObstacleReason, find_refusal
from tidings.kit.errors import NotFound
from tidings.kit.formats.phone_numbers import country_of
from tidings.kit.http.durability import READS_ONLY
from tidings.kit.http.routes import Routes
from tidings.kit.postgres.database import Database
from tidings.kit.postgres.planner import BY_INDEX
from tidings.kit.security.auth import only_services, requires
from tidings.users.audiences.filters.sql import Selection, address_column, has_address
from tidings.users.audiences.leavers import find_leavers
from tidings.users.audiences.store import AudienceStore
from tidings.users.audiences.walk import FIRST, Span, count_users, steps
from tidings.users.categories.api import CATEGORY
from tidings.users.categories.store import CategoryStore
from tidings.users.contacts.cache import ContactFinder
from tidings.users.contacts.store import DETAILS, ContactStore, lacks
from tidings.users.origins import IS_ONE_OFF, IS_TEST_ONLY
from tidings.users.senders.api import SENDER
from tidings.users.senders.store import SenderStore

SLICE_SECONDS = 0.5
"""If few users match, a slice ends after this time and returns those it has found."""
REACH_SECONDS = 1.0
KEYS_TIMEOUT = 4.0

_GREATEST = "select id from users order by id desc limit 1"
_MEMBERS = """
    (
        select coalesce(json_agg(person order by user_id), '[]') from (
            select
                users.id as user_id, time_zone, case when {has_address} then {key} end as address_key,
                {details} as details
            from fit join users using (id)
        ) as person
    )
"""
_KEYS = "select id, {key} from users where id = any($1::uuid[]) and {has_address}"
# Only ASCII letters are converted to lower case, as in the digests of opt-outs.
_DIGEST = """
    encode(sha256((select salt from address_salt) || convert_to(lower({address} collate "C"), 'UTF8')), 'hex')
"""
_KEYS_OF = f"select address, {_DIGEST.format(address='address')} from unnest($1::text[]) as address"  # noqa: S608 - a constant of ours


@dataclass(frozen=True, slots=True, eq=False)
class AudienceSlices:
    """Reads the users of audiences in the order of their ids.

    For a `live` broadcast, users whom only test keys have named are left out.
    """

    database: Database
    audiences: AudienceStore
    categories: CategoryStore
    contacts: ContactStore

    async def slice(self, audience_id: str, query: AudienceSliceQuery, *, live: bool) -> AudienceSlice:
        """The next users of an audience.

        Raises:
            NotFound: there is no such audience.
        """
        snapshot = query.definitions or await self.audiences.snapshot(audience_id)
        selection = await self.audiences.selection_in(audience_id, snapshot)
        selection = _narrow_selection(selection, live=live, skip_one_off=query.skip_one_off)
        span = Span(start=query.after or FIRST, end=query.up_to or await self._fetch_greatest_id())
        found = await self._read_slice(selection, span, query)
        return found if query.definitions else msgspec.structs.replace(found, definitions=snapshot)

    async def reachable(
        self, query: ReachableQuery, finder: ContactFinder, senders: SenderStore
    ) -> Reachable:
        """The users who can get a notification now, with the keys of their addresses.

        Raises:
            NotFound: there is no such category, or no such sender.
        """
        category = CATEGORY.found(await self.categories.find(query.category), query.category)
        sender = choose_sender(query.sender, category.sender, query.key_senders).id
        if sender != DEFAULT_SENDER:
            SENDER.found(await senders.find(sender), sender)
        contacts, _ = await finder.find(query.user_ids)
        accepting = {
            user_id: contact
            for user_id, contact in contacts.items()
            if _fate_of(contact, category, sender, query.channel) == "reachable"
        }
        leavers = set[UUID]()
        if query.audience:
            with suppress(NotFound):  # a retry needs no audience
                snapshot = query.definitions or await self.audiences.snapshot(query.audience)
                leavers = await find_leavers(
                    self.database,
                    query.audience,
                    snapshot,
                    accepting.values(),
                    category=category,
                    channel=query.channel,
                )
        # The contact of a merged user is that of the remaining user.
        ids = {UUID(bytes=asked.bytes): contact.user_id for asked, contact in accepting.items()}
        statement = _KEYS.format(
            key=_build_address_key_sql(query.channel), has_address=has_address(query.channel)
        )
        rows = await self.database.fetch_planned(
            BY_INDEX, statement, list(ids.values()), timeout=KEYS_TIMEOUT
        )
        keys = {row[0]: row[1] for row in rows if row[0] not in leavers}
        return Reachable(
            address_keys={asked: keys[one] for asked, one in ids.items() if one in keys},
            unsubscribed=[asked for asked, one in ids.items() if one in leavers],
        )

    async def reach(self, audience_id: str, query: AudienceReachQuery, *, live: bool) -> AudienceReach:
        """Count how many of the next users of an audience can get a notification, and why others cannot.

        Raises:
            NotFound: there is no such audience, or no such category.
        """
        snapshot = await self.audiences.snapshot(audience_id)
        audience = _narrow_selection(await self.audiences.selection_in(audience_id, snapshot), live=live)
        selection = _narrow_selection(audience, skip_one_off=query.skip_one_off)
        category = CATEGORY.found(await self.categories.find(query.category), query.category)
        sender = query.sender or category.sender or DEFAULT_SENDER
        end = query.up_to or await self._fetch_greatest_id()
        after = query.after
        until = monotonic() + REACH_SECONDS
        everyone = AudienceSliceQuery(channel=query.channel, details=bool(query.details))
        fates = Counter[str]()
        lacking = Counter[str]()
        zones = Counter[str]()
        countries = Counter[str]()
        by_phone = CHANNELS[query.channel].address is PHONE_NUMBER
        while True:
            part = await self._read_slice(selection, Span(start=after or FIRST, end=end), everyone)
            contacts = await self.contacts.contacts([person.user_id for person in part.people])
            details = {person.user_id: person.details or {} for person in part.people}
            # A contact may have the installation's time zone, but that of a broadcast takes precedence.
            own_zones = {person.user_id: person.time_zone for person in part.people}
            leavers = await find_leavers(
                self.database,
                audience_id,
                snapshot,
                contacts.values(),
                category=category,
                channel=query.channel,
            )
            for user_id, contact in contacts.items():
                fate = _fate_of(contact, category, sender, query.channel, query.topic)
                if fate == "reachable" and user_id in leavers:
                    fate = "opted_out"
                fates[fate] += 1
                if fate == "reachable":
                    zones[own_zones[user_id] or ""] += 1
                    lacking.update(name for name in query.details if lacks(details[user_id], name))
                if by_phone and contact.phone and fate == "reachable":
                    countries[country_of(contact.phone) or ""] += 1
            span = Span(start=after or FIRST, end=part.next or end)
            fates["one_off"] += await self._count_one_off(audience, span, query.channel)
            after = part.next
            if after is None or monotonic() >= until:
                return AudienceReach(
                    **fates,
                    countries=dict(countries),
                    time_zones=dict(zones),
                    lacking=dict(lacking),
                    next=after,
                    up_to=end,
                )

    async def summarise(
        self, audience_id: str, channel: Channel, *, live: bool, local_time: bool, skip_one_off: bool
    ) -> AudienceSummary:
        """The category of an audience and, for a `local_time`, whether its users may lack a time zone.

        Raises:
            NotFound: there is no such audience.
        """
        audience = await self.audiences.read(audience_id)
        zone = self.contacts.default_time_zone
        lacks_time_zones = False
        if local_time and not zone:
            selection = await self.audiences.selection(audience_id)
            selection = _narrow_selection(selection, live=live, skip_one_off=skip_one_off)
            lacks_time_zones = await self._may_lack_time_zones(selection, channel)
        return AudienceSummary(
            category=audience.category or await self.audiences.find_list_category(audience),
            default_time_zone=zone,
            lacks_time_zones=lacks_time_zones,
        )

    async def _may_lack_time_zones(self, selection: Selection, channel: Channel) -> bool:
        condition = f"users.time_zone is null and {has_address(channel)} and {selection.condition}"
        without_zone = replace(selection, condition=condition, whole=False)
        found = await count_users(self.database, without_zone, Span(), seconds=REACH_SECONDS)
        return found.count > 0 or not found.exact

    async def _count_one_off(self, selection: Selection, span: Span, channel: Channel) -> int:
        if selection.within is not None:
            return 0
        condition = f"{IS_ONE_OFF} and {has_address(channel)} and {selection.condition}"
        one_off = replace(selection, condition=condition)
        return (await count_users(self.database, one_off, span, seconds=inf)).count

    async def _read_slice(self, selection: Selection, span: Span, query: AudienceSliceQuery) -> AudienceSlice:
        members = _MEMBERS.format(
            has_address=has_address(query.channel),
            key=_build_address_key_sql(query.channel),
            details=DETAILS if query.details else "null",
        )

        found: list[Any] = []
        reached = None
        async for step in steps(
            self.database, selection, span, result=lambda _: members, seconds=SLICE_SECONDS, limit=query.limit
        ):
            found += step.result
            reached = step.reached
        return AudienceSlice(
            people=msgspec.convert(found, list[AudienceMember]), next=reached, up_to=span.end
        )

    async def _fetch_greatest_id(self) -> UUID:
        return await self.database.fetchval(_GREATEST) or FIRST


def _narrow_selection(selection: Selection, *, live: bool = False, skip_one_off: bool = False) -> Selection:
    """The selection without the users that a broadcast leaves out. A list contains no such users."""
    if selection.within is not None:
        return selection
    condition = selection.condition
    if live:
        condition += f" and not {IS_TEST_ONLY}"
    if skip_one_off:
        condition += f" and not {IS_ONE_OFF}"
    return replace(selection, condition=condition)


def _build_address_key_sql(channel: Channel) -> str:
    """The SQL expression for the `address_key` of a user."""
    column = address_column(channel)
    return "users.id::text" if column is None else _DIGEST.format(address=column)


routes = Routes(guards=[requires("audiences:read"), only_services], include_in_schema=False)


# The body has no limit, because `definitions` can contain hundreds of filters.
@routes.post(
    "/audience-slices/{audience_id:str}", request_max_body_size=None, status_code=200, opt=READS_ONLY
)
async def read_slice(
    audience_id: FromPath[str],
    data: JSONBody[AudienceSliceQuery],
    slices: NamedDependency[AudienceSlices],
    *,
    live: FromQuery[bool] = False,
) -> AudienceSlice:
    """Returns the next users of an audience, by id. Broadcasts use this."""
    return await slices.slice(audience_id, data, live=live)


@routes.post("/audience-reach/{audience_id:str}", status_code=200, opt=READS_ONLY)
async def read_reach(
    audience_id: FromPath[str],
    data: JSONBody[AudienceReachQuery],
    slices: NamedDependency[AudienceSlices],
    *,
    live: FromQuery[bool] = False,
) -> AudienceReach:
    """Returns how many of the next users can get a notification. Broadcasts use this."""
    return await slices.reach(audience_id, data, live=live)


@routes.get("/audience-summaries/{audience_id:str}")
async def read_summary(
    audience_id: FromPath[str],
    channel: FromQuery[Channel],
    slices: NamedDependency[AudienceSlices],
    *,
    live: FromQuery[bool] = False,
    local_time: FromQuery[bool] = False,
    skip_one_off: FromQuery[bool] = True,
) -> AudienceSummary:
    """Returns the category and the time zones of an audience. Broadcasts use this."""
    return await slices.summarise(
        audience_id, channel, live=live, local_time=local_time, skip_one_off=skip_one_off
    )


@routes.post("/reachable-users", status_code=200, opt=READS_ONLY)
async def read_reachable(
    data: JSONBody[ReachableQuery],
    slices: NamedDependency[AudienceSlices],
    contact_finder: NamedDependency[ContactFinder],
    sender_store: NamedDependency[SenderStore],
) -> Reachable:
    """Returns the users who can get a notification now, and caches their contacts. Broadcasts use this."""
    return await slices.reachable(data, contact_finder, sender_store)


@routes.post("/address-keys", status_code=200, opt=READS_ONLY)
async def read_address_keys(
    data: JSONBody[AddressKeysQuery], database: NamedDependency[Database]
) -> dict[str, str]:
    """Returns the key that a user with each of these addresses would have. Broadcasts use this."""
    return {row[0]: row[1] for row in await database.fetch(_KEYS_OF, data.addresses, timeout=KEYS_TIMEOUT)}


def _fate_of(
    contact: Contact, category: Category, sender: str, channel: Channel, topic: str | None = None
) -> Literal["reachable", "no_address", "suppressed", "opted_out", "topic_muted"]:
    """Whether a notification can reach a user, or the first reason why not, by the rules of the workers."""
    if not CHANNELS[channel].reaches(contact):
        return "no_address"
    obstacle = find_refusal(contact, category, channel, sender, topic)
    if obstacle is None:
        return "reachable"
    if obstacle.is_suppression:
        return "suppressed"
    return "topic_muted" if obstacle.reason == ObstacleReason.TOPIC_MUTED else "opted_out"
