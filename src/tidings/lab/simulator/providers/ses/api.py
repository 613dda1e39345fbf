"""Amazon SES, API v2: SendEmail with raw and simple content.

Raw emails stay unchanged, whereas the real SES writes its own Message-ID and Date into them.

https://docs.aws.amazon.com/ses/latest/APIReference-V2/API_SendEmail.html
"""

import asyncio
import re
import secrets
from email import message_from_bytes
from email.utils import getaddresses
from typing import Any, Literal
from uuid import uuid4

import msgspec
from litestar import Request, Response, get, post
from litestar.di import NamedDependency

from tidings.lab.simulator.emails import ArrivedEmail
from tidings.lab.simulator.faults import CodedFault
from tidings.lab.simulator.providers import requests
from tidings.lab.simulator.providers.aws.sigv4 import NotSigned, signed_body
from tidings.lab.simulator.providers.http import (
    ApiError,
    ApiResponder,
    json_reply,
    phrase,
    provider_api,
    wait_header,
)
from tidings.lab.simulator.providers.mime import Mail, MailFile, compose

MAX_BYTES = 40 * 1024 * 1024
MAX_BODY_BYTES = MAX_BYTES // 3 * 4 + 1024 * 1024
MAX_RECIPIENTS = 50
MAX_HEADERS = 15
MAX_HEADER_VALUE = 870
_TAG_NAME = re.compile(r"ses:feedback-id-[ab]|[A-Za-z0-9_-]{1,256}")
_TAG_VALUE = re.compile(r"[A-Za-z0-9_.@-]{1,256}")

_ERRORS = {
    "AccessDeniedException": "You do not have sufficient access to perform this action.",
    "AccountSuspendedException": "Sending is disabled for this account.",
    "BadRequestException": "The input you provided is invalid.",
    "IncompleteSignature": "The request signature does not conform to AWS standards.",
    "LimitExceededException": "Daily message quota exceeded.",
    "MailFromDomainNotVerifiedException": "The MAIL FROM domain is not verified.",
    "MessageRejected": "Email address is not verified.",
    "NotAuthorized": "You do not have permission to perform this action.",
    "NotFoundException": "The resource you attempted to access doesn't exist.",
    "RequestExpired": "The request is more than 15 minutes old.",
    "SendingPausedException": "Email sending is disabled for your account.",
    "TooManyRequestsException": "Maximum sending rate exceeded.",
    "InternalServiceErrorException": "The request processing has failed because of an unknown error.",
    "ServiceUnavailableException": "The request has failed due to a temporary failure of the server.",
}
# https://docs.aws.amazon.com/ses/latest/dg/troubleshoot-error-messages.html
_RECIPIENT_ERRORS = {
    "invalid_recipient": ("BadRequestException", "Illegal address"),
    "unverified_recipient": (
        "MessageRejected",
        "Email address is not verified. These identities failed the check in region US-EAST-1: {to}",
    ),
    "forbidden_recipient": (
        "AccessDeniedException",
        "The user is not authorized to send on resource `arn:aws:ses:us-east-1:000000000000:identity/{to}'",
    ),
}
_BY_STATUS = {
    401: "UnrecognizedClientException",
    403: "AccessDeniedException",
    404: "NotFoundException",
    413: "RequestEntityTooLargeException",
    429: "TooManyRequestsException",
    500: "InternalServiceErrorException",
    503: "ServiceUnavailableException",
}

# https://docs.aws.amazon.com/ses/latest/APIReference-V2/API_SendEmail.html#API_SendEmail_Errors
# and, for those of every service, https://docs.aws.amazon.com/ses/latest/APIReference-V2/CommonErrors.html
SesError: Any = Literal[tuple(_ERRORS | _RECIPIENT_ERRORS)]


class SesFault(CodedFault, frozen=True, kw_only=True, tag_field="provider", tag="ses"):
    """A fault of SES. If a status has several errors, `error` is the name of the exception.

    The errors that end in `_recipient` are about the address in `match`.
    """

    error: SesError | None = None


class Text(msgspec.Struct, frozen=True):
    """A text and its character set. The simulator always reads it as Unicode."""

    data: str = msgspec.field(name="Data")
    charset: str = msgspec.field(name="Charset", default="UTF-8")


class Body(msgspec.Struct, frozen=True, rename="pascal"):
    """The two bodies."""

    text: Text | None = None
    html: Text | None = None


class SesHeader(msgspec.Struct, frozen=True, rename="pascal"):
    """A header, or a tag."""

    name: str
    value: str


