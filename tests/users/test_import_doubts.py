"""An import refuses a file that it doubts, stores nothing, and names the choices that settle the doubt."""

import json
from io import BytesIO
from uuid import uuid4

import pytest
from xlsxwriter import Workbook

from tidings.users.imports.lines import XLSX
from tidings.users.imports.responses import NDJSON
from users.test_import_adjustments import filled
from users.test_import_consent import ALL, MARKETING, fresh_address, imported, refusal, refused, stored
from users.test_import_workbooks import as_xlsx

pytestmark = pytest.mark.expensive

NAMED = {"unsubscribed": ALL, "marketing opt out": MARKETING, "subscribed": [], "subscription status": []}
TICKS = {"subscribed:empty_means_no": MARKETING, "subscribed:empty_means_nothing": [], "attribute": []}
STATUS = {"subscription status": ALL, "account status": []}


def choices_in(fault):
    """The meanings that a fault offers for its column."""
    return [one["value"].rpartition("=")[2] for one in fault["remedies"] if one["parameter"] == "column"]


@pytest.mark.parametrize("kind", ["text/csv", XLSX], ids=["csv", "xlsx"])
@pytest.mark.parametrize(
    ("column", "first", "last", "evidence", "effects"),
    [
        ("Newsletter", "x", "", "an empty cell in line 3", TICKS),
        ("Newsletter", "✓", "", "an empty cell in line 3", TICKS),
        ("is_subscribed", "TRUE", "NULL", "an empty cell in line 3", TICKS),
        ("subscribed_at", "2026-03-04", "", "an empty cell in line 3", TICKS),
        ("status", "active", "cancelled", "'cancelled' (1 line)", STATUS),
        ("status", "active", "canceled", "'canceled' (1 line)", STATUS),
        ("status", "active", "paused", "'paused' (1 line)", STATUS),
        ("Estado", "activo", "baja", "'baja' (1 line)", STATUS),
        ("DNC", "no", "yes", "may say who wants no messages", NAMED | {"attribute": []}),
        (
            "Unsubscribe reason",
            "",
            "Moved",
            "'Moved' in line 3, but that line has no opt-out",
            {"reason of an opt-out": ALL, "attribute": []},
        ),
    ],
)
async def test_each_choice_settles_its_doubt(users, *, kind, column, first, last, evidence, effects):
    """The refusal names the column, and each of its choices imports the file with the stated effect."""

    def build_file():
        ada, bea = fresh_address(), fresh_address()
        rows = [["email", column], [ada, first], [bea, last]]
        return (as_xlsx(People=rows) if kind == XLSX else "\n".join(map(",".join, rows))), ada, bea

    content, ada, _ = build_file()
    (fault,) = await refusal(users, content, kind=kind, other_columns="attributes")
    assert (fault["code"], await stored(users, ada)) == ("doubtful_column", None)
    assert f"The column {column!r}" in fault["message"]
    assert evidence in fault["message"].partition(". If ")[0]
    assert all(one["text"] in fault["message"] for one in fault["remedies"])
    assert choices_in(fault) == list(effects)
    for meaning, expected in effects.items():
        content, _, bea = build_file()
        result = await imported(users, content, kind=kind, column=f"#2={meaning}")
        assert (result["created"], await refused(users, bea)) == (2, expected), meaning


@pytest.mark.parametrize("others", [{}, {"other_columns": "attributes"}, {"other_columns": "ignore"}])
async def test_all_names_like_consent_are_doubted_at_once(users, others):
    """One refusal has a fault for each such column, whatever happens to other columns."""
    columns = (
        "gdpr_consent,promo_opt_in,subscribed_to_digest,wants_emails,Einwilligung,digest_unsubscribed_at,"
        "mailing_list,email_ok,marketing,SMS permission,SMS opt-out timestamp,DNC,dnc_flag,Werbesperre,"
        "Werbewiderspruch,No Contact,Ne pas contacter,Suppressed,No Marketing,Keine Werbung,"
        "Do not call or email,Unsubscribed automatically,Newsletter membership"
    )
    faults = await refusal(users, f"email,{columns},City\n{fresh_address()}", **others)
    doubts = [one for one in faults if one.get("code") == "doubtful_column"]
    assert [one["message"].split("'")[1] for one in doubts] == columns.split(",")
    assert ["Unknown column: 'City'." in one["message"] for one in faults[len(doubts) :]] == [True] * (
        not others
    )


