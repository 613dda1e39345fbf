"""Properties of the reader of providers' JSON lists."""

import asyncio
import json
from contextlib import suppress
from io import BytesIO

from hypothesis import given
from hypothesis import strategies as st

from fuzz.test_cells import CELLS, collected
from tidings.contracts.users import ImportMeaning
from tidings.users.imports.batches import Report
from tidings.users.imports.lines import TextFile, UnreadableImport
from tidings.users.imports.reading.json_lists import read_json_list
from tidings.users.imports.reading.leavers import LeaverReader
from tidings.users.imports.reading.phones import ImportedPhones
from tidings.users.imports.reading.rows import Options
from tidings.users.imports.reading.subjects import Subject

VALUES = CELLS | st.none() | st.integers() | st.lists(CELLS, max_size=2)
DETAILS = st.dictionaries(st.sampled_from(["created", "ip", "note", "Origin"]), VALUES)
PIECES = st.sampled_from([*'[]{},:"\\ \n1', '"email"', '"ada@example.com"', "null", "NaN", "\\ud800"])


def leavers_in(content):
    options = Options(ImportedPhones(), subject=Subject(ImportMeaning.UNSUBSCRIBES))
    grid = asyncio.run(read_json_list(TextFile(BytesIO(content), None)))
    return collected(LeaverReader(options, Report()).read_table(grid))


@given(st.lists(DETAILS, max_size=4), st.booleans(), st.sampled_from([None, 2]))
def test_each_item_opts_out(details, is_wrapped, indent):
    """Each address is read in order, whatever its other keys contain."""
    items = [{**one, "email": f"{number}@example.com"} for number, one in enumerate(details)]
    rows = leavers_in(json.dumps({"result": items} if is_wrapped else items, indent=indent).encode())
    assert [row.person.email for row in rows if row.consent.refused] == [one["email"] for one in items]


@given(st.lists(PIECES, max_size=12).map("".join))
def test_damaged_list_has_only_documented_errors(text):
    """A file is rejected as a whole, or each of its rows has a person or an error."""
    with suppress(UnreadableImport):
        assert all(row.person or row.faults for row in leavers_in(text.encode()))
