"""Imports confirm addresses, and one person stays one user in any order."""

from itertools import permutations
from typing import Any
from uuid import uuid4

import httpx
import msgspec
import pytest

from tidings.users.imports.responses import NDJSON
from users.conftest import fresh_phone
from users.test_import_adjustments import tried_and_imported
from users.test_import_consent import fresh_address, imported, refusal, refused, stored
from users.test_recipients import ids_of, people_at, person

pytestmark = pytest.mark.expensive


async def identify(users: httpx.AsyncClient, name: str, /, **fields: object) -> dict[str, Any]:
    response = await users.post("/users/identify", json={"external_id": name, "confirmed": True, **fields})
    assert response.status_code == 200, response.text
    return dict(response.json())


async def add_list(users: httpx.AsyncClient) -> str:
    name = uuid4().hex
    assert (await users.put(f"/audiences/{name}", json={"name": "Readers"})).is_success
    return name


async def list_members(users: httpx.AsyncClient, audience: str) -> list[dict[str, Any]]:
    return list((await users.get(f"/audiences/{audience}/members")).json()["users"])


@pytest.mark.parametrize("order", list(permutations(["accounts", "newsletter", "send"])), ids="-".join)
async def test_imports_and_the_first_send_give_the_same_result_in_any_order(users, order):
    """The order of two imports and a send does not change users, lists or opt-outs."""
    run = uuid4().hex
    readers = await add_list(users)
    accounts = f"""external_id,email,confirmed,name,locale,attributes.tags,attributes.city,unsubscribed
        ada-{run},ada@{run}.example.com,yes,Ada Lovelace,en,customer,London,no
        bo-{run},bo@{run}.example.com,yes,,de,,,yes
        typo-{run},cy@{run}.example.com,no,Stranger,,,,yes
    """
    newsletter = f"""Email Address,First Name,Last Name,Language,TAGS,City,Subscribed
        ADA@{run}.example.com,Augusta,King,fr,"vip, beta",Paris,no
        bo@{run}.example.com,Bo,Berg,,vip,Bonn,yes
        cy@{run}.example.com,Cy,Young,,beta,,yes
    """
    addresses = [f"{name}@{run}.example.com" for name in ("ada", "bo", "cy", "invitee")]
    for step in order:
        if step == "accounts":
            assert (await tried_and_imported(users, accounts))["failed"] == 0
        elif step == "newsletter":
            result = await tried_and_imported(users, newsletter, other_columns="attributes", audience=readers)
            assert result["failed"] == 0
        else:
            recipients = await ids_of(users, *addresses)

    async def select(*conditions: object) -> list[dict[str, Any]]:
        wanted = {"all": [{"field": "domain", "is": f"{run}.example.com"}, *conditions]}
        return list((await users.post("/audiences/preview", json={"filter": wanted})).json()["sample"])

    async def select_names(**condition: object) -> set[str | None]:
        return {one["name"] for one in await select(condition)}

    everyone = await select()
    assert len(everyone) == 5
    assert {one["name"]: (one["external_id"], one["locale"], one["attributes"]) for one in everyone} == {
        "Ada Lovelace": (f"ada-{run}", "en", {"tags": ["customer", "vip", "beta"], "city": "London"}),
        "Bo Berg": (
            f"bo-{run}",
            "de",
            {"first_name": "Bo", "last_name": "Berg", "tags": "vip", "city": "Bonn"},
        ),
        "Cy Young": (None, None, {"first_name": "Cy", "last_name": "Young", "tags": "beta"}),
        "Stranger": (f"typo-{run}", None, {}),
        None: (None, None, {}),
    }
    opt_outs = {(user["name"], one.get("category")) for user in everyone for one in user["opt_outs"]}
    # The unconfirmed account's opt-out stops its guest.
    assert opt_outs == {
        ("Ada Lovelace", "marketing"),
        ("Bo Berg", None),
        ("Stranger", None),
        ("Cy Young", None),
    }
    assert await select_names(field="audience", **{"is": readers}) == {"Ada Lovelace", "Bo Berg", "Cy Young"}
    assert await select_names(field="attributes.tags", **{"is": "vip"}) == {"Ada Lovelace", "Bo Berg"}
    assert await select_names(field="one_off", **{"is": True}) == {None}
    names = [(await person(users, one))["name"] for one in recipients]
    assert names == ["Ada Lovelace", "Bo Berg", "Cy Young", None]


