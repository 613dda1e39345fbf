"""The inbox channel, and its content: in templates, in requests, on the broker, and as it is stored."""

import re
from collections.abc import Iterator, Mapping
from typing import Annotated, Any, ClassVar, Final, Self

import msgspec
from msgspec import UNSET, Meta, UnsetType, structs

from tidings.contracts import cards
from tidings.contracts.base import Incoming, Line, Outgoing, Slug, UnfitText
from tidings.contracts.codes import Channel
from tidings.contracts.definitions import ChannelDefinition
from tidings.contracts.results import Reaction

MAX_BYTES = 65_536
"""The maximum size of an inbox message, as JSON. A page of the list contains up to 100 of them."""
_LONGEST_ICON = 2_000
_DATA = "data."
_LINK = re.compile(
    r"(?:https?://[^/?#\s\x00-\x1f\x7f\\]+(?:[/?#]| *$)|(?! *//)[^:/?#\x00-\x1f\x7f\\]*(?:[/?#]|$))"
    r"[^\x00-\x1f\x7f\\]*",
    re.IGNORECASE,
)
"""Browsers ignore line breaks, tabs and leading spaces in a link, and read a backslash as a slash."""
_HOST = re.compile(
    r" *(?:www\.|(?:[\w-]+\.)+(?:(?:com|org|net)(?:[?#]|$)|(?!(?:php|aspx?|jsp|cgi|html?)/)[a-z]{2,}/))",
    re.IGNORECASE,
)
"""An address without `https://`, which browsers would read as a path. `index.php/orders` is a path."""
_NOT_A_LINK = "is not an `https:` or `http:` link, or a path on your own site"
_NOT_AN_ICON = "is not an `https:` address"
_ONE_FIELD = re.compile(r"\{\{ *(\w+\.[\w.]+) *\}\}")


class InboxAction(Incoming, frozen=True, kw_only=True):
    """A button below an inbox message."""

    id: Slug
    title: Annotated[str, Meta(min_length=1, max_length=200)]
    link: Line | None = None


class InboxContent(Incoming, frozen=True, kw_only=True):
    """The source of an inbox message, with minijinja in each field. All texts are shown as plain text.

    Links begin with `https:` or `http:`, or are paths on your own site. `icon` is the address of a small
    picture, such as an avatar. It is left out unless it is rendered as an `https:` address.
    """

    title: Annotated[str, Meta(min_length=1, max_length=2_000)]
    body: Annotated[str, Meta(max_length=10_000)] = ""
    link: Line | None = None
    icon: Line | UnsetType | None = UNSET  # templates of builds before 1.0 can lack the field
    actions: Annotated[list[InboxAction], Meta(max_length=3)] = []
    data: Annotated[dict[str, str], Meta(max_length=100)] = {}

    may_be_empty: ClassVar[frozenset[str]] = frozenset({"icon"})

    def fields(self) -> dict[str, str]:
        """The template source of each field that is set, by the field's name."""
        return _flatten_fields(self)

    def with_fields(self, sources: Mapping[str, str]) -> Self:
        """The same content with other sources in its fields."""
        return structs.replace(self, **_from_fields(self, sources))

    def faults(self) -> Iterator[tuple[str, str]]:
        """Invalid buttons, and invalid links that do not depend on variables: the field and a message."""
        yield from _button_faults(self)
        for name, link in cards.links_of(self):
            if cards.is_fixed(link) and not is_link(link):
                yield f".{name}", _NOT_A_LINK
        if self.icon and cards.is_fixed(self.icon) and not _is_icon(self.icon):
            yield ".icon", _NOT_AN_ICON

    def compiled(self, sources: Mapping[str, str]) -> InboxForm:
        """The compiled content with these sources, which is rendered for each recipient."""
        # A field such as `actor.avatar` is often missing, and the message should still arrive.
        if field := _ONE_FIELD.fullmatch(sources.get("icon", "").strip()):
            sources = {**sources, "icon": f"{{{{ {field[1]}|default('') }}}}"}
        return msgspec.convert(_from_fields(self, sources), InboxForm, from_attributes=True)


class StoredInboxAction(InboxAction, frozen=True, kw_only=True, forbid_unknown_fields=False):
    """A button's source as clients read it, without unknown fields."""


class StoredInbox(InboxContent, frozen=True, kw_only=True, forbid_unknown_fields=False):
    """The source of an inbox message as clients read it, without unknown fields."""

    actions: list[StoredInboxAction] = []  # type: ignore[assignment] # narrower, and read only


class InboxForm(Outgoing, frozen=True, kw_only=True):
    """A compiled inbox message."""

    title: str
    body: str = ""
    link: str | None = None
    icon: str | None = None
    actions: list[StoredInboxAction] = []
    data: dict[str, str] = {}

    may_be_empty: ClassVar[frozenset[str]] = frozenset({"icon"})
    unsubscribes_by_link: ClassVar[bool] = False
    text_made: ClassVar[bool] = False

    def fields(self) -> dict[str, str]:
        """The template source of each field that is set, by the field's name."""
        return _flatten_fields(self)

    def filled(self, texts: Mapping[str, str]) -> RenderedInbox:
        """The inbox message with these rendered texts.

        Raises:
            UnfitText: a link is invalid, or the message is too large.
        """
        rendered = msgspec.convert(_from_fields(self, texts), RenderedInbox, from_attributes=True)
        for name, link in cards.links_of(rendered):
            if not is_link(link):
                raise UnfitText(name, f"{_NOT_A_LINK}: {link[:50]!r}")
        # People choose their own avatars, and a wrong one must not stop messages to others.
        if rendered.icon and not _is_icon(rendered.icon):
            rendered = structs.replace(rendered, icon=None)
        if rendered.size > MAX_BYTES:
            raise UnfitText("body", _too_large(rendered.size), is_too_long=True)
        return rendered


