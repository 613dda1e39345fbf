"""Resend's API for sending emails, with its idempotency keys.

https://resend.com/docs/api-reference/emails/send-email, https://resend.com/docs/api-reference/errors,
https://resend.com/docs/dashboard/emails/idempotency-keys,
https://resend.com/docs/api-reference/emails/send-batch-emails
"""

import asyncio
import hashlib
import re
from collections.abc import Callable, Iterator
from datetime import timedelta
from mimetypes import MimeTypes
from typing import Annotated, Any, Literal
from uuid import uuid4

import msgspec
from cachetools import TTLCache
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
)
from tidings.lab.simulator.providers.mime import Mail, MailFile, compose

MAX_BYTES = 40 * 1024 * 1024
MAX_RECIPIENTS = 50
MAX_BATCH = 100
MAX_KEY = 256
KEY_LIFETIME = timedelta(hours=24)
MAX_KEYS = 100_000
_TYPES = MimeTypes()
_TAG = re.compile(r"[A-Za-z0-9_-]{1,256}")

# name -> (status, text)
_ERRORS = {
    "application_error": (500, "An unexpected error occurred."),
    "concurrent_idempotent_requests": (
        409,
        "Same idempotency key used while original request is still in progress.",
    ),
    "daily_quota_exceeded": (429, "You have reached your daily email sending quota."),
    "internal_server_error": (500, "An unexpected error occurred."),
    "invalid_api_key": (403, "API key is invalid"),
    "invalid_idempotency_key": (400, "The key must be between 1-256 chars."),
    "invalid_idempotent_request": (409, "Same idempotency key used with a different request payload."),
    "missing_api_key": (401, "Missing API key in the authorization header."),
    "monthly_quota_exceeded": (429, "You have reached your monthly email sending quota."),
    "rate_limit_exceeded": (429, "Too many requests. You can only make 5 requests per second."),
    "restricted_api_key": (401, "This API key is restricted to only send emails."),
    "security_error": (451, "We may have found a security issue with the request."),
}
# https://resend.com/docs/knowledge-base/403-error-domain-mismatch
_UNVERIFIED = "The example.com domain is not verified. Please, add and verify your domain"
_RECIPIENT_ERRORS = {
    "invalid_recipient": "Invalid `to` field. The address cannot get emails.",
    "unverified_recipient": "You can only send testing emails to your own address until you verify a domain.",
}
"""Both have the name `validation_error`."""
_BY_STATUS = {
    401: "missing_api_key",
    403: "invalid_api_key",
    409: "concurrent_idempotent_requests",
    429: "rate_limit_exceeded",
    451: "security_error",
    500: "internal_server_error",
}

People = str | list[str]
_BATCH: Any = Annotated[list[dict[str, Any]], msgspec.Meta(min_length=1, max_length=MAX_BATCH)]

# https://resend.com/docs/api-reference/errors
ResendError = Literal[
    "application_error",
    "concurrent_idempotent_requests",
    "daily_quota_exceeded",
    "internal_server_error",
    "invalid_api_key",
    "invalid_attachment",
    "invalid_from_address",
    "invalid_recipient",
    "missing_required_field",
    "monthly_quota_exceeded",
    "rate_limit_exceeded",
    "restricted_api_key",
    "security_error",
    "unverified_recipient",
    "validation_error",
]


class ResendFault(CodedFault, frozen=True, kw_only=True, tag_field="provider", tag="resend"):
    """A fault of Resend. If a status has several errors, `error` is the error's name."""

    error: ResendError | None = None


class _Attachment(msgspec.Struct, frozen=True):
    filename: str | None = None
    content: str | None = None
    path: str | None = None
    content_type: str | None = None
    content_id: str | None = None


class _Tag(msgspec.Struct, frozen=True):
    name: str
    value: str


class _Request(msgspec.Struct, frozen=True, kw_only=True):
    sender: str | None = msgspec.field(default=None, name="from")
    to: People | None = None
    subject: str | None = None
    cc: People = []
    bcc: People = []
    reply_to: People = []
    text: str | None = None
    html: str | None = None
    headers: dict[str, str] = {}
    attachments: list[_Attachment] = []
    tags: Annotated[list[_Tag], msgspec.Meta(max_length=75)] = []


class IdempotencyKeys:
    """Remembers the request and the response for each key for a day."""

    def __init__(self) -> None:
        self._kept: TTLCache[str, tuple[bytes, Reply]] = TTLCache(MAX_KEYS, KEY_LIFETIME.total_seconds())

    def once(self, key: str | None, body: bytes, take: Callable[[], Reply]) -> Reply:
        """The earlier response to this key and body, or otherwise the result of `take`.

        Raises:
            ApiError: the key was used for another request.
        """
        if key is None:
            return take()
        fingerprint = hashlib.sha256(body).digest()
        known, reply = self._kept.get(key) or self._kept.setdefault(key, (fingerprint, take()))
        if known != fingerprint:
            raise _build_error("invalid_idempotent_request")
        return reply


