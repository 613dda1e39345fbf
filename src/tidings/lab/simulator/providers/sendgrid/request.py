"""Checks requests like SendGrid, with the same errors.

https://www.twilio.com/docs/sendgrid/api-reference/mail-send/errors
"""

import re
from collections.abc import Iterator, Mapping
from typing import Any

import msgspec

from tidings.lab.simulator.emails import SuppressionList
from tidings.lab.simulator.providers.requests import HEADER_NAME, is_address, read_base64

MAX_PEOPLE = 1000
MAX_CATEGORIES = 10
MAX_CATEGORY = 255
MAX_CUSTOM_BYTES = 10_000
RESERVED = frozenset(
    (
        "x-sg-id",
        "x-sg-eid",
        "received",
        "dkim-signature",
        "content-transfer-encoding",
        "content-type",
        "to",
        "from",
        "subject",
        "reply-to",
        "cc",
        "bcc",
    )
)
# https://github.com/sendgrid/sendgrid-go/issues/450, https://github.com/anymail/django-anymail/issues/150
_BARE_TYPE = re.compile(r"[^;\r\n]*|text/calendar; ?method=\w+")
_BYPASS_ALL = "bypass_list_management"
_BYPASS_ONE: dict[str, tuple[SuppressionList, ...]] = {
    "bypass_bounce_management": ("bounce",),
    "bypass_spam_management": ("complaint",),
    "bypass_unsubscribe_management": (),
}
_HELP = "http://sendgrid.com/docs/API_Reference/Web_API_v3/Mail/errors.html"


