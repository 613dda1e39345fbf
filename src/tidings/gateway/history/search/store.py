"""Reading notifications and their timelines from PostgreSQL.

Planning a search for all weeks takes longer than running it. So connections keep their plans, unless the
best index depends on the values.
"""

from collections.abc import Sequence
from datetime import timedelta
from typing import Any
from uuid import UUID

import asyncpg
import msgspec
from asyncpg.transaction import Transaction
from msgspec.structs import replace

from tidings.contracts.codes import Channel, Reason, Status
from tidings.contracts.decoding import convert, known
from tidings.contracts.lookups import LookedUp, NewLookup
from tidings.contracts.messages import DeliveryMessage, RecordedRecipient
from tidings.contracts.notifications import Notification, NotificationFilter, TimelineEvent
from tidings.contracts.scopes import Scope
from tidings.contracts.secrets import HIDDEN, hidden_address, json_path
from tidings.contracts.subjects import SubjectMatches, SubjectSearch
from tidings.contracts.texts import detail_without_text
from tidings.gateway.access.merges.store import read_other_ids
from tidings.gateway.history.search.lookup import LOOKUP_TIMEOUT, look_up
from tidings.gateway.history.search.search import NotificationSearch
from tidings.gateway.history.search.subjects import find_subjects
from tidings.gateway.history.texts import SUBJECT_IS_TEXT, find_readable
from tidings.gateway.notifications.storage.recipients import RECIPIENT
from tidings.gateway.notifications.storage.short_rows import WHOLE_MESSAGE, WHOLE_TRACE
from tidings.kit.http.pages import position_of
from tidings.kit.http.resources import Resource
from tidings.kit.ids import time_of
from tidings.kit.postgres.database import Connection
from tidings.kit.postgres.planner import BY_INDEX, PLAN_ONCE, planned
from tidings.kit.postgres.stores import SqlStore
from tidings.kit.security.auth import Principal

PROVIDERS_CLOCK = timedelta(seconds=1)
"""Many providers send times in whole seconds, so a receipt may seem this much older than its send."""

_RECEIPTS = (Status.SENT, Status.DELIVERED, Status.BOUNCED)


NOTIFICATION = Resource("notification", code="unknown_notification")


class SearchStore(SqlStore):
    """Reads and searches stored notifications.

    The `reader` decides what is shown. Without one, nothing is shown that needs a permission.
    """

    async def notification(
        self, notification_id: UUID, reader: Principal | None = None
    ) -> Notification | None:
        """A notification with its timeline, both read at the same time."""
        async with (
            self._database.connection() as connection,
            _snapshot_transaction(connection),
            planned(connection, PLAN_ONCE),
        ):
            row = await connection.fetchrow(_READ, notification_id)
            if row is None:
                return None
            events = await connection.fetch(_READ_EVENTS, notification_id)
        deleted = sorted(set(map(json_path, row["deleted_secrets"])))
        [found] = await self._shown_to(reader, [row], _build_timeline(row, events))
        return replace(found, deleted_secrets=deleted)

    async def page(
        self, wanted: NotificationFilter, reader: Principal | None, *, before: UUID | None, limit: int
    ) -> list[Notification]:
        """A page of notifications that match the filter, newest first, without timelines."""
        other_ids = await read_other_ids(self._database, wanted.user_id)
        only_tests = reader is not None and reader.sandbox
        search = NotificationSearch(
            wanted, before=before, only_tests=only_tests, limit=limit, other_ids=other_ids
        )
        async with self._database.connection() as connection, _snapshot_transaction(connection):
            rows = await _read_several(connection, await search.find_ids(connection))
        return await self._shown_to(reader, rows, [])

    async def by_subject(self, search: SubjectSearch, reader: Principal) -> SubjectMatches:
        """Search the next part of the history for notifications whose subjects contain all words.

        Raises:
            Malformed: `bad_cursor`.
            Unprocessable: the text has no word.
        """
        before = position_of(search.cursor)
        async with self._database.connection() as connection, _snapshot_transaction(connection):
            ids, rest = await find_subjects(connection, search, reader, before=before)
            rows = await _read_several(connection, ids)
        return SubjectMatches(
            notifications=[_notification_from_row(row, [], reader) for row in rows],
            next_cursor=str(rest) if rest else None,
            searched_back_to=time_of(rest) if rest else None,
        )

    async def outcomes(self, wanted: NewLookup, *, sandbox: bool) -> list[LookedUp]:
        """Read the states of notifications, with their requests' counts by state, from one snapshot."""
        async with (
            self._database.connection(timeout=LOOKUP_TIMEOUT) as connection,
            _snapshot_transaction(connection),
        ):
            return await look_up(connection, wanted, sandbox=sandbox)

    async def _shown_to(
        self, reader: Principal | None, rows: Sequence[asyncpg.Record], timeline: list[TimelineEvent]
    ) -> list[Notification]:
        """The notifications in `rows` as `reader` sees them. Only a single one has a `timeline`."""
        found = [_notification_from_row(row, timeline, reader) for row in rows]
        masked = {
            one.id: _without_text(one, subject_is_text=row["subject_is_text"])
            for one, row in zip(found, rows, strict=True)
        }
        with_text = [one.id for one in found if masked[one.id] != one]
        readable = await find_readable(self._database, reader, with_text) if reader else set()
        return [one if one.id in readable else masked[one.id] for one in found]


