"""The push channel, and its content: in templates, in requests, on the broker, and as it is sent."""

import json
import re
from collections.abc import Iterable, Iterator, Mapping
from datetime import datetime
from typing import Annotated, Any, ClassVar, Final, Literal, Self
from uuid import UUID

import msgspec
from msgspec import UNSET, Meta, UnsetType, structs

from tidings.contracts.base import Incoming, Line, Outgoing, Slug, UnfitText
from tidings.contracts.cards import InlineCard, LineOrNumber, RenderedCard, buttons_with, card_fields
from tidings.contracts.codes import Channel, Reason
from tidings.contracts.definitions import AddressKind, ChannelDefinition
from tidings.contracts.results import Reaction

_RESERVED_DATA = re.compile(r"from|message_type|(google|gcm)\..*", re.DOTALL)
_HEXADECIMAL = re.compile(r"[0-9A-Fa-f-]{32,}")
DATA_PREFIX: Final = "data."
"""What stands before a key of `data` in the name of its field."""
_PLAIN = ("image", "link", "badge", "collapse_key")
_BADGE_DIGITS = 9
_MAY_BE_EMPTY = frozenset({"image", "badge", "collapse_key"})
"""Fields that do not change the visible text."""
_LARGEST_BYTES = 4_096
"""The highest size that FCM and APNs accept for a push notification, as JSON."""

_DataValue = str | bool | int | float | list[Any] | dict[str, Any]

AndroidChannel = Annotated[
    str,
    Meta(
        pattern=r"^[^\s\x00-\x1f\x7f]([^\x00-\x1f\x7f]*[^\s\x00-\x1f\x7f])?(?!\n)$",
        max_length=100,
        examples=["sign-in-codes"],
    ),
]


class PushAction(Incoming, frozen=True, kw_only=True):
    """A button on a push notification."""

    id: Slug
    title: Annotated[str, Meta(min_length=1, max_length=200)]
    link: Line | None = None


class PushManner(Incoming, frozen=True, kw_only=True):
    """How a push notification behaves on the device and during delivery.

    `silent` wakes the app and shows nothing. `shorten` has no effect, because long texts are always cut.
    """

    sound: Annotated[str, Meta(max_length=100, examples=["default"])] | None = None
    urgency: Literal["very-low", "low", "normal", "high"] = "normal"
    silent: bool = False
    shorten: bool = False
    # It is left out while it is unused, so that fingerprints and entity tags stay as they are.
    android_channel: AndroidChannel | UnsetType = UNSET


class PushContent(Incoming, frozen=True, kw_only=True):
    """The source of a push notification, with minijinja in each field except `manner`.

    `badge` must become a whole number. A device shows only the newest of several notifications with the same
    `collapse_key`.
    """

    title: Annotated[str, Meta(min_length=1, max_length=2_000)]
    body: Annotated[str, Meta(max_length=10_000)] = ""
    image: Line | None = None
    link: Line | None = None
    badge: LineOrNumber | None = None
    collapse_key: Line | None = None
    actions: Annotated[list[PushAction], Meta(max_length=3)] = []
    data: Annotated[dict[str, str], Meta(max_length=100)] = {}
    manner: PushManner = PushManner()

    may_be_empty: ClassVar[frozenset[str]] = _MAY_BE_EMPTY

    def fields(self) -> dict[str, str]:
        """The template source of each field that is set, by the field's name."""
        return _flatten_fields(self)

    def with_fields(self, sources: Mapping[str, str]) -> Self:
        """The same content with other sources in its fields."""
        return structs.replace(self, **_from_fields(self, sources))

    def faults(self) -> Iterator[tuple[str, str]]:
        """Invalid combinations of fields: the field (empty for the whole content) and a message."""
        for name in reserved_data(self.data):
            yield f".{DATA_PREFIX}{name}", f"has data named `{name}`, which FCM reserves. Rename it"

    def compiled(self, sources: Mapping[str, str]) -> PushForm:
        """The compiled content with these sources, which is rendered for each recipient."""
        same = {"manner": msgspec.to_builtins(self.manner)}
        return msgspec.convert(_from_fields(self, sources) | same, PushForm, from_attributes=True)


