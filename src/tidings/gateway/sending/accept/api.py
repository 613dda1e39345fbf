"""`POST /v1/notifications`: sending one notification."""

from typing import Annotated, Any

from litestar import Request, Response
from litestar.datastructures import State
from litestar.di import NamedDependency
from litestar.exceptions.http_exceptions import RequestEntityTooLarge
from litestar.params import HeaderParameter, JSONBody, SkipValidation
from litestar.types import HTTPScope

from tidings.contracts.explaining import DryRun
from tidings.contracts.notifications import Accepted, NewNotification
from tidings.contracts.warnings import warning_headers
from tidings.gateway.access.idempotency.middleware import OWN_IDEMPOTENCY, read_key
from tidings.gateway.access.limits.middleware import COUNTS_ITSELF, usage_of
from tidings.gateway.history.explain.examples import DRY_RUN_ANSWER
from tidings.gateway.sending.accept import examples
from tidings.gateway.sending.accept.acceptance import (
    Acceptance,
    RequestAcceptor,
    Submission,
)
from tidings.gateway.sending.accept.dry_runs import DryRunner
from tidings.gateway.sending.accept.reading import decode_files, read_notification
from tidings.gateway.sending.accept.senders import SENDER_NOT_ALLOWED
from tidings.kit.concurrency.fair_queuing import current_traffic_class
from tidings.kit.concurrency.turns import SEND_BYTES, Demand
from tidings.kit.errors import ContentTooLarge, Problem
from tidings.kit.http.dry_runs import DryRunFlag, is_dry_run
from tidings.kit.http.durability import CONFIRMS_ITSELF
from tidings.kit.http.examples import example_of
from tidings.kit.http.problems import render_problem
from tidings.kit.http.routes import Routes
from tidings.kit.http.slow_clients import TAKES_TURNS
from tidings.kit.security.auth import Principal, requires

PATH = "/v1/notifications"
SCOPE = "notifications:write"

IdempotencyKey = Annotated[
    str | None,
    HeaderParameter(
        name="Idempotency-Key",
        max_length=257,
        description=(
            "Idempotency key, instead of `request_id`. If you send both, `request_id` is only a name. "
            "The key is kept for 24 hours unless the installation sets another time"
        ),
    ),
]

UNPROCESSABLE = (
    "`invalid_request`, `missing_request_id`, `missing_recipient`, `unknown_user`, `missing_category`, "
    "`unknown_category`, `unknown_sender`, `unknown_template`, `template_lacks_channel`, "
    "`archived_template`, `missing_variable`, `render_failed`, `invalid_variables`, "
    "`time_without_offset`, `unfilled_tag`, `naive_time`, "
    "`missing_time_zone`, `already_expired`, `expires_before_sending`, `too_far_ahead`, "
    "`repeated_channel`, `shared_address`, `unconfirmed_address`, `expires_before_fallback`, "
    "`attachment_refused` or `idempotency_key_reused`: `errors` lists each invalid field"
)
TOO_LARGE = (
    "`attachments_too_large` or `body_too_large`: Link to large files instead of attaching them. "
    "`event_too_large`: Send it to fewer users at a time"
)
BUSY = "`busy`: Too many of your requests are waiting. Retry after `Retry-After`"
SERVICE_DOWN = (
    "`database_unavailable`, `users_unavailable`, `templates_unavailable`, `attachment_unavailable` or "
    "`busy`: Nothing is confirmed. Send the same request again after `Retry-After`"
)
MAX_BODY_BYTES = 16 * 1024 * 1024
"""Enough for 10 MiB of attachments in base64, and 2 MiB besides."""


def render_body_too_large(
    request: Request[Any, Any, Any], _error: RequestEntityTooLarge
) -> Response[Problem]:
    """The response to a body that is too large to read."""
    size = request.headers.get("content-length")
    message = (
        f"The body {f'has {int(size):,} bytes' if size else 'is too long'}. The limit is "
        f"{MAX_BODY_BYTES:,} bytes (16 MiB), enough for 10 MiB of attachments in base64. Link to "
        "larger files instead of attaching them"
    )
    return render_problem(request, ContentTooLarge(message, code="body_too_large"))


def estimate_memory(_scope: HTTPScope, size: int) -> Demand:
    """A file is in memory as the body, as JSON, as bytes, and on its way to PostgreSQL."""
    own = min(5 * size, SEND_BYTES)
    return Demand(own, peak=own)


routes = Routes(PATH, guards=[requires(SCOPE)], tags=["notifications"])


@routes.post(
    status_code=202,
    summary="Send a notification",
    responses={202: examples.ACCEPTED_RESPONSE},
    operation_class=example_of(requests=examples.REQUESTS),
    request_max_body_size=MAX_BODY_BYTES,
    exception_handlers={RequestEntityTooLarge: render_body_too_large},
    opt={**CONFIRMS_ITSELF, COUNTS_ITSELF: True, OWN_IDEMPOTENCY: True, TAKES_TURNS: estimate_memory},
    errors={403: SENDER_NOT_ALLOWED, 413: TOO_LARGE, 422: UNPROCESSABLE, 429: BUSY, 503: SERVICE_DOWN},
)
async def send_notification(
    data: SkipValidation[JSONBody[NewNotification]],
    request: Request[Principal, None, State],
    acceptance: NamedDependency[RequestAcceptor],
    dry_runs: NamedDependency[DryRunner],
    idempotency_key: IdempotencyKey = None,
    *,
    dry_run: DryRunFlag = False,
) -> Response[Accepted] | Response[DryRun]:
    """Sends a notification to one recipient, a list or the followers of a topic, on one channel or several.

    The response is 202 once the notification is committed; from then on it cannot be lost. It is safe to send
    the same request again: the response is the same, with `Idempotent-Replayed: true`, and nothing is sent
    twice. Another request with the same key is rejected with 422. If the notification of a repeated request
    has been cancelled, the header `Tidings-Warning` says so. With a `replace_key`, it then counts as new.
    """
    await decode_files([data])
    notification = read_notification(data)
    key = None if idempotency_key is None else read_key(idempotency_key)
    usage = usage_of(request)
    one = Submission(notification, key, request.user, usage)
    if dry_run or is_dry_run(request):
        current_traffic_class.set(one.traffic_class)
        return Response(await dry_runs.run(notification, key, request.user, usage), status_code=200)
    accepted = await acceptance.accept(one)
    return Response(accepted.response, status_code=202, headers=accepted_headers(accepted))


routes.add_dry_run(
    send_notification,
    DRY_RUN_ANSWER,
    name="dryRunNotification",
    summary="Try a notification without sending it",
    text="Lists every decision about a request, including those that would reject it. Nothing is stored, and "
    "attachments are not downloaded. Only 100 recipients are checked. A real send may use another provider "
    "than the one that the last step names.",
)


def accepted_headers(accepted: Acceptance) -> dict[str, str]:
    """The headers of the response to an accepted request."""
    headers = {"location": f"{PATH}/{accepted.response.id}"}
    if accepted.cancelled:
        headers |= warning_headers(accepted.header_warnings())
    if accepted.replayed:
        headers["idempotent-replayed"] = "true"
    return headers
