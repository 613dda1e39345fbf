"""Checks whether the relay can use its table and its API key, and whether the table is being emptied."""

from collections.abc import Iterable, Iterator
from typing import Final

from prometheus_client import Gauge

from tidings.client.http import RemoteProblem, RemoteUnavailable
from tidings.kit.diagnosis.check_runner import DiagnosticCheck
from tidings.kit.diagnosis.findings import Area, Finding, Severity, Subject
from tidings.kit.telemetry.gauges import GaugeRefresher
from tidings.outbox.client import RelayClient
from tidings.outbox.database import TableUnusable
from tidings.outbox.inspection import TableDefects, TableInspection
from tidings.outbox.refusals import Step
from tidings.outbox.store import OldestDue, OutboxStore
from tidings.outbox.table import quoted

SLOW_SECONDS: Final = 60
STUCK_SECONDS: Final = 600
MAX_NAMED: Final = 20

OLDEST_DUE = Gauge(
    "tidings_outbox_oldest_due_seconds",
    "For how long the oldest due row of the outbox has not been accepted",
    ["table"],
)
USABLE = Gauge("tidings_outbox_usable", "Whether the relay can read and change its table: 1 or 0", ["table"])

_TABLE: Final = Subject(Area.SERVICES, "outbox table")
_KEY: Final = Subject(Area.SERVICES, "outbox API key")
_ACCESS: Final = Subject(Area.SERVICES, "outbox access")
_REQUESTS: Final = Subject(Area.SERVICES, "outbox requests")
_CHECK_TABLE: Final = (
    "Check TIDINGS_OUTBOX_DATABASE_URL and TIDINGS_OUTBOX_TABLE. `tidings outbox sql` prints the table and "
    "its grant"
)
_ADD_POLICY: Final = (
    "Run `create policy relay on {} to <the relay's role> using (true)`, and limit restrictive policies to "
    "other roles"
)
_COMPARE: Final = "Compare the table with the output of `tidings outbox sql`, and correct your migrations"
_COMPLETE: Final = (
    "Add the field in your application. Then complete the stored rows, as in "
    "docs/upgrading.md#waiting-outbox-rows"
)
_NEW_KEY: Final = "Set TIDINGS_OUTBOX_API_KEY to a key with notifications:write and notifications:read"
_REFUSED: Final[dict[Step, str]] = {
    "claim": "is not sent",
    "record": "stays `sending`, and is sent again when Tidings has deleted its notification",
    "remove": "keeps its secret values",
    "sort": "is sent by its age, not by its priority",
    "follow": "gets no outcome",
    "delete": "is not deleted",
}
"""The effect on a row that refuses a step. The doctor reports the first one that applies."""
_KEY_TOO_WEAK: Final = {
    "missing_scope": "its `to` has more than one field, and the relay's API key does not have users:write",
    "sender_not_allowed": "the relay's API key cannot use its sender",
}


