"""Sends due rows, and writes their outcomes back.

One transaction claims rows and commits `sending`, one call sends them, and one statement records the
results. No lock is held during the call, so the application never waits for Tidings.

Idempotency keys expire. So a row is first looked up by its `request_id` if it was claimed before, or is so
old that a restore may have removed its claim. Outcomes are polled, because the event stream would need a
stored position.
"""

import asyncio
from collections.abc import Iterator, Sequence
from contextlib import suppress
from datetime import timedelta
from http import HTTPStatus
from typing import Final, NamedTuple

import structlog
from prometheus_client import Counter

from tidings.client.http import RemoteUnavailable
from tidings.contracts.lookups import LookedUp
from tidings.kit.telemetry.failures import CallKind
from tidings.outbox import rules
from tidings.outbox.client import CALL_FAILED, RelayClient, problem_in
from tidings.outbox.database import UnreadableData
from tidings.outbox.order import BATCH_BYTES, BULK, CRITICAL, ROWS
from tidings.outbox.rules import AttemptResult, ClaimedRow
from tidings.outbox.store import OutboxStore

SENDERS: Final = 2

ACCEPTED = Counter("tidings_outbox_accepted_total", "Rows of the outbox that the API accepted")
REJECTED = Counter("tidings_outbox_rejected_total", "Rows of the outbox that were rejected")
_ROWS = CallKind(
    "services",
    "outbox rows",
    "The last rows were all rejected, and are not sent",
    "Read the column `problem` of the rows that are `rejected`, and correct the application or its template",
)


class Request(NamedTuple):
    """A row's request. `written_at` is JSON, and is not in `body`, because the relay may set it."""

    claim: ClaimedRow
    body: bytes
    written_at: str | None

    @property
    def whole(self) -> bytes:
        return f'{{"written_at":{self.written_at},'.encode() + self.body[1:] if self.written_at else self.body


log = structlog.get_logger(__name__)


class OutboxRelay:
    """The steps of the relay. Each returns whether there may be more work, and can run beside itself."""

    def __init__(self, store: OutboxStore, client: RelayClient, lease: timedelta) -> None:
        self._store = store
        self._client = client
        self._lease = lease
        self._gateway_responds = False
        self._under_way: list[int] = []

    async def overtake(self) -> bool:
        """While both senders are busy, send the rows that have a higher priority than theirs."""
        if len(self._under_way) < SENDERS or CRITICAL in self._under_way:
            return False
        return await self.send_due(above=min(self._under_way))

    async def send_due(self, above: int = BULK + 1) -> bool:
        """Claim due rows, and send them. If the relay stops, they do not have to wait for their lease."""
        sending = asyncio.create_task(self._send_due(above))
        try:
            return await asyncio.shield(sending)
        finally:
            with suppress(Exception):
                await sending  # until `background` cancels a second time

    async def _send_due(self, above: int) -> bool:
        await self._store.record_skipped()
        if not self._gateway_responds:
            # During an outage, rows stay `waiting`, so that deleting them still cancels them for certain.
            if missing := await self._client.missing_scopes():
                raise RemoteUnavailable(f"The API key does not have the scope {missing[0]}")
            self._gateway_responds = True
        claim = await self._store.claim(self._lease, above)
        if not claim.rows:
            return claim.has_sorted
        self._under_way.append(claim.priority)
        try:
            await _Attempt(self._store, self._client, claim.rows).run()
        except CALL_FAILED:
            self._gateway_responds = False
            raise
        finally:
            self._under_way.remove(claim.priority)
        return True

    async def follow(self) -> bool:
        """Update the rows whose outcome should be read now."""
        rows = await self._store.to_follow()
        if rows:
            ids = [row.notification_id for row in rows if row.notification_id]
            found: dict[object, LookedUp] = {one.id: one for one in await self._client.look_up("ids", ids)}
            outcomes = [rules.outcome_of(row, found.get(row.notification_id)) for row in rows]
            await self._store.record_outcomes(outcomes)
        return len(rows) == ROWS


