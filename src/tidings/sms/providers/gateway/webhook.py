"""Delivery reports of a gateway, and replies from phones, with the fields that the providers file names."""

import hmac
import re
from base64 import b64encode
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from datetime import UTC, datetime
from typing import Any
from urllib.parse import parse_qsl
from uuid import UUID

import msgspec

from tidings.contracts.messages import Receipt, ReceiptKind, SubscriptionChange
from tidings.delivery.receipts.webhook import (
    Forged,
    Unrecognised,
    WebhookEvent,
    WebhookRequest,
    WebhookResponse,
    join_detail,
    time_from_unix,
)
from tidings.kit.errors import Malformed
from tidings.kit.ids import now, uuid_of
from tidings.sms.answers import ReplyReader
from tidings.sms.providers.gateway.conditions import as_text, listed, texts_at
from tidings.sms.providers.gateway.config import FieldIs, GatewayConfig, Replies, Reports
from tidings.sms.providers.gateway.references import References
from tidings.sms.providers.gateway.reports import NOTIFICATION, TOKEN, proof_for, proofs_of, token_for
from tidings.sms.providers.resources import SmsResources

Report = Mapping[str, Any]

_SIGNED_PART = re.compile(rb"\{\{([^{}]+)\}\}")
_SMPP_TEXT = re.compile(r"\btext:.*", re.IGNORECASE | re.DOTALL)
"""An SMPP receipt ends with the first 20 characters of the message, which may cut a secret anywhere."""


