"""Push tokens: the devices of people."""

from datetime import datetime
from typing import Annotated, Any, Final, Literal
from uuid import UUID

from msgspec import Meta

from tidings.contracts.base import Incoming, Locale, Outgoing
from tidings.contracts.users.fields import TimeZone

MAX_TOKEN_CHARACTERS: Final = 4096
_SIGNED_IN_AT: Final = (
    "Time of the sign-in, with a UTC offset, if the request has waited since then. It takes the device from"
    " no user who signed in later, and undoes no later sign-out"
)


class SubscriptionKeys(Incoming, frozen=True, kw_only=True, forbid_unknown_fields=False):
    """The keys of a Web Push subscription, base64url (RFC 8291)."""

    p256dh: Annotated[str, Meta(max_length=200)]
    auth: Annotated[str, Meta(max_length=100)]


class WebPushSubscription(Incoming, frozen=True, kw_only=True, forbid_unknown_fields=False):
    """The object that `PushSubscription.toJSON()` returns in a browser. Its other fields are ignored.

    The endpoint needs TLS, unless the push service is on this machine.
    """

    endpoint: Annotated[
        str, Meta(pattern=r"^(https://|http://(localhost|127\.0\.0\.1|\[::1\])[:/])", max_length=2_000)
    ]
    keys: SubscriptionKeys


class NewPushToken(Incoming, frozen=True, kw_only=True):
    """A device: a `token`, or a `subscription` for `webpush`. If another user has it, it moves to this user.

    White space in a token is removed. In hexadecimal tokens, such as Apple's, upper and lower case mean the
    same device. `locale` and `time_zone` are only stored for you to read: notifications use the user's.
    """

    provider: Literal["fcm", "webpush", "apns", "onesignal", "expo"]
    token: Annotated[str, Meta(min_length=1, max_length=MAX_TOKEN_CHARACTERS)] | None = None
    subscription: WebPushSubscription | None = None
    platform: Literal["android", "ios", "web"] | None = None
    locale: Locale | None = None
    time_zone: TimeZone | None = None


class NewSignIn(NewPushToken, frozen=True, kw_only=True):
    """A device on which a user has signed in: a `token`, or a `subscription` for `webpush`.

    If another user has the device, it moves to this user. `locale` and `time_zone` are only stored for you to
    read: notifications use the user's.
    """

    written_at: Annotated[datetime, Meta(tz=True, description=_SIGNED_IN_AT)] | None = None


class PushToken(Outgoing, frozen=True, kw_only=True):
    """One registered device. For `webpush` the token is the subscription's endpoint."""

    id: UUID
    provider: str
    token: str
    subscription: dict[str, Any] | None = None
    platform: str | None = None
    locale: str | None = None
    time_zone: str | None = None
    created_at: datetime
    last_seen: datetime | None = None
