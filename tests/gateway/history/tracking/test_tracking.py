"""Status reports from workers are stored once, in whatever order and however often they arrive."""

import asyncio
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from itertools import pairwise
from typing import Any
from uuid import UUID, uuid4

import asyncpg
import httpx
import msgspec
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from gateway.conftest import NewBody
from support.polling import eventually
from support.servers import PATIENCE
from support.world import World, fresh_address
from tidings.contracts.codes import Reason, Status
from tidings.contracts.messages import StatusEvent, StatusReport
from tidings.contracts.queues import STATUS_QUEUE, topology
from tidings.kit.broker import open_broker
from tidings.kit.broker.port import Message

pytestmark = pytest.mark.background_jobs


START = datetime(2026, 1, 31, 12, tzinfo=UTC)

# Reports about one notification in their real order, each with its attempt.
LIVES: list[list[tuple[Status, int, Reason | None]]] = [
    [(Status.SENT, 1, None)],
    [
        (Status.RETRYING, 1, Reason.PROVIDER_UNAVAILABLE),
        (Status.PARKED, 2, Reason.SERVICE_UNAVAILABLE),
        (Status.RETRYING, 2, Reason.PROVIDER_THROTTLED),
        (Status.SENT, 3, None),
        (Status.DELIVERED, 3, None),
        (Status.BOUNCED, 3, Reason.RECIPIENT_REFUSED),
    ],
    [
        (Status.RETRYING, 1, Reason.PROVIDER_UNAVAILABLE),
        (Status.RETRYING, 2, Reason.OUTCOME_UNKNOWN),
        (Status.DEAD_LETTERED, 3, Reason.ATTEMPTS_EXHAUSTED),
    ],
    [(Status.PARKED, 1, Reason.CREDENTIAL_REFUSED), (Status.FAILED, 1, Reason.UNKNOWN_USER)],
    [(Status.RETRYING, 1, Reason.PROVIDER_UNAVAILABLE), (Status.EXPIRED, 2, Reason.EXPIRED)],
    # With later reports from providers, which are not attempts.
    [
        (Status.RETRYING, 1, Reason.OUTCOME_UNKNOWN),
        (Status.SENT, 2, None),
        (Status.SENT, 0, Reason.DEFERRED),
        (Status.DELIVERED, 0, None),
        (Status.DELIVERED, 0, Reason.COMPLAINED),
    ],
    [
        (Status.PARKED, 1, Reason.SERVICE_UNAVAILABLE),
        (Status.SENT, 1, None),
        (Status.DELIVERED, 0, None),
        (Status.BOUNCED, 0, Reason.HARD_BOUNCE),
    ],
    [(Status.SENT, 1, None), (Status.BOUNCED, 0, Reason.SOFT_BOUNCE)],
    [
        (Status.SENT, 1, None),
        (Status.BOUNCED, 0, Reason.SOFT_BOUNCE),
        (Status.BOUNCED, 0, Reason.HARD_BOUNCE),
    ],
    [(Status.SENT, 1, None), (Status.DELIVERED, 0, Reason.COMPLAINED)],
    [
        (Status.RETRYING, 1, Reason.PROVIDER_THROTTLED),
        (Status.SENT, 2, None),
        (Status.SENT, 0, Reason.DEFERRED),
    ],
]
REMARKS = {Reason.DEFERRED, Reason.COMPLAINED}


def events_of(notification_id: UUID, life: Sequence[tuple[Status, int, Reason | None]]) -> list[StatusEvent]:
    return [
        StatusEvent(
            notification_id=notification_id,
            status=status,
            at=START + timedelta(seconds=step),
            attempt=attempt,
            reason=reason,
            detail=f"step {step}",
            provider="smtp",
        )
        for step, (status, attempt, reason) in enumerate(life)
    ]


async def report(world: World, reports: Sequence[Sequence[StatusEvent]]) -> None:
    bodies = [msgspec.json.encode(StatusReport(events=list(events))) for events in reports]
    await publish(world, bodies)


