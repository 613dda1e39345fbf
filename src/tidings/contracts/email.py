"""The email channel, and its content: in a template, in a request, on the broker, and as it is sent."""

import re
from collections.abc import Iterator, Mapping
from typing import Annotated, ClassVar, Final, Self
from urllib.parse import quote
from uuid import UUID

import msgspec
from msgspec import UNSET, Meta, UnsetType, structs

from tidings.contracts.base import Html, Incoming, Line, Outgoing, RenderedMessage, Slug
from tidings.contracts.codes import Channel, Reason
from tidings.contracts.definitions import AddressKind, ChannelDefinition
from tidings.contracts.results import Reaction
lazy from tidings.kit.mail.addresses import normal_email

Address = Annotated[str, Meta(max_length=254, examples=["ada@example.com"])]
FileName = Annotated[str, Meta(min_length=1, max_length=255, examples=["invoice.pdf"])]
MediaType = Annotated[
    str,
    Meta(max_length=500, description="Media type with its parameters, if any", examples=["application/pdf"]),
]
SenderId = Annotated[Slug, Meta(description="Id of a sender", examples=["shop"])]
ContentId = Annotated[
    str,
    Meta(
        max_length=200,
        description="Shows the file in the HTML, as `cid:` followed by this id",
        examples=["logo"],
    ),
]
# Python's `$` lets a line end pass, hence the look-ahead.
FileUrl = Annotated[
    str,
    Meta(
        pattern=r"^https?://[^\s\x00-\x1f\x7f][^\s\x00-\x1f\x7f/]*(/[^\x00-\x1f\x7f]*)?(?!\n)$",
        max_length=8_000,
        description="URL from which Tidings downloads the file before it accepts the notification. It may "
        "redirect up to five times. In a schedule or a broadcast, it can have up to 2,000 characters",
        examples=["https://files.example.com/terms.pdf"],
    ),
]
CLIPPED_HTML_BYTES = 102_400
"""Gmail shows the first 102 KB of an email's html and hides the rest, unsubscribe link included."""
MAX_TEXT_CHARS = 500_000
MAX_SUBJECT_CHARS = 2_000
MAX_NAME_CHARS = 500
MAX_MAILBOX_CHARS = 800
MAX_FILES = 20
MAX_FILE_BYTES = 10 * 1024 * 1024
"""The limit for all files in one request together, decoded."""
MAX_REPLY_TO = 20
MAX_SHOWN = 1_000
FromName = Annotated[
    str,
    Meta(
        max_length=MAX_NAME_CHARS,
        description="Name in From, instead of the sender's. If the API key is limited to senders, the "
        "sender's name follows, as in `Bo via Acme`",
        examples=["Bo"],
    ),
]
Mailbox = Annotated[str, Meta(max_length=MAX_MAILBOX_CHARS, examples=["Ada Lovelace <ada@example.com>"])]
"""An address, with or without a name."""
_NAME_FOR: Final = "`from_name` applies only if the sender has this address or, without `sender`, its domain"
PAGE_FIELDS: Final = ("html", "mjml", "markdown")
"""The fields of a template's email that can be the source of its HTML."""
_Finished = Annotated[str, Meta(max_length=MAX_TEXT_CHARS)]
_SPACES = re.compile(r"\s+")
_CONTROLS = re.compile(r"[\x00-\x1f\x7f-\x9f\u2028\u2029]+")


