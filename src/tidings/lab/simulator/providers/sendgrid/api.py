"""SendGrid's API v3 for sending emails.

https://www.twilio.com/docs/sendgrid/api-reference/mail-send/mail-send, limits and texts of the errors:
https://www.twilio.com/docs/sendgrid/api-reference/mail-send/errors
"""

import asyncio
import secrets
from typing import Any, Literal

from litestar import Request, Response, get, post
from litestar.di import NamedDependency

from tidings.lab.simulator.emails import ArrivedEmail
from tidings.lab.simulator.faults import CodedFault
from tidings.lab.simulator.providers import requests
from tidings.lab.simulator.providers.http import (
    API_KEY,
    ApiError,
    ApiResponder,
    Reply,
    json_reply,
    phrase,
    provider_api,
    rate_headers,
)
from tidings.lab.simulator.providers.mime import Mail, MailFile, compose
from tidings.lab.simulator.providers.sendgrid.request import (
    Person,
    Personalization,
    SendGridAttachment,
    SendGridRequest,
    SendGridViolation,
    violations,
)

MAX_BYTES = 30 * 1024 * 1024
_SENDER = (
    "The from address does not match a verified Sender Identity. Mail cannot be sent until this error is "
    "resolved. Visit https://sendgrid.com/docs/for-developers/sending-email/sender-identity/ to see the "
    "Sender Identity requirements"
)
_WORDS = {
    401: "The provided authorization grant is invalid, expired, or revoked",
    403: _SENDER,
    413: "The payload is too large: a message may have 30 MB at most.",
    429: "too many requests",
    451: "The email cannot be sent because of data residency restrictions",
}


class SendGridFault(CodedFault, frozen=True, kw_only=True, tag_field="provider", tag="sendgrid"):
    """A fault of SendGrid's mail send."""

    error: Literal["invalid_recipient"] | None = None


@post("/mail/send", status_code=202, operation_id="sendWithSendGrid", summary="SendGrid: send an email")
async def send(request: Request[Any, Any, Any], responder: NamedDependency[ApiResponder]) -> Response[bytes]:
    """Send an email. The response has no body, but the id in X-Message-Id."""
    _check_key(request)
    if request.content_type[0] != "application/json":
        raise _build_violation_error(415, SendGridViolation("Content-Type should be application/json."))
    body = await request.body()
    message_id = secrets.token_urlsafe(16)
    asked, emails = await asyncio.to_thread(_parse_request, body, message_id)
    reply = Reply(200, b"") if asked.is_sandboxed else Reply(202, b"", {"X-Message-Id": message_id})
    return await responder.serve_emails(
        request, SendGridFault, emails, reply, refuse=_fault_error, is_test=asked.is_sandboxed
    )


@get("/scopes", summary="SendGrid: what the key may do")
async def scopes(request: Request[Any, Any, Any]) -> dict[str, list[str]]:
    """The scopes of the key."""
    _check_key(request)
    return {"scopes": ["mail.send"]}


def _check_key(request: Request[Any, Any, Any]) -> None:
    if request.headers.get("authorization") != f"Bearer {API_KEY}":
        raise _build_status_error(401)


def _parse_request(body: bytes, message_id: str) -> tuple[SendGridRequest, list[ArrivedEmail]]:
    try:
        asked = requests.read_json(body, SendGridRequest)
    except requests.UnreadableBody as error:
        raise _build_status_error(400) from error
    except requests.MisshapenBody as error:
        unknown = error.unknown and f"Additional property {error.unknown} is not allowed"
        message = unknown or f"Invalid type. {error.words}"
        raise _build_violation_error(400, SendGridViolation(message, error.path)) from error
    if wrong := list(violations(asked)):
        raise _build_violation_error(400, *wrong)
    try:
        return asked, [_build_arrived_email(asked, each, message_id) for each in asked.personalizations]
    except ValueError as error:
        raise _build_violation_error(400, SendGridViolation(str(error))) from error


def _build_arrived_email(
    asked: SendGridRequest, personalization: Personalization, message_id: str
) -> ArrivedEmail:
    by_type = {block.type: block.value for block in asked.content}
    replies = asked.reply_to_list or ([asked.reply_to] if asked.reply_to else [])
    mail = Mail(
        sender=_build_mailbox(personalization.sender or asked.sender or Person()),
        to=[_build_mailbox(person) for person in personalization.to],
        cc=[_build_mailbox(person) for person in personalization.cc],
        bcc=[_build_mailbox(person) for person in personalization.bcc],
        reply_to=[_build_mailbox(person) for person in replies],
        subject=personalization.subject or asked.subject,
        text=by_type.get("text/plain"),
        html=by_type.get("text/html"),
        headers=list((asked.headers | personalization.headers).items()),
        files=[_read_attachment(file) for file in asked.attachments],
    )
    return ArrivedEmail(
        provider="sendgrid",
        sender=f"bounces+{message_id}@em.sendgrid.example",
        recipients=mail.recipients,
        raw=compose(mail, f"<{message_id}@geopod-ismtpd-1>"),
        reference=message_id,
        custom=asked.custom_args | personalization.custom_args,
        tags=tuple(asked.categories),
        bypassed=asked.bypassed,
    )


def _build_mailbox(person: Person) -> requests.Mailbox:
    return requests.Mailbox(person.email, person.name)


def _read_attachment(file: SendGridAttachment) -> MailFile:
    content_id = file.content_id if file.disposition == "inline" else None
    return MailFile(file.filename, file.type, requests.read_base64(file.content), content_id)


def _build_violation_error(status: int, *violations: SendGridViolation) -> ApiError:
    return ApiError(json_reply(status, {"errors": violations}))


def _build_status_error(status: int, retry_after: int | None = None) -> ApiError:
    field = "from" if status == 403 else None  # noqa: PLR2004 - the error about the sender
    violation = SendGridViolation(_WORDS.get(status, phrase(status)), field)
    headers = rate_headers(retry_after, prefix="X-RateLimit-")
    return ApiError(json_reply(status, {"errors": [violation]}, headers))


def _fault_error(fault: SendGridFault, status: int) -> ApiError:
    if fault.error == "invalid_recipient":
        return _build_violation_error(
            status, SendGridViolation("The address is not valid.", "personalizations.0.to.0.email")
        )
    return _build_status_error(status, fault.retry_after)


sendgrid_routes = provider_api(
    "/sendgrid/v3",
    [send, scopes],
    lambda status, _: _build_status_error(status),
    max_body_bytes=MAX_BYTES,
    bearer=True,
)
