"""Permissions of credentials: scopes, and roles as sets of scopes (docs/access.md)."""

from collections.abc import Mapping
from enum import StrEnum


class Scope(StrEnum):
    """A permission of an API key. It applies in every service."""

    EVERYTHING = "*"
    API_KEYS_READ = "api-keys:read"
    API_KEYS_WRITE = "api-keys:write"
    AUDIT_LOG_READ = "audit-log:read"
    BROADCASTS_READ = "broadcasts:read"
    CALLBACKS_READ = "callbacks:read"
    CALLBACKS_WRITE = "callbacks:write"
    CONTENT_READ = "content:read"
    DEAD_LETTERS_READ = "dead-letters:read"
    DEAD_LETTERS_WRITE = "dead-letters:write"
    METRICS_READ = "metrics:read"
    NOTIFICATIONS_READ = "notifications:read"
    NOTIFICATIONS_WRITE = "notifications:write"
    TEMPLATES_READ = "templates:read"
    TEMPLATES_WRITE = "templates:write"
    USERS_READ = "users:read"
    USERS_WRITE = "users:write"


RECIPIENT_SCOPE = "recipient:own"
"""The scope of requests that the gateway forwards for a person who showed the token of a recipient."""
HIDDEN_TEMPLATES_SCOPE = "templates:hidden"
"""The scope with which the gateway changes the template of a broadcast's draft. `*` does not include it."""


class Role(StrEnum):
    """A named set of scopes. Keys with a role also get its later scopes, except `ONLY_FOR_NEW_KEYS`."""

    ADMIN = "admin"
    OPERATOR = "operator"
    DEVELOPER = "developer"
    VIEWER = "viewer"


_VIEWER = frozenset(
    {
        Scope.BROADCASTS_READ,
        Scope.CALLBACKS_READ,
        Scope.DEAD_LETTERS_READ,
        Scope.METRICS_READ,
        Scope.NOTIFICATIONS_READ,
        Scope.TEMPLATES_READ,
        Scope.USERS_READ,
    }
)

ROLE_SCOPES: Mapping[Role, frozenset[Scope]] = {
    Role.ADMIN: frozenset({Scope.EVERYTHING}),
    Role.OPERATOR: _VIEWER
    | {
        Scope.API_KEYS_READ,
        Scope.AUDIT_LOG_READ,
        Scope.CALLBACKS_WRITE,
        Scope.DEAD_LETTERS_WRITE,
        Scope.NOTIFICATIONS_WRITE,
        Scope.USERS_WRITE,
    },
    Role.DEVELOPER: _VIEWER
    | {Scope.CALLBACKS_WRITE, Scope.NOTIFICATIONS_WRITE, Scope.TEMPLATES_WRITE, Scope.USERS_WRITE},
    Role.VIEWER: _VIEWER,
}
ONLY_FOR_NEW_KEYS = frozenset({Scope.BROADCASTS_READ})
"""Scopes that open the data of other keys. A key with a role only has them if it got the role since 1.0."""
