"""The hourly counts always match the table of notifications."""

from collections.abc import Sequence
from datetime import timedelta
from uuid import UUID

import asyncpg
import msgspec
from hypothesis import given, settings
from hypothesis import strategies as st

from gateway.conftest import step
from gateway.history.statistics.conftest import Stores
from gateway.sending.spared import unchanged
from support.servers import create_database, provision
from tidings.contracts.codes import Channel, Reason, Status
from tidings.contracts.messages import DeliveryMessage, StatusEvent
from tidings.contracts.statistics import Split
from tidings.gateway.history.results.reactions import Unsubscriptions
from tidings.gateway.history.statistics.store import StatisticsQuery
from tidings.gateway.notifications.states import mark_queued
from tidings.gateway.notifications.storage.resolved import NewRow
from tidings.gateway.notifications.store import add_notifications
from tidings.gateway.sending.cancel.store import CancelTerms
from tidings.gateway.sending.dead_letters.store import FailedMessage
from tidings.kit.ids import new_id, now
from tidings.kit.postgres.migrations import migrate

COUNT = 5
TERMS = CancelTerms(None, only_tests=False)
HOUR = timedelta(hours=1)
WHICH = st.sets(st.integers(0, COUNT - 1), min_size=1)
REPORTED = st.sampled_from(
    [Status.RETRYING, Status.PARKED, Status.SENT, Status.DELIVERED, Status.BOUNCED, Status.SUPPRESSED]
)
HAPPENS = st.one_of(
    st.tuples(
        st.just("reported"), WHICH, REPORTED, st.sampled_from(["smtp", "ses", None]), st.integers(0, 3)
    ),
    st.tuples(st.just("cancelled"), WHICH),
    st.tuples(st.just("dead lettered"), WHICH),
    st.tuples(st.just("queued"), WHICH),
    st.tuples(st.just("added up")),
)


def message(number: int) -> DeliveryMessage:
    """One of several messages that differ in everything that is counted."""
    return DeliveryMessage(
        notification_id=new_id(),
        request_id=str(number),
        channel=[Channel.EMAIL, Channel.PUSH][number % 2],
        user_id="ada",
        template_id=f"template-{number % 3}",
        accepted_at=now(),
        sandbox=number == 0,
    )


def letter(content: DeliveryMessage) -> FailedMessage:
    """A message that the broker gave up on."""
    body = msgspec.json.encode(content)
    return FailedMessage(
        id=new_id(),
        fingerprint=content.notification_id.bytes,
        message=content,
        queue="email.queue",
        reason=Reason.DELIVERY_LIMIT,
        detail="",
        cause="",
        body=body,
        headers={},
        recorded_at=now(),
        unreported=True,
    )


async def happen(stores: Stores, messages: Sequence[DeliveryMessage], what: tuple) -> None:
    """Apply one random change to some of the notifications."""
    chosen = [messages[number] for number in sorted(what[1])] if len(what) > 1 else []
    ids = [one.notification_id for one in chosen]
    match what:
        case ("reported", _, status, provider, attempt):
            events = [
                StatusEvent(notification_id=one, status=status, provider=provider, attempt=attempt, at=now())
                for one in ids
            ]
            await stores.tracking.track(events)
        case ("cancelled", _):
            await stores.cancelling.cancel(ids, ids, TERMS)
        case ("dead lettered", _):
            await stores.letters.record([letter(one) for one in chosen])
        case ("queued", _):
            await mark_queued(stores.database, ids, at=[now()] * len(ids))
        case _:
            await stores.outcomes.add_up()


async def counted(stores: Stores, split: Split, *, sandbox: bool) -> dict[str, int]:
    """The counts in the statistics."""
    hours = [(now() - HOUR, now() + HOUR)]
    found = await stores.outcomes.read(hours, StatisticsQuery(split=split, sandbox=sandbox), limit=100)
    return {one.name: one.count for one in found}


_IN_TABLE = """
select coalesce({split}, '') as name, count(*) from notifications
where status not in ('accepted', 'queued') and (message ->> 'sandbox')::boolean = $1 group by 1
"""


async def in_table(stores: Stores, split: Split, *, sandbox: bool) -> dict[str, int]:
    """The counts in the notifications table."""
    async with stores.database.connection() as connection:
        rows = await connection.fetch(
            _IN_TABLE.format(split=split),
            sandbox,
        )
    return dict(rows)


@settings(max_examples=20)
@given(life=st.lists(HAPPENS, min_size=1, max_size=12), again=st.booleans())
async def test_counts_match_the_table(stores, life, again):
    """After any mix of reports, cancels and dead letters, even repeated ones, all counts are exact."""
    messages = [message(number) for number in range(COUNT)]
    rows = [NewRow(message=one, body=msgspec.json.encode(one), owner="", headers={}) for one in messages]
    async with stores.database.transaction() as connection:
        await add_notifications(connection, rows)
    for what in [*life, *life[: len(life) * again]]:
        await happen(stores, messages, what)
    for sandbox in (False, True):
        for split in Split:
            assert await counted(stores, split, sandbox=sandbox) == await in_table(
                stores, split, sandbox=sandbox
            )


