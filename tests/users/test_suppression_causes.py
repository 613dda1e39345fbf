"""The cause of a suppression decides which emails are still sent."""

import asyncio
import json
from datetime import timedelta
from uuid import uuid4

import asyncpg
import msgspec
import pytest

from support.world import fresh_address
from tidings.kit.ids import now
from users.conftest import fresh_phone, keep_addresses

DROP = {"is_drop": True}
CATEGORIES = ("security", "transactional", "marketing")
ALL_BUT_SECURITY = ["transactional", "marketing"]
STOPPED_BY = {"complaint": ["marketing"], "hard_bounce": ALL_BUT_SECURITY}
"""The categories that an entry with an exception stops."""


async def report(users, address, reason, **cause):
    body = {"entry": {"email": address, "reason": reason, "source": "a provider"}, "cause": cause}
    (await users.post("/suppression-causes/reports", json=body)).raise_for_status()


async def entries(users, address):
    return (await users.get("/suppressions", params={"email": address})).json()["suppressions"]


async def try_email(users, address, notification_id=None):
    """The obstacle to a security email; None if it is the one that is tried."""
    body = {"email": address, "notification_id": str(notification_id or uuid4())}
    return (await users.post("/suppression-causes/tries", json=body)).raise_for_status().json()["obstacle"]


async def stopped(users, address):
    """The categories that do not reach an address. The check and a user's obstacles must agree."""
    checked = []
    for category in CATEGORIES:
        found = await users.post("/suppressions/check", json={"emails": [address], "category": category})
        if found.json()["suppressed"]:
            checked.append(category)
    user = (await users.post("/users/identify", json={"external_id": address, "email": address})).json()
    choices = await users.get(f"/users/{user['id']}/choices", params={"include_obstacles": True})
    obstacles = {one["category"] for one in choices.json()["obstacles"] if one["channel"] == "email"}
    assert obstacles & set(CATEGORIES) == set(checked)
    return checked


async def confirm(users, address):
    """Confirm the address of its account; returns the warnings by their codes."""
    account = {"external_id": address, "email": address, "confirmed": True}
    response = (await users.post("/users/identify", json=account)).raise_for_status()
    return {one["code"]: one["message"] for one in json.loads(response.headers.get("Tidings-Warning", "[]"))}


async def import_bounce(users, address):
    response = await users.post(
        "/users/import",
        params={"means": "bounces"},
        content=f"email\n{address.upper()}\n",
        headers={"Content-Type": "text/csv"},
    )
    return response.raise_for_status().text


@pytest.fixture
def address():
    return fresh_address()


@pytest.fixture
async def backdate(users_settings, address):
    """Lets a time of the address's entries pass."""

    async def change(column):
        connection = await asyncpg.connect(users_settings.database_url)
        statement = f"update users.suppressions set {column} = $2 where email = $1"  # noqa: S608 - ours
        await connection.execute(statement, address, now() - timedelta(seconds=1))
        await connection.close()

    return change


@pytest.mark.parametrize("causes", [[{}], [DROP], [{}, {}], [{}, DROP], [DROP, {}]])
async def test_complaint_stops_only_optional_emails(users, address, causes):
    """Further complaints, and a provider's drop because of an earlier one, stop nothing more."""
    for cause in causes:
        await report(users, address, "complaint", **cause)
    (entry,) = await entries(users, address)
    assert (entry["allows"], entry.get("expires_at")) == ("required", None)
    assert await stopped(users, address) == ["marketing"]


@pytest.mark.parametrize(
    "reports",
    [
        [("complaint", {}), ("hard_bounce", {})],
        [("hard_bounce", {}), ("complaint", {})],
        [("hard_bounce", {}), ("complaint", DROP)],
    ],
)
async def test_complaint_outlasts_a_bounce(users, address, reports):
    """The bounce stops receipts until an email is delivered. Optional emails stay stopped after that."""
    for reason, cause in reports:
        await report(users, address, reason, **cause)
    assert await stopped(users, address) == ALL_BUT_SECURITY
    (await users.post("/suppressions/success", json={"email": address})).raise_for_status()
    assert await stopped(users, address) == ["marketing"]


