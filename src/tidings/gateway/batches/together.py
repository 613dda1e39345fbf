"""Batches with `all_or_nothing`: all notifications are committed in one transaction, or none."""

import asyncio
from collections.abc import Awaitable, Iterable, Mapping, Sequence
from contextlib import nullcontext
from dataclasses import dataclass
from typing import TypeVar

import msgspec

from tidings.contracts.batches import MAX_TOGETHER, BatchAnswer, BatchDefaults, NewBatch
from tidings.contracts.email import EmailOptions
from tidings.contracts.notifications import NewNotification
from tidings.gateway.accept.acceptance import Acceptance, key_of, reused_key
from tidings.gateway.accept.email_options import Enclosed, enclosed
from tidings.gateway.accept.fingerprints import fingerprint_of, with_digests
from tidings.gateway.accept.recipients import UserTurns
from tidings.gateway.accept.resolver import RequestResolver
from tidings.gateway.batches.acceptance import PART_BYTES, accepted_item
from tidings.gateway.batches.rules import key_within, keys_of, read_item
from tidings.gateway.limits.usage import CountedNotifications, RateLimitUsage
from tidings.gateway.outbox.store import AcceptReceipt, KeyTaken, OutboxStore, ResolvedRequest
from tidings.kit.auth import Principal
from tidings.kit.errors import ContentTooLarge, FieldFault, ProblemError, invalid_field

MAX_BYTES = 32 * 1024 * 1024
"""The limit for all notifications with their copies of the defaults, but without attachments. They are
stored within a second or two."""

T = TypeVar("T")


@dataclass(frozen=True, slots=True)
class _Item:
    request: NewNotification
    key: str
    fingerprint: bytes
    batch_keys: frozenset[str]


class JointAcceptance:
    """Accepts all notifications of a batch, or none."""

    def __init__(self, store: OutboxStore, resolver: RequestResolver, acceptance: Acceptance) -> None:
        self._store = store
        self._resolver = resolver
        self._acceptance = acceptance

    async def accept(
        self,
        batch: NewBatch,
        idempotency_key: str | None,
        caller: Principal,
        usage: RateLimitUsage,
        *,
        size: int,
    ) -> BatchAnswer:
        """Commit all notifications in one transaction. Those of earlier requests are answered as before.

        `size` is the size of the request in bytes. Large batches are accepted one after the other.

        Raises:
            ProblemError: the error of the first notification that is rejected. Nothing was accepted.
        """
        await usage.count_request()
        async with self._acceptance.large_batch if size > PART_BYTES else nullcontext():
            email = batch.defaults.email if batch.defaults else None
            items = await asyncio.to_thread(_read, batch, idempotency_key, email)
            receipts = await self._receipts(items, caller)
            new = [number for number, receipt in enumerate(receipts) if receipt is None]
            made = await self._commit({number: items[number] for number in new}, email, caller, usage)
        answered = await asyncio.gather(
            *(
                self._acceptance.response_to(
                    item.request, *(made[number] if receipt is None else (receipt, None))
                )
                for number, (item, receipt) in enumerate(zip(items, receipts, strict=True))
            )
        )
        results = [accepted_item(number, *one) for number, one in enumerate(answered)]
        return BatchAnswer(accepted=len(results), refused=0, items=results)

    async def _receipts(self, items: Sequence[_Item], caller: Principal) -> list[AcceptReceipt | None]:
        receipts = await asyncio.gather(*(self._store.receipt(caller.owner, item.key) for item in items))
        reused = {
            number: reused_key(item.key, receipt, self._store.lifetime)
            for number, (item, receipt) in enumerate(zip(items, receipts, strict=True))
            if receipt is not None and receipt.fingerprint != item.fingerprint
        }
        if reused:
            raise _all_reused(reused)
        return receipts

    async def _commit(
        self, items: dict[int, _Item], email: EmailOptions | None, caller: Principal, usage: RateLimitUsage
    ) -> dict[int, tuple[AcceptReceipt, ResolvedRequest]]:
        if not items:
            return {}
        sharing = [item.request.channels for item in items.values() if item.request.email is email]
        shared = enclosed(email, set.intersection(*map(set, sharing))) if email and sharing else None
        turns = UserTurns(item.request for item in items.values())
        resolved = await _all(
            {
                number: turns.run(item.request, self._resolve(item, email, shared, caller))
                for number, item in items.items()
            }
        )
        counted: list[CountedNotifications] = []
        receipts: Sequence[AcceptReceipt] = ()
        try:
            for item, one in zip(items.values(), resolved, strict=True):
                counted.append(await usage.count_notifications(one.first.user_id, item.request.channels))
            receipts = await self._store.commit_together(resolved)
        except KeyTaken as taken:
            number = next(number for number, item in items.items() if item.key == taken.key)
            raise _all_reused({number: reused_key(taken.key, taken.receipt, self._store.lifetime)}) from taken
        finally:
            for number, charged in enumerate(counted):
                if not (receipts and receipts[number].made):
                    charged.refund()
        for one, receipt in zip(resolved, receipts, strict=True):
            if receipt.made:
                self._acceptance.hand_over(one.rows)
        return dict(zip(items, zip(receipts, resolved, strict=True), strict=True))

    async def _resolve(
        self, item: _Item, email: EmailOptions | None, shared: Enclosed | None, caller: Principal
    ) -> ResolvedRequest:
        return await self._resolver.resolve(
            item.request,
            item.key,
            item.fingerprint,
            caller,
            shared=shared if item.request.email is email else None,
            batch_keys=item.batch_keys,
        )


