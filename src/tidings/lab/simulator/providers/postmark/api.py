"""Postmark's API for sending emails, alone or in a batch.

https://postmarkapp.com/developer/api/email-api, error codes: https://postmarkapp.com/developer/api/overview
"""

import asyncio
import re
from collections.abc import Iterator
from dataclasses import replace
from typing import Annotated, Any, Literal
from uuid import uuid4

import msgspec
from litestar import Request, Response, get, post
from litestar.di import NamedDependency
from msgspec import Meta

from tidings.kit.ids import now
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
    wait_header,
)
from tidings.lab.simulator.providers.mime import Mail, MailFile, compose

MAX_BYTES = 10 * 1024 * 1024
MAX_BATCH = 500
MAX_BATCH_BYTES = 50 * 1024 * 1024
MAX_RECIPIENTS = 50
MAX_SUBJECT = 2000
MAX_TAG = 1000
MAX_METADATA = 10
MAX_METADATA_NAME = 20
MAX_METADATA_VALUE = 80
INACTIVE_PREFIX = "inactive"
"""Recipients whose local part begins with this are inactive, as after a bounce or complaint."""
DELAYED_PREFIX = "delayed"
"""For such a recipient, the response is the one that Postmark sends while it may deliver late."""

_WORDS = {
    10: "Request does not contain a valid Server token.",
    100: "The Postmark API is offline for maintenance.",
    402: "Invalid JSON.",
    405: "You ran out of credits.",
    406: "The recipient is marked as inactive.",
    409: "The HTTP request does not have the Accept and Content-Type headers set to application/json.",
    410: "Too many batch messages.",
    412: "While your account is pending approval, all 'From' and 'To' addresses must be of the same domain.",
    413: "Your account has been disabled for sending.",
    429: "Rate limit exceeded.",
}
# https://postmarkapp.com/support/article/1180-what-does-errorcode-300-mean
_DOMAIN = re.compile(r"[A-Za-z0-9-]+(?:\.[A-Za-z0-9-]+)*")
_BY_STATUS = {401: 10, 422: 300, 429: 429, 503: 100}


class PostmarkFault(CodedFault, frozen=True, kw_only=True, tag_field="provider", tag="postmark"):
    """A fault of Postmark. `error` is its ErrorCode, such as 406 for an inactive recipient."""

    error: Annotated[int, Meta(ge=0, le=9999)] | Literal["invalid_recipient"] | None = None


class _Header(msgspec.Struct, frozen=True, rename="pascal"):
    name: str
    value: str


class _Attachment(msgspec.Struct, frozen=True):
    name: str = msgspec.field(name="Name")
    content: str = msgspec.field(name="Content")
    content_type: str = msgspec.field(name="ContentType")
    content_id: str | None = msgspec.field(name="ContentID", default=None)


class _Request(msgspec.Struct, frozen=True, rename="pascal"):
    from_: str | None = msgspec.field(name="From", default=None)
    to: str | None = None
    cc: str | None = None
    bcc: str | None = None
    reply_to: str | None = None
    subject: str | None = None
    tag: str | None = None
    html_body: str | None = None
    text_body: str | None = None
    headers: list[_Header] | None = None
    attachments: list[_Attachment] | None = None
    metadata: dict[str, str] | None = None
    message_stream: str | None = None


@post("/email", status_code=200, operation_id="sendWithPostmark", summary="Postmark: send an email")
async def send(request: Request[Any, Any, Any], responder: NamedDependency[ApiResponder]) -> Response[bytes]:
    """Send a single email. The server token is in X-Postmark-Server-Token."""
    email, answer = await asyncio.to_thread(_parse_email, await _body_of(request))
    reply = json_reply(200, answer)
    return await responder.serve_emails(request, PostmarkFault, [email], reply, refuse=_fault_error)


@post(
    "/email/batch",
    status_code=200,
    operation_id="sendBatchWithPostmark",
    summary="Postmark: send emails",
    request_max_body_size=MAX_BATCH_BYTES,
)
async def send_batch(
    request: Request[Any, Any, Any], responder: NamedDependency[ApiResponder]
) -> Response[bytes]:
    """Send up to 500 emails. The status is 200 even if some are rejected: each has its own result."""
    read = await asyncio.to_thread(_read_batch, await _body_of(request))

    def take(results: Iterator[ArrivedEmail | ApiError]) -> Reply:
        answers = []
        for result, (_, answer) in zip(results, read, strict=True):
            if isinstance(result, ArrivedEmail):
                responder.keep(result)
            answers.append(result.fields if isinstance(result, ApiError) else answer)
        return json_reply(200, answers)

    emails = [email for email, _ in read]
    return await responder.serve_batch(request, PostmarkFault, emails, refuse=_fault_error, take=take)


