"""Importing unchanged exports of other programs."""

from typing import Any
from uuid import uuid4

import httpx
import pytest

from users.conftest import fresh_phone

pytestmark = pytest.mark.expensive

CSV = {"Content-Type": "text/csv"}
OPT_OUT = {"channel": "email"}
NO_MARKETING = {"channel": "email", "category": "marketing"}
NO_TEXTS = {"channel": "sms"}
NO_MARKETING_TEXTS = {"channel": "sms", "category": "marketing"}

MAILCHIMP = "Email Address,First Name,Last Name,MEMBER_RATING,OPTIN_TIME,OPTIN_IP,TIMEZONE,LEID,NOTES,TAGS"
EXPORTS = [
    (f"{MAILCHIMP}\nADDRESS,Zoë,Lark,2,2025-01-02 03:04:05,192.0.2.1,Europe/Berlin,1,,vip\n", []),
    (
        (
            f"{MAILCHIMP},UNSUB_TIME,UNSUB_CAMPAIGN_TITLE,UNSUB_CAMPAIGN_ID,UNSUB_REASON,UNSUB_REASON_OTHER\n"
            "ADDRESS,Zoë,Lark,2,,,,1,,,2025-03-04 05:06:07,Spring,c1,NORMAL,\n"
        ),
        [OPT_OUT],
    ),
    ("EMAIL,FIRST_NAME,LAST_NAME,ALTERNATE_EMAILS,CITY,CONTACT_ID\nADDRESS,Zoë,Lark,,Köln,7f3e\n", []),
    (
        (
            "Record ID,First Name,Last Name,Email,Lead Status,Unsubscribed from all email\n"
            "51,Zoë,Lark,ADDRESS,New,true\n"
        ),
        [OPT_OUT],
    ),
    (
        (
            "Record ID,First Name,Last Name,Email,Opted out of email: News,Unsubscribed from all email\n"
            "51,Zoë,Lark,ADDRESS,TRUE,FALSE\n"
        ),
        [NO_MARKETING],
    ),
    ("EMAIL;NOM;PRENOM;SMS;BLACKLISTED\nADDRESS;Lark;Zoë;PHONE;1\n", [OPT_OUT, NO_TEXTS]),
    ("EMAIL;NOM;PRENOM;SMS;BLACKLISTED;SMS_BLACKLISTED\nADDRESS;Lark;Zoë;PHONE;0;1\n", [NO_TEXTS]),
    (
        (
            "Email,First Name,Last Name,Phone Number,Email Marketing Consent,SMS Marketing Consent,"
            "SMS Marketing Consent Timestamp,SMS Transactional Consent,Email Suppressions\n"
            "ADDRESS,Zoë,Lark,PHONE,SUBSCRIBED,NEVER_SUBSCRIBED,2025-01-02,SUBSCRIBED,\n"
        ),
        [NO_MARKETING_TEXTS],
    ),
    (
        (
            "Email Address,First Name,Last Name,SMS Phone Number,SMS Subscription Status,UNSUB_TIME\n"
            "ADDRESS,Zoë,Lark,PHONE,subscribed,2025-03-04 05:06:07\n"
        ),
        [OPT_OUT],
    ),
    (
        (
            "First Name,Last Name,Email,Mobile Phone Number,Opted out of SMS: News,SMS consent\n"
            "Zoë,Lark,ADDRESS,PHONE,true,\n"
        ),
        [NO_MARKETING_TEXTS],
    ),
    (
        (
            "uuid,email,name,attributes,status,created_at,updated_at\n"
            '5f1c,ADDRESS,Zoë Lark,"{""city"": ""Köln""}",blocklisted,2025-01-02,2025-01-03\n'
        ),
        [OPT_OUT],
    ),
    (
        (
            "Name,Given Name,Additional Name,Family Name,Birthday,E-mail 1 - Type,E-mail 1 - Value,"
            "E-mail 2 - Value\nZoë Lark,Zoë,,Lark,,* Work,ADDRESS ::: zoe@example.org,\n"
        ),
        [],
    ),
    ("First Name,Middle Name,Last Name,E-mail Address,E-mail 2 Address\nZoë,,Lark,ADDRESS,\n", []),
    (
        (
            "Customer ID,First Name,Last Name,Email,Accepts Email Marketing,Phone,Accepts SMS Marketing\n"
            "'CUSTOMER,Zoë,Lark,ADDRESS,no,,yes\n"
        ),
        [NO_MARKETING],
    ),
    (
        (
            "First Name,Last Name,Email,Accepts Email Marketing,Phone,Accepts SMS Marketing\n"
            "Zoë,Lark,ADDRESS,yes,'PHONE,no\n"
        ),
        [NO_MARKETING_TEXTS],
    ),
    ("Vorname;Name;E-Mail-Adresse;Firma;Newsletter\nZoë;Lark;ADDRESS;Muster AG;ja\n", []),
    ("Prénom;Nom;Adresse de messagerie;Désabonné\nZoë;Lark;ADDRESS;oui\n", [OPT_OUT]),
    ("Nombre;Apellidos;Correo electrónico;Estado\nZoë;Lark;ADDRESS;Dado de baja\n", [OPT_OUT]),
    ("Email,Name,Surname\nADDRESS,Zoë,Lark\n", []),
    ("Email,Name,Surname\nADDRESS,Zoë Lark,Lark\n", []),
    ("EMAIL;SURNAME;NOMBRE\nADDRESS;Lark;Zoë\n", []),
    ("email,name,last_name,full_name\nADDRESS,Zoë,Lark,\n", []),
    ("E-Mail;Name;Vorname;Nachname\nADDRESS;Zoë Lark;Zoë;Lark\n", []),
]


