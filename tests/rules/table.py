"""Runs a rule in every cell at the same time, and reports each cell that breaks it."""

import asyncio
import sys
import traceback
from collections.abc import Awaitable, Callable, Mapping
from datetime import UTC, datetime
from itertools import product
from math import inf
from pathlib import Path

import pytest

from rules.cell import Cell
from rules.system import System
from rules.ways import WAYS, Way
from tidings.contracts.codes import Channel

HERE = str(Path(__file__).parent)
BEGINNING = 7


class Case:
    """A part of a rule. `request` sets attributes of its cells.

    `unless` says why it does not apply, by the name of a channel, of a way, or of both.
    """

    def __init__(
        self,
        name: str,
        check: Callable[[Cell], Awaitable[None]],
        unless: Mapping[str | tuple[str, str], str] | None = None,
        **request: object,
    ) -> None:
        self.name, self.check, self.unless, self.request = name, check, unless or {}, request

    def exception(self, channel: Channel, way: Way) -> str | None:
        """The reason why this cell does not apply."""
        if channel not in way.channels:
            return f"this way only sends {', '.join(way.channels)}"
        return self.unless.get((channel, way.name)) or self.unless.get(way.name) or self.unless.get(channel)


async def holds_everywhere(system: System, *cases: Case, **request: object) -> None:
    """Check each case on each channel and way. After that, no log may contain personal data of a cell.

    `request` applies to all cases. `pytest -rP` shows the cells that do not apply.
    """
    system.since = datetime.now(UTC)
    cells: dict[str, Cell] = {}
    checks = []
    for case, channel, way in product(cases, Channel, WAYS):
        name = f"{case.name}, {channel}, {way.name}"
        reason = case.exception(channel, way)
        sys.stdout.write(f"{name}: {reason or 'applies'}\n")
        if reason is None:
            cell = cells[name] = Cell(system, channel, way, cells.values())
            vars(cell).update(request | case.request)
            checks.append((case, cell))
    ids = await system.import_users([cell.user for cell in cells.values()])
    errors = await asyncio.gather(*(_error(case, cell, ids[cell.external_id]) for case, cell in checks))
    faults = [f"{name}: {error}" for name, error in zip(cells, errors, strict=True) if error]
    owners = {one: name for name, cell in cells.items() for one in cell.personal_data}
    for file, log in system.logs().items():
        # The texts have few different beginnings, so most need no search of their own.
        found = {beginning for beginning in {one[:BEGINNING] for one in owners} if beginning in log}
        leaked = [one for one in owners if one[:BEGINNING] in found and one in log]
        faults += [f"{owners[one]}: {file} contains {one}" for one in leaked]
    if faults:
        pytest.fail("\n".join([f"{len(faults)} faults in {len(cells)} cells", *faults]), pytrace=False)


async def _error(case: Case, cell: Cell, user_id: str) -> str | None:
    try:
        await cell.begin(user_id)
        await case.check(cell)
    except Exception as error:  # noqa: BLE001 - the other cells continue, and all are reported
        frames = [one for one in traceback.extract_tb(error.__traceback__)[1:] if HERE in one.filename]
        place = " > ".join(f"{one.name}:{one.lineno}" for one in frames)
        return f"{place}: {' '.join(str(error).split()) or repr(error)}"
    finally:
        cell.pauses = inf
    return None
