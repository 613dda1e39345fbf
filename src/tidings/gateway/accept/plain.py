"""`POST /v1/notifications` without the web framework, which costs as much as all other steps together.

Plain requests that arrive at the same time are accepted together. Only reading the requests and writing the
responses differ from `api.py`. Requests that are not plain, or cannot be read, go to the framework, which
explains what is wrong with them.
"""

import asyncio
import re
from collections.abc import Coroutine, Iterable, Sequence
from typing import Any, Final

import msgspec
from litestar import Request
from litestar.types import HTTPScope

from tidings.client.internal.templates import TemplatesClient
from tidings.client.internal.users import UsersClient
from tidings.contracts.notifications import Accepted, NewNotification
from tidings.contracts.templates import DEFAULT_CATEGORY
from tidings.gateway.accept.acceptance import Acceptance, Submission
from tidings.gateway.limits.middleware import headers_of
from tidings.gateway.limits.usage import CallerLimits, RateLimitUsage
from tidings.kit.auth import Authenticator, Principal
from tidings.kit.errors import ProblemError
from tidings.kit.http.json_bodies import decode_json
from tidings.kit.http.problems import render_problem
from tidings.kit.http.shortcuts import PlainRequest, ShortResponse, respond_surely
from tidings.kit.http.spellings import respelled
from tidings.kit.ids import in_one_form
from tidings.kit.telemetry import continue_logging

PATH: Final = "/v1/notifications"
SCOPE: Final = "notifications:write"
MOST_BYTES: Final = 64 * 1024

_UNUSUAL = frozenset({b"idempotency-key", b"transfer-encoding", b"expect"})
_HOST = re.compile(rb"[\w.:\[\]-]+")


class PlainAccepts:
    """Gives the responses that `send_notification` gives."""

    def __init__(
        self,
        authenticator: Authenticator,
        acceptance: Acceptance,
        limits: CallerLimits,
        users: UsersClient,
        templates: TemplatesClient,
    ) -> None:
        self._authenticator = authenticator
        self._acceptance = acceptance
        self._users = users
        self._templates = templates
        self._limits = limits
        self._alone: set[asyncio.Task[None]] = set()

    def accepts(self, scope: HTTPScope) -> bool:
        """Whether the head of a request is plain."""
        if scope["path"] != PATH or scope["method"] != "POST" or scope["query_string"]:
            return False
        headers = dict(scope["headers"])
        return (
            _UNUSUAL.isdisjoint(headers)
            and int(headers.get(b"content-length", MOST_BYTES + 1)) <= MOST_BYTES
            and headers.get(b"content-type", b"").startswith(b"application/json")
            and _HOST.fullmatch(headers.get(b"host", b"")) is not None
            and bool(headers.get(b"authorization"))
        )

    async def respond(self, requests: Sequence[PlainRequest]) -> None:
        """Accept the requests, and respond to each."""
        credentials = [_credential(one) for one in requests]
        callers = await self._callers(set(credentials))
        together: list[tuple[PlainRequest, Submission]] = []
        for one, credential in zip(requests, credentials, strict=True):
            notification, caller = _read(one.body), callers[credential]
            if notification is None or caller is None:
                one.leave_to_application()
                continue
            one.scope["path_template"] = PATH
            submission = Submission(
                notification, None, caller, RateLimitUsage(self._limits, caller), one.log_ids, body=one.body
            )
            if await self._is_known(submission):
                together.append((one, submission))
            else:
                self._start(self._accept([(one, submission)]))
        await self._accept(together, known=True)

    async def _is_known(self, one: Submission) -> bool:
        """Whether a request can be accepted without waiting for other services."""
        request = one.request
        return (
            request.user_id is not None
            and self._users.knows(in_one_form(request.user_id))
            and request.email is None
            and request.send_at_local is None
            and not one.caller.senders
            and None not in request.variables.values()
            and await self._category(request) in self._users.categories
        )

    async def _category(self, request: NewNotification) -> str | None:
        """The category of a request; None if only the template service knows it."""
        if request.template_id is None:
            return request.category or DEFAULT_CATEGORY
        if not self._templates.knows_newest(request.template_id):
            return None
        template = await self._templates.newest(request.template_id)
        return template.category if template else None

    async def _callers(self, credentials: Iterable[str]) -> dict[str, Principal | None]:
        """The callers by credential. Those that the framework has to reject are None."""
        callers = await asyncio.gather(*map(self._caller, credentials))
        return dict(zip(credentials, callers, strict=True))

    async def _caller(self, credential: str) -> Principal | None:
        try:
            caller = await self._authenticator.authenticate(credential)
        except ProblemError:
            return None
        return caller if caller.may(SCOPE) else None

    async def _accept(
        self, arrived: Sequence[tuple[PlainRequest, Submission]], *, known: bool = False
    ) -> None:
        requests = [request for request, _ in arrived]
        await respond_surely(requests, self._accept_together(arrived, known=known))

    async def _accept_together(
        self, arrived: Sequence[tuple[PlainRequest, Submission]], *, known: bool
    ) -> None:
        submissions = [submission for _, submission in arrived]
        outcomes = await self._acceptance.accept_together(submissions, known=known)
        refused = []
        for (request, submission), outcome in zip(arrived, outcomes, strict=True):
            if isinstance(outcome, Exception):
                refused.append((request, outcome, submission.usage))
            else:
                request.respond(_response(*outcome, submission.usage))
        # Count those that were not counted yet in one round trip, because the next group waits for them.
        await asyncio.gather(*(usage.settle() for _, _, usage in refused))
        for request, error, usage in refused:
            request.respond(_refusal(request, error, usage))

    def _start(self, work: Coroutine[None, None, None]) -> None:
        task = asyncio.create_task(work)
        self._alone.add(task)
        task.add_done_callback(self._alone.discard)


def _response(accepted: Accepted, replayed: bool, usage: RateLimitUsage) -> ShortResponse:  # noqa: FBT001 - as `accept` returns it
    content = msgspec.json.encode(accepted)
    headers = [
        (b"content-type", b"application/json"),
        (b"content-length", b"%d" % len(content)),
        (b"location", f"{PATH}/{accepted.id}".encode()),
        *headers_of(usage),
    ]
    if replayed:
        headers.append((b"idempotent-replayed", b"true"))
    return ShortResponse(202, headers, content)


def _refusal(plain: PlainRequest, error: Exception, usage: RateLimitUsage) -> ShortResponse:
    continue_logging(plain.log_ids)
    request: Request[Any, Any, Any] = Request(plain.scope)
    response = render_problem(request, error).to_asgi_response(None, request)
    return ShortResponse(
        response.status_code, [*response.encode_headers(), *headers_of(usage)], response.body
    )


def _credential(request: PlainRequest) -> str:
    return next(value for name, value in request.scope["headers"] if name == b"authorization").decode(
        "latin-1"
    )


def _read(body: bytes) -> NewNotification | None:
    """The request, read by the same functions as in the framework; None if it is not valid."""
    try:
        return msgspec.convert(respelled(decode_json(body), NewNotification), NewNotification)
    except (ValueError, RecursionError):  # what msgspec raises is a ValueError
        return None
