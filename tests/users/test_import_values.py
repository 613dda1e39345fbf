"""An import takes no unknown value for consent, and the caller says what such a value means."""

import csv
import json
from collections import Counter
from io import BytesIO, StringIO
from uuid import uuid4

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st
from xlsxwriter import Workbook

from tidings.users.imports.lines import XLSX
from tidings.users.imports.responses import NDJSON
from users.test_import_consent import ALL, MARKETING, fresh_address, imported, refusal, refused, stored
from users.test_import_workbooks import as_xlsx

pytestmark = pytest.mark.expensive

REVIEW = {"other_columns": "ignore", "review_columns": True}
LISTMONK = ["uuid", "email", "name", "attributes", "status"]


def as_csv(rows):
    table = StringIO()
    csv.writer(table).writerows(rows)
    return table.getvalue()


def table_of(column, cells):
    """A table with a new address for each cell, and those addresses."""
    addresses = [fresh_address() for _ in cells]
    return as_csv([("email", column), *zip(addresses, cells, strict=True)]), addresses


async def add_newsletter(users):
    """The parameters of an import into a new list with its own category."""
    name = f"l-{uuid4().hex}"
    await imported(users, "email", audience=name, category=name)
    return {"audience": name, "category": name}


async def test_error_counts_each_unknown_value(users):
    """Spellings of one value count together. Known words are not named."""
    cells = [
        "Subscribed",
        "Cancelled by user",
        "gekündigt",
        "cancelled  by USER",
        "2026-03-04",
        "4.3.2026",
        "",
    ]
    content, addresses = table_of("Status", cells)
    (fault,) = await refusal(users, content)
    assert (fault["code"], fault["values"]) == (
        "doubtful_column",
        {"Cancelled by user": 2, "gekündigt": 1, "2026-03-04": 1, "4.3.2026": 1},
    )
    assert "'Cancelled by user' (2 lines), '2026-03-04' (1 line)" in fault["message"]
    assert all(one["text"] in fault["message"] for one in fault["remedies"])
    assert await stored(users, addresses[0]) is None

    values = ["status:CANCELLED BY USER=unsubscribed", "#2:(date)=subscribed"]
    (fault,) = await refusal(users, content, value=values)
    assert fault["values"] == {"gekündigt": 1}
    await imported(users, content, value=[*values, "Status:gekündigt=non-subscribed"])
    assert [await refused(users, one) for one in addresses] == [[], ALL, MARKETING, ALL, [], [], []]
    assert (await stored(users, addresses[2]))["attributes"] == {"status": "gekündigt"}


async def test_very_many_unknown_values(users):
    """The error names a hundred and counts the rest, and one meaning can cover all."""
    content, addresses = table_of("Status", [f"reason {number}" for number in range(300)] + ["active"])
    (fault,) = await refusal(users, content)
    assert (len(fault["values"]), fault["values"]["(other)"]) == (101, 200)
    assert (await imported(users, content, value="Status:(other)=unsubscribed"))["opted_out"] == 300
    assert await refused(users, addresses[-1]) == []


@pytest.mark.parametrize(
    ("column", "cell", "expected"),
    [
        ("Newsletter", "No thanks", MARKETING),
        ("Unsubscribed", "by phone", ALL),
        ("Unsubscribed", "#N/A", ALL),
        ("Subscription status", "canceled", ALL),
        ("Status", "subscribed ❌", ALL),
        ("Status", "active?", ALL),
        ("Unsubscribed", "2026-02-30", ALL),
        ("Opt out", "a: b=c, d", ALL),
        ("Opt out", "Straße " * 30, ALL),
    ],
    ids=lambda value: str(value)[:20],
)
async def test_remedies_of_an_unknown_value(users, column, cell, expected):
    """One remedy opts the user out as a plain no in that column does, and the other does not."""
    for place, effect in enumerate([expected, []]):
        content, (address,) = table_of(column, [cell])
        (fault,) = await refusal(users, content)
        remedy = [one["value"] for one in fault["remedies"] if one["parameter"] == "value"][place]
        assert (await imported(users, content, value=remedy))["created"] == 1
        assert await refused(users, address) == effect


