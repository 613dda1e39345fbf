"""The common part of all webhooks: a request that proves its sender, and contains receipts."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Any, Literal, Protocol, runtime_checkable

import msgspec

from tidings.contracts.messages import AddressReceipt, Receipt, ReceiptKind, SubscriptionChange
from tidings.contracts.replies import NewReply
from tidings.kit.errors import Malformed
from tidings.kit.formats.surrogates import replace_lone_surrogates
from tidings.kit.ids import now

DETAIL_CHARS = 1_000
OLDEST = timedelta(days=3)
"""The maximum age of a signature. Providers retry an event for a day at most (SendGrid). Older requests are
rejected, because the consumer would not recognise them as repeated."""
EARLIEST_CLOCK = timedelta(minutes=5)

WebhookEvent = Receipt | AddressReceipt | SubscriptionChange | NewReply


_UNREADABLE = (msgspec.DecodeError, UnicodeDecodeError, RecursionError)


@dataclass(frozen=True, slots=True)
class WebhookRequest:
    """A webhook request. The names of `headers` are in lower case; `body` and `query` are unchanged."""

    headers: Mapping[str, str]
    body: bytes
    query: str = ""


@dataclass(frozen=True, slots=True)
class Unrecognised:
    """A webhook event that is neither a delivery report nor a recipient's reply.

    `expected` names the fields that those would have.
    """

    expected: str


@dataclass(frozen=True, slots=True)
class Unmatched:
    """An event that names no notification, and has no effect on an address."""

    kind: ReceiptKind | Literal["unsubscribed"]


@dataclass(frozen=True, slots=True)
class Unreadable:
    """An event without the documented format, in a request whose other events still count."""

    error: str


ReadEvent = WebhookEvent | Unrecognised | Unmatched | Unreadable | None


class Webhook(Protocol):
    """The webhook of one provider. Each has its own file, and is named in the channel's registry."""

    async def read(self, request: WebhookRequest) -> Sequence[ReadEvent]:
        """The events in the request; None for each one that is irrelevant.

        Raises:
            Forged: the request is not from the provider, or too old.
            Malformed: the request is from the provider, but cannot be read.
            Unavailable: the request cannot be verified now.
        """


@dataclass(frozen=True, slots=True)
class WebhookResponse:
    """The body of a successful response. By default, it is empty."""

    body: str = ""
    media_type: str = "text/plain"


@runtime_checkable
class RespondingWebhook(Webhook, Protocol):
    """A webhook whose provider expects a body, and repeats the request or reports an error without it."""

    def response_to(self, request: WebhookRequest) -> WebhookResponse:
        """The response to a request that was verified and applied."""


class Forged(Exception):
    """The request does not prove that it is from the provider. The message says what is missing."""


def check_age(signed_at: str, oldest: timedelta = OLDEST) -> None:
    """Reject a signature whose time (seconds since 1970) is too old, or ahead of our clock.

    Raises:
        Forged: the time is outside these limits, or not a number.
    """
    try:
        age = now() - datetime.fromtimestamp(int(signed_at), UTC)
    except (ValueError, OverflowError, OSError) as error:
        raise Forged("The time of the signature is not a number of seconds") from error
    if not -EARLIEST_CLOCK <= age <= oldest:
        raise Forged(
            f"The signature is {age} old; this service takes none older than {oldest}. "
            "Check the clock of this machine, or send the event again"
        )


def decode_json[T](body: bytes | str, kind: type[T]) -> T:
    """Decode the JSON of a verified request. Null counts as a missing field or element.

    Raises:
        Malformed: the body does not have the documented format.
    """
    try:
        text = body.encode() if isinstance(body, str) else body
        # Providers write null where their documentation has an object, such as Mailgun for `delivery-status`:
        # https://github.com/anymail/django-anymail/pull/363
        return msgspec.convert(_without_nulls(msgspec.json.decode(replace_lone_surrogates(text))), kind)
    except _UNREADABLE as error:
        raise _build_malformed_error(error) from error


def decode_json_array[T](body: bytes, kind: type[T]) -> list[T | Unreadable]:
    """Decode the JSON array of a verified request. Each element is decoded separately.

    Raises:
        Malformed: the body is not an array.
    """
    try:
        events = msgspec.json.decode(replace_lone_surrogates(body), type=list[msgspec.Raw])
    except _UNREADABLE as error:
        raise _build_malformed_error(error) from error
    return [_decode_element(raw, kind) for raw in events]


def time_from_unix(seconds: float | None) -> datetime:
    """Convert a provider's Unix time. A missing, future or invalid time becomes the current time."""
    if seconds is None:
        return now()
    try:
        return clamp_to_now(datetime.fromtimestamp(seconds, UTC))
    except ValueError, OverflowError, OSError:
        return now()


def clamp_to_now(at: datetime) -> datetime:
    """Replace a provider's time with the current time if it is in the future."""
    return min(at, now())


def join_detail(*parts: str | None) -> str | None:
    """Join the parts of a provider's message into one short text that timelines can store."""
    text = " ".join(part.strip() for part in parts if part).replace("\0", "")
    return text[:DETAIL_CHARS] or None


def _decode_element[T](raw: msgspec.Raw, kind: type[T]) -> T | Unreadable:
    try:
        return decode_json(bytes(raw), kind)
    except Malformed as error:
        return Unreadable(error.detail)


def _without_nulls(value: Any) -> Any:  # noqa: ANN401 - any JSON
    if isinstance(value, dict):
        return {name: _without_nulls(member) for name, member in value.items() if member is not None}
    if isinstance(value, list):
        return [_without_nulls(one) for one in value if one is not None]
    return value


def _build_malformed_error(error: Exception) -> Malformed:
    """The error to raise if the body of a webhook cannot be decoded."""
    return Malformed(f"The webhook cannot be read: {error}", code="malformed_webhook")
