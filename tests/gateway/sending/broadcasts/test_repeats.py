"""A repeat or a replay follows the broadcast of its original: revision, stop, pause, speed and counts."""

import asyncio
from datetime import timedelta
from uuid import UUID

import msgspec
import pytest

from gateway.sending.broadcasts.conftest import Audience, Caster, people
from gateway.sending.broadcasts.test_editing import FIXED, MESSAGE
from gateway.sending.broadcasts.test_retrying import repeat_outside
from support.polling import eventually
from support.world import World, fresh_address
from tidings.contracts.codes import Reason, Status

pytestmark = pytest.mark.expensive

LETTER = """
insert into dead_letters
    (id, fingerprint, notification_id, user_id, channel, queue, reason, detail, cause, body, headers,
     recorded_at)
select id, uuid_send(id), id, user_id, channel, 'email.bulk', 'content_refused', '', '',
    convert_to(whole_message(message, shared_part, id, user_id)::text, 'utf8'), '{}', now()
from notifications where id = $1
"""
ENTRY_POINTS = pytest.mark.parametrize("entry_point", ["repeat", "replay", "job"])


@pytest.fixture(autouse=True)
async def _delete_letters(admin):
    yield
    await admin.execute("delete from dead_letters where fingerprint = uuid_send(id)")


async def fail(caster: Caster, admin, *ids: str, reason=Reason.CONTENT_REFUSED) -> None:
    """Let notifications fail. Each gets a dead letter with the same id."""
    await caster.report([{"id": one} for one in ids], Status.FAILED, reason)
    failed = "select bool_and(status = 'failed') from notifications where id = any($1::uuid[])"
    await eventually(lambda: admin.fetchval(failed, ids))
    await admin.executemany(LETTER, [(one,) for one in ids])


async def failed(caster: Caster, audience: Audience, admin, count=1, **options) -> tuple[str, list[str]]:
    """A finished broadcast, and its notifications, which have all failed."""
    await audience.fill(*people(count, name="Ada"))
    broadcast_id = await caster.send(audience, **options)
    ids = [one["id"] for one in await caster.created(broadcast_id, count)]
    await fail(caster, admin, *ids)
    await caster.wait_for(broadcast_id, "finished")
    return broadcast_id, ids


async def job(caster: Caster, ids: list[str], *, foreseen=True, **options) -> list[str]:
    """Replay dead letters in a job that does what its dry run says. Returns new ids, or codes of errors."""
    path, body = "/v1/dead-letters/replays", {"filter": {"ids": ids}, **options}
    plan = (await caster.http.post(f"{path}/dry-run", json=body)).json()
    path += "/" + (await caster.http.post(path, json=body)).json()["id"]

    async def is_done() -> bool:
        return not (await caster.http.get(path)).json()["remaining"]

    await eventually(is_done)
    done = (await caster.http.get(path)).json()
    assert not foreseen or (done["replayed"], done["skipped"]) == (plan["replayable"], plan["skipped"])
    items = (await caster.http.get(f"{path}/items")).json()["items"]
    return [one["notification_id"] or one["outcome"] for one in items]


async def resend(caster: Caster, entry_point: str, original: str, **options) -> str:
    """Send a notification again. Returns the new id, or the code of the error."""
    if entry_point == "job":
        return (await job(caster, [original], **options))[0]
    path = (
        f"/v1/notifications/{original}/repeat"
        if entry_point == "repeat"
        else f"/v1/dead-letters/{original}/replay"
    )
    found = (await caster.http.post(path, json=options)).json()
    return found.get("code") or found.get("id") or found["notification_id"]


async def read(caster: Caster, notification_id: str) -> dict:
    return (await caster.http.get(f"/v1/notifications/{notification_id}")).raise_for_status().json()


async def results(caster: Caster, **wanted) -> dict:
    counts = (await caster.http.get("/v1/results", params=wanted)).json()["counts"]
    return {name: counts[name] for name in ("total", "sent", "failed", "skipped") if counts[name]}


