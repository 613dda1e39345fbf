"""Signed links for recipients, who need no login: their content, and their paths at the gateway."""

from base64 import urlsafe_b64decode, urlsafe_b64encode
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from uuid import UUID

from tidings.kit.ids import now
from tidings.kit.signed_links import InvalidLink, read, sign

UNSUBSCRIBE = "unsubscribe"
PREFERENCES = "preferences"
ENGAGEMENT = "engagement"

TEST_USER = UUID(int=0)
"""The user in the links of test notifications. A test key can read these links, so they open no real user."""

ENGAGEMENT_LIFETIME = timedelta(days=30)
"""A push service keeps a message for at most 28 days. Later clicks are of no interest."""

# One letter each, and ids of 22 characters, so that links stay short. Earlier releases ignore `s`.
_USER, _CATEGORY, _SENDER = "u", "c", "s"
_NOTIFICATION, _DEVICE, _EXPIRES = "n", "d", "x"


class ExpiredLink(InvalidLink):
    """A valid token that has expired."""


class LinkOfTest(InvalidLink):
    """A valid token from a notification that was sent with a test key."""


@dataclass(frozen=True, slots=True)
class RecipientLink:
    """The user of a link, and the category to unsubscribe from. Without a category, it is all email.

    `sender` is the id of the sender of the message. Links of earlier releases have none.
    """

    user_id: UUID
    category: str | None = None
    sender: str | None = None


@dataclass(frozen=True, slots=True)
class EngagementLink:
    """The push notification and the device that a browser reports on."""

    notification_id: UUID
    device_id: UUID


def unsubscribe_path(secret: str, user_id: UUID, category: str | None, sender: str | None = None) -> str:
    """The path for unsubscribing from a category, or from all email, below the gateway's public URL.

    GET shows a page and changes nothing. POST unsubscribes immediately (RFC 8058), so the URL can be used in
    `List-Unsubscribe`. `sender` is the id of the sender of the message; None is the category's.
    """
    return f"/unsubscribe/{sign(secret, UNSUBSCRIBE, _claims(user_id, category, sender))}"


def preferences_path(secret: str, user_id: UUID, sender: str | None = None) -> str:
    """The path of a user's preferences page, below the gateway's public URL.

    The page shows the name and the categories of `sender`; None is the installation's own sender.
    """
    return f"/preferences/{sign(secret, PREFERENCES, _claims(user_id, None, sender))}"


def read_link(secrets: Sequence[str], purpose: str, token: str) -> RecipientLink:
    """Read the token in the last part of a path. `secrets`: the current secret, then earlier ones.

    Raises:
        LinkOfTest: the token is from a test notification.
        InvalidLink: the token was changed, or is for another purpose.
    """
    claims = read(secrets, purpose, token)
    if claims.get(_USER) == _short(TEST_USER):
        raise LinkOfTest("The token is from a test notification")
    try:
        return RecipientLink(_long(claims[_USER]), claims.get(_CATEGORY), claims.get(_SENDER))
    except (KeyError, ValueError) as error:
        raise InvalidLink("The token is ours and names no user") from error


def engagement_path(secret: str, notification_id: UUID, device_id: UUID, *, at: datetime) -> str:
    """The path where a browser reports that a push was displayed or clicked, below the gateway's public URL.

    It works for 30 days from `at`. `device_id` is the id of the registered device, not its push token.
    """
    expires = int((at + ENGAGEMENT_LIFETIME).timestamp())
    claims = {_NOTIFICATION: _short(notification_id), _DEVICE: _short(device_id), _EXPIRES: str(expires)}
    return f"/e/{sign(secret, ENGAGEMENT, claims)}"


def read_engagement(secrets: Sequence[str], token: str) -> EngagementLink:
    """Read the token in the last part of a path. `secrets` are the same as for `read_link`.

    Raises:
        ExpiredLink: the token is older than 30 days.
        InvalidLink: the token was changed, or is for another purpose.
    """
    claims = read(secrets, ENGAGEMENT, token)
    try:
        link = EngagementLink(_long(claims[_NOTIFICATION]), _long(claims[_DEVICE]))
        expires = int(claims[_EXPIRES])
    except (KeyError, ValueError) as error:
        raise InvalidLink("The token is ours and names no push") from error
    if now().timestamp() >= expires:
        raise ExpiredLink(f"The token was good for {ENGAGEMENT_LIFETIME.days} days, and they have passed")
    return link


def _claims(user_id: UUID, category: str | None, sender: str | None) -> dict[str, str]:
    claims = {_USER: _short(user_id), _CATEGORY: category, _SENDER: sender}
    return {name: value for name, value in claims.items() if value is not None}


def _short(identifier: UUID) -> str:
    return urlsafe_b64encode(identifier.bytes).rstrip(b"=").decode("ascii")


def _long(text: str) -> UUID:
    return UUID(bytes=urlsafe_b64decode(f"{text}=="))
