"""`POST /v1/notifications` without the web framework, which costs as much as all other steps together.

Concurrent requests of one traffic class are accepted together, in the steps of `api.py`.
Requests with a query, special headers, a large body, several recipients or a download go to the framework. So
do those that cannot be read or lack a valid credential, because it explains the error.

After a busy group, the next one waits briefly for the same callers. Otherwise the first caller that returns
would pay for all round trips alone.
"""

import asyncio
import re
from collections import defaultdict
from collections.abc import Mapping, Sequence
from functools import lru_cache, partial
from typing import Any, Final

import msgspec
from litestar import Request
from litestar.types import HTTPScope

from tidings.contracts.codes import Priority
from tidings.gateway.access.limits.middleware import rate_limit_headers
from tidings.gateway.access.limits.usage import CallerLimits, RateLimitUsage
from tidings.gateway.sending.accept.acceptance import Acceptance, Outcome, RequestAcceptor, Submission
from tidings.gateway.sending.accept.api import PATH, SCOPE, accepted_headers
from tidings.gateway.sending.accept.downloads import has_links
from tidings.gateway.sending.accept.reading import BaseNotification
from tidings.kit.concurrency.background import TaskSet
from tidings.kit.concurrency.batching import Batcher
from tidings.kit.errors import ProblemError
from tidings.kit.http.fast_path import FastPathRequest, FastPathResponse, fall_back, respond_to
from tidings.kit.http.json_bodies import decode_json, read_as
from tidings.kit.http.problems import render_problem
from tidings.kit.security.auth import Authenticator, Principal
from tidings.kit.telemetry.logs import set_log_ids

MAX_BYTES: Final = 64 * 1024
MAX_GROUP_SIZE: Final = 500
"""The maximum size of a group. Groups follow each other, so if the database hangs, callers wait for the time
limit of each group before theirs."""
BUSY_GROUP: Final = 8
GATHER_SECONDS: Final = 0.01
"""After a group with `BUSY_GROUP` look-ups or more, the longest wait for the same callers to return."""
MAX_QUEUES: Final = 500

_UNSUPPORTED_HEADERS = frozenset({b"idempotency-key", b"transfer-encoding", b"expect"})
_HOST = re.compile(rb"[\w.:\[\]-]+")


class AcceptFastPath:
    """Handles simple requests to notify without the web framework, exactly as `send_notification` would."""

    def __init__(self, authenticator: Authenticator, acceptor: RequestAcceptor, limits: CallerLimits) -> None:
        self._authenticator = authenticator
        self._acceptor = acceptor
        self._limits = limits
        self._admitting = TaskSet()
        self._queue_of = lru_cache(MAX_QUEUES)(
            lambda *queue_key: Batcher(partial(self._accept_group, *queue_key), max_size=MAX_GROUP_SIZE)
        )

    def accepts(self, scope: HTTPScope) -> bool:
        """Whether the method, the URL and the headers of a request allow the fast path."""
        if scope["path"] != PATH or scope["method"] != "POST" or scope["query_string"]:
            return False
        headers = dict(reversed(list(scope["headers"])))  # the framework reads the first of two with one name
        return (
            _UNSUPPORTED_HEADERS.isdisjoint(headers)
            and int(headers.get(b"content-length", MAX_BYTES + 1)) <= MAX_BYTES
            and headers.get(b"content-type", b"").startswith(b"application/json")
            and _HOST.fullmatch(headers.get(b"host", b"")) is not None
            and bool(headers.get(b"authorization"))
        )

    def respond(self, requests: Sequence[FastPathRequest]) -> None:
        """Start to handle `requests` in the background, with one task for each credential.

        The tasks are separate because authentication can take long, above all if it fails.
        """
        by_credential: dict[str, list[FastPathRequest]] = defaultdict(list)
        for one in requests:
            by_credential[_authorization_header(one)].append(one)
        for credential, group in by_credential.items():
            task = asyncio.create_task(self._enqueue_requests(credential, group))
            self._admitting.keep_until_done(task)

    async def _enqueue_requests(self, credential: str, requests: Sequence[FastPathRequest]) -> None:
        """Authenticate a caller, and add its valid requests to the queues of their traffic classes.

        The others are left to the framework.
        """
        try:
            caller = await self._authorize_caller(credential)
            for one in requests:
                if caller and (submission := self._parse_submission(one, caller)):
                    one.scope["path_template"] = PATH
                    self._queue_of(caller.owner, submission.request.priority).add((submission, one))
                else:
                    one.leave_to_application()
        except Exception as error:  # noqa: BLE001 - each request gets a response
            fall_back(requests, error)

    async def _accept_group(
        self, owner: str, priority: Priority, group: list[tuple[Submission, FastPathRequest]]
    ) -> Sequence[None]:
        """Accept the queued requests of one API key and priority together, and write their responses."""
        arrived = dict(group)

        async def respond(outcomes: Mapping[Submission, Outcome]) -> None:
            responses = {}
            for submission, outcome in outcomes.items():
                request = arrived[submission]
                usage = submission.usage
                try:
                    await usage.ensure_request_counted()
                    if isinstance(outcome, Exception):
                        responses[request] = _error_response(request, outcome, usage)
                    else:
                        responses[request] = _accepted_response(outcome, usage)
                except Exception as error:  # noqa: BLE001 - the other requests still get their responses
                    fall_back([request], error)
            respond_to(responses)

        try:
            waited = await self._acceptor.accept_and_respond(list(arrived), respond)
            if waited >= BUSY_GROUP and priority is not Priority.CRITICAL:
                await self._queue_of(owner, priority).wait_for_items(len(group), GATHER_SECONDS)
        except Exception as error:  # noqa: BLE001 - each request gets a response
            fall_back(arrived.values(), error)
        return [None] * len(group)

    async def _authorize_caller(self, credential: str) -> Principal | None:
        try:
            caller = await self._authenticator.authenticate(credential)
        except ProblemError:
            return None
        return caller if caller.may(SCOPE) else None

    def _parse_submission(self, request: FastPathRequest, caller: Principal) -> Submission | None:
        """Parse a request. None leaves it to the framework: it is invalid, or would delay its group."""
        try:
            notification = read_as(BaseNotification, decode_json(request.body))
        except ProblemError, ValueError, RecursionError:  # msgspec's errors are ValueErrors
            return None
        if notification.is_for_several or has_links(notification):
            return None
        usage = RateLimitUsage(self._limits, caller)
        return Submission(notification, None, caller, usage, request.log_ids)


def _accepted_response(accepted: Acceptance, usage: RateLimitUsage) -> FastPathResponse:
    content = msgspec.json.encode(accepted.response)
    headers = [(b"content-type", b"application/json"), (b"content-length", b"%d" % len(content))]
    for name, value in accepted_headers(accepted).items():
        headers.append((name.lower().encode(), value.encode()))
    return FastPathResponse(202, headers + rate_limit_headers(usage), content)


def _error_response(original: FastPathRequest, error: Exception, usage: RateLimitUsage) -> FastPathResponse:
    set_log_ids(original.log_ids)
    request: Request[Any, Any, Any] = Request(original.scope)
    response = render_problem(request, error).to_asgi_response(None, request)
    return FastPathResponse(
        response.status_code, [*response.encode_headers(), *rate_limit_headers(usage)], response.body
    )


def _authorization_header(request: FastPathRequest) -> str:
    header = next(value for name, value in request.scope["headers"] if name == b"authorization")
    return header.decode("latin-1")
