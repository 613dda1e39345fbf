"""Work on a broadcast leaves other broadcasts, other recipients and the claims of other gateways alone.

The gateway only runs the jobs that a test names, so each step has committed when the test looks.
"""
# ruff: noqa: S608 - the tests format only their own constants into statements

import asyncio
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass
from uuid import UUID, uuid4

import asyncpg
import pytest

from gateway.conftest import step
from gateway.keys import add_key
from gateway.sending.broadcasts.conftest import NEWS, Audience, Caster, people
from gateway.sending.broadcasts.test_addresses import move
from gateway.sending.broadcasts.test_drafts import PATH as DRAFTS
from gateway.sending.broadcasts.test_drafts import source
from gateway.sending.broadcasts.test_editing import FIXED
from gateway.sending.broadcasts.test_halting import TOMORROW
from gateway.sending.broadcasts.test_receivers import got, members
from gateway.sending.broadcasts.test_repeats import LETTER, read, resend
from gateway.sending.broadcasts.test_revoked_keys import Key, add_replay_job
from gateway.sending.spared import after_updates, unchanged
from support.locks import until_waiting
from support.servers import open_schema
from support.world import fresh_address
from tidings.contracts.audiences import MAX_RECEIVERS
from tidings.contracts.claims import CLAIMS_PATH, HALTED_PATH
from tidings.contracts.codes import Reason, Status
from tidings.delivery.ledger.store import open_ledger
from tidings.gateway.history.tracking.store import TrackingStore
from tidings.gateway.notifications.callbacks.recorder import CallbackRecorder
from tidings.gateway.notifications.callbacks.store import EndpointStore
from tidings.gateway.notifications.callbacks.subscriptions import Subscriptions
from tidings.gateway.notifications.states import NotificationStates
from tidings.kit.redis.cache import open_redis

pytestmark = pytest.mark.expensive

JOBS = ("broadcast_listing", "broadcast_halting", "broadcast_replacing", "broadcast_sending")
OF_BROADCASTS = (
    "broadcasts.id",
    "broadcast_recipients.broadcast_id",
    "broadcast_revisions.broadcast_id",
    "notifications.broadcast_id",
    "receiver_copies.broadcast_id",
)
REFUSED = (Status.FAILED, Reason.CONTENT_REFUSED)
CAPPED = (Status.SUPPRESSED, Reason.FREQUENCY_CAPPED)
DAY = "interval '1 day'"


@dataclass(frozen=True)
class Stepper(Caster):
    """Works on one broadcast at a time. The others are not due before tomorrow."""

    admin: asyncpg.Connection
    tracking: TrackingStore

    async def update(self, broadcast_id, changes):
        await self.admin.execute(f"update broadcasts set {changes} where id = $1", broadcast_id)

    async def advance(self, broadcast_id, *jobs):
        """Let jobs do all that a broadcast has to do now; returns its notifications by user."""
        # Null stays null.
        times = "due_at = {0} + 0 * (due_at - now()), replacing_at = {0} + 0 * (replacing_at - now())"
        await self.update(broadcast_id, times.format("now()"))
        await self.http.run(*jobs or JOBS)
        await self.update(broadcast_id, times.format(f"now() + {DAY}"))
        return {one["user_id"]: one for one in await self.notifications(broadcast_id)}

    async def start(self, audience, *jobs, **changed):
        """Send a broadcast and advance it; returns its id and its notifications by user."""
        broadcast_id = await self.send(audience, **changed)
        return broadcast_id, await self.advance(broadcast_id, *jobs)

    async def report(self, notifications, status=Status.SENT, reason=None):
        await self.tracking.track([step(UUID(one["id"]), status, reason=reason) for one in notifications])

    async def call(self, method, path, body=None):
        response = (await self.http.request(method, path, json=body)).raise_for_status()
        return response.json() if response.content else None

    async def due_now(self, broadcast_id, *user_ids):
        """Let only these of the pending recipients be due."""
        statement = f"""
            update broadcast_recipients set due_at = now() + {DAY} * (user_id <> all($2))::int
            where broadcast_id = $1 and due_at is not null
        """
        await self.admin.execute(statement, broadcast_id, user_ids)

    async def outcomes(self, broadcast_id):
        """The reason, or otherwise the outcome, of each recipient."""
        found = await self.recipients(broadcast_id)
        rows = "select count(*) from broadcast_recipients where broadcast_id = $1"
        assert await self.admin.fetchval(rows, broadcast_id) == len(found)
        return {one["user_id"]: one["reason"] or one["outcome"] for one in found}

    @asynccontextmanager
    async def sparing(self, *broadcast_ids):
        """Fail if the block changes any row of these broadcasts."""
        async with unchanged(self.admin, broadcast_ids, *OF_BROADCASTS):
            yield