@ENTRY_POINTS
async def test_correction_and_counts(caster: Caster, audience: Audience, admin, entry_point):
    """The corrected text is sent, also by the repeat of a replay, and the recipient counts once."""
    broadcast_id, (first,) = await failed(caster, audience, admin)
    second = await resend(caster, "replay", first)
    await fail(caster, admin, second)
    await caster.wait_for(broadcast_id, "finished", people=1, failed=1)
    assert (await caster.http.get(f"/v1/dead-letters/{second}")).json()["broadcast_id"] == broadcast_id
    assert (await caster.edit(broadcast_id, notification=FIXED)).is_success
    third = await resend(caster, entry_point, second)
    assert "There is news" in await admin.fetchval(MESSAGE, UUID(third))
    assert (await read(caster, third))["replay_of"] == second
    await caster.wait_for(broadcast_id, "running", people=1, waiting=1, failed=0)
    assert await resend(caster, "repeat", first) == "already_sent"
    await caster.send_all(broadcast_id)
    (recipient,) = await caster.recipients(broadcast_id)
    assert (recipient["id"], recipient["outcome"], recipient["revision"]) == (third, "sent", 2)
    assert await results(caster, broadcast_id=broadcast_id) == {"total": 1, "sent": 1}
    assert (await caster.http.get(f"/v1/dead-letters/{second}")).json()["replayed_as"] == [third]


@ENTRY_POINTS
async def test_pause_stop_and_retention(caster: Caster, audience: Audience, admin, entry_point):
    """A broadcast that is paused, stopped, redacted or deleted sends nothing, not even with `again`."""
    broadcast_id, (first, second) = await failed(caster, audience, admin, 2)
    await resend(caster, entry_point, first)
    await caster.change(broadcast_id, "pause")
    assert await resend(caster, entry_point, second, again=True) == "broadcast_paused"
    await caster.http.delete(f"/v1/broadcasts/{broadcast_id}")
    assert await resend(caster, entry_point, second, again=True) == "broadcast_ended"
    await caster.wait_for(broadcast_id, "stopped", people=2, failed=1, skipped=1)
    redact = "update broadcasts set status = 'finished', message = '{}' where id = $1"
    await admin.execute(redact, UUID(broadcast_id))
    assert await resend(caster, entry_point, second, again=True) == "redacted_broadcast"
    await admin.execute("delete from broadcasts where id = $1", UUID(broadcast_id))
    assert await resend(caster, entry_point, second, again=True) == "broadcast_ended"


async def test_reason_of_a_cancelled_replay(caster: Caster, audience: Audience, admin):
    """The recipient has the reason under which the progress counts it."""
    broadcast_id, (first,) = await failed(caster, audience, admin)
    replay = await resend(caster, "replay", first)
    (await caster.http.post(f"/v1/notifications/{replay}/cancel", json={})).raise_for_status()
    await caster.wait_for(broadcast_id, "finished", skipped=1)
    assert [one["reason"] for one in await caster.recipients(broadcast_id)] == ["cancelled"]


async def test_notification_that_a_pause_replaced(caster: Caster, audience: Audience):
    """It is only repeated with `again`, and it does not count in the results of its template."""
    template_id = f"{audience.id}-news"
    template = {
        "id": template_id,
        "category": "marketing",
        "content": {"en": {"email": {"subject": "News", "text": "News"}}},
    }
    (await caster.http.post("/v1/templates", json=template)).raise_for_status()
    await audience.fill(*people(1))
    broadcast_id = await caster.send(audience, notification={"template_id": template_id, "content": None})
    (old,) = await caster.created(broadcast_id, 1)
    await caster.change(broadcast_id, "pause")
    await caster.created(broadcast_id, 0)
    assert await resend(caster, "repeat", old["id"]) == "already_sent"
    assert await resend(caster, "repeat", old["id"], again=True) == "broadcast_paused"
    await caster.change(broadcast_id, "resume")
    await caster.send_all(broadcast_id)
    assert await resend(caster, "repeat", old["id"]) == "already_sent"
    assert await results(caster, template_id=template_id) == {"total": 1, "sent": 1}


