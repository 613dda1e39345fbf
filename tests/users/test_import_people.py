"""An import follows the rule for addresses, undoes no erasure, and does not join two people."""

import asyncio
from uuid import uuid4

import pytest

from support.locks import until_waiting
from users.conftest import fresh_phone
from users.test_import_adjustments import filled, tried_and_imported
from users.test_import_confirmed import add_list, identify, list_members
from users.test_import_consent import ALL, fresh_address, imported, refused, stored
from users.test_import_corrections import tried
from users.test_import_rejected import refused_later
from users.test_recipients import ids_of, people_at, person

pytestmark = pytest.mark.expensive


def problems(result):
    return [(one["line"], one["field"], one["code"]) for one in result["errors"]]


async def erase(users, name):
    response = await users.post("/users/erase", json={"external_id": name, "addresses": []})
    assert response.is_success, response.text


@pytest.mark.parametrize("columns", ["email", "external_id,email", "external_id,email,confirmed"])
async def test_old_file_does_not_restore_an_erased_person(users, columns):
    """Only the lines with a current or former address of an erased user are rejected."""
    name, old, new, other = uuid4().hex, fresh_address(), fresh_address(), fresh_address()
    readers = await add_list(users)
    await identify(users, name, email=old)
    await identify(users, name, email=new)
    await erase(users, name)
    lines = [
        {"external_id": id_, "email": address, "confirmed": "yes"}
        for id_, address in ((name, old), (name, new.upper()), (uuid4().hex, other))
    ]
    content = "\n".join([columns, *(",".join(one[key] for key in columns.split(",")) for one in lines)])
    result = await tried_and_imported(users, content, audience=readers, means="subscribers")
    assert problems(result) == [(2, "$.email", "erased_address"), (3, "$.email", "erased_address")]
    assert (result["created"], result["updated"], result["failed"]) == (1, 0, 2)
    assert [one["email"] for one in await list_members(users, readers)] == [other]
    assert (await stored(users, old), await stored(users, new)) == (None, None)
    assert (await users.get(f"/users/{name}")).status_code == 404


async def test_line_of_an_erased_person_keeps_its_opt_out(users):
    """The opt-out creates no user, and applies when the person comes back."""
    name, address = uuid4().hex, fresh_address()
    await identify(users, name, email=address)
    await erase(users, name)
    result = await tried_and_imported(users, f"external_id,email,unsubscribed\n{name},{address},yes")
    assert (result["failed"], result["opted_out"], result["adjustments"]) == (1, 1, {"kept_opt_outs": 1})
    assert await stored(users, address) is None
    await ids_of(users, address)
    assert await refused(users, address) == ALL


async def test_account_does_not_get_an_erased_address(users):
    """The application has stored the id again, but not the address. The account gets the opt-out."""
    name, phone = uuid4().hex, fresh_phone()
    await identify(users, name, phone=phone)
    await erase(users, name)
    await identify(users, name, email=fresh_address())
    result = await tried_and_imported(users, f"external_id,phone,unsubscribed\n{name},{phone},yes")
    assert problems(result) == [(2, "$.phone", "erased_address")]
    account = await person(users, name)
    assert (account["phone"], {one["channel"] for one in account["opt_outs"]}) == (None, {"email", "sms"})


async def test_person_who_came_back_joins_no_list_by_address(users):
    """The new account has not subscribed. Lines that add no member, or have its id, are stored."""
    first, second, address = uuid4().hex, uuid4().hex, fresh_address()
    readers = await add_list(users)
    await identify(users, first, email=address)
    await erase(users, first)
    await identify(users, second, email=address)
    content = f"email\n{address}"
    assert (await tried_and_imported(users, content))["updated"] == 1
    result = await tried_and_imported(users, content, audience=readers)
    assert (problems(result), await list_members(users, readers)) == ([(2, "$.email", "erased_address")], [])
    for accepted in (f"external_id,email\n{second},{address}", content):
        assert (await tried_and_imported(users, accepted, audience=readers))["updated"] == 1


@pytest.mark.parametrize("lines_between", [0, 500])
@pytest.mark.parametrize("confirmed", ["no,no", "no,yes", "yes,no", "yes,yes"])
async def test_second_address_of_an_id_is_rejected(users, confirmed, lines_between):
    """The first person stays. The later line's opt-out only stops its own address, in any batch."""
    name, ada, bo = uuid4().hex, fresh_address(), fresh_address()
    first, second = confirmed.split(",")
    between = ",x,,,\n" * lines_between
    content = f"external_id,email,name,confirmed,unsubscribed\n{name},{ada},Ada,{first},no\n{between}"
    result = await tried_and_imported(users, f"{content}{name},{bo},Bo,{second},yes")
    error = result["errors"][-1]
    assert (error["line"], error["field"], error["code"]) == (3 + lines_between, "$.email", "second_address")
    assert error["message"].startswith("Line 2 has the same id with another email address")
    assert (result["created"], result["updated"], result["adjustments"]) == (1, 0, {"kept_opt_outs": 1})
    account = await person(users, name)
    assert (account["name"], account["email"], account["opt_outs"]) == ("Ada", ada, [])
    assert (await stored(users, bo), await refused_later(users, bo)) == (None, ALL)


