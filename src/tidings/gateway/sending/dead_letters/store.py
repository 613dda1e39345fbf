"""SQL for dead letters: recording, searching, editing and deleting."""

import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any
from uuid import UUID

import asyncpg
import msgspec

from tidings.contracts.codes import Channel, Reason, Status
from tidings.contracts.dead_letters import DeadLetter, DeadLetterEdits, DeadLetterFilter, DeadLetterGroup
from tidings.contracts.decoding import known
from tidings.contracts.key_order import with_key_order
from tidings.contracts.messages import DeliveryMessage, StatusEvent
from tidings.contracts.texts import may_read_text
from tidings.gateway.history.texts import find_readable
from tidings.gateway.notifications.states import NotificationStates, lock
from tidings.gateway.notifications.storage.id_spans import span_of
from tidings.gateway.notifications.storage.recipients import RECIPIENT
from tidings.gateway.sending.dead_letters.filters import GROUP, LETTERS, filter_sql, last_provider_sql
from tidings.kit.audit.store import record as audit
from tidings.kit.ids import now, uuid_of
from tidings.kit.postgres.database import BACKGROUND_TIMEOUT, DATABASE_TIMEOUT, Connection, Database
from tidings.kit.postgres.parameters import NamedStatement
from tidings.kit.postgres.planner import PLAN_ONCE
from tidings.kit.security.auth import Principal


@dataclass(frozen=True, slots=True)
class FailedMessage:
    """A message that could not be delivered. `unreported`: no worker reported it to the gateway.

    `secrets_until`: when its secret values are deleted, if it has any.
    """

    id: UUID
    fingerprint: bytes
    message: DeliveryMessage | None
    queue: str
    reason: str
    detail: str
    cause: str
    body: bytes
    headers: dict[str, str]
    recorded_at: datetime
    unreported: bool
    secrets_until: datetime | None = None


@dataclass(frozen=True, slots=True)
class StoredDeadLetter:
    """A dead letter as it was read. Its `revision` grows with each edit and each replay.

    `owner`, `status` and `address` belong to its notification; None if there is none.
    """

    summary: DeadLetter
    body: bytes
    edits: DeadLetterEdits | None
    revision: int
    owner: str | None
    status: Status | None
    address: str | None


