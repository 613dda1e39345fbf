"""An import can be told who is in its file, and which category the file is about."""

import json
from typing import Any
from uuid import uuid4

import httpx
import pytest

from users.conftest import fresh_phone
from users.test_import_consent import fresh_address, refusal, stored

pytestmark = pytest.mark.expensive

JSON = "application/json"
NDJSON = "application/x-ndjson"
POSTMARK = ["EmailAddress", "SuppressionReason", "Origin", "CreatedAt"]
LISTMONK = "uuid,email,name,attributes,status,created_at,updated_at"
REQUIRED = {"security", "transactional"}
ALL = {"general", "marketing", "newsletter", "updates", *REQUIRED}


@pytest.fixture(scope="module", autouse=True)
async def categories(users: httpx.AsyncClient) -> None:
    for category, name in {"newsletter": "Newsletter", "updates": "Product updates"}.items():
        assert (await users.put(f"/categories/{category}", json={"name": name})).is_success


async def send(
    users: httpx.AsyncClient, content: str | bytes, kind: str = "text/csv", path: str = "users", **query: Any
) -> httpx.Response:
    return await users.post(f"/{path}/import", content=content, headers={"Content-Type": kind}, params=query)


async def imported(users: httpx.AsyncClient, *file: Any, **query: Any) -> dict[str, Any]:
    """The summary, with the effects, and all errors and warnings as one text each."""
    answer = await send(users, *file, **query)
    assert answer.status_code == 200, answer.text
    events = [json.loads(line) for line in answer.content.splitlines()]
    return events[-1]["summary"] | {
        "errors": "\n".join(event["error"]["message"] for event in events if "error" in event),
        "warnings": "\n".join(event["warning"]["message"] for event in events if "warning" in event),
        "effects": next((event["effects"] for event in events if "effects" in event), None),
    }


async def arriving(users: httpx.AsyncClient, address: str) -> set[str]:
    """The categories that reach the user at an address, who signs up now if there is none."""
    user = await stored(users, address)
    if user is None:
        user = (await users.post("/users", json={"external_id": uuid4().hex, "email": address})).json()
    choices = await users.get(f"/users/{user['id']}/choices", params={"include_obstacles": True})
    stopped = {one["category"] for one in choices.json().get("obstacles", ()) if one["channel"] == "email"}
    return ALL - stopped


async def entries(users: httpx.AsyncClient, address: str) -> list[dict[str, Any]]:
    return (await users.get("/suppressions", params={"email": address})).json()["suppressions"]


def listmonk_file(address: str, attributes: dict[str, Any], status: str = "enabled") -> str:
    cell = json.dumps(attributes).replace('"', '""')
    return f'{LISTMONK}\n{uuid4()},{address},Ada,"{cell}",{status},2026-01-05,2026-01-05\n'


def postmark_file(form: str, rows: list[tuple[str, str, str]]) -> tuple[str | bytes, str]:
    cells = [(*row, "2026-01-17T08:00:00-05:00") for row in rows]
    items = [dict(zip(POSTMARK, row, strict=True)) for row in cells]
    return {
        "csv": ("\n".join(map(",".join, [POSTMARK, *cells])), "text/csv"),
        "json": (json.dumps({"Suppressions": items}, indent=2), JSON),
        "utf-16": (json.dumps({"Suppressions": items}).encode("utf-16"), JSON),
        "series": ("\n".join(map(json.dumps, items)), JSON),
        "ndjson": ("\n".join(map(json.dumps, items)), NDJSON),
    }[form]


@pytest.mark.parametrize(
    ("query", "expected"),
    [
        ({"means": "unsubscribes"}, REQUIRED),
        ({"means": "unsubscribes", "category": "newsletter"}, ALL - {"newsletter"}),
        ({"means": "bounces"}, REQUIRED),
        ({"means": "complaints"}, REQUIRED),
        ({"means": "complaints", "category": "newsletter"}, REQUIRED),
    ],
)
async def test_meaning_holds_in_any_order(users: httpx.AsyncClient, query: Any, expected: set[str]) -> None:
    """A file stops the same emails for stored users, later imports and sign-ups, and adds no users."""
    before, after, signing_up = fresh_address(), fresh_address(), fresh_address()
    await imported(users, f"email\n{before}\n")
    assert await arriving(users, before) == ALL
    file = f"created,email\n1,{before.upper()}\n1,{after}\n1,{signing_up}\n1,{after}\n"
    tried = await imported(users, file, dry_run=True, **query)
    assert await arriving(users, before) == ALL
    result = await imported(users, file, **query)
    assert result == tried
    assert (result["created"], result["updated"], result["failed"]) == (0, 1, 0)
    assert result["effects"][0].startswith("3 people ")
    assert await stored(users, after) is None
    await imported(users, f"email,subscribed\n{after},yes\n{before},yes\n")
    assert [await arriving(users, one) for one in (before, after, signing_up)] == [expected] * 3