class _Attempt:
    """One attempt to send the rows of a claim."""

    def __init__(self, store: OutboxStore, client: RelayClient, claims: Sequence[ClaimedRow]) -> None:
        self._store = store
        self._client = client
        self._unanswered = {claim.id: claim for claim in claims}

    async def run(self) -> None:
        """Record a result for each row. If a call fails, the remaining rows are postponed."""
        try:
            reset = [claim for claim in self._unanswered.values() if claim.was_accepted]
            await self._record_results([rules.rejected(claim, rules.already_accepted()) for claim in reset])
            unsure = [claim for claim in self._unanswered.values() if claim.may_be_known]
            await self._record_results(await self._look_up(unsure, rules.CLOCK_SECONDS))
            for batch in _split_into_batches(await self._read_requests(list(self._unanswered.values()))):
                await self._send_batch(batch)
        except CALL_FAILED as error:
            problem = problem_in(error)
            left = self._unanswered.values()
            await self._record_results([rules.postponed(claim, problem, called=False) for claim in left])
            raise

    async def _look_up(self, claims: Sequence[ClaimedRow], clock_seconds: float) -> list[AttemptResult]:
        """Results for the rows that Tidings has accepted before."""
        named = {claim.request_id: claim for claim in claims}
        found = [(named[one.request_id], one) for one in await self._client.look_up("request_ids", [*named])]
        return [
            rules.accepted(claim, one.id)
            for claim, one in found
            if claim.could_have_caused(one, clock_seconds)
        ]

    async def _read_requests(self, claims: Sequence[ClaimedRow]) -> list[Request]:
        """The requests that can be sent. The others are rejected."""
        try:
            rows = await self._store.read([claim.id for claim in claims])
        except UnreadableData:
            if half := len(claims) // 2:
                return await self._read_requests(claims[:half]) + await self._read_requests(claims[half:])
            await self._record_results([rules.rejected(claim, rules.too_large()) for claim in claims])
            return []
        # The gateway orders the rows that it has, but a newer one may wait in the table for its time.
        timed = {
            one: row["replace_key"] for one, row in rows.items() if row["replace_key"] and row["has_own_time"]
        }
        replaced = await self._store.find_replaced(timed)
        requests = []
        results = []
        for claim in claims:
            if (row := rows.get(claim.id)) is None:
                continue  # deleted since the claim
            has_key = row["replace_key"] is not None
            fits = row["body"] is not None
            if problem := rules.unsendable(
                row["kind"], row["own_fields"], fits=fits, has_replace_key=has_key
            ):
                results.append(rules.rejected(claim, problem))
            elif claim.id in replaced and claim.was_waiting:
                results.append(rules.replaced(claim))
            else:
                written_at = row["written_at"]
                # The age decides whether `to` changes the user, when the template's expiry begins, and
                # which request with a `replace_key` is the latest.
                if (row["age_matters"] or has_key) and not written_at:
                    written_at = f'"{self._client.on_gateway_clock(claim.written_at).isoformat()}"'
                body = row["body"].encode()
                requests.append(Request(claim, body, written_at))
        await self._record_results(results)
        return requests

    async def _send_batch(self, batch: Sequence[Request]) -> None:
        claims = [one.claim for one in batch]
        try:
            items = await self._client.send([one.whole for one in batch])
        except CALL_FAILED as error:
            problem = problem_in(error)
            if problem.code != "malformed_request" and problem.status != HTTPStatus.REQUEST_ENTITY_TOO_LARGE:
                await self._record_results([rules.postponed(claim, problem) for claim in claims])
                raise
            if half := len(batch) // 2:  # one of the rows may have made the whole batch unreadable
                await self._send_batch(batch[:half])
                await self._send_batch(batch[half:])
            else:
                await self._record_results([rules.rejected(claims[0], problem)])
            return
        results = {
            claim: rules.attempt_result(claim, item) for claim, item in zip(claims, items, strict=True)
        }
        reused = [claim for claim, result in results.items() if result.reason == rules.KEY_REUSED]
        await self._record_results([result for claim, result in results.items() if claim not in reused])
        # These rows were edited after a failover made them `waiting` again, or have the id of another row.
        await self._record_results(await self._look_up(reused, 0))
        await self._record_results([results[claim] for claim in reused if claim.id in self._unanswered])
        for item in items:
            if item.problem and item.problem.limit not in {None, "recipient"}:
                raise RemoteUnavailable(item.problem.detail)  # further rows would be refused too

    async def _record_results(self, results: Sequence[AttemptResult]) -> None:
        await self._store.record(results)
        for result in results:
            del self._unanswered[result.id]
            if result.status == "rejected":
                REJECTED.inc()
                log.warning("row_rejected", row=str(result.id), reason=result.reason)
                _ROWS.failed(str(result.reason))
        if accepted := sum(result.is_acceptance for result in results):
            ACCEPTED.inc(accepted)
            _ROWS.succeeded()


def _split_into_batches(requests: Sequence[Request]) -> Iterator[list[Request]]:
    """The requests in batches of up to `BATCH_BYTES`. Larger requests come last, each alone."""
    batch: list[Request] = []
    size = 0
    for request in sorted(requests, key=lambda one: len(one.body) > BATCH_BYTES):
        if batch and size + len(request.body) > BATCH_BYTES:
            yield batch
            batch = []
            size = 0
        batch.append(request)
        size += len(request.body)
    if batch:
        yield batch