class DeadLetterStore:
    """Dead letters with their notifications. `only_tests`: include only those sent with test keys."""

    def __init__(self, database: Database, states: NotificationStates) -> None:
        self._database = database
        self._states = states

    async def record(self, letters: Sequence[FailedMessage]) -> None:
        """Store dead letters, and mark notifications of unreported ones as failed.

        Repeating it is harmless. Letters are left out if a broadcast has replaced their
        notification, because a replay would be a duplicate.
        """
        # If a dead letter arrives twice, the second insert waits for the first. The same order everywhere
        # prevents deadlocks.
        ordered = sorted(letters, key=lambda one: one.fingerprint)
        span = span_of(one.message.notification_id for one in letters if one.message)
        async with self._states.transaction(timeout=BACKGROUND_TIMEOUT) as connection:
            retried = {row["id"] for row in await connection.fetch(_RETRIED, *span)}
            kept = [one for one in ordered if not one.message or one.message.notification_id not in retried]
            await connection.execute(*_INSERT.bind(**_to_column_arrays(kept)))
            unreported = {
                one.message.notification_id: one for one in letters if one.unreported and one.message
            }
            if unreported:
                await self._mark_dead_lettered(connection, unreported)
        await self._recheck_erasures(kept)

    async def _recheck_erasures(self, letters: Sequence[FailedMessage]) -> None:
        """Let the erasures of these users run again, because they may have missed the dead letters.

        This must follow the commit. An erasure that is stored later finds the dead letters anyway.
        """
        user_ids = [uuid_of(one.message.user_id) for one in letters if one.message]
        await self._database.execute(_RECHECK_ERASURES, user_ids, now(), timeout=BACKGROUND_TIMEOUT)

    async def _mark_dead_lettered(
        self, connection: Connection, letters: Mapping[UUID, FailedMessage]
    ) -> None:
        await lock(connection, letters)
        attempts = dict(map(tuple, await connection.fetch(_LAST_ATTEMPTS, list(letters))))
        endings = [
            StatusEvent(
                notification_id=one,
                status=Status.DEAD_LETTERED,
                at=letter.recorded_at,
                attempt=attempts[one],
                reason=Reason(letter.reason),
                detail=letter.detail,
                queued_at=letter.recorded_at,
            )
            for one, letter in letters.items()
        ]
        await self._states.finish(connection, endings)

    async def note_providers(self, *, before: datetime, limit: int) -> int:
        """Store the last attempt's provider on dead letters older than `before`; returns how many.

        Searches then need not look it up. Newer ones are left out, because a report may still arrive.
        """
        return len(await self._database.fetch(_NOTE_PROVIDERS, before, limit, timeout=BACKGROUND_TIMEOUT))

    async def page(
        self, wanted: DeadLetterFilter, *, before: UUID | None, limit: int, only_tests: bool
    ) -> list[DeadLetter]:
        """Matching dead letters, newest first, from the one that follows `before`."""
        where, values = filter_sql(wanted, only_tests=only_tests, first=3)
        statement = _page_sql(where)
        rows = await self._database.fetch(statement, before, limit, *values, timeout=BACKGROUND_TIMEOUT)
        return [_summary_from_row(row) for row in rows]

    async def groups(
        self, wanted: DeadLetterFilter, *, limit: int, only_tests: bool
    ) -> list[DeadLetterGroup]:
        """Matching dead letters grouped by cause, the largest groups first."""
        where, values = filter_sql(wanted, only_tests=only_tests, first=2)
        rows = await self._database.fetch(_groups_sql(where), limit, *values, timeout=BACKGROUND_TIMEOUT)
        return [msgspec.convert(dict(row), DeadLetterGroup) for row in rows]

    async def read_many(
        self, ids: Sequence[UUID], *, only_tests: bool, timeout: float = DATABASE_TIMEOUT
    ) -> list[StoredDeadLetter]:
        """The existing dead letters with these ids."""
        rows = await self._database.fetch_planned(PLAN_ONCE, _READ, list(ids), only_tests, timeout=timeout)
        return [_dead_letter_from_row(row) for row in rows]

    async def find_readable(self, reader: Principal, letters: Sequence[DeadLetter]) -> set[UUID]:
        """The ids of those dead letters whose texts the reader may read."""
        if may_read_text(reader, sent_by=None):
            return {one.id for one in letters}
        ids = [one.notification_id for one in letters if one.notification_id]
        readable = await find_readable(self._database, reader, ids)
        return {one.id for one in letters if one.notification_id in readable}

    async def edit(
        self, letter: StoredDeadLetter, edits: DeadLetterEdits, expires_at: datetime | None, *, actor: str
    ) -> bool:
        """Store edits beside the original.

        False if the dead letter was edited or replayed since it was read.
        """
        async with self._database.transaction() as connection:
            fields = (with_key_order(edits), expires_at)
            done = await connection.fetchval(_EDIT, letter.summary.id, letter.revision, *fields)
            if done is None:
                return False
            # Only the names of the fields: the values are personal data, and the audit log is never erased.
            edited = sorted(msgspec.to_builtins(edits).keys() - {"secrets"})
            await audit(
                connection, actor, "dead_letter.edited", str(letter.summary.id), {"edited_fields": edited}
            )
        return True

    async def discard(self, wanted: DeadLetterFilter, *, actor: str, only_tests: bool) -> int:
        """Delete matching dead letters permanently; returns how many."""
        where, values = filter_sql(wanted, only_tests=only_tests)
        async with self._database.transaction(timeout=BACKGROUND_TIMEOUT) as connection:
            count: int = await connection.fetchval(_discard_sql(where), *values)
            detail = {"filter": msgspec.to_builtins(wanted), "discarded": count}
            await audit(connection, actor, "dead_letters.discarded", "dead_letters", detail)
        return count


def _to_column_arrays(letters: Sequence[FailedMessage]) -> dict[str, list[Any]]:
    own = {name: [getattr(letter, name) for letter in letters] for name in _FIELDS}
    of_message = {name: [getattr(one.message, name, None) for one in letters] for name in _MESSAGE_FIELDS}
    return own | of_message


def _summary_from_row(row: asyncpg.Record) -> DeadLetter:
    # A message on a channel of a newer release cannot be read, so the dead letter has no channel.
    return msgspec.convert({**row, "channel": known(row["channel"], Channel)}, DeadLetter)


def _dead_letter_from_row(row: asyncpg.Record) -> StoredDeadLetter:
    edits = None if row["edits"] is None else DeadLetterEdits.from_stored(row["edits"])
    status = None if row["status"] is None else Status(row["status"])
    return StoredDeadLetter(
        _summary_from_row(row), row["body"], edits, row["revision"], row["owner"], status, row["address"]
    )