async def test_imported_bounce_does_not_expire(users: httpx.AsyncClient) -> None:
    """SendGrid's bounces stay on the list, and allow required emails."""
    address = fresh_address()
    file = json.dumps([{"created": 1, "email": address, "reason": "550 No,\nnever", "status": "5.1.1"}])
    await imported(users, file, JSON, means="bounces")
    (entry,) = await entries(users, address)
    assert (entry["reason"], entry["allows"]) == ("hard_bounce", "required")
    assert not entry.get("expires_at")


@pytest.mark.parametrize(
    ("header", "row"),
    [
        ("first_name,email,created_at,status", "Ada,{},2026-01-05,bounced"),
        ("first_name,email,created_at,status", "Ada,{},2026-01-05,complained"),
        ("Email,Klaviyo ID,Email Suppressions", '{},01H,"[{{""reason"": ""HARD_BOUNCE""}}]"'),
        ("Email Address,CLEAN_TIME,LEID,EUID", "{},2026-01-05 10:00:00,17,a1"),
    ],
)
async def test_export_of_subscribers_allows_resets(users, header, row):
    """Its bounces and complaints stop the same emails as in a file with `means`."""
    address = fresh_address()
    result = await imported(users, f"{header}\n{row.format(address)}")
    assert (result["suppressed"], result["warnings"], await arriving(users, address)) == (1, "", REQUIRED)


@pytest.mark.parametrize(("reason", "means"), [("complaint", "complaints"), ("hard_bounce", "bounces")])
async def test_earlier_entry_that_stops_resets(users, reason, means):
    """An import warns if an earlier entry still stops resets, and removing that entry helps."""
    address = fresh_address()
    file = f"email\n{address}\n"
    second = {"means": means}
    await users.post("/suppressions", json={"email": address, "reason": reason})
    for dry_run in (True, False):
        result = await imported(users, file, dry_run=dry_run, **second)
        assert result["adjustments"] == {"stricter_suppressions": 1}
    assert await arriving(users, address) == set()
    (entry,) = await entries(users, address)
    await users.delete(f"/suppressions/{entry['id']}")
    for _ in range(2):
        assert (await imported(users, file, **second))["warnings"] == ""
    assert await arriving(users, address) == REQUIRED


async def test_subscribers_is_the_default(users: httpx.AsyncClient) -> None:
    """A dry run with `means=subscribers` predicts an import without it, and only adds the effects."""
    ada, bo = fresh_address(), fresh_address()
    file = f"email,subscribed,bounced,plan\n{ada},no,,pro\n{bo},yes,yes,\nnothing,yes,,\n"
    tried = await imported(users, file, other_columns="attributes", means="subscribers", dry_run=True)
    assert tried["effects"]
    assert await imported(users, file, other_columns="attributes") == tried | {"effects": None}


async def test_unsubscribes_by_id_and_phone(users: httpx.AsyncClient) -> None:
    """An unknown id keeps its opt-out, a number stops text messages, and a bad number loses no opt-out."""
    name, phone = uuid4().hex, fresh_phone()
    ada, bo, cy = fresh_address(), fresh_address(), fresh_address()
    file = f"external_id,email,phone\n{name},,\n,,{phone}\n,{cy},12\n,nothing,\n"
    result = await imported(users, file, means="unsubscribes")
    assert (result["created"], result["failed"], result["dropped_phones"]) == (1, 1, 1)
    await imported(users, f"external_id,email,phone\n{name},{ada},\n,{bo},{phone}\n")
    assert [await arriving(users, one) for one in (ada, bo, cy)] == [REQUIRED, ALL, REQUIRED]
    assert [one["channel"] for one in (await stored(users, bo))["opt_outs"]] == ["sms"]


@pytest.mark.parametrize(
    ("form", "kind", "query"),
    [
        ("{}\n", "text/csv", {}),
        ('["{}"]', JSON, {}),
        ("Title\naddress;tags\n{};x\n", "text/csv", {}),
        ("Who,Address\n{},Main Street\n", "text/csv", {"column": "Who=email"}),
        ("Ada,{}\n", "text/csv", {"column": "#2=email"}),
        ("email,created,\n{},1,by phone\n", "text/csv", {}),
    ],
)
async def test_forms_of_unsubscribes(users: httpx.AsyncClient, form: str, kind: str, query: Any) -> None:
    """Lists without a header, with other columns or with a cell without a column opt their addresses out."""
    address = fresh_address()
    await imported(users, form.format(address), kind, means="unsubscribes", **query)
    assert await arriving(users, address) == REQUIRED


