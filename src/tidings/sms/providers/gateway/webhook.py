"""Delivery reports of a gateway, and replies from phones, with the fields that the providers file names."""

import hmac
import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from datetime import datetime
from uuid import UUID

from tidings.contracts.messages import Receipt, ReceiptKind
from tidings.contracts.replies import REPLY_CHARACTERS
from tidings.delivery.receipts.fields import find_text, listed, text_at, texts_at
from tidings.delivery.receipts.report_reader import (
    TOKEN,
    Report,
    authenticate_request,
    matches_status,
    parse_form,
    parse_time,
    read_reports,
)
from tidings.delivery.receipts.webhook import (
    Unrecognised,
    WebhookEvent,
    WebhookRequest,
    WebhookResponse,
    join_detail,
)
from tidings.kit.ids import now, uuid_of
from tidings.sms.answers import ReplyReader
from tidings.sms.providers.gateway.config import GatewayConfig, Replies, Reports
from tidings.sms.providers.gateway.references import References
from tidings.sms.providers.gateway.reports import NOTIFICATION, proof_for, proofs_of, token_for
from tidings.sms.providers.resources import SmsResources

_SMPP_TEXT = re.compile(r"\btext:.*", re.IGNORECASE | re.DOTALL)
"""An SMPP receipt ends with the first 20 characters of the message, which may cut a secret anywhere."""


