"""Mailgun's API for messages, in parts or as MIME.

https://documentation.mailgun.com/docs/mailgun/api-reference/send/mailgun/messages
"""

import asyncio
import binascii
import re
import secrets
from base64 import b64decode
from collections.abc import AsyncIterator, Iterator, Sequence
from typing import Any, Literal

from litestar import Request, Response, post
from litestar.datastructures import FormMultiDict, UploadFile
from litestar.di import NamedDependency
from litestar.params import FromPath

from tidings.kit.ids import now
from tidings.lab.simulator.emails import ArrivedEmail
from tidings.lab.simulator.faults import CodedFault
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
from tidings.lab.simulator.providers.requests import HEADER_NAME, Mailbox, read_mailboxes

MAX_BYTES = 25 * 1024 * 1024
MAX_RECIPIENTS = 1000
MAX_VARIABLES_BYTES = 16 * 1024
_DOMAIN = re.compile(r"([a-z0-9-]+\.)+[a-z0-9-]+")
_MESSAGE_ID = re.compile(rb"(?im)^message-id:\s*<?([^>\s]+)")
_RECIPIENT_ERRORS = {
    "invalid_recipient": "'to' parameter is not a valid address.",
    # https://help.mailgun.com/hc/en-us/articles/217531258-Authorized-Recipients
    "unverified_recipient": "Sandbox subdomains only reach the authorized recipients of your account.",
}


class MailgunFault(CodedFault, frozen=True, kw_only=True, tag_field="provider", tag="mailgun"):
    """A fault of Mailgun's messages."""

    error: Literal["invalid_recipient", "unverified_recipient"] | None = None


@post(
    "/{domain:str}/messages",
    status_code=200,
    operation_id="sendWithMailgun",
    summary="Mailgun: send an email",
)
async def send(
    request: Request[Any, Any, Any], domain: FromPath[str], responder: NamedDependency[ApiResponder]
) -> Response[bytes]:
    """Send an email in parts."""
    form = await _read_authorised_form(request, domain)
    files = [file async for file in _read_attachments(form)]
    email = await asyncio.to_thread(_in_parts, form, files, domain)
    return await _serve_email(request, responder, email, form)


@post("/{domain:str}/messages.mime", status_code=200, summary="Mailgun: send an email as MIME")
async def send_mime(
    request: Request[Any, Any, Any], domain: FromPath[str], responder: NamedDependency[ApiResponder]
) -> Response[bytes]:
    """Send an email as MIME, in the field `message`."""
    form = await _read_authorised_form(request, domain)
    message = form.get("message")
    raw = await message.read() if isinstance(message, UploadFile) else str(message or "").encode()
    if not raw:
        raise _build_bad_request_error("'message' parameter is missing")
    recipients = [mailbox.address for mailbox in _parse_mailboxes(form, "to")]
    if not recipients:
        raise _build_bad_request_error("to parameter is missing")
    found = _MESSAGE_ID.search(raw)
    reference = found[1].decode("latin-1") if found else _new_message_id(domain)
    return await _serve_email(
        request, responder, _build_arrived_email(form, reference, recipients, raw, domain), form
    )


async def _read_authorised_form(request: Request[Any, Any, Any], domain: str) -> FormMultiDict:
    if not _may_send(request.headers.get("authorization", "")):
        raise ApiError(Reply(401, b"Forbidden", {}, "text/plain; charset=utf-8"))
    if not _DOMAIN.fullmatch(domain.lower()):
        raise _build_error(404, f"Domain not found: {domain}")
    return await request.form()


def _may_send(authorization: str) -> bool:
    scheme, _, encoded = authorization.partition(" ")
    try:
        return scheme.lower() == "basic" and b64decode(encoded).decode() == f"api:{API_KEY}"
    except binascii.Error, UnicodeDecodeError:
        return False


async def _serve_email(
    request: Request[Any, Any, Any], responder: ApiResponder, email: ArrivedEmail, form: FormMultiDict
) -> Response[bytes]:
    # Test mode: the request is checked, but no email is sent.
    is_test_mode = form.get("o:testmode") in {"yes", "true", "True"}
    reply = json_reply(200, {"id": f"<{email.reference}>", "message": "Queued. Thank you."})
    return await responder.serve_emails(
        request, MailgunFault, [email], reply, refuse=_fault_error, is_test=is_test_mode
    )


