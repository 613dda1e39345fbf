"""Sends a reply from a phone through the provider of the original text message."""

from typing import Annotated
from uuid import uuid4

import msgspec
from litestar.di import NamedDependency
from litestar.params import JSONBody
from msgspec import Meta

from tidings.kit.errors import Conflict, NotFound
from tidings.kit.http.routes import Routes
from tidings.kit.ids import now
from tidings.lab.simulator.phones.messages import (
    OptOuts,
    ReplyJournal,
    SmsProvider,
    SmsReply,
    TextMessages,
    digits,
    is_number,
)
from tidings.lab.simulator.providers.aws.sns import Sns
from tidings.lab.simulator.providers.aws_sms.webhook import aws_sms_reply
from tidings.lab.simulator.providers.sms import SmsResponder
from tidings.lab.simulator.providers.sms_gateway import gateway_reply
from tidings.lab.simulator.providers.twilio.webhook import twilio_reply


class NewReply(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A reply from a phone. It goes to the sender `to`, by default to that of the last text message.

    Only Twilio forwards its number of `pictures`, as URLs that lead nowhere.
    """

    phone: str = msgspec.field(name="from")
    text: Annotated[str, Meta(max_length=1600)]
    to: str | None = None
    pictures: Annotated[int, Meta(ge=0, le=10)] = 0

    def __post_init__(self) -> None:
        if not self.text and not self.pictures:
            raise ValueError("A reply needs a `text` or `pictures`")


class SentReply(msgspec.Struct, frozen=True, kw_only=True):
    """A reply that was sent. `receiver` is the address to which the provider forwards it, if there is one."""

    provider: SmsProvider
    to: str
    reference: str
    receiver: str | None


routes = Routes("/api/sms/replies", tags=["sms"], security=[{}])


@routes.post(status_code=202, summary="Reply to a text message from its phone")
async def reply(
    *,
    data: JSONBody[NewReply],
    messages: TextMessages,
    replies: NamedDependency[ReplyJournal],
    opt_outs: NamedDependency[OptOuts],
    sns: NamedDependency[Sns],
    sms_responder: NamedDependency[SmsResponder],
) -> SentReply:
    """Send the reply in the background. Providers block numbers that send STOP, until they send START."""
    phone = digits(data.phone)
    received = messages.newest(lambda sms: digits(sms.to) == phone and data.to in {None, sms.sender})
    if not received:
        message = (
            "This phone has no text message from this sender" if data.to else "This phone has no text message"
        )
        raise NotFound(message, code="unknown_phone")
    answered = received[1]
    if not is_number(answered.sender):
        message = f"`{answered.sender}` is a name. A phone can only reply to a number"
        raise Conflict(message, code="no_number_to_answer")
    sent = SmsReply(
        sent_at=now(),
        phone=answered.to,
        text=data.text,
        reference=uuid4().hex,
        answers=answered,
        pictures=data.pictures,
    )
    replies.add(sent)
    match answered.provider:
        case "sms-gateway":
            event = gateway_reply(sent)
        case "twilio":
            event = twilio_reply(sent, opt_outs)
        case "aws-sms":
            event = aws_sms_reply(sent, opt_outs, sns)
    receiver = sms_responder.receive(event)
    return SentReply(
        provider=answered.provider, to=answered.sender, reference=sent.reference, receiver=receiver
    )