async def test_subscriber_among_unsubscribes(users: httpx.AsyncClient) -> None:
    """A line that says that its person is subscribed is rejected, unless its column is ignored."""
    ada, bo = fresh_address(), fresh_address()
    file = f"email,status\n{ada},subscribed\n{bo},unsubscribed\n"
    assert "means=subscribers" in (await imported(users, file, means="unsubscribes"))["errors"]
    assert [await arriving(users, one) for one in (ada, bo)] == [ALL, REQUIRED]
    await imported(users, file, means="unsubscribes", column="status=ignore")
    assert await arriving(users, ada) == REQUIRED


@pytest.mark.parametrize("form", ["csv", "json", "utf-16", "series", "ndjson"])
@pytest.mark.parametrize("path", ["users", "suppressions"])
async def test_postmark_suppressions(users: httpx.AsyncClient, form: str, path: str) -> None:
    """Each line of Postmark's dump keeps its reason, and the recipient's own entry is an unsubscribe."""
    kinds = ["ManualSuppression Recipient", "ManualSuppression Customer", "SpamComplaint Recipient"]
    rows = [(fresh_address(), *one.split()) for one in kinds]
    query = {"means": "unsubscribes"} if path == "users" else {"reason": "unsubscribe"}
    result = await imported(users, *postmark_file(form, rows), path, **query)
    assert result["adjustments"] == {"other_reasons": 2}
    complaint = REQUIRED if path == "users" else set()
    assert [await arriving(users, row[0]) for row in rows] == [REQUIRED, set(), complaint]


@pytest.mark.parametrize(
    ("column", "cell", "expected"),
    [
        ("UNSUB_TIME", "2026-03-04 10:00:00", ALL - {"updates"}),
        ("subscribed", "no", ALL - {"updates"}),
        ("Product updates", "no", ALL - {"updates"}),
        ("Product updates", "yes", ALL),
        ("status", "unsubscribed", ALL - {"updates"}),
        ("status", "blocklisted", REQUIRED),
        ("Unsubscribed from all email", "yes", REQUIRED),
        ("complained", "yes", REQUIRED),
    ],
)
async def test_category_of_subscribers(
    users: httpx.AsyncClient, column: str, cell: str, expected: set[str]
) -> None:
    """With a category, consent is about that category, unless it is clearly about all emails."""
    address = fresh_address()
    result = await imported(users, f"email,{column}\n{address},{cell}\n", category="updates")
    assert (result["created"], result["warnings"]) == (1, "")
    assert await arriving(users, address) == expected


async def test_columns_of_several_categories(users: httpx.AsyncClient) -> None:
    """Columns with the names of categories refuse the file, until corrections make them consent."""
    ada, bo, cy = fresh_address(), fresh_address(), fresh_address()
    file = f"Email,Newsletter,Product updates,locale\n{ada},no,yes,\n{bo},yes,no,\n{cy},no,no,?\n"
    columns = ["Newsletter=category.newsletter", "Product updates=category.updates"]
    assert [fault["remedies"][0]["value"] for fault in await refusal(users, file)] == columns
    result = await imported(users, file, column=columns)
    assert (result["failed"], result["effects"]) == (1, None)
    stopped = [ALL - await arriving(users, one) for one in (ada, bo, cy)]
    assert stopped == [{"newsletter"}, {"updates"}, {"newsletter", "updates"}]


@pytest.mark.parametrize("means", ["subscribers", "unsubscribes"])
async def test_column_does_not_apply_to_ndjson(users, means):
    """A file of NDJSON gets one warning if the request says how to read a column."""
    file = "\n".join(json.dumps({"user_id": uuid4().hex, "email": fresh_address()}) for _ in range(2))
    query = {"means": means, "other_columns": "attributes"}
    warned = await imported(users, file, NDJSON, column="user_id=external_id", **query)
    assert warned["warnings"].count("only applies to tables") == 1
    assert "only applies to tables" not in (await imported(users, file, NDJSON, **query))["warnings"]


async def test_ignored_ids_cause_a_warning(users):
    """Leaving out the unknown columns does not turn accounts into guests silently."""
    file = f"id,email\n{uuid4().hex},{fresh_address()}"
    assert "add column=id=external_id" in (await imported(users, file, other_columns="ignore"))["warnings"]