async def test_template_version_and_person(caster: Caster, audience: Audience, admin):
    """A replay keeps the broadcast's version until a correction, which may need the user's details."""
    template_id = f"{audience.id}-news"
    content = {"en": {"email": {"subject": "May", "text": "News"}}}
    (
        await caster.http.post(
            "/v1/templates", json={"id": template_id, "category": "marketing", "content": content}
        )
    ).raise_for_status()
    notification = {"template_id": template_id, "content": None}
    broadcast_id, (first, second, third) = await failed(caster, audience, admin, 3, notification=notification)
    content["en"]["email"]["subject"] = "June, {{ person.name }}"
    (await caster.http.put(f"/v1/templates/{template_id}", json={"content": content})).raise_for_status()
    for entry_point, original in (("replay", first), ("repeat", second)):
        assert (await read(caster, await resend(caster, entry_point, original)))["template_version"] == 1
    await caster.send_all(broadcast_id)
    assert (await caster.edit(broadcast_id, template_version=None)).is_success
    message = msgspec.json.decode(await admin.fetchval(MESSAGE, UUID(await resend(caster, "replay", third))))
    assert (message["template_version"], message["variables"]["person"]["name"]) == (2, "Ada")


@pytest.mark.parametrize(
    ("entry_point", "edit", "name"),
    [
        *((entry_point, None, "Ada King") for entry_point in ("repeat", "replay", "job")),
        ("replay", {"month": "June"}, "Ada King"),
        ("replay", {"person": {"name": "Countess"}}, "Countess"),
    ],
)
async def test_present_person(*, caster: Caster, audience: Audience, admin, entry_point, edit, name):
    """The user's details are read again, unless an edit of the dead letter has changed them."""
    template_id = f"{audience.id}-news"
    content = {"en": {"email": {"subject": "{{ month }}", "text": "Hello {{ person.name }}"}}}
    (
        await caster.http.post(
            "/v1/templates", json={"id": template_id, "category": "marketing", "content": content}
        )
    ).raise_for_status()
    notification = {"template_id": template_id, "variables": {"month": "May"}, "content": None}
    _, (first,) = await failed(caster, audience, admin, notification=notification)
    user_id = (await read(caster, first))["user_id"]
    (await caster.http.patch(f"/v1/users/{user_id}", json={"name": "Ada King"})).raise_for_status()
    if edit:
        (await caster.http.patch(f"/v1/dead-letters/{first}", json={"variables": edit})).raise_for_status()
    message = msgspec.json.decode(
        await admin.fetchval(MESSAGE, UUID(await resend(caster, entry_point, first)))
    )
    assert message["variables"]["person"]["name"] == name


@pytest.mark.parametrize("entry_point", ["replay", "job"])
async def test_edited_dead_letter(caster: Caster, audience: Audience, admin, entry_point):
    """Edits are sent, unless the broadcast was corrected after the text that they change."""
    broadcast_id, (first, second) = await failed(caster, audience, admin, 2)
    edit = {"content": {"email": {"subject": "News", "text": "Edited"}}}
    for one in (first, second):
        (await caster.http.patch(f"/v1/dead-letters/{one}", json=edit)).raise_for_status()
    assert "Edited" in await admin.fetchval(MESSAGE, UUID(await resend(caster, entry_point, first)))
    await caster.send_all(broadcast_id)
    assert (await caster.edit(broadcast_id, notification=FIXED)).is_success
    assert await resend(caster, entry_point, second) == "broadcast_changed"


