"""Sends through Mailgun, with the whole email as MIME.

Request: https://documentation.mailgun.com/docs/mailgun/api-reference/send/mailgun/messages
Errors: https://documentation.mailgun.com/docs/mailgun/quickstart-guide/responses
"""

import re
from base64 import b64encode
from http import HTTPStatus
from typing import ClassVar
from urllib.parse import quote

from tidings.contracts.codes import ErrorOwner
from tidings.delivery.outcome import Evidence
from tidings.delivery.providers.http import AcceptedMessage, ApiReply, ApiRequest, RejectedMessage
from tidings.delivery.providers.statuses import QUOTA_SECONDS, requested_delay
from tidings.delivery.providers_file import ProviderConfig, Secret, Url
from tidings.email.composed_email import OutboundEmail
from tidings.email.mime.builder import write_email
from tidings.email.providers.http import HttpEmailProvider
from tidings.email.providers.recipients import recipients, reference_of
from tidings.email.providers.resources import EmailResources

_BAD_ADDRESS = re.compile(r"'?\bto\b'? parameter is not a valid address", re.IGNORECASE)
_LIMIT = re.compile(r"limit exceeded|try again", re.IGNORECASE)
_DISABLED = re.compile(r"not allowed to send:.{0,40}\bdisabled\b", re.IGNORECASE)
_RESET = re.compile(r"try again after (.{20,30} UTC)")
_RECIPIENT_LIMIT = 420
"""The status for a domain's limit of recipients: https://github.com/mailgun/mailgun-java/issues/50"""
_REFUSALS = {HTTPStatus.BAD_REQUEST, HTTPStatus.FORBIDDEN, _RECIPIENT_LIMIT}


class MailgunConfig(ProviderConfig, frozen=True, kw_only=True, tag="mailgun"):
    """Mailgun. Accounts in Europe use the url https://api.eu.mailgun.net."""

    status_page: ClassVar[str | None] = "https://status.mailgun.com"

    domain: str
    api_key: Secret
    url: Url = "https://api.mailgun.net"
    webhook_signing_key: Secret | None = None


class MailgunProvider(HttpEmailProvider):
    """Sends MIME, so that our `Message-ID`, content ids of images and DKIM signature stay unchanged.

    The other endpoint, with one field per part, names inline images after their files.
    """

    def __init__(self, name: str, config: MailgunConfig, resources: EmailResources) -> None:
        login = b64encode(f"api:{config.api_key}".encode()).decode()
        super().__init__(name, resources.session, config.url, config.seconds, secrets=[config.api_key, login])
        self._paths = resources.return_path
        domain = quote(config.domain, safe="")
        self._messages = self._url.joinpath("v3", domain, "messages.mime", encoded=True)
        self._headers = {"Accept": "application/json", "Authorization": f"Basic {login}"}

    def _write_request(self, outbound: OutboundEmail) -> ApiRequest:
        boundary = f"=_form_{outbound.message.notification_id.hex}"
        whom = recipients(outbound)
        parts = (
            _encode_form_field(boundary, "to", ", ".join(whom.addresses)),
            _encode_form_field(boundary, "v:notification_id", reference_of(outbound, whom, self._paths)),
            f"--{boundary}\r\n"
            'Content-Disposition: form-data; name="message"; filename="message.mime"\r\n'
            "Content-Type: message/rfc822\r\n\r\n".encode(),
            write_email(outbound),
            f"\r\n--{boundary}--\r\n".encode(),
        )
        kind = f'multipart/form-data; boundary="{boundary}"'
        return ApiRequest(self._messages, {**self._headers, "Content-Type": kind}, b"".join(parts))

    def _interpret_reply(
        self, reply: ApiReply, outbound: OutboundEmail
    ) -> AcceptedMessage | RejectedMessage | None:
        text = reply.field("message")
        if reply.status == HTTPStatus.OK:
            ref = reply.field("id").strip("<>")  # the form in which its events name it
            return AcceptedMessage(ref, text) if ref else None
        is_disabled = (
            reply.status == HTTPStatus.FORBIDDEN and _DISABLED.search(text) and not _LIMIT.search(text)
        )
        if is_disabled or reply.status == HTTPStatus.NOT_FOUND:  # the domain in the URL
            return RejectedMessage(ErrorOwner.CREDENTIAL, reply.text, evidence=Evidence.PROVIDER)
        if reply.status not in _REFUSALS or not text:
            return None
        if _LIMIT.search(text):
            return RejectedMessage(ErrorOwner.THROTTLE, text, wait=_seconds_until_reset(text))
        if _BAD_ADDRESS.search(text) and recipients(outbound).only_one:
            return RejectedMessage(ErrorOwner.RECIPIENT, text)
        return None

    def _ping_request(self) -> ApiRequest:
        # A sending key cannot read anything, so this sends an incomplete request.
        return ApiRequest(self._messages, self._headers)

    def _is_ping_successful(self, reply: ApiReply) -> bool:
        return reply.status == HTTPStatus.BAD_REQUEST  # the key is valid, and `to` is missing


def _seconds_until_reset(text: str) -> float | None:
    """The wait after a limit is reached; None if the time that the text names has already passed."""
    reset = _RESET.search(text)
    return requested_delay({"Retry-After": reset[1]}, ErrorOwner.THROTTLE) if reset else QUOTA_SECONDS


def _encode_form_field(boundary: str, name: str, value: str) -> bytes:
    return f'--{boundary}\r\nContent-Disposition: form-data; name="{name}"\r\n\r\n{value}\r\n'.encode()
