"""Replays and repeats need a choice if an address has changed, and jobs name possible duplicates."""

from functools import partial
from uuid import UUID, uuid4

import pytest

from gateway.sending.dead_letters.letters import DEAD_LETTERS, Letters
from support.world import fresh_address
from tidings.contracts.codes import Reason

pytestmark = [pytest.mark.background_jobs, pytest.mark.expensive]


def warned(body):
    return {one["code"]: one["message"] for one in body.get("warnings", [])}


async def correct(letters, address):
    (
        await letters.world.users.http.patch(f"/users/{letters.user_id}", json={"email": address})
    ).raise_for_status()


async def die_at(letters, address, **changed):
    """A dead letter whose request named the address, which is the user's until the test corrects it."""
    await correct(letters, address)

    def new_body(**_):
        return letters.new_body(user_id=None, to=address)

    (letter,) = await Letters(letters.gateway, letters.world, new_body, letters.user_id).die(
        address=address, **changed
    )
    return letter


async def address_of(admin, notification_id):
    return await admin.fetchval(
        "select message ->> 'address' from notifications where id = $1", UUID(notification_id)
    )


@pytest.mark.parametrize("way", ["replay", "repeat"])
async def test_changed_address_needs_a_choice(letters, admin, way):
    """After a change of the address, nothing is sent until the caller chooses the old or the new one."""
    mistyped = fresh_address()
    letter = await die_at(letters, mistyped)
    path = {
        "replay": f"{DEAD_LETTERS}/{letter['id']}/replay",
        "repeat": f"/v1/notifications/{letter['notification_id']}/repeat",
    }[way]

    async def send(**choice):
        answer = await letters.gateway.post(path, json={"again": True, **choice})
        assert mistyped not in answer.text
        made = answer.json()
        if answer.is_error:
            return answer.status_code, made["code"]
        return await address_of(admin, made.get("id") or made["notification_id"])

    assert await send() == mistyped
    for address in (None, fresh_address()):
        await correct(letters, address)
        assert await send() == (409, "address_changed")
    assert len(await letters.notifications()) == 1
    assert await send(to_current_address=False) == mistyped
    assert await send(to_current_address=True) is None


async def test_job_skips_changed_addresses(letters, admin):
    """Without a choice, a job only replays to addresses that are still right. With false, it keeps them."""
    mistyped = fresh_address()
    current = fresh_address()
    await die_at(letters, mistyped)
    await die_at(letters, current)
    await letters.die()

    async def addresses():
        return {await address_of(admin, one["id"]) for one in await letters.notifications()}

    job = await letters.finished(await letters.start())
    assert (job["replayed"], job["skipped"]) == (2, {"address_changed": 1})
    assert "to_current_address" not in job
    assert await addresses() == {None, current}
    job = await letters.finished(await letters.start(to_current_address=False))
    assert (job["replayed"], job["to_current_address"]) == (1, False)
    assert await addresses() == {None, current, mistyped}


async def test_job_to_current_addresses(letters, admin):
    """A job follows the user's address, but replays secret values only if the address is unchanged."""
    template_id = f"code-{uuid4().hex}"
    template = {
        "id": template_id,
        "category": "transactional",
        "content": {"en": {"email": {"subject": "Code", "text": "{{ name }}"}}},
        "schema": {"type": "object", "properties": {"name": {"type": "string", "writeOnly": True}}},
    }
    (await letters.gateway.post("/v1/templates", json=template)).raise_for_status()
    die_secretly = partial(die_at, letters, template_id=template_id, secrets=[["variables", "name"]])
    current = fresh_address()
    await die_at(letters, fresh_address())
    await die_secretly(fresh_address())
    await die_secretly(current)
    job = await letters.finished(await letters.start(to_current_address=True))
    assert (job["replayed"], job["skipped"], job["to_current_address"]) == (2, {"secret_address": 1}, True)
    assert {await address_of(admin, one["id"]) for one in await letters.notifications()} == {None, current}


async def test_job_counts_unknown_outcomes(letters):
    """Dead letters that may have arrived are counted, unless the filter names a reason."""
    await letters.die()
    assert "warnings" not in await letters.start(dry_run=True)
    await letters.die(2, Reason.OUTCOME_UNKNOWN)
    assert warned(await letters.start(dry_run=True))["may_have_arrived"].startswith("2 dead letters with")
    for reason in (Reason.OUTCOME_UNKNOWN, Reason.RENDER_FAILED):
        assert "warnings" not in await letters.start(dry_run=True, filter={"reason": reason})