@pytest.mark.parametrize(
    "content",
    [
        "email,OPTIN_IP,OPTIN_TIME,UNSUB_REASON,cookie_consent,subscription_plan\n<ADA>,,,,all,pro",
        "email,Subscriber ID,subscriber_uuid,Subscriber country,Mailing City,subscription_date\n<ADA>",
        "email,attributes.consent,attributes.unsubscribe_reason,visit reason\n<ADA>,no,Moved,Repair",
        "email,company,Order status\n<ADA>,Gordon Otis,cancelled",
        "email,status\n<ADA>,verified\n<BEA>,active",
        "email,Newsletter\n<ADA>,\n<BEA>,no",
        "email,phone,Email consent\n<ADA>,,yes\n<BEA>,,no\n,<PHONE>,",
        "email,name,joined,unsubscribed_at\n<ADA>,Ada",
        'email,name,note\n<ADA>,Ada,"Met at the fair.\nCopy <BEA>, her assistant, on invoices"',
        "email,gender,joined,attributes.vip\n<ADA>,F,2026-03-04,no\n<BEA>,M,2026-03-05,yes",
        "email,Unsubscribed\n<ADA>,\n<BEA>,x",
        "email,Unsubscribed,Unsubscribe reason\n<ADA>,,\n<BEA>,yes,Moved",
        "email,phone,SMS consent\n<ADA>,,\n<BEA>,<PHONE>,yes",
        "email,Accepts WhatsApp Marketing,Do Not Call\n<ADA>,no,1\n<BEA>,yes,0",
    ],
    ids=lambda content: content[6:50],
)
async def test_clear_files_are_not_doubted(users, content):
    """Details of consent, other topics and spelled-out answers need no choice."""
    content, ada, _ = filled(content)
    result = await imported(users, content, other_columns="attributes")
    assert (result["errors"], result["warnings"], await refused(users, ada)) == ([], [], [])


@pytest.mark.parametrize("column", ["Newsletter", "Email consent", "SMS consent"])
@pytest.mark.parametrize("yes", ["x", "yes", "subscribed"])
async def test_empty_cell_beside_yes_and_no(users, column, yes):
    """A cell with no does not show that the users with an empty cell have agreed."""
    content, *_ = filled(f"email,{column}\n<ADA>,{yes}\n<BEA>,no\nc-<BEA>,")
    (fault,) = await refusal(users, content)
    assert "write no in the empty cells" in fault["message"]


async def test_wish_for_no_messages_is_not_narrowed_to_the_category(users):
    """In a file with a category, the choice for a column such as `DNC` still stops every category."""
    content, ada, _ = filled("email,DNC\n<ADA>,yes")
    (fault,) = await refusal(users, content, category="marketing")
    await imported(users, content, category="marketing", column=fault["remedies"][0]["value"])
    assert await refused(users, ada) == ALL


async def test_column_that_is_only_called_status(users):
    """It is read like a column with that name: its cells settle what it is about, or it is doubted."""
    content, ada, _ = filled("email,Stand\n<ADA>,cancelled")
    (fault,) = await refusal(users, content, column="Stand=status")
    assert choices_in(fault) == list(STATUS)
    await imported(users, f"{content}\n{fresh_address()},subscribed", column="Stand=status")
    assert await refused(users, ada) == ALL


async def test_named_meaning_does_not_explain_empty_cells(users):
    """A column with ticks is offered as consent only together with the meaning of its empty cells."""
    content, *_ = filled("email,Promo opt in\n<ADA>,x\n<BEA>,")
    for query in ({}, {"column": "#2=subscribed"}):
        (fault,) = await refusal(users, content, **query)
        assert set(choices_in(fault)) >= TICKS.keys()
        assert "subscribed" not in choices_in(fault)
    (fault,) = await refusal(users, content, column="#2=unsubscribed:empty_means_no")
    assert "can only follow subscribed" in fault["message"]


