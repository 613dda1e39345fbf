"""Dry runs of batches, a few notifications at a time."""

import asyncio
from collections import Counter

import msgspec

from tidings.contracts.batches import DryBatch, DryBatchItem, NewBatch
from tidings.contracts.explaining import DryRun, Would
from tidings.gateway.access.limits.usage import RateLimitUsage
from tidings.gateway.sending.accept.dry_runs import DryRuns, refused
from tidings.gateway.sending.batches.rules import key_within, keys_of, read_item, shared_members
from tidings.kit.auth import Principal
from tidings.kit.errors import Unprocessable

AT_ONCE = 8
"""The limit for all batches together: the channels' services and the database have other work too."""


class DryBatches:
    """Runs batches dry. A batch counts as one request against the limits, and not as notifications."""

    def __init__(self, dry_runs: DryRuns) -> None:
        self._dry_runs = dry_runs
        self._turns = asyncio.Semaphore(AT_ONCE)

    async def run(
        self, batch: NewBatch, idempotency_key: str | None, caller: Principal, usage: RateLimitUsage
    ) -> DryBatch:
        """The outcome that each notification would have now. Its key is the same as in `accept_batch`.

        Raises:
            Unprocessable: the batch as a whole is not valid.
            TooManyRequests: the caller sends too many requests.
        """
        shared, keys = shared_members(batch), keys_of(batch, idempotency_key)
        await usage.count_request()

        async def run_item(item: object, index: int) -> DryRun:
            try:
                request = read_item(item, shared)
            except Unprocessable as error:
                return refused([], error)
            key = key_within(idempotency_key, index, request)
            return await self._dry_runs.run(request, key, caller, usage, keys)

        items: dict[int, DryBatchItem] = {}
        waiting = iter(enumerate(batch.notifications))

        async def work() -> None:
            for index, item in waiting:
                async with self._turns:
                    dry_run = await run_item(item, index)
                items[index] = DryBatchItem(index=index, **msgspec.structs.asdict(dry_run))

        try:
            async with asyncio.TaskGroup() as group:
                for _ in range(AT_ONCE):
                    group.create_task(work())
        except ExceptionGroup as errors:
            # The first error has cancelled the other dry runs.
            raise errors.exceptions[0] from errors
        return _response([items[index] for index in range(len(items))])


def _response(items: list[DryBatchItem]) -> DryBatch:
    counts = Counter(item.would for item in items)
    return DryBatch(
        send=counts[Would.SEND],
        wait=counts[Would.WAIT],
        not_send=counts[Would.NOT_SEND],
        unknown=counts[Would.UNKNOWN],
        items=items,
    )
