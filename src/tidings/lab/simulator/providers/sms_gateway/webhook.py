"""The events of the gateway, in the format of the request that sent the message."""

from collections.abc import Mapping
from urllib.parse import urlencode

from tidings.lab.simulator.phones.messages import SmsOutcome, SmsReply
from tidings.lab.simulator.providers.events import EventPosting, EventTarget, json_posting
from tidings.lab.simulator.providers.sms import SmsEvent

_AGENT = "Tidings simulator"
_ERRORS: dict[SmsOutcome, str] = {
    "unreachable": "The phone is switched off",
    "unknown": "The number is not in use",
    "landline": "The number is a landline",
    "blocked": "The operator blocked the message",
    "expired": "The message expired",
}


class SmsGatewayTarget(EventTarget, frozen=True, kw_only=True, tag="sms-gateway"):
    """The gateway's delivery reports, unless a request names another address, and replies from phones."""


def report_fields(outcome: SmsOutcome) -> dict[str, str]:
    """The result of a message."""
    if outcome == "delivered":
        return {"status": "delivered", "error": ""}
    return {"status": "failed", "error": _ERRORS[outcome]}


def gateway_posting(fields: Mapping[str, str], *, as_form: bool) -> EventPosting:
    if not as_form:
        return json_posting(fields, agent=_AGENT)
    headers = {"Content-Type": "application/x-www-form-urlencoded", "User-Agent": _AGENT}
    return EventPosting(urlencode(fields).encode(), headers)


def gateway_reply(reply: SmsReply) -> SmsEvent:
    """A message from a phone. The gateway ignores keywords, so STOP blocks nothing.

    Without a receiver, the message goes to the address for reports about the message that it answers.
    """
    phone, reference = reply.phone, reply.reference
    fields = {"message_id": reference, "from": phone, "to": reply.answers.sender, "text": reply.text}

    def prepare(target: EventTarget | None) -> tuple[str, EventPosting] | None:
        url = target.url if target else reply.answers.report_url
        return (url, gateway_posting(fields, as_form=False)) if url else None

    return SmsEvent(
        provider=reply.provider, kind="received", phone=phone, reference=reference, prepare=prepare
    )