async def test_ticks_for_a_category(users):
    """An empty cell turns off only the category of its column."""
    category = f"c-{uuid4().hex}"
    await users.put(f"/categories/{category}", json={"name": category})
    content, ada, _ = filled(f"email,{category}\n<BEA>,x\n<ADA>,")
    for query in ({}, {"category": category}):
        (fault,) = await refusal(users, content, **query)
        assert choices_in(fault)[0] == f"category.{category}:empty_means_no"
    await imported(users, content, column=fault["remedies"][0]["value"])
    assert await refused(users, ada) == [category]


async def test_column_named_like_the_own_category_of_its_list(users):
    """A no in it stops that category, so there is no doubt."""
    content, ada, _ = filled("email,Abonniert\n<BEA>,ja\n<ADA>,nein")
    await imported(users, "email", audience="abonniert", category="abonniert")
    await users.put("/categories/abonniert", json={"name": "Abonniert"})
    await users.put("/audiences/abonniert", json={"name": "Abonniert", "category": "abonniert"})
    assert len(await refusal(users, content)) == 1
    await imported(users, content, audience="abonniert")
    assert "abonniert" in await refused(users, ada)


async def test_account_status_keeps_clear_opt_outs(users):
    """A word that is always about consent still counts."""
    content, ada, _ = filled("email,status\n<BEA>,disabled\n<ADA>,unsubscribed")
    result = await imported(users, content, column="status=account status")
    assert (result["opted_out"], await refused(users, ada)) == (1, ALL)


async def test_status_beside_subscribed(users):
    """One cell `subscribed` shows that `pending` is about the subscription."""
    content, ada, _ = filled("email,status\n<ADA>,pending\n<BEA>,subscribed")
    await imported(users, content)
    assert (await refused(users, ada), (await stored(users, ada))["attributes"]) == (
        MARKETING,
        {"status": "pending"},
    )


@pytest.mark.parametrize("others", ["attributes", "ignore"])
@pytest.mark.parametrize("form", ["columns", "keys in a column", "keys"])
async def test_doubts_in_every_form(users, others, form):
    """Columns, the keys in a column `attributes` and the keys of NDJSON are doubted alike."""
    names = ["state", "Notes", "DNC", "city", "newsletter", "status"]
    rows = {
        fresh_address(): ["active", "", "yes", "Bonn", "yes", "trial"],
        fresh_address(): ["cancelled", "Please do not contact", "", "Cork", "", "inactive"],
    }
    objects = {address: dict(zip(names, row, strict=True)) for address, row in rows.items()}
    lines = {
        "columns": [",".join(["email", *names]), *(",".join([one, *row]) for one, row in rows.items())],
        "keys in a column": [
            "email;attributes",
            *(f"{address};{json.dumps(keys)}" for address, keys in objects.items()),
        ],
        "keys": [json.dumps({"email": address, **keys}) for address, keys in objects.items()],
    }[form]
    kind = NDJSON if form == "keys" else "text/csv"
    faults = await refusal(users, "\n".join(lines), kind=kind, other_columns=others)
    assert [one["message"].split("'")[1] for one in faults] == [
        "state",
        "Notes",
        "DNC",
        "newsletter",
        "status",
    ]
    assert await stored(users, next(iter(rows))) is None


async def test_ticks_among_keys(users):
    """A key that a line lacks counts as an empty cell."""
    content, ada, _ = filled('email;attributes\n<ADA>;\n<BEA>;{"newsletter": true}')
    (fault,) = await refusal(users, content)
    assert "subscribed:empty_means_no" in choices_in(fault)
    result = await imported(users, content, column="attributes.newsletter=subscribed:empty_means_no")
    assert (result["opted_out"], await refused(users, ada)) == (1, MARKETING)


