"""SQL that commits notifications with their idempotency keys."""

import asyncio
from collections.abc import Iterator, Mapping, Sequence
from datetime import timedelta
from operator import attrgetter
from typing import Any
from uuid import UUID

import asyncpg
import msgspec
from msgspec.structs import replace

from tidings.contracts.codes import Reason, Status
from tidings.contracts.key_order import KEY_ORDER, key_order_of
from tidings.contracts.messages import StatusEvent
from tidings.contracts.notifications import Accepted
from tidings.gateway.notifications.replacing.rules import ReplaceDecision, ReplacePlan, receipt_of
from tidings.gateway.notifications.replacing.store import Replacer, find_renewable, lock_keys, read_plan
from tidings.gateway.notifications.states import NotificationStates
from tidings.gateway.notifications.storage.attachments import use_files
from tidings.gateway.notifications.storage.business_keys import claim_business_keys, find_holders
from tidings.gateway.notifications.storage.resolved import (
    NewRow,
    ResolvedRequest,
    StoredResult,
    fresh_receipt,
    receipt_with_response,
)
from tidings.kit.concurrency.batching import Batcher
from tidings.kit.concurrency.fair_queuing import TrafficClass, current_traffic_class
from tidings.kit.errors import Unavailable
from tidings.kit.formats.chunks import in_chunks
from tidings.kit.ids import now
from tidings.kit.postgres.database import DATABASE_TIMEOUT, Connection, Database, sparse
from tidings.kit.postgres.parameters import NamedStatement

ATTACHMENTS_TIMEOUT = 5.0
"""How long a caller may wait for attachments to be stored."""
REPLACING_TIMEOUT = 4.0
"""How long a caller may wait for a request with a `replace_key`, which may also have to ask Redis."""
WITH_FILES_AT_ONCE = 4
"""How many requests with attachments or several recipients share a transaction: up to 40 MiB."""
LARGE_TIMEOUT = 30.0
"""How long a caller may wait for a large fan-out to be stored."""
FEW_ROWS = 16
"""A fan-out of this size still shares the transaction of small requests."""
ROWS_AT_ONCE = 1_000
BYTES_AT_ONCE = 8 * 1024 * 1024
"""The limits of a statement. Other requests wait while it is written."""
DISPATCH_GRACE = timedelta(seconds=10)
"""How long the fast path has before the sweeper publishes a row as well."""


class IdempotencyKeyConflict(Exception):
    """An idempotency key was already used for a different request."""

    def __init__(self, key: str, receipt: StoredResult) -> None:
        super().__init__(key)
        self.key = key
        self.receipt = receipt


