"""Names the test keys that were given scopes which they only have in development."""

from collections.abc import Iterable, Sequence
from typing import Final
from uuid import UUID

from tidings.kit.diagnosis.check_runner import DiagnosticCheck
from tidings.kit.diagnosis.findings import Area, Finding, Subject
from tidings.kit.postgres.database import Database
from tidings.kit.security.auth import LIVE_SCOPES

NEWEST: Final = 20


def unusable_scopes_check(database: Database) -> DiagnosticCheck:
    """The diagnostic check for production that no test key lists a scope that changes live data."""

    async def examine() -> Iterable[Finding]:
        return [_scopes_finding(*row) for row in await database.fetch(_TEST_KEYS, list(LIVE_SCOPES), NEWEST)]

    return DiagnosticCheck(Subject(Area.SETTINGS, "test keys"), examine)


def _scopes_finding(key_id: UUID, scopes: Sequence[str]) -> Finding:
    unusable = " or ".join(sorted(LIVE_SCOPES.intersection(scopes)))
    return Subject(Area.SETTINGS, f"API key {key_id}").warning(
        f"This test key cannot use {unusable} in production, because all keys share users and templates",
        "If its program stores these, give that an installation of its own. Otherwise create a key with only "
        "the other scopes. Then revoke this one",
    )


_TEST_KEYS = """
select id, scopes from api_keys
where sandbox and scopes && $1::text[] and revoked_at is null and (expires_at is null or expires_at > now())
order by id desc limit $2
"""
