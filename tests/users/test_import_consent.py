"""An import guesses no consent, and reports its guesses about phone numbers."""

from typing import Any
from uuid import uuid4

import httpx
import msgspec
import phonenumbers
import pytest

from tidings.users.imports.reading.phones import ImportedPhones
from users.conftest import fresh_phone

ALL, MARKETING, REJECTED = [None], ["marketing"], None


def fresh_address() -> str:
    return f"{uuid4().hex}@example.com"


async def imported(
    users: httpx.AsyncClient, content: str | bytes, path: str = "users", kind: str = "text/csv", **query: Any
) -> dict[str, Any]:
    """The summary, with the messages of all errors and warnings, and the columns."""
    answer = await users.post(
        f"/{path}/import", content=content, headers={"Content-Type": kind}, params=query
    )
    assert answer.status_code == 200, answer.text
    events = [msgspec.json.decode(line) for line in answer.content.splitlines()]
    return events[-1]["summary"] | {
        "errors": [event["error"] for event in events if "error" in event],
        "warnings": [event["warning"]["message"] for event in events if "warning" in event],
        "columns": next((event["columns"] for event in events if "columns" in event), None),
    }


async def refusal(
    users: httpx.AsyncClient, content: str | bytes, path: str = "users", kind: str = "text/csv", **query: Any
) -> list[dict[str, Any]]:
    """The errors of a file that is refused as a whole."""
    answer = await users.post(
        f"/{path}/import", content=content, headers={"Content-Type": kind}, params=query
    )
    assert (answer.status_code, '"unreadable_import"' in answer.text) == (422, True), answer.text
    return answer.json()["errors"]


async def stored(users: httpx.AsyncClient, address: str) -> dict[str, Any] | None:
    return next(iter((await users.get("/users", params={"email": address})).json()["users"]), None)


async def refused(users: httpx.AsyncClient, address: str) -> list[str | None] | None:
    """The categories of the user's opt-outs; None if there is no such user."""
    user = await stored(users, address)
    return user and [one.get("category") for one in user["opt_outs"]]


@pytest.mark.parametrize(
    ("column", "cells", "expected"),
    [
        ("unsubscribed_at", "NULL|nan|NaT|-|0000-00-00 00:00:00|não|subscribed|\\N|0.0|1970-01-01", []),
        ("unsubscribed_at", "2026-03-04 10:00:00+00|4.3.2026|1764000000|t|sim|1.0|unsubscribed", ALL),
        ("unsubscribed_at", "maybe|active|?|2|pending", REJECTED),
        ("bounced", "NULL|false", []),
        ("complained", "ask Bo", REJECTED),
        ("Email Suppressions", "[]", []),
        ("Email Suppressions", '"[{""reason"": ""UNSUBSCRIBE""}]"', ALL),
        ("subscribed_to_emails", "false|f|0", MARKETING),
        ("is_subscribed", "TRUE|x|✔️|2026-03-04", []),
        ("marketing_opt_in", "no", MARKETING),
        ("newsletter_opt_in", "unknown|1-2 a week", REJECTED),
        ("estado", "Jalisco|Sonora", REJECTED),
        ("status", "trial|unknown|0|yes|Cancelled by user|gekündigt", REJECTED),
        ("status", "active|Enabled|subscribed|NULL", []),
        ("status", "Unsubscribed|blocklisted", ALL),
        ("status", "unsubscribed by admin", REJECTED),
        ("subscriber status", "pending", MARKETING),
        ("subscription status", "canceled|paused|past_due|x", REJECTED),
        ("email_disabled", "true|TRUE", ALL),
        ("unsubscription_date", "2025-03-04 05:06:07.250000+00:00", ALL),
        ("subscriber_type", "regular|premium|past_due|paused|churned|canceled", REJECTED),
        ("subscriber_type", "unsubscribed|removed|blocked|spammy", ALL),
        ("subscriber_type", "unactivated", MARKETING),
        ("unsubscribed", "#N/A|#REF!|❌", REJECTED),
        ("SMS status", "platinum", REJECTED),
        ("do not email", "inactive|removed", REJECTED),
    ],
)
async def test_cells_about_consent(
    users: httpx.AsyncClient, column: str, cells: str, expected: list[str | None] | None
) -> None:
    """A cell is an opt-out only if it says so, an unknown word refuses the file, and the summary counts."""
    lines = {fresh_address(): cell for cell in cells.split("|")}
    content = f"email,{column}\n" + "".join(f"{a},{c}\n" for a, c in lines.items())
    if expected is REJECTED:
        (fault,) = await refusal(users, content, other_columns="ignore")
        assert fault["values"] == dict.fromkeys(lines.values(), 1)
    else:
        result = await imported(users, content)
        assert (result.get("opted_out", 0), result["failed"]) == (len(lines) if expected else 0, 0)
    assert [await refused(users, address) for address in lines] == [expected] * len(lines)


