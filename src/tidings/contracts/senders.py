"""Senders: the addresses that emails come from, with the name and the look of their brand."""

import re
from collections.abc import Iterator, Sequence
from typing import Annotated, Any, Final, TypeIs

from msgspec import UNSET, Meta, Struct, UnsetType

from tidings.contracts.base import Incoming, Outgoing, Slug
from tidings.contracts.email import Address, EmailParts, Mailbox
from tidings.kit.formats.colors import accents_of
lazy from tidings.kit.formats.phone_numbers import unknown_country

DEFAULT_SENDER: Final = "default"
"""The sender from `TIDINGS_EMAIL_SENDER`. It always exists, and the user service does not list it."""
MAX_SENDERS: Final = 100
"""A limit, because every look-up of contacts returns all senders."""
_STORED_FIELDS: Final = ("id", "name", "address", "logo_url", "color", "postal_address")
TEMPLATE_FIELDS: Final = (*_STORED_FIELDS, "color_on_light", "color_on_dark")
"""The fields of the variable `sender` in templates."""
EXAMPLE_POSTAL_ADDRESS: Final = "Your postal address"
"""Previews show this if they cannot read the real sender."""

SenderName = Annotated[
    str, Meta(min_length=1, max_length=200, description="Name that mail programs show", examples=["Shop"])
]
BrandName = Annotated[
    str,
    Meta(
        min_length=1,
        max_length=200,
        description="Name in templates and on the pages for recipients. Without it, the settings name it",
        examples=["Shop"],
    ),
]
# Python's `$` lets a line end pass, hence the look-ahead.
LogoUrl = Annotated[
    str,
    Meta(
        pattern=r"^https://[^\s\x00-\x1f\x7f]+(?!\n)$",
        max_length=500,
        description="Picture in the ready-made emails and on the pages for recipients",
        examples=["https://shop.example/logo.png"],
    ),
]
Color = Annotated[
    str,
    Meta(
        pattern=r"^#[0-9A-Fa-f]{6}(?!\n)$",
        description="Colour of buttons and links in the ready-made emails and on the pages for recipients",
        examples=["#0a7f5a"],
    ),
]
PostalAddress = Annotated[
    str,
    Meta(
        min_length=1,
        max_length=300,
        description="Postal address on one line, for the foot of newsletters",
        examples=["5 Mill Lane, Leeds LS1 4AB"],
    ),
]
SmsOrigin = Annotated[str, Meta(min_length=1, max_length=256)]
"""A phone number, a name of up to 11 characters, or the provider's id for a pool of numbers."""
SmsOrigins = Annotated[
    dict[Annotated[str, Meta(pattern=r"^([A-Z]{2}|default)(?!\n)$")], SmsOrigin],
    Meta(
        max_length=250,
        description="Names or phone numbers that text messages come from, by country (ISO 3166-1). `default` "
        "is for all other countries",
        examples=[{"US": "+15551234567", "default": "Shop"}],
    ),
]
_ORIGIN: Final = re.compile(r"[ -~]{1,11}|\+?[0-9 ().-]+|(?=.*[0-9:])[!-~]+")
"""A name, a number, or a provider's id."""
SenderIds = Annotated[list[Slug], Meta(min_length=1, max_length=MAX_SENDERS)]


class NewSender(Incoming, frozen=True, kw_only=True):
    """An address that emails come from. Replies go to `reply_to`, or else to the address itself.

    An optional field that you leave out stays, and null removes it.
    """

    address: Address
    name: SenderName
    reply_to: Mailbox | UnsetType | None = UNSET
    logo_url: LogoUrl | UnsetType | None = UNSET
    color: Color | UnsetType | None = UNSET
    sms: SmsOrigins | UnsetType | None = UNSET
    postal_address: PostalAddress | UnsetType | None = UNSET

    def faults(self) -> Iterator[tuple[str, str]]:
        """Countries that do not exist, and names that phones cannot show: the field and a message."""
        origins = self.sms or {}
        if message := unknown_country(country for country in origins if country != DEFAULT_SENDER):
            yield ".sms", message
        for country, origin in origins.items():
            if message := fault_of_origin(origin):
                yield f".sms.{country}", message