@post("/emails", status_code=200, operation_id="sendWithResend", summary="Resend: send an email")
async def send(
    request: Request[Any, Any, Any],
    responder: NamedDependency[ApiResponder],
    idempotency_keys: NamedDependency[IdempotencyKeys],
) -> Response[bytes]:
    """Send Email."""
    _check_key(request.headers.get("authorization", ""))
    key = _idempotency_key(request)
    body = await request.body()
    email, sendable = await asyncio.to_thread(_parse_email, body)

    def take() -> Reply:
        if sendable:
            responder.keep(email)
        return json_reply(200, {"id": email.reference})

    return await responder.serve(
        request,
        ResendFault,
        email.recipients,
        refuse=_fault_error,
        take=lambda: idempotency_keys.once(key, body, take),
        email=email.raw,
    )


@post("/emails/batch", status_code=200, operation_id="sendBatchWithResend", summary="Resend: send emails")
async def send_batch(
    request: Request[Any, Any, Any],
    responder: NamedDependency[ApiResponder],
    idempotency_keys: NamedDependency[IdempotencyKeys],
) -> Response[bytes]:
    """Send up to 100 emails. One invalid email rejects all, unless `x-batch-validation` is `permissive`."""
    _check_key(request.headers.get("authorization", ""))
    key = _idempotency_key(request)
    body = await request.body()
    is_permissive = request.headers.get("x-batch-validation") == "permissive"

    def take(results: list[ArrivedEmail | ApiError]) -> Reply:
        errors = {index: one for index, one in enumerate(results) if isinstance(one, ApiError)}
        if errors and not is_permissive:
            raise errors[min(errors)]
        emails = [one for one in results if isinstance(one, ArrivedEmail)]
        for email in emails:
            responder.keep(email)
        listed = [{"index": index, "message": error.fields["message"]} for index, error in errors.items()]
        answer = {"data": [{"id": email.reference} for email in emails]}
        return json_reply(200, {**answer, "errors": listed} if is_permissive else answer)

    return await responder.serve_batch(
        request,
        ResendFault,
        await asyncio.to_thread(_read_batch, body),
        refuse=_fault_error,
        take=lambda results: idempotency_keys.once(key, body, lambda: take(list(results))),
    )


@get("/domains", summary="Resend: the sending domains")
async def domains(request: Request[Any, Any, Any]) -> dict[str, Any]:
    """An empty list, because the simulator allows every domain."""
    _check_key(request.headers.get("authorization", ""))
    return {"object": "list", "has_more": False, "data": []}


def _check_key(authorization: str) -> None:
    scheme, _, key = authorization.partition(" ")
    if scheme.lower() != "bearer" or not key:
        raise _build_error("missing_api_key")
    if key != API_KEY:
        raise _build_error("invalid_api_key")


def _idempotency_key(request: Request[Any, Any, Any]) -> str | None:
    key = request.headers.get("idempotency-key")
    if key is not None and not 1 <= len(key) <= MAX_KEY:
        raise _build_error("invalid_idempotency_key")
    return key


def _read_batch(body: bytes) -> list[ArrivedEmail | ApiError]:
    """Each email, or the reason why it is not valid. Resend drops the attachments of a batch silently."""
    emails: list[ArrivedEmail | ApiError] = []
    for fields in _decode_body(body, _BATCH):
        try:
            emails.append(_parse_email(msgspec.json.encode({**fields, "attachments": []}))[0])
        except ApiError as error:
            emails.append(error)
    return emails


def _decode_body[T](body: bytes, shape: type[T]) -> T:
    try:
        return requests.read_json(body, shape)
    except requests.UnreadableBody as error:
        raise _build_validation_error(400, "The request body is not valid JSON.") from error
    except requests.MisshapenBody as error:
        raise _build_validation_error(422, f"Invalid `{error.path}` field. {error.words}") from error


def _parse_email(body: bytes) -> tuple[ArrivedEmail, bool]:
    """The email, and whether Resend would ever send it."""
    asked = _decode_body(body, _Request)
    email_id = str(uuid4())
    mail = _build_mail(asked)
    try:
        raw = compose(mail, f"<{email_id}@email.amazonses.com>")
    except ValueError as error:
        raise _build_validation_error(422, str(error)) from error
    taken = ArrivedEmail(
        provider="resend",
        sender=f"{email_id}@send.resend.example",
        recipients=mail.recipients,
        raw=raw,
        reference=email_id,
        custom={tag.name: tag.value for tag in asked.tags},
    )
    return taken, all(map(_is_sendable, asked.attachments))


