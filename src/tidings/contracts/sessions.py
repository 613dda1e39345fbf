"""Requests and answers about people who are signed in."""

from datetime import datetime
from typing import Annotated
from uuid import UUID

from msgspec import Meta

from tidings.contracts.base import Incoming, Outgoing
from tidings.contracts.scopes import Role


class NewOpenIdSession(Incoming, frozen=True, kw_only=True, omit_defaults=True):
    """A sign-in with the OpenID provider.

    The ID token's nonce must be the SHA-256 of `nonce_secret`, as base64url.
    """

    id_token: Annotated[str, Meta(min_length=1, max_length=50_000)]
    nonce_secret: Annotated[
        str,
        Meta(
            min_length=32,
            max_length=200,
            description="A random text that only the client that started the sign-in knows",
        ),
    ]
    access_token: (
        Annotated[
            str,
            Meta(
                min_length=1,
                max_length=50_000,
                description="Access token of the provider. It is needed if its ID tokens do not contain "
                "the claim with the roles, or if that claim is an address without `email_verified`",
            ),
        ]
        | None
    ) = None


class Session(Outgoing, frozen=True, kw_only=True):
    """The session of a person who is signed in. It ends at `ends_at` or earlier.

    After signing in with an API key, `person` is the name of the key. The session has the key's permissions,
    and ends with it. After signing in with the OpenID provider, `person` is the name of the person, and the
    session has their `role`, and `content:read` if the provider grants it.
    """

    id: UUID
    person: str
    scopes: list[str]
    role: Role | None = None
    sandbox: bool = False
    api_key_id: UUID | None = None
    started_at: datetime
    ends_at: datetime


class CurrentSession(Session, frozen=True, kw_only=True):
    """Your own session, and the `channels` that this installation has."""

    channels: list[str] | None = None


class IssuedSession(Session, frozen=True, kw_only=True):
    """A session with its `token`. The token is stored nowhere and not shown again."""

    token: Annotated[str, Meta(description="A bearer token that replaces an API key")]


class Sessions(Outgoing, frozen=True, kw_only=True):
    """A page of sessions, newest first."""

    sessions: list[Session]
    next_cursor: str | None = None
