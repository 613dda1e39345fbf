"""The chat channel, and its content: in templates, in requests, on the broker, and as it is sent."""

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Annotated, Any, ClassVar, Final, Self

import msgspec
from msgspec import UNSET, Meta, UnsetType, structs

from tidings.contracts import cards
from tidings.contracts.base import DOTS, Incoming, Line, Outgoing, UnfitText
from tidings.contracts.codes import Channel, Reason
from tidings.contracts.definitions import AddressKind, ChannelDefinition

_LONGEST_LINK = 2_000
_LINK = re.compile(r"https?://[^/?#\s\\]+(?:[/?#][^\s\\]*)?", re.IGNORECASE | re.ASCII)
_UNNAMED = "has a field without a name"
_NOT_A_LINK = (
    f"is not an `https:` or `http:` link without white space, of at most {_LONGEST_LINK:,} characters"
)


class ChatAction(Incoming, frozen=True, kw_only=True):
    """A button below a chat message, which opens a link."""

    title: Annotated[str, Meta(min_length=1, max_length=200)]
    link: Annotated[
        str, Meta(min_length=1, max_length=_LONGEST_LINK, examples=["https://example.com/orders/7"])
    ]


class ChatField(Incoming, frozen=True, kw_only=True):
    """A name with a value, such as an order's amount, below the body of a chat message."""

    name: Annotated[str, Meta(min_length=1, max_length=200, examples=["Amount"])]
    value: cards.LineOrNumber


# In Python, the `fields` of a chat message are its `facts`, because every content has a method `fields`.
# They are left out while they are unused, so that fingerprints and entity tags stay as they are.
_Facts = Annotated[list[ChatField], Meta(max_length=10)]


class ChatContent(Incoming, frozen=True, kw_only=True):
    """The source of a chat message, with minijinja in each field. All texts are shown as plain text.

    Links begin with `https:` or `http:`. A button is left out if its link or its title is rendered empty.
    So is one of the `fields` if its value is. Texts that are too long for a chat service are shortened.
    """

    title: Annotated[str, Meta(min_length=1, max_length=2_000)]
    body: Annotated[str, Meta(max_length=10_000)] = ""
    link: Line | None = None
    actions: Annotated[list[ChatAction], Meta(max_length=3)] = []
    facts: _Facts | UnsetType = msgspec.field(default=UNSET, name="fields")

    may_be_empty: ClassVar[frozenset[str]] = frozenset()

    def fields(self) -> dict[str, str]:
        """The template source of each field that is set, by the field's name."""
        return _flatten_fields(self)

    def with_fields(self, sources: Mapping[str, str]) -> Self:
        """The same content with other sources in its fields."""
        return structs.replace(self, **_from_fields(self, sources))

    def faults(self) -> Iterator[tuple[str, str]]:
        """Invalid buttons, and invalid links that do not depend on variables: the field and a message."""
        yield from cards.untitled_buttons(self)
        yield from ((f".{name}", _UNNAMED) for name in _find_unnamed(self.facts or ()))
        for name, link in cards.links_of(self):
            if cards.is_fixed(link) and not _is_link(link):
                yield f".{name}", _NOT_A_LINK

    def compiled(self, sources: Mapping[str, str]) -> ChatForm:
        """The compiled content with these sources, which is rendered for each recipient."""
        return msgspec.convert(msgspec.to_builtins(self.with_fields(sources)), ChatForm)


class RenderedChatAction(Outgoing, frozen=True, kw_only=True):
    """A button below a chat message, as it is stored and sent."""

    title: str
    link: str


class RenderedChatField(Outgoing, frozen=True, kw_only=True):
    """A name with a value in a chat message, as it is stored and sent."""

    name: str
    value: str


class StoredChatField(ChatField, frozen=True, kw_only=True, forbid_unknown_fields=False):
    """The source of a name with a value as clients read it, without unknown fields."""


class StoredChatAction(ChatAction, frozen=True, kw_only=True, forbid_unknown_fields=False):
    """A button's source as clients read it, without unknown fields."""


class StoredChat(ChatContent, frozen=True, kw_only=True, forbid_unknown_fields=False):
    """The source of a chat message as clients read it, without unknown fields."""

    actions: list[StoredChatAction] = []  # type: ignore[assignment] # narrower, and read only
    facts: list[StoredChatField] | UnsetType = msgspec.field(default=UNSET, name="fields")  # type: ignore[assignment] # the same


class ChatForm(Outgoing, frozen=True, kw_only=True):
    """A compiled chat message."""

    title: str
    body: str = ""
    link: str | None = None
    actions: list[RenderedChatAction] = []
    facts: list[RenderedChatField] | UnsetType = msgspec.field(default=UNSET, name="fields")

    may_be_empty: ClassVar[frozenset[str]] = frozenset()
    unsubscribes_by_link: ClassVar[bool] = False
    text_made: ClassVar[bool] = False

    def fields(self) -> dict[str, str]:
        """The template source of each field that is set, by the field's name."""
        return _flatten_fields(self)

    def filled(self, texts: Mapping[str, str]) -> RenderedChat:
        """The chat message with these rendered texts.

        Raises:
            UnfitText: the title or the name of a value is empty, or a link is invalid.
        """
        rendered = RenderedChat(**_from_fields(self, texts))
        if not rendered.title.strip():
            raise UnfitText("title", "is empty")
        for name, link in cards.links_of(rendered):
            if not _is_link(link):
                raise UnfitText(name, _NOT_A_LINK)  # without the link, which can be secret
        for name in _find_unnamed(rendered.facts or ()):
            raise UnfitText(name, "is empty")
        return structs.replace(
            rendered,
            actions=[one for one in rendered.actions if one.link and one.title.strip()],
            facts=rendered.shown_facts() or UNSET,
        )


