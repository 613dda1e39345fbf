"""Sends through Postmark.

Request: https://postmarkapp.com/developer/api/email-api
Batches: https://postmarkapp.com/developer/user-guide/send-email-with-api/batch-emails
Errors: https://postmarkapp.com/developer/api/overview#error-codes
"""

import re
from collections.abc import Sequence
from http import HTTPStatus
from typing import Any, ClassVar

import msgspec

from tidings.contracts.codes import ErrorOwner
from tidings.contracts.stored_details import ON_PROVIDERS_LIST
from tidings.delivery.outcome import Evidence
from tidings.delivery.providers.http import JSON, AcceptedMessage, ApiReply, ApiRequest, RejectedMessage
from tidings.delivery.providers_file import ProviderConfig, Secret, Url
from tidings.email.composed_email import AttachedFile, OutboundEmail, copies_of
from tidings.email.providers.http import BatchEmailProvider
from tidings.email.providers.recipients import EmailFields, recipients, reference_of
from tidings.email.providers.resources import EmailResources
from tidings.kit.mail.addresses import ascii_address

_BY_CODE = {
    10: ErrorOwner.CREDENTIAL,  # bad or missing API token
    100: ErrorOwner.OUTAGE,  # maintenance
    400: ErrorOwner.CREDENTIAL,  # sender signature not found
    401: ErrorOwner.CREDENTIAL,  # sender signature not confirmed
    405: ErrorOwner.CREDENTIAL,  # not allowed to send: out of credits
    412: ErrorOwner.CREDENTIAL,  # account is pending
    413: ErrorOwner.CREDENTIAL,  # account may not send
    429: ErrorOwner.THROTTLE,  # rate limit exceeded
    1235: ErrorOwner.CREDENTIAL,  # the message stream does not exist
    1236: ErrorOwner.CREDENTIAL,  # the message stream is archived
}
_EVIDENCE = {400: Evidence.SENDER, 401: Evidence.SENDER, 412: Evidence.UNCLEAR}
"""The other codes are about the account. Until it is approved (412), it still reaches the sender's domain."""
_INACTIVE_RECIPIENT = 406
_INACTIVE = (
    f"{ON_PROVIDERS_LIST} Reactivate it in the Suppressions of the message stream, or ask Postmark's support "
    "after a spam complaint."
)
_INVALID_REQUEST = 300
# "Invalid 'To' address: ..." and "Error parsing 'To': Illegal email domain ...":
# https://postmarkapp.com/support/article/1180-what-does-errorcode-300-mean
_INVALID_ADDRESS = re.compile(r"(?:invalid|error parsing) '(to|from)'", re.IGNORECASE)
_LEFT_OUT = re.compile(r"inactive addresses: (?P<addresses>.+?)(\. |\.?$)", re.DOTALL)


class PostmarkConfig(ProviderConfig, frozen=True, kw_only=True, tag="postmark"):
    """Postmark. Its events are not signed, so a user and a password in the webhook's URL protect them."""

    status_page: ClassVar[str | None] = "https://status.postmarkapp.com"

    server_token: Secret
    """The server's token, not the account's."""
    message_stream: str = "outbound"
    """For bulk emails, add another provider with a broadcast stream."""
    url: Url = "https://api.postmarkapp.com"
    """The address of the API."""
    webhook_username: str | None = None
    """The user in the webhook's URL."""
    webhook_password: Secret | None = None
    """The password in the webhook's URL."""
    batches: bool = False
    """Sends many bulk emails in one request. Postmark has no idempotency keys, so one lost response or 5xx
    leaves a whole batch in doubt.
    """