class GatewayWebhook:
    """Reads reports from the query, a form or JSON. Gateways send them as GET or POST."""

    def __init__(self, name: str, config: GatewayConfig, reports: Reports, resources: SmsResources) -> None:
        self._name = name
        self._reports = reports
        self._reader = ReplyReader(name, config.advertising_from, resources.countries)
        self._own = {one.removeprefix("+") for one in config.origins.values()}
        self._references = References(resources.redis, name) if resources.redis else None
        senders = listed(reports.replies.from_) if reports.replies else []
        self._batch_paths = [reports.status, *senders]
        expected = "the providers file has no `replies`"
        if reports.replies:
            expected = f"a reply needs `{'` or `'.join(senders)}` and `{reports.replies.text}`"
        self._unrecognised = Unrecognised(f"A report needs the field `{reports.status}`, and {expected}")

    def response_to(self, _request: WebhookRequest) -> WebhookResponse:
        """The body that the gateway expects."""
        return WebhookResponse(self._reports.response)

    async def read(self, request: WebhookRequest) -> Sequence[WebhookEvent | Unrecognised | None]:
        """Verify the token or signature, then read each report."""
        text_field = self._reports.replies and self._reports.replies.text
        query = {name: value for name, value in _form(request.query).items() if value or name == text_field}
        arrived = now()
        certain = self._verified(request, query)
        reports = [{**query, **one} for body in _reports_in(request.body) for one in self._each_of(body)]
        with_state = [one for one in reports if _first(one, self._reports.status)]
        references = [_first(one, self._reports.message_id) for one in with_state]
        known = await self._references.find(list(filter(None, references))) if self._references else {}
        return [event for one in reports for event in self._events(one, certain, known, arrived) or (None,)]

    def _each_of(self, body: Report) -> Sequence[Report]:
        """The reports of a batch, each in a body of its own."""
        batches = (_split(body, path.split(".")) for path in self._batch_paths)
        return max(batches, key=len)

    def _verified(self, request: WebhookRequest, query: Mapping[str, str]) -> UUID | None:
        """The only notification that the request may be about; None if it may be about any.

        Raises:
            Forged: the request contains neither a token nor a signature of ours.
        """
        secret = self._reports.secret
        if self._reports.signature_header is not None:
            shown = request.headers.get(self._reports.signature_header.lower(), "")
            expected = hmac.digest(secret.encode(), _signed(self._reports.signed, request), "sha256")
            if not _is_signature(shown, expected):
                raise Forged("The signature does not match the body. Compare the `secret` with the gateway's")
            return None
        token = query.get(TOKEN, "").encode()
        notification_id = uuid_of(query.get(NOTIFICATION, ""))
        if notification_id and hmac.compare_digest(token, token_for(secret, notification_id).encode()):
            return notification_id
        if hmac.compare_digest(token, secret.encode()):
            return None
        raise Forged("The URL has no valid token: it must end in `?token=` and the `secret` of `reports`")

    def _events(
        self, report: Report, certain: UUID | None, known: Mapping[str, UUID], arrived: datetime
    ) -> Sequence[WebhookEvent | Unrecognised]:
        """A receipt if the request has a state and names a notification. Otherwise it may be a reply."""
        reports = self._reports
        replies = self._reports.replies
        status = _first(report, reports.status)
        about = (
            certain
            or uuid_of(_first(report, reports.id) or "")
            or known.get(_first(report, reports.message_id) or "")
        )
        receipts = [self._receipt(report, about, status, certain)] if about and status is not None else []
        if replies is None or not (_fits(report, replies.when) if replies.when else not receipts):
            return receipts if status is not None else [self._unrecognised]
        phone = next(filter(None, (_first(report, path) for path in listed(replies.from_))), "").strip()
        events = self._reply(report, replies, phone, certain, arrived)
        is_complete = phone and _text_of(report, replies) is not None
        is_foreign_report = status is not None and not replies.when
        return events if is_complete or is_foreign_report else [*events, self._unrecognised]

    def _receipt(self, report: Report, notification_id: UUID, status: str, certain: UUID | None) -> Receipt:
        reports = self._reports
        details = [_first(report, path) for path in (reports.status, *reports.details)]
        address = next(iter(self._reader.numbers(_first(report, reports.to) or "")), None)
        return Receipt(
            event_id=f"{notification_id}:{status}",
            kind=self._kind(status),
            notification_id=notification_id,
            at=now(),
            provider=self._name,
            address=address if address and self._speaks_for(address, report, certain) else None,
            detail=join_detail(*(_without_text(one) for one in details if one)),
        )

    def _reply(
        self, report: Report, replies: Replies, phone: str, certain: UUID | None, arrived: datetime
    ) -> Sequence[WebhookEvent]:
        """The events of a reply. At the address of one text message, only its number can opt out or in."""
        text = _text_of(report, replies)
        to = _first(report, replies.to)
        # Some reports repeat our sender and our text, which may contain a secret.
        if not text or phone.removeprefix("+") in self._own:
            return []
        # A gateway that gets no response repeats the request.
        event_id = f"{phone}:{text}:{_first(report, replies.id) or format(arrived, '%Y%m%dT%H%M')}"
        at = _time_of(_first(report, replies.time), arrived)
        events = self._reader.events(text, event_id=event_id, phone=phone, to=to, at=at)
        allowed = [
            one
            for one in events
            if not isinstance(one, SubscriptionChange)
            or self._speaks_for(one.address, report, certain, exactly=one.wanted)
        ]
        return allowed or (events and [self._reader.kept(text, event_id=event_id, phone=phone, to=to)])

    def _speaks_for(self, phone: str, report: Report, certain: UUID | None, *, exactly: bool = False) -> bool:
        """Whether the address of a request allows it to suppress a number, or with `exactly` to end that."""
        return certain is None or any(
            hmac.compare_digest(
                (_first(report, name) or "").encode(), proof_for(self._reports.secret, certain, text).encode()
            )
            for name, text in proofs_of(phone, exactly=exactly)
        )

    def _kind(self, status: str) -> ReceiptKind:
        """The kind of a report. Any other state still shows that the gateway has the text message."""
        reports = self._reports
        kinds = (
            (reports.sent, ReceiptKind.ACCEPTED),
            (reports.delivered, ReceiptKind.DELIVERED),
            (reports.wrong_number, ReceiptKind.HARD_BOUNCE),
            (reports.failed, ReceiptKind.SOFT_BOUNCE),
            (reports.delayed, ReceiptKind.DEFERRED),
        )
        known = (kind for values, kind in kinds if any(_is_state(status, one) for one in listed(values)))
        return next(known, ReceiptKind.ACCEPTED)