async def publish(world: World, bodies: Sequence[bytes]) -> None:
    async with open_broker(world.broker_url, topology(), publish_timeout=PATIENCE) as broker:
        await broker.publish(STATUS_QUEUE, [Message(str(uuid4()), body) for body in bodies])


async def accept(gateway: httpx.AsyncClient, body: dict[str, object]) -> UUID:
    return UUID((await gateway.post("/v1/notifications", json=body)).json()["id"])


async def reported(gateway: httpx.AsyncClient, notification_id: UUID) -> list[tuple[str, int]]:
    """The steps of a timeline that workers have reported."""
    timeline = (await gateway.get(f"/v1/notifications/{notification_id}")).json()["timeline"]
    own = {"accepted", "queued"}
    return [(step["status"], step["attempt"]) for step in timeline if step["status"] not in own]


@st.composite
def jumbled(draw: st.DrawFn) -> tuple[list[tuple[Status, int, Reason | None]], list[list[int]]]:
    """A notification's events, and their reports in random order, some repeated, split in any way."""
    life = draw(st.sampled_from(LIVES))
    steps = range(len(life))
    again = draw(st.lists(st.sampled_from(steps), max_size=4))
    order = draw(st.permutations([*steps, *again]))
    cuts = sorted(draw(st.sets(st.integers(1, max(1, len(order) - 1)))))
    edges = [0, *[cut for cut in cuts if cut < len(order)], len(order)]
    return life, [order[start:end] for start, end in pairwise(edges)]


@settings(max_examples=15)
@given(arrival=jumbled())
async def test_reports_in_any_order(
    gateway: httpx.AsyncClient,
    world: World,
    new_body: NewBody,
    arrival: tuple[list[tuple[Status, int, Reason | None]], list[list[int]]],
) -> None:
    """The state is always that of the last event, and the timeline is complete and in order."""
    life, reports = arrival
    notification_id = await accept(gateway, new_body())
    events = events_of(notification_id, life)
    await report(world, [[events[step] for step in steps] for steps in reports])

    expected = [(str(status), attempt) for status, attempt, _ in life]

    async def complete() -> bool:
        return await reported(gateway, notification_id) == expected

    await eventually(complete)
    found = (await gateway.get(f"/v1/notifications/{notification_id}")).json()
    last, _, reason = life[-1]
    # A complaint is in the timeline, but is not the reason for `delivered`.
    expected_reason = None if reason in REMARKS else reason
    assert (found["status"], found["reason"], found["settled"]) == (last, expected_reason, True)


async def test_first_report_contains_queued_time(
    gateway: httpx.AsyncClient, world: World, new_body: NewBody, admin: asyncpg.Connection
) -> None:
    """The first report sets the time of queueing from the message, and it is not published again."""
    later = (datetime.now(UTC) + timedelta(days=1)).isoformat()  # so that no gateway marks it itself
    notification_id = await accept(gateway, new_body(send_at=later))
    queued_at, at = datetime.now(UTC), datetime.now(UTC)
    sent = StatusEvent(
        notification_id=notification_id, status=Status.SENT, at=at, attempt=1, queued_at=queued_at
    )
    await report(world, [[sent]])

    async def tracked() -> bool:
        return ("sent", 1) in await reported(gateway, notification_id)

    await eventually(tracked)
    row = await admin.fetchrow(
        "select queued_at, dispatch_at from notifications where id = $1", notification_id
    )
    assert tuple(row) == (queued_at, None)


async def test_timeline_contains_the_report(
    gateway: httpx.AsyncClient, world: World, new_body: NewBody
) -> None:
    """A step contains the worker's time, reason, text, provider and reference."""
    notification_id = await accept(gateway, new_body())
    at = datetime.now(UTC)
    event = StatusEvent(
        notification_id=notification_id,
        status=Status.RETRYING,
        at=at,
        attempt=1,
        reason=Reason.PROVIDER_THROTTLED,
        detail="450 4.2.1 Too fast “quoted” \ufffd",
        provider="smtp",
        provider_ref="ref-7",
        next_attempt_at=at + timedelta(seconds=10),
    )
    await report(world, [[event]])

    async def tracked() -> bool:
        return await reported(gateway, notification_id) != []

    await eventually(tracked)
    found = (await gateway.get(f"/v1/notifications/{notification_id}")).json()
    step = next(step for step in found["timeline"] if step["status"] == "retrying")
    assert msgspec.convert({"notification_id": notification_id, **step}, StatusEvent, strict=False) == event
    assert (found["status"], found["reason"], found["settled"]) == ("retrying", "provider_throttled", False)


