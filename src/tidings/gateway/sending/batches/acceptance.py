"""Accepts the notifications of a batch independently of each other, in few transactions.

With `all_or_nothing`, all notifications are committed in one transaction, or none.
"""

import asyncio
from collections.abc import Callable, Coroutine, Sequence
from contextlib import nullcontext, suppress
from functools import partial
from typing import Any, TypeGuard

import msgspec
from msgspec.structs import replace

from tidings.contracts.batches import BatchAnswer, BatchFault, BatchItem, BatchProblem
from tidings.contracts.codes import Channel
from tidings.contracts.email import EmailOptions
from tidings.contracts.warnings import warning_headers
from tidings.gateway.access.limits.usage import RateLimitUsage
from tidings.gateway.sending.accept.acceptance import KEY_REUSED, Outcome, RequestAcceptor, Submission
from tidings.gateway.sending.accept.downloads import AttachmentUnavailable, Downloads
from tidings.gateway.sending.accept.email_options import ResolvedEmailOptions, resolve_email_options
from tidings.gateway.sending.accept.fingerprints import encode_with_file_digests
from tidings.gateway.sending.accept.trials import TrialBudget
from tidings.gateway.sending.batches.rules import Batch
from tidings.kit.errors import FieldFault, ProblemError, Unavailable
from tidings.kit.formats.chunks import in_chunks
from tidings.kit.security.auth import Principal

ITEMS_PER_TASK = 25
"""How many notifications are started before other requests can run: 25 take about 2 ms."""

MAX_IN_FLIGHT = 200
"""How many notifications of a batch are on their way at a time. They fill one call to the user service."""

MAX_ORDERED_ITEMS = 100
"""How many notifications are accepted at a time if their order matters."""

PART_BYTES = 2 * 1024 * 1024
"""How much of a batch is committed together. Small requests share the transaction, so it has to be short."""

AcceptPart = Callable[[Sequence[int]], Coroutine[Any, Any, list[Outcome]]]
"""Accepts the notifications of a batch that have these indexes."""


