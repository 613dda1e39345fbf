"""Stores the reports of workers and providers in timelines, and updates states."""

from collections import Counter
from collections.abc import AsyncIterator, Callable, Container, Iterable, Sequence
from contextlib import asynccontextmanager
from datetime import datetime
from functools import cache
from operator import attrgetter
from typing import Any
from uuid import UUID

import asyncpg
import msgspec

from tidings.contracts.codes import Reason, Status
from tidings.contracts.decoding import known
from tidings.contracts.messages import SENT_AGAIN, StatusEvent
from tidings.gateway.history.results.reactions import add_reactions, labels_to_store
from tidings.gateway.notifications.callbacks.recorder import CallbackRecorder
from tidings.gateway.notifications.fallbacks import First
from tidings.gateway.notifications.states import follow
from tidings.gateway.notifications.storage.id_spans import Span, span_of
from tidings.gateway.notifications.storage.short_rows import StoredTrace, stored_traces
from tidings.kit.database import BACKGROUND_TIMEOUT, Connection, Database, sparse
from tidings.kit.ids import now

REMARKS = frozenset({Reason.DEFERRED, Reason.COMPLAINED, Reason.DISPLAYED, Reason.CLICKED})
"""Reports from providers that do not explain the notification's state."""
_UNMARKED = [Status.ACCEPTED, Status.SCHEDULED, Status.CANCELLED]
"""States in which a notification that was just queued may be before the gateway marks it."""
_FROM_PROVIDERS = frozenset({Status.SENT, Status.DELIVERED, Status.BOUNCED})


class TimedSend(msgspec.Struct, frozen=True):
    """A notification that a provider accepted, with the seconds since it was due."""

    channel: str
    priority: str
    seconds: float


class TrackingStore:
    """Events of notifications, and the states that follow from them.

    `on_marked` gets the notifications that a commit has marked as queued, so that they need no other mark.
    """

    def __init__(
        self,
        database: Database,
        recorder: CallbackRecorder,
        on_marked: Callable[[Iterable[UUID]], None] = lambda _: None,
    ) -> None:
        self._on_marked = on_marked
        self._database = database
        self._recorder = recorder

    async def track(self, events: Sequence[StatusEvent]) -> list[TimedSend]:
        """Store events in timelines and update states. Repeating it is harmless.

        Returns the notifications that were sent, except for those that had waited for quiet hours.
        """
        span = span_of(event.notification_id for event in events)
        async with self._locked(span) as (connection, rows):
            states = {row["id"]: _state(row["status"], row["reason"]) for row in rows}
            redacted = {row["id"] for row in rows if row["redacted_at"]}
            known = [event for event in events if event.notification_id in states]
            if redacted:
                known = [_without_redacted(event, redacted) for event in known]
            unmarked = {own_id for own_id, (status, _) in states.items() if status in _UNMARKED}
            fallbacks = {row["id"]: row["fallback_id"] for row in rows if row["fallback_id"]}
            parts = {row["id"]: row["shared_part"] for row in rows if row["shared_part"]}
            traces = await stored_traces(connection, known, parts)
            await connection.execute(_INSERT_EVENTS, *_event_columns(known, traces))
            sent_before = {own_id for own_id, (status, _) in states.items() if status in _FROM_PROVIDERS}
            may_repeat = sent_before or len(events) > len(span.ids)
            if may_repeat and (repeats := _possible_repeats(known, sent_before)):
                await connection.execute(_REMARK_REPEATS, *_repeat_parameters(repeats, span.first, span.last))
            moves = _moves(states, known)
            sent = _sendings(rows, moves)
            marked = [event.notification_id for event in moves if event.notification_id in unmarked]
            labels = labels_to_store(known, moves)
            if moves:
                columns = _move_columns(moves, known, labels)
                await connection.execute(_MOVE_STATES, *columns, now(), span.first, span.last, _UNMARKED)
            if fallbacks:
                moves += await follow(connection, _firsts(fallbacks, states, known))
            remarks = [event for event in known if event.reason in REMARKS]
            await add_reactions(connection, remarks, labels)
            await self._recorder.record(connection, moves=moves, remarks=remarks)
        self._recorder.announce()
        self._on_marked(marked)
        return sent

    @asynccontextmanager
    async def _locked(self, span: Span) -> AsyncIterator[tuple[Connection, list[asyncpg.Record]]]:
        """A transaction that has locked notifications and their fallbacks, with their rows.

        Most have no fallback. Otherwise it starts again, because rows are locked in the order of ids.
        """
        while True:
            async with self._database.transaction(limit=BACKGROUND_TIMEOUT) as connection:
                rows = await connection.fetch(_LOCK_STATES, *span)
                fallbacks = {row["fallback_id"] for row in rows if row["fallback_id"]}
                if not fallbacks or fallbacks.issubset(span.ids):
                    yield connection, rows
                    return
            span = span_of([*span.ids, *fallbacks])


