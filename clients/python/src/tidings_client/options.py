"""The options of notifications, with the names and meanings of the API (docs/sending.md)."""

import re
from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Any, Literal, Required, TypedDict
from uuid import UUID

from tidings_client.errors import invalid
from tidings_client.values import as_id, with_numbers

Channel = Literal["email", "push", "inbox", "sms", "chat"]
"""Where a notification is sent. `inbox` is the in-app inbox."""


class Recipient(TypedDict, total=False):
    """A user, identified by your own id, an email address or a phone number. New users are stored.

    For an account, store the details with `identify`, and give only `external_id` here.
    """

    external_id: str | int | UUID
    email: str
    phone: str
    name: str
    locale: str
    time_zone: str
    attributes: Mapping[str, Any]
    confirmed: bool | None
    merge: bool | None


class AllFollowers(TypedDict):
    """The followers of the notification's `topic`."""

    followers: Literal[True]


To = str | int | Recipient | UUID | AllFollowers
"""An email address, a phone number that begins with `+`, a user's details or `id`, or your own numeric id."""
UserName = UUID | str | int | Recipient
"""A user's `id` in Tidings, or your own id of the user, alone or as `{"external_id": …}`."""
Several = Sequence[UserName]
"""Up to 1,000 recipients."""
Priority = Literal["critical", "normal", "bulk"]
Frequency = Literal["now", "hour", "day", "week"]
"""How often a user gets the digest of a category."""


class UserDetails(TypedDict, total=False):
    """The details of a user, for `put_user`."""

    name: str
    email: str
    phone: str
    locale: str
    time_zone: str
    attributes: Mapping[str, Any]
    confirmed: bool | None
    merge: bool | None


class UserChanges(TypedDict, total=False):
    """Changes to an account. None or an empty text clears a detail, and `attributes` are merged.

    `confirmed` says that the owner has confirmed the addresses in this call. Their guests are then merged
    into the account, unless `merge` is False.
    """

    name: str | None
    email: str | None
    phone: str | None
    locale: str | None
    time_zone: str | None
    attributes: Mapping[str, Any]
    confirmed: bool | None
    merge: bool | None


class Attachment(TypedDict, total=False):
    """A file: its `content`, or a `url` to fetch it from. HTML refers to it with `cid:` and `content_id`."""

    filename: Required[str]
    content: bytes
    url: str
    content_type: str
    content_id: str


class ShownAddress(TypedDict, total=False):
    """An address that an email shows, but to which it is not sent."""

    address: Required[str]
    name: str


_From = TypedDict("_From", {"from": str}, total=False)


class EmailOptions(_From, total=False):
    """Email options. `sender` is the id of a stored sender. `from` and `reply_to` can be `Name <address>`.

    `shown_to` and `shown_cc` are for recipients who get their own notifications.
    """

    sender: str
    from_name: str
    from_name_for: str
    reply_to: str | Sequence[str]
    cc: Sequence[str]
    bcc: Sequence[str]
    headers: Mapping[str, str]
    attachments: Sequence[Attachment]
    shown_to: Sequence[ShownAddress]
    shown_cc: Sequence[ShownAddress]


class Fallback(TypedDict, total=False):
    """Another channel, which is used if the first one does not reach the state `unless` in time.

    The default is `reached`: the best sign of arrival that the first channel can report.
    """

    channel: Required[Channel]
    after_seconds: int
    unless: Literal["reached", "sent", "delivered", "displayed", "clicked"]


class Digest(TypedDict, total=False):
    """The digest of a category. `every` is a time such as `10m` or `2h`, or a `Frequency`."""

    template_id: Required[str]
    every: Required[str]
    per_topic: bool


class PreferenceChanges(TypedDict, total=False):
    """Changes to a user's preferences (docs/preferences.md). None restores a default. Lists are replaced."""

    email: bool | None
    push: bool | None
    inbox: bool | None
    sms: bool | None
    chat: bool | None
    categories: Mapping[str, Mapping[str, bool | Frequency | None] | None] | None
    quiet_hours: Sequence[Mapping[str, Any]] | None
    frequency_caps: Sequence[Mapping[str, Any]] | None


class _CommonOptions(TypedDict, total=False):
    """The options with and without a template. `sender` is the same as `sender` in the email options.

    Send password resets and codes with the `priority` `critical`.

    Without a `channel`, a template is sent on its `channels`, or in its only form. Otherwise, and with `also`
    or `fallback`, the default is `email`.
    """

    channel: Channel
    topic: str
    actor: UserName
    subject: str
    text: str
    html: str
    sender: str
    content: Mapping[str, Any]
    confidential: bool
    locale: str
    priority: Priority
    expires_at: datetime
    metadata: Mapping[str, str]
    email: EmailOptions
    send_at: datetime
    send_at_local: datetime
    also: Sequence[Channel]
    fallback: Fallback
    dedupe_key: str
    dedupe_seconds: int
    replace_key: str
    request_id: str
    written_at: datetime