@pytest.mark.parametrize("cell", ["#N/A", "#REF!"])
@pytest.mark.parametrize(("column", "field"), [("Language", "$.locale"), ("Vorname", "$.name")])
async def test_spreadsheet_error_is_reported_once(
    users: httpx.AsyncClient, cell: str, column: str, field: str
) -> None:
    """The error names the column as the file does."""
    (error,) = (await imported(users, f"email,{column}\n{fresh_address()},{cell}\n"))["errors"]
    assert (error["field"], repr(column) in error["message"]) == (field, True)


async def test_other_keys_in_ndjson(users: httpx.AsyncClient) -> None:
    """They are treated like columns, including those about consent. An id can be a number."""
    number, (ada, bea) = uuid4().int % 10**12, (fresh_address(), fresh_address())
    content = msgspec.json.Encoder().encode_lines(
        [
            {"external_id": number, "email": ada, "seats": 3, "unsubscribed": True},
            {"email": bea, "newsletter": "no"},
        ]
    )
    await imported(users, content, kind="application/x-ndjson", other_columns="attributes")
    user = await stored(users, ada)
    assert (user["external_id"], user["attributes"]["seats"]) == (str(number), 3)
    assert (await refused(users, ada), await refused(users, bea)) == (ALL, MARKETING)


async def test_null_in_fields(users: httpx.AsyncClient) -> None:
    """It is no phone number or locale. As an id it rejects the line, and as a name it causes a warning."""
    ada, bea = fresh_address(), fresh_address()
    content = f"external_id,email,name,phone,locale\n\\N,{ada},NULL,NULL,NULL\nNULL,{bea},Bea,,\n"
    result = await imported(users, content)
    assert [(one["line"], one["field"]) for one in result["errors"]] == [(3, "$.external_id")]
    assert "stored as a name" in result["warnings"][0]
    user = await stored(users, ada)
    assert (user["external_id"], user["phone"], user["locale"]) == (None, None, None)


@pytest.mark.parametrize(("path", "query"), [("users", {}), ("suppressions", {"reason": "manual"})])
async def test_guesses_about_phone_numbers(
    users: httpx.AsyncClient, path: str, query: dict[str, str]
) -> None:
    """A German number without its zero looks like one in Texas, so the response lists it as a guess."""
    result = await imported(users, f"mobile\n{fresh_phone()}\n15123456781\n", path, **query)
    (guess,) = result["guesses"]
    assert (result["guessed_phones"], guess["line"], result["warnings"]) == (1, 3, [guess["message"]])
    assert "+15123456781 (US)" in guess["message"]


@pytest.mark.expensive
@pytest.mark.parametrize("country", [None, "US", "IN", "DE", "BR", "IT"])
def test_no_number_changes_its_country_silently(country: str | None) -> None:
    """The example of each region, without its plus sign or its code, is right, rejected or a guess."""
    phones = ImportedPhones(country)
    for region in sorted(phonenumbers.SUPPORTED_REGIONS):
        example = phonenumbers.example_number_for_type(region, phonenumbers.PhoneNumberType.MOBILE)
        if example is None:
            continue
        meant = phonenumbers.format_number(example, phonenumbers.PhoneNumberFormat.E164)
        for text in [meant[1:], *([str(example.national_number)] if country in {None, region} else [])]:
            try:
                number = phones.normal(text)
            except ValueError:
                continue
            assert number == meant or phones.guesses(text, number), (region, text, number)