@pytest.fixture(scope="module")
async def caster(open_gateway, world, settings, admin):
    async with (
        open_redis(world.cache_url) as redis,
        open_ledger(redis),  # marks the ledger as used by a worker
        open_gateway(cache_url=world.cache_url) as http,
        open_schema(settings.database_url, "gateway", pool_size=1) as database,
    ):
        recorder = CallbackRecorder(Subscriptions(EndpointStore(database)), lambda: None)
        yield Stepper(http, None, admin, TrackingStore(NotificationStates(database, recorder)))


@pytest.fixture(autouse=True)
async def _delete_the_work(caster):
    yield
    await caster.admin.execute("delete from broadcasts; delete from broadcast_dry_runs")


@pytest.fixture
async def strangers(world, audience):
    """A second empty audience."""
    name = f"{audience.id}-strangers"
    body = {"name": name, "filter": {"field": "attributes.group", "is": name}}
    (await world.users.http.put(f"/audiences/{name}", json=body)).raise_for_status()
    return Audience(world, name)


async def test_life_of_a_broadcast_spares_the_others(caster, audience, strangers, admin):
    """No step from the start to the stop touches an earlier or later broadcast, even to the same users."""
    ada, bo, cy = await audience.join(*people(3))
    await strangers.fill(*people(1))
    warm_up = {"limit": 100}
    earlier, theirs = await caster.start(audience, warm_up=warm_up)
    await caster.report([theirs[ada]], *REFUSED)
    await admin.execute(LETTER, theirs[ada]["id"])
    finished, done = await caster.start(strangers)
    await caster.report(done.values(), *REFUSED)
    await caster.advance(finished)
    listed, _ = await caster.start(strangers, "broadcast_listing")
    ours = await caster.send(audience, send_at=TOMORROW, warm_up=warm_up, per_second=1_000)
    later, _ = await caster.start(audience)
    await caster.change(later, "pause")
    await caster.advance(later)
    await caster.edit(later, notification=FIXED)
    await caster.update(later, f"replacing_at = now() + {DAY}")
    scheduled = await caster.send(audience, send_at=TOMORROW)
    others = {
        earlier: "running",
        finished: "finished",
        listed: "running",
        scheduled: "scheduled",
        later: "paused",
    }
    assert {one: (await caster.read(one))["status"] for one in others} == others
    assert await caster.outcomes(earlier) == {ada: "content_refused", bo: "waiting", cy: "waiting"}

    async with (
        caster.sparing(*others),
        unchanged(admin, [theirs[ada]["id"]], "dead_letters.id"),
    ):
        await caster.update(ours, "listing_at = now()")
        made = await caster.advance(ours)
        await caster.report([made[bo]])
        await caster.report([made[ada], made[cy]], *REFUSED)
        await caster.advance(ours)
        assert UUID(await resend(caster, "repeat", made[cy]["id"]))
        assert await caster.outcomes(ours) == {ada: "content_refused", bo: "sent", cy: "waiting"}
        async with unchanged(admin, [made[bo]["id"]], "notifications.id"):
            assert (await caster.change(ours, "retry"))["recipients"] == 1
            await caster.http.run("broadcast_retrying")
            await caster.advance(ours)
            await caster.change(ours, "pause")
            assert (await caster.advance(ours)).keys() == {bo}
            assert (await caster.edit(ours, notification=FIXED)).is_success
            await caster.change(ours, "resume")
            made = await caster.advance(ours)
            await caster.call("POST", f"/v1/notifications/{made[ada]['id']}/cancel")
            await caster.call("DELETE", f"/v1/broadcasts/{ours}")
            await caster.advance(ours)
    assert await caster.outcomes(ours) == {ada: "cancelled", bo: "sent", cy: "cancelled"}
    assert (await caster.read(ours))["finished_at"]