class Options(_CommonOptions, total=False):
    """All options except the recipient, the template and its variables. `category` must be the template's."""

    category: str


class ContentOptions(_CommonOptions):
    """The options with your own content instead of a template.

    `subject`, `text` and `html` are an email. Escape each value that you put into `html`, as with
    `html.escape`. On the channel `sms`, `text` is the text message. `content` is for any channel.

    Users always get the `category` `security` (password resets, sign-in codes) and `transactional`
    (receipts, orders). They can turn off `general` (comments, reminders) and `marketing`.

    Only the recipient can read `confidential` content. That is the default in `security`.
    """

    category: str


class NewNotification(Options, total=False):
    """A notification in a batch, with the options that the batch does not set for all."""

    to: To | Several
    template: str
    variables: Mapping[str, Any]


class BroadcastOptions(TypedDict, total=False):
    """All options except the audience, the template and its variables (docs/broadcasts.md).

    Escape each value that you put into `html`, as with `html.escape`. Tidings does that only in templates.
    """

    channel: Channel
    topic: str
    subject: str
    text: str
    html: str
    sender: str
    content: Mapping[str, Any]
    category: str
    locale: str
    metadata: Mapping[str, str]
    email: EmailOptions
    name: str
    send_at: datetime
    send_at_local: datetime
    late: Literal["now", "next_day", "skip"]
    time_zone: str
    per_second: int
    warm_up: Mapping[str, Any]
    once_per: Literal["address", "person"]
    stop_if_refused_over: float
    confirm_required: bool
    skip_one_off: bool


TIDINGS_ID = re.compile(r"[0-9a-f]{8}(-?[0-9a-f]{4}){3}-?[0-9a-f]{12}", re.IGNORECASE)
_NAMING = frozenset({"to", "user_id"})
_ADDRESSES = {"email": "email", "sms": "phone", "push": "device"}
_KNOWN = {*NewNotification.__annotations__, "user_id", "template_id"}
_OF_EMAIL = ("subject", "text", "html")
_TEMPLATE = ("template", "template_id")
_CONTENT = ("content", *_OF_EMAIL)
_REPLACED_BY = {
    **dict.fromkeys(_TEMPLATE, (*_CONTENT, "category", "confidential")),
    **dict.fromkeys(_CONTENT, (*_TEMPLATE, "variables")),
    # They are two forms of one body. A common `html` would hide the notification's own `text`.
    **dict.fromkeys(("text", "html"), (*_TEMPLATE, "variables", "text", "html")),
    **dict.fromkeys(_NAMING, _NAMING),
}
"""The defaults that do not apply to a notification with one of these options or fields."""
MERGED_BY_NAME = ("variables", "metadata")
PROTECTIONS = ("category", "confidential")
"""None counts as not given for these options. Otherwise, an empty value could show a secret."""
_OF_BROADCAST = (
    "name",
    "send_at",
    "send_at_local",
    "late",
    "time_zone",
    "per_second",
    "warm_up",
    "once_per",
    "stop_if_refused_over",
    "confirm_required",
    "skip_one_off",
)


def as_broadcast(fields: Mapping[str, Any]) -> dict[str, Any]:
    """The options of a broadcast as fields of the API."""
    own = {name: value for name, value in fields.items() if name in _OF_BROADCAST and value is not None}
    notification = {name: value for name, value in fields.items() if name not in _OF_BROADCAST}
    return {**own, "notification": as_request({"channel": "email", **notification})}


def for_followers(topic: str, options: Mapping[str, Any]) -> dict[str, Any]:
    """The options of a notification to the followers of a topic.

    Raises:
        Refused: `invalid_request`: the options name a recipient.
    """
    for name, meant in (("to", {"followers": True}), ("user_id", None)):
        if options.get(name) not in (None, meant):
            raise invalid(f"`send_to_followers` has no option `{name}`")
    return {"to": {"followers": True}, **options, "topic": topic}


def as_notification(own: Mapping[str, Any], defaults: Mapping[str, Any]) -> dict[str, Any]:
    """A whole notification as fields of the API, with its channel. `defaults` are those of its batch.

    Raises:
        Refused: `invalid_request`: an own id or a misspelt recipient is None, so others could get it.
    """
    fields = with_defaults(own, _select_defaults(defaults, own))
    if fields.keys().isdisjoint(_TEMPLATE):  # a template decides these itself
        fields = _drop_missing_options({name: defaults.get(name) for name in PROTECTIONS}) | fields
    if not _NAMING.isdisjoint(defaults):
        _check_unknown(own)
    if "template" not in fields or "also" in fields or "fallback" in fields:
        fields.setdefault("channel", "email")
    _check_own_ids(fields)
    # Every gateway rejects null, but one of 1.4 takes a request without `to` for one to the followers.
    return as_request(fields) | ({"to": None} if _NAMING.isdisjoint(fields) else {})