class EmailContent(Incoming, frozen=True, kw_only=True):
    """The source of an email, with minijinja in each field.

    Give one of `html`, `mjml` and `markdown`, or `text`, or both. If you leave out `text`, it is generated
    from the HTML.
    """

    subject: Annotated[str, Meta(min_length=1, max_length=2_000)]
    preheader: Line | None = None
    html: Html | None = None
    mjml: Html | None = None
    text: Html | None = None
    markdown: Html | UnsetType | None = UNSET

    may_be_empty: ClassVar[frozenset[str]] = frozenset()

    def __post_init__(self) -> None:
        if self.markdown is None:  # A version with null must equal one without the field.
            structs.force_setattr(self, "markdown", UNSET)

    def fields(self) -> dict[str, str]:
        """The template source of each field that is set, by the field's name."""
        return _drop_missing_fields(
            subject=self.subject,
            html=self.html,
            text=self.text,
            preheader=self.preheader,
            mjml=self.mjml,
            markdown=None if self.markdown is UNSET else self.markdown,
        )

    def with_fields(self, sources: Mapping[str, str]) -> Self:
        """The same with other sources in its fields."""
        return structs.replace(self, **sources)

    def faults(self) -> Iterator[tuple[str, str]]:
        """The fields that do not fit together, each with a message. An empty field means all of it."""
        pages = [name for name in PAGE_FIELDS if name in self.fields()]
        if len(pages) > 1:
            reason = f"the html is generated from the {pages[-1]}"
            yield "", f"has {' and '.join(pages)}. Give one of them, because {reason}"
        if not pages and self.text is None:
            yield "", "needs html, mjml, markdown or text"

    def compiled(self, sources: Mapping[str, str]) -> EmailForm:
        """The form that is filled in for each recipient, from these translated sources."""
        html, text_made = sources.get("html"), self.text is None and "html" in sources
        return EmailForm(
            subject=sources["subject"],
            html=html,
            text=sources.get("text"),
            text_made=text_made,
            from_markdown=UNSET if self.markdown is UNSET else True,
        )


class StoredEmail(EmailContent, frozen=True, kw_only=True, forbid_unknown_fields=False):
    """The source of an email as services read it. They ignore fields that a newer service has added."""


class EmailForm(Outgoing, frozen=True, kw_only=True):
    """An email that is ready to render: MJML translated, CSS inlined, preheader and text in place.

    `text_made`: the text was generated from the HTML, because none was given. `text_late`: the text depends
    on the values, so it is generated from each rendered HTML.
    `ignored`: messages about the parts of the source that could not be compiled. `from_markdown`: the HTML
    was generated from Markdown, and has its line numbers.
    """

    subject: str
    html: str | None = None
    text: str | None = None
    text_made: bool = False
    text_late: bool = False
    ignored: list[str] = []
    from_markdown: bool | UnsetType = UNSET

    may_be_empty: ClassVar[frozenset[str]] = frozenset()
    unsubscribes_by_link: ClassVar[bool] = True

    def fields(self) -> dict[str, str]:
        """The template source of each field that is set, by the field's name."""
        return _drop_missing_fields(subject=self.subject, html=self.html, text=self.text)

    def filled(self, texts: Mapping[str, str]) -> RenderedEmail:
        """The email with these texts in its fields.

        The subject is one line, so that no value can add a header.
        """
        subject = _on_one_line(texts["subject"])
        return RenderedEmail(subject=subject, html=texts.get("html"), text=texts.get("text"))


class RenderedEmail(RenderedMessage, frozen=True, kw_only=True):
    """An email with its variables filled in."""

    channel: ClassVar[Channel] = Channel.EMAIL

    subject: str
    html: str | None = None
    text: str | None = None

    @classmethod
    def saying(cls, text: str) -> Self:
        """An email in which everything is this text."""
        return cls(subject=text, text=text)

    @property
    def size(self) -> int:
        """The size in bytes, without the overhead of MIME."""
        return sum(len(part.encode()) for part in (self.subject, self.html or "", self.text or ""))

    def warnings(self) -> Iterator[tuple[str, str, str]]:
        """Warnings about content that is probably too large: the code, the field and a message."""
        size = len((self.html or "").encode())
        if size > CLIPPED_HTML_BYTES:
            message = f"the html has {size:,} bytes; Gmail hides all but the first {CLIPPED_HTML_BYTES:,}"
            yield "html_too_large", ".html", message

    def with_old(self, old: Self, hidden: str) -> Self:
        """The same email, but with the `old` texts in place of those that are only `hidden`."""
        subject = old.subject if self.subject == hidden else self.subject
        if self.text != hidden:
            return structs.replace(self, subject=subject)
        return structs.replace(self, subject=subject, text=old.text, html=self.html or old.html)


