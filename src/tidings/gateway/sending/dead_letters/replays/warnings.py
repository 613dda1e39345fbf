"""Warnings about replay jobs that would send to outdated addresses, or send duplicates."""

from contextlib import suppress
from dataclasses import dataclass
from typing import Final

import msgspec
from msgspec import UNSET
from msgspec.structs import replace

from tidings.contracts.codes import Channel, Reason
from tidings.contracts.dead_letters import MAY_HAVE_ARRIVED, NewReplayJob
from tidings.contracts.decoding import known
from tidings.contracts.notifications import OUTDATED_ADDRESS
from tidings.contracts.warnings import RequestWarning
from tidings.gateway.notifications.storage.recipients import RECIPIENT
from tidings.gateway.sending.accept.recipients import RecipientFinder
from tidings.gateway.sending.dead_letters.filters import LETTERS, filter_sql
from tidings.gateway.sending.resend.preparer import TO_CURRENT, has_other_address
from tidings.kit.errors import Unavailable, suggest
from tidings.kit.postgres.database import Database

MAX_CHECKED: Final = 500
"""The number of the newest dead letters that are checked for each warning."""
CHECK_TIMEOUT: Final = 2.0


class _Candidate(msgspec.Struct, frozen=True):
    """A dead letter that a job selects. `address` is the one that its replay keeps, if any."""

    user_id: str
    channel: str
    address: str | None
    is_skipped: bool


@dataclass(frozen=True, slots=True)
class ReplayChecker:
    """Finds probable mistakes in the request for a replay job."""

    database: Database
    recipients: RecipientFinder

    async def find_warnings(self, wanted: NewReplayJob, *, sandbox: bool) -> list[RequestWarning]:
        """The warnings about a job before it starts. A check that takes too long is left out."""
        warnings = []
        if wanted.to_current_address is UNSET:
            warnings += await self._warn_of_outdated_addresses(wanted, sandbox=sandbox)
        if wanted.filter.reason is None:
            warnings += await self._warn_of_unknown_outcomes(wanted, sandbox=sandbox)
        return warnings

    async def _warn_of_outdated_addresses(
        self, wanted: NewReplayJob, *, sandbox: bool
    ) -> list[RequestWarning]:
        found = await self._read_newest(wanted, sandbox=sandbox)
        addressed = [
            (one.user_id, channel, one.address)
            for one in found
            if one.address and not one.is_skipped and (channel := known(one.channel, Channel))
        ]
        contacts = await self.recipients.contacts([user_id for user_id, _, _ in addressed])
        count = sum(has_other_address(contacts.get(user), channel, to) for user, channel, to in addressed)
        if not count:
            return []
        message = (
            f"{_format_dead_letter_count(count, len(found))} would go to an address that the user no "
            f"longer has. To send to the current addresses, {TO_CURRENT}"
        )
        return [
            RequestWarning(
                code=OUTDATED_ADDRESS, field="$.to_current_address", message=message, remedies=(TO_CURRENT,)
            )
        ]

    async def _warn_of_unknown_outcomes(self, wanted: NewReplayJob, *, sandbox: bool) -> list[RequestWarning]:
        unknown = replace(wanted, filter=replace(wanted.filter, reason=Reason.OUTCOME_UNKNOWN))
        found = await self._read_newest(unknown, sandbox=sandbox)
        count = sum(not one.is_skipped for one in found)
        if not count:
            return []
        narrow = suggest("filter.reason", "<reason>", "filter by `reason`")
        message = (
            f"{_format_dead_letter_count(count, len(found))} with the reason {Reason.OUTCOME_UNKNOWN} "
            "may have arrived, so a replay can be a duplicate. To decide for each reason separately, "
            f"{narrow}"
        )
        return [RequestWarning(code=MAY_HAVE_ARRIVED, field="$.filter", message=message, remedies=(narrow,))]

    async def _read_newest(self, wanted: NewReplayJob, *, sandbox: bool) -> list[_Candidate]:
        where, values = filter_sql(wanted.filter, only_tests=sandbox, first=4)
        statement = _newest_sql(where)
        with suppress(Unavailable):
            rows = await self.database.fetch(
                statement, wanted.again, wanted.skip_expired, MAX_CHECKED, *values, timeout=CHECK_TIMEOUT
            )
            return [_Candidate(**row) for row in rows]
        return []


def _format_dead_letter_count(count: int, checked: int) -> str:
    return f"{'At least ' if checked == MAX_CHECKED else ''}{count:,} dead letter{'' if count == 1 else 's'}"


def _newest_sql(where: str) -> str:
    """SQL for the `$3` newest dead letters that match `where`. `$1` is `again`, and `$2` `skip_expired`."""
    # A notification with secret values keeps the address that it went to, even if its request named none.
    return f"""
    with newest as materialized (
        select notification_id, user_id, channel from {LETTERS}
        where {where} and redacted_at is null and notification_id is not null
            and ($1 or cardinality(replayed_as) = 0) and not ($2 and coalesce(expires_at <= now(), false))
        order by id desc limit $3
    )
    select user_id, channel, its.address, coalesce(its.is_skipped, false) as is_skipped
    from newest left join lateral (
        select not $1 and status in ('sent', 'delivered', 'cancelled') as is_skipped, coalesce(
            message ->> 'address',
            case when message -> 'secrets' <> '[]' then {RECIPIENT.format(row="n")} ->> 'address' end
        ) as address
        from notifications n where n.id = newest.notification_id limit 1
    ) as its on true
    """  # noqa: S608 - the filter binds its values as parameters