@pytest.mark.parametrize(
    ("column", "cells", "expected"),
    [
        ("confirmed", "yes|TRUE|t|1|1.0|x|WAHR|Confirmed|sí", True),
        ("Confirmed", "no|FALSE|f|0|0.0|unconfirmed|Not confirmed|pending|", False),
        ("email_verified_at", "2026-03-04 10:00:00+00|4.3.2026|1764000000", True),
        ("confirmed_at", "|NULL|\\N|NaT|0000-00-00 00:00:00", False),
        ("EmailConfirmed", "True", True),
        ("is_verified", "false", False),
        ("E-Mail bestätigt", "ja", True),
    ],
)
async def test_confirmed_column_in_usual_spellings(users, column, cells, expected):
    """Common column names and values are understood, and only a confirmation merges the guest."""
    lines = {fresh_address(): cell for cell in cells.split("|")}
    guests = await ids_of(users, *lines)
    rows = [f"id-{address},{address},{cell}" for address, cell in lines.items()]
    result = await tried_and_imported(users, "\n".join([f"external_id,email,{column}", *rows]))
    assert (result["created"], result["warnings"]) == (len(lines), [])
    for address, guest in zip(lines, guests, strict=True):
        account = await person(users, f"id-{address}")
        assert (account["confirmed"], account["attributes"]) == ({"email": expected}, {})
        assert (guest in account.get("merged_ids", ())) is expected


async def test_unclear_confirmation_rejects_the_line_but_keeps_its_opt_out(users):
    """A line with an unreadable `confirmed` fails, but its address is still unsubscribed."""
    address = fresh_address()
    await ids_of(users, address)
    result = await imported(
        users, f"external_id,email,confirmed,unsubscribed\n{uuid4().hex},{address},maybe,yes"
    )
    assert [one["field"] for one in result["errors"]] == ["$.confirmed"]
    assert await refused(users, address) == [None]


@pytest.mark.parametrize("option", [True, False])
async def test_confirmed_option_covers_lines_that_do_not_say_it(users, option):
    """The option `confirmed` is a default that a line can override."""
    names = [uuid4().hex for _ in range(3)]
    lines = [
        {"external_id": names[0], "email": fresh_address()},
        {"external_id": names[1], "email": fresh_address(), "confirmed": not option},
    ]
    await imported(users, msgspec.json.Encoder().encode_lines(lines), kind=NDJSON, confirmed=option)
    await imported(users, f"external_id,email\n{names[2]},{fresh_address()}", confirmed=option)
    assert [(await person(users, one))["confirmed"]["email"] for one in names] == [option, not option, option]


@pytest.mark.parametrize("kind", ["text/csv", NDJSON])
@pytest.mark.parametrize("others", ["attributes", "ignore"])
@pytest.mark.parametrize(("cell", "expected"), [("yes", True), ("no", False)])
async def test_confirmed_counts_among_other_columns(users, *, kind, others, cell, expected):
    """The column `confirmed` is read with `other_columns` too, and takes precedence over the option."""
    line = {"external_id": uuid4().hex, "email": fresh_address(), "confirmed": cell}
    content = msgspec.json.encode(line) if kind == NDJSON else f"{','.join(line)}\n{','.join(line.values())}"
    result = await imported(users, content, kind=kind, other_columns=others, confirmed=not expected)
    account = await person(users, line["external_id"])
    assert (account["confirmed"], account["attributes"], result["warnings"]) == ({"email": expected}, {}, [])


@pytest.mark.parametrize(
    ("column", "query", "confirmed", "attributes"),
    [
        ("attributes.confirmed", {}, {"email": False}, {"confirmed": "yes"}),
        ("confirmed", {"column": "confirmed=attribute"}, {"email": False}, {"confirmed": "yes"}),
        ("confirmed", {"column": "confirmed=confirmed", "other_columns": "attributes"}, {"email": True}, {}),
        ("Active", {"column": "Active=confirmed"}, {"email": True}, {}),
    ],
)
async def test_caller_says_what_a_confirmed_column_means(users, column, query, confirmed, attributes):
    """A column whose meaning the caller states is read that way, without a warning."""
    name = uuid4().hex
    result = await imported(users, f"external_id,email,{column}\n{name},{fresh_address()},yes", **query)
    account = await person(users, name)
    assert (account.get("confirmed"), account["attributes"], result["warnings"]) == (
        confirmed,
        attributes,
        [],
    )


@pytest.mark.parametrize(
    ("header", "query", "words"),
    [
        ("external_id,email,confirmed_at", {"other_columns": "ignore"}, "=confirmed"),
        ("external_id,email,phone,email_verified", {}, "Unknown column"),
        ("email,confirmed", {}, "Unknown column"),
        ("external_id,email,a,b", {"column": ["a=confirmed", "b=confirmed"]}, "twice"),
    ],
)
async def test_doubtful_confirmations_reject_the_file(users, header, query, words):
    """If it is unclear which addresses are confirmed, the import returns 422 and says why."""
    response = await users.post(
        "/users/import", content=header, headers={"Content-Type": "text/csv"}, params=query
    )
    assert response.status_code == 422
    assert words in response.text


