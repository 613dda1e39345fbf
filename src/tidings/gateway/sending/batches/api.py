"""The public API for many notifications at once."""

from typing import Annotated, Any

from litestar import Request, Response
from litestar.datastructures import State
from litestar.di import NamedDependency
from litestar.exceptions.http_exceptions import RequestEntityTooLarge
from litestar.params import HeaderParameter, SkipValidation

from tidings.contracts.batches import BatchAnswer, DryBatch, NewBatch
from tidings.gateway.access.idempotency.middleware import OWN_IDEMPOTENCY, read_key
from tidings.gateway.access.limits.middleware import COUNTS_ITSELF, usage_of
from tidings.gateway.sending.accept.acceptance import RequestAcceptor
from tidings.gateway.sending.accept.api import BUSY, MAX_BODY_BYTES, estimate_memory
from tidings.gateway.sending.batches import examples
from tidings.gateway.sending.batches.acceptance import (
    accept_all_or_nothing,
    accept_batch,
    build_batch_headers,
    build_batch_response,
)
from tidings.gateway.sending.batches.dry_runs import BatchDryRunner
from tidings.gateway.sending.batches.rules import read_batch
from tidings.kit.concurrency.fair_queuing import current_traffic_class
from tidings.kit.errors import ContentTooLarge, Problem
from tidings.kit.http.dry_runs import DryRunFlag, is_dry_run
from tidings.kit.http.durability import CONFIRMS_ITSELF
from tidings.kit.http.problems import render_problem
from tidings.kit.http.routes import Routes
from tidings.kit.http.slow_clients import TAKES_TURNS
from tidings.kit.security.auth import Principal, requires

BatchKey = Annotated[
    str | None,
    HeaderParameter(
        name="Idempotency-Key",
        max_length=257,
        description=(
            "Idempotency key for notifications without a `request_id`; each adds its index. It "
            "is kept for 24 hours unless the installation sets another time"
        ),
    ),
]


def render_body_too_large(
    request: Request[Any, Any, Any], _error: RequestEntityTooLarge
) -> Response[Problem]:
    """The response to a body that is too large to be read."""
    message = (
        f"A batch can have up to {MAX_BODY_BYTES:,} bytes (16 MiB). Split it into several "
        "batches, and give large files by `url`"
    )
    return render_problem(request, ContentTooLarge(message, code="body_too_large"))


routes = Routes("/v1/notifications/batch", guards=[requires("notifications:write")], tags=["notifications"])


@routes.post(
    status_code=202,
    summary="Send up to 1,000 notifications",
    responses={202: examples.BATCH_RESPONSE},
    request_max_body_size=MAX_BODY_BYTES,
    exception_handlers={RequestEntityTooLarge: render_body_too_large},
    opt={**CONFIRMS_ITSELF, COUNTS_ITSELF: True, OWN_IDEMPOTENCY: True, TAKES_TURNS: estimate_memory},
    errors={
        413: "`body_too_large`: Split the batch, and give large files by `url`",
        422: "`invalid_request`: The batch as a whole cannot be read. With `all_or_nothing`, also "
        "the errors of a notification",
        403: "`missing_scope`, and with `all_or_nothing` also `sender_not_allowed`",
        429: BUSY,
        503: "`database_unavailable` or `busy`, and with `all_or_nothing` also `attachment_unavailable`: "
        "Send the batch again with the same keys",
    },
)
async def send_batch(
    data: SkipValidation[Annotated[NewBatch, examples.BATCH_BODY]],
    request: Request[Principal, None, State],
    acceptance: NamedDependency[RequestAcceptor],
    dry_batches: NamedDependency[BatchDryRunner],
    idempotency_key: BatchKey = None,
    *,
    dry_run: DryRunFlag = False,
) -> Response[BatchAnswer] | Response[DryBatch]:
    """Accepts or rejects each notification separately, as if you had sent it alone.

    A `dedupe_key` that several notifications of the batch share applies to each recipient.

    With `all_or_nothing`, either all are accepted, or the response is the error of the first one that is not.

    If you send the batch again, notifications that were accepted are `replayed`, and the others are tried
    again.
    """
    batch = await read_batch(data, None if idempotency_key is None else read_key(idempotency_key))
    current_traffic_class.set(batch.traffic_class_of(request.user))
    usage = usage_of(request)
    if dry_run or is_dry_run(request):
        return Response(await dry_batches.run(batch, request.user, usage), status_code=200)
    size = len(await request.body())
    accept = accept_all_or_nothing if batch.all_or_nothing else accept_batch
    outcomes = await accept(acceptance, batch, request.user, usage, size=size)
    return Response(build_batch_response(outcomes), status_code=202, headers=build_batch_headers(outcomes))


routes.add_dry_run(
    send_batch,
    examples.DRY_BATCH_RESPONSE,
    name="dryRunBatch",
    summary="Try a batch without sending it",
    text="Lists every decision about each notification. Each is checked alone, so the dry run does not notice"
    " a shared `dedupe_key`, a limit that the batch would use up, or a user whom an earlier one would store.",
)
