"""Set-up jobs before the first request, for a process that ends after them."""

import msgspec

MAX_POLLS = 20
POLL_SECONDS = 0.25
"""Seconds between two checks, because a server may notice the end of a killed process a moment later."""


class DatabaseSetup(msgspec.Struct, frozen=True, kw_only=True, tag=True):
    """A job that creates missing parts of a database for one `installation`. `passwords` are by schema.

    `server_url` names another database on the same server, from which a missing one is created. If it is
    None, the database must exist.
    """

    database_url: str
    server_url: str | None
    installation: str
    passwords: dict[str, str]


class BrokerCheck(msgspec.Struct, frozen=True, kw_only=True, tag=True):
    """A job that fails if another installation uses the broker."""

    broker_url: str


class Seeding(msgspec.Struct, frozen=True, kw_only=True, tag=True):
    """A job that stores the demonstration user and the template `welcome`; its result is the user's id.

    `user_id` is the id from the last start.
    """

    users_url: str
    templates_url: str
    service_secret: str
    user_id: str | None


class RelayKey(msgspec.Struct, frozen=True, kw_only=True, tag=True):
    """A job whose result is `key` if the outbox relay can still use it, and otherwise None."""

    gateway_url: str
    key: str


Job = DatabaseSetup | BrokerCheck | Seeding | RelayKey
