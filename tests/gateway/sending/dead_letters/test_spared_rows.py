"""Replays, edits and repeats leave other dead letters, other jobs and the claims of other gateways alone.

The gateway only runs the jobs that a test names, so each step has committed when the test looks.
"""
# ruff: noqa: S608 - the tests format only their own constants into statements

import asyncio
from datetime import datetime, timedelta

import pytest

from gateway.sending.dead_letters.letters import DEAD_LETTERS
from gateway.sending.spared import after_updates, unchanged
from support.locks import until_waiting

pytestmark = pytest.mark.expensive

LETTER = """
insert into dead_letters
    (id, fingerprint, notification_id, user_id, queue, reason, detail, body, headers, recorded_at)
select id, uuid_send(id), id, user_id, 'email.queue', 'content_refused', '',
    convert_to(message::text, 'utf8'), '{}', accepted_at
from notifications where id = $1
"""
OF_JOBS = ("replay_jobs.id", "replay_items.job_id")
TOMORROW = "now() + interval '1 day'"


@pytest.fixture
def add_letters(letters, admin):
    """Stores dead letters, each with the id of its notification; returns them, oldest first."""

    async def add(count):
        for _ in range(count):
            body = letters.new_body(user_id=letters.user_id)
            sent = await letters.gateway.post("/v1/notifications", json=body)
            await admin.execute(LETTER, sent.json()["id"])
        return (await letters.all())[:count][::-1]

    return add


async def replay_counts(letters):
    return [len(one["replayed_as"]) for one in reversed(await letters.all())]


async def test_job_spares_other_jobs(letters, add_letters, admin):
    """Running and cancelling jobs touch none that is cancelled or not due, even with the same letters."""
    *shared, _ = await add_letters(3)
    cancelled = await letters.cancel(await letters.start())
    waiting = await letters.start()
    await admin.execute(f"update replay_jobs set due_at = {TOMORROW} where id = $1", waiting["id"])
    async with unchanged(admin, [cancelled["id"], waiting["id"]], *OF_JOBS):
        await letters.cancel(cancelled)
        await letters.cancel(await letters.start())
        job = await letters.start(rate=1_000, filter={"ids": [one["id"] for one in shared]})
        for _ in ("replay", "complete"):
            await admin.execute("update replay_jobs set due_at = now() where id = $1", job["id"])
            await letters.gateway.run("replays")
    assert ((await letters.job(job))["state"], await replay_counts(letters)) == ("completed", [1, 1, 0])


async def test_job_spares_finished_and_claimed_letters(letters, add_letters, admin):
    """A gateway only takes those that are open, and does not complete the job before the others are done."""
    finished, claimed, abandoned, _ = await add_letters(4)
    job = await letters.start(rate=1_000, again=True)
    for letter, change in (
        (finished, "outcome = 'already_expired'"),
        (claimed, f"leased_until = {TOMORROW}"),
        (abandoned, "leased_until = now()"),
    ):
        await admin.execute(f"update replay_items set {change} where dead_letter_id = $1", letter["id"])
    async with unchanged(admin, [finished["id"], claimed["id"]], "replay_items.dead_letter_id"):
        for _ in ("replay", "try to complete"):
            await admin.execute("update replay_jobs set due_at = now() where id = $1", job["id"])
            await letters.gateway.run("replays")
    assert (await letters.cancel(job))["state"] == "cancelled"
    assert await replay_counts(letters) == [0, 0, 1, 1]


@pytest.mark.parametrize(
    "change",
    [
        "update replay_jobs set state = 'cancelled' where id = new.id",
        "update replay_items set outcome = 'replayed' where job_id = new.id",
    ],
    ids=["job is cancelled", "another gateway is faster"],
)
async def test_job_yields_to_a_later_change(letters, add_letters, admin, change):
    """A claimed dead letter is not replayed if it is no longer open in its own job."""
    await add_letters(1)
    other = await letters.start()
    await admin.execute(f"update replay_jobs set due_at = {TOMORROW} where id = $1", other["id"])
    await letters.start(again=True)
    async with after_updates(admin, "replay_jobs", change):
        await letters.gateway.run("replays")
    assert await replay_counts(letters) == [0]


async def test_edit_replay_and_repeat_spare_other_letters(letters, add_letters, admin):
    """The others keep their content, their replays and their secrets."""
    edited, kept, repeated = await add_letters(3)
    await admin.execute(f"insert into kept_secrets values ($1, {TOMORROW})", kept["id"])
    async with unchanged(admin, [kept["id"]], "dead_letters.id", "kept_secrets.notification_id"):
        (await letters.edit(edited, locale="de")).raise_for_status()
        (await letters.replay(edited)).raise_for_status()
        await letters.gateway.post(f"/v1/notifications/{repeated['id']}/repeat")
    assert await replay_counts(letters) == [1, 0, 1]


async def test_edit_yields_to_a_concurrent_one(letters, add_letters, admin):
    """An edit is rejected if the dead letter has changed while it was checked."""
    [letter] = await add_letters(1)
    async with admin.transaction():
        await admin.execute("update dead_letters set revision = revision + 1 where id = $1", letter["id"])
        editing = asyncio.create_task(letters.edit(letter, locale="de"))
        await until_waiting(admin, "update dead_letters set edits")
    assert (await editing).json().get("code") == "dead_letter_changed"


async def test_discarding_keeps_to_the_exact_times(letters, add_letters, admin):
    """Dead letters from just before `since`, from `until` on, and of other users stay."""
    before, meant, after, foreign = await add_letters(4)
    since = datetime.fromisoformat(meant["recorded_at"])
    until = since + timedelta(microseconds=1)
    for letter, at in ((before, since - timedelta(microseconds=1)), (after, until)):
        await admin.execute("update dead_letters set recorded_at = $2 where id = $1", letter["id"], at)
    wanted = {"user_id": letters.user_id, "since": since.isoformat(), "until": until.isoformat()}
    move = "update dead_letters set user_id = 'other', recorded_at = $2 where id = $1"
    await admin.execute(move, foreign["id"], since)
    assert (await letters.gateway.delete(DEAD_LETTERS, params=wanted)).json() == {"discarded": 1}
    assert [one["id"] for one in await letters.all()] == [after["id"], before["id"]]


async def test_provider_is_noted_once_reports_are_in(letters, add_letters, admin):
    """A new dead letter may still get its report, and a noted provider outlasts the timeline."""
    old, noted, new = ids = [one["id"] for one in await add_letters(3)]
    age = "update dead_letters set recorded_at = now() - interval '1 day', last_provider = $2 where id = $1"
    await admin.executemany(age, [(old, None), (noted, "smtp")])
    async with unchanged(admin, [noted, new], "dead_letters.id"):
        await letters.gateway.run("dead_letter_providers")
    providers = "select array_agg(last_provider order by id) from dead_letters where id = any($1)"
    assert await admin.fetchval(providers, ids) == ["", "smtp", None]
