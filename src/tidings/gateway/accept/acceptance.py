"""Accepts a notification: commits it with its idempotency key. After that it cannot be lost."""

import asyncio
from collections.abc import Awaitable, Sequence
from dataclasses import dataclass, field
from datetime import timedelta
from typing import Any

import msgspec
from prometheus_client import Counter
from structlog.contextvars import bind_contextvars, get_contextvars

from tidings.contracts.codes import Channel, Status
from tidings.contracts.notifications import Accepted, AcceptedBeside, NewNotification
from tidings.contracts.warnings import RequestWarning
from tidings.gateway.accept.fingerprints import fingerprint_as_written, fingerprint_of
from tidings.gateway.accept.recipients import UserTurns
from tidings.gateway.accept.resolver import RequestResolver, sibling_id
from tidings.gateway.accept.warnings import OTHER_RECIPIENT
from tidings.gateway.limits.usage import CountedNotifications, RateLimitUsage, count_together
from tidings.gateway.outbox.dispatch_store import Dispatch
from tidings.gateway.outbox.dispatcher import Dispatcher
from tidings.gateway.outbox.store import AcceptReceipt, NewRow, OutboxStore, ResolvedRequest
from tidings.kit.auth import Principal
from tidings.kit.errors import TooManyRequests, Unprocessable, invalid_field
from tidings.kit.ids import in_one_form
from tidings.kit.tracing.spans import span

ACCEPTED = Counter("tidings_accepted_total", "Notifications committed", ["channel"])
_ACCEPTED_ON = {channel: ACCEPTED.labels(channel) for channel in Channel}
REPLAYED = Counter("tidings_replayed_total", "Repeated requests that got the first response")


Outcome = tuple[Accepted, bool] | Exception
"""The response to a request and whether it repeats an earlier one, or the error."""


@dataclass(slots=True, eq=False)
class Submission:
    """A request on its way to a receipt or an error.

    `log_ids` are added to log lines about it. `batch_keys` are the idempotency keys of its batch, and `body`
    is the JSON of a plain request.
    """

    request: NewNotification
    idempotency_key: str | None
    caller: Principal
    usage: RateLimitUsage
    log_ids: dict[str, Any] = field(default_factory=get_contextvars)
    batch_keys: frozenset[str] = frozenset()
    body: bytes | None = None
    key: str = ""
    fingerprint: bytes = b""
    counted: CountedNotifications | None = None
    resolved: ResolvedRequest | None = None
    receipt: AcceptReceipt | None = None
    error: Exception | None = None

    @property
    def user_id(self) -> str | None:
        """The recipient, or None if `to` was not looked up yet."""
        if self.resolved is not None:
            return self.resolved.first.user_id
        return None if self.request.user_id is None else in_one_form(self.request.user_id)


class Acceptance:
    """Accepts requests, one by one or together, and hands what is due now to the dispatcher."""

    def __init__(self, store: OutboxStore, dispatcher: Dispatcher, resolver: RequestResolver) -> None:
        self._store = store
        self._dispatcher = dispatcher
        self._resolver = resolver
        self.large_batch = asyncio.Lock()
        """Held by the large batch that is being accepted, so that others wait and small requests do not."""

    async def accept(
        self, request: NewNotification, idempotency_key: str | None, caller: Principal, usage: RateLimitUsage
    ) -> tuple[Accepted, bool]:
        """Commit a notification. The second value tells whether an earlier request had done so.

        Raises:
            Unprocessable: it could never be delivered, or its key was used for another request.
            ContentTooLarge: the request or its attachments are too large.
            TooManyRequests: one of the caller's limits is used up.
            Forbidden: the caller may not store the details in `to`.
            Unavailable: the database is not responding, or only the user service knows the recipient and it
                is not responding. Nothing was accepted.
        """
        submission = Submission(request, idempotency_key, caller, usage)
        (outcome,) = await self.accept_together([submission])
        bind_contextvars(**submission.log_ids)
        if isinstance(outcome, Exception):
            raise outcome
        return outcome

    async def accept_together(
        self, submissions: Sequence[Submission], *, known: bool = False
    ) -> list[Outcome]:
        """Accept requests that share each step. Each has its own outcome. A common key goes to the earliest.

        If one of them has to wait for another service, all others wait for it. If all are `known`, none has
        to wait, and they need no tasks.
        """
        try:
            # Before the recipients are looked up, so that a repeated request stays the same whatever has
            # happened to the user.
            await _identify(submissions)
            await self._count(_open(submissions))
            # A repeated request must not store an erased user again.
            unknown = [one for one in _open(submissions) if one.user_id is None]
            await self._find_earlier(unknown)
            unresolved = _open(submissions)
            if known or len(unresolved) == 1:
                for one in unresolved:
                    await self._resolve(one)
            else:
                turns = UserTurns(one.request for one in unresolved)
                await asyncio.gather(*(turns.run(one.request, self._resolve(one)) for one in unresolved))
            await self._count(_open(unknown))
            await self._commit(_open(submissions))
            # A repeated request gets its first response, even if its template has changed or a limit is used
            # up since. Requests that come too often are not worth a query.
            await self._find_earlier([one for one in submissions if one.key and _may_repeat(one.error)])
        finally:
            for one in submissions:
                if one.counted is not None and (one.receipt is None or not one.receipt.made):
                    one.counted.refund()
        return [await self._outcome(one) for one in submissions]

    async def _count(self, submissions: Sequence[Submission]) -> None:
        """Count requests, and the notifications to known recipients."""
        if not submissions:
            return
        counts = await count_together([(one.usage, one.user_id, one.request.channels) for one in submissions])
        for one, counted in zip(submissions, counts, strict=True):
            if isinstance(counted, TooManyRequests):
                one.error = counted
            else:
                one.counted = counted

    async def _resolve(self, one: Submission) -> None:
        bind_contextvars(**one.log_ids)
        try:
            one.resolved = await self._resolver.resolve(
                one.request, one.key, one.fingerprint, one.caller, batch_keys=one.batch_keys
            )
        except Exception as error:  # noqa: BLE001 - it belongs to this request alone
            one.error = error

    async def _commit(self, submissions: Sequence[Submission]) -> None:
        with span("commit"):
            commits = self._store.commit([one.resolved for one in submissions if one.resolved])
            await _add_receipts(submissions, commits)
        for one in submissions:
            if one.resolved and one.receipt and one.receipt.made:
                self.hand_over(one.resolved.rows)

    async def _find_earlier(self, submissions: Sequence[Submission]) -> None:
        """Find the receipts of requests that were accepted before."""
        await _add_receipts(
            submissions, [self._store.receipt(one.caller.owner, one.key) for one in submissions]
        )

    async def _outcome(self, one: Submission) -> Outcome:
        if one.receipt is None:
            return one.error or AssertionError("A request has neither a receipt nor an error")
        one.log_ids["notification_id"] = str(one.receipt.notification_id)
        if one.receipt.fingerprint != one.fingerprint and not (
            one.body and one.receipt.fingerprint == fingerprint_as_written(one.body, one.key)
        ):
            return reused_key(one.key, one.receipt, self._store.lifetime)
        return await self.response_to(one.request, one.receipt, one.resolved)

    async def response_to(
        self, request: NewNotification, receipt: AcceptReceipt, resolved: ResolvedRequest | None
    ) -> tuple[Accepted, bool]:
        """The response to a committed request, and whether an earlier request had committed it."""
        if not receipt.fresh:
            REPLAYED.inc()
        warnings = resolved.warnings if resolved else await self._resolver.warnings_again(request)
        return _response(request, receipt, warnings), not receipt.fresh

    def hand_over(self, rows: Sequence[NewRow]) -> None:
        """Publish committed notifications soon. Later ones are published when they are due."""
        for row in rows:
            _ACCEPTED_ON[row.message.channel].inc()
            if row.send_at is None:
                self._dispatcher.hand_over(Dispatch.of(row))


