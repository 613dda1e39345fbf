"""Names the broadcasts that Tidings has paused, because they wait until a person acts."""

from collections.abc import Iterable
from typing import Final
from uuid import UUID

from tidings.contracts.broadcasts import PAUSED_SUBJECT
from tidings.gateway.sending.broadcasts.states import BY_REQUEST
from tidings.kit.diagnosis.check_runner import DiagnosticCheck
from tidings.kit.diagnosis.findings import Area, Finding, Subject
from tidings.kit.postgres.database import Database

NEWEST: Final = 20


def broadcasts_check(database: Database) -> DiagnosticCheck:
    """The diagnostic check that warns about broadcasts which Tidings has paused automatically."""

    async def examine() -> Iterable[Finding]:
        return [_paused_finding(*row) for row in await database.fetch(_PAUSED, BY_REQUEST, NEWEST)]

    return DiagnosticCheck(Subject(Area.DATABASE, "broadcasts"), examine)


def _paused_finding(broadcast_id: UUID, name: str | None, because: str) -> Finding:
    return Subject(Area.SERVICES, f"{PAUSED_SUBJECT}{broadcast_id}").warning(
        f"{f'“{name}”' if name else 'It'} was paused automatically. {because}",
        f"Resume it with `tidings broadcasts resume {broadcast_id}`, or stop it",
    )


_PAUSED = """
select id, request ->> 'name', status_because from broadcasts
where status = 'paused' and status_because <> $1 order by id desc limit $2
"""
