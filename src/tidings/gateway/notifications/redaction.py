"""SQL that redacts personal data, in all tables that contain any.

Redaction remembers the id up to which it is done. An index on the remaining rows would slow down every
accepted notification.
"""

from collections.abc import Sequence
from datetime import datetime
from typing import Any, Final
from uuid import UUID

import asyncpg
import msgspec

from tidings.contracts.codes import Status
from tidings.contracts.messages import decode_message
from tidings.gateway.notifications.states import SETTLED
from tidings.gateway.notifications.storage.id_spans import LOCK_SPAN, span_of
from tidings.kit.broker.deadletters import DETAIL
from tidings.kit.ids import first_id_at, now
from tidings.kit.postgres.database import Connection
from tidings.kit.postgres.stores import SqlStore

ERASED = "erased"
"""The recipient in notifications of an erased user."""


def redacted_message(body: bytes, *, erased: bool) -> bytes:
    """A message without its content; empty if the message cannot be read."""
    try:
        message = decode_message(body)
    except msgspec.DecodeError:
        return b""
    if erased:
        message = msgspec.structs.replace(message, user_id=ERASED, topic=None, actor_id=None)
    unnamed = msgspec.structs.replace(message, address=None, guest_name=msgspec.UNSET)
    emptied = msgspec.structs.replace(unnamed, variables={}, content=None, secrets=[])
    return msgspec.json.encode(msgspec.structs.replace(emptied, metadata={}, email=None, note=None))


def redacted_callback(body: bytes, *, erased: bool) -> bytes:
    """A callback that only contains the notification's id and outcome."""
    callback = msgspec.json.decode(body)  # as plain values, because it may name a channel of a newer release
    callback["data"] |= {"metadata": {}, "detail": None, "recipient": None}
    if erased:
        callback["data"] |= {"user_id": ERASED} | dict.fromkeys(
            ("provider_ref", "target", "topic", "actor_id")
        )
    return msgspec.json.encode(callback)


def redacted_log(log: list[dict[str, Any]]) -> str:
    """Attempts as JSON, without the endpoint's responses, which may quote the callback."""
    kept = [{name: value for name, value in attempt.items() if name != "answer"} for attempt in log]
    return msgspec.json.encode(kept).decode()


BATCH_TIMEOUT: Final = 30.0


class RedactionStore(SqlStore):
    """SQL that redacts old data."""

    async def redact_notifications(self, older_than: datetime, *, limit: int) -> int:
        """Redact up to `limit` notifications from before `older_than`; returns how many were examined.

        Unfinished ones are stored for `redact_deferred`. If another gateway is redacting, this does nothing.
        """
        async with self._database.transaction(timeout=BATCH_TIMEOUT) as connection:
            if not await connection.fetchval(_TRY_LOCK):
                return 0
            position = await connection.fetchval(_POSITION)
            rows = await connection.fetch(_NEXT, position, first_id_at(older_than), limit)
            if not rows:
                return 0
            due = [row["id"] for row in rows if Status(row["status"]).settled and row["redacted_at"] is None]
            await redact(connection, due, erased=False)
            unsettled = [row["id"] for row in rows if not Status(row["status"]).settled]
            await connection.execute(_PUT_OFF, unsettled)
            await connection.execute(_MOVE_ON, rows[-1]["id"])
        return len(rows)

    async def redact_deferred(self, *, limit: int) -> int:
        """Redact notifications that were skipped as unfinished, and have finished since; returns how many."""
        async with self._database.transaction(timeout=BATCH_TIMEOUT) as connection:
            rows = await connection.fetch(_TAKE_PUT_OFF, SETTLED, limit)
            await redact(connection, [row["id"] for row in rows if row["there"]], erased=False)
        return len(rows)

    async def redact_dead_letters(self, older_than: datetime, *, limit: int) -> int:
        """Redact up to `limit` dead letters from before `older_than`; returns how many."""
        async with self._database.transaction(timeout=BATCH_TIMEOUT) as connection:
            rows = await connection.fetch(_OLD_LETTERS, first_id_at(older_than), limit)
            await redact_dead_letter_rows(connection, rows, erased=False)
        return len(rows)

    async def redact_broadcasts(self, older_than: datetime, *, limit: int) -> int:
        """Redact the content of broadcasts that ended before a time; returns how many."""
        async with self._database.transaction(timeout=BATCH_TIMEOUT) as connection:
            ids = [row["id"] for row in await connection.fetch(_BROADCASTS, older_than, limit)]
            await connection.execute(_ATTACHMENTS, ids)
        return len(ids)


async def redact(connection: Connection, ids: Sequence[UUID], *, erased: bool) -> None:
    """Redact finished notifications and everything about them, in the transaction of `connection`.

    `erased`: the user was erased, so the user's id is removed too, with the topic, actor and `replace_key`.
    """
    if not ids:
        return
    span = span_of(ids)
    await connection.fetch(LOCK_SPAN, *span)
    await connection.execute(_NOTIFICATIONS, *span, now(), erased, ERASED)
    await connection.execute(_EVENTS, *span, erased)
    await connection.execute(_ATTACHMENTS, span.ids)
    await redact_dead_letter_rows(connection, await connection.fetch(_LETTERS_OF, span.ids), erased=erased)
    await _redact_callbacks(connection, span.ids, erased=erased)


async def redact_dead_letter_rows(
    connection: Connection, rows: Sequence[asyncpg.Record], *, erased: bool
) -> None:
    """Redact dead letters, given as locked rows with their `id` and `body`."""
    changed = [(row["id"], redacted_message(row["body"], erased=erased)) for row in rows]
    if changed:
        columns = map(list, zip(*changed, strict=True))
        await connection.execute(_LETTERS, *columns, now(), DETAIL, erased, ERASED)