@pytest.mark.parametrize(
    ("job", "state"),
    [
        ("listing", "status = 'paused', started_at = null, listing_at = now()"),
        ("listing", "status = 'stopped', listing_at = now()"),
        ("sending", "status = 'paused', due_at = now()"),
        ("halting", "due_at = now()"),
        ("halting", "status = 'paused'"),
    ],
)
async def test_jobs_spare_broadcasts_in_other_states(caster, audience, job, state):
    """A job takes a broadcast only in the job's own states, and not while another gateway has claimed it."""
    await audience.fill(*people(1))
    broadcast_id, _ = await caster.start(audience, "broadcast_listing")
    await caster.update(broadcast_id, state)
    async with caster.sparing(broadcast_id):
        await caster.http.run(f"broadcast_{job}")


@pytest.mark.parametrize(
    ("status", "actions"),
    [
        ("running", ["resume"]),
        ("paused", ["pause"]),
        ("stopped", ["pause", "resume", "stop"]),
        ("finished", ["pause", "resume", "stop"]),
    ],
)
async def test_requests_spare_broadcasts_in_other_states(caster, audience, status, actions):
    """A pause, a resume or a stop changes nothing if it cannot follow the broadcast's state."""
    broadcast_id = await caster.send(audience, send_at=TOMORROW)
    await caster.update(broadcast_id, f"status = '{status}'")
    path = f"/v1/broadcasts/{broadcast_id}"
    async with caster.sparing(broadcast_id):
        for action in actions:
            request = caster.http.delete(path) if action == "stop" else caster.http.post(f"{path}/{action}")
            response = await request
            assert response.is_success or response.json()["code"] == "broadcast_ended"


@pytest.mark.parametrize("change", ["listed_after = id", "listing_at = null", "status = 'stopped'"])
async def test_listing_yields_to_a_later_change(caster, audience, admin, change):
    """A part of the audience is not stored if another gateway was faster, or the broadcast was stopped."""
    await audience.fill(*people(1))
    broadcast_id = await caster.send(audience)
    async with after_updates(admin, "broadcasts", f"update broadcasts set {change}"):
        await caster.http.run("broadcast_listing")
    assert await caster.recipients(broadcast_id) == []


@pytest.mark.parametrize("change", ["listing_at = null", f"listed_after = id, listing_at = now() + {DAY}"])
async def test_listing_that_waits_spares_other_listings(caster, audience, strangers, admin, change):
    """Waiting for the receivers of another broadcast moves no other start, nor a listing that has gone on."""
    halting, _ = await caster.start(strangers, "broadcast_listing")
    await caster.call("PUT", f"/v1/audiences/{audience.id}", {"name": "Got it", "filter": got(halting)})
    await caster.update(halting, f"status = 'paused', updated_at = now() + {DAY}")
    scheduled = await caster.send(audience, send_at=TOMORROW)
    ours = await caster.send(audience)
    faster = f"update broadcasts set {change} where id = new.id and old.started_at is null"
    async with caster.sparing(halting, scheduled), after_updates(admin, "broadcasts", faster):
        await caster.http.run("broadcast_listing")
    is_soon = f"select listing_at < now() + {DAY} / 2 from broadcasts where id = $1"
    assert not await admin.fetchval(is_soon, ours)


@asynccontextmanager
async def during_a_step(caster, broadcast_id):
    """Run the block after a step of sending has checked its recipients, and before it creates anything."""
    await caster.update(broadcast_id, f"due_at = now() - {DAY}")
    async with caster.admin.transaction():
        await caster.admin.execute("select from broadcasts where id = $1 for update", broadcast_id)
        sending = asyncio.create_task(caster.http.run("broadcast_sending"))
        await until_waiting(caster.admin, "as complete from broadcasts")
        yield
    await sending


@pytest.mark.parametrize("change", ["status = 'paused'", f"due_at = now() + {DAY}"])
async def test_sending_yields_to_a_later_change(caster, audience, change):
    """A step creates nothing if its broadcast was paused or postponed while it checked the recipients."""
    await audience.fill(*people(1))
    (broadcast_id, _), (other, _) = [await caster.start(audience, "broadcast_listing") for _ in range(2)]
    await caster.update(other, "due_at = now()")
    async with during_a_step(caster, broadcast_id):
        await caster.update(broadcast_id, change)
    assert await caster.notifications(broadcast_id) == []


async def test_sending_yields_to_a_correction(caster, audience):
    """A step does not send the content that it has read if the broadcast was corrected since."""
    await audience.fill(*people(1))
    broadcast_id, _ = await caster.start(audience, "broadcast_listing")
    async with during_a_step(caster, broadcast_id):
        await caster.update(broadcast_id, """round = round + 1, message = message || '{"locale": "de"}'""")
    assert [one["locale"] for one in await caster.notifications(broadcast_id)] == ["de"]


