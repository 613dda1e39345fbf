"""Signed links for recipients, who need no login: their content, and their paths at the gateway."""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final
from uuid import UUID

import msgspec

from tidings.contracts.channels import CHANNELS
from tidings.contracts.codes import Channel
from tidings.contracts.sms import PHONE_NUMBER
from tidings.contracts.topics import prefixes_of
from tidings.kit.formats.base64url import decode_base64url
from tidings.kit.ids import now
from tidings.kit.security.signed_links import (
    InvalidLink,
    as_text,
    read,
    read_bytes,
    seal,
    sign,
    sign_bytes,
    split_token,
    unseal,
)

UNSUBSCRIBE = "unsubscribe"
PREFERENCES = "preferences"
MUTE = "mute"
"""These links share the path of `UNSUBSCRIBE`."""
ENGAGEMENT = "engagement"

UNSUBSCRIBED_FROM = "tidings-unsubscribed-from"
"""The header in which the user service tells the gateway whose link was used: the id of a notification."""

TEST_USER = UUID(int=0)
"""The user in links that API keys can read, in test notifications and shown content. They open no one."""
_TEST_USER_BYTES = TEST_USER.bytes

ENGAGEMENT_LIFETIME = timedelta(days=30)
"""A push service keeps a message for at most 28 days. Later clicks are of no interest."""

MARKETING: Final = "marketing"
"""The category that has no workspaces. A recipient who stops one offer expects no others."""

_MAX_PREFIX_BYTES = 100
"""A longer prefix could make `List-Unsubscribe` too long for a line of a header."""

# One letter each, and ids of 22 characters, so that links stay short.
_USER, _CATEGORY, _SENDER, _ADDRESS, _TOPIC = "u", "c", "s", "a", "t"
_NOTIFICATION, _DEVICE, _EXPIRES = "n", "d", "x"
_ADDRESS_ONLY, _FROM_WORKSPACE = "o", "w"

_IN_TEXT = re.compile(rf"((?:{UNSUBSCRIBE}|{PREFERENCES})(?:/|%2[Ff]))((?:[A-Za-z0-9_-]|%5[Ff]){{40,}})")
_BLANK = re.compile("x{40,}")


class ExpiredLink(InvalidLink):
    """A valid token that has expired."""


class LinkOfTest(InvalidLink):
    """A token from a test notification, or from a copy of a message that is not the recipient's."""


class RecipientLink(msgspec.Struct, frozen=True):
    """The user of a link, and the category to unsubscribe from. Without a category, it is the whole channel.

    `sender` is the id of the sender of the message, and `address` is the email address or phone number that
    got it. A link in an old email may have neither, and its channel is then email. `topic` is the topic or
    prefix that the page offers to mute. Only links in emails have a `notification_id`. With `address_only`,
    the link acts for the address, and must neither open nor change the user's preferences.

    `is_from_workspace`: the email was sent in the name of the workspace in `topic`. Links that 2.0 wrote
    have a `topic` whoever sent them, so the topic alone does not tell.
    """

    user_id: UUID
    category: str | None = None
    sender: str | None = None
    channel: Channel = Channel.EMAIL
    address: str | None = None
    topic: str | None = None
    notification_id: UUID | None = None
    address_only: bool = False
    is_from_workspace: bool = False


class _Content(msgspec.Struct, frozen=True, array_like=True, omit_defaults=True):
    """The content of a token, without names, because text messages are paid by their length.

    Links in emails name their claims instead.
    """

    user: bytes
    channel: Channel
    category: str | None = None
    sealed_address: bytes | None = None
    sender: str | None = None
    topic: str | None = None
    notification: UUID | None = None
    address_only: bool = False
    is_from_workspace: bool = False


@dataclass(frozen=True, slots=True)
class EngagementLink:
    """The push notification and the device that a browser reports on."""

    notification_id: UUID
    device_id: UUID