class InlineEmail(Incoming, frozen=True, kw_only=True, omit_defaults=True):
    """An email that is sent unchanged. Give `html`, `text`, or both.

    If you leave out `text`, it is generated from the HTML. Line breaks in the subject become spaces. Escape
    the values that you put into `html`.
    """

    subject: Annotated[
        str, Meta(min_length=1, max_length=MAX_SUBJECT_CHARS, examples=["Your order is on its way"])
    ]
    html: _Finished | None = None
    text: _Finished | None = None

    @classmethod
    def saying(cls, text: str) -> Self:
        """An email in which everything is this text."""
        return cls(subject=text, text=text)

    def faults(self) -> Iterator[tuple[str, str]]:
        """The reasons why it cannot be sent: the field and a message. An empty field means all of it."""
        if not _on_one_line(self.subject):
            yield ".subject", "The subject is empty"
        if self.html is None and self.text is None:
            yield "", "Give `text`, `html`, or both"

    def rendered(self) -> RenderedEmail:
        """The email as workers get it."""
        return RenderedEmail(subject=_on_one_line(self.subject), html=self.html, text=self.text)


class NewAttachment(Incoming, frozen=True, kw_only=True):
    """An attachment of an email: its `content` (base64 in JSON), or a `url` to fetch it from.

    Without a `content_type`, the file name decides the type.
    """

    filename: FileName
    content_type: MediaType | None = None
    content: Annotated[bytes, Meta(description="The file as base64 (RFC 4648, section 4)")] | None = None
    url: FileUrl | None = None
    content_id: ContentId | None = None

    def __post_init__(self) -> None:
        if self.url is not None:  # Gateways of 2.0 cannot read a stored request with a space here.
            structs.force_setattr(self, "url", _SPACES.sub(lambda found: quote(found[0]), self.url.rstrip()))


class ShownAddress(Incoming, frozen=True, kw_only=True, omit_defaults=True):
    """An address in a header. No email is sent to it."""

    address: Address
    name: Annotated[str, Meta(max_length=MAX_NAME_CHARS, examples=["Ada Lovelace"])] = ""


ShownAddresses = Annotated[
    list[ShownAddress],
    Meta(
        max_length=MAX_SHOWN,
        description="What the email shows in this header, if others have notifications of their "
        "own. Some providers can only show the recipient",
    ),
]


class EmailOptions(Incoming, frozen=True, kw_only=True):
    """Options of one email.

    Copies (`cc`, `bcc`) are only sent if the email itself is, and have no working links to unsubscribe.
    Copies to suppressed addresses are left out. All `content` together can have up to 10 MiB. Custom
    `headers` begin with `X-`; a few standard ones are allowed too. `reply_to` is an address or a list of
    addresses. `sender` is one of your senders. Without it, the category or the API key decides.
    """

    reply_to: Mailbox | Annotated[list[Mailbox], Meta(max_length=MAX_REPLY_TO)] | None = None
    cc: Annotated[list[Address], Meta(max_length=20)] = []
    bcc: Annotated[list[Address], Meta(max_length=20)] = []
    headers: Annotated[dict[str, str], Meta(max_length=50)] = {}
    attachments: Annotated[list[NewAttachment], Meta(max_length=MAX_FILES)] = []
    sender: SenderId | None = None
    shown_to: ShownAddresses = []
    shown_cc: ShownAddresses = []
    # An unset field is not written, so the fingerprints of stored requests still match.
    from_name: FromName | UnsetType | None = UNSET
    from_name_for: Annotated[Address, Meta(description=_NAME_FOR)] | UnsetType | None = UNSET
    from_: Mailbox | UnsetType | None = msgspec.field(default=UNSET, name="from")


