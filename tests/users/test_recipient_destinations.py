"""Destinations that a notification gives in `to`."""

from uuid import uuid4

from tidings.contracts.users.destinations import MAX_DESTINATIONS


def room():
    return {"provider": "slack", "address": f"https://example.com/{uuid4().hex}"}


async def find(users, *recipients, dry_run=False):
    wanted = [{"to": to, "actor": "test"} for to in recipients]
    answer = await users.post("/recipients", json={"recipients": wanted, "dry_run": dry_run})
    return answer.json()["recipients"]


async def test_destinations_in_to_are_added_once(users):
    """A new user is stored with them, and a dry run only shows them."""
    to = {"external_id": uuid4().hex, "destinations": [room()]}
    more = to | {"destinations": [room()]}

    (found,), again = await find(users, to), await find(users, to)
    (preview,) = await find(users, more, dry_run=True)

    assert again == [found]
    assert len(preview["contact"]["destinations"]) == 2
    assert len((await users.get(f"/users/{found['user_id']}")).json()["destinations"]) == 1


async def test_an_error_in_destinations_only_concerns_its_recipient(users):
    """It names the field, also if the user has too many."""
    full = {"external_id": uuid4().hex, "destinations": [room() for _ in range(MAX_DESTINATIONS)]}
    await find(users, full)

    found = await find(
        users,
        full | {"destinations": [room()]},
        {"destinations": [room()]},
        {"external_id": uuid4().hex, "destinations": [room() | {"provider": "webhook", "address": "x"}]},
        {"external_id": uuid4().hex, "destinations": [room()]},
    )

    assert [[error["field"] for error in one.get("errors", [])] for one in found] == [
        ["$.destinations"],
        ["$.external_id"],
        ["$.destinations[0].address", "$.destinations[0].secret"],
        [],
    ]