@pytest.mark.parametrize(
    ("keys", "words"),
    [
        ({"Promo opt in": "no"}, "rename it to 'subscribed'"),
        ({"unsub_reason": "Moved"}, "rename it to 'reason of an opt-out'"),
        ({"created": 1}, "means=unsubscribes"),
    ],
)
async def test_keys_of_ndjson_get_no_corrections(users, keys, words):
    """Only tables have the parameter `column`, so a key must be renamed."""
    content = json.dumps({"email": fresh_address(), **keys})
    (fault,) = await refusal(users, content, kind=NDJSON, other_columns="ignore")
    assert words in fault["message"]
    assert "column" not in [one["parameter"] for one in fault.get("remedies", [])]


@pytest.mark.parametrize(
    ("header", "means"),
    [
        ("email,created", ["unsubscribes", "complaints"]),
        ("email,created,ip", ["complaints"]),
        ("email,status,reason,created", ["bounces"]),
        ("email,group_id,group_name,created_at", ["unsubscribes"]),
        ("EmailAddress,SuppressionReason,Origin,CreatedAt", ["unsubscribes"]),
    ],
)
async def test_lists_of_providers_are_not_read_as_users(users, header, means):
    """The default `means` does not settle the doubt, but each offered choice does."""
    content = f"{header}\n{fresh_address()}"
    (fault,) = await refusal(users, content, other_columns="ignore", means="subscribers")
    assert [one["value"] for one in fault["remedies"] if one["parameter"] == "means"] == means
    for one in fault["remedies"]:
        query = {"other_columns": "ignore", "dry_run": True, one["parameter"]: one["value"]}
        result = await imported(users, content, **query)
        assert (result["failed"], result["created"]) == (0, int(one["parameter"] == "column"))


@pytest.mark.parametrize("query", [{}, {"max_rows": 2}])
@pytest.mark.parametrize("last", ["<BEA>,cancelled", "<BEA>,active,surplus", '<BEA>,"active'])
async def test_last_line_refuses_the_file(users, last, query):
    """No batch is stored before the whole file is checked, and a trial of its beginning is refused too."""
    content, ada, _ = filled("email,status\n" + "<ADA>,active\n" * 1_100 + last)
    (fault,) = await refusal(users, content, **query)
    assert "ine 1102" in fault["message"] or fault["values"] == {"cancelled": 1}
    assert await stored(users, ada) is None


@pytest.mark.parametrize(
    ("path", "query"),
    [("users", {}), ("users", {"means": "unsubscribes"}), ("suppressions", {"reason": "unsubscribe"})],
)
@pytest.mark.parametrize(
    ("content", "words"),
    [
        ('email,name\n<ADA>,"Ada\n<BEA>,Bo\nc@example.com,Cy"', "Line 2: Quotation marks join lines 2 to 4"),
        ('email,name\n<BEA>,"\n<ADA>,"', "Line 2: Quotation marks join lines 2 to 3"),
        ('email,name\n<ADA>,Ada\n<BEA>,"Big" Bea', "Line 3: A quotation mark opens a cell"),
        ("email,name\n<ADA>,Ada\n<BEA>,King, Bea", "Line 3: This line has 3 cells, and the header has 2"),
    ],
    ids=["joined", "joined at the ends", "text after a quote", "surplus"],
)
async def test_broken_rows_refuse_every_kind_of_file(users, path, query, content, words):
    """The refusal names the line, and the rows before it are not stored."""
    content, ada, _ = filled(content)
    (fault,) = await refusal(users, content, path, **query)
    assert fault["message"].startswith(words)
    await imported(users, f"email\n{ada}")
    assert await refused(users, ada) == []


