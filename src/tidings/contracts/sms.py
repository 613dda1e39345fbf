"""The SMS channel, and its content: in templates, in requests, on the broker, and as it is sent."""

from collections.abc import Iterator, Mapping
from typing import Annotated, ClassVar, Final, Self

import msgspec
from msgspec import Meta, structs

from tidings.contracts.base import Incoming, Outgoing, RenderedMessage, UnfitText
from tidings.contracts.codes import Channel, Reason, WhenAmbiguous
from tidings.contracts.definitions import AddressKind, ChannelDefinition
from tidings.kit.formats.gsm import Length, length_of, with_cheap_characters, without_typography
lazy from tidings.kit.formats.phone_numbers import is_phone, normal_phone

MAX_PARTS: Final = 10
"""The highest `max_parts`. Providers accept up to 1,600 characters."""

Text = Annotated[str, Meta(min_length=1, max_length=5_000)]


class SmsManner(Incoming, frozen=True, kw_only=True):
    """How a text message is sent.

    A text with more than `max_parts` is rejected, because you pay for each part. `replace_characters`
    replaces curly quotation marks, dashes and special spaces with plain ones if all characters then belong to
    the GSM alphabet. `when_ambiguous` applies if the provider did not respond, although it may have accepted
    the message. By default, the message is not sent again.
    """

    max_parts: Annotated[int, Meta(ge=1, le=MAX_PARTS)] = 3
    replace_characters: bool = True
    when_ambiguous: WhenAmbiguous = WhenAmbiguous.GIVE_UP


class SmsContent(Incoming, frozen=True, kw_only=True):
    """The source of a text message, with minijinja in `text`."""

    text: Text
    manner: SmsManner = SmsManner()

    may_be_empty: ClassVar[frozenset[str]] = frozenset()

    def fields(self) -> dict[str, str]:
        """The template source of each field that is set, by the field's name."""
        return {"text": self.text}

    def with_fields(self, sources: Mapping[str, str]) -> Self:
        """The same content with other sources in its fields."""
        return structs.replace(self, text=sources["text"])

    def faults(self) -> Iterator[tuple[str, str]]:
        """Invalid combinations of fields: none."""
        return iter(())

    def compiled(self, sources: Mapping[str, str]) -> SmsForm:
        """The compiled content with these sources, which is rendered for each recipient."""
        return SmsForm(
            text=sources["text"], manner=msgspec.convert(self.manner, StoredSmsManner, from_attributes=True)
        )


class StoredSmsManner(SmsManner, frozen=True, kw_only=True, forbid_unknown_fields=False):
    """The manner of a text message as clients read it, without unknown fields."""


class StoredSms(SmsContent, frozen=True, kw_only=True, forbid_unknown_fields=False):
    """The source of a text message as clients read it, without unknown fields."""

    manner: StoredSmsManner = StoredSmsManner()


class SmsForm(Outgoing, frozen=True, kw_only=True):
    """A compiled text message."""

    text: str
    manner: StoredSmsManner = StoredSmsManner()

    may_be_empty: ClassVar[frozenset[str]] = frozenset()
    unsubscribes_by_link: ClassVar[bool] = False
    text_made: ClassVar[bool] = False

    def fields(self) -> dict[str, str]:
        """The template source of each field that is set, by the field's name."""
        return {"text": self.text}

    def filled(self, texts: Mapping[str, str]) -> RenderedSms:
        """The text message with this rendered text.

        Raises:
            UnfitText: it has more parts than allowed.
        """
        rendered = _build_rendered_sms(texts["text"], self.manner)
        # Characters that only variables contain are not named, because variables can be secret.
        own = "".join(one for one in rendered.costly_characters if one in self.text)
        if fault := _too_long(structs.replace(rendered, costly_characters=own)):
            if rendered.costly_characters and not own:
                fault += ". A variable contains characters outside the GSM alphabet, which make parts shorter"
            raise UnfitText("text", fault, is_too_long=True)
        return rendered


