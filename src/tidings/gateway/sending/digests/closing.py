"""Closes digests that are due. One transaction stores each digest and ends its events.

During quiet hours, the events stay in the table until those hours end. A digest that waited in the broker
would be out of reach of mutes, cancels and reads all night.

Without the user service, no digest is closed, because only that service knows the mutes and addresses.
"""

from collections import defaultdict
from collections.abc import Container, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from itertools import chain
from uuid import UUID

from prometheus_client import Counter

from tidings.client.internal.users import UsersClient
from tidings.contracts.channels import CHANNELS
from tidings.contracts.codes import Channel, Reason, Status
from tidings.contracts.messages import StatusEvent
from tidings.contracts.quiet_hours import FALLBACK_LAG
from tidings.contracts.users import Category, Contact
from tidings.gateway.notifications.dispatch.dispatcher import NotificationDispatcher
from tidings.gateway.notifications.dispatch.store import Dispatch
from tidings.gateway.notifications.states import NotificationStates
from tidings.gateway.notifications.storage.resolved import NewRow
from tidings.gateway.sending.digests import store
from tidings.gateway.sending.digests.contents import add_digests
from tidings.gateway.sending.digests.holding import DigestScheduler, category_of
from tidings.gateway.sending.digests.rescheduling import find_premature_events
from tidings.gateway.sending.digests.store import HeldNotification
from tidings.gateway.sending.digests.timing import quiet_hours_end
from tidings.kit.ids import now
from tidings.kit.postgres.database import Connection, Database

CLOSING_TIMEOUT = 60.0
"""No caller waits for it, and a digest that took too long would never be closed."""

EVENTS = Counter("tidings_digest_events_total", "Events of due digests, by outcome", ["outcome"])

_ENDINGS: dict[Reason, tuple[Status, str | None]] = {
    Reason.DIGESTED: (Status.SUPPRESSED, None),
    Reason.USER_ERASED: (Status.CANCELLED, "The user was erased, or has never existed"),
    Reason.NOT_NEEDED: (Status.CANCELLED, "The user has seen it on another channel"),
    Reason.USER_TAKEN_OVER: (Status.SUPPRESSED, "An external id has taken over the user"),
    Reason.TOPIC_MUTED: (Status.SUPPRESSED, "The user has muted the topic"),
}


@dataclass(slots=True)
class _ClosingPlan:
    """The plan for notifications whose digest is due: which to drop, postpone, send alone or combine.

    `digests` lists the digests to create, each as a template id and the notifications to combine. The
    `unshown` ones are never combined.
    """

    unshown: Container[UUID] = field(default=(), compare=False)
    left_out: dict[HeldNotification, Reason] = field(default_factory=dict)
    postponed: dict[HeldNotification, datetime] = field(default_factory=dict)
    alone: list[HeldNotification] = field(default_factory=list)
    digests: list[tuple[str, list[HeldNotification]]] = field(default_factory=list)

    def add(
        self,
        events: Sequence[HeldNotification],
        category: Category | None,
        contact: Contact | None,
        read: Container[UUID],
    ) -> None:
        """Decide whether each notification of a digest is dropped, postponed, combined or sent alone."""
        channel = Channel(events[0].channel)
        rest = []
        for event in events:
            if contact is None or contact.is_blocked_by_erasure(event.id):
                self.left_out[event] = Reason.USER_ERASED
            elif contact.was_taken_over_after(event.id, channel):
                self.left_out[event] = Reason.USER_TAKEN_OVER
            elif event.id in read:
                self.left_out[event] = Reason.NOT_NEEDED
            elif category and contact.has_muted(event.topic, category, channel):
                self.left_out[event] = Reason.TOPIC_MUTED
            else:
                rest.append(event)
        if end := quiet_hours_end(category, contact, channel, now()):
            self.postponed |= {
                one: end + FALLBACK_LAG if one.has_fixed_time else end for one in rest if one.send_at < end
            }
            return
        shown = [one for one in rest if one.id not in self.unshown]
        if len(shown) > 1 and category and category.digest and not category.required:
            self.digests.append((category.digest.template_id, shown))
            self.alone += [one for one in rest if one.id in self.unshown]
        else:
            self.alone += rest