class Attachment(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A file that goes with an email: kept by the gateway under `id`, or fetched from `url`.

    With a `content_id` the html may show it as `cid:...` (RFC 2392). `size` counts bytes, where known.
    """

    filename: str
    content_type: str
    id: UUID | None = None
    url: str | None = None
    content_id: str | None = None
    size: int | None = None


class EmailParts(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """Options of one email, as its worker gets them.

    Notifications on other channels have only the senders: they belong to the same brand.
    """

    reply_to: str | None = None
    further_reply_to: list[str] = []
    """Apart from the first, which stored and queued messages have in `reply_to`."""
    cc: list[str] = []
    bcc: list[str] = []
    headers: dict[str, str] = {}
    attachments: list[Attachment] = []
    sender: str | None = None
    """The sender that the request names (contracts/senders.py)."""
    shown_to: list[ShownAddress] = []
    shown_cc: list[ShownAddress] = []
    """The headers To and Cc, if they are not the recipient and `cc`."""
    key_senders: list[str] = []
    """The only senders that the API key can use; none means all."""
    from_address: str | None = None
    from_name: str | None = None
    from_name_for: str | None = None
    unsubscribe_headers: dict[str, str] = {}
    """The caller's `List-Unsubscribe` headers. Stored and queued messages have them apart from `headers`."""
    broadcast_id: UUID | None = None
    """For the header `Feedback-ID`."""

    @property
    def replies(self) -> list[str]:
        """Every address for replies, with its name if it has one."""
        return [*filter(None, [self.reply_to]), *self.further_reply_to]

    @property
    def copies(self) -> dict[str, str]:
        """Each address of a copy once, by its place in the request, such as `cc[0]`, which names no one."""
        firsts: dict[str, tuple[str, str]] = {}
        for field, asked in (("cc", self.cc), ("bcc", self.bcc)):
            for index, address in enumerate(asked):
                firsts.setdefault(address.casefold(), (f"{field}[{index}]", address))
        return dict(firsts.values())


class HeaderField(Outgoing, frozen=True, kw_only=True):
    """A header of an email, as a mail program shows it."""

    name: str
    value: str


class ContentFile(Outgoing, frozen=True, kw_only=True, omit_defaults=True):
    """An attachment. The HTML shows it if it has a `content_id`. `size` is in bytes."""

    filename: str
    content_type: str
    content_id: str | None = None
    url: str | None = None
    size: int | None = None


class TestEmail(Incoming, frozen=True, kw_only=True, omit_defaults=True):
    """For the email service: a rendered email and the one address it goes to.

    `sandbox`: it was asked for with a test key, and reaches no real provider.
    """

    to: Annotated[str, Meta(max_length=254)]
    email: RenderedEmail
    sandbox: bool = False


def _drop_missing_fields(**fields: str | None) -> dict[str, str]:
    return {name: source for name, source in fields.items() if source is not None}


def _on_one_line(text: str) -> str:
    return _CONTROLS.sub(" ", text).strip()


def _normal_address(text: str) -> str:
    # Naming it in the definition below would import a slow module that most services do not need.
    return normal_email(text)


EMAIL_ADDRESS: Final = AddressKind(
    name="email",
    noun="email address",
    missing=Reason.NO_EMAIL_ADDRESS,
    normal=_normal_address,
    suppression_table="suppressions",
    matches=lambda text: "@" in text,
    ignores_case=True,
    is_personal=True,
)
DEFINITION: Final = ChannelDefinition(
    name="Email",
    notification="email",
    names_for_recipients={
        "ar": "البريد الإلكتروني",
        "de": "E-Mail",
        "en": "Email",
        "es": "Correo electrónico",
        "fr": "E-mail",
        "it": "Email",
        "ja": "メール",
        "ko": "이메일",
        "nl": "E-mail",
        "pl": "E-mail",
        "pt": "E-mail",
        "ru": "Эл. почта",
        "tr": "E-posta",
        "uk": "Ел. пошта",
        "zh": "邮件",
    },
    fields={"subject": "Subject", "text": "Text", "html": "HTML"},
    address=EMAIL_ADDRESS,
    port=8003,
    reactions=(Reaction.COMPLAINED, Reaction.UNSUBSCRIBED),
    has_webhooks=True,
)
