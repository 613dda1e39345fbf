"""Stored responses. They are sealed, because they may contain a new key or secret."""

from collections.abc import Sequence
from dataclasses import dataclass, field

import msgspec
from litestar import Response
from litestar.types import HTTPResponseBodyEvent, HTTPResponseStartEvent

from tidings.gateway.access.idempotency.rules import FirstCaller
from tidings.kit.security.auth import Principal
from tidings.kit.security.encryption import Unsealable, seal, unseal

MAX_BODY_BYTES = 256 * 1024
KEPT_HEADERS = ("cache-control", "content-type", "etag", "location", "vary")
REPLAYED_HEADER = "Idempotent-Replayed"
PURPOSE = "tidings kept answers"


class StoredResponse(msgspec.Struct, frozen=True, array_like=True):
    """A response as it was sent. Without a `body`, it was too long to store.

    `caller` is the caller who got it. It can be null in responses of builds before 1.0.
    """

    status: int
    headers: dict[str, str]
    body: bytes | None
    caller: FirstCaller | None = None

    @property
    def holds_secret(self) -> bool:
        """Whether the response contains a secret. Such responses are never cached by clients."""
        return "no-store" in self.headers.get("cache-control", "")

    def as_replay(self) -> Response[bytes]:
        """The response for a repeated request, marked as a replay."""
        headers = {name: value for name, value in self.headers.items() if name != "content-type"}
        return Response(
            self.body or b"",
            status_code=self.status,
            headers={**headers, REPLAYED_HEADER: "true"},
            media_type=self.headers.get("content-type"),
        )


@dataclass(slots=True)
class ResponseBuffer:
    """Collects the parts of an ASGI response, so that it can be stored before it is sent."""

    start: HTTPResponseStartEvent
    parts: list[HTTPResponseBodyEvent] = field(default_factory=list)
    size: int = 0

    def add(self, part: HTTPResponseBodyEvent) -> bool:
        """Add the next part. Returns True after the last part, or once the response is too long to store."""
        self.parts.append(part)
        self.size += len(part["body"])
        return not part.get("more_body", False) or self.size > MAX_BODY_BYTES

    def to_stored(self, caller: Principal) -> StoredResponse:
        headers = {name.decode("latin-1").lower(): value for name, value in self.start["headers"]}
        return StoredResponse(
            self.start["status"],
            {name: headers[name].decode("latin-1") for name in KEPT_HEADERS if name in headers},
            b"".join(part["body"] for part in self.parts) if self.size <= MAX_BODY_BYTES else None,
            FirstCaller(caller.kind, caller.scopes, caller.ends_at, caller.senders),
        )


class ResponseEncryption:
    """Encrypts the responses that are stored for idempotency keys, with the first service secret.

    Each response is bound to its owner and its idempotency key.
    """

    def __init__(self, secrets: Sequence[str]) -> None:
        self._secrets = secrets

    def seal(self, owner: str, key: str, response: StoredResponse) -> bytes:
        """Encrypt a response, so that it can be stored under the idempotency `key` of `owner`."""
        return seal(self._secrets[0], f"{owner} {key}", msgspec.msgpack.encode(response), purpose=PURPOSE)

    def unseal(self, owner: str, key: str, sealed: bytes) -> StoredResponse | None:
        """Decrypt a stored response; None if it was encrypted with another service secret."""
        try:
            content = unseal(self._secrets, f"{owner} {key}", sealed, purpose=PURPOSE)
        except Unsealable:
            return None
        return msgspec.msgpack.decode(content, type=StoredResponse)