async def _add_receipts(
    submissions: Sequence[Submission], receipts: Sequence[Awaitable[AcceptReceipt | None]]
) -> None:
    for one, receipt in zip(submissions, receipts, strict=True):
        try:
            one.receipt = await receipt
        except Exception as error:  # noqa: BLE001 - it belongs to this request alone
            one.error = error


def _open(submissions: Sequence[Submission]) -> list[Submission]:
    """Those that have neither a receipt nor an error yet."""
    return [one for one in submissions if one.receipt is None and one.error is None]


async def _identify(submissions: Sequence[Submission]) -> None:
    for one in submissions:
        try:
            key = key_of(one.request, one.idempotency_key)
            one.fingerprint = await _fingerprint(one.request, key)
            one.key = key
        except Exception as error:  # noqa: BLE001 - it belongs to this request alone
            one.error = error


def _may_repeat(error: Exception | None) -> bool:
    return isinstance(error, Unprocessable | TooManyRequests) and error.limit != "requests"


def key_of(request: NewNotification, idempotency_key: str | None) -> str:
    """The key that makes a request safe to repeat.

    Raises:
        Unprocessable: `missing_request_id`.
    """
    key = idempotency_key or request.request_id
    if key is None:
        message = (
            "Add a `request_id`, such as `order-17`, or an Idempotency-Key header. It makes the "
            "request safe to repeat"
        )
        raise invalid_field("$.request_id", message, code="missing_request_id")
    return key


async def _fingerprint(request: NewNotification, key: str) -> bytes:
    if request.email is not None and request.email.attachments:
        return await asyncio.to_thread(fingerprint_of, request, key)
    return fingerprint_of(request, key)


def reused_key(key: str, receipt: AcceptReceipt, lifetime: timedelta) -> Unprocessable:
    """The error for a request whose key belongs to another one."""
    return Unprocessable(
        f"The key {key!r} was used for another request within the last {lifetime.total_seconds() / 3600:g} "
        f"hours; it became notification {receipt.notification_id}. Use a new key for a new notification",
        code="idempotency_key_reused",
    )


def _response(
    request: NewNotification, receipt: AcceptReceipt, warnings: Sequence[RequestWarning]
) -> Accepted:
    status = Status.SCHEDULED if receipt.scheduled else Status.ACCEPTED
    others = [
        AcceptedBeside(id=sibling_id(receipt.notification_id, number), channel=channel, status=status)
        for number, channel in enumerate(request.channels[1:], start=1)
    ]
    if request.fallback is not None:
        others[-1] = msgspec.structs.replace(others[-1], status=Status.SCHEDULED)
    return Accepted(
        id=receipt.notification_id,
        request_id=receipt.request_id,
        status=status,
        accepted_at=receipt.accepted_at,
        # A request with a used business key has become the notification of another request.
        others=[] if receipt.deduplicated else others,
        deduplicated=receipt.deduplicated,
        warnings=[OTHER_RECIPIENT, *warnings] if receipt.other_recipient else list(warnings),
    )