async def sent(users: httpx.AsyncClient, content: str, **query: str) -> httpx.Response:
    return await users.post("/users/import", content=content, headers=CSV, params=query)


async def person_at(users: httpx.AsyncClient, address: str) -> dict[str, Any]:
    (found,) = (await users.get("/users", params={"email": address})).json()["users"]
    assert isinstance(found, dict)
    return found


@pytest.mark.parametrize(("export", "opt_outs"), EXPORTS, ids=lambda value: str(value)[:40])
async def test_common_exports_keep_address_name_and_opt_outs(
    users: httpx.AsyncClient, export: str, opt_outs: list[dict[str, str]]
) -> None:
    """Users who unsubscribed elsewhere have opted out here; importing the file twice stores no user twice."""
    address, phone = f"{uuid4().hex}@example.com", fresh_phone()
    content = export.replace("ADDRESS", address).replace("CUSTOMER", uuid4().hex)
    content = content.replace("PHONE", phone.removeprefix("+"))
    for created in (1, 0):
        answer = await sent(users, content, other_columns="attributes")
        assert answer.status_code == 200, answer.text
        assert f'"created":{created},"updated":{1 - created},"failed":0' in answer.text
    person = await person_at(users, address)
    assert (person["name"], person["phone"]) == ("Zoë Lark", phone if "PHONE" in export else None)
    found = [{name: value for name, value in one.items() if name != "since"} for one in person["opt_outs"]]
    assert [{name: value for name, value in one.items() if value} for one in found] == opt_outs


async def test_unknown_columns(users: httpx.AsyncClient) -> None:
    """Without the option, the file is rejected and the error names the option."""
    address = f"{uuid4().hex}@example.com"
    content = f"email,Phone (work),City\n{address},030 1,Köln\n"
    refused = await sent(users, content)
    assert (refused.status_code, refused.json()["code"]) == (422, "unreadable_import")
    assert "?other_columns=attributes" in refused.json()["detail"]
    assert (await sent(users, content, other_columns="ignore")).status_code == 200
    assert (await person_at(users, address))["attributes"] == {}
    assert (await sent(users, content, other_columns="attributes")).status_code == 200
    assert (await person_at(users, address))["attributes"] == {"phone_work": "030 1", "city": "Köln"}


@pytest.mark.parametrize(
    ("header", "words"),
    [
        ("Name;Adres e-mail", "rename it to 'email'"),
        ("email;Suppressed", "add column=Suppressed=unsubscribed"),
    ],
)
async def test_address_and_opt_out_columns_never_become_attributes(
    users: httpx.AsyncClient, header: str, words: str
) -> None:
    """Otherwise users would be stored without their address or opt-outs."""
    answer = await sent(users, f"{header}\nx;y\n", other_columns="attributes")
    assert answer.status_code == 422
    assert words in answer.json()["detail"]


@pytest.mark.parametrize(("column", "cell"), [("status", "cleaned"), ("Email Bounced Date", "3/4/2026")])
async def test_cleaned_address_is_suppressed(users: httpx.AsyncClient, column: str, cell: str) -> None:
    """An address that bounced elsewhere is suppressed, without any opt-out."""
    address = f"{uuid4().hex}@example.com"
    assert (await sent(users, f"email,{column}\n{address},{cell}\n")).status_code == 200
    (entry,) = (await users.get("/suppressions", params={"email": address})).json()["suppressions"]
    assert (entry["reason"], entry["source"]) == ("hard_bounce", "import")
    assert (await person_at(users, address))["opt_outs"] == []