async def test_repeat_of_an_edited_dead_letter(caster: Caster, audience: Audience, admin):
    """It has the edits, or the broadcast's text if that was corrected since."""
    broadcast_id, (first, second) = await failed(caster, audience, admin, 2)
    edit = {"content": {"email": {"subject": "News", "text": "Edited"}}}
    for one in (first, second):
        (await caster.http.patch(f"/v1/dead-letters/{one}", json=edit)).raise_for_status()
    assert "Edited" in await admin.fetchval(MESSAGE, UUID(await resend(caster, "repeat", first)))
    await caster.send_all(broadcast_id)
    assert (await caster.edit(broadcast_id, notification=FIXED)).is_success
    repeated = await admin.fetchval(MESSAGE, UUID(await resend(caster, "repeat", second)))
    assert FIXED["content"]["email"]["text"] in repeated


async def test_speed_and_warm_up(caster: Caster, audience: Audience, admin):
    """Replays are spread at the broadcast's speed, and use up the quota of its warm-up."""
    broadcast_id, ids = await failed(caster, audience, admin, 4, warm_up={"limit": 4})
    assert await resend(caster, "repeat", ids[0]) == "warm_up_used"
    assert (await caster.edit(broadcast_id, per_second=1, warm_up={"limit": 7})).is_success
    *made, last = sorted(await job(caster, ids))
    times = await admin.fetch("select send_at, replay_of::text from notifications where id = any($1)", made)
    first, _, third = sorted(one["send_at"] for one in times)
    assert (third - first, last) == (timedelta(seconds=2), "warm_up_used")
    (left,) = set(ids) - {one["replay_of"] for one in times}
    assert await resend(caster, "replay", left) == "warm_up_used"


@ENTRY_POINTS
async def test_unknown_outcome(caster: Caster, audience: Audience, admin, entry_point):
    """You can resend a notification that may have arrived, but not an earlier one in its place."""
    await audience.fill(*people(1))
    (one,) = await caster.created(await caster.send(audience), 1)
    await fail(caster, admin, one["id"], reason=Reason.OUTCOME_UNKNOWN)
    second = str(UUID(await resend(caster, entry_point, one["id"])))
    await fail(caster, admin, second, reason=Reason.OUTCOME_UNKNOWN)
    assert await resend(caster, "repeat", one["id"]) == "already_sent"
    assert UUID(await resend(caster, entry_point, second))


async def test_address_that_was_passed_on(caster: Caster, audience: Audience):
    """A skipped notification needs `again` if another user has got the broadcast at its address."""
    await audience.fill(*people(1) * 2)
    broadcast_id = await caster.send(audience)
    (capped,) = await caster.created(broadcast_id, 1)
    await caster.report([capped], Status.SUPPRESSED, Reason.FREQUENCY_CAPPED)
    await caster.report((await caster.created(broadcast_id, 2))[:1])
    await caster.wait_for(broadcast_id, "finished", sent=1, skipped=1)
    assert await resend(caster, "repeat", capped["id"]) == "already_sent"
    assert UUID(await resend(caster, "repeat", capped["id"], again=True))
    await caster.wait_for(broadcast_id, "running", people=2, sent=1, waiting=1)


@pytest.mark.parametrize("once_per", ["address", "person"])
async def test_users_who_move_to_one_address(caster: Caster, audience, admin, world, once_per):
    """The first replay to a new address holds it, also against the others of the same job."""
    _, ids = await failed(caster, audience, admin, 3, once_per=once_per)
    moved = {"email": fresh_address()}
    for one in ids:
        path = f"/users/{(await read(caster, one))['user_id']}"
        (await world.users.http.patch(path, json=moved)).raise_for_status()
    outcomes = [*await job(caster, ids[:2], foreseen=False), await resend(caster, "replay", ids[2])]
    assert outcomes.count("already_sent") == (2 if once_per == "address" else 0)


async def test_simultaneous_requests(caster: Caster, audience: Audience, admin):
    """Two repeats, a replay and a retry at the same moment create one notification."""
    broadcast_id, (first,) = await failed(caster, audience, admin)
    entry_points = (resend(caster, entry_point, first) for entry_point in ("repeat", "repeat", "replay"))
    await asyncio.gather(*entry_points, caster.change(broadcast_id, "retry"))
    await caster.send_all(broadcast_id)
    user_id = (await read(caster, first))["user_id"]
    assert await admin.fetchval("select count(*) from notifications where user_id = $1", user_id) == 2