@pytest.mark.parametrize("kind", ["text/csv", NDJSON])
@pytest.mark.parametrize("column", ["confirmed_at", "email_verified", "PhoneNumberConfirmed"])
@pytest.mark.parametrize("query", [{}, {"confirmed": True}])
async def test_similar_name_is_not_left_out(users, kind, column, query):
    """Another column about confirmations refuses the file, whatever the option `confirmed` says."""
    line = {"external_id": uuid4().hex, "email": fresh_address(), "phone": fresh_phone(), column: "false"}
    content = msgspec.json.encode(line) if kind == NDJSON else f"{','.join(line)}\n{','.join(line.values())}"
    (fault,) = await refusal(users, content, kind=kind, other_columns="ignore", **query)
    assert f"{column!r} may say whose addresses are confirmed" in fault["message"]
    assert await stored(users, line["email"]) is None


@pytest.mark.parametrize("column", ["Customer ID", "Kundennummer", "ID client", "ID de cliente"])
async def test_id_of_another_system_changes_no_account(users, column):
    """A shop's own number only identifies an account if the caller maps it."""
    account = await identify(users, uuid4().hex, email=fresh_address(), name="Ada", confirmed=False)
    content = f"{column},name,email\n{account['external_id']},Bo,{fresh_address()}"
    assert (await imported(users, content, other_columns="ignore"))["created"] == 1
    assert (await person(users, account["id"]))["name"] == "Ada"
    await imported(users, content, column=f"{column}=external_id")
    assert (await person(users, account["id"]))["name"] == "Bo"


@pytest.mark.parametrize(("cell", "created"), [("yes", 1), ("no", 2)])
async def test_account_and_its_bare_address_in_one_file(users, cell, created):
    """An account and a line with only its address are one user, unless the address is unconfirmed."""
    address = fresh_address()
    content = f"external_id,email,confirmed,name\n,{address},,Guest\n{address},{address},{cell},Ada"
    assert (await tried_and_imported(users, content))["created"] == created
    assert (await person(users, address))["name"] == "Ada"


@pytest.mark.parametrize("order", list(permutations(["accounts", "cleaned", "bounces"])), ids="-".join)
async def test_accounts_and_bounces_give_one_user_in_any_order(users, order):
    """Importing accounts and bounces in any order leaves one user with one permanent suppression."""
    name = uuid4().hex
    address = fresh_address()
    for step in order:
        if step == "accounts":
            await imported(users, f"external_id,email,confirmed\n{name},{address},yes")
        elif step == "cleaned":
            content = f"Email Address,TAGS,CLEAN_TIME\n{address},vip,2020-03-04 10:00:00"
            await imported(users, content, other_columns="attributes")
        else:
            content = f"email,reason\n{address},hard_bounce"
            await users.post("/suppressions/import", content=content, headers={"Content-Type": "text/csv"})
    (account,) = await people_at(users, address)
    assert (account["external_id"], account["attributes"]["tags"]) == (name, "vip")
    suppressions = (await users.get(f"/users/{name}/export")).json()["suppressions"]
    assert [(one["reason"], one["expires_at"]) for one in suppressions] == [("hard_bounce", None)]


async def test_import_does_not_merge_a_bounced_guest_whom_identify_has_refused(users):
    """A bounced guest whom `identify` left unmerged stays unmerged in a later import."""
    name = uuid4().hex
    address = fresh_address()
    await imported(users, f"email,bounced\n{address},yes")
    await identify(users, name, email=address)
    result = await imported(users, f"external_id,email\n{name},{address}", confirmed=True)
    assert result["adjustments"] == {"unmerged_guests": 1}


async def test_import_names_a_guest_that_is_not_merged(users):
    """The result counts and names a guest whom a bounce keeps from being merged."""
    address = fresh_address()
    await ids_of(users, address)
    bounce = {"email": address, "reason": "hard_bounce", "source": "smtp: 550 5.1.1"}
    (await users.post("/suppressions", json=bounce)).raise_for_status()
    guest = await stored(users, address)
    result = await imported(users, f"external_id,email\n{uuid4().hex},{address}", confirmed=True)
    assert result["adjustments"] == {"unmerged_guests": 1}
    assert guest["id"] in result["warnings"][0]