@pytest.mark.parametrize(
    ("content", "reasons"),
    [
        ("Email Address,Address,Phone Number\nEMAIL,1 Mill Lane,\n", ["unsubscribe", None]),
        ("Email Address,Address,Phone Number\nEMAIL,1 Mill Lane,PHONE\n", ["unsubscribe", "unsubscribe"]),
        ("email,phone\nEMAIL,+49 30 123456\n", ["unsubscribe", None]),
        ("email,phone,mobile,reason\nEMAIL,030 1,PHONE,stop\n", [None, "stopped"]),
        ("recipient,phone,type,reason\nEMAIL,PHONE,bounce,550 unknown\n", ["hard_bounce", None]),
        ("address,reason,type\nEMAIL,spam,transactional\n", ["complaint", None]),
        ("EMAIL\nPHONE\n", ["unsubscribe", "unsubscribe"]),
        ("Ann;EMAIL;bounced\n", ["hard_bounce", None]),
    ],
)
async def test_suppression_lists_of_other_programs(
    users: httpx.AsyncClient, content: str, reasons: list[str | None]
) -> None:
    """They can have a postal address, a phone number, two reasons or no header. A dry run stores nothing."""
    who = {"email": fresh_address(), "phone": fresh_phone()}
    content = content.replace("EMAIL", who["email"]).replace("PHONE", who["phone"])
    for dry_run in (True, False):
        result = await imported(users, content, "suppressions", reason="unsubscribe", dry_run=dry_run)
        assert (result["created"], result["failed"]) == (len(list(filter(None, reasons))), 0)
    for (field, value), reason in zip(who.items(), reasons, strict=True):
        entries = (await users.get("/suppressions", params={field: value})).json()["suppressions"]
        assert [one["reason"] for one in entries] == ([reason] if reason else [])


async def test_subscriber_types_that_suppress_the_address(users: httpx.AsyncClient) -> None:
    """The cells about consent also stay attributes, for the filters that use them."""
    left = fresh_address()
    content = (
        f"email,subscriber_type,unsubscription_date\n{left},complained,2025-03-04\n"
        f"{fresh_address()},undeliverable,\n"
    )
    result = await imported(users, content, other_columns="attributes")
    assert (result["suppressed"], result["warnings"]) == (2, [])
    attributes = (await stored(users, left))["attributes"]
    assert attributes == {"subscriber_type": "complained", "unsubscription_date": "2025-03-04"}


@pytest.mark.parametrize(
    ("key", "value", "is_doubted"),
    [
        ("unsubscribed", "true", True),
        ("dnc", "1", True),
        ("status", '""unsubscribed""', True),
        ("status", '""active""', False),
        ("plan", '""pro""', False),
    ],
)
async def test_key_in_attributes_that_looks_like_consent(
    users: httpx.AsyncClient, key: str, value: str, *, is_doubted: bool
) -> None:
    """The key refuses the file, and its remedy opts the user out."""
    address = fresh_address()
    content = f'email,attributes\n{address},"{{""{key}"": {value}}}"\n'
    query = {}
    if is_doubted:
        (fault,) = await refusal(users, content)
        query = {"column": fault["remedies"][0]["value"]}
        assert query == {"column": f"attributes.{key}=unsubscribed"}
    result = await imported(users, content, **query)
    assert (result["warnings"], await refused(users, address)) == ([], ALL if is_doubted else [])


@pytest.mark.parametrize("cell", ['"{""VPN"": no}"', "[1]", "vip"])
async def test_invalid_attributes_name_their_column(users: httpx.AsyncClient, cell: str) -> None:
    """A cell that is not a JSON object is reported with its column."""
    result = await imported(users, f"email,Extra\n{fresh_address()},{cell}\n", column="Extra=attributes")
    (error,) = result["errors"]
    assert "in the column 'Extra' is not a JSON object" in error["message"]