class RenderedChat(cards.RenderedCard, frozen=True, kw_only=True):
    """A rendered chat message."""

    channel: ClassVar[Channel] = Channel.CHAT

    link: str | None = None
    actions: list[RenderedChatAction] = []
    facts: list[RenderedChatField] | UnsetType = msgspec.field(default=UNSET, name="fields")

    def shown_facts(self) -> list[RenderedChatField]:
        """The `fields` that have a value."""
        return [one for one in self.facts or () if one.value.strip()]


class InlineChat(cards.InlineCard, frozen=True, kw_only=True, omit_defaults=True):
    """A chat message. All texts are shown as plain text, and shortened if they are too long for a service.

    Links begin with `https:` or `http:`.
    """

    link: Line | None = None
    actions: Annotated[list[ChatAction], Meta(max_length=3)] = []
    facts: _Facts | UnsetType = msgspec.field(default=UNSET, name="fields")

    def faults(self) -> Iterator[tuple[str, str]]:
        """Reasons why it cannot be sent: the field and a message."""
        if not self.title.strip():
            yield ".title", "The title is empty"
        yield from cards.untitled_buttons(self)
        yield from ((f".{name}", _UNNAMED) for name in _find_unnamed(self.facts or ()))
        for name, link in cards.links_of(self):
            if not _is_link(link):
                yield f".{name}", _NOT_A_LINK

    def rendered(self) -> RenderedChat:
        """The same content in the format for workers."""
        return msgspec.convert(msgspec.to_builtins(self), RenderedChat)


def _is_link(text: str) -> bool:
    # Unprintable characters include those that reverse the direction of a text, and spaces beyond ASCII.
    return len(text) <= _LONGEST_LINK and text.isprintable() and _LINK.fullmatch(text) is not None


def _clean_link(text: str | None) -> str:
    link = (text or "").strip()
    # A secret link is rendered as dots when people read the content later.
    return f"https://{DOTS}" if link.startswith(DOTS) else link


def _find_unnamed(facts: Sequence[ChatField | RenderedChatField]) -> list[str]:
    """The paths of the names that are empty although they have a value."""
    return [
        f"fields[{at}].name" for at, one in enumerate(facts) if one.value.strip() and not one.name.strip()
    ]


def _flatten_fields(source: ChatContent | ChatForm) -> dict[str, str]:
    facts = enumerate(source.facts or ())
    texts = {f"fields[{at}].{part}": getattr(one, part) for at, one in facts for part in ("name", "value")}
    return cards.card_fields(source, texts)


def _from_fields(source: ChatContent | ChatForm, texts: Mapping[str, str]) -> dict[str, Any]:
    """A copy of `source` with these texts in its fields."""
    actions = cards.buttons_with(source.actions, texts, _clean_link)
    link = _clean_link(texts.get("link")) or None
    facts = [
        structs.replace(one, name=texts[f"fields[{at}].name"], value=texts[f"fields[{at}].value"])
        for at, one in enumerate(source.facts or ())
    ]
    card = {"title": texts["title"], "body": texts["body"], "link": link, "actions": actions}
    return card | {"facts": facts or UNSET}


DESTINATION: Final = AddressKind(
    name="destination",
    noun="chat destination",
    missing=Reason.NO_DESTINATION,
    normal=str.strip,
    suppression_table="suppressed_destinations",
    list_field="destinations",
)
DEFINITION: Final = ChannelDefinition(
    name="Chat",
    notification="chat message",
    names_for_recipients={
        "ar": "رسائل الدردشة",
        "de": "Chat-Nachrichten",
        "en": "Chat messages",
        "es": "Mensajes de chat",
        "fr": "Messages de chat",
        "it": "Messaggi di chat",
        "ja": "チャット",
        "ko": "채팅 메시지",
        "nl": "Chatberichten",
        "pl": "Wiadomości na czacie",
        "pt": "Mensagens de chat",
        "ru": "Сообщения в чате",
        "tr": "Sohbet mesajları",  # noqa: RUF001 - Turkish
        "uk": "Повідомлення в чаті",
        "zh": "聊天消息",
    },
    fields={"title": "Title", "body": "Text", "link": "Link to open"},
    address=DESTINATION,
    port=8010,
    advice={
        Reason.CREDENTIAL_REFUSED: "If the response comes from a destination, its URL no longer works. Get a "
        "new URL, add it to the user, and remove the old destination. Otherwise, correct the setting that it "
        "names.",
        Reason.RECIPIENT_REFUSED: "Make sure that the destination in the response exists and allows posts. "
        "If it was deleted, get a new URL or id, and add it to the user.",
    },
)