@pytest.mark.parametrize("line", [",{old},", "{name},{old},yes", "{name},{old},no", ",{new},,\n,{old},"])
async def test_former_address_finds_the_account_and_is_not_restored(users, line):
    """A line with a former address applies to the account, which keeps its current address."""
    name = uuid4().hex
    old = fresh_address()
    new = fresh_address()
    readers = await add_list(users)
    await identify(users, name, email=old)
    await identify(users, name, email=new)
    content = f"external_id,email,confirmed,subscribed\n{line.format(name=name, old=old, new=new)},no"
    result = await tried_and_imported(users, content, audience=readers)
    assert (result["created"], result["adjustments"]) == (0, {"kept_details": 1})
    (member,) = await list_members(users, readers)
    assert (member["external_id"], member["email"], member["confirmed"]) == (name, new, {"email": True})
    assert await refused(users, new) == ["marketing"]
    assert await stored(users, old) is None


async def test_merged_external_id_only_fills_gaps_of_the_remaining_account(users):
    """A line with a merged external id adds missing details and overwrites none."""
    remaining = await identify(users, uuid4().hex, email=fresh_address(), name="Ada")
    name = uuid4().hex
    content = f"external_id,email,name,locale\n{name},{fresh_address()},Augusta,"
    await imported(users, content)
    assert (await users.post(f"/users/{remaining['id']}/merge", json={"from": name})).is_success
    readers = await add_list(users)
    result = await tried_and_imported(users, f"{content}fr", audience=readers)
    assert (result["updated"], result["adjustments"]) == (1, {"kept_details": 1})
    (member,) = await list_members(users, readers)
    assert (member["id"], member["email"]) == (remaining["id"], remaining["email"])
    assert (member["name"], member["locale"]) == ("Ada", "fr")


async def test_line_without_id_only_fills_gaps_of_an_account(users):
    """A line that finds an account by its address adds missing details and overwrites none."""
    before = await identify(users, uuid4().hex, email=fresh_address(), phone=fresh_phone(), name="Ada")
    result = await tried_and_imported(
        users, f"email,phone,name,locale\n{before['email']},{fresh_phone()},Bo,fr"
    )
    after = await person(users, before["id"])
    assert (after["phone"], after["name"], after["locale"]) == (before["phone"], "Ada", "fr")
    assert result["adjustments"] == {"kept_details": 1}


async def test_unknown_columns_of_accounts_get_advice(users):
    """As other columns, they would lose the ids and the confirmations."""
    content = "user_id,email,email_verified\n1,ada@example.com,true"
    response = await users.post("/users/import", content=content, headers={"Content-Type": "text/csv"})
    assert "add column=user_id=external_id" in response.text
    assert "add column=email_verified=confirmed" in response.text


@pytest.mark.parametrize("query", [{}, {"confirmed": "false"}], ids=["left out", "false"])
async def test_line_keeps_confirmed_addresses_and_stores_the_rest(users, query):
    """Its opt-out stops the account, and the guest at the line's address, but no other account there."""
    name, address, phone, stale = uuid4().hex, fresh_address(), fresh_phone(), fresh_address()
    await identify(users, name, email=address, phone=phone)
    content = f"external_id,email,phone,name,unsubscribed\n{name},{stale},{fresh_phone()},Ada,yes\n"
    result = await tried_and_imported(users, content, **query)
    assert (result["updated"], result["adjustments"]) == (1, {"kept_details": 2})
    account = await person(users, name)
    assert (account["email"], account["phone"], account["name"]) == (address, phone, "Ada")
    assert account["confirmed"] == {"email": True, "phone": True}
    assert "email" in {one["channel"] for one in account["opt_outs"]}
    (guest,) = await ids_of(users, stale)
    assert (await person(users, guest))["opt_outs"]
    assert not (await identify(users, uuid4().hex, email=stale, confirmed=False))["opt_outs"]


async def test_bounce_of_an_outdated_line_spares_the_confirmed_address(users):
    """Only the line's own address is suppressed."""
    name, address, stale = uuid4().hex, fresh_address(), fresh_address()
    await identify(users, name, email=address)
    await tried_and_imported(users, f"external_id,email,bounced\n{name},{stale},yes\n")
    for one, count in ((stale, 1), (address, 0)):
        assert len((await users.get("/suppressions", params={"email": one})).json()["suppressions"]) == count


async def test_only_a_confirmed_line_replaces_a_confirmed_address(users):
    """The same address in other capitals is no change, and gets no warning."""
    name, address, new = uuid4().hex, fresh_address(), fresh_address()
    await identify(users, name, email=address)
    assert "adjustments" not in await tried_and_imported(
        users, f"external_id,email\n{name},{address.upper()}\n"
    )
    result = await tried_and_imported(users, f"external_id,email\n{name},{new}\n", confirmed="true")
    assert result["adjustments"] == {"changed_addresses": 1}
    assert (await person(users, name))["email"] == new