class StoredAction(PushAction, frozen=True, kw_only=True, forbid_unknown_fields=False):
    """A button's source as clients read it, without unknown fields."""


class StoredManner(PushManner, frozen=True, kw_only=True, forbid_unknown_fields=False):
    """The manner of a push notification as clients read it, without unknown fields."""


class StoredPush(PushContent, frozen=True, kw_only=True, forbid_unknown_fields=False):
    """The source of a push notification as clients read it, without unknown fields."""

    actions: list[StoredAction] = []  # type: ignore[assignment] # narrower, and read only
    manner: StoredManner = StoredManner()


class PushForm(Outgoing, frozen=True, kw_only=True):
    """A compiled push notification."""

    title: str
    body: str = ""
    image: str | None = None
    link: str | None = None
    badge: str | None = None
    collapse_key: str | None = None
    actions: list[StoredAction] = []
    data: dict[str, str] = {}
    manner: StoredManner = StoredManner()

    may_be_empty: ClassVar[frozenset[str]] = _MAY_BE_EMPTY
    unsubscribes_by_link: ClassVar[bool] = False
    text_made: ClassVar[bool] = False

    def fields(self) -> dict[str, str]:
        """The template source of each field that is set, by the field's name."""
        return _flatten_fields(self)

    def filled(self, texts: Mapping[str, str]) -> RenderedPush:
        """The push notification with these rendered texts.

        Raises:
            UnfitText: the badge is not a whole number.
        """
        fields = _from_fields(self, texts) | {
            "badge": _parse_badge(texts.get("badge", "").strip()),
            "collapse_key": texts.get("collapse_key", "").strip() or None,
            "manner": self.manner,
        }
        return msgspec.convert(fields, RenderedPush, from_attributes=True)


class RenderedAction(Outgoing, frozen=True, kw_only=True):
    """A button with its variables filled in."""

    id: str
    title: str
    link: str | None = None


class RenderedPush(RenderedCard, frozen=True, kw_only=True):
    """A rendered push notification."""

    channel: ClassVar[Channel] = Channel.PUSH

    image: str | None = None
    link: str | None = None
    badge: int | None = None
    collapse_key: str | None = None
    actions: list[RenderedAction] = []
    data: dict[str, str] = {}
    manner: StoredManner = StoredManner()

    def warnings(self) -> Iterator[tuple[str, str, str]]:
        """Warnings about sizes: the code, the field and a message."""
        if self.size > _LARGEST_BYTES:
            message = f"the push has {self.size:,} bytes; providers refuse more than {_LARGEST_BYTES:,}"
            yield "push_too_large", "", message


class InlinePush(InlineCard, frozen=True, kw_only=True, omit_defaults=True):
    """A push notification that is sent unchanged.

    A device shows only the newest of several notifications with the same `collapse_key`. Your app gets the
    values of `data` as texts: other values are written as JSON.
    """

    image: Line | None = None
    link: Line | None = None
    badge: Annotated[int, Meta(ge=0, le=999_999_999)] | None = None
    collapse_key: Line | None = None
    actions: Annotated[list[PushAction], Meta(max_length=3)] = []
    data: Annotated[dict[str, _DataValue], Meta(max_length=100)] = {}
    manner: PushManner = PushManner()

    def __post_init__(self) -> None:
        structs.force_setattr(self, "data", {name: data_text(value) for name, value in self.data.items()})

    def faults(self) -> Iterator[tuple[str, str]]:
        """Reasons why it cannot be sent: the field (empty for the whole content) and a message."""
        if not (self.title + self.body).strip():
            yield ".title", "The title and the body are empty"
        for name in reserved_data(self.data):
            yield f".{DATA_PREFIX}{name}", "FCM reserves this name. Rename it"

    def rendered(self) -> RenderedPush:
        """The same content in the format for workers."""
        return msgspec.convert(msgspec.to_builtins(self), RenderedPush)