async def test_accounts_at_the_address_of_a_guest(users: httpx.AsyncClient) -> None:
    """Two ids are two users, and without a confirmation the guest at their address stays a third."""
    address, name = f"{uuid4().hex}@example.com", uuid4().hex
    await users.post("/users", json={"email": address})
    for created in (2, 0):
        answer = await sent(users, f"external_id,email\n{name}-a,{address}\n{name}-b,{address}\n")
        assert f'"created":{created},"updated":{2 - created},"failed":0' in answer.text
    found = (await users.get("/users", params={"email": address})).json()["users"]
    assert {one["external_id"] for one in found} == {f"{name}-a", f"{name}-b", None}


async def test_phone_identifies_users_without_address(users: httpx.AsyncClient) -> None:
    """A guest who is only known by phone gets the address that comes with the number."""
    phone, address = fresh_phone(), f"{uuid4().hex}@example.com"
    first = await users.post("/users", json={"phone": phone})
    for line in (f",{phone}", f"{address},{phone}", f"{address},", f",{phone}"):
        assert '"created":0,"updated":1,"failed":0' in (await sent(users, f"email,phone\n{line}\n")).text
    person = await person_at(users, address)
    assert (person["id"], person["phone"]) == (first.json()["id"], phone)


async def test_two_addresses_with_one_phone(users: httpx.AsyncClient) -> None:
    """Two lines with different addresses are two users, even if one was stored with the number alone."""
    phone, addresses = fresh_phone(), [f"{uuid4().hex}@example.com" for _ in range(2)]
    await users.post("/users", json={"phone": phone})
    lines = [f"{address},{phone}" for address in addresses]
    for created in (1, 0):
        answer = await sent(users, "\n".join(["email,phone", *lines, f",{phone}"]))
        assert f'"created":{created},"updated":{3 - created},"failed":0' in answer.text
    found = (await users.get("/users", params={"phone": phone})).json()["users"]
    assert {one["email"] for one in found} == {*addresses}


async def test_address_identifies_users_without_external_id(users: httpx.AsyncClient) -> None:
    """This includes accounts that have confirmed it, and any case of the letters."""
    address = f"{uuid4().hex}@example.com"
    name = uuid4().hex
    content = f"external_id,email,name\n{name},{address},\n,{address.upper()},Ada\n"
    for _ in range(2):
        assert '"failed":0' in (await sent(users, content, confirmed="true")).text
    person = await person_at(users, address)
    assert (person["external_id"], person["name"]) == (name, "Ada")


@pytest.mark.parametrize(
    ("content", "query", "reason"),
    [
        ("email,created\nADDRESS,1764000000\n", {"reason": "hard_bounce"}, "hard_bounce"),
        ("email,reason,status\nADDRESS,550 5.1.1 unknown,5.1.1\n", {"reason": "hard_bounce"}, "hard_bounce"),
        ("EmailAddress;SuppressionReason;Origin\nADDRESS;SpamComplaint;Recipient\n", {}, "complaint"),
        ("address,type\nADDRESS,unsubscribed\n", {"reason": "manual"}, "unsubscribe"),
        ("Phone Number,reason\nPHONE,STOP\n", {"reason": "manual"}, "stopped"),
    ],
)
async def test_importing_suppression_lists(
    users: httpx.AsyncClient, content: str, query: dict[str, str], reason: str
) -> None:
    """The reason in a line takes precedence over the one in the URL."""
    address, phone = f"{uuid4().hex}@example.com", fresh_phone()
    body = content.replace("ADDRESS", address).replace("PHONE", phone.removeprefix("+"))
    answer = await users.post("/suppressions/import", content=body, headers=CSV, params=query)
    assert '"created":1,"updated":0,"failed":0' in answer.text
    params = {"phone": phone} if "PHONE" in content else {"email": address}
    (entry,) = (await users.get("/suppressions", params=params)).json()["suppressions"]
    assert entry["reason"] == reason


async def test_suppression_without_reason_or_address(users: httpx.AsyncClient) -> None:
    """It is reported, and the other lines are stored."""
    body = f"email,token,reason\n{uuid4().hex}@example.com,,\n,,manual\n,{uuid4().hex},manual\n"
    answer = await users.post("/suppressions/import", content=body, headers=CSV)
    assert [line for line in answer.text.splitlines() if '"line":2' in line and "reason" in line]
    assert [line for line in answer.text.splitlines() if '"line":3' in line]
    assert '"created":1,"updated":0,"failed":2' in answer.text