@pytest.mark.parametrize("order", list(permutations(["accounts", "list"])), ids="-".join)
@pytest.mark.parametrize("query", [{}, {"confirmed": "false"}], ids=["left out", "false"])
async def test_mailing_list_keeps_addresses_that_are_not_confirmed(users, order, query):
    """In either order, the account has its own addresses."""
    name, address, phone, readers = uuid4().hex, fresh_address(), fresh_phone(), await add_list(users)
    files = {
        "accounts": (f"{address},{phone}", query),
        "list": (f"{fresh_address()},{fresh_phone()}", {"audience": readers, "category": "marketing"}),
    }
    for cells, options in map(files.get, order):
        await imported(users, f"external_id,email,phone\n{name},{cells}\n", **options)
    account = await person(users, name)
    assert (account["email"], account["phone"]) == (address, phone)


@pytest.mark.parametrize(("confirmed", "query"), [(True, {}), (True, {"confirmed": "false"}), (False, {})])
async def test_outdated_contact_does_not_subscribe_the_account(users, confirmed, query):
    """An unsubscribe of the contact's address would miss it. Another phone number alone does not matter."""
    name, address, readers = uuid4().hex, fresh_address(), uuid4().hex
    newsletter = {"name": "Readers", "category": "marketing"}
    assert (await users.put(f"/audiences/{readers}", json=newsletter)).is_success
    phone = fresh_phone()
    await identify(users, name, email=address, phone=phone, confirmed=confirmed)
    outdated = f"external_id,email,phone\n{name},{fresh_address()},{phone}\n"
    result = await tried_and_imported(users, outdated, audience=readers, **query)
    assert result["adjustments"] == {"kept_details": 1}
    assert await list_members(users, readers) == []
    await imported(users, f"external_id,email,phone\n{name},{address},{fresh_phone()}\n", audience=readers)
    assert [one["email"] for one in await list_members(users, readers)] == [address]


async def test_mailing_list_replaces_an_address_only_with_confirmed(users):
    """Without it, the import warns, and only adds the missing phone number."""
    name, address, new, phone = uuid4().hex, fresh_address(), fresh_address(), fresh_phone()
    await identify(users, name, email=address, confirmed=False)
    content = f"external_id,email,phone\n{name},{new},{phone}\n"
    result = await tried_and_imported(users, content, category="marketing")
    assert result["adjustments"] == {"kept_details": 1}
    account = await person(users, name)
    assert (account["email"], account["phone"]) == (address, phone)
    await imported(users, content, category="marketing", confirmed="false")
    assert (await person(users, name))["email"] == new


@pytest.mark.parametrize(
    ("means", "query"), [("unsubscribes", {}), ("complaints", {}), ("complaints", {"confirmed": "true"})]
)
async def test_leaver_at_a_former_address_gets_a_warning(users, means, query):
    """The contact was imported before its account, which has another address."""
    name, old = uuid4().hex, fresh_address()
    for address in (old, fresh_address()):
        await imported(users, f"external_id,email\n{name},{address}\n", **query)
    result = await tried_and_imported(users, f"email\n{old}\n", means=means, category="marketing")
    assert result["adjustments"] == {"missed_opt_outs": 1}


async def test_new_confirmed_account_is_written_once(users, connection):
    """An import stores the confirmations with the account, and they merge its guest as a later one would."""
    name = uuid4().hex
    address = fresh_address()
    (guest,) = await ids_of(users, address)
    other = f"{name}-2,{fresh_address().upper()},{fresh_phone()}"
    await imported(users, f"external_id,email,phone\n{name},{address},\n{other}", confirmed=True)
    assert (await person(users, name))["merged_ids"] == [guest]
    assert (await person(users, f"{name}-2"))["confirmed"] == {"email": True, "phone": True}
    # A trigger fills `set_at` at the first update.
    assert await connection.fetchval("select set_at is null from users where external_id = $1", f"{name}-2")


async def test_new_account_confirms_only_the_address_of_its_confirmed_line(users):
    """If two lines give a new account its addresses, each says only whether its own is confirmed."""
    name = uuid4().hex
    lines = f"{name},{fresh_address()},,yes\n{name},,{fresh_phone()},no"
    await imported(users, f"external_id,email,phone,confirmed\n{lines}")
    assert (await person(users, name))["confirmed"] == {"email": True, "phone": False}
