"""Sends through Mailgun, with the whole email as MIME.

Request: https://documentation.mailgun.com/docs/mailgun/api-reference/send/mailgun/messages
Errors: https://documentation.mailgun.com/docs/mailgun/quickstart-guide/responses
"""

import re
from base64 import b64encode
from collections.abc import Iterable, Mapping
from functools import cached_property
from http import HTTPStatus
from urllib.parse import quote

from tidings.contracts.codes import ErrorOwner
from tidings.delivery.providers.plugins.config import build_config
from tidings.delivery.providers.statuses import QUOTA_SECONDS, requested_delay
from tidings.delivery.providers_file import ProviderConfig
from tidings.email.providers.mailgun.webhook import is_signed, read_receipts
from tidings.providers import Accepted, Email, Provider, Receipt, Rejected, Request, Response, Secret

_BAD_ADDRESS = re.compile(r"'?\bto\b'? parameter is not a valid address", re.IGNORECASE)
_LIMIT = re.compile(r"limit exceeded|try again", re.IGNORECASE)
_DISABLED = re.compile(r"not allowed to send:.{0,40}\bdisabled\b", re.IGNORECASE)
_RESET = re.compile(r"try again after (.{20,30} UTC)")
_RECIPIENT_LIMIT = 420
"""The status for a domain's limit of recipients: https://github.com/mailgun/mailgun-java/issues/50"""
_REFUSALS = {HTTPStatus.BAD_REQUEST, HTTPStatus.FORBIDDEN, _RECIPIENT_LIMIT}


class Mailgun(Provider[Email]):
    """Mailgun. A provider belongs to one domain, so write one for each.

    It sends MIME, so that our `Message-ID`, content ids of images and DKIM signature stay unchanged. The
    other endpoint, with one field per part, names inline images after their files.
    """

    status_page = "https://status.mailgun.com"

    domain: str
    """Your sending domain at Mailgun."""
    api_key: Secret
    """A domain sending key is enough."""
    url: str = "https://api.mailgun.net"
    """For a domain in Europe, `https://api.eu.mailgun.net`."""
    webhook_signing_key: Secret | None = None
    """The HTTP webhook signing key of the account."""

    def request(self, email: Email) -> Request:
        boundary = f"=_form_{email.id}"
        parts = (
            _encode_form_field(boundary, "to", ", ".join([email.to, *email.cc, *email.bcc])),
            _encode_form_field(boundary, "v:notification_id", email.id),
            _encode_form_field(boundary, "o:tracking-clicks", "no") if email.has_secrets else b"",
            f"--{boundary}\r\n"
            'Content-Disposition: form-data; name="message"; filename="message.mime"\r\n'
            "Content-Type: message/rfc822\r\n\r\n".encode(),
            email.mime(),
            f"\r\n--{boundary}--\r\n".encode(),
        )
        return self._post({"Content-Type": f'multipart/form-data; boundary="{boundary}"'}, b"".join(parts))

    def outcome(self, response: Response, _email: Email) -> Accepted | Rejected | None:
        text = str(response.json.get("message") or "")
        if response.status == HTTPStatus.OK:
            ref = str(response.json.get("id") or "").strip("<>")  # the form in which its events name it
            return Accepted(ref, text) if ref else None
        if response.status in _REFUSALS and _LIMIT.search(text):
            return Rejected("throttle", text, wait=_seconds_until_reset(text))
        is_disabled = response.status == HTTPStatus.FORBIDDEN and _DISABLED.search(text)
        if is_disabled or response.status == HTTPStatus.NOT_FOUND:  # the domain in the URL
            return Rejected("account")
        if response.status in _REFUSALS and _BAD_ADDRESS.search(text):
            return Rejected("recipient", text)
        return None

    def check(self) -> tuple[Request, int]:
        # A sending key cannot read anything, so this sends a request that lacks `to`.
        return self._post({}, b""), HTTPStatus.BAD_REQUEST

    def is_authentic(self, request: Request) -> bool:
        return self.webhook_signing_key is not None and is_signed(request, self.webhook_signing_key)

    def receipts(self, request: Request) -> Iterable[Receipt]:
        return read_receipts(request)

    def _post(self, headers: Mapping[str, str], body: bytes) -> Request:
        return Request(self._messages_url, {**self._headers, **headers}, body=body)

    @cached_property
    def _messages_url(self) -> str:
        return f"{self.url}/v3/{quote(self.domain, safe='')}/messages.mime"

    @cached_property
    def _headers(self) -> Mapping[str, str]:
        login = b64encode(f"api:{self.api_key}".encode()).decode()
        return {"Accept": "application/json", "Authorization": f"Basic {login}"}


MailgunConfig = build_config("mailgun", Mailgun, ProviderConfig)


def _seconds_until_reset(text: str) -> float | None:
    """The wait after a limit is reached; None if the time that the text names has already passed."""
    reset = _RESET.search(text)
    return requested_delay({"Retry-After": reset[1]}, ErrorOwner.THROTTLE) if reset else QUOTA_SECONDS


def _encode_form_field(boundary: str, name: str, value: str) -> bytes:
    return f'--{boundary}\r\nContent-Disposition: form-data; name="{name}"\r\n\r\n{value}\r\n'.encode()