class NotificationStore:
    """Commits new notifications with their idempotency keys, which are remembered for `lifetime`."""

    def __init__(
        self,
        database: Database,
        states: NotificationStates,
        replacer: Replacer,
        *,
        lifetime: timedelta = timedelta(hours=24),
    ) -> None:
        self._database = database
        self._states = states
        self._replacer = replacer
        self.barrier = database.barrier
        self.lifetime = lifetime
        self._batchers: dict[float, Batcher[ResolvedRequest, StoredResult]] = {
            DATABASE_TIMEOUT: Batcher(self._commit_batch, isolating=True),
            REPLACING_TIMEOUT: Batcher(self._commit_batch, isolating=True),
            ATTACHMENTS_TIMEOUT: Batcher(self._commit_batch, max_size=WITH_FILES_AT_ONCE, isolating=True),
            LARGE_TIMEOUT: Batcher(self._commit_batch, max_size=1),
        }
        self._look_ups: Batcher[tuple[str, str], StoredResult | None] = Batcher(self._read_receipts)

    def commit(self, requests: Sequence[ResolvedRequest]) -> list[asyncio.Future[StoredResult]]:
        """Store each request with its idempotency key. A used key gives the result of its first request.

        Requests that come at the same time share a transaction. Those that may take longer wait in queues of
        their own, which hold up no others. A key older than `lifetime` is free again.
        """
        # Requests with a common key wait in one queue, so that the earlier one gets the key.
        timeouts = list(map(_commit_timeout, requests))
        slow = sorted(
            (timeout, key)
            for one, timeout in zip(requests, timeouts, strict=True)
            if timeout > DATABASE_TIMEOUT
            for key in _keys_of(one)
        )
        longest = {key: timeout for timeout, key in slow}
        if longest:
            timeouts = [max(longest.get(key, DATABASE_TIMEOUT) for key in _keys_of(one)) for one in requests]
        rank, source = current_traffic_class.get()  # without a source, the requests may have several owners
        pairs = zip(requests, timeouts, strict=True)
        return [
            self._batchers[timeout].add(one, TrafficClass(rank, source or one.owner))
            for one, timeout in pairs
        ]

    async def commit_together(self, requests: Sequence[ResolvedRequest]) -> list[StoredResult]:
        """Commit all requests in one transaction, or none. Each has a key of its own.

        Raises:
            IdempotencyKeyConflict: meanwhile, another request has used one of the keys.
        """
        is_long = sum(len(one.rows) for one in requests) > ROWS_AT_ONCE
        timeout = max(LARGE_TIMEOUT if is_long else ATTACHMENTS_TIMEOUT, *map(_commit_timeout, requests))
        await self._replacer.catch_up(requests)
        async with self._states.transaction(timeout=timeout) as connection:
            earlier = await self._claim_keys_and_insert(connection, requests, all_or_nothing=True)
        return [earlier.get((one.owner, one.key)) or fresh_receipt(one) for one in requests]

    def receipt(self, owner: str, key: str) -> asyncio.Future[StoredResult | None]:
        """Look up the result of the earlier request with an idempotency key; None if it is unused or expired.

        The standby database may not have that result yet, so wait for `Database.barrier` before you confirm
        it to a client. The method `commit` needs no such wait: it locks the used key, and any write waits for
        the standby.
        """
        return self._look_ups.add((owner, key))

    async def holders(self, request: ResolvedRequest) -> dict[str, UUID]:
        """Find the recipients of a request who already have a notification with the same `dedupe_key`.

        Returns those earlier notifications by user id.
        """
        async with self._database.connection(timeout=_commit_timeout(request)) as connection:
            return request.holders_in(await find_holders(connection, request.claims))

    async def renewable(self, ids: Sequence[UUID]) -> set[UUID]:
        """Those notifications whose requests may count as new if they are repeated. The commit decides."""
        async with self._database.connection(timeout=REPLACING_TIMEOUT) as connection:
            return await find_renewable(connection, ids)

    async def plan_replacement(self, request: ResolvedRequest) -> ReplacePlan:
        """Read what a request with a `replace_key` would meet, for a dry run."""
        await self._replacer.catch_up([request])
        async with self._database.connection(timeout=_commit_timeout(request)) as connection:
            return await read_plan(connection, [request])

    async def _commit_batch(self, batch: list[ResolvedRequest]) -> Sequence[StoredResult | Unavailable]:
        """Commit concurrent requests together; returns a receipt or an error for each."""
        # Two requests with one key may meet in a batch: the first is committed, the others repeat it.
        first: dict[tuple[str, str], ResolvedRequest] = {}
        for one in batch:
            first.setdefault((one.owner, one.key), one)
        ordered = list(first.values())
        earlier: Mapping[tuple[str, str], StoredResult | Unavailable] = {}
        if rest := await self._commit_in_one_statement(ordered):
            try:
                await self._replacer.catch_up(rest)
                async with self._states.transaction(timeout=max(map(_commit_timeout, rest))) as connection:
                    earlier = await self._claim_keys_and_insert(connection, rest)
            except Unavailable as error:  # the other requests are committed already
                earlier = {(one.owner, one.key): error for one in rest}
        receipts = {key: earlier.get(key) or fresh_receipt(one) for key, one in first.items()}
        results: list[StoredResult | Unavailable] = []
        for one in batch:
            key = (one.owner, one.key)
            receipt = receipts[key]
            if isinstance(receipt, Unavailable) or first[key] is one:
                results.append(receipt)
            else:
                results.append(replace(receipt, fresh=False, stored=None))
        return results

    async def _read_receipts(self, keys: list[tuple[str, str]]) -> Sequence[StoredResult | None]:
        """Read the receipt of the earlier request for each owner and idempotency key; None if unused."""
        owners = [owner for owner, _ in keys]
        names = [key for _, key in keys]
        rows = await self._database.fetch(f"{_READ_KEYS} where expires_at > $3", owners, names, now())
        found = _receipts_by_key(rows)
        return [found.get(key) for key in keys]

    async def _commit_in_one_statement(self, ordered: Sequence[ResolvedRequest]) -> Sequence[ResolvedRequest]:
        """Commit the requests whose idempotency keys are unused in one statement; returns the others.

        If any request has files, a `dedupe_key` or a response to store, it commits none.
        """
        if any(one.dedupe_key or one.keeps_response or one.has_attachments for one in ordered):
            return ordered
        requests = _in_lock_order(ordered)
        # The first rows come first, so that each stands beside its key.
        rows = [one.first_row for one in requests] + [row for one in requests for row in one.rows[1:]]
        keys = [one.key for one in requests]
        fingerprints = [one.fingerprint for one in requests]
        columns = _notification_columns(rows)
        bound = _CLAIM_AND_INSERT.bind(**columns, key=keys, fingerprint=fingerprints, lifetime=self.lifetime)
        refused = set(await self._database.fetchval(*bound))
        return [one for one in ordered if one.first.notification_id in refused] if refused else []

    async def _claim_keys_and_insert(
        self, connection: Connection, ordered: Sequence[ResolvedRequest], *, all_or_nothing: bool = False
    ) -> dict[tuple[str, str], StoredResult]:
        """Reserve each request's idempotency key and `dedupe_key`, and insert the requests that are new.

        Returns results by owner and idempotency key, but only for requests that repeat an earlier one by
        either key, and for those whose response is stored for later repeats.

        Raises:
            IdempotencyKeyConflict: only with `all_or_nothing`.
        """
        if replacing := [one for one in ordered if one.replacement]:
            await lock_keys(connection, [one.replacement.key for one in replacing if one.replacement])
        claimed = await connection.fetch(_CLAIM_KEYS, *_key_columns(ordered, self.lifetime))
        fresh = {row["notification_id"] for row in claimed}
        taken = [one for one in ordered if one.first.notification_id not in fresh]
        earlier = await _read_earlier_receipts(connection, taken, []) if taken else {}
        for one in taken if all_or_nothing else ():
            if earlier[one.owner, one.key].fingerprint != one.fingerprint:
                raise IdempotencyKeyConflict(one.key, earlier[one.owner, one.key])
        new = [one for one in ordered if one.first.notification_id in fresh and not one.replacement]
        claims = [claim for one in new for claim in one.claims]
        folded = await claim_business_keys(connection, claims) if claims else {}
        created = []
        duplicates = []
        kept = {}
        for one in new:
            holders = one.holders_in(folded)
            if holders and not one.is_fan_out:
                duplicates.append(one)
                continue
            stored = one.without(holders, "deduplicated")
            created.append(stored)
            if one.keeps_response:
                kept[one.owner, one.key] = receipt_with_response(one, stored, holders)
        await self._insert_requests(connection, created)
        kept |= await _mark_cancelled_duplicates(connection, kept)
        if replacing:
            kept |= await self._replace_and_insert(connection, replacing, earlier)
        if kept:
            await connection.execute(_KEEP_RESPONSES, *_response_columns(kept))
        if duplicates:
            earlier |= await _read_earlier_receipts(connection, [], duplicates)
        return earlier | kept

    async def _replace_and_insert(
        self,
        connection: Connection,
        ordered: Sequence[ResolvedRequest],
        earlier: Mapping[tuple[str, str], StoredResult],
    ) -> dict[tuple[str, str], StoredResult]:
        """Insert requests with a `replace_key`, and cancel what they replace; returns their results.

        `earlier` has the receipts of used idempotency keys. Such a request only has a result here if it
        counts as new, and it then takes its key over.
        """
        plan = await read_plan(connection, ordered)
        decided: list[tuple[ResolvedRequest, ReplaceDecision]] = []
        renewed = []
        for one in ordered:
            if receipt := earlier.get((one.owner, one.key)):
                is_own = receipt.accepted_at == one.first.accepted_at  # its commit is being repeated
                if is_own or receipt.fingerprint != one.fingerprint or not plan.renews(one):
                    continue
                renewed.append(one)
            decided.append((one, plan.apply(one, is_retry=receipt is not None)))
        if renewed:
            await connection.execute(_FREE_KEYS, [one.owner for one in renewed], [one.key for one in renewed])
            await connection.execute(_CLAIM_KEYS, *_key_columns(renewed, self.lifetime))
        created = [decision.to_store for _, decision in decided]
        await self._insert_requests(connection, created)
        new_ids = {row.message.notification_id for one in created for row in one.rows}
        cancelled = await self._replacer.store(connection, plan, new_ids)
        return {(one.owner, one.key): receipt_of(one, decision, cancelled) for one, decision in decided}

    async def _insert_requests(self, connection: Connection, created: Sequence[ResolvedRequest]) -> None:
        """Insert the notifications and attachments of new requests."""
        rows = [row for one in created for row in one.rows]
        step = min(ROWS_AT_ONCE, BYTES_AT_ONCE // max((len(row.body) for row in rows), default=1) + 1)
        for chunk in in_chunks(rows, step):
            await add_notifications(connection, chunk)
        emails = [row.message for one in created if one.has_attachments for row in one.rows]
        await use_files(connection, emails, [file for one in created for file in one.files])
        # The row of a fan-out for no one is ended afterwards, because triggers count outcomes and delete
        # secret values when a state changes.
        endings = [
            StatusEvent(
                notification_id=one.first.notification_id,
                status=Status.SUPPRESSED,
                at=now(),
                reason=Reason.NO_RECIPIENTS,
                detail=one.left_out_in_words(),
            )
            for one in created
            if one.unsent
        ]
        await self._states.finish(connection, endings)


def is_large(count: int, size: int) -> bool:
    """Whether a request with `count` notifications and `size` bytes in all is too large to share a commit."""
    return count > ROWS_AT_ONCE or size > BYTES_AT_ONCE


def _commit_timeout(request: ResolvedRequest) -> float:
    """How long the commit of a request may take."""
    if len(request.recipients) > 1:
        # The rows of the first recipient stand for those of all others.
        rows = request.recipients[0].rows
        count = len(request.recipients) * len(rows)
        size = count * max(len(row.body) for row in rows)
        if is_large(count, size):
            return LARGE_TIMEOUT
        if count > FEW_ROWS or size > 64 * 1024:
            return ATTACHMENTS_TIMEOUT
    if request.files:
        return ATTACHMENTS_TIMEOUT
    return REPLACING_TIMEOUT if request.replacement else DATABASE_TIMEOUT


async def add_notifications(connection: Connection, rows: Sequence[NewRow]) -> None:
    """Store notifications in the transaction of `connection`.

    If they are not published within 10 s, the sweeper publishes them.
    """
    await connection.execute(*_INSERT_NOTIFICATIONS.bind(**_notification_columns(rows)))


def _keys_of(request: ResolvedRequest) -> set[str]:
    """A request's idempotency key and, if it has one, its `dedupe_key` or `replace_key`."""
    other = request.replacement.key if request.replacement else request.dedupe_key
    return {request.key, other} if other else {request.key}


async def _read_earlier_receipts(
    connection: Connection, taken: Sequence[ResolvedRequest], duplicates: Sequence[ResolvedRequest]
) -> dict[tuple[str, str], StoredResult]:
    """Read the stored results for requests that repeat an earlier one, by owner and idempotency key.

    The requests in `taken` have a used idempotency key, and those in `duplicates` a used `dedupe_key`.
    """
    both = [*taken, *duplicates]
    rows = await connection.fetch(_READ_KEYS, [one.owner for one in both], [one.key for one in both])
    found = _receipts_by_key(rows)
    # A commit whose response was lost is repeated, and finds its own key. A business key or a `replace_key`
    # may have left out some recipients, so the sweeper publishes those requests.
    own = [one for one in taken if found[one.owner, one.key].notification_id == one.first.notification_id]
    whole = [one for one in own if not (one.dedupe_key or one.replacement)]
    fresh = [(one.owner, one.key) for one in (*duplicates, *whole)]
    return found | {key: replace(found[key], fresh=True) for key in fresh}


async def _mark_cancelled_duplicates(
    connection: Connection, receipts: Mapping[tuple[str, str], StoredResult]
) -> dict[tuple[str, str], StoredResult]:
    """The receipts that name an earlier notification that has been cancelled, with `cancelled` set."""
    earlier = [one.notification_id for one in receipts.values() if one.deduplicated]
    cancelled = {row["id"] for row in await connection.fetch(_CANCELLED, earlier)} if earlier else set()
    return {
        key: replace(one, cancelled=True) for key, one in receipts.items() if one.notification_id in cancelled
    }


def _receipts_by_key(rows: Sequence[asyncpg.Record]) -> dict[tuple[str, str], StoredResult]:
    return {(row["owner"], row["key"]): _receipt_from_row(row) for row in rows}


def _receipt_from_row(row: asyncpg.Record) -> StoredResult:
    return StoredResult(
        row["notification_id"],
        row["request_id"],
        row["accepted_at"],
        row["fingerprint"],
        fresh=False,
        scheduled=row["scheduled"],
        deduplicated=row["deduplicated"],
        response=row["response"] and msgspec.json.decode(row["response"], type=Accepted),
        cancelled=row["cancelled"],
    )


def _response_columns(kept: Mapping[tuple[str, str], StoredResult]) -> list[Any]:
    """The SQL parameters that store the responses of requests, as one array for each column."""
    rows = [
        (*key, msgspec.json.encode(one.response), one.notification_id, one.deduplicated)
        for key, one in kept.items()
    ]
    return list(zip(*rows, strict=True))


def _in_lock_order(requests: Sequence[ResolvedRequest]) -> list[ResolvedRequest]:
    """The order in which keys are claimed, so that two transactions with common keys cannot deadlock."""
    return sorted(requests, key=attrgetter("owner", "key"))


def _key_columns(requests: Sequence[ResolvedRequest], lifetime: timedelta) -> list[Any]:
    """The SQL parameters that claim the idempotency keys of requests."""
    requests = _in_lock_order(requests)
    return [
        [one.owner for one in requests],
        [one.key for one in requests],
        [one.fingerprint for one in requests],
        [one.first.notification_id for one in requests],
        [one.first.accepted_at for one in requests],
        [one.first.request_id for one in requests],
        lifetime,
    ]


def _stored_messages(rows: Sequence[NewRow]) -> Iterator[str]:
    """Yield each row's message as JSON to store, adding the order of its variables, which `jsonb` loses.

    For rows that share their variables, such as the recipients of one request, the order is computed once.
    """
    orders: dict[tuple[int, bool], str | None] = {}
    for row in rows:
        variables = row.message.variables
        may_be_digested = bool(row.digest_key or row.fallback_of)
        key = (id(variables), may_be_digested)
        if key not in orders and not row.shared_part:
            orders[key] = key_order_of(variables, with_names=may_be_digested)
        body = row.body.decode()
        order = orders.get(key)
        yield f'{body[:-1]},"{KEY_ORDER}":{msgspec.json.encode(order).decode()}}}' if order else body


def _notification_columns(rows: Sequence[NewRow]) -> dict[str, Any]:
    """The SQL parameters that insert notifications."""
    messages = [one.message for one in rows]
    return {
        "id": [message.notification_id for message in messages],
        "owner": [one.owner for one in rows],
        "request_id": [message.request_id for message in messages],
        "channel": [message.channel for message in messages],
        "user_id": [message.user_id for message in messages],
        "template_id": [message.template_id for message in messages],
        "message": list(_stored_messages(rows)),
        "headers": [msgspec.json.encode(one.all_headers()).decode() for one in rows],
        "accepted_at": [message.accepted_at for message in messages],
        "dispatch_grace": DISPATCH_GRACE,
        "topic": sparse([message.topic for message in messages]),
        "actor_id": sparse([message.actor_id for message in messages]),
        **{name: sparse(list(map(attrgetter(name), rows))) for name in _LINKS},
    }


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
    "replace_key",
    "replace_fingerprint",
    "written_at",
)


