"""An SMS gateway without a standard, as many companies and countries have their own.

Its API is one address that takes a form or JSON, and reports most errors with status 200. Its events have the
format of the request that sent the message.
"""

import re
from collections.abc import Mapping
from typing import Annotated, Any
from urllib.parse import urlencode
from uuid import uuid4

import msgspec
from litestar import Request, Response, post
from litestar.di import NamedDependency
from msgspec import Meta

from tidings.lab.simulator.faults import SmsFault
from tidings.lab.simulator.phones.messages import OWN_NUMBER, ArrivedSms, SmsOutcome, SmsReply, outcome_of
from tidings.lab.simulator.phones.parts import parts_of
from tidings.lab.simulator.providers.events import EventPosting, EventTarget, json_posting
from tidings.lab.simulator.providers.http import (
    API_KEY,
    ApiError,
    Reply,
    json_reply,
    phrase,
    provider_api,
    wait_header,
)
from tidings.lab.simulator.providers.requests import MisshapenBody, UnreadableBody, read_json
from tidings.lab.simulator.providers.sms import SmsEvent, SmsResponder

LONGEST = 1600
_AGENT = "Tidings simulator"
_ERRORS: dict[SmsOutcome, str] = {
    "unreachable": "The phone is switched off",
    "unknown": "The number is not in use",
    "landline": "The number is a landline",
    "blocked": "The operator blocked the message",
    "expired": "The message expired",
}
_NUMBER = re.compile(r"\+?[1-9][0-9]{6,14}")
_URL = re.compile(r"https?://[^/\s]\S*")


class SmsGatewayFault(SmsFault, frozen=True, kw_only=True, tag_field="provider", tag="sms-gateway"):
    """A fault of the SMS gateway. With an `error`, the status is 200 by default."""

    error: (
        Annotated[
            str, Meta(min_length=1, max_length=200, description="respond with this error, and send nothing")
        ]
        | None
    ) = None

    @property
    def refusal(self) -> int | None:
        """The status with which the message is rejected."""
        return 200 if self.error and self.status is None else self.status


class _Request(msgspec.Struct, frozen=True, kw_only=True):
    to: str = ""
    sender: str = msgspec.field(name="from", default="")
    text: str = ""
    id: str = ""
    report_url: str = ""


@post("/gateway", status_code=200, operation_id="sendWithSmsGateway", summary="SMS gateway: send a message")
async def send(
    request: Request[Any, Any, Any], sms_responder: NamedDependency[SmsResponder]
) -> Response[bytes]:
    """Send a text message.

    The fields are `to`, `from`, `text`, `id` (your own id, which reports repeat) and `report_url`. With
    `?format=text`, the response is a line of text.
    """
    if request.headers.get("authorization") not in {None, f"Bearer {API_KEY}"}:
        raise _build_error(request, "Invalid key", status=401)
    as_form = request.content_type[0] != "application/json"
    asked = await _parse_request(request, as_form=as_form)
    sms = ArrivedSms(
        provider="sms-gateway",
        sender=asked.sender or OWN_NUMBER,
        to=asked.to,
        text=asked.text,
        reference=uuid4().hex,
        custom={"id": asked.id} if asked.id else {},
        report_url=asked.report_url or None,
    )

    outcome = outcome_of(asked.to)
    result = {"status": "failed" if outcome in _ERRORS else "delivered", "error": _ERRORS.get(outcome, "")}

    def report(target: EventTarget | None) -> tuple[str, EventPosting] | None:
        url = sms.report_url or (target.url if target else None)
        fields = {"id": asked.id, "message_id": sms.reference, "to": asked.to, **result}
        return (url, _build_posting(fields, as_form=as_form)) if url else None

    event = SmsEvent(
        provider="sms-gateway", kind=outcome, phone=sms.to, reference=sms.reference, prepare=report
    )
    return await sms_responder.serve(
        request,
        SmsGatewayFault,
        sms,
        refuse=lambda fault, status: _build_error(
            request, fault.error or phrase(status), status=status, retry_after=fault.retry_after
        ),
        take=lambda: _build_accepted_response(request, sms),
        events=lambda: [event],
    )


async def _parse_request(request: Request[Any, Any, Any], *, as_form: bool) -> _Request:
    try:
        if as_form:
            asked = msgspec.convert(dict(await request.form()), _Request)
        else:
            asked = read_json(await request.body(), _Request)
    except (UnreadableBody, MisshapenBody, msgspec.ValidationError) as error:
        raise _build_error(request, "Invalid request") from error
    if not _NUMBER.fullmatch(asked.to):
        raise _build_error(request, "Invalid number")
    if not asked.text or len(asked.text) > LONGEST:
        raise _build_error(request, "Empty text" if not asked.text else "Text too long")
    if asked.report_url and not _URL.fullmatch(asked.report_url):
        raise _build_error(request, "Invalid report_url")
    return asked


def _build_accepted_response(request: Request[Any, Any, Any], sms: ArrivedSms) -> Reply:
    if _wants_text(request):
        return Reply(200, f"OK {sms.reference}\n".encode(), media_type="text/plain")
    parts = len(parts_of(sms.text).parts)
    return json_reply(200, {"status": "accepted", "message_id": sms.reference, "parts": parts})


def _wants_text(request: Request[Any, Any, Any]) -> bool:
    return request.query_params.get("format") == "text"


def _build_error(
    request: Request[Any, Any, Any], message: str, *, status: int = 200, retry_after: int | None = None
) -> ApiError:
    headers = wait_header(retry_after)
    if _wants_text(request):
        return ApiError(Reply(status, f"ERROR {message}\n".encode(), headers, "text/plain"))
    return ApiError(json_reply(status, {"status": "error", "error": message}, headers))


def _build_status_error(status: int, text: str) -> ApiError:
    return ApiError(json_reply(status, {"status": "error", "error": text}))


sms_gateway_routes = provider_api("/sms", [send], _build_status_error)


class SmsGatewayTarget(EventTarget, frozen=True, kw_only=True, tag="sms-gateway"):
    """The gateway's delivery reports, unless a request names another address, and replies from phones."""


def _build_posting(fields: Mapping[str, str], *, as_form: bool) -> EventPosting:
    if not as_form:
        return json_posting(fields, agent=_AGENT)
    headers = {"Content-Type": "application/x-www-form-urlencoded", "User-Agent": _AGENT}
    return EventPosting(urlencode(fields).encode(), headers)


def gateway_reply(reply: SmsReply) -> SmsEvent:
    """A message from a phone. The gateway ignores keywords, so STOP blocks nothing.

    Without a receiver, the message goes to the address for reports about the message that it answers.
    """
    phone = reply.phone
    reference = reply.reference
    fields = {"message_id": reference, "from": phone, "to": reply.answers.sender, "text": reply.text}

    def prepare(target: EventTarget | None) -> tuple[str, EventPosting] | None:
        url = target.url if target else reply.answers.report_url
        return (url, _build_posting(fields, as_form=False)) if url else None

    return SmsEvent(
        provider="sms-gateway", kind="received", phone=phone, reference=reference, prepare=prepare
    )