@pytest.mark.parametrize("kind", ["text/csv", XLSX], ids=["csv", "xlsx"])
@pytest.mark.parametrize(
    ("first", "second"),
    [
        ("email,name\n<ADA>,Ada", "email,unsubscribed\n<BEA>,yes"),
        ("email,name\n<ADA>,Ada", "email,do not contact\n<BEA>,yes"),
        ("email,unsubscribed\n<ADA>,no", "email,subscribed\n<BEA>,no"),
        ("email,unsubscribed\n<ADA>,no", "email,vip\n<BEA>,yes"),
        ("email,city\n<ADA>,Hull", "email,company\n<BEA>,Acme"),
        ("name,email\nAda,<ADA>", "E-Mail,Town\n,Hull\n<BEA>,York"),
        ("email,name\n<ADA>,Ada", "mobile,opt out\n<PHONE>,yes"),
        ("email,name\n<ADA>,Ada", "external id,opt out\n<ID>,yes"),
    ],
)
async def test_second_table(users, kind, first, second):
    """Its rows are not read with the columns of the first table, and the refusal names its header."""
    content, ada, _ = filled(f"{first}\n\n{second}")
    upload = as_xlsx(People=[line.split(",") for line in content.splitlines()]) if kind == XLSX else content
    (fault,) = await refusal(users, upload, kind=kind, other_columns="attributes")
    assert fault["message"].startswith("Line 4: This line begins another table")
    assert await stored(users, ada) is None


@pytest.mark.parametrize(
    ("content", "words"),
    [
        ("email,name,city,unsubscribed\n<ADA>,Ada,Hull,no\n<BEA>,Bea,yes", "This line has 3 cells"),
        ("email,city,newsletter,note\n<ADA>,Hull,no,\n<BEA>,no,", "This line has 3 cells"),
        ("email,name,city,unsubscribed\n<ADA>,Ada,Hull,0\n<BEA>,Bea,1", "This line has 3 cells"),
        ("email,name,opted out at,city,note\n<ADA>,Ada,,,\n<BEA>,2026-03-04", "This line has 2 cells"),
        ("email,name\n<ADA>,Ada\nUnsubscribed,Unsubscribed\n<BEA>,Bea", "'Unsubscribed' looks like"),
        ("email,name\n<ADA>,Ada\nUnsubscribed,\n<BEA>,Bea", "'Unsubscribed' looks like a heading"),
        ("email\n<ADA>\nDo not contact:\n<BEA>", "'Do not contact:' looks like a heading"),
    ],
)
async def test_refusal_outside_its_column(users, content, words):
    """A no that has slipped into another column, or stands above its people, refuses the file."""
    (fault,) = await refusal(users, filled(content)[0], other_columns="attributes")
    assert fault["message"].startswith(f"Line 3: {words}")


async def test_title_about_people_who_left(users):
    """Above the header, it says what the whole file means."""
    content, ada, _ = filled("Unsubscribed\nemail,name\n<ADA>,Ada")
    (fault,) = await refusal(users, content)
    await imported(users, content, means=fault["remedies"][0]["value"])
    await imported(users, f"email\n{ada}")
    assert await refused(users, ada) == ALL


@pytest.mark.parametrize(
    ("no", "yes", "meaning"),
    [("☐", "☑", "subscribed"), ("❌", "✅", "subscribed"), ("Do Not Allow", "Allow", "marketing opt out")],
)
async def test_other_ways_to_say_no(users, no, yes, meaning):
    """Boxes, crosses and the words of Dynamics are read."""
    ada, bea = fresh_address(), fresh_address()
    content = f"email,Mailings\n{ada},{no}\n{bea},{yes}"
    await imported(users, content, column=f"Mailings={meaning}")
    assert (await refused(users, ada), await refused(users, bea)) == (MARKETING, [])


@pytest.mark.parametrize(("others", "otherwise"), [("ignore", "ignore"), ("attributes", "attribute")])
@pytest.mark.parametrize(
    ("column", "cells"),
    [
        ("Would you like to hear from us?", ["No"]),
        ("Okay to mail", ["N", "Y", "ask"]),
        ("Receive updates", ["FALSE", "TRUE"]),
        ("Keep me informed", ["No thanks", "Yes please"]),
        ("email_notifications", ["0", "1"]),
        ("Nieuwsbrief", ["nee", "ja"]),
        ("Updates", ["off", "on"]),
        ("Email campaign", ["no", "yes"]),
        ("Email or phone", ["no", "yes"]),
    ],
)
async def test_yes_and_no_need_a_meaning(users, *, others, otherwise, column, cells):
    """Such a column is doubted whatever its name. If it is not consent, `other_columns` still holds."""
    lines = {fresh_address(): cell for cell in cells}
    content = "\n".join([f"email,{column}", *map(",".join, lines.items())])
    (fault,) = await refusal(users, content, other_columns=others)
    assert (fault["code"], choices_in(fault)) == ("doubtful_column", [*NAMED, otherwise])
    assert (await imported(users, content, column=f"#2={otherwise}", dry_run=True))["failed"] == 0
    await imported(users, content, column="#2=subscribed", value="#2:(other)=non-subscribed")
    assert await refused(users, next(iter(lines))) != []