async def test_effects(users: httpx.AsyncClient) -> None:
    """A dry run counts each person once, under the widest thing that stops their emails."""
    ada, bo, cy, di = (fresh_address() for _ in range(4))
    lines = [f"{ada},yes,,", f"{bo},no,,", f"{bo},no,,", f"{cy},no,yes,", f"{di},no,,yes"]
    file = "\n".join(["email,subscribed,blocklisted,bounced", *lines])
    *effects, bounced = (await imported(users, file, category="newsletter", dry_run=True))["effects"]
    assert bounced.startswith("1 person whose address bounced gets no emails, except for receipts")
    assert effects == [
        (
            "This file imports 1 person without unsubscribing them. Earlier opt-outs and the suppression "
            "list still apply, but an opt-out from one category, such as marketing, does not stop a list "
            "with another category."
        ),
        "1 person no longer gets optional emails. They still get password resets and other required emails.",
        "1 person no longer gets Newsletter by email. They still get password resets and other categories.",
    ]


@pytest.mark.parametrize(
    ("header", "advice"),
    [
        (LISTMONK, "means=unsubscribes"),
        ("Email Address,UNSUB_TIME,LEID", "category=<id>"),
    ],
)
async def test_known_exports(users: httpx.AsyncClient, header: str, advice: str) -> None:
    """A known export that is read as users names the option that may suit it better."""
    cells = [fresh_address() if name.lower().startswith("email") else "" for name in header.split(",")]
    file = f"{header}\n{','.join(cells)}\n"
    assert advice in (await imported(users, file, other_columns="ignore", dry_run=True))["warnings"]
    assert (await imported(users, file, means="unsubscribes", dry_run=True))["warnings"] == ""


async def test_several_unsubscribe_groups(users: httpx.AsyncClient) -> None:
    """SendGrid's list of all groups warns that its lines get the same category."""
    file = json.dumps([{"email": fresh_address(), "group_id": group} for group in (1, 2, 3)])
    result = await imported(users, file, JSON, means="unsubscribes", category="newsletter", dry_run=True)
    assert result["warnings"].count("a file for each group") == 1


async def test_listmonk_key_with_the_name_of_a_column(users: httpx.AsyncClient) -> None:
    """A key that the column `status` replaces is counted, and the advice keeps both meanings."""
    address = fresh_address()
    file = listmonk_file(address, {"status": "gold"}, "blocklisted")
    result = await imported(users, file, other_columns="attributes", dry_run=True)
    assert result["adjustments"] == {"dropped_cells": 1}
    assert "add column=status=subscription status" in result["warnings"]
    await imported(users, file, other_columns="attributes", column="status=subscription status")
    assert (await stored(users, address))["attributes"]["status"] == "gold"
    assert await arriving(users, address) == REQUIRED


@pytest.mark.parametrize(
    ("keys", "column", "expected"),
    [
        ({"unsubscribed": True}, [], REQUIRED),
        ({"unsubscribed": True}, ["attributes.unsubscribed=attribute"], ALL),
        ({"statut": "gold"}, [], ALL),
        ({"dnc": True}, ["attributes.dnc=unsubscribed"], REQUIRED),
        ({"updates": False}, ["attributes.updates=category.updates"], ALL - {"updates"}),
    ],
)
async def test_listmonk_keys_about_consent(
    users: httpx.AsyncClient, keys: Any, column: list[str], expected: set[str]
) -> None:
    """Keys in listmonk's attributes are read and corrected like columns."""
    address = fresh_address()
    await imported(users, listmonk_file(address, keys), other_columns="ignore", column=column)
    assert await arriving(users, address) == expected
    assert (await stored(users, address))["attributes"].items() >= keys.items()


async def test_unclear_listmonk_keys(users: httpx.AsyncClient) -> None:
    """An unknown key about consent refuses the file, and so does an unknown word in a known key."""
    faults = await refusal(users, listmonk_file(fresh_address(), {"dnc": True, "updates": False}))
    assert [fault["remedies"][0]["value"] for fault in faults] == [
        "attributes.dnc=unsubscribed",
        "attributes.updates=category.updates",
    ]
    (fault,) = await refusal(users, listmonk_file(fresh_address(), {"unsubscribed": "maybe"}))
    assert fault["values"] == {"maybe": 1}


