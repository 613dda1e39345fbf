"""Delivery reports of a gateway, and replies from phones, with the fields that the providers file names."""

import hmac
import re
from base64 import b64encode
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Any
from urllib.parse import parse_qsl
from uuid import UUID

import msgspec

from tidings.contracts.messages import Receipt, ReceiptKind, SubscriptionChange
from tidings.delivery.receipts.webhook import (
    Forged,
    WebhookEvent,
    WebhookRequest,
    WebhookResponse,
    words,
)
from tidings.kit.errors import Malformed
from tidings.kit.ids import now
from tidings.kit.phone_numbers import normal_phone
from tidings.sms.answers import scope_of, subscription_change
from tidings.sms.providers.gateway.conditions import as_text, listed, texts_at
from tidings.sms.providers.gateway.config import GatewayConfig, Replies, Reports
from tidings.sms.providers.gateway.reports import NOTIFICATION, TOKEN, token_for
from tidings.sms.providers.resources import SmsResources

Report = Mapping[str, Any]

_SMPP_TEXT = re.compile(r"\btext:.*", re.IGNORECASE | re.DOTALL)
"""An SMPP receipt ends with the first 20 characters of the message, which may cut a secret anywhere."""


class GatewayWebhook:
    """Reads reports from the query, a form or JSON. Gateways send them as GET or POST."""

    def __init__(self, name: str, reports: Reports, advertising_from: Collection[str]) -> None:
        self._name = name
        self._reports = reports
        self._advertising_from = advertising_from

    def response_to(self, _request: WebhookRequest) -> WebhookResponse:
        """The body that the gateway expects."""
        return WebhookResponse(self._reports.response)

    async def read(self, request: WebhookRequest) -> Sequence[WebhookEvent | None]:
        """Verify the token or signature, then read each report."""
        query = dict(parse_qsl(request.query))
        certain = self._verified(request, query)
        return [self._event({**query, **report}, certain) for report in _reports_in(request.body)]

    def _verified(self, request: WebhookRequest, query: Mapping[str, str]) -> UUID | None:
        """The only notification that the request may be about; None if it may be about any.

        Raises:
            Forged: the request contains neither a token nor a signature of ours.
        """
        secret = self._reports.secret
        if self._reports.signature_header is not None:
            shown = request.headers.get(self._reports.signature_header.lower(), "")
            if not _is_signature(shown, hmac.digest(secret.encode(), request.body, "sha256")):
                raise Forged("The signature does not match the body. Compare the `secret` with the gateway's")
            return None
        token, notification_id = query.get(TOKEN, "").encode(), _uuid(query.get(NOTIFICATION))
        if notification_id and hmac.compare_digest(token, token_for(secret, notification_id).encode()):
            return notification_id
        if hmac.compare_digest(token, secret.encode()):
            return None
        raise Forged("The URL has no valid token: it must end in `?token=` and the `secret` of `reports`")

    def _event(self, report: Report, certain: UUID | None) -> WebhookEvent | None:
        reports, replies = self._reports, self._reports.replies
        status = _first(report, reports.status)
        if replies is not None and status is None:
            return self._answer(report, replies)
        notification_id = certain or _uuid(_first(report, reports.id))
        if notification_id is None or status is None:
            return None
        details = [_first(report, path) for path in (reports.status, *reports.details)]
        return Receipt(
            event_id=f"{notification_id}:{status}",
            kind=self._kind(status),
            notification_id=notification_id,
            at=now(),
            provider=self._name,
            address=_phone(_first(report, reports.to)),
            detail=words(*(_without_text(one) for one in details if one)),
        )

    def _answer(self, report: Report, replies: Replies) -> SubscriptionChange | None:
        number, text, at = _phone(_first(report, replies.from_)), _first(report, replies.text) or "", now()
        if number is None:
            return None
        event_id = f"{number}:{text}:{at:%Y%m%dT%H%M}"  # a gateway that gets no response repeats the request
        scope = scope_of(self._advertising_from, _first(report, replies.to))
        return subscription_change(
            text, event_id=event_id, at=at, provider=self._name, phone=number, scope=scope
        )

    def _kind(self, status: str) -> ReceiptKind:
        """The kind of a report. Any other state still shows that the gateway has the text message."""
        reports = self._reports
        kinds = (
            (reports.delivered, ReceiptKind.DELIVERED),
            (reports.wrong_number, ReceiptKind.HARD_BOUNCE),
            (reports.failed, ReceiptKind.SOFT_BOUNCE),
            (reports.delayed, ReceiptKind.DEFERRED),
        )
        known = (kind for values, kind in kinds if status in map(as_text, listed(values)))
        return next(known, ReceiptKind.ACCEPTED)


def _reports_in(body: bytes) -> Iterator[Report]:
    """The reports in the body: a form, a JSON object, or several in an array.

    Raises:
        Malformed: the body is none of these.
    """
    if not body.lstrip().startswith((b"{", b"[")):
        yield dict(parse_qsl(body.decode(errors="replace"), keep_blank_values=True))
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


def _phone(text: str | None) -> str | None:
    """The number in our form. Many gateways leave out the plus sign."""
    try:
        return normal_phone(f"+{text.strip().lstrip('+')}") if text else None
    except ValueError:
        return None


def _uuid(text: str | None) -> UUID | None:
    try:
        return UUID(text) if text else None
    except ValueError:
        return None


def open_webhook(name: str, config: GatewayConfig, _resources: SmsResources) -> GatewayWebhook | None:
    """The webhook, if the gateway sends reports."""
    return GatewayWebhook(name, config.reports, config.advertising_from) if config.reports else None


def _without_text(detail: str) -> str:
    return _SMPP_TEXT.sub("", detail).rstrip() if "stat:" in detail.lower() else detail