async def test_metric_of_delays(gateway: httpx.AsyncClient, world: World, new_body: NewBody) -> None:
    """It measures the time since a notification was due, without those that waited for quiet hours."""
    count, seconds = await sent_in_bulk(gateway)
    late, quiet = [await accept(gateway, new_body(priority="bulk")) for _ in range(2)]
    at = datetime.now(UTC) + timedelta(seconds=1_000)
    waits = StatusEvent(
        notification_id=quiet, status=Status.PARKED, at=at, attempt=1, reason=Reason.QUIET_HOURS
    )
    await report(world, [[waits]])
    await eventually(lambda: _has_steps(gateway, quiet, 1))
    sent = [StatusEvent(notification_id=one, status=Status.SENT, at=at, attempt=1) for one in (quiet, late)]
    await report(world, [sent])
    await eventually(lambda: _has_steps(gateway, late, 1))

    async def measured() -> bool:
        return (await sent_in_bulk(gateway))[0] == count + 1

    await eventually(measured)
    assert 1_000 <= (await sent_in_bulk(gateway))[1] - seconds < 1_600


async def sent_in_bulk(gateway: httpx.AsyncClient) -> tuple[float, float]:
    """The number of sent bulk emails, and the sum of their delays in seconds."""
    lines = (await gateway.get("/metrics")).text.splitlines()
    name = 'tidings_due_to_sent_seconds_{}{{channel="email",priority="bulk"}} '
    count, total = (
        float(line.removeprefix(start))
        for start in map(name.format, ("count", "sum"))
        for line in lines
        if line.startswith(start)
    )
    return count, total


async def _has_steps(gateway: httpx.AsyncClient, notification_id: UUID, count: int) -> bool:
    return len(await reported(gateway, notification_id)) == count


async def test_reported_notification_was_queued(
    gateway: httpx.AsyncClient, world: World, new_body: NewBody
) -> None:
    """The timeline contains `queued`, even if the report arrives before the gateway has marked it."""
    later = (datetime.now(UTC) + timedelta(hours=1)).isoformat()  # which no gateway marks meanwhile
    notification_id = await accept(gateway, new_body(send_at=later))
    sent = StatusEvent(notification_id=notification_id, status=Status.SENT, at=datetime.now(UTC), attempt=1)
    await report(world, [[sent]])
    found: dict[str, Any] = {}

    async def settled() -> bool:
        found.update((await gateway.get(f"/v1/notifications/{notification_id}")).json())
        return bool(found["settled"])

    await eventually(settled)
    timeline = [(step["status"], step["attempt"]) for step in found["timeline"]]
    assert timeline == [("accepted", 0), ("scheduled", 0), ("queued", 0), ("sent", 1)]
    assert datetime.fromisoformat(found["timeline"][2]["at"]) == sent.at


@pytest.mark.parametrize("together", [True, False])
@pytest.mark.parametrize(
    ("detail", "expected"),
    [
        ("250 OK", "250 OK [sent again: smtp also accepted it at 2026-01-31T12:00:07Z]"),
        ("250 OK [sent again: a worker died]", "250 OK [sent again: a worker died]"),
    ],
)
async def test_second_send_of_an_attempt_is_in_the_timeline(
    *,
    gateway: httpx.AsyncClient,
    world: World,
    new_body: NewBody,
    together: bool,
    detail: str,
    expected: str,
) -> None:
    """If two sends are reported for one attempt, its step names both. A repeated report adds nothing."""
    notification_id = await accept(gateway, new_body())
    first, second = (
        StatusEvent(
            notification_id=notification_id,
            status=Status.SENT,
            attempt=1,
            at=START + timedelta(seconds=seconds),
            detail=text,
            provider="smtp",
        )
        for seconds, text in ((0, "250 OK"), (7, detail))
    )

    async def details() -> list[str]:
        timeline = (await gateway.get(f"/v1/notifications/{notification_id}")).json()["timeline"]
        return [step["detail"] for step in timeline if step["status"] == "sent"]

    async def is_sent() -> bool:
        return await details() == ["250 OK"]

    async def is_sent_again() -> bool:
        return await details() == [expected]

    if not together:
        await report(world, [[first], [first]])
        await eventually(is_sent)
    await report(world, [[first, second], [second]])
    await eventually(is_sent_again)


