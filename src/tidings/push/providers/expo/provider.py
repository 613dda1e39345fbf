"""Sends through Expo's push service, for apps with React Native.

A ticket means that Expo accepted a push. The response from Apple or Google is in its receipt.
Source: https://docs.expo.dev/push-notifications/sending-notifications/

Pushes are not batched: Expo limits pushes instead of requests, has no idempotency keys, and rejects a whole
request if one token belongs to another project.
"""

import re
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, ClassVar
from uuid import uuid4

import msgspec

from tidings.contracts.codes import ErrorOwner
from tidings.delivery.outcome import Evidence, ProviderAccepted, ProviderResponse, Refused
from tidings.delivery.providers.http import JSON, AcceptedMessage, ApiReply, ApiRequest, RejectedMessage
from tidings.delivery.providers_file import ProviderConfig, Secret, Url
from tidings.kit.ids import now
from tidings.kit.telemetry.outage_logger import OutageLogger
from tidings.push.outbound_message import (
    RELAY_BYTES,
    OutboundPush,
    app_data,
    fitted,
    header_tag,
    present,
    tag,
    time_to_live,
    urgency,
)
from tidings.push.providers.expo.errors import NO_KEY, ExpoVerdict, rejected_push, rejected_request
from tidings.push.providers.http import HttpPushProvider, MalformedToken
from tidings.push.providers.resources import PushResources

MAX_PAYLOAD_BYTES = 4096
TAKEN = "Apple's or Google's push service took it"

_TOKEN = re.compile(
    r"Expo(nent)?PushToken\[[!-Z^-~]{1,200}\]|[0-9a-z]{8}(-[0-9a-z]{4}){3}-[0-9a-z]{12}", re.IGNORECASE
)
_PRIORITY = {"high": "high", "low": "normal", "very-low": "normal"}
_LEVEL = {"high": "time-sensitive", "low": "passive", "very-low": "passive"}


class ExpoConfig(ProviderConfig, frozen=True, kw_only=True, tag="expo"):
    """Expo's push service."""

    status_page: ClassVar[str | None] = "https://status.expo.dev"

    access_token: Secret | None = None
    """Only needed if enhanced push security is turned on for the project."""
    url: Url = "https://exp.host"
    """The address of the API."""