@pytest.mark.parametrize("change", ["correction", "stop"])
async def test_extra_copy(caster: Caster, audience: Audience, change):
    """The repeat of a sent notification does not count in the progress, and is withdrawn with the text."""
    await audience.fill(*people(1 if change == "correction" else 2))
    broadcast_id = await caster.send(audience)
    sent, *_ = await caster.created(broadcast_id, 1 if change == "correction" else 2)
    await caster.report([sent])
    await caster.wait_for(broadcast_id, "finished" if change == "correction" else "running", sent=1)
    copy = await resend(caster, "repeat", sent["id"])
    assert (await caster.read(broadcast_id))["progress"]["sent"] == 1
    if change == "correction":
        assert (await caster.edit(broadcast_id, notification=FIXED)).is_success
    else:
        await caster.http.delete(f"/v1/broadcasts/{broadcast_id}")

    async def is_cancelled() -> bool:
        return (await read(caster, copy))["status"] == "cancelled"

    await eventually(is_cancelled)


async def test_replay_of_an_earlier_release(caster: Caster, audience: Audience, admin):
    """A replay that only names its original keeps others from being sent, and follows the broadcast."""
    broadcast_id, (first,) = await failed(caster, audience, admin)
    second = (await repeat_outside(admin, first))["id"]
    assert await resend(caster, "repeat", first) == "already_sent"
    assert (await caster.change(broadcast_id, "retry/dry-run"))["left_out"] == {"already_repeated": 1}
    await fail(caster, admin, second)
    await caster.wait_for(broadcast_id, "finished")
    assert (await caster.edit(broadcast_id, notification=FIXED)).is_success
    third = await resend(caster, "job", second)
    assert "There is news" in await admin.fetchval(MESSAGE, UUID(third))
    assert [one["id"] for one in await caster.recipients(broadcast_id)] == [third]


async def test_retry_after_a_new_address(caster: Caster, audience: Audience, world: World):
    """A retry includes a user whose address has bounced only if the user has another one."""
    two = people(2)
    addresses = dict(zip(await audience.join(*two), (one["email"] for one in two), strict=True))
    broadcast_id = await caster.send(audience)
    moved, _ = made = await caster.created(broadcast_id, 2)
    for one in made:
        await caster.report([one], Status.BOUNCED, Reason.HARD_BOUNCE, addresses[one["user_id"]].upper())
    await caster.wait_for(broadcast_id, "finished", failed=2)
    response = await world.users.http.patch(f"/users/{moved['user_id']}", json={"email": fresh_address()})
    assert response.is_success, response.text
    retry = await caster.change(broadcast_id, "retry")
    assert (retry["recipients"], retry["left_out"]) == (1, {"hard_bounce": 1})
    await caster.send_all(broadcast_id)
    assert [one["user_id"] for one in await caster.recipients(broadcast_id, outcome="sent")] == [
        moved["user_id"]
    ]


async def test_broadcasts_of_a_user(caster: Caster, audience: Audience):
    """The list of a user's broadcasts shows the same outcome as the list of recipients."""
    (shared,) = people(1)
    ids = await audience.join(shared, shared, *people(1))
    broadcast_id = await caster.send(audience, warm_up={"limit": 1})
    await caster.report(await caster.created(broadcast_id, 1))
    await caster.wait_for(broadcast_id, sent=1, waiting=1, skipped=1, complete=True)
    (other,) = await audience.join(*people(1))

    async def of(user_id: str) -> list[dict]:
        found = (await caster.http.get("/v1/broadcasts", params={"user_id": user_id})).json()["broadcasts"]
        return [one["recipient"] for one in found]

    for _ in ("running", "stopped"):
        listed = {one["user_id"]: [one] for one in await caster.recipients(broadcast_id)}
        assert {one: await of(one) for one in ids} == listed
        await caster.http.delete(f"/v1/broadcasts/{broadcast_id}")
    assert await of(other) == []