async def test_receipt_follows_its_attempt(
    gateway: httpx.AsyncClient, world: World, new_body: NewBody
) -> None:
    """A receipt comes after its attempt, even if its provider only sends whole seconds."""
    notification_id = await accept(gateway, new_body())
    moments = [
        (Status.RETRYING, 1, timedelta(seconds=0.5)),
        (Status.DELIVERED, 0, timedelta(seconds=30)),
        (Status.SENT, 2, timedelta(seconds=60.9)),
        (Status.BOUNCED, 0, timedelta(seconds=60)),
    ]
    events = [
        StatusEvent(notification_id=notification_id, status=status, attempt=attempt, at=START + after)
        for status, attempt, after in moments
    ]
    await report(world, [events])
    expected = [("retrying", 1), ("delivered", 0), ("sent", 2), ("bounced", 0)]

    async def in_order() -> bool:
        return await reported(gateway, notification_id) == expected

    await eventually(in_order)


async def test_timeline_with_several_devices(
    gateway: httpx.AsyncClient, world: World, new_body: NewBody
) -> None:
    """Reports with another reason or device are separate steps, and repeated ones are not."""
    notification_id = await accept(gateway, new_body())
    retries = [(Reason.PROVIDER_THROTTLED, "phone"), (Reason.PROVIDER_THROTTLED, "tablet"), (None, "phone")]
    events = [
        StatusEvent(
            notification_id=notification_id,
            status=Status.RETRYING,
            attempt=1,
            at=START + timedelta(seconds=second),
            reason=reason,
            target=target,
        )
        for second, (reason, target) in enumerate(retries)
    ]
    await report(world, [events, events])

    async def targets() -> list[str | None]:
        timeline = (await gateway.get(f"/v1/notifications/{notification_id}")).json()["timeline"]
        return [step["target"] for step in timeline if step["status"] == "retrying"]

    async def all_there() -> bool:
        return await targets() == ["phone", "tablet", "phone"]

    await eventually(all_there)


async def test_failure_of_one_device(gateway: httpx.AsyncClient, world: World, new_body: NewBody) -> None:
    """A notification that reached one device stays `sent`, whenever another device's failure is reported."""
    sent, failed = (
        StatusEvent(notification_id=uuid4(), status=status, attempt=1, at=START, reason=reason, target=target)
        for status, reason, target in (
            (Status.SENT, None, None),
            (Status.FAILED, Reason.RECIPIENT_REFUSED, "tablet"),
        )
    )
    for reports in ([sent, failed], [failed, sent]):
        notification_id = await accept(gateway, new_body())
        for one in reports:
            await report(world, [[msgspec.structs.replace(one, notification_id=notification_id)]])

        async def both_reported(notification_id: UUID = notification_id) -> bool:
            return len(await reported(gateway, notification_id)) == 2

        await eventually(both_reported)
        found = (await gateway.get(f"/v1/notifications/{notification_id}")).json()
        assert (found["status"], found["reason"]) == ("sent", None)


async def test_receipt_of_one_device(gateway: httpx.AsyncClient, world: World, new_body: NewBody) -> None:
    """If one of several devices did not get it, the state stays `sent` until a receipt is about all."""
    notification_id = await accept(gateway, new_body())
    outcomes = [(Status.SENT, 1, None), (Status.BOUNCED, 0, "tablet"), (Status.BOUNCED, 0, None)]
    sent, one, every = (
        StatusEvent(notification_id=notification_id, status=status, attempt=attempt, at=START, target=target)
        for status, attempt, target in outcomes
    )

    async def status_after(steps: int) -> str:
        async def all_reported() -> bool:
            return len(await reported(gateway, notification_id)) == steps

        await eventually(all_reported)
        return str((await gateway.get(f"/v1/notifications/{notification_id}")).json()["status"])

    await report(world, [[sent, one]])
    assert await status_after(2) == "sent"
    await report(world, [[every]])
    assert await status_after(3) == "bounced"