@pytest.mark.parametrize(
    ("query", "field"),
    [
        ({"category": "nothing"}, "category"),
        ({"category": "\0"}, "category"),
        ({"category": "security", "means": "unsubscribes"}, "category"),
        ({"category": "newsletter", "means": "bounces"}, "category"),
        ({"column": "x=category.nothing"}, "column"),
        ({"means": "unsubscribes", "audience": "news"}, "audience"),
        ({"means": "complaints", "confirmed": True}, "confirmed"),
    ],
)
async def test_senseless_parameters(users: httpx.AsyncClient, query: Any, field: str) -> None:
    """Parameters that do not fit together are named, and nothing is stored."""
    address = fresh_address()
    answer = await send(users, f"email,x\n{address},no\n", **query)
    assert (answer.status_code, answer.json()["errors"][0]["field"]) == (422, f"$.{field}")
    assert await arriving(users, address) == ALL


@pytest.mark.parametrize(
    "form",
    [
        '["@"',
        '["@", {"email": ',
        '["@", 7]',
        '["@"]["@"]',
        '["@", ' + "[" * 5_000,
        '["@", "' + "x" * 70_000 + '"]',
        '[{"who": "@", "\\ud800": 1}, {"x": 1}]'.replace("@", "ada"),
    ],
    ids=range(7),
)
async def test_damaged_json(users: httpx.AsyncClient, form: str) -> None:
    """A JSON file that is cut off, or is not one list of people, stores nothing."""
    address = fresh_address()
    answer = await send(users, form.replace("@", address), JSON, means="unsubscribes")
    assert (answer.status_code, answer.json()["code"]) == (422, "unreadable_import")
    assert await arriving(users, address) == ALL


async def test_long_json_list(users: httpx.AsyncClient) -> None:
    """A list of several batches is read whole, and needs `means`."""
    rows = [(fresh_address(), "HardBounce", "Recipient") for _ in range(1_200)]
    file = postmark_file("json", rows)
    assert (await imported(users, *file, means="bounces"))["suppressed"] == len(rows)
    assert "means=bounces" in (await send(users, *file)).json()["detail"]


@pytest.mark.parametrize(
    ("column", "query"),
    [
        ("unsubscribed", {}),
        ("unsubscribed", {"category": "newsletter"}),
        ("other", {"means": "unsubscribes"}),
        ("other", {"means": "unsubscribes", "category": "newsletter"}),
    ],
)
async def test_old_export_names_subscribers(users: httpx.AsyncClient, column: str, query: Any) -> None:
    """An import names the lines of users who have subscribed again, and no others."""
    ada, bo = fresh_address(), fresh_address()
    await users.put("/audiences/returning", json={"name": "Returning", "category": "newsletter"})
    await imported(users, f"email\n{ada}\n{bo}\n")
    file = f"email,{column}\n{ada},yes\n{bo},yes\n"
    assert "adjustments" not in await imported(users, file, **query)
    for _ in range(2):
        (await users.post("/audiences/returning/subscribe", json={"to": ada})).raise_for_status()
        assert "newsletter" in await arriving(users, ada)
        for dry_run in (True, False):
            result = await imported(users, file, dry_run=dry_run, **query)
            assert result["adjustments"] == {"ended_subscriptions": 1}
            assert "subscribed to newsletter by email" in result["warnings"]
        assert "newsletter" not in await arriving(users, ada)
        assert "adjustments" not in await imported(users, file, **query)


async def test_opt_out_from_another_category_ends_no_subscription(users: httpx.AsyncClient) -> None:
    """A subscriber who leaves another category causes no warning."""
    ada = fresh_address()
    await users.put("/audiences/returning", json={"name": "Returning", "category": "newsletter"})
    (await users.post("/audiences/returning/subscribe", json={"to": ada})).raise_for_status()
    result = await imported(users, f"email\n{ada}\n", means="unsubscribes", category="updates")
    assert (result["updated"], result["warnings"]) == (1, "")


@pytest.mark.long
@pytest.mark.parametrize(
    ("kind", "form", "empty", "limit"),
    [
        (JSON, '[…{"email": "ada@example.com"}]', "{},", "250,000 rows"),
        (JSON, '["ada@example.com"…]', " " * 6, "8 MiB"),
        ("text/csv", "email,name\nada@example.com,\n…", ",\n", "1,400,000 lines, including empty ones"),
        (NDJSON, '{"email": "ada@example.com"}\n…', "\n", "1,400,000 lines, including empty ones"),
    ],
)
async def test_empty_items_are_limited(
    users: httpx.AsyncClient, kind: str, form: str, empty: str, limit: str
) -> None:
    """Reading ends at the limit, although empty items and lines never become rows."""
    response = await send(users, form.replace("…", empty * 1_500_000), kind, means="unsubscribes")
    assert response.status_code == 413
    assert f"up to {limit}. Nothing was stored" in response.json()["detail"]