@pytest.mark.parametrize("form", ["keys", "keys in a column"])
@pytest.mark.parametrize("key", ["unsubscribed", "membership"])
async def test_values_of_keys(users, form, key):
    """The keys of NDJSON and of listmonk's attributes follow the same rule as columns."""
    cells = {fresh_address(): "left", fresh_address(): "stays"}
    if form == "keys":
        content = "\n".join(json.dumps({"email": one, key: cell}) for one, cell in cells.items())
        query, name = {"kind": NDJSON, "other_columns": "ignore"}, key
    else:
        rows = [["", one, "", json.dumps({key: cell}), "enabled"] for one, cell in cells.items()]
        content, query, name = as_csv([LISTMONK, *rows]), {}, f"attributes.{key}"
    (fault,) = await refusal(users, content, value=f"{name}:left=unsubscribed", **query)
    assert fault["values"] == {"stays": 1}
    await imported(users, content, value=[f"{name}:left=unsubscribed", f"{name}:stays=subscribed"], **query)
    assert [await refused(users, one) for one in cells] == [ALL, []]


@pytest.mark.parametrize(("others", "attributes"), [(None, {}), ("attributes", {"plan": "Ended"})])
async def test_value_in_an_unknown_column(users, others, attributes):
    """Only the caller's meanings count in it, even for a word that Tidings knows."""
    content, addresses = table_of("Plan", ["Ended", "cancelled", ""])
    query = {"other_columns": others} if others else {}
    (fault,) = await refusal(users, content, value="Plan:Ended=unsubscribed", **query)
    assert fault["values"] == {"cancelled": 1, "(empty)": 1}
    await imported(users, content, value=["Plan:Ended=unsubscribed", "Plan:(other)=subscribed"], **query)
    assert [await refused(users, one) for one in addresses] == [ALL, [], []]
    assert (await stored(users, addresses[0]))["attributes"] == attributes


@pytest.mark.parametrize(
    ("query", "words"),
    [
        ({"value": "Plna:Ended=unsubscribed"}, "names no column"),
        ({"value": "email:Ended=unsubscribed"}, "names no column"),
        ({"value": ["Plan:Endet=unsubscribed", "Plan:(other)=subscribed"]}, "has no value 'endet'"),
        ({"value": "Plan:Ended=no"}, "does not say what a value means"),
        ({"value": "Ended=unsubscribed"}, "does not say what a value means"),
        ({"value": "Plan:Ended=subscribed", "means": "unsubscribes"}, "Leave this out"),
    ],
)
async def test_mistaken_value_is_refused(users, query, words):
    """A meaning that cannot apply is not dropped."""
    (fault,) = await refusal(users, table_of("Plan", ["Ended"])[0], other_columns="ignore", **query)
    assert words in fault["message"]


async def test_custom_status_of_a_known_export(users):
    """The product's own columns state the consent, so only words that may be a refusal need a meaning."""
    content = f"Email Address,LEID,EUID,Status\n{fresh_address()},1,a,Gold"
    assert (await imported(users, content))["created"] == 1
    (fault,) = await refusal(users, f"{content}\n{fresh_address()},2,b,Cancelled by user")
    assert fault["values"] == {"Cancelled by user": 1}
    (fault,) = await refusal(users, f"{content}\n{fresh_address()},2,b,subscribed")
    assert fault["values"] == {"Gold": 1}


async def test_no_in_an_unknown_column_stops_emails(users):
    """Its name does not limit it to text messages."""
    content, (address,) = table_of("Contact by email or SMS", ["neither"])
    await imported(users, content, value="#2:neither=unsubscribed")
    assert [one["channel"] for one in (await stored(users, address))["opt_outs"]] == ["email"]


async def test_missing_key_is_an_empty_value(users):
    """A line of NDJSON without the key counts like one with null. Without other keys, no value applies."""
    lines = [{"email": fresh_address(), **keys} for keys in ({}, {"member": None}, {"member": "Gold"})]
    content = "\n".join(map(json.dumps, lines))
    query = {"kind": NDJSON, "value": ["member:(empty)=unsubscribed", "member:Gold=subscribed"]}
    assert "names no column" in (await refusal(users, content, **query))[0]["message"]
    await imported(users, content, other_columns="ignore", **query)
    assert [await refused(users, one["email"]) for one in lines] == [ALL, ALL, []]


@pytest.mark.parametrize(
    ("counts", "is_doubted"),
    [
        ({"yes": 19, "no": 19, "ask Sue": 1, "tbc": 1}, True),
        ({"no": 30, "ask Sue": 1, "tbc": 1, "": 60}, True),
        ({"Y": 10, "N": 10, "tbc": 60}, True),
        ({**{f"note {number}": 1 for number in range(150)}, "0": 100, "1": 100}, True),
        ({"Gold": 60, "yes": 1, "no": 1}, False),
        ({"F": 70, "M": 30}, False),
        ({"NO": 90, "SE": 5, "DK": 5}, False),
        ({"0": 60, "1": 30, "2": 5}, False),
    ],
    ids=lambda value: str(value)[:40],
)
async def test_answers_are_counted_by_rows(users, counts, is_doubted):
    """Stray notes hide no column of yes and no, and codes or counts do not make one."""
    content, _ = table_of("Weekly digest", list(Counter(counts).elements()))
    send = refusal if is_doubted else imported
    assert await send(users, content, other_columns="ignore", dry_run=True)


