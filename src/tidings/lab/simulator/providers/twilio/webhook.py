"""Twilio's signed requests: status callbacks, and messages from phones.

https://www.twilio.com/docs/messaging/guides/outbound-message-status-in-status-callbacks,
https://www.twilio.com/docs/messaging/guides/webhook-request and
https://www.twilio.com/docs/usage/webhooks/webhooks-security
"""

import hmac
from base64 import b64encode
from collections.abc import Iterator, Mapping
from urllib.parse import urlencode
from uuid import uuid4

from tidings.kit.ids import now
from tidings.lab.simulator.phones.messages import OptOuts, SmsReply, outcome_of
from tidings.lab.simulator.phones.parts import parts_of
from tidings.lab.simulator.providers.events import EventPosting, EventTarget
from tidings.lab.simulator.providers.http import API_KEY
from tidings.lab.simulator.providers.sms import SmsEvent
from tidings.lab.simulator.providers.twilio.errors import DELIVERY_ERRORS, UNSUBSCRIBED
from tidings.lab.simulator.providers.twilio.messages import ACCOUNT_SID, VERSION, TwilioMessage


class TwilioTarget(EventTarget, frozen=True, kw_only=True, tag="twilio"):
    """The address for messages from phones, and for the status callbacks of Messaging Services."""


def signed(url: str, fields: Mapping[str, str]) -> EventPosting:
    """A form with its signature, which covers the URL and the fields in the order of their names."""
    text = url + "".join(f"{name}{fields[name]}" for name in sorted(fields))
    digest = hmac.digest(API_KEY.encode(), text.encode(), "sha1")
    headers = {
        "Content-Type": "application/x-www-form-urlencoded",
        "User-Agent": "TwilioProxy/1.1",
        "I-Twilio-Idempotency-Token": str(uuid4()),
        "X-Twilio-Signature": b64encode(digest).decode(),
    }
    return EventPosting(urlencode(fields).encode(), headers)


def statuses_after(
    message: TwilioMessage, *, is_blocked: bool
) -> Iterator[tuple[str, tuple[int, str] | None]]:
    """The statuses after the first one, each with its error."""
    if is_blocked:
        yield "failed", UNSUBSCRIBED
        return
    if message.service_sid:
        yield "queued", None
    outcome = outcome_of(message.to)
    if outcome == "expired":
        yield "failed", DELIVERY_ERRORS[outcome]
        return
    yield "sent", None
    yield ("delivered", None) if outcome == "delivered" else ("undelivered", DELIVERY_ERRORS[outcome])


def status_fields(message: TwilioMessage) -> dict[str, str]:
    """The fields of a status callback."""
    fields = {"ErrorCode": str(message.error[0])} if message.error else {}
    if message.status in {"delivered", "undelivered"}:
        fields["RawDlrDoneDate"] = f"{now():%y%m%d%H%M}"
    fields |= {"SmsSid": message.sid, "SmsStatus": message.status, "MessageStatus": message.status}
    fields |= {"To": message.to, "MessageSid": message.sid, "AccountSid": ACCOUNT_SID}
    if message.service_sid:
        fields["MessagingServiceSid"] = message.service_sid
    return fields | {"From": message.sender, "ApiVersion": VERSION}


def twilio_reply(reply: SmsReply, opt_outs: OptOuts) -> SmsEvent:
    """A message from a phone. Twilio does not know in which city the simulated phones are."""
    sid = f"{'MM' if reply.pictures else 'SM'}{reply.reference}"
    service = reply.answers.custom.get("MessagingServiceSid")
    keyword = opt_outs.follow("twilio", service or reply.answers.sender, reply.phone, reply.text)
    places = {f"{side}{part}": "" for side in ("From", "To") for part in ("City", "State", "Zip", "Country")}
    fields = {
        **places,
        "SmsMessageSid": sid,
        "SmsSid": sid,
        "MessageSid": sid,
        "SmsStatus": "received",
        "NumMedia": str(reply.pictures),
        "NumSegments": str(len(parts_of(reply.text).parts)),
        "AccountSid": ACCOUNT_SID,
        "ApiVersion": VERSION,
        "From": reply.phone,
        "To": reply.answers.sender,
        "Body": reply.text,
    }
    fields |= {"MessagingServiceSid": service} if service else {}
    # This field belongs to Advanced Opt-Out, which only messaging services have.
    fields |= {"OptOutType": keyword} if keyword and service else {}
    media = f"https://api.twilio.example/{VERSION}/Accounts/{ACCOUNT_SID}/Messages/{sid}/Media"
    for index in range(reply.pictures):
        fields[f"MediaUrl{index}"] = f"{media}/ME{uuid4().hex}"
        fields[f"MediaContentType{index}"] = "image/jpeg"

    def prepare(target: EventTarget | None) -> tuple[str, EventPosting] | None:
        return (target.url, signed(target.url, fields)) if target else None

    return SmsEvent(provider="twilio", kind="received", phone=reply.phone, reference=sid, prepare=prepare)