async def accept_batch(
    acceptor: RequestAcceptor, batch: Batch, caller: Principal, usage: RateLimitUsage, *, size: int
) -> list[Outcome]:
    """Accept each notification that is valid, and return the outcome of every one.

    `size` is the size of the request in bytes. Batches of more than 2 MiB are accepted one after the other,
    and each in parts.

    Raises:
        TooManyRequests: the caller sends too many requests. Nothing was accepted.
        Unavailable: the database is not responding, and no notification is known to be accepted.
    """
    # Counted here, so that the limit on requests refuses the batch and not its first notification.
    await usage.count_request()

    async def accept(items: Sequence[int]) -> list[Outcome]:
        read = [read_item(index) for index in items]
        accepted = iter(await acceptor.accept_each([one for one in read if isinstance(one, Submission)]))
        return [next(accepted) if isinstance(one, Submission) else one for one in read]

    def read_item(index: int) -> Submission | ProblemError:
        try:
            request, key, unmerged = batch.read(index)
        except ProblemError as problem:
            return problem
        return Submission(
            request,
            key,
            caller,
            usage,
            batch_keys=batch.keys,
            unmerged=unmerged,
            downloads=downloads,
            budget=budget,
            quota=quota,
        )

    downloads = Downloads()
    budget = TrialBudget()
    items = range(len(batch.items))
    count = max(1, len(items) * PART_BYTES // size)
    async with acceptor.large_batch if size > PART_BYTES else nullcontext():
        with acceptor.new_quota() as quota:
            if batch.order_matters:
                outcomes = await _accept_in_parts(accept, items, min(count, MAX_ORDERED_ITEMS))
            else:
                outcomes = await _accept_in_parts(partial(_accept_concurrently, accept, batch), items, count)
    _raise_outage(outcomes)
    return outcomes


def build_batch_response(outcomes: Sequence[Outcome]) -> BatchAnswer:
    """The response to a batch whose notifications have these outcomes."""
    results = [_build_item_result(index, outcome) for index, outcome in enumerate(outcomes)]
    accepted = sum(result.problem is None for result in results)
    return BatchAnswer(accepted=accepted, refused=len(results) - accepted, items=results)


def build_batch_headers(outcomes: Sequence[Outcome]) -> dict[str, str]:
    """The headers of the response to a batch whose notifications have these outcomes."""
    return warning_headers(
        warning
        for index, outcome in enumerate(outcomes)
        if not isinstance(outcome, Exception)
        for warning in outcome.header_warnings(f"$.notifications[{index}]")
    )


async def _accept_concurrently(accept: AcceptPart, batch: Batch, items: Sequence[int]) -> list[Outcome]:
    """Accept notifications at the same time, so that they share look-ups and transactions.

    Those with downloads come last and each alone, so that a slow server delays no other notification.
    """
    outcomes: dict[int, Outcome] = {}
    outages: list[Outcome] = []

    async def accept_unless_down(part: Sequence[int]) -> None:
        """Without the database, each further part would only wait for its own time limit."""
        found = [outages[0]] * len(part) if outages else await accept(part)
        if all(isinstance(one, Unavailable) and one.code == "database_unavailable" for one in found):
            outages.append(found[0])
        outcomes.update(zip(part, found, strict=True))

    async def accept_in_tasks(indexes: Sequence[int], per_task: int) -> None:
        tasks = []
        slots = asyncio.Semaphore(MAX_IN_FLIGHT // per_task)
        for chunk in in_chunks(indexes, per_task):
            await slots.acquire()
            tasks.append(asyncio.create_task(accept_unless_down(chunk)))
            tasks[-1].add_done_callback(lambda _: slots.release())
            await asyncio.sleep(0)
        await asyncio.gather(*tasks)

    await accept_in_tasks([index for index in items if not batch.has_links(index)], ITEMS_PER_TASK)
    await accept_in_tasks([index for index in items if batch.has_links(index)], 1)
    return [outcomes[index] for index in items]


async def _accept_in_parts(accept: AcceptPart, items: range, count: int) -> list[Outcome]:
    """Accept `count` notifications at a time. If the database is not responding, the rest is not tried."""
    outcomes: list[Outcome] = []
    while len(outcomes) < len(items):
        part = await accept(items[len(outcomes) : len(outcomes) + count])
        outcomes += part
        if all(map(_is_outage, part)):
            outcomes += part[-1:] * (len(items) - len(outcomes))
    return outcomes


def _is_outage(outcome: Outcome) -> TypeGuard[Unavailable]:
    return isinstance(outcome, Unavailable) and not isinstance(outcome, AttachmentUnavailable)


def _raise_outage(outcomes: Sequence[Outcome]) -> None:
    """Fail the whole batch with an outage's error, if there was one and no notification was accepted."""
    outages = list(filter(_is_outage, outcomes))
    if outages and all(isinstance(one, ProblemError) for one in outcomes):
        raise max(outages, key=lambda one: one.status)  # a 429 would promise that nothing was committed


def _build_item_result(index: int, outcome: Outcome) -> BatchItem:
    if isinstance(outcome, ProblemError):
        return BatchItem(index=index, problem=_to_batch_problem(outcome))
    if isinstance(outcome, Exception):
        raise outcome
    return BatchItem(index=index, replayed=outcome.replayed, **msgspec.structs.asdict(outcome.response))


def _to_batch_problem(error: ProblemError) -> BatchProblem:
    seconds = error.headers.get("Retry-After")
    return BatchProblem(
        status=error.status,
        code=error.code,
        detail=error.detail,
        errors=[BatchFault(field=fault.field, message=fault.message) for fault in error.errors],
        limit=error.limit,
        retry_after=int(seconds) if seconds else None,
    )


async def accept_all_or_nothing(
    acceptor: RequestAcceptor, batch: Batch, caller: Principal, usage: RateLimitUsage, *, size: int
) -> list[Outcome]:
    """Commit all notifications in one transaction. Those of earlier requests get their first response.

    `size` is the size of the request in bytes. Large batches are accepted one after the other.

    Raises:
        ProblemError: the error of the first notification that is rejected. Nothing was accepted.
    """
    await usage.count_request()
    async with acceptor.large_batch if size > PART_BYTES else nullcontext():
        submissions = await asyncio.to_thread(_read_submissions, batch, caller, usage)
        await acceptor.find_earlier_receipts(submissions)
        await acceptor.reopen_replaced(submissions)
        _raise_first_error(acceptor, submissions)
        if new := [one for one in submissions if one.is_pending]:
            _share_email_options(batch.email, new)
            with acceptor.new_quota() as quota:
                downloads = Downloads()
                budget = TrialBudget()
                for one in new:
                    one.quota = quota
                    one.downloads = downloads
                    one.budget = budget
                await acceptor.resolve_all(new)
                _raise_first_error(acceptor, submissions)
                await acceptor.commit(new, all_or_nothing=True)
            _raise_first_error(acceptor, submissions)
    return list(map(acceptor.build_outcome, submissions))


def _read_submissions(batch: Batch, caller: Principal, usage: RateLimitUsage) -> list[Submission]:
    """Parse the notifications of a batch, and compute their idempotency keys and fingerprints."""
    digests = None if batch.email is None else encode_with_file_digests(batch.email)
    submissions = []
    for index in range(len(batch.items)):
        try:
            request, key, unmerged = batch.read(index)
            one = Submission(request, key, caller, usage, batch_keys=batch.keys, unmerged=unmerged)
            one.set_key_and_fingerprint(digests if request.email is batch.email else None)
        except ProblemError as problem:
            raise _as_batch_error(index, problem) from problem
        submissions.append(one)
    return submissions


def _share_email_options(email: EmailOptions | None, submissions: Sequence[Submission]) -> None:
    """Validate a batch's default `email` options once, for all notifications that use them unchanged.

    These notifications share the result, so that the attachments are stored only once. Those that change
    other options share its attachments.
    """
    if email is None:
        return
    shared = None
    if sharing := [one for one in submissions if one.request.email is email]:
        shared = resolve_email_options(
            email, set.intersection(*(set(one.request.channels or Channel) for one in sharing))
        )
        for one in sharing:
            one.shared_email = shared
    for one in submissions:
        own = one.request.email
        if one.unmerged and own and own.attachments and own.attachments is email.attachments:
            with suppress(ProblemError):  # resolving the notification finds the same error, as its own
                shared = shared or resolve_email_options(own, [Channel.EMAIL])
                one.shared_email = _resolve_with_files(own, shared)


def _resolve_with_files(options: EmailOptions, shared: ResolvedEmailOptions) -> ResolvedEmailOptions:
    """Validate email options whose attachments are those of `shared`."""
    parts = resolve_email_options(replace(options, attachments=[]), [Channel.EMAIL]).parts
    return replace(
        shared, parts=parts and shared.parts and replace(parts, attachments=shared.parts.attachments)
    )


def _raise_first_error(acceptor: RequestAcceptor, submissions: Sequence[Submission]) -> None:
    """Raise the first error, if there is one. The error about a reused key lists all reused keys."""
    errors = list(enumerate(map(acceptor.error_of, submissions)))
    for number, error in errors:
        if isinstance(error, ProblemError) and error.code == KEY_REUSED:
            error.errors = [
                FieldFault(field=f"$.notifications[{index}]", message=other.detail)
                for index, other in errors
                if isinstance(other, ProblemError) and other.code == KEY_REUSED
            ]
            raise error
        if error is not None:
            raise _as_batch_error(number, error) if isinstance(error, ProblemError) else error


def _as_batch_error(number: int, problem: ProblemError) -> ProblemError:
    """The error of a notification as the error of its batch."""
    faults = []
    for fault in problem.errors:
        field = f"$.notifications[{number}]{fault.field.removeprefix('$')}"
        faults.append(FieldFault(field=field, message=fault.message))
        problem.detail = problem.detail.replace(f"{fault.field}: ", f"{field}: ", 1)
    problem.errors = faults
    return problem
