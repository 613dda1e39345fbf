"""Twilio's status callbacks, and the text messages that phones send to our numbers.

Sources: https://www.twilio.com/docs/usage/webhooks/messaging-webhooks and, for signatures,
https://www.twilio.com/docs/usage/webhooks/webhooks-security
"""

import hmac
from base64 import b64encode
from collections.abc import Iterator, Mapping, Sequence
from typing import Final
from urllib.parse import parse_qs, parse_qsl, urlsplit
from uuid import UUID

from tidings.contracts.messages import Receipt, ReceiptKind
from tidings.contracts.replies import MAX_MEDIA, ReplyKeyword
from tidings.delivery.receipts.webhook import (
    Forged,
    WebhookEvent,
    WebhookRequest,
    WebhookResponse,
    join_detail,
)
from tidings.kit.formats.phone_numbers import country_of, normal_phone
from tidings.kit.ids import now, uuid_of
from tidings.sms.answers import ReplyReader, confirmation_of, keyword_of
from tidings.sms.providers.resources import SmsResources
from tidings.sms.providers.twilio.errors import OPTED_OUT, WRONG_NUMBERS, explained
from tidings.sms.providers.twilio.provider import NOTIFICATION, TwilioConfig

_FAILED: Final = frozenset({"undelivered", "failed"})
_KINDS: Final = {
    "delivered": ReceiptKind.DELIVERED,
    "read": ReceiptKind.DELIVERED,
    # These are the last states if a phone is off, or if its network does not report deliveries.
    **dict.fromkeys(("accepted", "queued", "sending", "sent"), ReceiptKind.ACCEPTED),
}
_LANDLINE: Final = 30006
_CONFIRMED: Final = frozenset({"stop", "stopall", "unsubscribe", "cancel", "end", "quit", "optout", "revoke"})
"""The opt-outs that Twilio confirms and blocks itself."""
_PORTS: Final = {"https": 443, "http": 80}


class TwilioWebhook:
    """Verifies requests with the account's auth token and the address that Twilio has called.

    Callbacks can arrive in any order, twice, or never.
    """

    def __init__(self, name: str, config: TwilioConfig, resources: SmsResources) -> None:
        self._name = name
        self._token = config.auth_token.encode()
        self._replies = ReplyReader(name, config.advertising_senders, resources.countries, has_unblock=True)
        self._countries = resources.countries
        self._url = resources.webhook_url(name)

    async def read(self, request: WebhookRequest) -> Sequence[WebhookEvent | None]:
        """Verify the signature, then read the status or the reply from a phone."""
        form = parse_qsl(request.body.decode(errors="replace"), keep_blank_values=True)
        self._verify_signature(request, form)
        fields = _parse_fields(request)
        if "Body" in fields or "MessageStatus" not in fields:
            return self._read_reply(fields) if fields.get("From") else [None]
        notification_id = uuid_of(parse_qs(request.query).get(NOTIFICATION, [""])[0])
        return list(self._read_status(fields, notification_id)) or [None] if notification_id else [None]

    def response_to(self, request: WebhookRequest) -> WebhookResponse:
        """TwiML, which Twilio expects. It confirms an opt-out that only Tidings has recognised.

        The reply is paid for, and no limit counts it, so only the listed countries get one.
        """
        fields = _parse_fields(request)
        confirmation = confirmation_of(text := fields.get("Body", ""))
        is_ours = confirmation and keyword_of(text) not in _CONFIRMED and "OptOutType" not in fields
        confirms = is_ours and _find_country(fields.get("From", "")) in self._countries
        element = f"<Message>{confirmation}</Message>" if confirms else ""
        return WebhookResponse(f"<Response>{element}</Response>", "text/xml")

    def _verify_signature(self, request: WebhookRequest, fields: Sequence[tuple[str, str]]) -> None:
        shown = request.headers.get("x-twilio-signature", "").encode()
        query = f"?{request.query}" if request.query else ""
        expected = [
            signature(self._token, f"{url}{query}", fields) for url in _with_and_without_port(self._url)
        ]
        if not any(hmac.compare_digest(shown, one) for one in expected):
            raise Forged(
                "The signature is not Twilio's for this request. Compare the `auth_token`, and "
                f"TIDINGS_PUBLIC_URL with the address that Twilio calls: it must begin with {self._url}. "
                "Signatures with a shared key are not supported"
            )

    def _read_status(self, fields: Mapping[str, str], notification_id: UUID) -> Iterator[WebhookEvent]:
        status = fields["MessageStatus"]
        code = _parse_error_code(fields.get("ErrorCode"))
        kind = _classify_failure(code, fields.get("From", "")) if status in _FAILED else _KINDS.get(status)
        if kind is None:
            return
        sid = fields.get("MessageSid", "")
        phone = fields.get("To")
        yield Receipt(
            event_id=f"{sid}:{status}",
            kind=kind,
            notification_id=notification_id,
            at=now(),
            provider=self._name,
            provider_ref=sid,
            address=phone if kind is not ReceiptKind.SOFT_BOUNCE else None,
            detail=join_detail(status, explained(code)),
        )
        if code == OPTED_OUT and phone:
            # A messaging service accepts a text message before it looks at its opt-outs.
            yield from self._replies.events(
                "STOP",
                event_id=f"{sid}:{code}",
                phone=phone,
                to=fields.get("From"),
                service=fields.get("MessagingServiceSid"),
                recognised=ReplyKeyword.STOP,
            )

    def _read_reply(self, fields: Mapping[str, str]) -> Sequence[WebhookEvent]:
        return self._replies.events(
            fields.get("Body", ""),
            event_id=fields.get("MessageSid", ""),
            phone=fields["From"],
            to=fields.get("To"),
            service=fields.get("MessagingServiceSid"),
            media=[url for index in range(MAX_MEDIA) if (url := fields.get(f"MediaUrl{index}"))],
            recognised=_recognised_keyword(fields),
            only_unblocks=_is_yes(fields),
        )