class PushTicket(msgspec.Struct, frozen=True, kw_only=True):
    """A push notification that the provider accepted. A later receipt shows its outcome.

    `device_id` is the id of the registered device. `retries` counts earlier sends that were throttled.
    """

    id: str
    provider: str
    device_id: UUID
    at: datetime
    retries: int = 0


class TakenPush(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The push notifications of one notification without a known receipt.

    `devices` counts all devices that have got the notification or may still get it, with any provider.
    `bounced` counts those whose receipt was negative. `message` is the `DeliveryMessage` as JSON, if the
    notification may be sent again.
    """

    notification_id: UUID
    user_id: UUID
    tickets: list[PushTicket]
    devices: int
    bounced: int = 0
    message: str | None = None


class TicketReport(msgspec.Struct, frozen=True, kw_only=True):
    """Tickets in one broker message. Their receipts are requested at `ask_at` or later."""

    schema: Literal[1] = 1
    ask_at: datetime
    pushes: list[TakenPush]


def data_text(value: object) -> str:
    """A value of `data` as providers take it: a text stays as it is, and any other value becomes JSON."""
    return value if isinstance(value, str) else json.dumps(value, ensure_ascii=False)


def reserved_data(names: Iterable[str]) -> list[str]:
    """The names of data that FCM rejects: `from`, `message_type`, `google.…` and `gcm.…`.

    Source: https://firebase.google.com/docs/reference/fcm/rest/v1/projects.messages
    """
    return [name for name in names if _RESERVED_DATA.fullmatch(name)]


def _flatten_fields(source: PushContent | PushForm) -> dict[str, str]:
    """Data is named `data.<key>`."""
    plain = {name: getattr(source, name) for name in _PLAIN}
    return card_fields(source, plain | {DATA_PREFIX + key: text for key, text in source.data.items()})


def _from_fields(source: PushContent | PushForm, texts: Mapping[str, str]) -> dict[str, Any]:
    """A copy of `source` with these texts in its fields."""
    plain = {name: texts.get(name) for name in _PLAIN}
    actions = buttons_with(source.actions, texts)
    data = {name: texts[DATA_PREFIX + name] for name in source.data}
    return {"title": texts["title"], "body": texts["body"], **plain, "actions": actions, "data": data}


def _parse_badge(text: str) -> int | None:
    if not text:
        return None
    if text.isascii() and text.isdigit() and len(text) <= _BADGE_DIGITS:
        return int(text)
    raise UnfitText("badge", f"is not a whole number: {text[:50]!r}")


def normal_token(written: str) -> str:
    """The token without white space. Hexadecimal ones, such as Apple's and OneSignal's, become lower case.

    The migration `0009_normal_tokens` does the same in SQL.

    Raises:
        ValueError: the token is empty.
    """
    token = "".join(written.split())
    if not token:
        raise ValueError("This token is empty")
    return token.lower() if _HEXADECIMAL.fullmatch(token) else token


DEVICE: Final = AddressKind(
    name="token",
    noun="device for push notifications",
    missing=Reason.NO_PUSH_TOKEN,
    normal=normal_token,
    suppression_table="suppressions",
    list_field="tokens",
)
DEFINITION: Final = ChannelDefinition(
    name="Push",
    notification="push notification",
    names_for_recipients={
        "ar": "الإشعارات الفورية",
        "de": "Push-Benachrichtigungen",
        "en": "Push notifications",
        "es": "Notificaciones push",
        "fr": "Notifications push",
        "it": "Notifiche push",
        "ja": "プッシュ通知",
        "ko": "푸시 알림",
        "nl": "Pushmeldingen",
        "pl": "Powiadomienia push",
        "pt": "Notificações push",
        "ru": "Push-уведомления",
        "tr": "Anlık bildirimler",  # noqa: RUF001 - Turkish
        "uk": "Push-сповіщення",
        "zh": "推送通知",
    },
    fields={"title": "Title", "body": "Text", "link": "Link to open", "image": "Picture"},
    address=DEVICE,
    port=8004,
    reactions=(Reaction.SEEN, Reaction.CLICKED),
)
