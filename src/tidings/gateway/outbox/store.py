"""SQL that commits notifications with their idempotency keys."""

import asyncio
from collections.abc import Iterator, Sequence
from datetime import datetime, timedelta
from operator import attrgetter
from typing import Any
from uuid import UUID

import asyncpg
import msgspec
from msgspec.structs import replace

from tidings.contracts.codes import Channel
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.users import Contact
from tidings.contracts.warnings import RequestWarning
from tidings.gateway.outbox.attachments import KeptFile, add_files
from tidings.gateway.outbox.business_keys import (
    BusinessKeyClaim,
    DedupeHolder,
    find_holder,
    fold,
)
from tidings.kit.batching import Batcher
from tidings.kit.database import DATABASE_TIMEOUT, Connection, Database, sparse
from tidings.kit.ids import now

ATTACHMENTS_TIMEOUT = 5.0
"""How long a caller may wait for attachments to be stored."""
BATCH_TIMEOUT = 10.0
"""The limit for background work, which no caller waits for."""
WITH_FILES_AT_ONCE = 4
"""How many requests with attachments share a transaction: up to 40 MiB."""
DISPATCH_GRACE = timedelta(seconds=10)
"""How long the fast path has before the sweeper publishes a row as well."""


class NewRow(msgspec.Struct, frozen=True, kw_only=True):
    """A notification that is about to be stored. `body` is the `message` as the broker gets it.

    `send_at` is when it is due, unless that is now. `replay_of` is the notification that it repeats, and
    `schedule_id` or `broadcast_id` what has created it. If a request has several channels, `group_id` is the
    id of its first notification. A fallback is not sent if `fallback_of` gets as far as `fallback_unless`,
    and `fallback_id` is the link in the other direction. With `shared_part`, `body` only has what that
    part lacks (short_rows.py). Rows with the same `digest_key` wait for one digest.
    """

    message: DeliveryMessage
    body: bytes
    owner: str
    headers: dict[str, str]
    replay_of: UUID | None = None
    send_at: datetime | None = None
    group_id: UUID | None = None
    fallback_of: UUID | None = None
    fallback_unless: str | None = None
    fallback_id: UUID | None = None
    schedule_id: UUID | None = None
    broadcast_id: UUID | None = None
    shared_part: int | None = None
    digest_key: bytes | None = None


class ResolvedRequest(msgspec.Struct, frozen=True, kw_only=True):
    """A request with its recipient, channels, content and times found and checked, ready to be committed.

    `rows` are its notifications, one for each channel: the first is on the request's own channel, a fallback
    is last. `files` go with the email. `dedupe` is the request's claim to its business key. `contact` is only
    set in a dry run, if the recipient would be stored with the request.
    """

    owner: str
    key: str
    fingerprint: bytes
    rows: tuple[NewRow, ...]
    files: tuple[KeptFile, ...] = ()
    dedupe: BusinessKeyClaim | None = None
    contact: Contact | None = None
    warnings: Sequence[RequestWarning] = ()

    @property
    def first(self) -> DeliveryMessage:
        """The message on the request's own channel."""
        return self.rows[0].message

    def kept_files(self) -> Iterator[tuple[UUID, KeptFile]]:
        """Each file with the id of the email that it goes with."""
        emails = (row.message for row in self.rows if row.message.channel is Channel.EMAIL)
        return ((email.notification_id, file) for email in emails for file in self.files)


class AcceptReceipt(msgspec.Struct, frozen=True):
    """The notification that an idempotency key belongs to: a new one, or that of an earlier request.

    `fresh`: no earlier request had the key. `deduplicated`: the notification belongs to another request,
    which had the business key, and `other_recipient`: that request was for another user or address.
    """

    notification_id: UUID
    request_id: str
    accepted_at: datetime
    fingerprint: bytes
    fresh: bool
    scheduled: bool = False
    deduplicated: bool = False
    other_recipient: bool = False

    @property
    def made(self) -> bool:
        """Whether this request has created the notification."""
        return self.fresh and not self.deduplicated


class KeyTaken(Exception):
    """An idempotency key belongs to a request that says something else."""

    def __init__(self, key: str, receipt: AcceptReceipt) -> None:
        super().__init__(key)
        self.key = key
        self.receipt = receipt