@pytest.mark.parametrize(
    ("lines", "rejected"),
    [
        ("<ID>,<ADA>,\n<ID>,,\n<ID>,<BEA>,\n<ID>,<ADA>,", [(4, "$.email")]),
        ("<ID>,<ADA>,<PHONE>\n<ID>,<ADA>,+12025550199", [(3, "$.phone")]),
        ("<ID>,,<PHONE>\n<ID>,<BEA>,+12025550199\n<ID>,<ADA>,", [(3, "$.phone")]),
        ("<ID>,<ADA>,\n<ID>,,<PHONE>\n<ID>,<ADA>,<PHONE>", []),
    ],
)
async def test_each_kind_of_address_counts_alone(users, lines, rejected):
    """Lines may repeat or add addresses. A rejected line gives the id none."""
    content, ada, _ = filled(f"external_id,email,phone\n{lines}")
    result = await tried_and_imported(users, content)
    assert [(one["line"], one["field"]) for one in result["errors"]] == rejected
    assert await stored(users, ada)


async def test_bounce_of_a_second_address(users):
    """The bounce is stored for the address of its line, and not for the one that stays."""
    name, kept, dropped = uuid4().hex, fresh_address(), fresh_address()
    content = f"external_id,email,bounced\n{name},{kept},no\n{name},{dropped},yes"
    assert (await tried_and_imported(users, content))["suppressed"] == 1
    for one, count in ((dropped, 1), (kept, 0)):
        assert len((await users.get("/suppressions", params={"email": one})).json()["suppressions"]) == count


async def test_rejected_person_is_returned_and_not_counted(users):
    """The row comes back in its place among the others, and the effects leave it out."""
    content, *_ = filled("external_id,email\n<ID>,<ADA>\n<ID>,<BEA>\n,none")
    events = await tried(users, content, with_rejected=True, means="subscribers")
    assert [row[2] for row in events["rejected"]] == ["Rejected line", "3", "4"]
    assert "imports 1 person" in events["effects"][0][0]


@pytest.mark.parametrize("query", [{}, {"confirmed": "false"}], ids=["left out", "false"])
async def test_unconfirmed_account_gets_nothing_of_its_guest(users, query):
    """The guest keeps its details and its list, and is whom the address means."""
    name, address, readers = uuid4().hex, fresh_address(), await add_list(users)
    await imported(users, f"email,name\n{address},Ada", audience=readers)
    result = await tried_and_imported(users, f"external_id,email\n{name},{address}", **query)
    assert (result["created"], result["warnings"]) == (1, [])
    account = await person(users, name)
    assert (account["name"], account["confirmed"]) == (None, {"email": False})
    (member,) = await list_members(users, readers)
    assert (member["external_id"], await ids_of(users, address)) == (None, [member["id"]])


@pytest.mark.parametrize("order", [1, -1], ids=["guest first", "account first"])
async def test_opt_out_of_an_account_stops_its_guest(users, order):
    """The order of the imports does not matter. Another account with the address is not stopped."""
    name, other, address = uuid4().hex, uuid4().hex, fresh_address()
    await identify(users, other, email=address, confirmed=False)
    for content in [f"email\n{address}", f"external_id,email,unsubscribed\n{name},{address},yes"][::order]:
        await tried_and_imported(users, content)
    stopped = {one["external_id"]: bool(one["opt_outs"]) for one in await people_at(users, address)}
    assert stopped == {name: True, None: True, other: False}


async def test_erasure_during_an_import(users, connection):
    """The batch waits for another user, and is given up because it would store the erased one again."""
    tag, address = uuid4().hex, fresh_address()
    locked = await identify(users, f"{tag}-1", email=fresh_address())
    await identify(users, f"{tag}-2", email=address)
    async with connection.transaction():
        await connection.execute("select from users where id = $1 for update", locked["id"])
        importing = asyncio.create_task(imported(users, f"external_id,email\n{tag}-1,\n{tag}-2,{address}"))
        await until_waiting(connection, "for no key update")
        await erase(users, f"{tag}-2")
    assert problems(await importing) == [(2, "$", "ended_early")]
    assert await stored(users, address) is None


async def test_confirmation_during_an_import(users, connection):
    """The batch waits for another user, and then leaves the address that has been confirmed meanwhile."""
    tag, address = uuid4().hex, fresh_address()
    locked = await identify(users, f"{tag}-1", email=fresh_address())
    await identify(users, f"{tag}-2", email=address, confirmed=False)
    content = f"external_id,email\n{tag}-1,\n{tag}-2,{fresh_address()}\n{tag}-3,{fresh_address()}"
    async with connection.transaction():
        await connection.execute("select from users where id = $1 for update", locked["id"])
        importing = asyncio.create_task(imported(users, content))
        await until_waiting(connection, "for no key update")
        accounts = [await identify(users, f"{tag}-{number}", email=address) for number in (2, 3)]
    assert (await importing)["updated"] == 3
    for one in accounts:
        assert (await person(users, one["id"]))["email"] == address
