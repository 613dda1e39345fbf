"""SQL for imported unsubscribes, bounces and complaints.

They are stored at the address, and add no users. A user would get the broadcasts of all other categories,
although the file only says that this person has left.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from uuid import UUID

from tidings.contracts.users import ImportFault, NewSuppression, SuppressionReason
from tidings.contracts.users.imports import Adjustment
from tidings.contracts.users.suppressions import AllowedEmails
from tidings.kit.audit.store import record
from tidings.kit.postgres.database import Connection
from tidings.users.addresses import IMPORT_SOURCE
from tidings.users.imports.batches import Stored, note
from tidings.users.imports.reading.rows import Row
from tidings.users.imports.reading.subjects import Subject
from tidings.users.imports.storing.overlaps import warn_of_missed_opt_outs
from tidings.users.imports.storing.store import ImportStore
from tidings.users.imports.storing.subscribers import warn_of_ended_subscriptions
from tidings.users.imports.storing.user_store import ImportedUser
from tidings.users.people.identities import find_ids
from tidings.users.suppressions.causes_store import CauseStore
from tidings.users.suppressions.rules import allowed_after

BLOCKED_SOURCE = f"{IMPORT_SOURCE}: blocked at the earlier provider"
"""The source of `manual` entries."""

_STRICTER = """
    select given.line, allows from unnest($1::int[], $2::text[], $3::text[]) as given (line, email, reason)
    join suppressions on lower(suppressions.email) = lower(given.email) and suppressions.reason = given.reason
    where allows is distinct from 'required' and (expires_at is null or expires_at > now())
    order by given.line
"""
_STAYS_STRICTER = {
    None: (
        "The suppression list already has this address with an entry that also stops password resets, and "
        "that entry stays. To allow them, remove the entry and import the file again"
    ),
    AllowedEmails.ONE_SECURITY_A_DAY: (
        "This address has also bounced in Tidings, so it still gets only one `security` email a day. "
        "Its entry does not expire"
    ),
}


@dataclass(frozen=True, slots=True, eq=False, repr=False)
class LeaverStore:
    """Stores the lines of one file at their addresses, and for the users whom they find."""

    imports: ImportStore
    causes: CauseStore
    subject: Subject

    async def store(self, rows: Sequence[Row], import_id: UUID, *, actor: str) -> Stored[Row]:
        """Store a batch as a whole, with one entry in the audit log."""
        async with self.imports.transaction() as connection:
            stored = await self._forecast_batch(connection, rows, set())
            refusing = [
                ImportedUser(row.line, row.person, row.consent, {})
                for row in rows
                if row.person and row.consent.refused
            ]
            await self.imports.store_opt_outs(connection, refusing)
            entries = _build_suppressions(rows)
            await self.causes.add_all(connection, entries, self.subject.category)
            detail: dict[str, object] = {"means": self.subject.means, "created": stored.created}
            detail |= {"updated": stored.updated, "opted_out": len(refusing), "suppressed": len(entries)}
            detail |= {"category": self.subject.category} if self.subject.category else {}
            await record(connection, actor, "users.imported", str(import_id), detail)
        return stored

    async def dry_run(self, rows: Sequence[Row], *, new_ids: set[str]) -> Stored[Row]:
        """The result that `store` would have. `new_ids` collects the users of earlier batches."""
        async with self.imports.transaction() as connection:
            return await self._forecast_batch(connection, rows, new_ids)

    async def _forecast_batch(
        self, connection: Connection, rows: Sequence[Row], new_ids: set[str]
    ) -> Stored[Row]:
        """Count users and collect warnings. Only an unknown id without an email address becomes a user."""
        named = [(row, row.person) for row in rows if row.person]
        found = await find_ids(connection, [person for _, person in named])
        created = 0
        updated = 0
        for place, (row, person) in enumerate(named):
            if place in found or person.external_id in new_ids:
                updated += not row.faults
            elif person.external_id and not person.email:
                new_ids.add(person.external_id)
                created += not row.faults
        ids = {named[place][0].line: user_id for place, (user_id, _) in found.items()}
        notes = await warn_of_missed_opt_outs(connection, rows, ids)
        notes += await warn_of_ended_subscriptions(connection, rows, ids, self.imports.opt_out_keys)
        notes += await _warn_of_stricter_entries(connection, rows)
        return Stored(created, updated, notes)


async def _warn_of_stricter_entries(connection: Connection, rows: Sequence[Row]) -> list[ImportFault]:
    """Warnings for lines that would allow some emails, but whose address has an entry that allows fewer."""
    allowing = [
        (row.line, row.person.email, reason)
        for row in rows
        if row.person and (reason := row.consent.suppressed) and allowed_after(reason, is_imported=True)
    ]
    found = await connection.fetch(_STRICTER, *zip(*allowing, strict=True)) if allowing else []
    return [
        note(Adjustment.STRICTER_SUPPRESSIONS, row["line"], _STAYS_STRICTER[row["allows"]], "$.email")
        for row in found
    ]


def _build_suppressions(rows: Sequence[Row]) -> list[NewSuppression]:
    """Bounces do not expire, or one broadcast would then go to the dead addresses of many years."""
    return [
        NewSuppression(
            email=row.person.email,
            reason=reason,
            source=BLOCKED_SOURCE if reason is SuppressionReason.MANUAL else IMPORT_SOURCE,
        )
        for row in rows
        if row.person and row.person.email and (reason := row.consent.suppressed)
    ]