State = tuple[Status, Reason | None]


def _sendings(rows: Sequence[asyncpg.Record], moves: Sequence[StatusEvent]) -> list[TimedSend]:
    sent = {event.notification_id: event.at for event in moves if event.status is Status.SENT}
    return [
        TimedSend(row["channel"], row["priority"], (at - row["due_at"]).total_seconds())
        for row in rows
        if (at := sent.get(row["id"])) and row["reason"] != Reason.QUIET_HOURS
    ]


def _without_redacted(event: StatusEvent, redacted: Container[UUID]) -> StatusEvent:
    # Late reports of providers often quote the address, which would restore redacted data.
    if event.notification_id not in redacted:
        return event
    return msgspec.structs.replace(event, detail=None, provider_ref=None, trace=[], recipient=None)


@cache
def _state(status: str, reason: str | None) -> State:
    return Status(status), known(reason, Reason)


def _moves(states: dict[UUID, State], events: Sequence[StatusEvent]) -> list[StatusEvent]:
    """The events that change a state, in the right order for each notification."""
    moves: list[StatusEvent] = []
    for event in sorted(events, key=_turn):
        if _moves_forward(states[event.notification_id], event):
            states[event.notification_id] = event.status, _reason(event)
            moves.append(event)
    return moves


def _firsts(
    fallbacks: dict[UUID, UUID], states: dict[UUID, State], events: Sequence[StatusEvent]
) -> list[First]:
    """The notifications that have fallbacks, with their new states."""
    return [
        First.of(fallback_id, *states[own_id], (one for one in events if one.notification_id == own_id))
        for own_id, fallback_id in fallbacks.items()
    ]


def _turn(event: StatusEvent) -> tuple[bool, int, datetime]:
    # Reports from providers have no attempt. They are sorted after the send, which otherwise would not count
    # as progress.
    return (not event.attempt and event.status in _FROM_PROVIDERS, event.attempt, event.at)


def _moves_forward(state: State, event: StatusEvent) -> bool:
    current, reason = state
    if event.target is not None and (event.attempt or event.status is Status.BOUNCED):
        # The event is about one of several devices. The worker also reports the notification as a whole.
        return False
    if current is event.status:
        # Within one state, a later attempt has the newer reason, and a hard bounce is more certain.
        return not current.settled or event.reason is Reason.HARD_BOUNCE
    return current.can_become(event.status, reason)


def _reason(event: StatusEvent) -> Reason | None:
    # Otherwise the state's reason would depend on which report came first.
    return None if event.reason in REMARKS else event.reason


def _move_columns(
    moves: Sequence[StatusEvent], events: Sequence[StatusEvent], labels: dict[UUID, str]
) -> list[list[Any]]:
    """For each changed notification: id, last state, reason, last provider, time of queueing, labels.

    These labels are removed from `labels`.
    """
    last = {event.notification_id: event for event in moves}
    # For a push notification to several devices, only the events of single devices name a provider.
    providers = {event.notification_id: event.provider for event in [*events, *moves] if event.provider}
    queued = {event.notification_id: event.at for event in reversed(moves)}
    queued |= {event.notification_id: event.queued_at for event in events if event.queued_at}
    return [
        list(last),
        [event.status for event in last.values()],
        sparse([_reason(event) for event in last.values()]),
        [providers.get(own_id) for own_id in last],
        [queued[own_id] for own_id in last],
        [labels.pop(own_id, None) for own_id in last],
    ]