class GatewayWebhook:
    """Reads reports from the query, a form or JSON. Gateways send them as GET or POST."""

    def __init__(self, name: str, config: GatewayConfig, reports: Reports, resources: SmsResources) -> None:
        self._name = name
        self._reports = reports
        self._reader = ReplyReader(name, config.advertising_senders, resources.countries)
        self._own = {one.removeprefix("+") for one in (*config.origins.values(), *config.advertising_senders)}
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
        text_field = self._reports.replies.text if self._reports.replies else None
        arrived = now()
        certain = self._verify_request(request)
        reports = read_reports(request, self._batch_paths, may_be_empty=text_field)
        with_state = [one for one in reports if text_at(one, self._reports.status)]
        references = [text_at(one, self._reports.message_id) for one in with_state]
        known = await self._references.find(list(filter(None, references))) if self._references else {}
        return [
            event
            for one in reports
            for event in self._extract_events(one, certain, known, arrived) or (None,)
        ]

    def _verify_request(self, request: WebhookRequest) -> UUID | None:
        """The only notification that the request may be about; None if it may be about any.

        Raises:
            Forged: the request contains neither a token nor a signature of ours.
        """
        query = parse_form(request.query)
        notification_id = uuid_of(query.get(NOTIFICATION, ""))
        if notification_id and self._reports.signature_header is None:
            expected = token_for(self._reports.secret, notification_id)
            if hmac.compare_digest(query.get(TOKEN, "").encode(), expected.encode()):
                return notification_id
        authenticate_request(request, self._reports)
        return None

    def _extract_events(
        self, report: Report, certain: UUID | None, known: Mapping[str, UUID], arrived: datetime
    ) -> Sequence[WebhookEvent | Unrecognised]:
        """A receipt if the request has a state and names a notification. Otherwise it may be a reply."""
        reports = self._reports
        replies = self._reports.replies
        status = text_at(report, reports.status)
        about = (
            certain
            or uuid_of(text_at(report, reports.id) or "")
            or known.get(text_at(report, reports.message_id) or "")
        )
        receipts = (
            [self._build_receipt(report, about, status, certain)] if about and status is not None else []
        )
        if replies is None or not (replies.when.applies_to(report) if replies.when else not receipts):
            return receipts if status is not None else [self._unrecognised]
        phone = (find_text(report, replies.from_) or "").strip()
        text = _text_of(report, replies)
        media = _media_of(report, replies)
        is_complete = phone and (text is not None or media)
        is_foreign_report = status is not None and not replies.when
        # A reply without text may be a picture, but a report can also have a sender and an empty text.
        is_reply = text or media or (phone and (replies.when or (is_complete and not is_foreign_report)))
        events = self._read_reply(report, replies, phone, certain, arrived) if is_reply else []
        return events if is_complete or is_foreign_report else [*events, self._unrecognised]

    def _build_receipt(
        self, report: Report, notification_id: UUID, status: str, certain: UUID | None
    ) -> Receipt:
        reports = self._reports
        details = [text_at(report, path) for path in (reports.status, *reports.details)]
        address = next(iter(self._reader.numbers(text_at(report, reports.to) or "")), None)
        return Receipt(
            event_id=f"{notification_id}:{status}",
            kind=self._classify_report(report, status),
            notification_id=notification_id,
            at=now(),
            provider=self._name,
            address=address if address and self._speaks_for(address, report, certain) else None,
            detail=join_detail(*(_without_text(one) for one in details if one)),
        )

    def _read_reply(
        self, report: Report, replies: Replies, phone: str, certain: UUID | None, arrived: datetime
    ) -> Sequence[WebhookEvent]:
        """The events of a reply. At the address of one text message, only its number can opt out or in."""
        # Some reports repeat our sender and our text, which may contain a secret.
        if phone.removeprefix("+") in self._own:
            return []
        text = _text_of(report, replies) or ""
        media = _media_of(report, replies)
        content = "".join([text, *media])[:REPLY_CHARACTERS]
        own_id = text_at(report, replies.id)
        return self._reader.events(
            text,
            # A gateway that gets no response repeats the request.
            event_id=f"{phone}:{content}:{own_id or format(arrived, '%Y%m%dT%H%M')}",
            has_own_id=bool(own_id),
            phone=phone,
            to=text_at(report, replies.to),
            at=parse_time(text_at(report, replies.time), arrived),
            media=media,
            is_allowed=lambda one: self._speaks_for(one.address, report, certain, exactly=one.wanted),
        )

    def _speaks_for(self, phone: str, report: Report, certain: UUID | None, *, exactly: bool = False) -> bool:
        """Whether the address of a request allows it to suppress a number, or with `exactly` to end that."""
        return certain is None or any(
            hmac.compare_digest(
                (text_at(report, name) or "").encode(),
                proof_for(self._reports.secret, certain, text).encode(),
            )
            for name, text in proofs_of(phone, exactly=exactly)
        )

    def _classify_report(self, report: Report, status: str) -> ReceiptKind:
        """The kind of a report. Any other state still shows that the gateway has the text message."""
        reports = self._reports
        kinds = (
            (reports.sent, ReceiptKind.ACCEPTED),
            (reports.delivered, ReceiptKind.DELIVERED),
            (reports.wrong_number, ReceiptKind.HARD_BOUNCE),
            (reports.failed, ReceiptKind.SOFT_BOUNCE),
            (reports.delayed, ReceiptKind.DEFERRED),
        )
        known = (kind for values, kind in kinds if matches_status(report, status, [*listed(values)]))
        return next(known, ReceiptKind.ACCEPTED)


def _text_of(report: Report, replies: Replies) -> str | None:
    if replies.utf16 and replies.utf16.applies_to(report) and (encoded := text_at(report, replies.hex)):
        with suppress(ValueError):
            return bytes.fromhex(encoded).decode("utf-16-be", errors="replace")
    return text_at(report, replies.text)


def _media_of(report: Report, replies: Replies) -> list[str]:
    return list(filter(None, texts_at(report, replies.media))) if replies.media else []


def open_gateway_webhook(name: str, config: GatewayConfig, resources: SmsResources) -> GatewayWebhook | None:
    """The webhook, if the gateway sends reports."""
    return GatewayWebhook(name, config, config.reports, resources) if config.reports else None


def _without_text(detail: str) -> str:
    return _SMPP_TEXT.sub("", detail).rstrip() if "stat:" in detail.lower() else detail