class OutboxStore:
    """New notifications and their idempotency keys, which are remembered for `lifetime`."""

    def __init__(self, database: Database, *, lifetime: timedelta = timedelta(hours=24)) -> None:
        self._database = database
        self.lifetime = lifetime
        self._commits: Batcher[ResolvedRequest, AcceptReceipt] = Batcher(self._commit)
        self._commits_with_files: Batcher[ResolvedRequest, AcceptReceipt] = Batcher(
            self._commit, max_size=WITH_FILES_AT_ONCE
        )
        self._look_ups: Batcher[tuple[str, str], AcceptReceipt | None] = Batcher(self._look_up)

    def commit(self, requests: Sequence[ResolvedRequest]) -> list[asyncio.Future[AcceptReceipt]]:
        """Commit each request with its key. A used key gives its first request's receipt.

        Requests that come at the same time share a transaction. Those with attachments have transactions of
        their own, which hold up no others. A key older than `lifetime` is free again.
        """
        # Requests with a common key wait in one line, so that the earlier one gets the key.
        slow = {key for one in requests if one.files for key in _keys_of(one)}
        return [
            (self._commits_with_files if slow and slow & _keys_of(one) else self._commits).add(one)
            for one in requests
        ]

    async def commit_together(self, requests: Sequence[ResolvedRequest]) -> list[AcceptReceipt]:
        """Commit all requests in one transaction, or none. Each has a key of its own.

        Raises:
            KeyTaken: meanwhile, another request has used one of the keys.
        """
        async with self._database.transaction(limit=ATTACHMENTS_TIMEOUT) as connection:
            earlier = await self._take(connection, requests)
            for one in requests:
                receipt = earlier.get((one.owner, one.key))
                if receipt is not None and receipt.fingerprint != one.fingerprint:
                    raise KeyTaken(one.key, receipt)
        return [earlier.get((one.owner, one.key)) or _fresh_receipt(one) for one in requests]

    def receipt(self, owner: str, key: str) -> asyncio.Future[AcceptReceipt | None]:
        """The receipt of the request that used a key within `lifetime`, if there is one."""
        return self._look_ups.add((owner, key))

    async def holder(self, claim: BusinessKeyClaim) -> DedupeHolder | None:
        """The notification that would be sent instead of a new one, because it has the business key."""
        async with self._database.connection() as connection:
            return await find_holder(connection, claim)

    async def _commit(self, batch: list[ResolvedRequest]) -> Sequence[AcceptReceipt]:
        # Two requests with one key may meet in a batch: the first is committed, the others repeat it.
        first: dict[tuple[str, str], ResolvedRequest] = {}
        for one in batch:
            first.setdefault((one.owner, one.key), one)
        ordered = list(first.values())
        rest = await self._take_at_once(ordered)
        earlier = await self._take_in_steps(rest) if rest else {}
        receipts = {key: earlier.get(key) or _fresh_receipt(one) for key, one in first.items()}
        return [
            receipts[one.owner, one.key]
            if first[one.owner, one.key] is one
            else replace(receipts[one.owner, one.key], fresh=False)
            for one in batch
        ]

    async def _look_up(self, keys: list[tuple[str, str]]) -> Sequence[AcceptReceipt | None]:
        owners, names = [owner for owner, _ in keys], [key for _, key in keys]
        rows = await self._database.fetch(_READ_KEYS + " where k.expires_at > $3", owners, names, now())
        found = _by_key(rows)
        return [found.get(key) for key in keys]

    async def _take_at_once(self, ordered: Sequence[ResolvedRequest]) -> Sequence[ResolvedRequest]:
        """Commit all requests with a free key in one statement, if none needs steps; returns the rest."""
        if any(one.files or one.dedupe for one in ordered):
            return ordered
        requests = _by_turn(ordered)
        # The first rows come first, so that each stands beside its key.
        rows = [one.rows[0] for one in requests] + [row for one in requests for row in one.rows[1:]]
        keys, fingerprints = [one.key for one in requests], [one.fingerprint for one in requests]
        columns = _notification_columns(rows)
        refused = set(await self._database.fetchval(_TAKE, *columns, keys, fingerprints, self.lifetime))
        return [one for one in ordered if one.first.notification_id in refused] if refused else []

    async def _take_in_steps(
        self, ordered: Sequence[ResolvedRequest]
    ) -> dict[tuple[str, str], AcceptReceipt]:
        """Commit requests in one transaction; returns the receipts of those that repeat an earlier one."""
        heavy = any(one.files for one in ordered)
        async with self._database.transaction(
            limit=ATTACHMENTS_TIMEOUT if heavy else DATABASE_TIMEOUT
        ) as connection:
            return await self._take(connection, ordered)

    async def _take(
        self, connection: Connection, ordered: Sequence[ResolvedRequest]
    ) -> dict[tuple[str, str], AcceptReceipt]:
        claimed = await connection.fetch(_CLAIM_KEYS, *_key_columns(ordered, self.lifetime))
        fresh = {row["notification_id"] for row in claimed}
        taken = [one for one in ordered if one.first.notification_id not in fresh]
        new = [one for one in ordered if one.first.notification_id in fresh]
        claims = [one.dedupe for one in new if one.dedupe]
        folded = await fold(connection, claims) if claims else {}
        made = [one for one in new if one.first.notification_id not in folded]
        await add_notifications(connection, [row for one in made for row in one.rows])
        if files := [pair for one in made for pair in one.kept_files()]:
            await add_files(connection, files)
        late = [one for one in new if one.first.notification_id in folded]
        return await _earlier_receipts(connection, taken, late) if taken or late else {}


