"""The owners of inboxes, and parts of SQL statements about them."""

from typing import Final, NamedTuple
from uuid import UUID

from tidings.kit.listener import has_listeners_sql

NEWS: Final = "tidings_inbox"
"""The PostgreSQL channel that names the people whose inboxes have changed."""
LISTENER: Final = "tidings-inbox-changes"


class Person(NamedTuple):
    """The owner of an inbox. Test keys have inboxes of their own (`sandbox`)."""

    user_id: UUID
    sandbox: bool


class Part(NamedTuple):
    """The messages of an inbox with a topic or prefix, and a category. None stands for any.

    `category` may name several, with commas between them.
    """

    person: Person
    topic: str | None = None
    category: str | None = None


def people_in(payload: str) -> list[Person]:
    """The people in a notification from PostgreSQL."""
    named = (one.partition("/") for one in payload.split())
    return [Person(UUID(user_id), sandbox == "true") for user_id, _, sandbox in named]


NOTIFY: Final = f"""case when {has_listeners_sql(LISTENER)}
    then pg_notify('{NEWS}', string_agg(concat(user_id, '/', sandbox::text), ' ')) end"""
"""SQL that announces whose inboxes have changed, with the commit, if a process listens.

A notification has less than 8,000 bytes, so there can be up to 180 people.
"""
MAX_PER_NOTIFY: Final = 180

HAS_EXPIRED: Final = "(expires_at <= now()) is true and expires_at is not null and not hidden"
"""The condition for expired messages of given people.

Without `is true`, PostgreSQL may read the expired messages of all people for each person. When a broadcast
expires, there are very many.
"""
