"""Creates the MIME message from the fields of a request, as providers do."""

from collections.abc import Sequence
from dataclasses import dataclass
from email.headerregistry import Address
from email.message import EmailMessage
from email.policy import SMTP, SMTPUTF8
from email.utils import format_datetime
from typing import Any

from tidings.kit.ids import now
from tidings.lab.simulator.providers.requests import Mailbox

# This is long enough to keep List-Unsubscribe and Message-ID out of encoded words.
_LINE = 998


@dataclass(frozen=True, slots=True)
class MailFile:
    """An attachment. With a content id, the HTML can show it."""

    name: str
    content_type: str
    content: bytes
    content_id: str | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class Mail:
    """An email in parts."""

    sender: Mailbox
    to: Sequence[Mailbox]
    cc: Sequence[Mailbox] = ()
    bcc: Sequence[Mailbox] = ()
    reply_to: Sequence[Mailbox] = ()
    subject: str
    text: str | None = None
    html: str | None = None
    headers: Sequence[tuple[str, str]] = ()
    files: Sequence[MailFile] = ()

    @property
    def recipients(self) -> tuple[str, ...]:
        return tuple(mailbox.address for mailbox in (*self.to, *self.cc, *self.bcc))


def compose(mail: Mail, message_id: str) -> bytes:
    """The message with CRLF lines. A Message-ID or Date in `mail.headers` replaces the provider's own.

    Raises:
        ValueError: a header or a name contains a line break, or invalid Unicode.
    """
    people = (mail.sender, *mail.to, *mail.cc, *mail.reply_to)
    ascii_only = all(person.address.isascii() for person in people)
    message = EmailMessage((SMTP if ascii_only else SMTPUTF8).clone(max_line_length=_LINE))
    _set_headers(message, mail, message_id)
    inline = [file for file in mail.files if file.content_id is not None and mail.html is not None]
    _set_body(message, mail, inline)
    for file in mail.files:
        if file not in inline:
            message.add_attachment(file.content, **_describe_file(file))
    return message.as_bytes()


def _set_headers(message: EmailMessage, mail: Mail, message_id: str) -> None:
    given = {name.lower() for name, _ in mail.headers}
    message["From"] = _build_address(mail.sender)
    for name, mailboxes in (("To", mail.to), ("Cc", mail.cc), ("Reply-To", mail.reply_to)):
        if mailboxes:
            message[name] = [_build_address(mailbox) for mailbox in mailboxes]
    message["Subject"] = mail.subject
    if "message-id" not in given:
        message["Message-ID"] = message_id
    if "date" not in given:
        message["Date"] = format_datetime(now())
    for name, value in mail.headers:
        message[name] = value


def _set_body(message: EmailMessage, mail: Mail, inline: Sequence[MailFile]) -> None:
    if mail.text is not None or mail.html is None:
        message.set_content(mail.text or "")
        if mail.html is not None:
            message.add_alternative(mail.html, subtype="html")
    else:
        message.set_content(mail.html, subtype="html")
    html = message.get_body(("html",))
    for file in inline:
        if html is not None:
            html.add_related(file.content, **_describe_file(file), disposition="inline")


def _build_address(mailbox: Mailbox) -> Address:
    # `addr_spec` would reject a local part that is not ASCII.
    local, _, domain = mailbox.address.rpartition("@")
    return Address(mailbox.name, local.strip('"'), domain)


def _describe_file(file: MailFile) -> dict[str, Any]:
    header = EmailMessage()
    header["Content-Type"] = file.content_type or "application/octet-stream"
    params = {name: value for name, value in header["Content-Type"].params.items() if name != "name"}
    maintype = header.get_content_maintype()
    subtype = header.get_content_subtype()
    cid = None if file.content_id is None else f"<{file.content_id.strip('<>')}>"
    return {"maintype": maintype, "subtype": subtype, "filename": file.name, "params": params, "cid": cid}
