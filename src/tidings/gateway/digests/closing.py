"""Closes digests that are due. One transaction stores each digest and ends its events."""

from collections.abc import Container, Mapping, Sequence
from dataclasses import dataclass, field
from uuid import UUID

from prometheus_client import Counter

from tidings.client.internal.users import UsersClient
from tidings.contracts.codes import Channel, Reason, Status
from tidings.contracts.messages import StatusEvent
from tidings.contracts.users import Category, Contact
from tidings.gateway.callbacks.outbox import CallbackOutbox
from tidings.gateway.channels.fallbacks import First
from tidings.gateway.channels.store import follow
from tidings.gateway.digests import store
from tidings.gateway.digests.contents import digests_of
from tidings.gateway.digests.holding import category_of, needs_fallback
from tidings.gateway.digests.store import Held
from tidings.gateway.outbox.dispatch_store import Dispatch
from tidings.gateway.outbox.dispatcher import Dispatcher
from tidings.gateway.outbox.store import add_notifications
from tidings.kit.database import Connection, Database
from tidings.kit.ids import now

CLOSING_TIMEOUT = 60.0
"""No caller waits for it, and a digest that took too long would never be closed."""

EVENTS = Counter("tidings_digest_events_total", "Events of due digests, by outcome", ["outcome"])

_LEFT_OUT = {
    Reason.USER_ERASED: (Status.CANCELLED, "The user was erased, or has never existed"),
    Reason.NOT_NEEDED: (Status.CANCELLED, "The user has seen it on another channel"),
    Reason.TOPIC_MUTED: (Status.SUPPRESSED, "The user has muted the topic"),
}


@dataclass(slots=True)
class _Plan:
    """What becomes of due events. `digests` has the id of each digest's template, and its events."""

    left_out: dict[Held, Reason] = field(default_factory=dict)
    alone: list[Held] = field(default_factory=list)
    digests: list[tuple[str, list[Held]]] = field(default_factory=list)

    def add(
        self,
        events: Sequence[Held],
        category: Category | None,
        contact: Contact | None,
        read: Container[UUID],
    ) -> None:
        """Decide about the events with one key."""
        channel, rest = Channel(events[0].channel), []
        for event in events:
            if contact is None:
                self.left_out[event] = Reason.USER_ERASED
            elif event.id in read:
                self.left_out[event] = Reason.NOT_NEEDED
            elif category and contact.has_muted(event.topic, category, channel):
                self.left_out[event] = Reason.TOPIC_MUTED
            elif category and event.fallback_id and needs_fallback(category, contact, channel):
                self.alone.append(event)
            else:
                rest.append(event)
        if len(rest) > 1 and category and category.digest and not category.required:
            self.digests.append((category.digest.template_id, rest))
        else:
            self.alone += rest


class DigestCloser:
    """Closes digests. While the user service is down, they wait, because only it knows what was muted."""

    def __init__(
        self, database: Database, users: UsersClient, outbox: CallbackOutbox, dispatcher: Dispatcher
    ) -> None:
        self._database = database
        self._users = users
        self._outbox = outbox
        self._dispatcher = dispatcher

    async def close_due(self) -> bool:
        """Close some digests that are due; returns whether there were any."""
        async with self._database.transaction(limit=CLOSING_TIMEOUT) as connection:
            due = await store.due_keys(connection)
        if not due:
            return False
        contacts = dict(zip(due, await self._users.contacts(list(due.values())), strict=True))
        categories = {one: await self._users.category(one) for one in set(map(category_of, due))}
        async with self._database.transaction(limit=CLOSING_TIMEOUT) as connection:
            locked = await store.lock_due(connection, due)
            read = await store.already_seen(connection, [one for events in locked for one in events])
            plan = _Plan()
            for events in locked:
                plan.add(events, categories[category_of(events[0].key)], contacts[events[0].key], read)
            dispatches = await self._apply(connection, plan)
        self._outbox.announce()
        for dispatch in dispatches:
            self._dispatcher.hand_over(dispatch)
        EVENTS.labels("digested").inc(sum(len(events) for _, events in plan.digests))
        EVENTS.labels("alone").inc(len(plan.alone))
        EVENTS.labels("left_out").inc(len(plan.left_out))
        return bool(locked)

    async def _apply(self, connection: Connection, plan: _Plan) -> list[Dispatch]:
        dispatches = await store.release(connection, plan.alone) if plan.alone else []
        digest_ids: dict[Held, UUID] = {}
        if plan.digests:
            wanted = [(template_id, [one.id for one in events]) for template_id, events in plan.digests]
            rows = await digests_of(connection, wanted)
            await add_notifications(connection, rows)
            dispatches += map(Dispatch.of, rows)
            for row, (_, events) in zip(rows, plan.digests, strict=True):
                digest_ids |= dict.fromkeys(events, row.message.notification_id)
        if endings := _endings(plan.left_out, digest_ids):
            moves = list(endings.values())
            await store.end(connection, moves, {one.id: digest_id for one, digest_id in digest_ids.items()})
            firsts = [
                First.of(event.fallback_id, ending.status, ending.reason, ())
                for event, ending in endings.items()
                if event.fallback_id
            ]
            await self._outbox.record(connection, moves=[*moves, *await follow(connection, firsts)])
        return dispatches


def _endings(left_out: Mapping[Held, Reason], digest_ids: Mapping[Held, UUID]) -> dict[Held, StatusEvent]:
    moment = now()

    def ending(event: Held, reason: Reason, status: Status, detail: str | None = None) -> StatusEvent:
        return StatusEvent(notification_id=event.id, status=status, at=moment, reason=reason, detail=detail)

    return {one: ending(one, reason, *_LEFT_OUT[reason]) for one, reason in left_out.items()} | {
        one: ending(one, Reason.DIGESTED, Status.SUPPRESSED) for one in digest_ids
    }