def _recognised_keyword(fields: Mapping[str, str]) -> ReplyKeyword | None:
    """The keyword on which Twilio has acted. A messaging service names its type, even for your own words."""
    text = fields.get("Body", "")
    kind = fields.get("OptOutType")
    if kind == "STOP" or text.strip().casefold() in _CONFIRMED:
        return ReplyKeyword.STOP
    return ReplyKeyword.START if kind == "START" or _is_yes(fields) else None


def _is_yes(fields: Mapping[str, str]) -> bool:
    """Whether the reply is YES, which ends Twilio's own block, unless you made it a word for opting out."""
    return keyword_of(fields.get("Body", "")) == "yes" and fields.get("OptOutType") != "STOP"


def _parse_fields(request: WebhookRequest) -> dict[str, str]:
    """The fields of a POST or a GET. The signature covers both."""
    return dict(
        parse_qsl(request.query) + parse_qsl(request.body.decode(errors="replace"), keep_blank_values=True)
    )


def signature(token: bytes, url: str, fields: Sequence[tuple[str, str]]) -> bytes:
    """Twilio's signature over the address that it calls, and all fields of the form."""
    signed = url + "".join(f"{name}{value}" for name, value in sorted(set(fields)))
    return b64encode(hmac.digest(token, signed.encode(), "sha1"))


def _classify_failure(code: int | None, sender: str) -> ReceiptKind:
    """A hard bounce if the number does not exist. An unknown handset (30005) may only be switched off."""
    # A landline has the same code as a network that a short code or a name cannot reach.
    gone = code in WRONG_NUMBERS or (code == _LANDLINE and sender.startswith("+"))
    return ReceiptKind.HARD_BOUNCE if gone else ReceiptKind.SOFT_BOUNCE


def _with_and_without_port(url: str) -> Iterator[str]:
    """The two forms of an address. Twilio signs either, as its own clients expect."""
    parts = urlsplit(url)
    host = parts.netloc.removesuffix(f":{parts.port}") if parts.port else parts.netloc
    yield parts._replace(netloc=host).geturl()
    yield parts._replace(netloc=f"{host}:{parts.port or _PORTS[parts.scheme]}").geturl()


def _find_country(phone: str) -> str | None:
    try:
        return country_of(normal_phone(phone))
    except ValueError:
        return None


def _parse_error_code(text: str | None) -> int | None:
    return int(text) if text and text.isdecimal() else None
