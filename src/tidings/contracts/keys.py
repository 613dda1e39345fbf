"""Requests and answers about API keys and access tokens, public and between services."""

from datetime import datetime
from typing import Annotated, Literal
from uuid import UUID

from msgspec import UNSET, Meta, UnsetType

from tidings.contracts.base import Incoming, Outgoing, Slug
from tidings.contracts.codes import Priority
from tidings.contracts.scopes import Role, Scope
from tidings.contracts.senders import SenderIds
from tidings.contracts.users.fields import EitherId, EmailAddress, ExternalId, PhoneNumber
from tidings.contracts.warnings import RequestWarning

MAX_TOKEN_SECONDS = 3_600
MAX_OVERLAP_SECONDS = 7 * 24 * 3_600
MAX_COUNTED_WORK = 10_000
MAX_LISTED_WORK = 3

Mode = Literal["live", "test"]
KeyName = Annotated[
    str,
    Meta(
        min_length=1,
        max_length=100,
        pattern=r"^[^\x00]*$",
        description="The colleague or application that will use the key",
        examples=["billing"],
    ),
]
KeyExpiry = Annotated[datetime, Meta(tz=True, description="Time at which the key stops working")]
Scopes = Annotated[list[Scope], Meta(min_length=1, max_length=50)]
SmtpCategory = Annotated[
    Slug,
    Meta(
        description="Category of emails over SMTP without the header `X-Tidings-Category`. You cannot "
        "change it later",
        examples=["alerts"],
    ),
]
SmtpPriority = Annotated[
    Priority,
    Meta(
        description="Priority of emails over SMTP without the header `X-Tidings-Priority`. You cannot "
        "change it later"
    ),
]
SmtpConfidential = Annotated[
    bool, Meta(description="All emails over SMTP are `confidential`, whatever their headers say")
]


class KeyCheck(Incoming, frozen=True, kw_only=True):
    """An API key that a caller showed to another service."""

    key: Annotated[str, Meta(max_length=200)]


class KeyOwner(Outgoing, frozen=True, kw_only=True):
    """The owner and the scopes of a key, whether it is a test key, and the only senders that it can use."""

    owner: str
    scopes: list[str]
    sandbox: bool = False
    senders: list[str] = []


class NewApiKey(Incoming, frozen=True, kw_only=True):
    """A new API key with either `scopes` or a `role`. Beside a role, `scopes` can add `content:read`.

    Test keys reach no real provider. Outside development, they never get `users:write` or `templates:write`.

    With `senders`, its emails can only come from these. The first one is used if neither the request nor the
    category names a sender. The fields that begin with `smtp_` apply to emails over SMTP, not to requests to
    this API.
    """

    name: KeyName
    scopes: Scopes | None = None
    role: Role | None = None
    mode: Mode = "live"
    expires_at: KeyExpiry | None = None
    senders: SenderIds | None = None
    smtp_category: SmtpCategory | None = None
    smtp_priority: SmtpPriority | None = None
    smtp_confidential: SmtpConfidential = False


class ApiKeyPatch(Incoming, frozen=True, kw_only=True):
    """Changes to an API key (RFC 7396). Fields that you leave out do not change, and a list is replaced.

    `scopes` and `role` replace all permissions, as for a new key. Null in `senders` allows all senders, and
    null in `expires_at` removes the expiry.
    """

    name: KeyName | UnsetType = UNSET
    scopes: Scopes | UnsetType = UNSET
    role: Role | UnsetType = UNSET
    senders: SenderIds | UnsetType | None = UNSET
    expires_at: KeyExpiry | UnsetType | None = UNSET
    smtp_confidential: SmtpConfidential | UnsetType = UNSET


class KeyRotation(Incoming, frozen=True, kw_only=True):
    """How long the old secret works beside the new one. Use 0 after a leak."""

    overlap_seconds: Annotated[int, Meta(ge=0, le=MAX_OVERLAP_SECONDS)] = 24 * 3_600


class ApiKey(Outgoing, frozen=True, kw_only=True):
    """A key without its secret. `prefix` is the start of the secret, to tell keys apart.

    `created_by` is the name of the key or person that created it, and null for keys from the environment.
    `creator_active` is false if that key has ended, if the OpenID provider no longer gives that person a
    role, or if they have not signed in for 90 days. Then check whether this key is still needed.
    `last_used_at` can be up to a minute late. `senders` is null if the key can use all senders.
    """

    id: UUID
    name: str
    prefix: str
    scopes: list[str]
    role: Role | None = None
    mode: Mode
    created_at: datetime
    created_by: str | None = None
    creator_active: bool | None = None
    last_used_at: datetime | None = None
    expires_at: datetime | None = None
    revoked_at: datetime | None = None
    senders: list[str] | None = None
    smtp_category: str | None = None
    smtp_priority: Priority | None = None
    smtp_confidential: bool = False


class IssuedApiKey(ApiKey, frozen=True, kw_only=True):
    """A key with its secret in `key`. The secret is stored nowhere and not shown again."""

    key: str


class ApiKeys(Outgoing, frozen=True, kw_only=True):
    """A page of keys, newest first."""

    api_keys: list[ApiKey]
    next_cursor: str | None = None


class OngoingWork(Outgoing, frozen=True, kw_only=True):
    """One kind of work of an API key."""

    count: int
    ids: list[UUID]


class KeyWork(Outgoing, frozen=True, kw_only=True):
    """The work that an API key has started, and that continues without the key."""

    broadcasts: OngoingWork
    schedules: OngoingWork
    notifications: OngoingWork
    replay_jobs: OngoingWork
    callback_endpoints: OngoingWork


class TokenRecipient(Incoming, frozen=True, kw_only=True):
    """A user, identified by one field: your own id, an email address, a phone number, or Tidings' id."""

    external_id: ExternalId | None = None
    email: EmailAddress | None = None
    phone: PhoneNumber | None = None
    user_id: EitherId | None = None


class NewAccessToken(Incoming, frozen=True, kw_only=True):
    """The lifetime of a token, and either its `scopes` or its `recipient`.

    With a `recipient`, the token has no scopes. It opens the inbox of this user alone, and with
    `preferences` also their preferences. If `recipient` is a text, it is the user's `external_id`.
    """

    scopes: Scopes | None = None
    seconds: Annotated[int, Meta(ge=1, le=MAX_TOKEN_SECONDS)] = 900
    # Null is an error, also beside `scopes`: the application may have lost who is signed in.
    recipient: ExternalId | TokenRecipient | UnsetType = UNSET
    preferences: bool = False


class AccessToken(Outgoing, frozen=True, kw_only=True):
    """A token and its lifetime in seconds, with the field names of RFC 6749, section 5.1.

    `warnings` is only included if the request probably contains a mistake.
    """

    access_token: str
    token_type: Literal["Bearer"] = "Bearer"  # noqa: S105 - a kind of token
    expires_in: int
    scope: str
    warnings: list[RequestWarning] | UnsetType = UNSET


class VerificationKey(Outgoing, frozen=True, kw_only=True):
    """The public part of a key that signs access tokens (RFC 7517, RFC 8037)."""

    kid: str
    x: str
    kty: Literal["OKP"] = "OKP"
    crv: Literal["Ed25519"] = "Ed25519"
    alg: Literal["EdDSA"] = "EdDSA"
    use: Literal["sig"] = "sig"


class VerificationKeys(Outgoing, frozen=True, kw_only=True):
    """A JSON Web Key Set (RFC 7517, section 5): the current key, and old ones with valid tokens."""

    keys: list[VerificationKey]