def fault_of_origin(origin: str) -> str | None:
    """The reason why phones cannot show this sender of text messages; None if they can."""
    if _ORIGIN.fullmatch(origin):
        return None
    return "A name for text messages can have at most 11 characters, and only ASCII, so no accents"


class Sender(Outgoing, frozen=True, kw_only=True):
    """An address that emails come from, with the name and the look of its brand."""

    id: str
    address: str
    name: str
    reply_to: str | None = None
    logo_url: str | None = None
    color: str | None = None
    sms: dict[str, str] = {}
    postal_address: PostalAddress | UnsetType = UNSET


class NewBrand(Incoming, frozen=True, kw_only=True):
    """The name, look and addresses of the default sender. The From line does not change.

    A field that you leave out stays, and null removes it.
    """

    name: BrandName | UnsetType | None = UNSET
    logo_url: LogoUrl | UnsetType | None = UNSET
    postal_address: PostalAddress | UnsetType | None = UNSET
    color: Color | UnsetType | None = UNSET
    reply_to: Mailbox | UnsetType | None = UNSET


class Brand(Outgoing, frozen=True, kw_only=True):
    """The name, logo, colour, postal address and address for replies of the default sender."""

    name: BrandName | None = None
    logo_url: LogoUrl | None = None
    postal_address: PostalAddress | None = None
    color: Color | UnsetType = UNSET
    reply_to: Mailbox | UnsetType = UNSET
    configured_name: Annotated[
        str | UnsetType, Meta(description="The name in `TIDINGS_USERS_SENDER`, if that is set")
    ] = UNSET


class Senders(Outgoing, frozen=True, kw_only=True):
    """A page of senders, sorted by id. `next_cursor` leads to the next page, if there is one."""

    senders: list[Sender]
    next_cursor: str | None = None


class SendingDomains(Outgoing, frozen=True, kw_only=True):
    """The domains from which the email service can send, in lower case and in ASCII (RFC 5891).

    `default` is the domain of the default sender.
    """

    domains: list[str]
    default: str


class SenderChoice(Struct, frozen=True):
    """The sender of one email. `refusal` says why the API key cannot use it; None if it can."""

    id: str
    refusal: str | None = None


def is_brand(variable: object) -> TypeIs[dict[str, Any]]:
    """Whether a caller's variable `sender` is the sender that recipients see. It may mean any person."""
    return isinstance(variable, dict) and "id" in variable


def sender_variable(sender: Sender) -> dict[str, str | None]:
    """The variable `sender` of templates, for a named sender."""
    return {name: getattr(sender, name) or None for name in _STORED_FIELDS} | color_fields(sender.color)


def default_sender_variable(brand: Brand, name: str | None, address: str | None) -> dict[str, str | None]:
    """The variable `sender` of templates, for the default sender with this `name` and `address` in From."""
    return {
        "id": DEFAULT_SENDER,
        "name": brand.name or name or None,
        "address": address,
        "logo_url": brand.logo_url,
        "postal_address": brand.postal_address,
        **color_fields(brand.color or None),
    }


def color_fields(color: str | None) -> dict[str, str | None]:
    """The colour in the variable `sender`, with its variants that are readable in light and dark emails."""
    light, dark = accents_of(color) if color else (None, None)
    return {"color": color, "color_on_light": light, "color_on_dark": dark}


def choose_sender(
    requested: str | None, category_sender: str | None, key_senders: Sequence[str]
) -> SenderChoice:
    """The sender of an email: the request's, or else the category's, the API key's first, or the default.

    `key_senders` are the only senders that the API key can use; an empty list means all. Whether the sender
    exists is not checked here.
    """
    chosen = requested or category_sender or (key_senders[0] if key_senders else DEFAULT_SENDER)
    if not key_senders or chosen in key_senders:
        return SenderChoice(chosen)
    usable = ", ".join(key_senders)
    return SenderChoice(chosen, f"The API key cannot use the sender {chosen}, only: {usable}")


def refusal_of_from(parts: EmailParts | None, key_senders: Sequence[str]) -> str | None:
    """The reason why an API key with these senders cannot use an email's `from`; None if it can."""
    if not (key_senders and parts and parts.from_address):
        return None
    return f"The API key cannot use `email.from`, because it is limited to senders: {', '.join(key_senders)}"