class RenderedSms(RenderedMessage, frozen=True, kw_only=True):
    """A rendered text message, with the number of its `parts`.

    `costly_characters` lists the characters that are not in the GSM alphabet and could not be replaced.
    Because of them, a part has only 67 characters instead of 153.
    """

    channel: ClassVar[Channel] = Channel.SMS

    text: str
    manner: StoredSmsManner = StoredSmsManner()
    parts: int = 1
    costly_characters: str = ""

    @classmethod
    def saying(cls, text: str) -> Self:
        """A text message with this text."""
        return cls(text=text)

    @property
    def size(self) -> int:
        """The size in bytes."""
        return len(self.text.encode())

    @property
    def when_ambiguous(self) -> WhenAmbiguous:
        """What to do if the provider may have accepted the message."""
        return self.manner.when_ambiguous

    @property
    def length(self) -> Length:
        """The number of its parts, and the characters that made it longer."""
        return Length(self.parts, self.costly_characters)

    def with_old(self, old: Self, hidden: str) -> Self:
        """The same content, or the `old` one if this one only has `hidden`."""
        return old if self.text == hidden else self


class InlineSms(Incoming, frozen=True, kw_only=True, omit_defaults=True):
    """A text message that is sent as it is, except for typographic characters (see `manner`)."""

    text: Annotated[Text, Meta(examples=["Your code is 417 302"])]
    manner: SmsManner = SmsManner()

    @classmethod
    def saying(cls, text: str) -> Self:
        """A text message with this text."""
        return cls(text=text)

    def faults(self) -> Iterator[tuple[str, str]]:
        """Reasons why it cannot be sent: the field (empty for the whole content) and a message."""
        if not self.text.strip():
            yield ".text", "The text is empty"
        if fault := _too_long(self.rendered()):
            yield ".text", fault

    def rendered(self) -> RenderedSms:
        """The same content in the format for workers."""
        return _build_rendered_sms(self.text, self.manner)


def _build_rendered_sms(text: str, manner: SmsManner) -> RenderedSms:
    sent = with_cheap_characters(text) if manner.replace_characters else text
    length = length_of(sent)
    # Typographic characters are not to blame: without the others, they would be replaced.
    blamed = length_of(without_typography(text)) if manner.replace_characters else length
    return RenderedSms(
        text=sent,
        manner=msgspec.convert(manner, StoredSmsManner, from_attributes=True),
        parts=length.parts,
        costly_characters=blamed.costly,
    )


def _too_long(rendered: RenderedSms) -> str | None:
    most = rendered.manner.max_parts
    if rendered.parts <= most:
        return None
    return f"needs {rendered.length}. The limit is {most}. Shorten it, or raise `max_parts`"


def _normal_number(text: str) -> str:
    # Naming it in the definition below would import a slow module that most services do not need.
    return normal_phone(text)


def _is_number(text: str) -> bool:
    return is_phone(text)


PHONE_NUMBER: Final = AddressKind(
    name="phone",
    noun="phone number",
    hint="A mobile number with its country code, such as +447900900123.",
    missing=Reason.NO_PHONE_NUMBER,
    normal=_normal_number,
    suppression_table="suppressed_phones",
    matches=_is_number,
)
DEFINITION: Final = ChannelDefinition(
    name="SMS",
    notification="text message",
    names_for_recipients={
        "ar": "الرسائل النصية",
        "de": "SMS",
        "en": "Text messages",
        "es": "SMS",
        "fr": "SMS",
        "it": "SMS",
        "ja": "SMS",
        "ko": "문자 메시지",
        "nl": "Sms",
        "pl": "SMS",
        "pt": "SMS",
        "ru": "SMS",
        "tr": "SMS",
        "uk": "SMS",
        "zh": "短信",
    },
    fields={"text": "Text"},
    address=PHONE_NUMBER,
    port=8008,
    has_webhooks=True,
)