class SesAttachment(msgspec.Struct, frozen=True, rename="pascal"):
    """A file, in base64."""

    file_name: str
    raw_content: str
    content_type: str = "application/octet-stream"
    content_id: str | None = None
    content_disposition: str = "ATTACHMENT"


class Simple(msgspec.Struct, frozen=True, rename="pascal"):
    """An email in parts."""

    subject: Text
    body: Body
    headers: list[SesHeader] = []
    attachments: list[SesAttachment] = []


class Raw(msgspec.Struct, frozen=True, rename="pascal"):
    """A whole message, in base64."""

    data: str


class SesContent(msgspec.Struct, frozen=True, rename="pascal"):
    """The content of an email, in one of three forms."""

    simple: Simple | None = None
    raw: Raw | None = None


class SesDestination(msgspec.Struct, frozen=True, rename="pascal"):
    """The recipients."""

    to_addresses: list[str] = []
    cc_addresses: list[str] = []
    bcc_addresses: list[str] = []

    @property
    def recipients(self) -> list[str]:
        return [*self.to_addresses, *self.cc_addresses, *self.bcc_addresses]


class SesRequest(msgspec.Struct, frozen=True, rename="pascal"):
    """The body of SendEmail, with the fields that the simulator reads."""

    from_email_address: str | None = None
    destination: SesDestination = SesDestination()
    reply_to_addresses: list[str] = []
    content: SesContent | None = None
    email_tags: list[SesHeader] = []
    configuration_set_name: str | None = None


@post("/outbound-emails", status_code=200, operation_id="sendWithSes", summary="SES: send an email")
async def send(request: Request[Any, Any, Any], responder: NamedDependency[ApiResponder]) -> Response[bytes]:
    """SendEmail. The request must be signed (Signature Version 4)."""
    email = await asyncio.to_thread(_parse_email, await _signed_body(request))
    reply = json_reply(200, {"MessageId": email.reference}, _request_id())
    return await responder.serve_emails(request, SesFault, [email], reply, refuse=_fault_error)


@get("/account", summary="SES: the account's limits")
async def account(request: Request[Any, Any, Any]) -> dict[str, Any]:
    """GetAccount."""
    await _signed_body(request)
    return {
        "SendingEnabled": True,
        "ProductionAccessEnabled": True,
        "EnforcementStatus": "HEALTHY",
        "SendQuota": {"Max24HourSend": 1_000_000.0, "MaxSendRate": 1000.0, "SentLast24Hours": 0.0},
    }


async def _signed_body(request: Request[Any, Any, Any]) -> bytes:
    try:
        return await signed_body(request, service="ses")
    except NotSigned as error:
        raise _build_error(error.error, 403, error.words) from error


def _parse_email(body: bytes) -> ArrivedEmail:
    try:
        asked = requests.read_json(body, SesRequest)
    except requests.UnreadableBody as error:
        raise _build_error(
            "SerializationException", 400, "Unable to parse the request body as JSON."
        ) from error
    except requests.MisshapenBody as error:
        raise _build_error("SerializationException", 400, f"{error.path}: {error.words}") from error
    for tag in asked.email_tags:
        if not _TAG_NAME.fullmatch(tag.name) or not _TAG_VALUE.fullmatch(tag.value):
            message = (
                f"Invalid tag <{tag.name}: {tag.value}>: use only alphanumeric ASCII characters, '_', '-', "
                "and in values also '.' and '@'."
            )
            raise _build_bad_request_error(message)
    message_id = f"{secrets.token_hex(8)}-{uuid4()}-000000"
    try:
        recipients, raw = _read_content(asked, message_id)
    except ValueError as error:
        raise _build_bad_request_error(str(error)) from error
    if not recipients:
        raise _build_bad_request_error("Missing final recipient: no destination was given.")
    if len(recipients) > MAX_RECIPIENTS:
        raise _build_bad_request_error(f"Recipient count exceeds {MAX_RECIPIENTS}.")
    if len(raw) > MAX_BYTES:
        raise _build_bad_request_error(f"Message length is more than {MAX_BYTES} bytes long: '{len(raw)}'.")
    tags = {tag.name: tag.value for tag in asked.email_tags}
    # Amazon adds its own tags, which begin with `ses:`.
    if asked.configuration_set_name:
        tags["ses:configuration-set"] = asked.configuration_set_name
    return ArrivedEmail(
        provider="ses",
        sender=f"{message_id}@amazonses.example",
        recipients=recipients,
        raw=raw,
        reference=message_id,
        custom=tags,
    )