async def test_shared_addresses_belong_to_one_broadcast(caster, audience, strangers):
    """Only the address that got nothing is passed on, whatever other broadcasts have sent there."""
    unused, used, foreign = people(3)
    await strangers.fill(*[unused, used, foreign] * 2)
    capped, sent, heir, duplicate = await audience.join(*[unused, used] * 2)
    earlier, _ = await caster.start(strangers)
    ours, made = await caster.start(audience)
    later, theirs = await caster.start(audience)
    await caster.report(theirs.values())
    await caster.report([made[capped]], *CAPPED)
    await caster.report([made[sent]])

    async with caster.sparing(earlier, later):
        await caster.report([(await caster.advance(ours))[heir]])
        await caster.advance(ours)
    assert (await caster.read(ours))["status"] == "finished"
    expected = {capped: "frequency_capped", sent: "sent", heir: "sent", duplicate: "same_address"}
    assert await caster.outcomes(ours) == expected
    noted = """
        select user_id::text, holder_notification::text from broadcast_recipients
        where broadcast_id = $1 and holder_notification is not null
    """
    assert [tuple(row) for row in await caster.admin.fetch(noted, ours)] == [(duplicate, made[sent]["id"])]


async def test_move_frees_only_the_old_address(caster, audience, world, admin):
    """If the holder of a shared address moves, the duplicates of other addresses stay skipped."""
    moving, holder, heir, duplicate = await audience.join(*people(2) * 2)
    broadcast_id, _ = await caster.start(audience, "broadcast_listing")
    await move(world, moving, fresh_address())
    async with unchanged(admin, [duplicate], "broadcast_recipients.user_id"):
        assert (await caster.advance(broadcast_id)).keys() == {moving, holder, heir}


async def test_erasure_spares_other_recipients(caster, audience, strangers, world, admin):
    """An erased user's address is passed on only in the broadcast that has not sent there, nor cancelled."""
    shared = people(2)
    erased, holder, heir, duplicate = await audience.join(*shared * 2)
    await strangers.fill(*shared * 2)
    foreign, _ = await caster.start(strangers)
    broadcasts = {name: await caster.start(audience) for name in ("capped", "cancelled", "sent")}
    notifications = {name: made[erased] for name, (_, made) in broadcasts.items()}
    await caster.report([notifications["capped"]], *CAPPED)
    await caster.call("POST", f"/v1/notifications/{notifications['cancelled']['id']}/cancel")
    await caster.report([notifications["sent"], *(made[holder] for _, made in broadcasts.values())])
    pending, _ = await caster.start(audience, "broadcast_listing")

    async with caster.sparing(foreign), unchanged(admin, [holder, duplicate], "broadcast_recipients.user_id"):
        await caster.erase(world, erased)
        await caster.http.run("apply_erasures")
    ids = {"pending": pending} | {name: broadcast_id for name, (broadcast_id, _) in broadcasts.items()}
    assert {name for name, one in ids.items() if await caster.recipients(one, reason="erased")} == {"pending"}
    assert (await caster.read(ids["sent"]))["progress"]["skipped"] == 2
    assert {name for name, one in ids.items() if heir in await caster.advance(one)} == {"pending", "capped"}


@pytest.mark.parametrize(
    ("outcome", "expected"),
    [(CAPPED, "waiting"), (REFUSED, "same_address"), ((Status.CANCELLED,), "same_address")],
)
async def test_merged_user_follows_this_broadcast(caster, audience, world, outcome, expected):
    """Only the other id's own notification in the same broadcast decides whether a merged user is skipped."""
    first, second, other = await audience.join(*people(3))
    ours, _ = await caster.start(audience, "broadcast_listing")
    await caster.due_now(ours, first, other)
    made = await caster.advance(ours)
    await caster.report([made[first]], *outcome)
    await caster.report([made[other]])
    later, theirs = await caster.start(audience)
    await caster.report([theirs[first]])
    await caster.report([theirs[second]], *REFUSED)
    await caster.change(later, "retry")
    await caster.update(later, f"due_at = now() + {DAY}")
    await world.merge_users(first, second)

    await caster.due_now(ours, second)
    async with caster.sparing(later):
        await caster.advance(ours)
    assert (await caster.outcomes(ours))[second] == expected