class ExpoProvider(HttpPushProvider):
    """Sends to devices with an Expo push token, and requests their receipts, which Expo keeps for a day."""

    kind = "expo"
    max_reply_bytes = 256 * 1024
    most = 500
    """Expo accepts 1,000 tickets in a request. But if all are errors, the response could exceed our limit."""

    def __init__(self, name: str, config: ExpoConfig, resources: PushResources) -> None:
        token = config.access_token
        super().__init__(name, resources.session, config.url, config.seconds, secrets=filter(None, [token]))
        self._send_url = self._url / "--/api/v2/push/send"
        self._headers = {**JSON, "Authorization": f"Bearer {token}"} if token else JSON
        self._probe_detail = "It knows our access token" if token else "It answers; no access token is set"
        self._keyless = OutageLogger("expo_lacks_a_key")

    async def receipts(self, tickets: Sequence[str]) -> Mapping[str, ProviderResponse] | Refused:
        """The outcome of each push, by its ticket. Receipts that Expo does not have yet are left out.

        Source: https://docs.expo.dev/push-notifications/sending-notifications/#check-push-receipts-for-errors
        """
        reply = await self._try_request(self._receipts_request(tickets))
        if isinstance(reply, Refused):
            return reply
        if rejected := rejected_request(reply):
            return self._refusal_from_reply(reply, rejected)
        receipts = reply.decoded(_Receipts)
        if receipts is None:
            return self._build_refusal(ErrorOwner.OUTAGE, f"The response cannot be read: {reply.summary}")
        found = {ticket: self._interpret_receipt(ticket, fields) for ticket, fields in receipts.data.items()}
        return {ticket: response for ticket, response in found.items() if response is not None}

    def fits(self, outbound: OutboundPush) -> bool:
        return _payload_bytes(_encode_body(outbound)) <= MAX_PAYLOAD_BYTES - RELAY_BYTES

    def _write_request(self, outbound: OutboundPush) -> ApiRequest:
        if not _TOKEN.fullmatch(outbound.target.token):
            raise MalformedToken("This cannot be an Expo push token, which is as ExponentPushToken[...]")
        body = fitted(outbound, _encode_body, MAX_PAYLOAD_BYTES, _payload_bytes, reserve=RELAY_BYTES)
        return ApiRequest(self._send_url, self._headers, body)

    def _interpret_reply(
        self, reply: ApiReply, _outbound: OutboundPush
    ) -> AcceptedMessage | RejectedMessage | None:
        if rejected := rejected_request(reply):
            return rejected
        ticket = reply.decoded(_Ticket)
        return None if ticket is None else self._interpret_verdict(ticket.data)

    def _ping_request(self) -> ApiRequest:
        """Request the receipt of a push that does not exist: Expo checks the access token first.

        Source: https://docs.expo.dev/push-notifications/sending-notifications/#additional-security
        """
        return self._receipts_request([str(uuid4())])

    def _is_ping_successful(self, reply: ApiReply) -> bool:
        return rejected_request(reply) is None

    def _ping_error_owner(self, reply: ApiReply) -> ErrorOwner:
        return self._refusal_from_reply(reply, rejected_request(reply)).owner

    def _receipts_request(self, tickets: Sequence[str]) -> ApiRequest:
        url = self._url / "--/api/v2/push/getReceipts"
        return ApiRequest(url, self._headers, msgspec.json.encode({"ids": tickets}))

    def _interpret_receipt(self, ticket: str, fields: object) -> ProviderResponse | None:
        """The outcome in a receipt; None if it is invalid, so that the others can still be used."""
        try:
            meaning = self._interpret_verdict(msgspec.convert(fields, ExpoVerdict))
        except msgspec.ValidationError:
            return None
        if isinstance(meaning, RejectedMessage):
            refused = self._build_refusal(meaning.owner, meaning.detail)
            return replace(refused, dead=meaning.dead, evidence=meaning.evidence or Evidence.UNCLEAR)
        accepted = ProviderAccepted(provider=self.name, provider_ref=ticket, detail=TAKEN, at=now())
        return None if meaning is None else accepted

    def _interpret_verdict(self, verdict: ExpoVerdict) -> AcceptedMessage | RejectedMessage | None:
        """The meaning of a ticket or a receipt; None if its status is unknown."""
        if verdict.status != "error":
            return AcceptedMessage(verdict.id) if verdict.status == "ok" else None
        rejected = rejected_push(verdict)
        if verdict.error == NO_KEY:
            # The other platform still works, so the breaker stays closed and does not report this problem.
            self._keyless.log_failure(provider=self.name, detail=rejected.detail)
        return rejected


class _Ticket(msgspec.Struct):
    data: ExpoVerdict


class _Receipts(msgspec.Struct):
    data: dict[str, Any]


def _payload_bytes(request: bytes) -> int:
    """The size that the limit applies to. Android gets the title and the body twice: to show, and as data."""
    message = msgspec.json.decode(request)
    return len(request) + sum(len(msgspec.json.encode(message.get(part, ""))) for part in ("title", "body"))


def _encode_body(outbound: OutboundPush) -> bytes:
    content = outbound.content
    manner = outbound.content.manner
    fields: dict[str, Any] = {
        "to": outbound.target.token,
        "data": app_data(outbound),
        # Without this, Apple's offline devices would get nothing: Expo's default for them is 0.
        "ttl": time_to_live(outbound),
        "priority": _PRIORITY.get(urgency(outbound)),
    }
    if manner.silent:
        return msgspec.json.encode(present({**fields, "_contentAvailable": True}))
    shown = {
        "title": content.title,
        "body": content.body,
        "sound": manner.sound,
        "channelId": manner.android_channel,
        "badge": content.badge,
        "interruptionLevel": _LEVEL.get(urgency(outbound)),
        "richContent": {"image": content.image} if content.image else None,
        "mutableContent": True if content.image else None,
        "tag": tag(outbound),
        # For an offline device, Google only keeps a few of these apart. So only notifications that may
        # replace others have one.
        "collapseId": header_tag(outbound) if content.collapse_key else None,
    }
    return msgspec.json.encode(present({**fields, **shown}))
