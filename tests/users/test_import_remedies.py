"""The faults of an import have codes and remedies, so that programs need not read their sentences."""

import json

import httpx
import pytest

from users.test_import_consent import fresh_address


async def faults_of(users: httpx.AsyncClient, file: str, **query: object) -> list[dict]:
    """The errors and warnings of a dry run, whether or not the file is rejected."""
    content = file.replace("ADDRESS", fresh_address())
    headers = {"Content-Type": "text/csv"}
    response = await users.post(
        "/users/import", content=content, headers=headers, params={"dry_run": True, **query}
    )
    if response.is_error:
        return response.json()["errors"]
    events = [json.loads(line) for line in response.content.splitlines()]
    return [event[name] for event in events for name in ("error", "warning") if name in event]


@pytest.mark.parametrize(
    ("file", "expected"),
    [
        (
            "email,id\nADDRESS,7",
            ["column=id=external_id", "other_columns=ignore", "other_columns=attributes"],
        ),
        ("email,attributes.paid\nADDRESS,11/5/2026", ["date_order=day_first", "date_order=month_first"]),
        ("email,phone\nADDRESS,07900 900123", ["phone_country=<country>"]),
        ("Name,Adres e-mail\nAda,ADDRESS", ["column=Adres e-mail=email", "column=Adres e-mail=attribute"]),
    ],
)
async def test_remedies(users, file, expected):
    """A fault lists each parameter and value that it suggests, with its words in the message."""
    (fault,) = await faults_of(users, file)
    assert [f"{one['parameter']}={one['value']}" for one in fault["remedies"]] == expected
    assert all(one["text"] in fault["message"] for one in fault["remedies"])


@pytest.mark.parametrize(
    ("file", "code"),
    [
        ("7,ADDRESS", "no_header"),
        ("email,E-Mail\nADDRESS,ADDRESS", "unclear_column"),
        ("email\nADDRESS\nADDRESS", "ended_early"),
    ],
)
async def test_codes(users, file, code):
    """Faults that the command and the console treat specially have a code."""
    assert [fault.get("code") for fault in await faults_of(users, file, max_rows=1)] == [code]


@pytest.mark.parametrize("query", [{}, {"other_columns": "ignore"}])
async def test_no_remedy_is_for_another_file(users, query):
    """The advice about listmonk's second file leads to no control that would opt out this file's users."""
    file = "uuid,email,name,attributes,status\n,ADDRESS,Ada,,enabled"
    (fault,) = [one for one in await faults_of(users, file, **query) if "listmonk" in one["message"]]
    assert "means" not in [one["parameter"] for one in fault.get("remedies", [])]


async def test_unused_fields_are_left_out(users):
    """Other faults have neither a code nor remedies."""
    assert [set(fault) for fault in await faults_of(users, "email\nADDRESS\nnot an address")] == [
        {"line", "field", "message"}
    ]