async def add_notifications(connection: Connection, rows: Sequence[NewRow]) -> None:
    """Store notifications in the transaction of `connection`.

    If they are not published within 10 s, the sweeper publishes them.
    """
    await connection.execute(_INSERT_NOTIFICATIONS, *_notification_columns(rows))


def _keys_of(request: ResolvedRequest) -> set[str]:
    return {request.key, request.dedupe.dedupe_key} if request.dedupe else {request.key}


async def _earlier_receipts(
    connection: Connection, taken: Sequence[ResolvedRequest], late: Sequence[ResolvedRequest]
) -> dict[tuple[str, str], AcceptReceipt]:
    """The earlier receipts, for requests with a used key and for those with a used business key."""
    both = [*taken, *late]
    rows = await connection.fetch(_READ_KEYS, [one.owner for one in both], [one.key for one in both])
    found = _by_key(rows)
    return found | {(one.owner, one.key): replace(found[one.owner, one.key], fresh=True) for one in late}


def _by_key(rows: Sequence[asyncpg.Record]) -> dict[tuple[str, str], AcceptReceipt]:
    return {(row["owner"], row["key"]): _earlier_receipt(row) for row in rows}


def _earlier_receipt(row: asyncpg.Record) -> AcceptReceipt:
    return AcceptReceipt(
        row["notification_id"],
        row["request_id"],
        row["accepted_at"],
        row["fingerprint"],
        fresh=False,
        scheduled=row["scheduled"],
        deduplicated=row["deduplicated"],
        other_recipient=row["other_recipient"],
    )


def _fresh_receipt(one: ResolvedRequest) -> AcceptReceipt:
    message = one.first
    return AcceptReceipt(
        message.notification_id,
        message.request_id,
        message.accepted_at,
        one.fingerprint,
        fresh=True,
        scheduled=one.rows[0].send_at is not None,
    )


def _by_turn(requests: Sequence[ResolvedRequest]) -> list[ResolvedRequest]:
    """The order in which keys are claimed, so that two transactions with common keys cannot deadlock."""
    return sorted(requests, key=attrgetter("owner", "key"))


def _key_columns(requests: Sequence[ResolvedRequest], lifetime: timedelta) -> list[Any]:
    requests = _by_turn(requests)
    return [
        [one.owner for one in requests],
        [one.key for one in requests],
        [one.fingerprint for one in requests],
        [one.first.notification_id for one in requests],
        [one.first.accepted_at for one in requests],
        [one.first.request_id for one in requests],
        lifetime,
    ]