async def test_unknown_ticks_and_keys(users):
    """Ticks are a yes too, and a key of NDJSON is doubted like a column."""
    (fault,) = await refusal(users, filled("email,Post\n<ADA>,x\n<BEA>,")[0], other_columns="ignore")
    assert "subscribed:empty_means_no" in choices_in(fault)
    line = json.dumps({"email": fresh_address(), "hear_from_us": False})
    (fault,) = await refusal(users, line, kind=NDJSON, other_columns="ignore")
    assert "The key 'hear_from_us' answers with yes or no" in fault["message"]


async def test_struck_addresses(users):
    """An address that is struck through refuses the sheet. Another cell does not."""

    def strike(place):
        content = BytesIO()
        with Workbook(content, {"in_memory": True}) as workbook:
            sheet = workbook.add_worksheet()
            struck = workbook.add_format({"font_strikeout": True})
            sheet.write_row("A1", ["email", "name"])
            for column, cell in enumerate([fresh_address(), "Ada", ""]):
                sheet.write(1, column, cell, struck if column >= place else None)
        return content.getvalue()

    (fault,) = await refusal(users, strike(0), kind=XLSX)
    assert fault["message"].startswith("Line 2: This row's address is struck through")
    assert (await imported(users, strike(1), kind=XLSX))["created"] == 1


async def test_hidden_rows(users):
    """A hidden row with data refuses the sheet. Hidden empty rows and hidden columns do not."""
    ada = fresh_address()

    def hide(*rows):
        content = BytesIO()
        with Workbook(content, {"in_memory": True}) as workbook:
            sheet = workbook.add_worksheet()
            sheet.write_column("A1", ["email", ada, fresh_address()])
            sheet.write_column("B1", ["name", "Ada"])
            sheet.set_column("B:XFD", options={"hidden": True})
            for row in rows:
                sheet.set_row(row - 1, options={"hidden": True})
        return content.getvalue()

    (fault,) = await refusal(users, hide(3, 9), kind=XLSX)
    assert fault["message"].startswith("Line 3: This row is hidden or filtered out")
    assert await stored(users, ada) is None
    result = await imported(users, hide(9), kind=XLSX)
    assert (result["created"], result["warnings"], (await stored(users, ada))["name"]) == (2, [], "Ada")


@pytest.mark.parametrize(
    ("kind", "content", "words"),
    [
        ("text/csv", "name,email\nPlumber,", "needs an external_id"),
        ("text/csv", "First Name,Phone\nPlumber,+44 20 7946 0000", "landline"),
        (NDJSON, '{"name": "Plumber"}', "needs an external_id"),
    ],
)
async def test_line_without_id_or_address_is_rejected(users, kind, content, words):
    """Its user could get no message, and would be new in every import."""
    result = await imported(users, content, kind=kind, other_columns="attributes")
    (error,) = result["errors"]
    assert (result["created"], words in error["message"]) == (0, True)


@pytest.mark.parametrize(
    ("kind", "content"),
    [
        ("text/csv", "email,reason\n<ADA>,Soft bounce"),
        (NDJSON, '{"email": "<ADA>", "reason": "Soft bounce"}'),
    ],
)
async def test_unknown_reason_lists_the_valid_ones(users, kind, content):
    """The line of a suppression list is rejected with the words that it can have."""
    (error,) = (await imported(users, filled(content)[0], "suppressions", kind))["errors"]
    assert error["message"] == (
        "'Soft bounce' is not a reason. Write one of these: hard_bounce, complaint, unsubscribe, manual, "
        "invalid, stopped"
    )
