"""Queries stay fast as the gateway's tables grow, because none reads a whole table."""

import re
from datetime import timedelta
from itertools import product
from uuid import UUID

import pytest

from gateway.growth.grown import BUSY_BROADCAST, BUSY_PERSON, BUSY_SCHEDULE
from gateway.growth.plans import Sent, plan_of, work_of
from tidings.contracts.broadcasts import BroadcastOutcome, BroadcastStatus
from tidings.contracts.codes import Channel, Priority, Reason, Status
from tidings.contracts.dead_letters import DeadLetterFilter, NewReplayJob
from tidings.contracts.schedules import ScheduleStatus
from tidings.gateway.history.explain.store import ExplanationStore
from tidings.gateway.history.search.filters import NotificationFilter
from tidings.gateway.history.search.store import SearchStore
from tidings.gateway.history.statistics.backlog import BacklogStore
from tidings.gateway.notifications.callbacks.lease_store import NEXT_CALLBACK
from tidings.gateway.notifications.callbacks.recorder import CallbackRecorder
from tidings.gateway.notifications.callbacks.store import EndpointStore
from tidings.gateway.notifications.callbacks.subscriptions import Subscriptions
from tidings.gateway.notifications.dispatch.store import next_dispatch
from tidings.gateway.notifications.secrets import NEXT_SECRET
from tidings.gateway.sending.broadcasts.listing.lister import NEXT_LISTING
from tidings.gateway.sending.broadcasts.recipients import RecipientStore, forget_recipient, take_due
from tidings.gateway.sending.broadcasts.running.auto_pause import AutoPauser
from tidings.gateway.sending.broadcasts.running.halting import NEXT_HALTING
from tidings.gateway.sending.broadcasts.running.sender import NEXT_SENDING, WHILE_RUNNING
from tidings.gateway.sending.broadcasts.states import BroadcastStates
from tidings.gateway.sending.dead_letters.replays.store import NEXT_REPLAY, ReplayStore
from tidings.gateway.sending.dead_letters.store import DeadLetterStore
from tidings.gateway.sending.digests.closed_store import NEXT_LEFT_BEHIND
from tidings.gateway.sending.removals.store import NEXT_REMOVAL, FollowerRemoval, RemovalStore
from tidings.gateway.sending.schedules.store import ScheduleStore
from tidings.gateway.sending.schedules.worker_store import NEXT_SCHEDULE
from tidings.gateway.upkeep.monitoring.store import MonitoringStore
from tidings.gateway.upkeep.retention.actors import caused_by, forget_actor
from tidings.gateway.upkeep.retention.erasures import NEXT_ERASURE
from tidings.kit.ids import now

pytestmark = pytest.mark.expensive

BROADCAST = UUID("01990000-0000-7000-8000-00000000ca57")
"""A broadcast that started after PostgreSQL last analysed its tables, as did the next one."""
PAUSED = UUID("01990000-0000-7000-8000-00000000ca58")
RECIPIENTS = 3_000
AT_ONCE = 1_000
CHOICES = {
    "user_id": [None, str(BUSY_PERSON)],
    "template_id": [None, "template-0", "template-1"],
    "channel": [None, Channel.PUSH, Channel.EMAIL],
    "status": [None, [Status.BOUNCED], [Status.DELIVERED], [Status.QUEUED, Status.SENT, Status.SUPPRESSED]],
    "reason": [None, Reason.HARD_BOUNCE],
    "bounced": [None, True],
    "sandbox": [None, True, False],
    "schedule_id": [None, BUSY_SCHEDULE],
    "broadcast_id": [None, BUSY_BROADCAST],
}


def places_of(choice, name, notifications):
    """The places of the notifications that match one choice of a filter."""
    wanted = choice if isinstance(choice, list) else [choice]
    return {
        place for place, one in enumerate(notifications) if choice is None or value_of(one, name) in wanted
    }


def value_of(notification, name):
    """The value with which a filter is compared."""
    if name == "bounced":
        return notification.status is Status.BOUNCED or notification.reason is Reason.RECIPIENT_REFUSED
    return getattr(notification, name)