class OutboxChecks:
    """The checks for the doctor, for `/health/ready` and for the metrics."""

    def __init__(
        self, store: OutboxStore, inspection: TableInspection, client: RelayClient, table: str
    ) -> None:
        self._store = store
        self._inspection = inspection
        self._client = client
        self._table = table
        self.diagnostic_checks = [
            DiagnosticCheck(_TABLE, self._check_table),
            DiagnosticCheck(_KEY, self._check_key),
            DiagnosticCheck(_ACCESS, self._check_roles),
            DiagnosticCheck(_REQUESTS, self._check_requests),
        ]
        self.reading = GaugeRefresher(self._read_gauges, self._forget_gauges)

    async def ping_table(self) -> None:
        _raise_problem(await self._check_table())

    async def ping_gateway(self) -> None:
        _raise_problem(await self._check_key())

    async def _check_table(self) -> Iterable[Finding]:
        found: list[Finding] = []
        try:
            flaws = await self._inspection.flaws()
            found += [*self._judge_access(flaws), *self._judge_structure(flaws)]
            found += self._judge_delay(await self._store.oldest_due())
            if await self._inspection.has_rows_from_the_future():
                message = f"Rows of {self._table} have a `created_at` in the future, so `send_at` may be late"
                remedy = "Check the application's clock. With Prisma, set the time zone of its role to UTC"
                found.append(_TABLE.warning(message, remedy))
        except TableUnusable as error:
            found = found or [_TABLE.error(f"The relay cannot use {self._table}: {error}", _CHECK_TABLE)]
        for step, effect in _REFUSED.items():
            if cause := self._store.refusals.recent_cause(step):
                message = (
                    f"{self._table} has refused a change by the relay, with {cause}. Such a row {effect}"
                )
                remedy = "Read `change_refused` in the relay's log, and change that constraint or trigger"
                judge = _TABLE.error if step in {"claim", "record"} else _TABLE.warning
                found.append(judge(message, remedy))
                break
        return found or [_TABLE.ok(f"No row of {self._table} is overdue")]

    def _judge_access(self, flaws: TableDefects) -> Iterator[Finding]:
        if flaws.rights:
            message = f"The relay cannot use {self._table}: Its role lacks {', '.join(flaws.rights)}"
            yield _TABLE.error(message, _CHECK_TABLE)
        if flaws.may_hide_rows:
            message = f"The row-level security of {self._table} may hide rows, which are then not sent"
            yield _TABLE.error(message, _ADD_POLICY.format(self._table))

    def _judge_structure(self, flaws: TableDefects) -> Iterator[Finding]:
        if columns := ", ".join(flaws.columns):
            message = f"{self._table} needs {columns}. Rows may be sent early, late or never"
            yield _TABLE.error(message, _COMPARE)
        if indexes := " or ".join(flaws.indexes):
            message = f"{self._table} has no index on {indexes}, so the relay reads all its rows"
            yield _TABLE.warning(message, _COMPARE)

    def _judge_delay(self, oldest: OldestDue) -> list[Finding]:
        if oldest.seconds < SLOW_SECONDS:
            return []
        message = f"A row of {self._table} has been due for {oldest.seconds // 60:,.0f} min"
        remedy = "Read the relay's log, and look for a transaction that has locked the row"
        if oldest.reason:
            message += f". Its last attempt ended with {oldest.reason}"
            remedy = "Read the column `problem` of the rows that are `waiting` or `sending`"
            if cause := _KEY_TOO_WEAK.get(oldest.reason):
                message += f": {cause}"
                remedy = f"Give the key that permission, or edit the rows whose `reason` is {oldest.reason}"
        return [(_TABLE.warning if oldest.seconds < STUCK_SECONDS else _TABLE.error)(message, remedy)]

    async def _check_roles(self) -> Iterable[Finding]:
        """This is not part of `/health/ready`, which needs no login."""
        try:
            exposed = await self._inspection.exposed_roles()
            inserting = await self._inspection.inserting_roles()
        except TableUnusable:
            return []  # the finding about the table says why
        if exposed:
            message = (
                f"{self._table} is open to {' and '.join(exposed)}. Through a public API, as in Supabase, "
                "strangers can read its rows or send with the relay's API key"
            )
            remedy = (
                f"Run `revoke all on {quoted(self._table)} from public, {', '.join(exposed)}`. If a trigger "
                "or a function inserts the rows, make it `security definer` first"
            )
            return [_ACCESS.warning(message, remedy)]
        more = len(inserting) - MAX_NAMED
        named = ", ".join(["superusers", *inserting[:MAX_NAMED]]) + (f" and {more} more" if more > 0 else "")
        return [_ACCESS.ok(f"Roles that may insert into {self._table}, and so send notifications: {named}")]

    async def _check_requests(self) -> Iterable[Finding]:
        """No caller sees the refusal of a row, and a row that waits is only refused when it is due."""
        try:
            counts = await self._inspection.count_incomplete_rows()
        except TableUnusable:
            return []  # the finding about the table says why
        faults = ("`content` without `category`", "a `topic` without `to`")
        return [
            _REQUESTS.warning(f"Rows of {self._table} with {fault} are not sent: {count:,} found", _COMPLETE)
            for fault, count in zip(faults, counts, strict=True)
            if count
        ]

    async def _check_key(self) -> Iterable[Finding]:
        try:
            missing = await self._client.missing_scopes()
        except RemoteProblem as error:
            return [_KEY.error(f"The gateway rejects the relay's API key: {error}", _NEW_KEY)]
        except RemoteUnavailable as error:
            remedy = "Check the gateway, and TIDINGS_OUTBOX_GATEWAY_URL"
            return [_KEY.error(f"The relay cannot use the gateway: {error}", remedy)]
        if missing:
            return [_KEY.error(f"The relay's API key does not have {' and '.join(missing)}", _NEW_KEY)]
        return [_KEY.ok("The gateway accepts the relay's API key")]

    async def _read_gauges(self) -> None:
        _raise_problem(self._judge_access(await self._inspection.flaws()))
        OLDEST_DUE.labels(self._table).set((await self._store.oldest_due()).seconds)
        USABLE.labels(self._table).set(1)

    def _forget_gauges(self) -> None:
        OLDEST_DUE.clear()
        USABLE.labels(self._table).set(0)


def _raise_problem(findings: Iterable[Finding]) -> None:
    for one in findings:
        if one.severity is not Severity.OK:
            raise ValueError(one.detail)