def unsubscribe_path(
    secret: str,
    user_id: UUID,
    category: str | None,
    sender: str | None = None,
    *,
    channel: Channel = Channel.EMAIL,
    address: str | None = None,
    topic: str | None = None,
    notification_id: UUID | None = None,
    address_only: bool = False,
) -> str:
    """The path for turning off a category on a channel, or the whole channel, below the gateway's public URL.

    GET shows a page and changes nothing. POST unsubscribes immediately (RFC 8058), so the URL can be used in
    `List-Unsubscribe`. `sender` is the id of the sender of the message; None is the category's. The `address`
    that gets the message is encrypted. Results count the unsubscription for `notification_id`.

    Pass the `topic` only for an email in the name of a workspace, which is the topic's first prefix. Except
    in `MARKETING`, a mail program then turns the category off there alone, and the page offers that too.
    """
    has_workspaces = channel is Channel.EMAIL and category != MARKETING
    prefix = next(iter(prefixes_of(topic)), None) if topic and has_workspaces else None
    if prefix and len(prefix.encode()) > _MAX_PREFIX_BYTES:
        prefix = None
    if notification_id and user_id == TEST_USER:
        notification_id = TEST_USER  # an inert link is as long as the real one
    link = RecipientLink(
        user_id, category, sender, channel, address, prefix, notification_id, address_only, bool(prefix)
    )
    return _build_signed_path(secret, UNSUBSCRIBE, link)


def mute_path(
    secret: str,
    user_id: UUID,
    topic: str,
    sender: str | None = None,
    *,
    channel: Channel = Channel.EMAIL,
    address: str | None = None,
) -> str:
    """The path for muting a topic or one of its prefixes, below the gateway's public URL.

    GET shows a page and changes nothing.
    """
    return _build_signed_path(secret, MUTE, RecipientLink(user_id, None, sender, channel, address, topic))


def preferences_path(
    secret: str,
    user_id: UUID,
    sender: str | None = None,
    *,
    channel: Channel = Channel.EMAIL,
    address: str | None = None,
    category: str | None = None,
) -> str:
    """The path of a user's preferences page, below the gateway's public URL.

    The page shows the name and the categories of `sender`; None is the installation's own sender.
    It never folds away the `category`, which is that of the message with the link.
    """
    # The channel only says what kind of address it is, so a link without an address needs none.
    link = RecipientLink(user_id, category, sender, channel if address else Channel.EMAIL, address)
    return _build_signed_path(secret, PREFERENCES, link)


def read_link(secrets: Sequence[str], purpose: str, token: str) -> RecipientLink:
    """Read the token in the last part of a path. `secrets`: the current secret, then earlier ones.

    Raises:
        LinkOfTest: the token is from a test notification, or from a copy of a message.
        InvalidLink: the token was changed, or is for another purpose.
    """
    if _BLANK.fullmatch(token):
        raise LinkOfTest("The token is from a copy of a message")
    encoded, secret = read_bytes(secrets, purpose, _unescape_token(token))
    content = _decode_content(encoded)
    if content.user == _TEST_USER_BYTES:
        raise LinkOfTest("The token is from a test notification, or from a copy of a message")
    address = None
    if content.sealed_address:
        plain = unseal(secret, content.user, content.sealed_address)
        address = f"+{int.from_bytes(plain)}" if _is_by_phone(content.channel) else plain.decode()
    user_id = UUID(bytes=content.user)
    return RecipientLink(
        user_id,
        content.category,
        content.sender,
        content.channel,
        address,
        content.topic,
        content.notification,
        content.address_only,
        content.is_from_workspace,
    )


def is_mute_link(secrets: Sequence[str], token: str) -> bool:
    """Whether a token below the path of `UNSUBSCRIBE` was signed for `MUTE`."""
    try:
        read_bytes(secrets, MUTE, _unescape_token(token))
    except InvalidLink:
        return False
    return True


def with_inert_links[Shown](shown: Shown) -> Shown:
    """A copy of a text or a structure for anyone but its recipient, in which the links open no user."""
    if isinstance(shown, str) and not _IN_TEXT.search(shown):
        return shown
    encoded = msgspec.json.encode(shown).decode()
    inert = _IN_TEXT.sub(_blank_token, encoded)
    return shown if inert == encoded else msgspec.json.decode(inert, type=type(shown))


def engagement_path(secret: str, notification_id: UUID, device_id: UUID, *, at: datetime) -> str:
    """The path where a browser reports that a push was displayed or clicked, below the gateway's public URL.

    It works for 30 days from `at`. `device_id` is the id of the registered device, not its push token.
    """
    expires = int((at + ENGAGEMENT_LIFETIME).timestamp())
    claims = {
        _NOTIFICATION: _encode_uuid(notification_id),
        _DEVICE: _encode_uuid(device_id),
        _EXPIRES: str(expires),
    }
    return f"/e/{sign(secret, ENGAGEMENT, claims)}"