async def test_search_with_every_combination_of_filters(watched):
    """Pages contain the notifications that match all filters, newest first."""
    store = SearchStore(watched)
    everything = await store.page(NotificationFilter(), None, before=None, limit=100_000)
    choices = [
        [(choice, places_of(choice, name, everything)) for choice in listed]
        for name, listed in CHOICES.items()
    ]
    watched.forget()
    for chosen in [*product(*choices)][::27]:
        values, places = zip(*chosen, strict=True)
        wanted = NotificationFilter(**dict(zip(CHOICES, values, strict=True)))
        expected = [everything[place].id for place in sorted(set.intersection(*places))]
        for before in (None, *expected[9:10]):
            rest = [one for one in expected if before is None or one < before]
            page = await store.page(wanted, None, before=before, limit=10)
            assert [one.id for one in page] == rest[:10], wanted
    assert await watched.whole_scans() == []


async def test_dead_letters_by_provider(watched):
    """A search finds the same dead letters before and after their last providers are noted."""
    by_provider = DeadLetterFilter(provider="smtp")
    store = DeadLetterStore(watched, None)
    before = await store.page(by_provider, before=None, limit=50, only_tests=False)
    groups = await store.groups(DeadLetterFilter(), limit=50, only_tests=False)
    later = now() + timedelta(days=1)
    while await store.note_providers(before=later, limit=100):
        pass
    assert await store.groups(DeadLetterFilter(), limit=50, only_tests=False) == groups
    watched.forget()
    assert await store.page(by_provider, before=None, limit=50, only_tests=False) == before != []
    assert await watched.whole_scans() == []


async def test_preview_of_a_replay(watched):
    """The preview of a replay of all dead letters does not look up each notification."""
    watched.forget()
    plan = await ReplayStore(watched).plan(NewReplayJob(filter=DeadLetterFilter()), sandbox=False)
    [counting] = watched.forget()
    async with watched.transaction(timeout=60) as connection:
        work = await work_of(connection, counting)
    assert plan.replayable == plan.matched
    assert work.pages < plan.matched


async def test_finished_replays(watched):
    """The dead letters of a finished replay are only counted once."""
    store = ReplayStore(watched)
    job_id = await store.start(NewReplayJob(filter=DeadLetterFilter()), actor="somebody", sandbox=False)
    assert await store.cancel(job_id, actor="somebody")
    first = await store.jobs(before=None, limit=1, only_tests=False)
    watched.forget()
    assert await store.jobs(before=None, limit=1, only_tests=False) == first
    assert first[0].matched == first[0].remaining > 0
    assert not [one.text for one in watched.forget() if "replay_items" in one.text]


@pytest.mark.parametrize(("template_id", "user_id"), [("template-2", None), (None, str(UUID(int=2**120)))])
async def test_schedules_of_a_template_or_user(watched, template_id, user_id):
    """The schedules of a template or a user without any are found by an index."""
    watched.forget()
    store = ScheduleStore(watched)
    found = await store.page(
        None, status=ScheduleStatus.ACTIVE, template_id=template_id, user_id=user_id, before=None, limit=5
    )
    async with watched.transaction(timeout=60) as connection:
        *_, searching = watched.forget()
        work = await work_of(connection, searching)
    assert found == []
    assert work.rows < 10


async def test_recipients_of_a_broadcast_to_everyone(watched):
    """If nearly all notifications belong to a broadcast, a page does not search them for rare outcomes."""
    choice = {"outcome": None, "reason": None, "after": None, "limit": 50}
    watched.forget()
    await RecipientStore(watched).page(BUSY_BROADCAST, BroadcastStatus.FINISHED, **choice)
    [page] = watched.forget()
    async with watched.connection(timeout=60) as connection:
        change = connection.transaction()
        await change.start()
        await connection.execute("alter table notifications disable trigger user")
        await connection.execute(
            "update notifications set broadcast_id = $1, status = 'sent'", BUSY_BROADCAST
        )
        await connection.execute("analyze notifications")
        plan = await plan_of(connection, page)
        await change.rollback()
    assert "broadcast_id_status_id_idx" in plan
    assert not re.search(r"using notifications_\d+_pkey", plan), plan


async def test_recipients_of_a_broadcast(watched):
    """Pages of recipients, the watch for refusals and an erasure only read what they need."""
    store = RecipientStore(watched)
    watched.forget()
    for outcome in (None, BroadcastOutcome.DELIVERED, BroadcastOutcome.SKIPPED):

        async def page(after, limit, outcome=outcome):
            return await store.page(
                BUSY_BROADCAST,
                BroadcastStatus.STOPPED,
                outcome=outcome,
                reason=None,
                after=after,
                limit=limit,
            )

        first, *rest = await page(None, 5)
        assert await page(first.id, 4) == rest
    recorder = CallbackRecorder(Subscriptions(EndpointStore(watched)), lambda: None)
    await AutoPauser(watched, BroadcastStates(watched, recorder)).pause_failing_broadcasts()
    async with watched.transaction() as connection:
        await forget_recipient(connection, BUSY_PERSON)
    assert await watched.whole_scans() == []