async def test_correction_spares_the_new_revision(caster, audience, admin):
    """A correction only cancels what waits from its broadcast's earlier revisions. A stop takes the rest."""
    ada, bo = await audience.join(*people(2))
    ours, made = await caster.start(audience, request_id=audience.id)
    # Another API key uses the same request id, for another audience with the same users.
    key = {"Authorization": f"Bearer {await add_key(admin, '*')}"}
    same = {"name": "Same", "filter": {"field": "audience", "is": audience.id}}
    await audience.world.users.http.put(f"/audiences/same-{audience.id}", json=same)
    body = {"request_id": audience.id, "audience": f"same-{audience.id}", "notification": FIXED}
    other = (await caster.http.post("/v1/broadcasts", json=body, headers=key)).json()["id"]
    theirs = await caster.advance(other)
    await caster.report([made[ada], *theirs.values()])
    sent_copy, old_copy = [await resend(caster, "repeat", made[ada]["id"], again=True) for _ in range(2)]
    await caster.report([{"id": sent_copy}])
    their_copy = await resend(caster, "repeat", theirs[ada]["id"])
    await caster.update(ours, "status = 'paused', round = round + 1")
    await caster.edit(ours, notification=FIXED)
    await caster.change(ours, "resume")
    new = (await caster.advance(ours))[bo]["id"]
    states = [(await read(caster, one))["status"] for one in (made[bo]["id"], old_copy, their_copy)]
    assert states == ["cancelled", "cancelled", "accepted"]
    new_copy = await resend(caster, "repeat", made[ada]["id"], again=True)
    revision = "insert into broadcast_revisions values ($1, 1, 9, '{}', null, now())"
    await admin.execute(revision, other)

    kept = [made[ada]["id"], sent_copy, their_copy, new, new_copy]
    async with unchanged(admin, kept, "notifications.id"):
        await caster.advance(ours, "broadcast_replacing")
    assert await admin.fetchval("select replacing_at from broadcasts where id = $1", ours) is None

    async with unchanged(admin, [sent_copy, their_copy], "notifications.id"):
        await caster.call("DELETE", f"/v1/broadcasts/{ours}")
        await caster.advance(ours)
    assert (await read(caster, new_copy))["status"] == "cancelled"


async def test_replacing_continues_after_another_correction(caster, audience, admin):
    """A correction that comes during the last check of an earlier one gets its own checks."""
    broadcast_id, _ = await caster.start(audience, "broadcast_listing")
    await caster.update(broadcast_id, "replacing_at = now()")
    async with after_updates(admin, "broadcasts", "update broadcasts set revision = revision + 1"):
        await caster.http.run("broadcast_replacing")
    assert await admin.fetchval("select replacing_at from broadcasts where id = $1", broadcast_id)


async def test_cancel_is_final_for_one_recipient(caster, audience, world, admin):
    """Cancelling skips no other recipient whom a pause made due, and does not count an erased one twice."""
    ada, bo, cy, erased = await audience.join(*people(4))
    earlier, _ = await caster.start(audience)
    ours, made = await caster.start(audience)
    later, _ = await caster.start(audience)
    async with caster.sparing(earlier, later), unchanged(admin, [bo], "broadcast_recipients.user_id"):
        await caster.call("POST", f"/v1/notifications/{made[ada]['id']}/cancel")
    await caster.change(ours, "pause")
    await caster.advance(ours)
    await caster.erase(world, erased)
    await caster.http.run("apply_erasures")
    for user_id in (bo, erased):
        await caster.call("POST", f"/v1/notifications/{made[user_id]['id']}/cancel")
    assert await caster.outcomes(ours) == {
        ada: "cancelled",
        bo: "cancelled",
        cy: "waiting",
        "erased": "erased",
    }


async def test_retry_keeps_within_its_range(caster, audience):
    """A retry that continues takes neither a failure that it has passed, nor one from after its start."""
    await audience.fill(*people(3))
    broadcast_id, made = await caster.start(audience)
    passed, due, late = sorted(made.values(), key=lambda one: one["id"])
    await caster.report(made.values(), *REFUSED)
    await caster.update(broadcast_id, f"retry_after = '{passed['id']}', retry_up_to = '{due['id']}'")
    assert (await caster.advance(broadcast_id, "broadcast_retrying")).keys() == {
        passed["user_id"],
        late["user_id"],
    }