class RenderedInboxAction(Outgoing, frozen=True, kw_only=True):
    """A button with its variables filled in."""

    id: str
    title: str
    link: str | None = None


class RenderedInbox(cards.RenderedCard, frozen=True, kw_only=True):
    """A rendered inbox message."""

    channel: ClassVar[Channel] = Channel.INBOX

    link: str | None = None
    icon: str | None = None
    actions: list[RenderedInboxAction] = []
    data: dict[str, str] = {}


class KeptInbox(RenderedInbox, frozen=True, kw_only=True):
    """A message as the inbox stores it. If it has secrets, all but the recipient read `without_secrets`."""

    without_secrets: RenderedInbox | None = None


class InlineInbox(cards.InlineCard, frozen=True, kw_only=True, omit_defaults=True):
    """An inbox message that is stored unchanged. All texts are shown as plain text.

    Links begin with `https:` or `http:`, or are paths on your own site. `icon` is the `https:` address of a
    small picture, such as an avatar.
    """

    link: Line | None = None
    icon: Line | None = None
    actions: Annotated[list[InboxAction], Meta(max_length=3)] = []
    data: Annotated[dict[str, str], Meta(max_length=100)] = {}

    def faults(self) -> Iterator[tuple[str, str]]:
        """Reasons why it cannot be sent: the field (empty for the whole content) and a message."""
        if not self.title.strip():
            yield ".title", "The title is empty"
        yield from _button_faults(self)
        for name, link in cards.links_of(self):
            if not is_link(link):
                yield f".{name}", _NOT_A_LINK
        if self.icon and not _is_icon(self.icon):
            yield ".icon", _NOT_AN_ICON
        if (size := self.rendered().size) > MAX_BYTES:
            yield "", _too_large(size)

    def rendered(self) -> RenderedInbox:
        """The same content in the format for workers."""
        return msgspec.convert(self, RenderedInbox, from_attributes=True)


def is_link(text: str) -> bool:
    """Whether a page can link to this address: `https:`, `http:` or a path, never `javascript:`."""
    return _LINK.fullmatch(text) is not None and _HOST.match(text) is None


def _is_icon(text: str) -> bool:
    return len(text) <= _LONGEST_ICON and text.lower().startswith("https://") and is_link(text)


def _button_faults(content: InboxContent | InlineInbox) -> Iterator[tuple[str, str]]:
    yield from cards.untitled_buttons(content)
    for number, action in enumerate(content.actions):
        if action.id in (one.id for one in content.actions[:number]):
            yield f".{cards.button_field(number, 'id')}", f"has two buttons with the id {action.id!r}"


def _too_large(size: int) -> str:
    return f"makes an inbox message of {size:,} bytes; the limit is {MAX_BYTES:,}"


def _flatten_fields(source: InboxContent | InboxForm) -> dict[str, str]:
    """Data is named `data.<key>`."""
    data = {_DATA + key: text for key, text in source.data.items()}
    return cards.card_fields(source, {"icon": source.icon or None, **data})


def _from_fields(source: InboxContent | InboxForm, texts: Mapping[str, str]) -> dict[str, Any]:
    """A copy of `source` with these texts in its fields."""
    actions = cards.buttons_with(source.actions, texts, lambda link: link or None)
    data = {name: texts[_DATA + name] for name in source.data}
    link = texts.get("link", "").strip() or None
    fields = {"title": texts["title"], "body": texts["body"], "link": link, "actions": actions, "data": data}
    return {**fields, "icon": texts["icon"].strip() or None} if "icon" in texts else fields


DEFINITION: Final = ChannelDefinition(
    name="Inbox",
    notification="inbox message",
    names_for_recipients={
        "ar": "داخل التطبيق",
        "de": "In der App",
        "en": "In the app",
        "es": "En la aplicación",
        "fr": "Dans l’application",  # noqa: RUF001 - French
        "it": "Nell’app",  # noqa: RUF001 - Italian
        "ja": "アプリ内",
        "ko": "앱 내",
        "nl": "In de app",
        "pl": "W aplikacji",
        "pt": "No aplicativo",
        "ru": "В приложении",  # noqa: RUF001 - Russian
        "tr": "Uygulama içi",
        "uk": "У застосунку",  # noqa: RUF001 - Ukrainian
        "zh": "应用内",
    },
    fields={"title": "Title", "body": "Text", "link": "Link to open"},
    address=None,
    port=8007,
    reactions=(Reaction.SEEN, Reaction.CLICKED),
    has_quiet_hours=False,
)
