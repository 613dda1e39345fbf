"""The messages that providers send. All their texts are final: a provider only encodes them."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from typing import Literal, Protocol

from tidings.kit.formats.shortening import ELLIPSIS, shortened


@dataclass(frozen=True, kw_only=True)
class Attachment:
    """A file of an email. With a `content_id`, the HTML shows it inline."""

    filename: str
    content_type: str
    content: bytes = field(repr=False)
    content_id: str | None = None


class _WriteMime(Protocol):
    def __call__(self, *, recipients_in_headers: bool = False) -> bytes: ...


def _lack_mime(**_options: bool) -> bytes:
    raise NotImplementedError("This email was created without `mime`")


@dataclass(frozen=True, kw_only=True, repr=False)
class Email:
    """An email for `to`, `cc` and `bcc`. It has `text`, `html` or both.

    Its texts are final, so a provider only encodes them. Its `id` is not always that of the notification. An
    email with non-ASCII letters before an `@` does not reach the plug-in.
    """

    id: str
    """The same on each attempt, so it can be an idempotency key. Let the provider return it in webhooks."""
    sender: str
    sender_name: str = ""
    to: str
    to_name: str = ""
    cc: Sequence[str] = ()
    bcc: Sequence[str] = ()
    reply_to: Sequence[str] = ()
    reply_to_names: Mapping[str, str] = field(default_factory=dict)
    """The names of those addresses in `reply_to` that have one, by address."""
    subject: str
    text: str | None = None
    html: str | None = None
    headers: Mapping[str, str] = field(default_factory=dict)
    """Further headers, such as those for unsubscribing."""
    attachments: Sequence[Attachment] = ()
    has_secrets: bool = False
    """It is confidential, or has a secret variable. Ask the provider not to track its links."""
    mime: _WriteMime = _lack_mime
    """Writes the whole email, with its DKIM signature. Its headers may name other recipients than these.

    If the API reads the recipients from the email, call `mime(recipients_in_headers=True)`. To, Cc and Bcc
    then name exactly these, so the API must remove Bcc. That email has no signature, because such an API
    rewrites it.
    """


@dataclass(frozen=True, kw_only=True, repr=False)
class Sms:
    """A text message. `to` has the form `+447700900123`."""

    id: str
    """The same on each attempt, so it can be an idempotency key. Let the provider return it in webhooks."""
    sender: str | None = None
    """The number or name that the phone shows, which Tidings chooses from the table's fields for senders."""
    to: str
    text: str
    expires_at: datetime | None = None
    """The time after which the text message must not be delivered."""
    webhook_url: str = ""
    """The address for delivery reports, if the provider wants it with each message."""


@dataclass(frozen=True, kw_only=True, repr=False)
class Chat:
    """A chat message. Its texts are plain, so escape them if the service reads markup.

    Users can choose the URL of a destination. So a provider with a `Secret` needs the setting `url`, and may
    only call that origin. Chat has no failover and no webhooks.
    """

    id: str
    """The same on each attempt, and different for each destination."""
    to: str
    """The URL of the destination, which is a secret."""
    title: str
    body: str = ""
    """It ends with a line for each of the message's `fields`."""
    link: str | None = None
    actions: Sequence[tuple[str, str]] = ()
    """The label and the link of each button."""
    shortened: set[str] = field(default_factory=set, init=False)
    """The parts that `fit` has shortened. The timeline names them."""

    def fit(self, part: Literal["title", "body"], limit: int, size: Callable[[str], int] = len) -> str:
        """The title or the body, shortened until its `size` is within the limit."""
        text = self.title if part == "title" else self.body
        short = shortened(text, lambda one: size(one) <= limit)
        if short == text:
            return text
        self.shortened.add(part)
        return short or ELLIPSIS  # one character can consist of any number of accents