@pytest.mark.parametrize("reason", ["complaint", "hard_bounce"])
@pytest.mark.parametrize("way", ["add", "import"])
@pytest.mark.parametrize("is_first", [True, False])
async def test_added_and_imported_entries_stop_everything(users, address, reason, way, is_first):
    """This holds before and after a report. Release 1.0 writes its entries with the same statement."""
    entry = {"email": address, "reason": reason}
    if not is_first:
        await report(users, address, reason)
        assert await stopped(users, address) == STOPPED_BY[reason]
    if way == "add":
        (await users.post("/suppressions", json=entry)).raise_for_status()
    else:
        headers = {"Content-Type": "application/x-ndjson"}
        await users.post("/suppressions/import", content=msgspec.json.encode(entry), headers=headers)
    await report(users, address, reason)
    assert await stopped(users, address) == list(CATEGORIES)
    assert (await entries(users, address))[0].keys().isdisjoint({"allows", "category", "next_try_at"})


async def test_other_entry_still_stops_security_emails(users, address):
    """The obstacle then names the entry that stops them."""
    await report(users, address, "complaint")
    await users.post("/suppressions", json={"email": address, "reason": "manual"})
    assert await stopped(users, address) == list(CATEGORIES)
    assert (await try_email(users, address))["reason"] == "manual"


async def test_drop_adds_no_bounce_to_a_complaint(users, address):
    """Providers do not always say why their own list has an address."""
    await report(users, address, "complaint")
    before = await entries(users, address)
    await report(users, address, "hard_bounce", **DROP)
    assert await entries(users, address) == before


async def test_one_of_simultaneous_security_emails_is_tried(users, address):
    """Its retry is the same try, checks use up nothing, and another bounce gives no further try."""
    await report(users, address, "hard_bounce")
    assert await stopped(users, address) == ALL_BUT_SECURITY
    ids = [uuid4() for _ in range(10)]
    obstacles = await asyncio.gather(*(try_email(users, address.upper(), one) for one in ids))
    assert obstacles.count(None) == 1
    (before,) = await entries(users, address)
    assert await try_email(users, address, ids[obstacles.index(None)]) is None
    await report(users, address, "hard_bounce")
    assert "One security email a day is tried" in (await try_email(users, address))["message"]
    assert await stopped(users, address) == list(CATEGORIES)
    assert (await entries(users, address))[0]["next_try_at"] == before["next_try_at"]


async def test_next_security_email_is_tried_after_a_day(users, address, backdate):
    """The earlier email then has no try any more."""
    first = uuid4()
    await report(users, address, "hard_bounce")
    assert await try_email(users, address, first) is None
    await backdate("next_try_at")
    assert "next_try_at" not in (await entries(users, address))[0]
    assert await try_email(users, address) is None
    assert await try_email(users, address, first) is not None


async def test_only_its_holder_gives_the_try_back(users, address):
    """The next security email is then tried."""
    holder = uuid4()
    await report(users, address, "hard_bounce")
    assert await try_email(users, address, holder) is None
    for notification_id, expected in ((uuid4(), list(CATEGORIES)), (holder, ALL_BUT_SECURITY)):
        body = {"email": address.upper(), "notification_id": str(notification_id)}
        (await users.post("/suppression-causes/unused-tries", json=body)).raise_for_status()
        assert await stopped(users, address) == expected
    assert await try_email(users, address) is None


async def test_expired_entry_does_not_widen_a_new_one(users, address, backdate):
    """A new bounce after an imported one has its own cause."""
    await users.post("/suppressions", json={"email": address, "reason": "hard_bounce"})
    await backdate("expires_at")
    await report(users, address, "hard_bounce")
    assert await stopped(users, address) == ALL_BUT_SECURITY


