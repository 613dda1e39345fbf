"""Decides who may see a stored response: a caller may have fewer permissions when they repeat a request."""

from datetime import datetime
from hashlib import sha256

import msgspec

from tidings.gateway.access.credentials.rules import includes_senders
from tidings.kit.http.json_bodies import decode_json
from tidings.kit.security.auth import Principal


class FirstCaller(msgspec.Struct, frozen=True, array_like=True):
    """The kind, scopes, expiry and senders of the credential that first used an idempotency key.

    `senders` is None in responses that release 1.0 has stored.
    """

    kind: str
    scopes: frozenset[str]
    ends_at: datetime | None
    senders: tuple[str, ...] | None = None


def may_see_response(caller: Principal, first: FirstCaller | None, *, holds_secret: bool) -> bool:
    """Whether the response stored for an idempotency key may be replayed to `caller`.

    `first` describes the credential of the original request. The caller's credential must be of the same kind
    and have at least its scopes. If the response contains a new credential (`holds_secret`), the caller's
    must also have its senders and expire no earlier, so that a replay cannot extend the caller's access.

    `first` may be None for responses stored before version 1.0. These are only replayed to the API key
    itself, because it has every permission that a token or session created from it could have had.
    """
    if first is None:
        first = FirstCaller("api_key", frozenset(), None)
    if caller.kind != first.kind or not all(map(caller.may, first.scopes)):
        return False
    if holds_secret and first.senders is not None and not includes_senders(caller.senders, first.senders):
        return False
    if not holds_secret or caller.ends_at is None:
        return True
    return first.ends_at is not None and caller.ends_at >= first.ends_at


def fingerprint_of_write(method: str, path: bytes, query: bytes, body: bytes) -> bytes:
    """A fingerprint that is equal for the same method, path and query, and an equivalent body.

    JSON bodies may differ in white space, in the order of fields and in escaped characters; others must be
    identical. `path` and `query` are as they were sent.
    """
    # In a MessagePack array, each part has its length. So different requests cannot result in the same bytes.
    return sha256(msgspec.msgpack.encode((method, path, query, *_canonical_body(body)))).digest()


def _canonical_body(body: bytes) -> tuple[bool, bytes]:
    """Whether the body is JSON, and the body in a form that ignores white space and the order of fields."""
    try:
        return True, msgspec.json.encode(decode_json(body), order="deterministic")
    except msgspec.DecodeError, UnicodeDecodeError, RecursionError:
        return False, body