@dataclass(frozen=True, slots=True)
class DigestCloser:
    """Combines held notifications into one message, their digest, when it is due.

    While the user service is down, digests wait, because topics that the user has muted must be left out.
    """

    database: Database
    users: UsersClient
    states: NotificationStates
    dispatcher: NotificationDispatcher
    digest_scheduler: DigestScheduler

    async def close_due(self) -> bool:
        """Combine the waiting notifications of some due digests; returns whether any were due."""
        async with self.database.transaction(timeout=CLOSING_TIMEOUT) as connection:
            due = await store.due_keys(connection)
        if not due:
            return False
        contacts = dict(zip(due, await self.users.contacts(list(due.values())), strict=True))
        categories = {one: await self.users.category(one) for one in set(map(category_of, due))}
        policies = {one: await self.digest_scheduler.policy_for_category(one) for one in categories}
        async with self.states.transaction(timeout=CLOSING_TIMEOUT) as connection:
            locked = await store.lock_due(connection, due)
            read = await store.find_seen_events(connection, [one for events in locked for one in events])
            plan = _ClosingPlan(unshown=await store.find_unshown_events(connection, chain(*locked), policies))
            for events in locked:
                category = categories[category_of(events[0].key)]
                contact = contacts[events[0].key]
                if later := find_premature_events(events, category, contact):
                    plan.postponed |= later
                    continue
                for together in _due_groups(events, contact):
                    plan.add(together, category, contact, read)
            ending = chain(plan.left_out, *(events for _, events in plan.digests))
            await store.hold_fallbacks(connection, ending, policies)
            digests, released = await self._apply_plan(connection, plan)
        self.dispatcher.hand_over(digests)
        for dispatch in released:
            self.dispatcher.enqueue(dispatch)
        EVENTS.labels("digested").inc(sum(len(events) for _, events in plan.digests))
        EVENTS.labels("alone").inc(len(plan.alone))
        EVENTS.labels("left_out").inc(len(plan.left_out))
        return plan != _ClosingPlan()

    async def _apply_plan(
        self, connection: Connection, plan: _ClosingPlan
    ) -> tuple[list[NewRow], list[Dispatch]]:
        """Store the plan; returns the new digests, and the released notifications that go alone."""
        if plan.postponed:
            await store.reschedule(connection, plan.postponed)
        rows = await add_digests(connection, plan.digests)
        digest_ids: dict[UUID, UUID] = {}
        for row, (_, events) in zip(rows, plan.digests, strict=True):
            if row:
                digest_ids |= dict.fromkeys((one.id for one in events), row.message.notification_id)
            else:
                plan.alone += events
        plan.digests = [digest for row, digest in zip(rows, plan.digests, strict=True) if row]
        # The time of a fallback counts from now, as if its event were sent alone.
        primaries = [one for _, events in plan.digests for one in events if one.fallback_id]
        if primaries:
            await store.reschedule(connection, dict.fromkeys(primaries, now()))
        released = await store.release_singly(connection, plan.alone) if plan.alone else []
        await self.states.finish(
            connection, _final_status_events(plan.left_out, digest_ids), digests=digest_ids
        )
        return [row for row in rows if row], released


def group_by_recipient(
    events: Sequence[HeldNotification], contact: Contact | None
) -> list[list[HeldNotification]]:
    """Group the events of a digest by address and name. Those that name no address go to the user's own."""
    kind = CHANNELS[Channel(events[0].channel)].single_kind
    own = (getattr(contact, kind.name) or "") if kind and contact else ""
    groups = defaultdict(list)
    for event in events:
        groups[kind.key(event.address or own) if kind else own].append(event)
    return [named for same in groups.values() for named in _split_by_name(same)]


def _split_by_name(events: list[HeldNotification]) -> list[list[HeldNotification]]:
    """Separate the events for people who share a guest's mailbox, if there are several names."""
    groups = defaultdict(list)
    for event in events:
        groups[event.guest_name].append(event)
    return list(groups.values()) if len(groups.keys() - {None}) > 1 else [events]


def _due_groups(events: Sequence[HeldNotification], contact: Contact | None) -> list[list[HeldNotification]]:
    moment = now()
    return [
        same for same in group_by_recipient(events, contact) if any(one.send_at <= moment for one in same)
    ]


def _final_status_events(
    left_out: Mapping[HeldNotification, Reason], digested: Iterable[UUID]
) -> list[StatusEvent]:
    reasons = {one.id: reason for one, reason in left_out.items()} | dict.fromkeys(digested, Reason.DIGESTED)
    at = now()
    return [
        StatusEvent(notification_id=one, status=status, at=at, reason=reason, detail=detail)
        for one, reason in reasons.items()
        for status, detail in [_ENDINGS[reason]]
    ]
