"""Dry runs of batches, a few notifications at a time."""

import asyncio
from collections import Counter

import msgspec

from tidings.contracts.batches import DryBatch, DryBatchItem
from tidings.contracts.codes import Step, Verdict
from tidings.contracts.explaining import DryRun, ExplainedStep, Would
from tidings.gateway.access.limits.usage import RateLimitUsage
from tidings.gateway.sending.accept.dry_runs import DryRunner, rejected_dry_run
from tidings.gateway.sending.batches.rules import Batch
from tidings.kit.concurrency.fair_queuing import FairSemaphore
from tidings.kit.errors import Unprocessable
from tidings.kit.http.callers import check_caller
from tidings.kit.security.auth import Principal

CONCURRENCY = 8
"""The limit for all batches together: the channels' services and the database have other work too."""


class BatchDryRunner:
    """Predicts the outcomes of batches. Each is rate-limited as one request, not as notifications."""

    def __init__(self, dry_runs: DryRunner) -> None:
        self._dry_runs = dry_runs
        self._slots = FairSemaphore(CONCURRENCY)

    async def run(self, batch: Batch, caller: Principal, usage: RateLimitUsage) -> DryBatch:
        """The outcome that each notification would have now.

        Raises:
            TooManyRequests: the caller sends too many requests.
        """
        await usage.count_request()

        async def run_item(index: int) -> DryRun:
            try:
                request, key, unmerged = batch.read(index)
            except Unprocessable as error:
                return rejected_dry_run([], error)
            return await self._dry_runs.run(
                request, key, caller, usage, batch.keys, batch_size=len(batch.items), unmerged=unmerged
            )

        found: dict[int, DryRun] = {}
        waiting = iter(range(len(batch.items)))

        async def run_waiting_items() -> None:
            for index in waiting:
                async with self._slots:
                    check_caller()
                    found[index] = await run_item(index)

        try:
            async with asyncio.TaskGroup() as group:
                for _ in range(CONCURRENCY):
                    group.create_task(run_waiting_items())
        except ExceptionGroup as errors:
            # The first error has cancelled the other dry runs.
            raise errors.exceptions[0] from errors
        outcomes = [found[index] for index in range(len(found))]
        return _build_response(_apply_all_or_nothing(outcomes) if batch.all_or_nothing else outcomes)


def _apply_all_or_nothing(outcomes: list[DryRun]) -> list[DryRun]:
    """Apply `all_or_nothing` to a batch's dry run: if one notification fails, the others get its error.

    Notifications with their own error, and those that were accepted earlier, keep their outcome.
    """
    errors = [(index, one) for index, one in enumerate(outcomes) if one.code]
    if not errors:
        return outcomes
    # A certain rejection counts before a service that is not responding.
    index, error = min(errors, key=lambda pair: pair[1].would is Would.UNKNOWN)
    detail = f"The batch has `all_or_nothing`, and `$.notifications[{index}]` is not accepted: {error.detail}"
    verdict = Verdict.UNKNOWN if error.would is Would.UNKNOWN else Verdict.STOPPED
    step = ExplainedStep(step=Step.REQUEST, verdict=verdict, detail=detail)
    stopped = DryRun(would=error.would, code=error.code, detail=detail, steps=[step])
    return [one if one.code or _was_accepted(one) else stopped for one in outcomes]


def _was_accepted(outcome: DryRun) -> bool:
    return outcome.replay_of is not None and outcome.steps[-1].step is Step.IDEMPOTENCY


def _build_response(outcomes: list[DryRun]) -> DryBatch:
    items = [DryBatchItem(index=index, **msgspec.structs.asdict(one)) for index, one in enumerate(outcomes)]
    counts = Counter(item.would for item in items)
    return DryBatch(
        send=counts[Would.SEND],
        wait=counts[Would.WAIT],
        not_send=counts[Would.NOT_SEND],
        unknown=counts[Would.UNKNOWN],
        items=items,
    )