def read_engagement(secrets: Sequence[str], token: str) -> EngagementLink:
    """Read the token in the last part of a path. `secrets` are the same as for `read_link`.

    Raises:
        ExpiredLink: the token is older than 30 days.
        InvalidLink: the token was changed, or is for another purpose.
    """
    claims = read(secrets, ENGAGEMENT, token)
    try:
        link = EngagementLink(_decode_uuid(claims[_NOTIFICATION]), _decode_uuid(claims[_DEVICE]))
        expires = int(claims[_EXPIRES])
    except (KeyError, ValueError) as error:
        raise InvalidLink("The token is ours and names no push") from error
    if now().timestamp() >= expires:
        raise ExpiredLink(f"The token was good for {ENGAGEMENT_LIFETIME.days} days, and they have passed")
    return link


def _build_signed_path(secret: str, purpose: str, link: RecipientLink) -> str:
    user = link.user_id.bytes
    is_by_phone = _is_by_phone(link.channel)
    sealed = _seal_address(secret, user, link.address, is_by_phone=is_by_phone) if link.address else None
    if link.channel is Channel.EMAIL:
        claims = {
            _USER: as_text(user),
            _CATEGORY: link.category,
            _SENDER: link.sender,
            _ADDRESS: None if sealed is None else as_text(sealed),
            _TOPIC: link.topic,
            _NOTIFICATION: None if link.notification_id is None else _encode_uuid(link.notification_id),
            _ADDRESS_ONLY: "" if link.address_only else None,
            _FROM_WORKSPACE: "" if link.is_from_workspace else None,
        }
        token = sign(secret, purpose, {name: value for name, value in claims.items() if value is not None})
    else:
        # The fields of `_Content`, without those at its end that have their defaults.
        fields: tuple[object, ...] = (user, link.channel, link.category, sealed, link.sender)
        if link.address_only:
            fields += (link.topic, None, True)
        elif link.topic:
            fields += (link.topic,)
        token = sign_bytes(secret, purpose, msgspec.msgpack.encode(fields))
    page = UNSUBSCRIBE if purpose == MUTE else purpose
    # Some networks change underscores in text messages.
    return f"/{page}/{token.replace('_', '%5F') if is_by_phone else token}"


def _unescape_token(token: str) -> str:
    return re.sub("%5[Ff]", "_", token)


def _seal_address(secret: str, user: bytes, address: str, *, is_by_phone: bool) -> bytes:
    if is_by_phone:
        number = int(re.sub("[^0-9]", "", address) or 0)
        plain = number.to_bytes((number.bit_length() + 7) // 8)
    else:
        plain = address.encode()
    # An inert link is as long as the real one, and says nothing else about the address.
    return seal(secret, user, bytes(len(plain)) if user == _TEST_USER_BYTES else plain)


def _is_by_phone(channel: Channel) -> bool:
    return CHANNELS[channel].address is PHONE_NUMBER


def _decode_content(encoded: bytes) -> _Content:
    try:
        found = msgspec.msgpack.decode(encoded, type=_Content | dict[str, str])
        if isinstance(found, _Content):
            return found
        sealed = decode_base64url(found.get(_ADDRESS, ""))
        user = _decode_uuid(found[_USER]).bytes
        category, sender, topic = map(found.get, (_CATEGORY, _SENDER, _TOPIC))
        notification = _decode_uuid(found[_NOTIFICATION]) if _NOTIFICATION in found else None
        flags = (_ADDRESS_ONLY in found, _FROM_WORKSPACE in found)
        return _Content(user, Channel.EMAIL, category, sealed, sender, topic, notification, *flags)
    except (KeyError, ValueError, msgspec.DecodeError) as error:
        raise InvalidLink("The token names no user") from error


def _blank_token(found: re.Match[str]) -> str:
    try:
        _decode_content(split_token(_unescape_token(found[2]))[1])
    except InvalidLink:  # a link of the application's own
        return found[0]
    return found[1] + "x" * len(found[2])


def _encode_uuid(identifier: UUID) -> str:
    return as_text(identifier.bytes)


def _decode_uuid(text: str) -> UUID:
    return UUID(bytes=decode_base64url(text))
