"""A rejected line of an import keeps its opt-out, and changes nothing else."""

from uuid import uuid4

import msgspec
import pytest

from users.test_import_adjustments import expiries, filled, tried_and_imported
from users.test_import_consent import ALL, MARKETING, fresh_address, imported, refused, stored

pytestmark = pytest.mark.expensive


async def refused_later(users, address):
    """The opt-outs of an address after another file, which says nothing about consent, has brought it."""
    await imported(users, f"email\n{address}")
    return await refused(users, address)


@pytest.mark.parametrize(
    ("column", "cell"),
    [
        ("time zone", "Mars/Olympus"),
        ("phone", "on request"),
        ("external_id", "4.9E+11"),
        ("external_id", "#N/A"),
        ("name", "x" * 1_000),
        ("attributes", "{broken"),
        ("attributes.total", "#REF!"),
        ("", "call her"),
    ],
    ids=lambda value: value[:20],
)
@pytest.mark.parametrize("is_known", [True, False])
async def test_opt_out_of_a_rejected_line_is_stored(users, add_user, column, cell, is_known):
    """The line is rejected, and its user joins no list, but gets no more emails."""
    ada, bea, audience = fresh_address(), fresh_address(), f"l-{uuid4().hex}"
    await users.put(f"/audiences/{audience}", json={"name": audience})
    if is_known:
        await add_user(email=ada)
    content = f"email,unsubscribed,attributes.plan,{column}\n{ada},yes,gold,{cell}\n{bea},no,gold,{cell}"
    result = await tried_and_imported(users, content, audience=audience)
    assert [result[name] for name in ("created", "updated", "failed", "opted_out")] == [0, 0, 2, 1]
    assert result["adjustments"] == {"kept_opt_outs": 1}
    assert bool(await stored(users, ada)) == is_known
    assert (await refused_later(users, ada), await stored(users, bea)) == (ALL, None)
    assert (await stored(users, ada))["attributes"] == {}
    assert ada not in (await users.get(f"/audiences/{audience}/members")).text


@pytest.mark.parametrize("bad", [{"time_zone": "Mars/Olympus"}, {"name": 7}])
async def test_opt_out_of_a_rejected_object_is_stored(users, bad):
    """NDJSON follows the same rule."""
    ada = fresh_address()
    content = msgspec.json.encode({"Email": ada, "newsletter": False, **bad})
    result = await tried_and_imported(users, content, kind="application/x-ndjson", other_columns="ignore")
    assert (result["failed"], await refused_later(users, ada)) == (1, MARKETING)


async def test_explained_value_of_a_rejected_line(users):
    """A value that the caller calls an opt-out is stored too."""
    content, ada, _ = filled("email,Membership,time zone\n<ADA>,Left,Mars/Olympus")
    result = await tried_and_imported(users, content, value="Membership:Left=unsubscribed")
    assert (result["failed"], await refused_later(users, ada)) == (1, ALL)


@pytest.mark.parametrize("is_known", [True, False])
async def test_rejected_line_replaces_no_address(users, add_user, is_known):
    """The user keeps the address, also one from an earlier line, and both addresses have opted out."""
    name, old, new = uuid4().hex, fresh_address(), fresh_address()
    if is_known:
        await add_user(external_id=name, email=old)
    earlier = "" if is_known else f"{name},{old},,\n"
    result = await tried_and_imported(
        users, f"ext id,email,opt out,time zone\n{earlier}{name},{new},yes,Mars"
    )
    assert (result["adjustments"], await stored(users, new)) == ({"kept_opt_outs": 1}, None)
    assert (await refused(users, old), await refused_later(users, new)) == (ALL, ALL)


@pytest.mark.parametrize("phone", ["", "<PHONE>"])
async def test_opt_out_stays_with_the_id(users, phone):
    """Without a valid email address, the opt-out applies to the one that the id gets later."""
    files, ada, _ = filled(
        f"ext id,email,phone,email opt out\n<ID>,ada@,{phone},yes|ext id,email\n<ID>,<ADA>"
    )
    for content in files.split("|"):
        await tried_and_imported(users, content)
    assert (await refused(users, ada), (await stored(users, ada))["phone"]) == (ALL, None)


@pytest.mark.parametrize("content", ["email,\n<ADA>,by phone", "email,expires_at\n<ADA>,soon"])
async def test_opt_out_in_a_rejected_suppression(users, content):
    """A recipient who unsubscribed is on the list, although the line has an error."""
    content, ada, _ = filled(content)
    result = await tried_and_imported(users, content, path="suppressions", reason="unsubscribe")
    assert result["adjustments"] == {"kept_opt_outs": result["failed"]}
    assert await expiries(users, email=ada) == [None]