_FIELDS = (
    "id",
    "fingerprint",
    "queue",
    "reason",
    "detail",
    "cause",
    "body",
    "headers",
    "recorded_at",
    "secrets_until",
)
_MESSAGE_FIELDS = ("notification_id", "channel", "user_id", "template_id", "expires_at")
_INSERT = NamedStatement("""
insert into dead_letters
    (id, fingerprint, queue, reason, detail, cause, body, headers, recorded_at, secrets_until,
     notification_id, channel, user_id, template_id, expires_at)
select * from unnest($id::uuid[], $fingerprint::bytea[], $queue::text[], $reason::text[], $detail::text[],
                     $cause::text[], $body::bytea[], $headers::jsonb[], $recorded_at::timestamptz[],
                     $secrets_until::timestamptz[], $notification_id::uuid[], $channel::text[],
                     $user_id::text[], $template_id::text[], $expires_at::timestamptz[])
on conflict (fingerprint) do nothing
""")
_RETRIED = """
select id from notifications where id = any($1::uuid[]) and id between $2 and $3 and retried_in is not null
"""
_RECHECK_ERASURES = """
update erasures set look_again_at = $2
where user_id = any(array(
    select user_id from erasures where user_id = any($1::uuid[]) order by user_id for update
))
"""
_LAST_ATTEMPTS = """
select id, coalesce((select max(attempt) from events where notification_id = id), 0)
from unnest($1::uuid[]) as id
"""
# Without the bodies, which can have megabytes each.
_SUMMARY = """
    id, notification_id, "group", reason, cause, detail, queue, channel, user_id, template_id, provider,
    recorded_at, expires_at, edits is not null as edited, replayed_as, redacted_at,
    broadcast_of(notification_id) as broadcast_id
"""
_READ = f"""
select {_SUMMARY}, body, edits, revision, owner, status, address from {LETTERS}
left join lateral (
    select owner, status, (message ->> 'sandbox')::boolean as is_test,
        {RECIPIENT.format(row="notifications")} ->> 'address' as address
    from notifications where notifications.id = notification_id
) as its_notification on true
where id = any($1::uuid[]) and (coalesce(is_test, false) or not $2::boolean)
"""
_NOTE_PROVIDERS = f"""
with chosen as materialized (
    select id from dead_letters where last_provider is null and recorded_at < $1
    order by id limit $2 for update skip locked
)
update dead_letters d set last_provider = coalesce({last_provider_sql("d")}, '')
where id = any(array(select id from chosen)) returning 1
"""
_EDIT = """
update dead_letters set edits = $3, expires_at = $4, revision = revision + 1
where id = $1 and revision = $2 returning id
"""


def _page_sql(where: str) -> str:
    return f"""
    select {_SUMMARY} from {LETTERS} where {where} and ($1::uuid is null or id < $1)
    order by id desc limit $2
    """


def _groups_sql(where: str) -> str:
    # Without `materialized`, PostgreSQL expects as many groups as dead letters, and sorts all of them first.
    # The details of a group are looked up once for each group, not for each dead letter. PostgreSQL before 18
    # has no max() for uuids, and an ordered aggregate would sort all dead letters.
    return f"""
    with chosen as materialized (
        select id, reason, provider, template_id, cause, replayed_as, recorded_at from {LETTERS} where {where}
    )
    select {GROUP} as "group", reason, provider, template_id, cause, count(*) as count,
        count(*) filter (where cardinality(replayed_as) > 0) as replayed,
        min(recorded_at) as first_at, max(recorded_at) as last_at,
        max(id::text collate "C")::uuid as example_id
    from chosen group by reason, provider, template_id, cause
    order by count desc, last_at desc limit $1
    """


def _discard_sql(where: str) -> str:
    # Lock in the same order as replays, so that the two cannot deadlock.
    return f"""
    with meant as (
        select id from {LETTERS} where {where}
    ), locked as (
        select d.id from dead_letters d join meant on meant.id = d.id order by d.id for update of d
    ), gone as (
        delete from dead_letters where id = any(array(select id from locked)) returning id
    )
    select count(*) from gone
    """


CAUSE_CHARS = 300

# Status codes such as 550 and 5.1.1 and the names of variables stay, because they distinguish causes.
_VARYING: list[tuple[re.Pattern[str], str | Callable[[re.Match[str]], str]]] = [
    (re.compile(r"""(?<=The attachment )(?:'(?:[^'\\]|\\.)*+'|"[^"]*+")"""), "(file)"),
    (re.compile(r"[0-9a-fA-F]{8}-(?:[0-9a-fA-F]{4}-){3}[0-9a-fA-F]{12}"), "(id)"),
    # Also match text that is not an address, so that each character is read only once, however long the text
    # is.
    (re.compile(r"[\w.+%-]++(@[\w-]+(?:\.[\w-]+)+)?"), lambda found: "(address)" if found[1] else found[0]),
    (re.compile(r"\d{4}-\d\d-\d\d[T ]\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?:Z|[+-]\d\d:?\d\d)?"), "(time)"),
    (re.compile(r"\b\d{1,3}(?:\.\d{1,3}){3}\b(?::\d+)?"), "(ip)"),
    (re.compile(r"\b(?=(?:[A-Za-z]*\d){3})[0-9A-Za-z]{8,}\b"), "(id)"),
    (re.compile(r"\b\d{4,}\b"), "(number)"),
    (re.compile(r"\s+"), " "),
]


def cause_of(detail: str) -> str:
    """The cause of a failure: its detail without ids, addresses, times, file names and long numbers."""
    for pattern, word in _VARYING:
        detail = pattern.sub(word, detail)
    return detail.strip()[:CAUSE_CHARS]