def _notification_columns(rows: Sequence[NewRow]) -> list[Any]:
    messages = [one.message for one in rows]
    return [
        [message.notification_id for message in messages],
        [one.owner for one in rows],
        [message.request_id for message in messages],
        [message.channel for message in messages],
        [message.user_id for message in messages],
        [message.template_id for message in messages],
        [one.body.decode() for one in rows],
        [msgspec.json.encode(one.headers).decode() for one in rows],
        [message.accepted_at for message in messages],
        DISPATCH_GRACE,
        *(sparse(list(map(attrgetter(name), rows))) for name in _LINKS),
    ]


_LINKS = (
    "replay_of",
    "send_at",
    "group_id",
    "fallback_of",
    "fallback_unless",
    "fallback_id",
    "schedule_id",
    "broadcast_id",
    "shared_part",
    "digest_key",
    "message.topic",
    "message.actor_id",
)


_CLAIM = """
insert into idempotency_keys as held
    (owner, key, fingerprint, notification_id, accepted_at, request_id, expires_at)
select owner, key, fingerprint, id, accepted_at, request_id, accepted_at + {6}::interval
from unnest({0}::text[], {1}::text[], {2}::bytea[], {3}::uuid[], {4}::timestamptz[], {5}::text[])
    as incoming (owner, key, fingerprint, id, accepted_at, request_id)
where key is not null
on conflict (owner, key) do update
    set fingerprint = excluded.fingerprint, notification_id = excluded.notification_id,
        accepted_at = excluded.accepted_at, request_id = excluded.request_id,
        expires_at = excluded.expires_at, deduplicated = false
    where held.expires_at <= excluded.accepted_at
returning notification_id
"""
_CLAIM_KEYS = _CLAIM.format(*(f"${number}" for number in range(1, 8)))
_READ_KEYS = """
select k.*, exists (
    select 1 from notifications n where n.id = k.notification_id and n.send_at is not null
) as scheduled, k.deduplicated and exists (
    select 1 from dedupe_warnings w where (w.owner, w.key, w.expires_at) = (k.owner, k.key, k.expires_at)
) as other_recipient
from idempotency_keys k join unnest($1::text[], $2::text[]) as wanted (owner, key) using (owner, key)
"""
_INSERT_NOTIFICATIONS = """
insert into notifications
    (id, owner, request_id, channel, user_id, template_id, message, headers,
     accepted_at, updated_at, status, dispatch_at,
     replay_of, send_at, group_id, fallback_of, fallback_unless, fallback_id, schedule_id,
     broadcast_id, shared_part, digest_key, topic, actor_id)
select id, owner, request_id, channel, user_id, template_id, message::jsonb, headers::jsonb,
     accepted_at, accepted_at, case when send_at is null then 'accepted' else 'scheduled' end,
     coalesce(send_at, accepted_at + $10::interval),
     replay_of, send_at, group_id, fallback_of, fallback_unless, fallback_id, schedule_id,
     broadcast_id, shared_part, digest_key, topic, actor_id
from unnest($1::uuid[], $2::text[], $3::text[], $4::text[], $5::text[], $6::text[], $7::text[],
            $8::text[], $9::timestamptz[],
            $11::uuid[], $12::timestamptz[], $13::uuid[], $14::uuid[], $15::text[], $16::uuid[], $17::uuid[],
            $18::uuid[], $19::bigint[], $20::bytea[], $21::text[], $22::text[])
    as incoming (id, owner, request_id, channel, user_id, template_id, message, headers, accepted_at,
                 replay_of, send_at, group_id, fallback_of, fallback_unless, fallback_id,
                 schedule_id, broadcast_id, shared_part, digest_key, topic, actor_id)
"""
# Both in one statement, which spares the accept path three round trips. Of a request for several channels,
# the rows share the claim of the first. The result lists the first rows whose keys were taken.
_TAKE = f"""
with claimed as ({_CLAIM.format("$2", "$23", "$24", "$1", "$9", "$3", "$25")}), added as (
    {_INSERT_NOTIFICATIONS}
    where coalesce(group_id, id) in (select notification_id from claimed)
)
select array(
    select id from unnest(($1::uuid[])[:cardinality($23::text[])]) as id
    where id not in (select notification_id from claimed)
)
"""  # noqa: S608 - both parts are texts of ours