def _event_columns(events: Sequence[StatusEvent], traces: Sequence[StoredTrace]) -> list[list[Any]]:
    return [
        *(sparse(list(map(attrgetter(name), events))) for name in _PLAIN_FIELDS),
        *(_storable(sparse(list(map(attrgetter(name), events)))) for name in _TEXT_FIELDS),
        [event.recipient and msgspec.json.encode(event.recipient).decode() for event in events],
        [one.trace for one in traces],
        sparse([one.subject for one in traces]),
    ]


_PLAIN_FIELDS = ("notification_id", "attempt", "status", "at", "reason", "next_attempt_at")
_TEXT_FIELDS = ("detail", "provider", "provider_ref", "target")


def _storable(texts: Iterable[str | None]) -> list[str | None]:
    # Responses of providers may contain U+0000, which PostgreSQL's text cannot store.
    return [text and text.replace("\0", "") for text in texts]


def _possible_repeats(events: Sequence[StatusEvent], sent: Container[UUID]) -> list[StatusEvent]:
    """The reports of sends that may not be the first ones of their attempts.

    `sent` contains the notifications that had been sent before these reports.
    """
    sends = [event for event in events if event.status is Status.SENT and event.attempt]
    times = Counter(map(_identity, sends))
    return [event for event in sends if event.notification_id in sent or times[_identity(event)] > 1]


def _identity(event: StatusEvent) -> tuple[UUID, int, str | None]:
    return event.notification_id, event.attempt, event.target


def _repeat_parameters(events: Sequence[StatusEvent], first: UUID, last: UUID) -> list[Any]:
    """The parameters of `_REMARK_REPEATS`. The ids of all notifications are between `first` and `last`."""
    return [
        [event.notification_id for event in events],
        [event.attempt for event in events],
        [event.target or "" for event in events],
        [event.at for event in events],
        [_remark(event) for event in events],
        first,
        last,
        SENT_AGAIN,
    ]


def _remark(event: StatusEvent) -> str:
    _, found, reason = (event.detail or "").partition(SENT_AGAIN)
    return (
        found + reason or f"{SENT_AGAIN}{event.provider} also accepted it at {event.at:%Y-%m-%dT%H:%M:%SZ}]"
    )


_LOCK_STATES = """
select id, status, reason, fallback_id, redacted_at, channel, message ->> 'priority' as priority,
    coalesce(send_at, accepted_at) as due_at, shared_part
from notifications where id = any($1::uuid[]) and id between $2 and $3
order by id for update
"""
_INSERT_EVENTS = """
insert into events (
    notification_id, attempt, status, at, reason, next_attempt_at, detail, provider, provider_ref, target,
    recipient, trace, subject
)
select * from unnest(
    $1::uuid[], $2::smallint[], $3::text[], $4::timestamptz[], $5::text[], $6::timestamptz[], $7::text[],
    $8::text[], $9::text[], $10::text[], $11::text[]::jsonb[], $12::text[]::jsonb[], $13::text[]
)
on conflict do nothing
"""
# If a worker reports a notification, it was queued, even if the gateway has not marked it yet.
_MOVE_STATES = """
update notifications n
set status = moved.status, reason = moved.reason, provider = coalesce(moved.provider, n.provider),
    updated_at = $7, queued_at = case when n.status = any($10::text[])
        then coalesce(n.queued_at, greatest(n.accepted_at, least(moved.queued_at, $7))) else n.queued_at end,
    dispatch_at = case when n.status = any($10::text[]) then null else n.dispatch_at end,
    result_labels = coalesce(moved.labels, n.result_labels)
from unnest($1::uuid[], $2::text[], $3::text[], $4::text[], $5::timestamptz[], $6::text[])
    as moved (id, status, reason, provider, queued_at, labels)
where n.id = moved.id and n.id between $8 and $9
"""
# If a worker finds a send in the ledger, it reports the send again with the same time. Another time means
# another send, and the timeline only has one step for both.
_REMARK_REPEATS = """
update events e set detail = concat_ws(' ', e.detail, again.remark)
from unnest($1::uuid[], $2::smallint[], $3::text[], $4::timestamptz[], $5::text[])
    as again (notification_id, attempt, target, at, remark)
where e.notification_id = again.notification_id and e.notification_id between $6 and $7
    and e.attempt = again.attempt and e.status = 'sent' and coalesce(e.reason, '') = ''
    and coalesce(e.target, '') = again.target and e.at <> again.at
    and strpos(coalesce(e.detail, ''), $8) = 0
"""