@get("/server", summary="Postmark: the server that the token belongs to")
async def server(request: Request[Any, Any, Any]) -> dict[str, Any]:
    """The server, with the fields that say whether it can send."""
    _check_token(request)
    return {"ID": 1, "Name": "Simulator", "SmtpApiActivated": True, "DeliveryType": "Live"}


def _check_token(request: Request[Any, Any, Any]) -> None:
    token = request.headers.get("x-postmark-server-token")
    if token is None:
        message = (
            "No Account or Server API tokens were supplied in the HTTP headers. Please add a header for "
            "either X-Postmark-Server-Token or X-Postmark-Account-Token in your HTTP requests."
        )
        raise _build_error(10, 401, message)
    if token != API_KEY:
        raise _build_error(10, 401)


async def _body_of(request: Request[Any, Any, Any]) -> bytes:
    _check_token(request)
    if request.content_type[0] != "application/json":
        raise _build_error(409)
    return await request.body()


def _read_batch(body: bytes) -> list[tuple[ArrivedEmail | ApiError, dict[str, object]]]:
    messages = _decode_body(body, list[msgspec.Raw])
    if len(messages) > MAX_BATCH:
        raise _build_error(410)
    read: list[tuple[ArrivedEmail | ApiError, dict[str, object]]] = []
    for message in messages:
        try:
            read.append(_parse_email(bytes(message)))
        except ApiError as error:
            read.append((error, {}))
    return read


def _decode_body[T](body: bytes, shape: type[T]) -> T:
    try:
        return requests.read_json(body, shape)
    except requests.UnreadableBody as error:
        raise _build_error(402) from error
    except requests.MisshapenBody as error:
        raise _build_error(403, 422, f"Cannot convert the field '{error.path}': {error.words}") from error


def _parse_email(body: bytes) -> tuple[ArrivedEmail, dict[str, object]]:
    asked = _decode_body(body, _Request)
    _check_request(asked)
    mail = _build_mail(asked)
    inactive = [address for address in mail.recipients if address.lower().startswith(INACTIVE_PREFIX)]
    recipients = tuple(address for address in mail.recipients if address not in inactive)
    if not recipients:
        message = (
            "You tried to send to recipient(s) that have been marked as inactive. Found inactive addresses: "
            f"{', '.join(inactive)}. Inactive recipients are ones that have generated a hard bounce, a spam "
            "complaint, or a manual suppression."
        )
        raise _build_error(406, 422, message)
    message_id = str(uuid4())
    taken = ArrivedEmail(
        provider="postmark",
        sender="pm_bounces@pm.mtasv.example",
        recipients=recipients,
        raw=_compose_raw_email(asked, mail, message_id),
        reference=message_id,
        custom=asked.metadata or {},
        tags=(asked.tag,) if asked.tag else (),
    )
    message = "OK"
    if inactive:
        message = f"Message OK, but will not deliver to these inactive addresses: {', '.join(inactive)}"
    answer: dict[str, object] = {"To": asked.to, "SubmittedAt": now().isoformat(), "MessageID": message_id}
    if any(address.lower().startswith(DELAYED_PREFIX) for address in recipients):
        # https://github.com/anymail/django-anymail/issues/392
        return taken, answer | {"Message": "Message accepted, but delivery may be delayed."}
    return taken, answer | {"ErrorCode": 0, "Message": message}


def _check_request(asked: _Request) -> None:
    if asked.text_body is None and asked.html_body is None:
        raise _build_error(300, 422, "Provide either email TextBody or HtmlBody or both.")
    if len(asked.subject or "") > MAX_SUBJECT:
        raise _build_error(300, 422, f"The 'Subject' may have {MAX_SUBJECT} characters at most.")
    if len(asked.tag or "") > MAX_TAG:
        raise _build_error(300, 422, f"The 'Tag' may have {MAX_TAG} characters at most.")
    metadata = asked.metadata or {}
    if len(metadata) > MAX_METADATA:
        raise _build_error(300, 422, f"There may be {MAX_METADATA} metadata fields at most.")
    for name, value in metadata.items():
        if len(name) > MAX_METADATA_NAME or len(value) > MAX_METADATA_VALUE:
            message = f"Metadata field '{name}' is longer than {MAX_METADATA_NAME} characters, or its value longer than {MAX_METADATA_VALUE}."  # noqa: E501 - one sentence
            raise _build_error(300, 422, message)
    for header in asked.headers or []:
        if not requests.HEADER_NAME.fullmatch(header.name):
            raise _build_error(300, 422, f"Invalid header name: '{header.name}'.")