def _read_content(asked: SesRequest, message_id: str) -> tuple[tuple[str, ...], bytes]:
    content = asked.content or SesContent()
    if (content.simple is None) == (content.raw is None):
        raise _build_bad_request_error(
            "Exactly one of the members Simple, Raw and Template of Content must be given."
        )
    if content.raw is not None:
        return _read_raw_content(asked, content.raw)
    return _read_simple_content(asked, content.simple, message_id) if content.simple else ((), b"")


def _read_raw_content(asked: SesRequest, content: Raw) -> tuple[tuple[str, ...], bytes]:
    raw = requests.read_base64(content.data)
    message = message_from_bytes(raw)
    for name in ("From", "Subject", "Message-ID", "Date", "To", "Cc", "Reply-To"):
        if len(message.get_all(name, [])) > 1:
            raise _build_bad_request_error(f"Duplicate header '{name}'.")
    if not (asked.from_email_address or message["From"]):
        raise _build_bad_request_error("Missing required header 'From'.")
    in_headers = [str(text) for name in ("To", "Cc", "Bcc") for text in message.get_all(name, [])]
    return tuple(
        mailbox.address for mailbox in _parse_mailboxes(asked.destination.recipients or in_headers)
    ), raw


def _read_simple_content(
    asked: SesRequest, content: Simple, message_id: str
) -> tuple[tuple[str, ...], bytes]:
    if not asked.from_email_address:
        raise _build_bad_request_error("Missing required parameter FromEmailAddress.")
    if content.body.text is None and content.body.html is None:
        raise _build_bad_request_error("The message body must have Text or Html.")
    if len(content.headers) > MAX_HEADERS:
        raise _build_bad_request_error(f"There can be {MAX_HEADERS} headers at most.")
    for header in content.headers:
        if not requests.HEADER_NAME.fullmatch(header.name) or len(header.value) > MAX_HEADER_VALUE:
            raise _build_bad_request_error(f"Invalid header <{header.name}>.")
    [sender, *others] = _parse_mailboxes([asked.from_email_address])
    if others:
        raise _build_bad_request_error("There can be only one sender.")
    mail = Mail(
        sender=sender,
        to=_parse_mailboxes(asked.destination.to_addresses),
        cc=_parse_mailboxes(asked.destination.cc_addresses),
        bcc=_parse_mailboxes(asked.destination.bcc_addresses),
        reply_to=_parse_mailboxes(asked.reply_to_addresses),
        subject=content.subject.data,
        text=content.body.text.data if content.body.text else None,
        html=content.body.html.data if content.body.html else None,
        headers=[(header.name, header.value) for header in content.headers],
        files=[
            MailFile(one.file_name, one.content_type, requests.read_base64(one.raw_content), one.content_id)
            for one in content.attachments
        ],
    )
    return mail.recipients, compose(mail, f"<{message_id}@email.amazonses.com>")


def _parse_mailboxes(texts: list[str]) -> list[requests.Mailbox]:
    found: list[requests.Mailbox] = []
    for text in texts:
        try:
            found += requests.read_mailboxes(text)
        except ValueError as error:
            named = [address for _, address in getaddresses([text])]
            message = "Illegal address" if named else "Missing final '@domain'"
            raise _build_bad_request_error(message) from error
    return found


def _build_bad_request_error(message: str) -> ApiError:
    return _build_error("BadRequestException", 400, message)


def _request_id() -> dict[str, str]:
    return {"x-amzn-RequestId": str(uuid4())}


def _build_error(name: str, status: int, message: str, *, retry_after: int | None = None) -> ApiError:
    headers = {"x-amzn-ErrorType": name, **_request_id(), **wait_header(retry_after)}
    return ApiError(json_reply(status, {"message": message}, headers))


def _fault_error(fault: SesFault, status: int) -> ApiError:
    if fault.error in _RECIPIENT_ERRORS:
        exception, text = _RECIPIENT_ERRORS[fault.error]
        return _build_error(exception, status, text.format(to=fault.match or "recipient@example.com"))
    usual = "BadRequestException" if status < 500 else "ServiceUnavailableException"  # noqa: PLR2004 - server errors
    name = fault.error or _BY_STATUS.get(status, usual)
    return _build_error(name, status, _ERRORS.get(name, phrase(status)), retry_after=fault.retry_after)


def _build_status_error(status: int, text: str) -> ApiError:
    return _build_error(_BY_STATUS.get(status, "BadRequestException"), status, text)


ses_routes = provider_api(
    "/ses/v2/email", [send, account], _build_status_error, max_body_bytes=MAX_BODY_BYTES
)