async def test_cause_is_exported_and_outlasts_the_user(users, address, add_user):
    """After an erasure, a new user at the address still gets required emails only."""
    user_id = await add_user(email=address)
    await report(users, address, "complaint")
    assert (await users.get(f"/users/{user_id}/export")).json()["suppressions"] == await entries(
        users, address
    )
    (await users.delete(f"/users/{user_id}")).raise_for_status()
    assert await stopped(users, address) == ["marketing"]


async def test_check_with_category_follows_the_rule_for_phones(users):
    """An unsubscribed number gets required categories, and a dead one gets nothing."""
    unsubscribed, dead = fresh_phone(), fresh_phone()
    await users.post("/suppressions", json={"phone": unsubscribed, "reason": "unsubscribe"})
    await users.post("/suppressions", json={"phone": dead, "reason": "hard_bounce"})
    body = {"phones": [unsubscribed, dead], "category": "security"}
    assert (await users.post("/suppressions/check", json=body)).json()["suppressed"] == [dead]


@pytest.mark.parametrize("category", ["misspelt", "", "Not a slug", 7, None])
async def test_check_rejects_bad_category(users, address, category):
    """The error names the field."""
    response = await users.post("/suppressions/check", json={"emails": [address], "category": category})
    assert response.status_code == 422
    assert [one["field"] for one in response.json()["errors"]] == ["$.category"]


@pytest.mark.parametrize("has_signed_up", [True, False])
async def test_confirmation_after_the_try_ends_the_bounce(users, address, add_user, has_signed_up):
    """The guest is then merged, and the audit log has the reason."""
    guest = await add_user(email=address)
    await report(users, address, "hard_bounce")
    (entry,) = await entries(users, address)
    if has_signed_up:
        assert await stopped(users, address) == ALL_BUT_SECURITY
    assert await try_email(users, address) is None
    assert await confirm(users, address) == {}
    assert await stopped(users, address) == []
    assert (await users.get(f"/users/{guest}")).json()["external_id"] == address
    log = (await users.get("/audit-log", params={"subject": entry["id"]})).json()
    assert "confirmed the address" in log["entries"][0]["detail"]["why"]


@pytest.mark.parametrize(
    ("reason", "cause"),
    [(None, None), ("hard_bounce", {}), ("hard_bounce", DROP), ("complaint", DROP)],
    ids=["not tried", "bounced again", "dropped", "dropped after a complaint"],
)
async def test_confirmation_without_proof_leaves_the_bounce_and_warns(users, address, reason, cause):
    """The warning names the entry, and a repeated call does not warn again."""
    await report(users, address, "hard_bounce")
    (entry,) = await entries(users, address)
    if reason:
        assert await try_email(users, address) is None
        await report(users, address, reason, **cause)
    warnings = await confirm(users, address)
    assert f"DELETE /v1/suppressions/{entry['id']}" in warnings["address_suppressed"]
    assert await confirm(users, address) == {}


@pytest.mark.parametrize("way", ["repeat", "import", "all"])
async def test_old_confirmation_does_not_end_a_tried_bounce(users, address, add_user, connection, way):
    """It says nothing about the email that was tried."""
    await add_user(external_id=address, email=address)
    await keep_addresses(connection, address)
    if way == "repeat":
        await confirm(users, address)
    await report(users, address, "hard_bounce")
    assert await try_email(users, address) is None
    if way == "repeat":
        await confirm(users, address)
    elif way == "import":
        line = json.dumps({"external_id": address, "email": address, "confirmed": True})
        await users.post("/users/import", content=line, headers={"Content-Type": "application/x-ndjson"})
    else:
        page = {}
        while cursor := (await users.post("/users/confirm", json=page)).json().get("next_cursor"):
            page = {"cursor": cursor}
    assert (await users.get(f"/users/{address}")).json()["confirmed"] == {"email": True}
    assert len(await entries(users, address)) == 1


@pytest.mark.parametrize(("is_added", "codes"), [(False, []), (True, ["address_suppressed"])])
async def test_confirmation_warns_only_of_a_complaint_that_stops_receipts(users, address, is_added, codes):
    """No confirmation ends a complaint."""
    await report(users, address, "complaint")
    if is_added:
        await users.post("/suppressions", json={"email": address, "reason": "complaint"})
    assert list(await confirm(users, address)) == codes
    assert len(await entries(users, address)) == 1