class PostmarkProvider(BatchEmailProvider):
    """Sends through Postmark, which keeps our Message-ID if `X-PM-KeepID` asks for it.

    Postmark rejects inactive recipients without the reason: a hard bounce, a complaint, an unsubscription at
    Postmark or a manual suppression. So only this email fails, and the address is not suppressed, because
    other emails may still have to reach it.
    """

    # https://postmarkapp.com/support/article/1056-what-are-the-attachment-and-email-size-limits
    max_bytes: ClassVar[int | None] = 10 * 1024 * 1024
    # https://github.com/ActiveCampaign/postmark-php/issues/70
    accepts_empty_files: ClassVar[bool] = False

    def __init__(self, name: str, config: PostmarkConfig, resources: EmailResources) -> None:
        super().__init__(name, resources.session, config.url, config.seconds, secrets=[config.server_token])
        self._batches = config.batches
        self._paths = resources.return_path
        self._send_url = self._url / "email"
        self._stream = config.message_stream
        self._headers = {**JSON, "X-Postmark-Server-Token": config.server_token}

    def _write_request(self, outbound: OutboundEmail) -> ApiRequest:
        return ApiRequest(
            self._send_url, self._headers, msgspec.json.encode(self._build_email_fields(outbound))
        )

    def _batch_request(self, body: bytes) -> ApiRequest:
        return ApiRequest(self._url / "email/batch", self._headers, body)

    def _split_reply(self, reply: ApiReply) -> Sequence[ApiReply]:
        results = reply.decoded(list[msgspec.Raw])
        return [ApiReply(reply.status, reply.headers, bytes(result)) for result in results or ()]

    def _interpret_reply(
        self, reply: ApiReply, outbound: OutboundEmail
    ) -> AcceptedMessage | RejectedMessage | None:
        # While Postmark may deliver late, it accepts an email with 200 and no ErrorCode. This is not
        # documented: https://github.com/anymail/django-anymail/issues/392
        code = reply.members.get("ErrorCode", 0 if reply.status == HTTPStatus.OK else None)
        detail = reply.field("Message")
        text = f"ErrorCode {code}: {detail}"
        if reply.status == HTTPStatus.OK and code == 0:
            return _unless_left_out(reply.field("MessageID"), detail, outbound)
        if reply.status not in {HTTPStatus.OK, HTTPStatus.UNPROCESSABLE_ENTITY} or not isinstance(code, int):
            return None
        if code == _INVALID_REQUEST and (found := _INVALID_ADDRESS.search(detail)):
            if found[1].lower() == "to":
                return RejectedMessage(ErrorOwner.RECIPIENT, text)
            return RejectedMessage(ErrorOwner.CREDENTIAL, text, evidence=Evidence.SENDER)
        if code == _INACTIVE_RECIPIENT:
            return RejectedMessage(ErrorOwner.RECIPIENT, f"{_INACTIVE} {text}", evidence=Evidence.PROVIDER)
        owner = _BY_CODE.get(code, ErrorOwner.CONTENT)
        return RejectedMessage(owner, text, evidence=_EVIDENCE.get(code, Evidence.PROVIDER))

    def _ping_request(self) -> ApiRequest:
        return ApiRequest(self._url / "server", self._headers, method="GET")

    def _build_email_fields(self, outbound: OutboundEmail) -> dict[str, Any]:
        email = EmailFields(outbound)
        headers = {**email.headers, **email.message_id, "X-PM-KeepID": "true"}
        optional = {
            "Cc": ", ".join(email.whom.cc),
            "Bcc": ", ".join(email.whom.bcc),
            "ReplyTo": ", ".join(map(str, email.replies)),
            "TextBody": email.text,
            "HtmlBody": email.html,
            "Attachments": [_build_attachment(file) for file in outbound.content.files],
            "TrackLinks": "None" if outbound.message.secrets else None,
        }
        return {
            "From": str(email.sender),
            "To": str(email.whom.to),
            "Subject": email.subject,
            "MessageStream": self._stream,
            "Metadata": {"notification_id": reference_of(outbound, email.whom, self._paths)},
            "Headers": [{"Name": name, "Value": value} for name, value in headers.items()],
            **{name: value for name, value in optional.items() if value},
        }


def _build_attachment(file: AttachedFile) -> dict[str, Any]:
    shown = {"Name": file.filename, "Content": file.content, "ContentType": file.base64_type}
    return shown if file.content_id is None else {**shown, "ContentID": f"cid:{file.content_id}"}


def _unless_left_out(
    ref: str, text: str, outbound: OutboundEmail
) -> AcceptedMessage | RejectedMessage | None:
    """If one of several recipients is inactive, Postmark accepts the message for the others."""
    found = _LEFT_OUT.search(text)
    left_out = {one.strip().casefold() for one in found["addresses"].split(",")} if found else set()
    copies = copies_of(outbound)
    rejected = tuple(key for key, one in copies.items() if ascii_address(one).casefold() in left_out)
    if left_out and recipients(outbound).to.address.casefold() in left_out:
        accepted = tuple(key for key in copies if key not in rejected)
        return RejectedMessage(ErrorOwner.RECIPIENT, f"{_INACTIVE} {text}", accepted_copies=accepted)
    return AcceptedMessage(ref, text, rejected) if ref else None
