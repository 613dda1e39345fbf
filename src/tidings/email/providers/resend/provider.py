"""Sends through Resend.

Request: https://resend.com/docs/api-reference/emails/send-email
Batches: https://resend.com/docs/api-reference/emails/send-batch-emails
Errors: https://resend.com/docs/api-reference/errors
"""

import re
from collections.abc import Sequence
from http import HTTPStatus
from mimetypes import MimeTypes
from typing import Any, ClassVar
from uuid import uuid4

import msgspec

from tidings.contracts.codes import ErrorOwner
from tidings.delivery.outcome import Evidence
from tidings.delivery.providers.http import JSON, AcceptedMessage, ApiReply, ApiRequest, RejectedMessage
from tidings.delivery.providers.statuses import QUOTA_SECONDS, owner_of_status
from tidings.delivery.providers_file import ProviderConfig, Secret, Url
from tidings.email.composed_email import AttachedFile, OutboundEmail
from tidings.email.providers.http import BatchEmailProvider
from tidings.email.providers.recipients import EmailFields, reference_of
from tidings.email.providers.resources import EmailResources

_QUOTAS = {"daily_quota_exceeded", "monthly_quota_exceeded"}
_ABOUT_THE_SENDER = "invalid_from_address"
_UNVERIFIED_DOMAIN = re.compile(r"domain is not verified", re.IGNORECASE)
"""https://resend.com/docs/knowledge-base/403-error-domain-mismatch

Without any verified domain, Resend rejects all recipients but the account's owner, with the same status."""
_WRONG_KEY = re.compile(r"^\w+_api_key:|API key is invalid")
"""The status can be 400, 401 or 403, and the name `validation_error`."""
_STILL_RUNNING = "concurrent_idempotent_requests"
_INVALID = "validation_error"
_ALREADY_SENT = "invalid_idempotent_request"
_MAY_ONLY_SEND = "restricted_api_key"
_NAMES_THE_PERSON = re.compile(r"invalid `to`", re.IGNORECASE)
_VALIDATION = {HTTPStatus.BAD_REQUEST, HTTPStatus.UNPROCESSABLE_ENTITY}
_TYPES = MimeTypes()  # only Python's own table, without the machine's /etc/mime.types
_UNKNOWN_TYPE = "application/octet-stream"
_EXTENSION = re.compile(r"\.[0-9]*[a-z][a-z0-9]*$", re.IGNORECASE)
"""An extension contains a letter, so "Invoice 12.2026" has none."""


class ResendConfig(ProviderConfig, frozen=True, kw_only=True, tag="resend"):
    """Resend, which recognises a repeated request for 24 hours."""

    status_page: ClassVar[str | None] = "https://resend-status.com"

    api_key: Secret
    """A key with sending access is enough."""
    url: Url = "https://api.resend.com"
    """The address of the API."""
    webhook_secret: Secret | None = None
    """The signing secret of the webhook's endpoint, which begins with `whsec_`."""
    batches: bool = True
    """Sends many bulk emails in one request. If its response is lost, Resend gets the same batch again for up
    to 10 minutes. Meanwhile, a cancellation or an opt-out takes no email out of the batch.
    """


class _Invalid(msgspec.Struct):
    index: int
    message: str


class _BatchResults(msgspec.Struct):
    """The results of a batch. `data` leaves out the emails that `errors` names."""

    data: list[msgspec.Raw] | None = None
    errors: list[_Invalid] | None = None


