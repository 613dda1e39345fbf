"""Imports of any size through the public API."""

from collections.abc import Iterable, Iterator
from itertools import islice

import msgspec

from tidings.client.http import Answer, Params, RemoteUnavailable, ServiceHttp
from tidings.contracts.users import ImportColumn, ImportCounts, ImportEvent, ImportFault

REPEATS = 3
XLSX = "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet"
IMPORTED_AT_ONCE = 1_000
"""Lines in one request. This is few enough to finish well within the time limit of a call."""


class Imported(ImportCounts, frozen=True, kw_only=True):
    """The result of an import, with all errors and warnings. `line` counts the items or lines from 1.

    Only the dry run of a table has `columns`.
    """

    opted_out: int = 0
    suppressed: int = 0
    guessed_phones: int = 0
    errors: list[ImportFault] = []
    warnings: list[ImportFault] = []
    columns: list[ImportColumn] = []


async def import_table(http: ServiceHttp, path: str, content: bytes, params: Params) -> Imported:
    """Send a CSV or .xlsx file in one request.

    Raises:
        RemoteProblem: the import was rejected.
        RemoteUnavailable: it broke off; some lines may be stored.
    """
    headers = {"Content-Type": XLSX if content.startswith(b"PK\x03\x04") else "text/csv"}
    answer = await http.call("POST", path, body=msgspec.Raw(content), headers=headers, params=params)
    return _added(Imported(), answer)


async def import_each(
    http: ServiceHttp, path: str, things: Iterable[msgspec.Struct], params: Params | None = None
) -> Imported:
    """Send items to an import that can safely be repeated.

    Raises:
        RemoteProblem: the import was rejected.
        RemoteUnavailable: it broke off; some items may be stored.
    """
    headers, total = {"Content-Type": "application/x-ndjson"}, Imported()
    for content in _requests(things):
        # `Raw` is sent unchanged.
        answer = await http.call(
            "POST", path, body=msgspec.Raw(content), headers=headers, params=params, attempts=REPEATS
        )
        total = _added(total, answer)
    return total


def _requests(things: Iterable[msgspec.Struct]) -> Iterator[bytes]:
    waiting = iter(things)
    while some := list(islice(waiting, IMPORTED_AT_ONCE)):
        yield b"".join(msgspec.json.encode(_given_fields(thing)) + b"\n" for thing in some)


def _given_fields(thing: msgspec.Struct) -> dict[str, object]:
    # Fields that a line leaves out do not change, so leave out fields without a value.
    return {name: value for name, value in msgspec.to_builtins(thing).items() if value not in (None, {})}


def _added(total: Imported, answer: Answer) -> Imported:
    events = [msgspec.json.decode(line, type=ImportEvent) for line in answer.body.splitlines()]
    done = events[-1].summary if events else None
    if done is None:
        raise RemoteUnavailable("The import was interrupted. You can send it again")

    def numbered(faults: Iterable[ImportFault | None]) -> list[ImportFault]:
        return [msgspec.structs.replace(one, line=one.line + total.lines) for one in faults if one]

    return Imported(
        lines=total.lines + done.lines,
        created=total.created + done.created,
        updated=total.updated + done.updated,
        failed=total.failed + done.failed,
        opted_out=total.opted_out + (done.opted_out or 0),
        suppressed=total.suppressed + (done.suppressed or 0),
        guessed_phones=total.guessed_phones + (done.guessed_phones or 0),
        errors=total.errors + numbered(event.error for event in events),
        warnings=total.warnings + numbered(event.warning for event in events),
        columns=[column for event in events for column in event.columns or ()],
    )