def _read(batch: NewBatch, idempotency_key: str | None, email: EmailOptions | None) -> list[_Item]:
    """The notifications with their keys. Those without email options of their own share `email`."""
    if len(batch.notifications) > MAX_TOGETHER:
        message = f"With `all_or_nothing`, a batch can have up to {MAX_TOGETHER} notifications"
        raise invalid_field("$.notifications", message)
    defaults = msgspec.structs.replace(batch.defaults or BatchDefaults(), email=None)
    encoded = msgspec.json.encode(defaults)
    if len(encoded) * len(batch.notifications) > MAX_BYTES:
        raise ContentTooLarge(
            f"Each of the {len(batch.notifications)} notifications gets a copy of the defaults, which have "
            f"{len(encoded):,} bytes. The limit is {MAX_BYTES:,} (32 MiB) together. Send it to fewer "
            "recipients at a time",
            code="body_too_large",
        )
    shared = msgspec.json.decode(encoded)
    digests = None if email is None else with_digests(email)
    items: list[_Item] = []
    keys: set[str] = set()
    batch_keys = keys_of(batch, idempotency_key)
    for number, item in enumerate(batch.notifications):
        try:
            request = read_item(item, shared)
            if request.email is None and email is not None:
                request = msgspec.structs.replace(request, email=email)
            key = key_of(request, key_within(idempotency_key, number, request))
            own = digests if request.email is email else None
            items.append(_Item(request, key, fingerprint_of(request, key, own), batch_keys))
        except ProblemError as problem:
            raise _within(number, problem) from problem
        if key in keys:
            message = "Another notification in this batch has the same `request_id`"
            raise invalid_field(f"$.notifications[{number}].request_id", message)
        keys.add(key)
    return items


async def _all(works: dict[int, Awaitable[T]]) -> list[T]:
    """The results of all works. If some fail, the error of the first one is raised after all have ended."""
    results = await asyncio.gather(*works.values(), return_exceptions=True)
    for number, result in zip(works, results, strict=True):
        if isinstance(result, ProblemError):
            raise _within(number, result)
    return list(_successful(results))


def _successful(results: Iterable[T | BaseException]) -> Iterable[T]:
    for result in results:
        if isinstance(result, BaseException):
            raise result
        yield result


def _all_reused(problems: Mapping[int, ProblemError]) -> ProblemError:
    """The first error, with all notifications whose keys were used for other requests."""
    first = next(iter(problems.values()))
    first.errors = [
        FieldFault(field=f"$.notifications[{number}]", message=problem.detail)
        for number, problem in problems.items()
    ]
    return first


def _within(number: int, problem: ProblemError) -> ProblemError:
    """The error of a notification as the error of its batch."""
    faults = []
    for fault in problem.errors:
        field = f"$.notifications[{number}]{fault.field.removeprefix('$')}"
        faults.append(FieldFault(field=field, message=fault.message))
        problem.detail = problem.detail.replace(f"{fault.field}: ", f"{field}: ", 1)
    problem.errors = faults
    return problem