async def test_retry_keeps_only_its_own_broadcast_running(caster, audience):
    """A broadcast does not finish between two steps of its retry, but another one does."""
    await audience.fill(*people(1))
    (retrying, first), (other, second) = [await caster.start(audience) for _ in range(2)]
    await caster.report([*first.values(), *second.values()])
    await caster.update(retrying, "retry_after = id, retry_up_to = id")
    for one in (retrying, other):
        await caster.advance(one)
    assert [(await caster.read(one))["status"] for one in (retrying, other)] == ["running", "finished"]


async def test_retry_spares_what_lies_between_failures(caster, audience, admin):
    """A notification between two failed ones keeps its place and its dead letter."""
    await audience.fill(*people(3))
    broadcast_id, made = await caster.start(audience)
    first, unknown, last = sorted(made.values(), key=lambda one: one["id"])
    await caster.report([first, last], *REFUSED)
    await caster.report([unknown], Status.FAILED, Reason.OUTCOME_UNKNOWN)
    await admin.execute(LETTER, unknown["id"])
    async with (
        unchanged(admin, [unknown["id"]], "dead_letters.id", "notifications.id"),
        unchanged(admin, [unknown["user_id"]], "broadcast_recipients.user_id"),
    ):
        assert (await caster.change(broadcast_id, "retry"))["recipients"] == 2


async def test_repeat_ignores_other_broadcasts(caster, audience, strangers, admin):
    """Their corrections, notifications and addresses do not stop the replay of an edited dead letter."""
    mailboxes = people(2)
    ada, bo = await audience.join(*mailboxes)
    await strangers.fill(*mailboxes)
    earlier, _ = await caster.start(strangers)
    ours, made = await caster.start(audience)
    later, theirs = await caster.start(audience)
    await caster.report([made[ada]], *REFUSED)
    await caster.report([made[bo], *theirs.values()])
    await admin.execute(LETTER, made[ada]["id"])
    await caster.call("PATCH", f"/v1/dead-letters/{made[ada]['id']}", {"content": FIXED["content"]})
    await admin.execute("insert into broadcast_revisions values ($1, 1, 1, '{}', null, now())", later)
    async with caster.sparing(earlier, later), unchanged(admin, [ours], "broadcasts.id"):
        replay = await resend(caster, "replay", made[ada]["id"])
    assert {one["id"] for one in await caster.notifications(ours)} == {replay, made[bo]["id"]}


async def test_automatic_pause_counts_only_new_refusals_of_its_broadcast(caster, audience):
    """Failures of another broadcast, with another reason, or from before a retry do not pause one."""
    await audience.fill(*people(11))
    broadcasts = [await caster.start(audience) for _ in range(3)]
    (failing, _), (unknown, _), (retried, _) = broadcasts
    for (_, made), reason in zip(
        broadcasts, (Reason.CONTENT_REFUSED, Reason.OUTCOME_UNKNOWN, Reason.RECIPIENT_REFUSED), strict=True
    ):
        await caster.report([*made.values()][1:], Status.FAILED, reason)
    await caster.report([*broadcasts[2][1].values()][:1], *REFUSED)
    await caster.change(retried, "retry")
    async with caster.sparing(unknown, retried):
        await caster.http.run("broadcast_watch")
    assert (await caster.change(failing, "pause"))["status_because"].startswith("10 of the first 10")
    await caster.change(failing, "resume")
    async with caster.sparing(failing):
        await caster.http.run("broadcast_watch")


async def test_counts_of_a_deleted_broadcast_are_dropped(caster, audience, admin):
    """They do not keep the counts of other broadcasts from being added up."""
    await audience.fill(*people(1))
    (deleted, _), (kept, _) = [await caster.start(audience, "broadcast_listing") for _ in range(2)]
    await admin.execute("delete from broadcasts where id = $1", deleted)
    await caster.http.run("broadcast_counts")
    assert await admin.fetchval("select count(*) from broadcast_changes") == 0
    assert (await caster.read(kept))["progress"]["waiting"] == 1