_AS_BEFORE = """
drop table outcomes, outcome_changes, outcome_totals;
alter table notifications drop provider cascade;
drop function count_outcomes, leave_broadcast cascade;
delete from applied_migrations where number in ('0015', '0017', '0045')
"""


async def test_notifications_from_before_an_upgrade(postgres_admin_url):
    """They were never counted, so they are not subtracted. Later ones are counted."""
    url = await provision(await create_database(postgres_admin_url), "gateway")
    await migrate(url, schema="gateway", package="tidings.gateway")
    connection = await asyncpg.connect(url, server_settings={"search_path": "gateway"})
    older, newer = UUID(int=1), UUID(int=2)
    add = """
        insert into notifications (id, owner, request_id, channel, user_id, template_id, status, message,
            headers, accepted_at, updated_at)
        values ($1, '', '', 'email', 'ada', 'welcome', $2, '{}',
            '{}', $3, now())
    """
    await connection.execute(_AS_BEFORE)
    await connection.execute(add, older, "sent", now())
    await migrate(url, schema="gateway", package="tidings.gateway")
    await connection.execute(add, newer, "accepted", now())
    await connection.execute("update notifications set status = 'delivered'")
    changes = await connection.fetch("select status, change from outcome_changes")
    await connection.close()
    assert [tuple(one) for one in changes] == [("delivered", 1)]


async def add_three(stores: Stores) -> list[DeliveryMessage]:
    """Store three notifications. The second one lies within the range of the others' ids."""
    messages = [message(number) for number in range(3)]
    rows = [NewRow(message=one, body=msgspec.json.encode(one), owner="", headers={}) for one in messages]
    async with stores.database.transaction() as connection:
        await add_notifications(connection, rows)
    return messages


async def test_reactions_spare_other_notifications(stores):
    """A reaction is stored on its own notification, and only the first time."""
    first, other, last = (one.notification_id for one in await add_three(stores))
    async with unchanged(stores.database, [other], "notifications.id"):
        await stores.tracking.track([step(one, Status.DELIVERED, 0, Reason.CLICKED) for one in (first, last)])
        await Unsubscriptions(stores.database).add(first)
    async with unchanged(stores.database, [first], "notifications.id"):
        await Unsubscriptions(stores.database).add(first)


async def test_reason_of_a_cancel_that_a_worker_reported_first(stores):
    """It is added to that step, and neither replaces a reason nor reaches another step or notification."""
    first, other, last = ids = [one.notification_id for one in await add_three(stores)]
    steps = [
        step(first, Status.PARKED, 0),
        step(first, Status.CANCELLED, 0),
        step(first, Status.CANCELLED, 1),
    ]
    steps += [step(other, Status.CANCELLED, 0)]
    steps += [msgspec.structs.replace(step(last, Status.CANCELLED, 0), detail="Earlier")]
    for one in steps:
        await stores.tracking.track([one])
    await stores.cancelling.cancel([first, last], [first, last], CancelTerms("Closed", only_tests=False))
    details = "select array_agg(detail order by number) from events where notification_id = any($1)"
    assert await stores.database.fetchval(details, ids) == [None, "Closed", None, None, "Earlier"]


async def test_dead_letter_repeats_only_the_erasure_of_its_user(stores):
    """The erasures of other users stay finished."""
    ours, other = new_id(), new_id()
    await stores.database.execute("insert into erasures select unnest($1::uuid[]), now()", [ours, other])
    await stores.letters.record([letter(msgspec.structs.replace(message(1), user_id=str(ours)))])
    due = "select array_agg(user_id) from erasures where user_id = any($1) and look_again_at is not null"
    assert await stores.database.fetchval(due, [ours, other]) == [ours]


async def test_only_old_counts_are_removed(stores):
    """Statistics are deleted by the hour, and results by whole days."""
    midnight = (now() - timedelta(days=400)).replace(hour=0, minute=0, second=0, microsecond=0)
    hours = [midnight + number * HOUR for number in (-1, 0, 1)]
    for one, hour in zip(await add_three(stores), hours, strict=True):
        sent = "update notifications set accepted_at = $2, status = 'sent' where id = $1"
        await stores.database.execute(sent, one.notification_id, hour)
    await stores.database.execute("delete from notifications where accepted_at <= $1", hours[-1])
    for store in (stores.outcomes, stores.results):
        await store.add_up()
        await store.remove(hours[-1], limit=100)
    for table, kept in (("outcomes", hours[2:]), ("outcome_totals", hours[2:]), ("results", hours[1:])):
        left = f"select array_agg(distinct hour) from {table} where hour <= $1"  # noqa: S608 - our own names
        assert await stores.database.fetchval(left, hours[-1]) == kept, table
    await stores.outcomes.remove(hours[-1] + HOUR, limit=100)