async def send_confirmed(users, address, *, sandbox=False, dry_run=False):
    """Look up the recipient of a send that confirms the address, as the gateway does."""
    to = {"external_id": address, "email": address, "confirmed": True}
    body = {"recipients": [{"to": to, "actor": "test", "sandbox": sandbox}], "dry_run": dry_run}
    (await users.post("/recipients", json=body)).raise_for_status()


@pytest.mark.parametrize("has_signed_up", [True, False])
async def test_confirming_send_ends_a_tried_bounce(users, address, add_user, has_signed_up):
    """The guest is then merged. A dry run of the send changes nothing."""
    guest = await add_user(email=address)
    await report(users, address, "hard_bounce")
    if has_signed_up:
        assert await stopped(users, address) == ALL_BUT_SECURITY
    assert await try_email(users, address) is None
    await send_confirmed(users, address, dry_run=True)
    assert len(await entries(users, address)) == 1
    await send_confirmed(users, address)
    assert await stopped(users, address) == []
    assert (await users.get(f"/users/{guest}")).json()["external_id"] == address


async def test_test_key_does_not_end_a_tried_bounce(users, address):
    """The entry also stops live emails."""
    await report(users, address, "hard_bounce")
    assert await try_email(users, address) is None
    await send_confirmed(users, address, sandbox=True)
    assert (await users.get(f"/users/{address}")).json()["confirmed"] == {"email": False}
    assert len(await entries(users, address)) == 1


async def test_imported_bounce_allows_required_emails_until_one_bounces(users, address):
    """Neither a provider's drop nor another import changes what the entry stops."""
    await import_bounce(users, address)
    await report(users, address, "hard_bounce", **DROP)
    assert [await try_email(users, address) for _ in range(2)] == [None, None]
    assert await stopped(users, address) == ["marketing"]
    await report(users, address, "hard_bounce")
    assert await stopped(users, address) == ALL_BUT_SECURITY
    assert "has also bounced in Tidings" in await import_bounce(users, address)
    assert await stopped(users, address) == ALL_BUT_SECURITY
    (entry,) = await entries(users, address)
    assert not entry.get("expires_at")


async def test_confirmation_after_sign_up_ends_an_imported_bounce(users, address, add_user):
    """The guest is merged. Importing the file again stops no receipts."""
    guest = await add_user(email=address)
    await import_bounce(users, address)
    await users.post("/users/identify", json={"external_id": address, "email": address})
    assert await confirm(users, address) == {}
    assert await stopped(users, address) == []
    assert (await users.get(f"/users/{guest}")).json()["external_id"] == address
    await import_bounce(users, address)
    assert await stopped(users, address) == ["marketing"]


@pytest.mark.parametrize("way", ["unknown account", "kept", "repeat", "import"])
async def test_old_confirmation_does_not_end_an_imported_bounce(users, address, add_user, connection, way):
    """The user may have confirmed the address before it bounced. Receipts are sent, so nothing warns."""
    account = {"external_id": address, "email": address}
    if way == "kept":
        await add_user(**account)
        await keep_addresses(connection, address)
    elif way == "repeat":
        await confirm(users, address)
    await import_bounce(users, address)
    if way == "import":
        await users.post("/users/identify", json=account)
        line = json.dumps(account | {"confirmed": True})
        await users.post("/users/import", content=line, headers={"Content-Type": "application/x-ndjson"})
    else:
        assert await confirm(users, address) == {}
    assert (await users.get(f"/users/{address}")).json()["confirmed"] == {"email": True}
    assert await stopped(users, address) == ["marketing"]


async def test_changed_address_with_confirmation_ends_an_imported_bounce(users, address):
    """The account did not have the address, so the confirmation is new."""
    await import_bounce(users, address)
    for email in (fresh_address(), address):
        await users.post("/users/identify", json={"external_id": address, "email": email, "confirmed": True})
    assert await entries(users, address) == []