async def test_copying_receivers_spares_other_copies(caster, audience, strangers, admin):
    """A pass in several parts, which also starts again, has only the receivers of its own broadcast."""
    [ada] = await audience.join(*people(1))
    await strangers.fill(*people(1) * 2)
    (other, theirs), (ours, made) = [await caster.start(one) for one in (strangers, audience)]
    unnamed = await caster.send(audience, send_at=TOMORROW)
    await caster.report([*theirs.values(), made[ada]])
    await admin.execute(f"insert into receiver_copies values ($1, now() + {DAY})", other)
    async with caster.sparing(other, unnamed):
        name = f"{audience.id}-got"
        await caster.call("PUT", f"/v1/audiences/{name}", {"name": name, "filter": got(ours)})
        await admin.execute(
            """
            insert into broadcast_recipients (broadcast_id, user_id, skipped, shared_address)
            select $1, gen_random_uuid(), 'same_address', $1 from generate_series(1, $2)
            """,
            *(ours, MAX_RECEIVERS),
        )
        lost = "update receiver_copies set list = -1, counts = null, due_at = now() where broadcast_id = $1"
        await admin.execute(lost, ours)
        await caster.http.run("broadcast_receivers")
    assert await members(caster, name) == {ada}


async def start_dry_run(caster, audience, headers=None):
    body = {"audience": audience.id, "notification": {"channel": "email", "content": NEWS}}
    response = await caster.http.post("/v1/broadcasts/dry-runs", json=body, headers=headers)
    return response.raise_for_status().json()["id"]


async def test_dry_run_spares_the_others(caster, audience, admin):
    """Counting and deleting a dry run touch no other. Only a key's own running ones count as its limit."""
    key = {"Authorization": f"Bearer {await add_key(admin, '*')}"}
    others = [await start_dry_run(caster, audience, key) for _ in range(5)]
    await caster.http.run("broadcast_dry_run")
    others += [await start_dry_run(caster, audience, key) for _ in range(5)]
    await admin.execute(f"update broadcast_dry_runs set due_at = now() + {DAY}")
    async with unchanged(admin, others, "broadcast_dry_runs.id"):
        ours = await start_dry_run(caster, audience)
        await caster.http.run("broadcast_dry_run")
        assert (await caster.call("GET", f"/v1/broadcasts/dry-runs/{ours}"))["status"] == "finished"
        await admin.execute("update broadcast_dry_runs set due_at = now() where id = $1", ours)
        await caster.http.run("broadcast_dry_run")
    assert (await caster.http.get(f"/v1/broadcasts/dry-runs/{ours}")).status_code == 404


async def test_dry_run_yields_to_another_lease(caster, audience, admin):
    """A gateway stores no result after another one has taken the dry run over."""
    ours = await start_dry_run(caster, audience)
    taken = f"update broadcast_dry_runs set due_at = now() + {DAY}"
    async with after_updates(admin, "broadcast_dry_runs", taken):
        await caster.http.run("broadcast_dry_run")
    assert (await caster.call("GET", f"/v1/broadcasts/dry-runs/{ours}"))["status"] == "running"


async def published_draft(caster):
    draft = await caster.call("POST", DRAFTS, {"values": {}})
    await caster.call("POST", f"{DRAFTS}/{draft['id']}/publish", {"source": source()})
    return draft


async def check_draft(caster, draft):
    """Let the clean-up look at a draft; returns whether its row is left."""
    await caster.admin.execute("update broadcast_drafts set check_at = now() where id = $1", draft["id"])
    await caster.http.run("broadcast_drafts")
    return await caster.admin.fetchval("select count(*) = 1 from broadcast_drafts where id = $1", draft["id"])


async def test_life_of_a_draft_spares_the_others(caster, audience, admin):
    """Saving, publishing, sending and removing a draft touch no other draft, sent or not."""
    unsent, sent, ours = [await published_draft(caster) for _ in range(3)]
    await caster.send(audience, notification={"content": None, "template_id": sent["template_id"]})
    async with unchanged(admin, [unsent["id"], sent["id"]], "broadcast_drafts.id"):
        await caster.call("POST", f"{DRAFTS}/{sent['id']}/publish", {"source": source("Changed")})
        await caster.call("PUT", f"{DRAFTS}/{ours['id']}", {"values": {"a": 1}, "revision": 1})
        await caster.call("POST", f"{DRAFTS}/{ours['id']}/publish", {"source": source("Changed")})
        notification = {"content": None, "template_id": ours["template_id"]}
        broadcast_id = await caster.send(audience, notification=notification)
        await admin.execute("delete from broadcasts where id = $1", broadcast_id)
        assert [await check_draft(caster, ours) for _ in range(2)] == [True, False]


