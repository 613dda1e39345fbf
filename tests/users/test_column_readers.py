"""The kind of a column is decided from all its cells."""

import pytest

from tidings.contracts.readings import ColumnKind, DateOrder, DecimalMark
from tidings.users.readings.columns import ColumnSurvey


def reader_of(name, cells, **options):
    survey = ColumnSurvey(name)
    for cell in cells:
        survey.see(cell)
    return survey.decide(**options)


@pytest.mark.parametrize(
    ("name", "key", "meanings"),
    [
        ("paying", "boolean", {"TRUE": True, "False": False, "NULL": None, "None": None}),
        ("paying", "boolean", {"WAHR": True, "FALSCH": False}),
        ("paying", "boolean", {"t": True, "f": False}),
        ("paying", "boolean", {"1": True, "0": False}),
        ("has_name", "boolean", {"N": False}),
        ("verified_phone", "boolean", {"FALSE": False}),
        ("total", "number", {"14.30": 14.3, "1.25E+03": 1250, "1,250": 1250, "-$5": -5, "nan": None}),
        ("total", "number", {"1250,50": 1250.5, "1.250": 1250, "1 000,5 €": 1000.5, "-": None}),
        ("total", "number", {"12,34,567.5": 1234567.5}),
        ("paid", "date", {"11/5/2026": "2026-11-05", "3/24/26": "2026-03-24", "0000-00-00": None}),
        ("paid", "date", {"11/5/2026": "2026-05-11", "24/3/2026 12:05 AM": "2026-03-24T00:05:00+00:00"}),
        ("paid", "date", {"2026/11/05": "2026-11-05", "5.11.2026": "2026-11-05", "5-Nov-26": "2026-11-05"}),
        ("paid", "date", {"2026-11-20 23:30:00.12-08": "2026-11-20T23:30:00-08:00"}),
        ("paid_at", "date", dict.fromkeys(("1793836800", "1793836800000"), "2026-11-05T00:00:00+00:00")),
        ("tags", "tags", {"vip, beta": ["vip", "beta"], '"a, b","c"': ["a, b", "c"], '"x"': ["x"]}),
        ("Labels", "tags", {"a;b": ["a", "b"], '{a,"b c"}': ["a", "b c"], "{}": [], "NULL": None}),
        ("pets", "tags", {'["cat"]': ["cat"], "[]": []}),
    ],
)
def test_cells_are_read_as_the_kind_of_their_column(name, key, meanings):
    """All cells of a column decide its kind together."""
    reader = reader_of(name, meanings)
    assert reader.problem is None
    assert {cell: reader.read(cell).get(key) for cell in meanings} == meanings
    assert all(reader.read(cell).get("nothing") for cell, value in meanings.items() if value is None)


@pytest.mark.parametrize(
    ("name", "cells"),
    [
        ("last_name", ["True", "Null", "Nan"]),
        ("customerId", ["1.10", "17"]),
        ("zip", ["10115"]),
        ("area", ["01234", "+4930123"]),
        ("card", ["4111111111111111"]),
        ("gender", ["F"]),
        ("country", ["NO", "SI", "NA"]),
        ("plan", ["None", "pro"]),
        ("app", ["1.2.10"]),
        ("street", ["Main Street 5, Springfield"]),
    ],
)
def test_names_ids_and_codes_stay_text(name, cells):
    """Columns of names, ids and codes are never read as another kind."""
    reader = reader_of(name, cells)
    assert (reader.kind, reader.problem) == (ColumnKind.TEXT, None)
    assert all(set(reader.read(cell) or ()) <= {"cell", "name"} for cell in cells)


@pytest.mark.parametrize(
    ("cells", "words"),
    [
        (["11/5/2026", "1/1/2026"], "date_order=day_first"),
        (["13/5/2026", "5/13/2026"], "is not a date"),
        (["2026-02-28", "2026-02-30"], "'2026-02-30' is not a date"),
        (["1,250", "7"], "decimal_mark=point"),
        (["1.5", "1,5"], "is not a number"),
        (["yes", "no", "maybe"], "'maybe' is not true or false"),
    ],
)
def test_undecidable_column_is_text_and_says_why(cells, words):
    """If a column has several readings, it stays text, with the reason."""
    reader = reader_of("value", cells)
    assert reader.kind is ColumnKind.TEXT
    assert words in reader.problem


def test_options_decide_ambiguous_columns():
    """The order of dates and the decimal mark can be given."""
    dates = reader_of("paid", ["11/5/2026"], date_order=DateOrder.MONTH_FIRST)
    numbers = reader_of("total", ["1.250"], decimal_mark=DecimalMark.COMMA)
    assert (dates.read("11/5/2026")["date"], dates.problem) == ("2026-11-05", None)
    assert (numbers.read("1.250")["number"], numbers.problem) == (1250, None)
    assert "read with decimals" in reader_of("total", ["1.250"]).problem