def _build_mail(asked: _Request) -> Mail:
    senders = _parse_mailboxes("From", asked.from_)
    if len(senders) != 1:
        raise _build_error(300, 422, f"Invalid 'From' address: '{asked.from_ or ''}'.")
    mail = Mail(
        sender=senders[0],
        to=_parse_mailboxes("To", asked.to),
        cc=_parse_mailboxes("Cc", asked.cc),
        bcc=_parse_mailboxes("Bcc", asked.bcc),
        reply_to=_parse_mailboxes("ReplyTo", asked.reply_to),
        subject=asked.subject or "",
        text=asked.text_body,
        html=asked.html_body,
        headers=[(header.name, header.value) for header in asked.headers or []],
        files=list(_read_attachments(asked)),
    )
    if not mail.to:
        raise _build_error(300, 422, "Zero recipients specified")
    if len(mail.recipients) > MAX_RECIPIENTS:
        raise _build_error(300, 422, f"The message has more than {MAX_RECIPIENTS} recipients.")
    return mail


def _parse_mailboxes(field: str, text: str | None) -> list[requests.Mailbox]:
    if not text:
        return []
    try:
        found = requests.read_mailboxes(text)
    except ValueError as error:
        raise _build_error(300, 422, f"Error parsing '{field}': {_describe_illegal_address(text)}") from error
    for mailbox in found:
        if not _DOMAIN.fullmatch(mailbox.address.rpartition("@")[2]):
            raise _build_error(
                300, 422, f"Error parsing '{field}': {_describe_illegal_address(mailbox.address)}"
            )
    return found


def _describe_illegal_address(text: str) -> str:
    """Postmark's text for a list with an invalid address.

    https://postmarkapp.com/support/article/1180-what-does-errorcode-300-mean
    """
    name, at, domain = text.rpartition("@")
    if not at:
        return f"Illegal email address '{text}'. It must contain the '@' symbol."
    return f"Illegal email domain '{domain}' in address '{name}@{domain}'."


def _read_attachments(asked: _Request) -> Iterator[MailFile]:
    for file in asked.attachments or []:
        try:
            content = requests.read_base64(file.content)
        except ValueError as error:
            message = f"The content of the attachment '{file.name}' is not valid base64."
            raise _build_error(300, 422, message) from error
        if not content:
            raise _build_error(300, 422, "Zero-sized attachments not allowed.")
        inline = file.content_id.removeprefix("cid:") if file.content_id else None
        yield MailFile(file.name, file.content_type, content, inline)


def _compose_raw_email(asked: _Request, mail: Mail, message_id: str) -> bytes:
    given = {header.name.lower(): header.value for header in asked.headers or []}
    keeps = given.get("x-pm-keepid", "").lower() == "true"
    # https://postmarkapp.com/support/article/965-can-i-customize-the-message-id-header
    left_out = {"x-pm-keepid"} if keeps else {"x-pm-keepid", "message-id"}
    headers = [(name, value) for name, value in mail.headers if name.lower() not in left_out]
    try:
        return compose(replace(mail, headers=headers), f"<{message_id}@mtasv.net>")
    except ValueError as error:
        raise _build_error(300, 422, str(error)) from error


def _build_error(
    code: int, status: int = 422, message: str | None = None, *, retry_after: int | None = None
) -> ApiError:
    body = {"ErrorCode": code, "Message": message or _WORDS.get(code, phrase(status))}
    return ApiError(json_reply(status, body, wait_header(retry_after)))


def _fault_error(fault: PostmarkFault, status: int) -> ApiError:
    if fault.error == "invalid_recipient":
        return _build_error(300, status, f"Invalid 'To' address: '{fault.match or ''}'.")
    code = fault.error if fault.error is not None else _BY_STATUS.get(status, status)
    return _build_error(code, status, retry_after=fault.retry_after)


def _build_status_error(status: int, text: str) -> ApiError:
    return _build_error(_BY_STATUS.get(status, 300), status, text)


postmark_routes = provider_api(
    "/postmark", [send, send_batch, server], _build_status_error, max_body_bytes=MAX_BYTES
)