def _is_sendable(file: _Attachment) -> bool:
    """Whether name and type match. Otherwise Resend accepts the email, but it stays "queued" permanently.

    https://github.com/anymail/django-anymail/issues/440
    """
    if file.content_type is None:
        return True
    kind = file.content_type.partition(";")[0].strip().lower()
    by_name, _ = _TYPES.guess_type(file.filename or "")
    return by_name == kind or (by_name is None and _TYPES.guess_extension(kind) is None)


def _build_mail(asked: _Request) -> Mail:
    for name, value in (("from", asked.sender), ("to", asked.to), ("subject", asked.subject)):
        if not value:
            raise _build_error("missing_required_field", 422, f"Missing `{name}` field.")
    if asked.text is None and asked.html is None:
        raise _build_error("missing_required_field", 422, "Missing `html` or `text` field.")
    for tag in asked.tags:
        if not (_TAG.fullmatch(tag.name) and _TAG.fullmatch(tag.value)):
            raise _build_validation_error(
                422, "Tags should only contain ASCII letters, numbers, underscores, or dashes."
            )
    if any(not requests.HEADER_NAME.fullmatch(name) for name in asked.headers):
        raise _build_validation_error(422, "Invalid `headers` field. A name cannot contain spaces or colons.")
    [sender, *others] = _parse_mailboxes("from", asked.sender or "")
    if others:
        raise _build_validation_error(422, "Invalid `from` field. There can be only one sender.")
    return Mail(
        sender=sender,
        to=_parse_mailboxes("to", asked.to or []),
        cc=_parse_mailboxes("cc", asked.cc),
        bcc=_parse_mailboxes("bcc", asked.bcc),
        reply_to=_parse_mailboxes("reply_to", asked.reply_to),
        subject=asked.subject or "",
        text=asked.text,
        html=asked.html,
        headers=list(asked.headers.items()),
        files=list(_read_attachments(asked)),
    )


def _parse_mailboxes(field: str, people: People) -> list[requests.Mailbox]:
    listed = [people] if isinstance(people, str) else people
    if len(listed) > MAX_RECIPIENTS:
        raise _build_validation_error(
            422, f"Invalid `{field}` field. The maximum number of recipients is 50."
        )
    try:
        return [mailbox for text in listed for mailbox in requests.read_mailboxes(text)]
    except ValueError as error:
        message = (
            f"Invalid `{field}` field. The email address needs to follow the `email@example.com` or "
            "`Name <email@example.com>` format."
        )
        raise _build_validation_error(422, message) from error


def _read_attachments(asked: _Request) -> Iterator[MailFile]:
    for attachment in asked.attachments:
        if attachment.content is None or not attachment.filename:
            # Resend would download a `path`, but the simulator makes no connections to other machines.
            message = "Attachment must have either a `content` or `path`, and a `filename`."
            raise _build_error("invalid_attachment", 422, message)
        try:
            content = requests.read_base64(attachment.content)
        except ValueError as error:
            raise _build_error(
                "invalid_attachment", 422, "Attachment content is not valid base64."
            ) from error
        by_name, _ = _TYPES.guess_type(attachment.filename)
        kind = attachment.content_type or by_name or "application/octet-stream"
        yield MailFile(attachment.filename, kind, content, attachment.content_id)


def _build_validation_error(status: int, message: str) -> ApiError:
    return _build_error("validation_error", status, message)


def _build_error(
    name: str, status: int | None = None, message: str | None = None, *, retry_after: int | None = None
) -> ApiError:
    known_status, known_words = _ERRORS.get(name, (422, "We found an error with one or more fields."))
    status = status or known_status
    headers = {}
    if retry_after is not None:
        # https://resend.com/docs/api-reference/rate-limit: the seconds until the window ends.
        wait = dict.fromkeys(("ratelimit-reset", "retry-after"), str(retry_after))
        headers = {"ratelimit-limit": "5", "ratelimit-remaining": "0", **wait}
    body = {"statusCode": status, "message": message or known_words, "name": name}
    return ApiError(json_reply(status, body, headers))


def _fault_error(fault: ResendFault, status: int) -> ApiError:
    if text := _RECIPIENT_ERRORS.get(fault.error or ""):
        return _build_validation_error(status, text)
    usual = "validation_error" if status < 500 else "application_error"  # noqa: PLR2004 - server errors
    name = fault.error or _BY_STATUS.get(status, usual)
    message = None if name in _ERRORS else phrase(status)
    if (name, status) == ("validation_error", 403):
        message = _UNVERIFIED
    return _build_error(name, status, message, retry_after=fault.retry_after)


resend_routes = provider_api(
    "/resend", [send, send_batch, domains], _build_validation_error, max_body_bytes=MAX_BYTES, bearer=True
)
