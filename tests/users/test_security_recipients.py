"""Recipients of `security` notifications, in one look-up with those of other requests."""

from uuid import uuid4

import pytest

from tidings.contracts.recipients import IN_SECURITY
from users.test_recipients import fresh, ids_of, person


async def look_up(users, named, in_security):
    wanted = [{"to": to, "actor": "test"} for to in named]
    response = await users.post(
        "/recipients", json={"recipients": wanted}, headers={IN_SECURITY: in_security}
    )
    return [one["user_id"] for one in response.raise_for_status().json()["recipients"]]


@pytest.mark.parametrize("is_notice_first", [False, True])
@pytest.mark.parametrize("in_change", [{}, {"confirmed": False}, {"confirmed": True}])
async def test_notice_does_not_undo_a_simultaneous_change(users, in_change, is_notice_first):
    """The account gets the new address, whichever of the two requests comes first."""
    notice = {"external_id": uuid4().hex, "email": fresh()}
    (user_id,) = await ids_of(users, notice)
    change = notice | {"email": fresh()} | in_change
    await look_up(users, *(([notice, change], "0") if is_notice_first else ([change, notice], "1")))
    assert (await person(users, user_id))["email"] == change["email"]


async def test_each_recipient_has_its_own_rule(users):
    """Two notices replace no address, but another account's invoice does. A new account gets its address."""
    warned, billed, new = ({"external_id": uuid4().hex, "email": fresh()} for _ in range(3))
    await ids_of(users, warned, billed)
    named = [warned | {"email": fresh()}, warned | {"email": fresh()}, billed | {"email": fresh()}, new]
    found = await look_up(users, named, "0,1,3")
    stored = [(await person(users, user_id))["email"] for user_id in found[1:]]
    assert stored == [warned["email"], named[2]["email"], new["email"]]