def _without_text(found: Notification, *, subject_is_text: bool) -> Notification:
    """The notification with dots for a subject that is part of the text, and for values that errors quote."""
    subject = HIDDEN if found.subject and subject_is_text else found.subject
    timeline = [
        replace(one, detail=one.detail and detail_without_text(one.detail, one.reason))
        for one in found.timeline
    ]
    return replace(found, subject=subject, timeline=timeline)


async def _read_several(connection: Connection, ids: Sequence[UUID]) -> list[asyncpg.Record]:
    if not ids:
        return []
    async with planned(connection, PLAN_ONCE | BY_INDEX):
        return await connection.fetch(_READ_SEVERAL, ids, list(Channel))


def _snapshot_transaction(connection: Connection) -> Transaction:
    return connection.transaction(isolation="repeatable_read", readonly=True)


def _notification_from_row(
    row: asyncpg.Record, timeline: list[TimelineEvent], reader: Principal | None
) -> Notification:
    """The recipient of a secret, such as a login code, is hidden unless the reader may read users."""
    message = msgspec.convert(row["message"], DeliveryMessage)
    status = Status(row["status"])
    recipient = row["recipient"] and msgspec.convert(row["recipient"], RecordedRecipient)
    if recipient and message.secrets and not (reader and reader.may(Scope.USERS_READ)):
        recipient = RecordedRecipient(address=hidden_address(recipient.address))
        timeline = [replace(one, address=hidden_address(one.address)) for one in timeline]
    return Notification(
        id=row["id"],
        request_id=row["request_id"],
        channel=message.channel,
        user_id=message.user_id,
        template_id=message.template_id,
        template_version=message.template_version,
        priority=message.priority,
        locale=message.locale,
        metadata=message.metadata,
        status=status,
        settled=status.settled,
        reason=known(row["reason"], Reason),
        accepted_at=row["accepted_at"],
        updated_at=row["updated_at"],
        expires_at=message.expires_at,
        sandbox=message.sandbox,
        replay_of=row["replay_of"],
        send_at=row["send_at"],
        schedule_id=row["schedule_id"],
        broadcast_id=row["broadcast_id"],
        group_id=row["group_id"],
        fallback_of=row["fallback_of"],
        fallback_id=row["fallback_id"],
        topic=row["topic"],
        actor_id=row["actor_id"],
        digest_id=row["digest_id"],
        replace_key=row["replace_key"] or msgspec.UNSET,
        redacted_at=row["redacted_at"],
        note=message.note,
        subject=row["subject"],
        recipient=recipient,
        fixed_address=bool(recipient and recipient.address and (message.address or message.secrets)),
        timeline=timeline,
    )


def _build_timeline(row: asyncpg.Record, events: Sequence[asyncpg.Record]) -> list[TimelineEvent]:
    steps = [TimelineEvent(status=Status.ACCEPTED, at=row["accepted_at"])]
    if row["send_at"] is not None:
        steps.append(replace(steps[0], status=Status.SCHEDULED, next_attempt_at=row["send_at"]))
    if row["queued_at"] is not None:
        steps.append(TimelineEvent(status=Status.QUEUED, at=row["queued_at"]))
    steps += convert([dict(event) for event in events], list[TimelineEvent])
    tries = [step for step in steps if step.attempt]
    return sorted(steps, key=lambda step: _timeline_sort_key(step, tries))


def _timeline_sort_key(step: TimelineEvent, tries: Sequence[TimelineEvent]) -> tuple[Any, ...]:
    """The order of an event.

    Attempts are sorted by number, because workers' clocks may differ. Events without an attempt come after
    the one they followed.
    """
    if step.status is Status.CANCELLED:
        return (max((one.attempt for one in tries if one.at < step.at), default=0), True, step.at)
    if step.attempt or step.status not in _RECEIPTS:
        return (step.attempt, False, step.at)
    attempts = [one.attempt for one in tries if one.at < step.at + PROVIDERS_CLOCK]
    followed = max(attempts, default=min((one.attempt for one in tries), default=0))
    return (followed, True, step.at, _RECEIPTS.index(step.status), step.reason is not None)


def _shown_sql(row: str) -> str:
    """SQL for the shown columns of the notification in a `row`, without variables, which can be megabytes."""
    return f"""
    id, request_id, status, reason, accepted_at, queued_at, updated_at, replay_of, send_at, schedule_id,
    broadcast_id, group_id, fallback_of, fallback_id, topic, actor_id, digest_id, replace_key, redacted_at,
    {WHOLE_MESSAGE.format(row=row)} - '{{variables, key_order, email}}'::text[] as message,
    {RECIPIENT.format(row=row)} as recipient,
    (
        select decision ->> 2
        from events e, jsonb_array_elements({WHOLE_TRACE.format(event="e", row=row)}) as decision
        where e.notification_id = {row}.id and decision ->> 0 = 'subject' order by e.attempt desc limit 1
    ) as subject,
    {SUBJECT_IS_TEXT} as subject_is_text
    """


_READ = f"""
select {_shown_sql("page")}, deleted_secrets(message) as deleted_secrets from notifications page where id = $1
"""
# With one id at a time, PostgreSQL opens only its partition.
_READ_SEVERAL = f"""
select {_shown_sql("page")} from unnest($1::uuid[]) as wanted_id
cross join lateral (select * from notifications where id = wanted_id limit 1) as page
where channel = any($2::text[]) order by id desc
"""
_READ_EVENTS = """
select attempt, status, at, reason, detail, provider, provider_ref, next_attempt_at, target,
    recipient ->> 'address' as address
from events where notification_id = $1
"""
