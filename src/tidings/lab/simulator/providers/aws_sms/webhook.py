"""The events of AWS End User Messaging, and messages from phones, both through SNS.

https://docs.aws.amazon.com/sms-voice/latest/userguide/configuration-sets-event-format.html and
https://docs.aws.amazon.com/sms-voice/latest/userguide/two-way-sms-payload.html
"""

from collections.abc import Iterator, Mapping
from datetime import datetime
from typing import Any, Final
from uuid import UUID, uuid4

from tidings.kit.ids import now
from tidings.lab.simulator.phones.messages import ArrivedSms, OptOuts, SmsOutcome, SmsReply, outcome_of
from tidings.lab.simulator.phones.parts import parts_of
from tidings.lab.simulator.providers.aws.sns import Sns, SnsTarget
from tidings.lab.simulator.providers.events import EventPosting, EventTarget
from tidings.lab.simulator.providers.sms import SmsEvent

OPT_OUT_LIST: Final = "Default"
PRICE_OF_PART: Final = 0.00645
"""US dollars, for each country."""

_STATUSES: Final[dict[SmsOutcome, tuple[str, str]]] = {
    "delivered": ("DELIVERED", "Message has been accepted by phone"),
    "unreachable": ("UNREACHABLE", "Phone is currently unreachable/unavailable"),
    "unknown": ("INVALID", "Phone number is invalid"),
    "landline": ("INVALID", "Phone number is not able to receive messages"),
    "blocked": ("BLOCKED", "Phone carrier has blocked this message"),
    "expired": ("TTL_EXPIRED", "Message has expired"),
}


class AwsSmsTarget(SnsTarget, frozen=True, kw_only=True, tag="aws-sms"):
    """The SNS topic of each configuration set and of each number's incoming messages."""


def aws_sms_events(sms: ArrivedSms, sns: Sns) -> Iterator[SmsEvent]:
    """The events after a message was accepted. Only the last one is final."""
    pending = ("PENDING", "Message is in progress")
    for status, text in (pending, _STATUSES[outcome_of(sms.to)]):
        content = _build_status_content(sms, status, text)
        yield _build_event(sns, content, kind=content["eventType"], phone=sms.to, reference=sms.reference)


def aws_sms_reply(reply: SmsReply, opt_outs: OptOuts, sns: Sns) -> SmsEvent:
    """A message from a phone. STOP adds it to the opt-out list."""
    opt_outs.follow("aws-sms", OPT_OUT_LIST, reply.phone, reply.text)
    content = {
        "originationNumber": reply.phone,
        "destinationNumber": reply.answers.sender,
        "messageKeyword": "",
        "messageBody": reply.text,
        "inboundMessageId": str(UUID(reply.reference)),
        "previousPublishedMessageId": reply.answers.reference,
    }
    return _build_event(sns, content, kind="received", phone=reply.phone, reference=reply.reference)


def _build_event(sns: Sns, content: Mapping[str, Any], *, kind: str, phone: str, reference: str) -> SmsEvent:
    message_id = uuid4()

    def prepare(target: EventTarget | None) -> tuple[str, EventPosting] | None:
        if not isinstance(target, AwsSmsTarget) or not sns.is_confirmed(target.topic_arn):
            return None
        return target.url, sns.notify(target.topic_arn, message_id, content)

    return SmsEvent(provider="aws-sms", kind=kind, phone=phone, reference=reference, prepare=prepare)


def _build_status_content(sms: ArrivedSms, status: str, text: str) -> dict[str, Any]:
    arrived = parts_of(sms.text)
    count = len(arrived.parts)
    return {
        "eventType": f"TEXT_{status}",
        "eventVersion": "1.0",
        "eventTimestamp": _convert_to_milliseconds(now()),
        "isFinal": status != "PENDING",
        "originationPhoneNumber": sms.sender,
        "destinationPhoneNumber": sms.to,
        "isInternationalSend": False,
        "messageId": sms.reference,
        "messageRequestTimestamp": _convert_to_milliseconds(sms.received_at),
        "messageEncoding": "GSM" if arrived.encoding == "GSM-7" else "Unicode",
        "messageType": "TRANSACTIONAL",
        "messageStatus": status,
        "messageStatusDescription": text,
        **({"context": sms.custom} if sms.custom else {}),
        "totalMessageParts": count,
        "totalMessagePrice": round(count * PRICE_OF_PART, 5),
        "totalCarrierFee": 0.0,
    }


def _convert_to_milliseconds(moment: datetime) -> int:
    return int(moment.timestamp() * 1000)
