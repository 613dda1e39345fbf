"""Sends through Twilio SendGrid, with its API v3.

Request: https://www.twilio.com/docs/sendgrid/api-reference/mail-send/mail-send
Errors: https://www.twilio.com/docs/sendgrid/api-reference/mail-send/errors
"""

import re
from http import HTTPStatus
from typing import Any, ClassVar

import msgspec

from tidings.contracts.codes import ErrorOwner
from tidings.contracts.users import SuppressionReason
from tidings.delivery.outcome import Evidence
from tidings.delivery.providers.http import (
    JSON,
    AcceptedMessage,
    ApiReply,
    ApiRequest,
    RejectedMessage,
    text_of,
)
from tidings.delivery.providers_file import ProviderConfig, Secret, Url
from tidings.email.composed_email import AttachedFile, OutboundEmail, overridden_suppressions
from tidings.email.providers.http import HttpEmailProvider
from tidings.email.providers.recipients import EmailFields, reference_of
from tidings.email.providers.resources import EmailResources
from tidings.kit.mail.addresses import NamedAddress

_NAMES_THE_PERSON = re.compile(r"personalizations\.0\.to\b")
_NAMING_FIELDS = {HTTPStatus.BAD_REQUEST, HTTPStatus.FORBIDDEN}
_CALENDAR_METHOD = re.compile(r"text/calendar;.*\bmethod=\"?([a-z]+)", re.IGNORECASE)
_BYPASS_FILTERS = {
    SuppressionReason.COMPLAINT: "bypass_spam_management",
    SuppressionReason.HARD_BOUNCE: "bypass_bounce_management",
}
"""The `mail_settings` that each skip one of SendGrid's own lists. Its other lists still apply."""


class SendGridConfig(ProviderConfig, frozen=True, kw_only=True, tag="sendgrid"):
    """Twilio SendGrid, v3 mail send."""

    status_page: ClassVar[str | None] = "https://status.twilio.com"

    api_key: Secret
    """A key with the permission Mail Send."""
    url: Url = "https://api.sendgrid.com"
    """For a subuser in Europe, `https://api.eu.sendgrid.com`."""
    webhook_public_key: str | None = None
    """The verification key of the signed Event Webhook (base64 DER)."""


class SendGridProvider(HttpEmailProvider):
    """Sends through SendGrid.

    A 202 means queued. There is no idempotency key, and only events name dead addresses.
    """

    accepts_empty_files: ClassVar[bool] = False

    def __init__(self, name: str, config: SendGridConfig, resources: EmailResources) -> None:
        super().__init__(name, resources.session, config.url, config.seconds, secrets=[config.api_key])
        self._paths = resources.return_path
        self._headers = {**JSON, "Authorization": f"Bearer {config.api_key}"}

    def _write_request(self, outbound: OutboundEmail) -> ApiRequest:
        body = msgspec.json.encode(self._build_email_fields(outbound))
        return ApiRequest(self._url / "v3/mail/send", self._headers, body)

    def _interpret_reply(
        self, reply: ApiReply, _outbound: OutboundEmail
    ) -> AcceptedMessage | RejectedMessage | None:
        if reply.status == HTTPStatus.ACCEPTED:
            return AcceptedMessage(reply.headers.get("X-Message-Id"))
        errors = reply.objects("errors")
        text = "; ".join(map(_describe_field_error, errors))
        is_key_forbidden = reply.status == HTTPStatus.FORBIDDEN and "access forbidden" in text
        if is_key_forbidden or reply.status == HTTPStatus.UNAVAILABLE_FOR_LEGAL_REASONS:
            # With 451, the key of one region was used at the API of another:
            # https://www.twilio.com/docs/sendgrid/data-residency/faq
            return RejectedMessage(ErrorOwner.CREDENTIAL, text, evidence=Evidence.PROVIDER)
        if reply.status not in _NAMING_FIELDS or not errors:
            return None
        fields = [text_of(error, "field") for error in errors]
        if any(map(_NAMES_THE_PERSON.match, fields)):
            return RejectedMessage(ErrorOwner.RECIPIENT, text)
        if any(field.split(".")[0] == "from" for field in fields):
            return RejectedMessage(ErrorOwner.CREDENTIAL, text, evidence=Evidence.SENDER)
        return RejectedMessage(ErrorOwner.CONTENT, text) if reply.status == HTTPStatus.BAD_REQUEST else None

    def _ping_request(self) -> ApiRequest:
        # Every key may read its own permissions.
        return ApiRequest(self._url / "v3/scopes", self._headers, method="GET")

    def _build_email_fields(self, outbound: OutboundEmail) -> dict[str, Any]:
        email = EmailFields(outbound)
        envelope: dict[str, Any] = {"to": [_build_address(email.whom.to)]}
        if email.whom.cc:
            envelope["cc"] = [{"email": address} for address in email.whom.cc]
        if email.whom.bcc:
            envelope["bcc"] = [{"email": address} for address in email.whom.bcc]
        # Plain text must come first, and no part may be empty.
        contents = (("text/plain", email.text), ("text/html", email.html))
        body: dict[str, Any] = {
            "personalizations": [envelope],
            "from": _build_address(email.sender),
            "subject": email.subject,
            "content": [{"type": kind, "value": value} for kind, value in contents if value],
            "headers": {**email.headers, **email.message_id},
            "custom_args": {"notification_id": reference_of(outbound, email.whom, self._paths)},
        }
        if email.replies:
            body["reply_to_list"] = list(map(_build_address, email.replies))
        if outbound.content.files:
            body["attachments"] = [_build_attachment(file) for file in outbound.content.files]
        if outbound.message.secrets:  # SendGrid would record links, and redirect them through its own server
            body["tracking_settings"] = {"click_tracking": {"enable": False, "enable_text": False}}
        if overridden := overridden_suppressions(outbound):
            body["mail_settings"] = {_BYPASS_FILTERS[one.reason]: {"enable": True} for one in overridden}
        return body


def _build_address(written: NamedAddress) -> dict[str, str]:
    return {"email": written.address, "name": written.name} if written.name else {"email": written.address}


def _build_attachment(file: AttachedFile) -> dict[str, Any]:
    kind = _bare_type(file.base64_type)
    shown: dict[str, Any] = {"content": file.content, "type": kind, "filename": file.filename}
    if file.content_id is None:
        return {**shown, "disposition": "attachment"}
    return {**shown, "disposition": "inline", "content_id": file.content_id}


def _bare_type(content_type: str) -> str:
    """The type without parameters, except for the method of an invitation. SendGrid rejects others.

    https://github.com/sendgrid/sendgrid-go/issues/450, and for the method
    https://github.com/anymail/django-anymail/issues/150
    """
    invitation = _CALENDAR_METHOD.match(content_type)
    return f"text/calendar; method={invitation[1]}" if invitation else content_type.partition(";")[0].strip()


def _describe_field_error(error: dict[str, Any]) -> str:
    field = text_of(error, "field")
    return f"{text_of(error, 'message')} ({field})" if field else text_of(error, "message")