def _in_parts(form: FormMultiDict, files: Sequence[MailFile], domain: str) -> ArrivedEmail:
    senders = _parse_mailboxes(form, "from")
    if len(senders) != 1:
        raise _build_bad_request_error("from parameter is missing")
    mail = Mail(
        sender=senders[0],
        to=_parse_mailboxes(form, "to"),
        cc=_parse_mailboxes(form, "cc"),
        bcc=_parse_mailboxes(form, "bcc"),
        subject=_read_text_field(form, "subject") or "",
        text=_read_text_field(form, "text"),
        html=_read_text_field(form, "html"),
        headers=list(_read_headers(form)),
        files=files,
    )
    if not mail.to:
        raise _build_bad_request_error("to parameter is missing")
    if not (mail.text or mail.html):
        raise _build_bad_request_error(
            "Need at least one of 'text', 'html', 'amp-html' or 'template' parameters specified"
        )
    given = {name.lower(): value for name, value in mail.headers}
    reference = given.get("message-id", "").strip("<> ") or _new_message_id(domain)
    try:
        raw = compose(mail, f"<{reference}>")
    except ValueError as error:
        raise _build_bad_request_error(str(error)) from error
    return _build_arrived_email(form, reference, mail.recipients, raw, domain)


def _build_arrived_email(
    form: FormMultiDict, reference: str, recipients: Sequence[str], raw: bytes, domain: str
) -> ArrivedEmail:
    if len(recipients) > MAX_RECIPIENTS:
        raise _build_bad_request_error(f"to, cc and bcc may name {MAX_RECIPIENTS} recipients at most")
    custom = {name[2:]: str(value) for name, value in form.multi_items() if name.startswith("v:")}
    if sum(len(name) + len(value) for name, value in custom.items()) > MAX_VARIABLES_BYTES:
        raise _build_bad_request_error("The custom variables are larger than 16 KB")
    return ArrivedEmail(
        provider="mailgun",
        sender=f"bounce+{secrets.token_hex(6)}@{domain}",
        recipients=tuple(recipients),
        raw=raw,
        reference=reference,
        custom=custom,
        tags=tuple(str(value) for value in form.getall("o:tag", [])),
    )


def _parse_mailboxes(form: FormMultiDict, field: str) -> list[Mailbox]:
    try:
        return [mailbox for text in form.getall(field, []) if text for mailbox in read_mailboxes(str(text))]
    except ValueError as error:
        raise _build_bad_request_error(
            f"'{field}' parameter is not a valid address. please check documentation"
        ) from error


def _read_headers(form: FormMultiDict) -> Iterator[tuple[str, str]]:
    for field, value in form.multi_items():
        name = field[2:]
        if not field.startswith("h:"):
            continue
        if not HEADER_NAME.fullmatch(name):
            raise _build_bad_request_error(f"'{field}' is not a valid header name")
        yield name, str(value)


async def _read_attachments(form: FormMultiDict) -> AsyncIterator[MailFile]:
    for field in ("attachment", "inline"):
        for upload in form.getall(field, []):
            if not isinstance(upload, UploadFile):
                raise _build_bad_request_error(f"'{field}' has to be a file")
            name = upload.filename
            cid = name if field == "inline" else None
            yield MailFile(name, upload.content_type, await upload.read(), cid)


def _read_text_field(form: FormMultiDict, field: str) -> str | None:
    value = form.get(field)
    return None if value is None else str(value)


def _new_message_id(domain: str) -> str:
    return f"{now():%Y%m%d%H%M%S}.{secrets.token_hex(8)}@{domain}"


def _build_bad_request_error(message: str) -> ApiError:
    return _build_error(400, message)


def _build_error(status: int, message: str, *, retry_after: int | None = None) -> ApiError:
    headers = rate_headers(retry_after, prefix="X-RateLimit-")
    return ApiError(json_reply(status, {"message": message}, headers))


def _fault_error(fault: MailgunFault, status: int) -> ApiError:
    if fault.error is not None:
        return _build_error(status, _RECIPIENT_ERRORS[fault.error])
    if status == 401:  # noqa: PLR2004 - the only body that is not JSON
        return ApiError(Reply(401, b"Forbidden", {}, "text/plain; charset=utf-8"))
    return _build_error(status, phrase(status), retry_after=fault.retry_after)


mailgun_routes = provider_api("/mailgun/v3", [send, send_mime], _build_error, max_body_bytes=MAX_BYTES)