async def redact_destinations(connection: Connection, user_id: UUID) -> None:
    """Remove an erased user's id and details from stored callbacks about their chat rooms or webhooks."""
    changed = []
    for row in await connection.fetch(_CALLBACKS_OF_DESTINATIONS, str(user_id)):
        callback = msgspec.json.decode(row["body"])
        callback["data"] |= {"user_id": ERASED, "reason": ""}
        callback["data"]["destination"] |= {"name": None, "shown": ""}
        changed.append((row["id"], msgspec.json.encode(callback), redacted_log(row["log"])))
    if changed:
        await connection.execute(_CALLBACKS, *map(list, zip(*changed, strict=True)))


async def _redact_callbacks(connection: Connection, ids: Sequence[UUID], *, erased: bool) -> None:
    rows = await connection.fetch(_CALLBACKS_OF, list(ids))
    changed = [
        (row["id"], redacted_callback(row["body"], erased=erased), redacted_log(row["log"])) for row in rows
    ]
    if changed:
        await connection.execute(_CALLBACKS, *map(list, zip(*changed, strict=True)))


# Not the row's lock, because storing an erasure holds that for a moment.
_TRY_LOCK = "select pg_try_advisory_xact_lock(hashtext(current_schema || '.redaction'))"
_POSITION = "select redacted_up_to from data_life"
_MOVE_ON = "update data_life set redacted_up_to = $1"
_NEXT = "select id, status, redacted_at from notifications where id > $1 and id < $2 order by id limit $3"
_PUT_OFF = """
insert into redactions_put_off (notification_id) select * from unnest($1::uuid[]) on conflict do nothing
"""
_TAKE_PUT_OFF = """
with ready as (
    select p.notification_id, n.id is not null as there
    from redactions_put_off p left join notifications n on n.id = p.notification_id
    where n.id is null or n.status = any($1::text[])
    limit $2 for update of p skip locked
), gone as (
    delete from redactions_put_off where notification_id = any(array(select notification_id from ready))
)
select notification_id as id, there from ready
"""
# Triggers make short rows whole, and remove the recipient's address and name (`forget_recipient`).
_NOTIFICATIONS = """
update notifications
set message = message - 'key_order'
        || '{"variables": {}, "metadata": {}, "email": null, "note": null, "content": null, "secrets": []}'
        || case when $5 then jsonb_build_object('user_id', $6::text, 'topic', null, 'actor_id', null)
            else '{}' end,
    user_id = case when $5 then $6 else user_id end,
    topic = case when not $5 then topic end,
    actor_id = case when not $5 then actor_id end,
    digest_key = case when not $5 then digest_key end,
    replace_key = case when not $5 then replace_key end,
    replace_fingerprint = case when not $5 then replace_fingerprint end,
    redacted_at = coalesce(redacted_at, $4)
where id = any($1::uuid[]) and id between $2 and $3
"""
# A provider's reference finds the message in the provider's records, which helps while the user exists.
# Of traces, only the subject contains personal data, but the others reveal habits such as quiet hours.
_EVENTS = """
update events
set detail = null,
    provider_ref = case when $4 then null else provider_ref end,
    trace = (select jsonb_agg(case when $4 or d ->> 0 = 'subject' then d - 2 else d end)
        from jsonb_array_elements(trace) d)
where notification_id = any($1::uuid[]) and notification_id between $2 and $3
    and (detail is not null or trace is not null or $4 and provider_ref is not null)
"""
# A file of several notifications stays as long as one of them needs it.
_ATTACHMENTS = """
with given_up as (
    delete from attachment_uses where notification_id = any($1::uuid[]) returning attachment_id
)
delete from attachments a
where id = any(array(
        select id from attachments where notification_id = any($1::uuid[])
        union select attachment_id from given_up
    ))
    and not exists (
        select from attachment_uses u where u.attachment_id = a.id and u.notification_id <> all($1::uuid[])
    )
"""
_LETTERS_OF = """
select id, body from dead_letters where notification_id = any($1::uuid[]) order by id for update
"""
_OLD_LETTERS = """
select id, body from dead_letters where id < $1 and redacted_at is null
order by id limit $2 for update skip locked
"""
# The cause contains no ids, addresses or numbers, so it stays for the statistics. The new revision stops
# replays of the earlier content that are in progress.
_LETTERS = """
update dead_letters d
set body = r.body, detail = '', edits = null, headers = d.headers - $4::text,
    cause = case when $5 then '' else d.cause end,
    user_id = case when $5 then $6 else d.user_id end,
    redacted_at = coalesce(d.redacted_at, $3), secrets_until = null, revision = d.revision + 1
from unnest($1::uuid[], $2::bytea[]) as r (id, body) where d.id = r.id
"""
_CALLBACKS_OF = """
select id, body, log from callback_deliveries where notification_id = any($1::uuid[]) order by id for update
"""
# The same expression as in its index (migrations/indexes.sql).
_CALLBACKS_OF_DESTINATIONS = """
select id, body, log from callback_deliveries
where type = 'destination.removed' and substring(encode(body, 'escape') from '"user_id":"([^"]*)"') = $1
order by id for update
"""
# The logs are texts, because PostgreSQL would take lists in a list as one array with two dimensions.
_CALLBACKS = """
update callback_deliveries d set body = r.body, log = r.log::jsonb
from unnest($1::uuid[], $2::bytea[], $3::text[]) as r (id, body, log) where d.id = r.id
"""
_BROADCASTS = """
update broadcasts
set message = '{}',
    request = jsonb_set(request, '{notification}',
        (request -> 'notification') - '{content, variables, metadata, email}'::text[])
where id = any(array(
    select id from broadcasts where finished_at < $1 and message <> '{}' limit $2 for update skip locked
))
returning id
"""
