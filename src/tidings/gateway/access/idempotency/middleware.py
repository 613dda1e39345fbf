"""Claims an idempotency key before the handler runs, and stores the response before it is sent."""

from http import HTTPStatus
from typing import Any

import structlog
from litestar import Request, Response
from litestar.enums import ScopeType
from litestar.types import ASGIApp, Message, Receive, Scope, Send
from prometheus_client import Counter

from tidings.gateway.access.idempotency.responses import ResponseBuffer, ResponseEncryption
from tidings.gateway.access.idempotency.rules import fingerprint_of_write, may_see_response
from tidings.gateway.access.idempotency.store import EarlierResponse, ResponseStore, WriteClaim
from tidings.kit.errors import Conflict, Forbidden, Unavailable, Unprocessable
from tidings.kit.http.callers import connection_end
from tidings.kit.http.collaborators import collaborator
from tidings.kit.security.auth import Principal

OWN_IDEMPOTENCY = "has_keys_of_its_own"
"""Option of routes that have their own idempotency."""
WRITES = frozenset({"POST", "PUT", "PATCH", "DELETE"})
MAX_KEY_LENGTH = 255
MAX_BODY_BYTES = 2 * 1024 * 1024
"""Size limit, because a request with a key is read whole before it runs or is forwarded."""

_HEADER = b"idempotency-key"
_CLAIM = "idempotency_claim"

REPLAYED = Counter("tidings_answers_replayed_total", "Repeated writes that got the first response")

log = structlog.get_logger(__name__)


class IdempotencyMiddleware:
    """Runs a write with an `Idempotency-Key` once, and gives repeated requests the same response."""

    def __init__(self, store: ResponseStore, seal: ResponseEncryption) -> None:
        self._store = store
        self._seal = seal
        self._held: set[WriteClaim] = set()

    async def begin(self, request: Request[Principal | None, Any, Any]) -> Response[bytes] | None:
        """Claim the key of a request, if it has one. For a used key, return the stored response.

        Raises:
            Unprocessable: the key is invalid or was used for another request, or the body is too long.
            Forbidden: the first request had another kind of credential, or one with more permissions.
            Conflict: the first request is still running, or its response was not stored.
            Unavailable: the database is not responding; nothing was changed.
        """
        scope = request.scope
        caller = request.scope.get("user")
        if caller is None or not _has_key(scope) or request.route_handler.opt.get(OWN_IDEMPOTENCY):
            return None
        key = read_key(request.headers["idempotency-key"])
        body = await _read_body(request)
        fingerprint = fingerprint_of_write(request.method, scope["raw_path"], scope["query_string"], body)
        found = await self._store.claim(caller.owner, key, fingerprint)
        if isinstance(found, WriteClaim):
            scope["state"][_CLAIM] = found
            self._held.add(found)
            connection_end.set(None)  # finish without the caller, or repeats would get half a response
            return None
        return self._replay_response(caller, key, fingerprint, found)

    async def run_and_store_response(self, app: ASGIApp, scope: Scope, receive: Receive, send: Send) -> None:
        """Run the ASGI `app`. With an idempotency key, the response is stored before it is sent."""
        try:
            await app(scope, receive, self._storing_send(scope, send))
        finally:
            self._held.discard(scope["state"].get(_CLAIM))

    async def renew_claims(self) -> None:
        """Extend the claims of running requests. Call it several times within each lease.

        A request whose claim cannot be extended continues anyway.
        """
        if self._held:
            await self._store.renew(tuple(self._held))

    def _replay_response(
        self, caller: Principal, key: str, fingerprint: bytes, earlier: EarlierResponse
    ) -> Response[bytes]:
        """The stored response for a repeated request. Raises the errors that `begin` lists."""
        if earlier.fingerprint != fingerprint:
            hours = self._store.lifetime.total_seconds() / 3600
            raise Unprocessable(
                f"The key {key!r} was used for another request within the last {hours:g} hours. A "
                "repeated request must have the same method, path, query and body. If this is a retry, "
                "the first request may already have taken effect. Use a new key only for a different request",
                code="idempotency_key_reused",
            )
        if earlier.sealed is None:
            raise Conflict(
                f"The first request with the key {key!r} is still running. Send it again after "
                "Retry-After. If its gateway has died, you can run the request again after "
                f"{self._store.lease.total_seconds():g} s",
                code="idempotency_in_progress",
                headers={"Retry-After": "1"},
            )
        response = self._seal.unseal(caller.owner, key, earlier.sealed)
        if response is None or response.body is None:
            why = "was too long to store" if response else "was encrypted with another service secret"
            raise Conflict(
                f"The request with the key {key!r} succeeded before, but its response {why}. Read what the "
                "request created",
                code="answer_not_kept",
            )
        if not may_see_response(caller, response.caller, holds_secret=response.holds_secret):
            raise Forbidden(
                f"The request with the key {key!r} succeeded before, with another kind of "
                "credential or one with more permissions. Only such a credential can get the "
                "response. The request did not run again",
                code="response_withheld",
            )
        REPLAYED.inc()
        return response.as_replay()

    def _storing_send(self, scope: Scope, send: Send) -> Send:
        """Wrap the ASGI `send`, so that the response to a claimed key is stored before it is sent."""
        buffer: ResponseBuffer | None = None
        passing = False

        async def store_then_send(message: Message) -> None:
            nonlocal buffer, passing
            claim: WriteClaim | None = scope["state"].get(_CLAIM)
            if passing or claim is None:
                await send(message)
            elif message["type"] == "http.response.start":
                buffer = ResponseBuffer(message)
            elif message["type"] == "http.response.body" and buffer is not None and buffer.add(message):
                passing = True
                await self._store_or_release(claim, buffer, scope["user"])
                await send(buffer.start)
                for part in buffer.parts:
                    await send(part)

        return store_then_send

    async def _store_or_release(self, claim: WriteClaim, buffer: ResponseBuffer, caller: Principal) -> None:
        """Store a successful response under its idempotency key. After an error response, release the key."""
        try:
            if buffer.start["status"] < HTTPStatus.BAD_REQUEST:
                sealed = self._seal.seal(claim.owner, claim.key, buffer.to_stored(caller))
                if not await self._store.keep(claim, sealed):
                    log.warning("answer_not_kept", error="Its lease ended and another request took its key")
            else:
                await self._store.release(claim)
        except Unavailable as error:
            # The write has run, so its caller gets the response. Repeated requests get a 409 until the lease
            # ends.
            log.warning("answer_not_kept", error=error.detail)