# An idempotency key that has expired is free again.
_TAKE_OVER_IF_EXPIRED = """
on conflict (owner, key) do update
    set fingerprint = excluded.fingerprint, notification_id = excluded.notification_id,
        accepted_at = excluded.accepted_at, request_id = excluded.request_id,
        expires_at = excluded.expires_at, deduplicated = false
    where idempotency_keys.expires_at <= excluded.accepted_at
"""
_CLAIM_KEYS = f"""
insert into idempotency_keys (owner, key, fingerprint, notification_id, accepted_at, request_id, expires_at)
select owner, key, fingerprint, id, accepted_at, request_id, accepted_at + $7::interval
from unnest($1::text[], $2::text[], $3::bytea[], $4::uuid[], $5::timestamptz[], $6::text[])
    as incoming (owner, key, fingerprint, id, accepted_at, request_id)
{_TAKE_OVER_IF_EXPIRED}
returning notification_id
"""
_READ_KEYS = "select *, is_cancelled(notification_id) as cancelled from receipts_of($1, $2)"
_CANCELLED = "select id from unnest($1::uuid[]) as id where is_cancelled(id)"
_FREE_KEYS = """
update idempotency_keys k set expires_at = '-infinity'
from unnest($1::text[], $2::text[]) as used (owner, key)
where (k.owner, k.key) = (used.owner, used.key)
"""
# A fan-out's first recipients may have been duplicates, so its key may have to name another notification.
_KEEP_RESPONSES = """
with kept as (
    select * from unnest($1::text[], $2::text[], $3::bytea[], $4::uuid[], $5::boolean[])
        as kept (owner, key, response, id, deduplicated)
), redirected as (
    update idempotency_keys k set notification_id = kept.id, deduplicated = kept.deduplicated from kept
    where (k.owner, k.key) = (kept.owner, kept.key) and k.notification_id <> kept.id
)
insert into stored_responses select owner, key, expires_at, response
from kept join idempotency_keys using (owner, key)
"""
# Each line of parameters belongs to the same line of names below it.
_INSERT_ROWS = """
insert into notifications
    (id, owner, request_id, channel, user_id, template_id, message, headers,
     accepted_at, updated_at, status, dispatch_at,
     replay_of, send_at, group_id, fallback_of, fallback_unless, fallback_id, schedule_id,
     broadcast_id, shared_part, digest_key, topic, actor_id,
     replace_key, replace_fingerprint, written_at)
select id, owner, request_id, channel, user_id, template_id, message::jsonb, headers::jsonb,
     accepted_at, accepted_at, case when send_at is null then 'accepted' else 'scheduled' end,
     coalesce(send_at, accepted_at + $dispatch_grace::interval),
     replay_of, send_at, group_id, fallback_of, fallback_unless, fallback_id, schedule_id,
     broadcast_id, shared_part, digest_key, topic, actor_id,
     replace_key, replace_fingerprint, written_at
from unnest(
    $id::uuid[], $owner::text[], $request_id::text[], $channel::text[], $user_id::text[],
    $template_id::text[], $message::text[], $headers::text[], $accepted_at::timestamptz[],
    $replay_of::uuid[], $send_at::timestamptz[], $group_id::uuid[],
    $fallback_of::uuid[], $fallback_unless::text[], $fallback_id::uuid[],
    $schedule_id::uuid[], $broadcast_id::uuid[], $shared_part::bigint[],
    $digest_key::bytea[], $topic::text[], $actor_id::text[],
    $replace_key::text[], $replace_fingerprint::bytea[], $written_at::timestamptz[]
) as incoming (
    id, owner, request_id, channel, user_id,
    template_id, message, headers, accepted_at,
    replay_of, send_at, group_id,
    fallback_of, fallback_unless, fallback_id,
    schedule_id, broadcast_id, shared_part,
    digest_key, topic, actor_id,
    replace_key, replace_fingerprint, written_at
)
"""
_INSERT_NOTIFICATIONS = NamedStatement(_INSERT_ROWS)
# Both in one statement, which spares the accept path three round trips. Only the first row of each request
# has a `$key`, and its other rows share that claim. The result lists the first rows whose keys were taken.
_CLAIM_AND_INSERT = NamedStatement(f"""
with claimed as (
    insert into idempotency_keys
        (owner, key, fingerprint, notification_id, accepted_at, request_id, expires_at)
    select owner, key, fingerprint, id, accepted_at, request_id, accepted_at + $lifetime::interval
    from unnest($owner::text[], $key::text[], $fingerprint::bytea[],
                $id::uuid[], $accepted_at::timestamptz[], $request_id::text[])
        as incoming (owner, key, fingerprint, id, accepted_at, request_id)
    where key is not null
    {_TAKE_OVER_IF_EXPIRED}
    returning notification_id
), added as (
    {_INSERT_ROWS}
    where coalesce(group_id, id) in (select notification_id from claimed)
)
select array(
    select id from unnest(($id::uuid[])[:cardinality($key::text[])]) as id
    where id not in (select notification_id from claimed)
)
""")
