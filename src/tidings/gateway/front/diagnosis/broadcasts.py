"""Names the broadcasts that Tidings has paused, and those with copies, because a person must act."""

from collections.abc import Iterable
from typing import Final
from uuid import UUID

from tidings.contracts.broadcasts import PAUSED_SUBJECT
from tidings.gateway.sending.broadcasts.states import BY_REQUEST
from tidings.kit.database import Database
from tidings.kit.diagnosis.examination import DiagnosticCheck
from tidings.kit.diagnosis.findings import Area, Finding, Subject

NEWEST: Final = 20


def look_at_broadcasts(database: Database) -> DiagnosticCheck:
    """The check for broadcasts that were not paused by request, or would send copies."""

    async def examine() -> Iterable[Finding]:
        paused = [_paused(*row) for row in await database.fetch(_PAUSED, BY_REQUEST, NEWEST)]
        return paused + [_with_copies(*row) for row in await database.fetch(_WITH_COPIES, NEWEST)]

    return DiagnosticCheck(Subject(Area.DATABASE, "broadcasts"), examine)


def _paused(broadcast_id: UUID, name: str | None, because: str) -> Finding:
    # Commands of earlier releases could not read a new area.
    return Subject(Area.SERVICES, f"{PAUSED_SUBJECT}{broadcast_id}").warning(
        f"{f'“{name}”' if name else 'It'} was paused automatically. {because}",
        f"Resume it with `tidings broadcasts resume {broadcast_id}`, or stop it",
    )


def _with_copies(broadcast_id: UUID) -> Finding:
    return Subject(Area.SERVICES, f"copies of broadcast {broadcast_id}").warning(
        "An earlier release has accepted it with `cc` or `bcc`. These addresses get a copy of every email",
        f"Stop it with `tidings broadcasts stop {broadcast_id}`",
    )


_WITH_COPIES = """
select id from broadcasts
where finished_at is null and coalesce(message #> '{email,cc,0}', message #> '{email,bcc,0}') is not null
order by id desc limit $1
"""
_PAUSED = """
select id, request ->> 'name', status_because from broadcasts
where status = 'paused' and status_because <> $1 order by id desc limit $2
"""