@pytest.mark.parametrize("user", ["dead_letters", "schedules"])
async def test_deleted_draft_keeps_a_template_in_use(caster, admin, user_id, user):
    """A dead letter or a schedule keeps its own hidden template, and no other."""
    used, unused = [await published_draft(caster) for _ in range(2)]
    if user == "schedules":
        notification = {"channel": "email", "user_id": user_id, "template_id": used["template_id"]}
        notification["variables"] = {"person": {"name": "Ada"}}
        body = {"rrule": "FREQ=YEARLY", "start_at_local": TOMORROW[:19], "notification": notification}
        await caster.call("POST", "/v1/schedules", body | {"time_zone": "UTC"})
    else:
        await admin.execute(
            """
            insert into dead_letters
                (id, fingerprint, template_id, queue, reason, detail, body, headers, recorded_at)
            values ($1, uuid_send($1), $2, 'email.bulk', 'content_refused', '', '', '{}', now())
            """,
            *(uuid4(), used["template_id"]),
        )
    for draft in (used, unused):
        await caster.call("DELETE", f"{DRAFTS}/{draft['id']}")
    assert [await check_draft(caster, draft) for draft in (used, unused)] == [True, False]


async def test_revoking_spares_finished_work_and_that_of_other_keys(caster, audience, admin, user_id):
    """Only ongoing work of the key is counted and stopped. Its broadcast cancels its own notifications."""
    await audience.fill(*people(1))
    endpoint = {"url": "https://shop.example.com/tidings", "events": ["reply.received"]}
    work = []
    for _ in range(2):
        key = Key(caster.http, await caster.call("POST", "/v1/api-keys", {"name": "shop", "scopes": ["*"]}))
        for _ in range(2):
            ids = await key.start_work(audience, user_id)
            await caster.advance(ids["broadcasts"])
            ids["replay_jobs"] = str(await add_replay_job(admin, key))
            ids["callback_endpoints"] = (await key.post("callback-endpoints", **endpoint))["id"]
            work.append(ids)
    *spared, ongoing = work
    for table, change in (
        ("broadcasts", "status = 'finished'"),
        ("schedules", "status = 'ended'"),
        ("notifications", "status = 'sent'"),
        ("replay_jobs", "state = 'completed'"),
        ("callback_endpoints", "status = 'disabled'"),
    ):
        await admin.execute(f"update {table} set {change} where id = $1", spared[-1][table])

    counted = await caster.call("GET", f"{key.path}/work")
    assert {table: counted[table]["ids"] for table in ongoing} == {
        name: [one] for name, one in ongoing.items()
    }
    async with AsyncExitStack() as stack:
        for table in ongoing:
            await stack.enter_async_context(unchanged(admin, [ids[table] for ids in spared], f"{table}.id"))
        await caster.call("DELETE", f"{key.path}?stop_work=true")
    assert (await caster.read(ongoing["broadcasts"]))["status"] == "stopped"
    await admin.execute("delete from callback_endpoints")


async def test_halt_only_bars_claims_of_its_own_notifications(caster, audience, service_token):
    """Workers without Redis still send the notifications of other broadcasts."""
    await audience.fill(*people(1))
    broadcasts = [await caster.start(audience, request_id=f"{audience.id}-{one}") for one in range(3)]
    (halting, _), (halted, _), _ = broadcasts
    await caster.update(halting, "status = 'paused'")
    await caster.update(halted, "status = 'paused', due_at = null")
    ids = [one["id"] for _, made in broadcasts for one in made.values()]
    claims = [{"notification_id": one, "target": "email", "provider": "smtp"} for one in ids]
    headers = {"Authorization": f"Bearer {service_token('gateway')}"}
    body = {"owner": "worker", "call": 1, "claims": claims}
    response = await caster.http.post(CLAIMS_PATH, json=body, headers=headers)
    assert response.json()["claims"] == ["cancelled", "cancelled", ""]
    assert (await caster.http.get(f"{CLAIMS_PATH}{HALTED_PATH}", headers=headers)).json() == [
        f"{audience.id}-0"
    ]


async def test_merge_spares_other_merges(caster, audience, world, admin):
    """Only the users who were merged into the merged user move on to the remaining one."""
    kept, other, first, second, last = await audience.join(*people(5))
    for into, merged in ((kept, other), (second, first), (last, second)):
        await world.merge_users(into, merged)
    await caster.http.run("receive_erasures")
    merges = "select user_id, merged_into from merges where user_id = any($1)"
    found = dict(map(tuple, await admin.fetch(merges, [other, first, second])))
    assert found == {other: kept, first: last, second: last}