def store_responses(app: ASGIApp) -> ASGIApp:
    """Middleware that stores the responses to requests with an idempotency key."""

    async def middleware(scope: Scope, receive: Receive, send: Send) -> None:
        if _has_key(scope):
            await collaborator(scope, IdempotencyMiddleware).run_and_store_response(app, scope, receive, send)
        else:
            await app(scope, receive, send)

    return middleware


def _has_key(scope: Scope) -> bool:
    """Whether a request is a write with an `Idempotency-Key`. Other requests pass without further cost."""
    if scope["type"] != ScopeType.HTTP or scope["method"] not in WRITES:
        return False
    for name, _ in scope["headers"]:  # noqa: SIM110 - any() takes three times as long, for every write
        if name == _HEADER:
            return True
    return False


def read_key(header: str) -> str:
    """The key in the `Idempotency-Key` header.

    Raises:
        Unprocessable: it is too long, empty or not printable.
    """
    # In the draft standard, the key is a quoted string, but most clients send it without quotes.
    key = header.strip('"')
    if not (1 <= len(key) <= MAX_KEY_LENGTH and key.isprintable()):
        detail = (
            f"An Idempotency-Key must have 1 to {MAX_KEY_LENGTH} printable characters. Use a UUID, "
            "for example"
        )
        raise Unprocessable(detail, code="invalid_request")
    return key


async def _read_body(request: Request[Any, Any, Any]) -> bytes:
    max_size = request.route_handler.resolve_request_max_body_size()
    if (max_size is None or max_size > MAX_BODY_BYTES) and _may_exceed_size_limit(request):
        raise Unprocessable(
            "With an Idempotency-Key, the request needs a Content-Length of at most "
            f"{MAX_BODY_BYTES:,} bytes (2 MiB). Send this request without the header. An import "
            "is safe to repeat, because users with a known external_id are updated",
            code="too_long_for_a_key",
        )
    return await request.body()


def _may_exceed_size_limit(request: Request[Any, Any, Any]) -> bool:
    length = request.content_length
    return "transfer-encoding" in request.headers or (length is not None and length > MAX_BODY_BYTES)