def _is_state(status: str, value: object) -> bool:
    text = as_text(value) or ""
    return status.startswith(text[:-1]) if text.endswith("*") else status == text


def _split(value: Any, path: Sequence[str]) -> list[Any]:  # noqa: ANN401 - any JSON
    """One copy of the value for each element of the first list on the path, with only that element."""
    if isinstance(value, list):
        return [[one] for one in value] if path and path[0] in {"*", "0"} and value else [value]
    if isinstance(value, dict) and path and path[0] in value:
        return [{**value, path[0]: one} for one in _split(value[path[0]], path[1:])]
    return [value]


def _fits(report: Report, condition: FieldIs) -> bool:
    return _first(report, condition.field) in map(as_text, listed(condition.is_))


def _text_of(report: Report, replies: Replies) -> str | None:
    if replies.utf16 and _fits(report, replies.utf16) and (encoded := _first(report, replies.hex)):
        with suppress(ValueError):
            return bytes.fromhex(encoded).decode("utf-16-be", errors="replace")
    return _first(report, replies.text)


def _time_of(text: str | None, arrived: datetime) -> datetime:
    """The time in ISO 8601 (UTC without an offset) or in seconds since 1970; at most `arrived`."""
    try:
        seconds = float(text or "")
    except ValueError:
        try:
            at = datetime.fromisoformat(text or "")
        except ValueError:
            return arrived
        seconds = at.replace(tzinfo=at.tzinfo or UTC).timestamp()
    return min(time_from_unix(seconds), arrived) if seconds > 0 else arrived


def _form(text: str) -> dict[str, str]:
    """The fields of a query or form, whose bytes are given as Latin-1. Valid UTF-8 is read as UTF-8."""

    def read(value: str) -> str:
        with suppress(UnicodeError):
            return value.encode("latin-1").decode()
        return value

    fields = parse_qsl(text, keep_blank_values=True, encoding="latin-1")
    return {read(name): read(value) for name, value in fields}


def _signed(template: str, request: WebhookRequest) -> bytes:
    """The bytes that the gateway signs. Each placeholder is `body` or the name of a header."""

    def part(found: re.Match[bytes]) -> bytes:
        name = found[1].decode().strip().lower()
        return request.body if name == "body" else request.headers.get(name, "").encode()

    return _SIGNED_PART.sub(part, template.encode())


def _reports_in(body: bytes) -> Iterator[Report]:
    """The reports in the body: a form, a JSON object, or several in an array.

    Raises:
        Malformed: the body is none of these.
    """
    if not body.lstrip().startswith((b"{", b"[")):
        yield _form(body.decode("latin-1"))
        return
    try:
        found = msgspec.json.decode(body)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise Malformed(f"The report cannot be read: {error}", code="malformed_webhook") from error
    for report in listed(found):
        if not isinstance(report, dict):
            raise Malformed("The report is not a JSON object", code="malformed_webhook")
        yield report


def _is_signature(shown: str, expected: bytes) -> bool:
    """Whether a header contains the signature, in hexadecimal or base64, perhaps after `sha256=`."""
    text = shown.strip().removeprefix("sha256=").encode()
    return hmac.compare_digest(text.lower(), expected.hex().encode()) or hmac.compare_digest(
        text, b64encode(expected)
    )


def _first(report: Report, path: str | None) -> str | None:
    return next(iter(texts_at(report, path)), None) if path else None


def open_gateway_webhook(name: str, config: GatewayConfig, resources: SmsResources) -> GatewayWebhook | None:
    """The webhook, if the gateway sends reports."""
    return GatewayWebhook(name, config, config.reports, resources) if config.reports else None


def _without_text(detail: str) -> str:
    return _SMPP_TEXT.sub("", detail).rstrip() if "stat:" in detail.lower() else detail