def with_defaults(own: Mapping[str, Any], defaults: Mapping[str, Any]) -> dict[str, Any]:
    """Options or fields of the API with their defaults, by the gateway's rules. None removes a default."""
    replaced = {name for option in _drop_missing_options(own) for name in _REPLACED_BY.get(option, ())}
    if "user_id" in own and isinstance(to := defaults.get("to"), Mapping) and "followers" in to:
        replaced.add("to")  # A look-up that found no user must not reach the followers.
    common = {name: value for name, value in defaults.items() if name not in replaced}
    merged = {**common, **own}
    for name in MERGED_BY_NAME:
        if isinstance(common.get(name), Mapping) and isinstance(own.get(name), Mapping):
            merged[name] = {**common[name], **own[name]}
    return _drop_missing_options(merged)


def as_request(notification: Mapping[str, Any]) -> dict[str, Any]:
    """Options as fields of the API.

    Raises:
        Refused: `invalid_request`: an id or the type of an option is invalid.
    """
    fields = _drop_missing_options(notification)
    if "template" in fields:
        fields["template_id"] = fields.pop("template")
    if "variables" in fields:
        fields["variables"] = with_numbers(fields["variables"])
    if "to" in fields:
        fields |= _build_recipient_fields(fields.pop("to"))
    fields |= {name: as_id(fields[name]) for name in ("actor", "user_id") if name in fields}
    if fields.get("channel") == "sms" and "text" in fields:
        fields["content"] = {**_read_mapping(fields, "content"), "sms": {"text": fields.pop("text")}}
    if email := {name: fields.pop(name) for name in _OF_EMAIL if name in fields}:
        fields["content"] = {**_read_mapping(fields, "content"), "email": email}
    if "sender" in fields:
        fields["email"] = {"sender": fields.pop("sender"), **_read_mapping(fields, "email")}
    return fields


def _check_unknown(own: Mapping[str, Any]) -> None:
    """Refuse an unknown option that is None and may be a misspelt recipient. The default one would get it."""
    given = _drop_missing_options(own)
    if _NAMING.isdisjoint(given):
        for name in own.keys() - _KNOWN - given.keys():
            raise invalid(f"`{name}` is not an option. Name the recipient in `to`")


def _check_own_ids(fields: Mapping[str, Any]) -> None:
    """Refuse an own id that is None if no channel uses the given address, which another user may have."""
    for one in _as_list(fields.get("to")):
        if not isinstance(one, Mapping) or one.get("external_id", "") is not None:
            continue
        named = [
            fields.get("channel"),
            *_as_list(fields.get("also")),
            _read_mapping(fields, "fallback").get("channel"),
        ]
        if any(name in named and one.get(field) for name, field in _ADDRESSES.items()):
            continue
        for name in named:
            if name in ("inbox", "chat", "push"):
                raise invalid(f"`external_id` is None. On the channel `{name}`, another user could get this")


def _as_list(value: object) -> list[object]:
    return list(value) if isinstance(value, list | tuple | set | frozenset) else [value]


def _select_defaults(defaults: Mapping[str, Any], own: Mapping[str, Any]) -> dict[str, Any]:
    """The defaults, without those that a notification overrides under another name, or cannot use."""
    fitting, fields = dict(defaults), _drop_missing_options({**defaults, **own})
    if "sender" in own and isinstance(email := fitting.get("email"), Mapping):
        fitting["email"] = {name: value for name, value in email.items() if name != "sender"} or None
    parts = _drop_missing_options(content) if isinstance(content := own.get("content"), Mapping) else {}
    channel = fields.get("channel", "email")
    uses_email = channel == "email" or "also" in fields or "fallback" in fields
    for name in _OF_EMAIL:
        part = "sms" if (channel, name) == ("sms", "text") else "email"
        if part in parts or (part == "email" and not uses_email):
            fitting.pop(name, None)
    return fitting


def _read_mapping(fields: Mapping[str, Any], name: str) -> Mapping[str, Any]:
    if not isinstance(inner := fields.get(name, {}), Mapping):
        raise invalid(f"`{name}` must be a mapping, and not {type(inner).__name__}")
    return inner


def _build_recipient_fields(to: object) -> dict[str, object]:
    if isinstance(to, UUID | str) and TIDINGS_ID.fullmatch(str(to)):
        return {"user_id": to}
    if isinstance(to, list | tuple | set | frozenset):
        return {"to": [_as_recipient(one) for one in to]}
    return {"to": _as_recipient({"external_id": to} if isinstance(to, int) else to)}


def _as_recipient(one: object) -> object:
    if isinstance(one, Mapping) and isinstance(one.get("external_id"), int):
        return {**one, "external_id": as_id(one)}
    return as_id(one) if isinstance(one, int) else one


def _drop_missing_options(options: Mapping[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in options.items() if value is not None}