@pytest.mark.parametrize(
    ("cells", "values"),
    [
        (["Active"] * 30 + ["Cancelled"] * 5, {"Active": 30, "Cancelled": 5}),
        ([""] * 9 + [f"2026-03-{day}" for day in range(10, 30)], {"(date)": 20, "(empty)": 9}),
        (["", "", "hat gekündigt"], {"(empty)": 2, "hat gekündigt": 1}),
        (["met at a fair", "met at a fair", "do not email"], {"do not email": 1, "met at a fair": 2}),
        (["nie", "nie", *"abcdefghijklmopqrsuvwz"], {"nie": 2} | dict.fromkeys("abcdefghijklmopqrsuvwz", 1)),
        (["a (nie)", *"bcdefghijklmopqrsuvwz"], dict.fromkeys(["a (nie)", *"bcdefghijklmopqrsuvwz"], 1)),
        ([f"Firm {number}" for number in range(40)], None),
        ([str(number // 2) for number in range(100)], None),
        ([f"2026-03-{day}" for day in range(10, 30)], None),
        (["Gold"] * 3, None),
    ],
    ids=[
        "few",
        "dates",
        "half filled",
        "suspect first",
        "repeated",
        "brackets",
        "all different",
        "amounts",
        "only dates",
        "all equal",
    ],
)
async def test_review_of_columns_that_sort_people(users, cells, values):
    """Such a column refuses the file until its values have meanings. Each ignored column is counted."""
    content, _ = table_of("Membership", cells)
    query = {**REVIEW, "dry_run": True, "max_rows": 2}
    if values:
        (fault,) = await refusal(users, content, **query)
        assert list(fault["values"].items()) == list(values.items())
        query["value"] = "Membership:(other)=subscribed"
    _, column = (await imported(users, content, **query))["columns"]
    assert (column["consent"], sum(column["values"].values())) == (None, len(cells))


async def test_columns_with_one_name_are_explained_separately(users):
    """The remedies name each by its number."""
    content = f"email,Notes,Notes\n{fresh_address()},gone,\n{fresh_address()},,gone"
    faults = await refusal(users, content, **REVIEW)
    assert [one["remedies"][0]["value"] for one in faults] == [
        "#2:(empty)=unsubscribed",
        "#3:(empty)=unsubscribed",
    ]


async def test_review_of_colours_and_notes(users):
    """Rows that only a colour or a note sets apart can be opted out. Links and the header do not count."""
    addresses = [fresh_address() for _ in range(6)]
    content = BytesIO()
    with Workbook(content, {"in_memory": True}) as workbook:
        sheet = workbook.add_worksheet()
        red = workbook.add_format({"bg_color": "#FFC7CE"})
        sheet.write_row("A1", ["email", "name"], workbook.add_format({"bg_color": "#DDDDDD"}))
        sheet.write_column("A2", addresses)
        sheet.write("B2", "Ada", red)
        sheet.write("A3", addresses[1], red)
        sheet.write("B4", "Cy", workbook.add_format({"font_strikeout": True}))
        sheet.write_url("A5", f"mailto:{addresses[3]}", string=addresses[3])
        sheet.write_comment("B6", "Asked us\nto stop")
    query = {"kind": XLSX, "review_columns": True, "other_columns": "attributes"}
    colours, notes = await refusal(users, content.getvalue(), **query)
    assert colours["values"] == {"(empty)": 3, "like line 2": 2, "like line 4": 1}
    assert notes["values"] == {"(empty)": 5, "Asked us to stop": 1}
    values = [
        "Colours and formats of the rows:like line 2=unsubscribed",
        "Colours and formats of the rows:(other)=subscribed",
        "Notes on the cells:Asked us to stop=unsubscribed",
        "Notes on the cells:(empty)=subscribed",
    ]
    await imported(users, content.getvalue(), value=values, **query)
    assert [await refused(users, one) for one in addresses] == [ALL, ALL, [], [], ALL, []]
    assert (await stored(users, addresses[0]))["attributes"] == {}


async def test_review_lists_every_note(users):
    """A single note among hundreds can be a no."""
    content, _ = table_of("Notes", ["", *(f"ordered item {number}" for number in range(300)), "Take me off"])
    (fault,) = await refusal(users, content, **REVIEW)
    assert (len(fault["values"]), fault["values"]["Take me off"]) == (302, 1)


async def test_review_of_remarks_and_nameless_columns(users):
    """People below a remark, or with a text in a column without a heading, can be opted out."""
    ada, bo, cy, di = addresses = [fresh_address() for _ in range(4)]
    content = (
        f"name,email,\nAda,{ada},\nBo,{bo},nie\nPoniżsi nie chcą:,,\nCy,{cy}\nNowi,,\nDi,{di},\nRazem: 4,,"
    )
    nameless, remarks = await refusal(users, content, **REVIEW)
    assert (nameless["values"], remarks["values"]) == (
        {"(empty)": 3, "nie": 1},
        {"(empty)": 2, "Nowi": 1, "Poniżsi nie chcą:": 1},
    )
    values = ["#3:nie=unsubscribed", "Remarks above the rows:Poniżsi nie chcą:=unsubscribed"]
    values += ["#3:(other)=subscribed", "Remarks above the rows:(other)=subscribed"]
    assert (await imported(users, content, value=values, **REVIEW))["created"] == 4
    assert [await refused(users, one) for one in addresses] == [[], ALL, ALL, []]


async def test_review_of_remarks_in_names_and_numbers(users):
    """Brackets in a name and words in a phone number are values too."""
    rows = [f"{fresh_address()},{cells}" for cells in ("Ada,", "Bo (nie pisać),", "Cy,no emails please")]
    (fault,) = await refusal(users, "\n".join(["email,name,phone", *rows]), **REVIEW)
    assert fault["values"] == {"(empty)": 1, "(nie pisać)": 1, "no emails please": 1}


async def test_review_of_other_sheets(users):
    """A person whose address is also on another sheet can be opted out."""
    ada, bo = fresh_address(), fresh_address()
    content = as_xlsx(Readers=[["email"], [ada], [bo]], Left=[["Who"], [bo.upper()]], Costs=[[7]])
    query = {**REVIEW, "kind": XLSX, "sheet": "Readers"}
    (fault,) = await refusal(users, content, **query)
    assert fault["values"] == {"(empty)": 1, "Left": 1}
    values = [f"Other sheets with the address:{one}" for one in ("Left=unsubscribed", "(empty)=subscribed")]
    await imported(users, content, value=values, **query)
    assert (await refused(users, ada), await refused(users, bo)) == ([], ALL)


# No word of ours has the letters `qj`.
MADE_UP = st.builds("{}qj{}".format, *[st.text("abnoßİя字 ,:=\"'\t#-1", max_size=8)] * 2).map(str.strip)
HEADINGS = st.builds("Qj{}".format, st.text("abzя字 :=1", max_size=8)).map(str.strip)
CONSENT = ["subscribed", "unsubscribed", "blocklisted", "marketing opt out", "status", "subscription status"]


@settings(max_examples=25, suppress_health_check=[HealthCheck.function_scoped_fixture, HealthCheck.too_slow])
@given(
    heading=HEADINGS,
    meaning=st.none() | st.sampled_from(CONSENT),
    cells=st.lists(MADE_UP | st.just("subscribed"), max_size=5),
    last=MADE_UP,
    others=st.sampled_from(["refuse", "ignore", "attributes"]),
    are_subscribers=st.booleans(),
)
async def test_unknown_value_is_never_consent(
    users, *, heading, meaning, cells, last, others, are_subscribers
):
    """The file stores nothing. Once the values in its error mean no, none of those people gets the list."""
    cells = ["subscribed", *cells, last]
    content, addresses = table_of(heading, cells)
    newsletter = await add_newsletter(users)
    if are_subscribers:
        await imported(users, "\n".join(["email", *addresses]), **newsletter)
    # The console reviews a column that it is not told about.
    query = {**newsletter, "other_columns": others} | ({"column": f"#2={meaning}"} if meaning else REVIEW)

    (fault,) = await refusal(users, content, **query)
    unknown = {value: count for value, count in fault["values"].items() if value != "subscribed"}
    assert sum(unknown.values()) == len(cells) - cells.count("subscribed")
    assert {await stored(users, one) is not None for one in addresses} == {are_subscribers}

    values = [f"{heading}:{value}=unsubscribed" for value in unknown]
    result = await imported(users, content, value=[*values, "#2:(other)=subscribed"], **query)
    assert result["failed"] == 0
    for address, cell in zip(addresses, cells, strict=True):
        assert (await refused(users, address) in (ALL, [newsletter["category"]])) is (cell != "subscribed")