class _Shape(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    pass


class Person(_Shape, frozen=True):
    """An address with a name."""

    email: str = ""
    name: str = ""


class Personalization(_Shape, frozen=True):
    """One email: its recipients, and its own values."""

    to: list[Person] = []
    cc: list[Person] = []
    bcc: list[Person] = []
    sender: Person | None = msgspec.field(default=None, name="from")
    subject: str = ""
    headers: dict[str, str] = {}
    substitutions: dict[str, str] = {}
    dynamic_template_data: dict[str, Any] = {}
    custom_args: dict[str, str] = {}
    send_at: int = 0

    @property
    def people(self) -> list[Person]:
        return [*self.to, *self.cc, *self.bcc]


class SendGridContent(_Shape, frozen=True):
    """One of the bodies."""

    type: str = ""
    value: str = ""


class SendGridAttachment(_Shape, frozen=True):
    """A file, in base64."""

    content: str = ""
    filename: str = ""
    type: str = "application/octet-stream"
    disposition: str = "attachment"
    content_id: str | None = None


class SendGridRequest(_Shape, frozen=True):
    """The body of mail/send."""

    personalizations: list[Personalization] = []
    sender: Person | None = msgspec.field(default=None, name="from")
    reply_to: Person | None = None
    reply_to_list: list[Person] = []
    subject: str = ""
    content: list[SendGridContent] = []
    attachments: list[SendGridAttachment] = []
    headers: dict[str, str] = {}
    categories: list[str] = []
    custom_args: dict[str, str] = {}
    send_at: int = 0
    batch_id: str = ""
    asm: dict[str, Any] = {}
    ip_pool_name: str = ""
    mail_settings: dict[str, Any] = {}
    tracking_settings: dict[str, Any] = {}

    @property
    def is_sandboxed(self) -> bool:
        """Sandbox mode: the request is checked, but no email is sent."""
        return self.enables("sandbox_mode")

    @property
    def bypassed(self) -> tuple[SuppressionList, ...]:
        """The suppression lists that SendGrid does not check for this email."""
        skips_all = self.enables(_BYPASS_ALL)
        return tuple(
            one for name, lists in _BYPASS_ONE.items() if skips_all or self.enables(name) for one in lists
        )

    def enables(self, setting: str) -> bool:
        """Whether one of the `mail_settings` is turned on."""
        value = self.mail_settings.get(setting)
        return isinstance(value, dict) and value.get("enable") is True


class SendGridViolation(msgspec.Struct, frozen=True):
    """An error in one field."""

    message: str
    field: str | None = None
    help: str | None = None


def violations(asked: SendGridRequest) -> Iterator[SendGridViolation]:
    """All errors in a request with the right format."""
    if asked.sender is None or not asked.sender.email:
        message = "The from object must be provided for every email send."
        yield SendGridViolation(message, "from.email", f"{_HELP}#message.from")
    elif not is_address(asked.sender.email):
        yield _invalid_address("from.email", "from")
    if not asked.personalizations:
        message = "The personalizations field is required and must have at least one personalization."
        yield SendGridViolation(message, "personalizations", f"{_HELP}#message.personalizations")
    for index, personalization in enumerate(asked.personalizations):
        yield from _violations_of_personalization(f"personalizations.{index}", personalization, asked)
    total = sum(len(each.people) for each in asked.personalizations)
    if total > MAX_PEOPLE:
        message = "There is a limit of 1000 total recipients (to + cc + bcc) per request."
        yield SendGridViolation(f"{message} You have provided [{total}] recipients.", "personalizations")
    for index, person in enumerate(asked.reply_to_list):
        if not is_address(person.email):
            yield _invalid_address(f"reply_to_list.{index}.email", "reply_to_list")
    if asked.reply_to is not None and not is_address(asked.reply_to.email):
        yield _invalid_address("reply_to.email", "reply_to")
    if asked.enables(_BYPASS_ALL) and any(map(asked.enables, _BYPASS_ONE)):
        message = f"The filter {_BYPASS_ALL} cannot be combined with other bypass filters."
        yield SendGridViolation(message, f"mail_settings.{_BYPASS_ALL}")
    yield from _violations_of_content(asked)
    yield from _violations_of_labels(asked)


def _violations_of_personalization(
    path: str, personalization: Personalization, asked: SendGridRequest
) -> Iterator[SendGridViolation]:
    if not personalization.to:
        message = "The to array is required for all personalization objects, and must have at least one email object with a valid email address."  # noqa: E501 - SendGrid's sentence
        yield SendGridViolation(message, f"{path}.to", f"{_HELP}#message.personalizations.to")
    seen: set[str] = set()
    for kind in ("to", "cc", "bcc"):
        people: list[Person] = getattr(personalization, kind)
        for index, person in enumerate(people):
            if not is_address(person.email):
                yield _invalid_address(f"{path}.{kind}.{index}.email", "personalizations.to")
            if person.email.casefold() in seen:
                message = (
                    "Each email address in the personalization block should be unique between to, cc, and "
                    f"bcc. We found the first duplicate instance of [{person.email}] in the "
                    f"{path}.{kind} field."
                )
                yield SendGridViolation(message, path, f"{_HELP}#message.personalizations.to")
            seen.add(person.email.casefold())
    if not (personalization.subject or asked.subject):
        message = (
            "The subject is required. You can get around this requirement if you use a template with a "
            "subject defined or if every personalization has a subject defined."
        )
        yield SendGridViolation(message, "subject", f"{_HELP}#message.subject")
    yield from _violations_of_headers(f"{path}.headers", personalization.headers)


def _violations_of_content(asked: SendGridRequest) -> Iterator[SendGridViolation]:
    if not asked.content:
        message = (
            "Unless a valid template_id is provided, the content parameter is required. There must be at "
            "least one defined content block. We typically suggest both text/plain and text/html blocks are "
            "included, but only one block is required."
        )
        yield SendGridViolation(message, "content", f"{_HELP}#message.content")
    for index, block in enumerate(asked.content):
        if not block.value:
            message = "The content value must be a string at least one character in length."
            yield SendGridViolation(message, f"content.{index}.value", f"{_HELP}#message.content.value")
    kinds = [block.type for block in asked.content]
    if kinds not in (["text/plain"], ["text/html"], ["text/plain", "text/html"], []):
        message = (
            "If present, text/plain and text/html may only be provided once, and in this order: text/plain, "
            "text/html, any other type."
        )
        yield SendGridViolation(message, "content", f"{_HELP}#message.content.type")
    for index, kind in enumerate(kinds):
        if not _BARE_TYPE.fullmatch(kind):
            message = "The content type cannot contain ';', or CRLF characters."
            yield SendGridViolation(message, f"content.{index}.type", f"{_HELP}#message.content.type")
    for index, file in enumerate(asked.attachments):
        yield from _violations_of_file(f"attachments.{index}", file)


def _violations_of_file(path: str, file: SendGridAttachment) -> Iterator[SendGridViolation]:
    try:
        message = "" if read_base64(file.content) else "The attachment content is required."
    except ValueError:
        message = "The attachment content must be base64 encoded."
    if message:
        yield SendGridViolation(message, f"{path}.content", f"{_HELP}#message.attachments.content")
    if not file.filename:
        message = "The filename is required, and must be a string of at least one character."
        yield SendGridViolation(message, f"{path}.filename", f"{_HELP}#message.attachments.filename")
    if not _BARE_TYPE.fullmatch(file.type):
        message = "The attachment type cannot contain ';', or CRLF characters."
        yield SendGridViolation(message, f"{path}.type", f"{_HELP}#message.attachments.type")
    if file.disposition not in {"attachment", "inline"}:
        message = "The disposition of an attachment can be one of 'inline' or 'attachment'."
        yield SendGridViolation(message, f"{path}.disposition", f"{_HELP}#message.attachments.disposition")


def _violations_of_labels(asked: SendGridRequest) -> Iterator[SendGridViolation]:
    yield from _violations_of_headers("headers", asked.headers)
    custom_args: dict[str, dict[str, str]] = {"custom_args": {}}
    for index, personalization in enumerate(asked.personalizations):
        if personalization.custom_args:
            custom_args[f"personalizations.{index}.custom_args"] = personalization.custom_args
    for path, own in custom_args.items():
        if len(msgspec.json.encode(asked.custom_args | own)) > MAX_CUSTOM_BYTES:
            message = "The overall size of the custom arguments cannot exceed 10000 bytes."
            yield SendGridViolation(message, path, f"{_HELP}#message.custom_args")
    if len(asked.categories) > MAX_CATEGORIES or len(set(asked.categories)) < len(asked.categories):
        message = "There may be 10 categories at most, and each only once."
        yield SendGridViolation(message, "categories", f"{_HELP}#message.categories")
    for index, category in enumerate(asked.categories):
        if len(category) > MAX_CATEGORY:
            message = "Each category can have 255 characters at most."
            yield SendGridViolation(message, f"categories.{index}", f"{_HELP}#message.categories")


def _violations_of_headers(path: str, headers: Mapping[str, str]) -> Iterator[SendGridViolation]:
    for name in headers:
        if name.lower() in RESERVED:
            message = f"The header {name} is reserved and cannot be used."
            yield SendGridViolation(message, path, f"{_HELP}#message.headers")
        elif not HEADER_NAME.fullmatch(name):
            message = "A header key cannot contain spaces or colons."
            yield SendGridViolation(message, path, f"{_HELP}#message.headers")


def _invalid_address(path: str, kind: str) -> SendGridViolation:
    return SendGridViolation("Does not contain a valid address.", path, f"{_HELP}#message.{kind}")
