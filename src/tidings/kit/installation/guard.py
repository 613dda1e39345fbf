"""Decides whether a service may use its Redis and its broker. Each is marked with its installation's ids.

The ids are random and stored in the database. An id from the secrets would be copied with them, and one
from PostgreSQL's address would change with a move. The marks never expire, or staging would take
production's queues during a long maintenance.
"""

from contextvars import ContextVar
from enum import StrEnum
from typing import Final, Protocol

import structlog

from tidings.kit.settings import name_variable

OWNERS: Final = ("gateway", "users", "templates")
"""The services that have an id in their schema. Workers use that of their user service."""
ID_HEADER: Final = "Tidings-Installation"
"""Shows a service's id in the response of `/health/live`."""
REMEDY: Final = "Give this one its own server, or run `tidings take-over` if the other no longer exists"

log = structlog.get_logger(__name__)


class SharedService(StrEnum):
    """A backing service that two installations could share by mistake, by the setting that names it."""

    CACHE = "TIDINGS_CACHE_URL"
    BROKER = "TIDINGS_BROKER_URL"


class NotAdmitted(ConnectionError):
    """A server belongs to another installation, or may do so. It counts as unreachable."""


class Marks(Protocol):
    """The ids that one server holds, one for each of the `OWNERS`."""

    async def exists(self, owner: str) -> bool:
        """Whether the server holds an id for this owner."""

    async def claim(self, owner: str, installation_id: str) -> bool:
        """Store the id unless there is one, in one step. Returns whether the server now holds this id."""

    async def remove(self) -> None:
        """Remove all ids, so that the next installation can claim the server."""


class InstallationGuard:
    """Admits one service to the servers of its own installation. `cache` are the marks in its Redis."""

    def __init__(self, owner: str, cache: Marks | None) -> None:
        self.owner = owner
        self.installation_id: str | None = None
        self.expects_id = True
        """False while a worker's user service responds without an id."""
        self.conflicts: dict[SharedService, str] = {}
        """A description for each server that belongs to another installation."""
        self.admitted: set[SharedService] = set()
        self.cache = cache

    async def admit(self, server: SharedService, marks: Marks) -> None:
        """Check a server before its use, and claim it if it is free.

        Raises:
            NotAdmitted: it belongs to another installation, or this service does not know its id yet.
        """
        if self.installation_id is None:
            if self.expects_id and await marks.exists(self.owner):
                raise NotAdmitted(
                    f"The server in {name_variable(server)} is not used until the user service responds, "
                    "and confirms that both belong to one installation"
                )
            return
        # A server that was only emptied still belongs to the other installation, which marks it again.
        may_claim = server not in self.conflicts or await marks.exists(self.owner)
        if may_claim and await marks.claim(self.owner, self.installation_id):
            self.conflicts.pop(server, None)
            self.admitted.add(server)
            return
        self.admitted.discard(server)
        if server not in self.conflicts:
            variable = name_variable(server)
            self.conflicts[server] = (
                f"{variable} leads to a server of another installation, so it is not used"
            )
            log.error("installation_conflict", detail=self.conflicts[server], hint=REMEDY)
        raise NotAdmitted(f"{self.conflicts[server]}. {REMEDY}")


def redis_key(owner: str) -> str:
    """The key under which Redis holds an id."""
    return f"installation:{owner}"


current_guard: ContextVar[InstallationGuard | None] = ContextVar("current_guard", default=None)
"""The guard of the running service, which each of its new connections asks. Commands have none."""
