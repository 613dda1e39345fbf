"""Records the results of recent webhook requests in Redis, so that every process can report them."""

import re
from collections.abc import Mapping, Sequence
from datetime import datetime
from operator import attrgetter
from typing import Final
from urllib.parse import parse_qsl

import msgspec
from redis.asyncio import Redis

from tidings.contracts.codes import Channel
from tidings.contracts.webhook_records import WebhookRecord, WebhookResult
from tidings.delivery.receipts.webhook import DETAIL_CHARS
from tidings.kit.ids import now
from tidings.kit.redis.outages import log_redis_failure, unless_redis_fails
from tidings.kit.redis.servers import UNREACHABLE
from tidings.kit.telemetry.logs import mask_address

KEPT_SECONDS: Final = 24 * 3600
MAX_BODY_BYTES: Final = 16 * 1024
UNKNOWN_PROVIDER: Final = "?"
"""All names without a webhook share this record, because scanners try many."""

_MASK: Final = "…"
_FORM: Final = re.compile(rb"[\w.-]+=[^&\s]*(?:&[\w.-]+=[^&\s]*)*")
_CLASS_FIELD: Final = re.compile(r"(?:event|type|severity|status|reason|classification)$", re.IGNORECASE)
_CLASS_VALUE: Final = re.compile(r"[A-Za-z._-]{1,40}|[245]\.\d{1,3}\.\d{1,3}")
"""One word or a status code. A sentence may be a server's reply, which can quote a name or a subject."""
_FIELD_NAME: Final = re.compile(r"(?!.*\d{3})[\w.:\[\]-]{1,40}", re.ASCII)


class WebhookActivity:
    """Keeps each provider's last request for each result and kind, so frequent ones displace no others."""

    def __init__(self, redis: Redis, channel: Channel) -> None:
        self._redis = redis
        self._channel = channel
        self._being_stored: set[tuple[str, WebhookResult, str]] = set()

    async def record_request(
        self, provider: str, results: Sequence[tuple[WebhookResult, str, str]], body: bytes
    ) -> None:
        """Store the result, kind and detail of each event in a request.

        Results that another request is storing are skipped. Otherwise many requests, even forged ones, could
        use up the connections that sends need, and each would wait for a slow Redis.
        """
        details = {
            (result, kind): detail
            for result, kind, detail in results
            if (provider, result, kind) not in self._being_stored
        }
        if not details:
            return
        claimed = {(provider, result, kind) for result, kind in details}
        self._being_stored |= claimed
        try:
            await self._store_records(provider, details, _mask_body(body))
        finally:
            self._being_stored -= claimed

    async def _store_records(
        self, provider: str, details: Mapping[tuple[WebhookResult, str], str], masked: str
    ) -> None:
        key = self._build_redis_key(provider)
        with unless_redis_fails("webhook_activity_unavailable"):
            async with self._redis.pipeline(transaction=False) as pipe:
                for (result, kind), detail in details.items():
                    shown = mask_address(detail[:DETAIL_CHARS])
                    record = WebhookRecord(at=now(), result=result, kind=kind, detail=shown, body=masked)
                    pipe.hset(key, f"{result}:{kind}", msgspec.json.encode(record))
                pipe.expire(key, KEPT_SECONDS)
                await pipe.execute()

    async def read_since(self, provider: str, since: datetime) -> list[WebhookRecord] | None:
        """A provider's records and the last misaddressed one, newest first; None if Redis fails."""
        try:
            stored = await self._redis.hvals(self._build_redis_key(provider))
            stored += await self._redis.hvals(self._build_redis_key(UNKNOWN_PROVIDER))
        except UNREACHABLE as error:
            log_redis_failure("webhook_activity_unavailable", error)
            return None
        records = (msgspec.json.decode(one, type=WebhookRecord) for one in stored)
        return sorted((one for one in records if one.at >= since), key=attrgetter("at"), reverse=True)

    def _build_redis_key(self, provider: str) -> str:
        return f"webhook-activity:{self._channel}:{provider}"


def _mask_body(body: bytes) -> str:
    """The structure of a JSON body or a form, with only those values that classify an event.

    Any other value may contain a name, or a subject with a login code.
    """
    if len(body) > MAX_BODY_BYTES:
        return ""
    try:
        fields = dict(parse_qsl(body.decode())) if _FORM.fullmatch(body) else msgspec.json.decode(body)
        return msgspec.json.encode(_mask_value(fields)).decode()
    except msgspec.DecodeError, UnicodeError, RecursionError:
        return ""


def _mask_name(name: str) -> str:
    """Hide a key that is data, such as an address, a phone number or an id."""
    return name if _FIELD_NAME.fullmatch(name) else _MASK


def _mask_value(value: object, field: str = "") -> object:
    match value:
        case dict():
            return {_mask_name(name): _mask_value(one, name) for name, one in value.items()}
        case list():
            return [_mask_value(one, field) for one in value]
        case None | bool() | "":
            return value
        case str() if value.startswith("{"):  # Amazon SNS wraps each event in a string
            return _mask_body(value.encode())
        case str():
            return value if _CLASS_FIELD.search(field) and _CLASS_VALUE.fullmatch(value) else _MASK
    return 0