async def test_topics_and_actors(watched):
    """Searches by topic, a removal and the erasure of an actor do not read other notifications."""
    watched.forget()
    for wanted in ({"topic": "team:4/"}, {"topic": "team:4/issue:17"}, {"digest_id": BROADCAST}):
        await SearchStore(watched).page(NotificationFilter(**wanted), None, before=None, limit=50)
    removal = FollowerRemoval(BROADCAST, [str(BUSY_PERSON)], "team:4/", actor="", removed_at=now())
    await RemovalStore(watched).waiting(removal, without=[])
    async with watched.transaction() as connection:
        await caused_by(connection, BUSY_PERSON, limit=500)
        await forget_actor(connection, BUSY_PERSON, [BROADCAST])
    for statement in watched.forget():
        async with watched.transaction(timeout=60) as connection:
            await connection.execute(statement.settings or "select")
            assert (await work_of(connection, statement)).rows < 10, statement.text


async def test_metrics(watched):
    """The oldest waiting notifications are found by indexes, whatever they are waiting for."""
    store = MonitoringStore(watched)
    watched.forget()
    await store.waits()
    await store.held()
    await BacklogStore(watched).read(sandbox=False)
    newest = await SearchStore(watched).page(NotificationFilter(), None, before=None, limit=1)
    await ExplanationStore(watched).count_ahead(newest[0])
    assert await watched.whole_scans() == []


async def test_due_times_of_jobs(watched):
    """The queries that a gateway repeats twice a second read no large table."""
    broadcasts = (NEXT_LISTING, NEXT_SENDING, NEXT_HALTING, WHILE_RUNNING)
    others = (NEXT_CALLBACK, NEXT_REPLAY, NEXT_ERASURE, NEXT_SECRET, NEXT_SCHEDULE, NEXT_REMOVAL)
    watched.forget()
    for query in (*map(next_dispatch, Priority), *broadcasts, *others, NEXT_LEFT_BEHIND):
        await watched.fetch(query)
    assert await watched.whole_scans() == []


async def test_recipients_are_taken_by_their_key(watched):
    """Taking the next recipients does not compare them with all recipients of the broadcast."""
    async with watched.transaction() as connection:
        await connection.execute(NEW_BROADCAST, BROADCAST)
        await connection.execute(NEW_RECIPIENTS, BROADCAST, RECIPIENTS)
    watched.forget()
    async with watched.transaction(timeout=60) as connection:
        first = await take_due(connection, BROADCAST, limit=AT_ONCE, round_number=1)
    [taking] = watched.forget()
    async with watched.transaction(timeout=60) as connection:
        rest = await take_due(connection, BROADCAST, limit=AT_ONCE, round_number=1)
        work = await work_of(connection, taking)
    assert len({row.user_id for row in [*first, *rest]}) == 2 * AT_ONCE
    assert work.rows < 10 * AT_ONCE


async def test_cancelled_recipients_are_found_by_their_key(watched):
    """After a pause, making a recipient due again does not read the others."""
    async with watched.transaction() as connection:
        await connection.execute(NEW_BROADCAST, PAUSED)
        await connection.execute(NEW_RECIPIENTS, PAUSED, RECIPIENTS)
    async with watched.transaction(timeout=60) as connection:
        taken = await take_due(connection, PAUSED, limit=AT_ONCE, round_number=0)
        again = Sent(MAKE_DUE_AGAIN, [PAUSED, taken[0].user_id], seconds=0, settings="")
        work = await work_of(connection, again)
        due = await connection.fetchval(DUE, PAUSED)
    assert due == RECIPIENTS - AT_ONCE + 1
    assert work.pages < AT_ONCE


MAKE_DUE_AGAIN = "select make_due_again(gen_random_uuid(), $2::uuid, $1::uuid)"
DUE = "select count(*) from broadcast_recipients where broadcast_id = $1 and due_at is not null"
NEW_BROADCAST = """
insert into broadcasts
    (id, owner, sandbox, key, fingerprint, request, message, status, starts_at, created_at, started_at,
     updated_at)
values ($1, 'somebody', false, $1::uuid::text, '', '{}', '{}', 'running', now(), now(), now(), now())
"""
NEW_RECIPIENTS = """
insert into broadcast_recipients (user_id, broadcast_id, address, due_at)
select gen_random_uuid(), $1, gen_random_uuid(), now() from generate_series(1, $2::integer)
"""