class ResendProvider(BatchEmailProvider):
    """Sends through Resend, which ignores further requests with the same notification id for 24 hours.

    Source: https://resend.com/docs/dashboard/emails/idempotency-keys
    """

    idempotent: ClassVar[bool] = True

    def __init__(self, name: str, config: ResendConfig, resources: EmailResources) -> None:
        super().__init__(name, resources.session, config.url, config.seconds, secrets=[config.api_key])
        self._batches = config.batches
        self._paths = resources.return_path
        self._headers = {**JSON, "Authorization": f"Bearer {config.api_key}"}

    def _write_request(self, outbound: OutboundEmail) -> ApiRequest:
        copy = f"/{outbound.only_copy}" if outbound.only_copy else ""
        headers = {**self._headers, "Idempotency-Key": f"{outbound.message.notification_id}{copy}"}
        return ApiRequest(
            self._url / "emails", headers, msgspec.json.encode(self._build_email_fields(outbound))
        )

    def _batch_request(self, body: bytes) -> ApiRequest:
        # Without `permissive`, one invalid email would make Resend reject all.
        headers = {**self._headers, "Idempotency-Key": f"batch-{uuid4()}", "X-Batch-Validation": "permissive"}
        return ApiRequest(self._url / "emails/batch", headers, body)

    def _split_reply(self, reply: ApiReply) -> Sequence[ApiReply]:
        results = reply.decoded(_BatchResults) or _BatchResults()
        parts = [ApiReply(reply.status, reply.headers, bytes(email)) for email in results.data or ()]
        for error in sorted(results.errors or (), key=lambda error: error.index):
            if not 0 <= error.index <= len(parts):
                return ()
            body = msgspec.json.encode({"name": _INVALID, "message": error.message})
            parts.insert(error.index, ApiReply(HTTPStatus.UNPROCESSABLE_ENTITY, reply.headers, body))
        return parts

    def _interpret_reply(
        self, reply: ApiReply, _outbound: OutboundEmail
    ) -> AcceptedMessage | RejectedMessage | None:
        if reply.status == HTTPStatus.OK:
            ref = reply.field("id")
            return AcceptedMessage(ref) if ref else None
        name = reply.field("name")
        error = reply.field("message")
        text = f"{name}: {error}"
        if name == _ALREADY_SENT:
            # The key belongs to this notification. So Resend has sent an earlier attempt, whose body was
            # different, for example in the link to unsubscribe.
            return AcceptedMessage(None, f"An earlier attempt was sent. {text}")
        return _interpret_error(reply.status, name, text)

    def _ping_request(self) -> ApiRequest:
        return ApiRequest(self._url / "domains", self._headers, method="GET")

    def _is_ping_successful(self, reply: ApiReply) -> bool:
        return super()._is_ping_successful(reply) or reply.field("name") == _MAY_ONLY_SEND

    def _ping_error_owner(self, reply: ApiReply) -> ErrorOwner:
        is_wrong_key = _WRONG_KEY.search(reply.field("message"))
        return ErrorOwner.CREDENTIAL if is_wrong_key else super()._ping_error_owner(reply)

    def _build_email_fields(self, outbound: OutboundEmail) -> dict[str, Any]:
        email = EmailFields(outbound)
        optional = {
            "cc": email.whom.cc,
            "bcc": email.whom.bcc,
            "reply_to": list(map(str, email.replies)),
            "text": email.text,
            "html": email.html,
            "headers": email.headers,
            "attachments": [_build_attachment(file) for file in outbound.content.files],
        }
        return {
            "from": str(email.sender),
            "to": [str(email.whom.to)],
            "subject": email.subject,
            "tags": [{"name": "notification_id", "value": reference_of(outbound, email.whom, self._paths)}],
            **{name: value for name, value in optional.items() if value},
        }


def _interpret_error(status: int, name: str, text: str) -> RejectedMessage | None:
    """The meaning of an error; None if its status decides."""
    if name == _STILL_RUNNING:
        return RejectedMessage(ErrorOwner.AMBIGUOUS, text)
    if name in _QUOTAS:
        return RejectedMessage(ErrorOwner.THROTTLE, text, wait=QUOTA_SECONDS)
    if _WRONG_KEY.search(text):
        return RejectedMessage(ErrorOwner.CREDENTIAL, text, evidence=Evidence.PROVIDER)
    if name == _ABOUT_THE_SENDER or _UNVERIFIED_DOMAIN.search(text):
        return RejectedMessage(ErrorOwner.CREDENTIAL, text, evidence=Evidence.SENDER)
    if status in _VALIDATION and _NAMES_THE_PERSON.search(text):
        return RejectedMessage(ErrorOwner.RECIPIENT, text)
    return RejectedMessage(owner_of_status(status), text) if name else None


def _build_attachment(file: AttachedFile) -> dict[str, Any]:
    """A file whose name and type match. Otherwise Resend responds with 200, but never sends the email.

    If the name's extension may belong to another type, the type is left out, and Resend derives it from the
    name. Only a name without an extension gets that of its type.
    https://github.com/anymail/django-anymail/issues/440
    """
    shown: dict[str, Any] = {"filename": file.filename, "content": file.content}
    if file.content_id is not None:
        shown["content_id"] = file.content_id
    kind = file.base64_type.partition(";")[0].strip().lower()
    if kind == _UNKNOWN_TYPE:
        return shown
    extension = _usual_extension(kind)
    if not _EXTENSION.search(file.filename):
        shown["filename"] += extension
    by_name, _ = _TYPES.guess_type(shown["filename"])
    if by_name == kind or not (by_name or extension):
        shown["content_type"] = file.base64_type
    return shown


def _usual_extension(content_type: str) -> str:
    """The extension for a type; empty if it is unknown. For XML, Python would choose that of stylesheets."""
    return ".xml" if content_type == "application/xml" else _TYPES.guess_extension(content_type) or ""