async def test_events_of_unknown_notifications(
    gateway: httpx.AsyncClient, world: World, new_body: NewBody
) -> None:
    """Events of unknown notifications are ignored; the others in the same report are stored."""
    notification_id = await accept(gateway, new_body())
    unknown = events_of(uuid4(), LIVES[1])
    await report(world, [[*unknown, *events_of(notification_id, LIVES[0])], unknown])

    async def tracked() -> bool:
        return await reported(gateway, notification_id) == [("sent", 1)]

    await eventually(tracked)


@pytest.mark.parametrize("body", [b"no JSON", b"{}", b'{"schema": 2, "events": []}', b"\xff"], ids=repr)
@pytest.mark.usefixtures("gateway")
async def test_malformed_report_becomes_a_dead_letter(
    world: World, admin: asyncpg.Connection, body: bytes
) -> None:
    """It is stored whole, with the reason."""
    await publish(world, [body])

    async def kept() -> bool:
        found = await admin.fetch("select queue, reason from dead_letters where body = $1", body)
        return [tuple(row) for row in found] == [(STATUS_QUEUE, "malformed_message")]

    await eventually(kept)


async def test_report_with_nul_character(gateway: httpx.AsyncClient, world: World, new_body: NewBody) -> None:
    """U+0000 in a provider's response is removed, and all other reports are stored."""
    ids = [await accept(gateway, new_body()) for _ in range(3)]
    events = [events_of(notification_id, LIVES[0])[0] for notification_id in ids]
    events[1] = msgspec.structs.replace(events[1], detail="250 nul\0here", provider_ref="\0")
    await report(world, [[event] for event in events])

    async def all_sent() -> bool:
        return [await reported(gateway, one) for one in ids] == [[("sent", 1)]] * 3

    await eventually(all_sent)
    found = (await gateway.get(f"/v1/notifications/{ids[1]}")).json()
    assert found["timeline"][-1]["detail"] == "250 nulhere"


async def test_concurrent_reports(gateway: httpx.AsyncClient, world: World, new_body: NewBody) -> None:
    """A thousand reports share transactions, and all are stored."""
    person = await world.add_user(email=fresh_address())
    ids = [await accept(gateway, new_body(user_id=person)) for _ in range(20)]
    both = [events_of(one, LIVES[1]) for one in ids]
    reports = [[events[step]] for step in range(6) for events in (both if step % 2 else both[::-1])]
    await asyncio.gather(*(report(world, reports[start::4]) for start in range(4)))

    async def all_bounced() -> bool:
        page = (await gateway.get("/v1/notifications", params={"user_id": person, "limit": "20"})).json()
        return [one["status"] for one in page["notifications"]] == ["bounced"] * 20

    await eventually(all_bounced)


async def test_bounce_that_quotes_the_text(
    gateway: httpx.AsyncClient, world: World, new_body: NewBody
) -> None:
    """A provider's later report is stored with dots in place of the link that it quotes."""
    link = "https://shop.example/reset?token=abcdef"
    notification_id = await accept(gateway, new_body(variables={"name": link}))
    sent, bounced = events_of(
        notification_id, [(Status.SENT, 1, None), (Status.BOUNCED, 0, Reason.HARD_BOUNCE)]
    )
    await report(world, [[sent, msgspec.structs.replace(bounced, detail=f"554 {link} is listed")]])

    async def is_stored() -> bool:
        return ("bounced", 0) in await reported(gateway, notification_id)

    await eventually(is_stored)
    timeline = (await gateway.get(f"/v1/notifications/{notification_id}")).json()["timeline"]
    assert timeline[-1]["detail"] == "554 •••••• is listed"
