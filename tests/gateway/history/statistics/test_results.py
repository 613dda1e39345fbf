"""`GET /v1/results`."""

from datetime import timedelta
from uuid import UUID, uuid4

import pytest

from support.polling import eventually
from tidings.contracts.codes import Reason, Status
from tidings.contracts.messages import ResultLabels, StatusEvent
from tidings.kit.ids import now

pytestmark = pytest.mark.background_jobs


PUSH = {"push": {"title": "News"}}


def event(notification_id, status, reason=None, labels=None):
    """A report of a worker if it has `labels`, and otherwise of a provider."""
    return StatusEvent(
        notification_id=notification_id,
        status=status,
        reason=reason,
        labels=labels,
        attempt=int(labels is not None),
        at=now(),
    )


async def results_of(gateway, **params):
    """The response to a query."""
    answer = await gateway.get("/v1/results", params=params)
    assert answer.is_success, answer.text
    return answer.json()


async def reported(workers, events, gateway, **params):
    """Report events, and wait until the last one, which is a complaint, is counted."""
    await workers.report(events)

    async def counted():
        return (await results_of(gateway, **params))["counts"]["complained"]

    await eventually(counted)


async def test_shares_groups_and_periods(gateway, workers, new_body):
    """Each share has its own whole, and groups and periods add up to the counts."""
    sender = uuid4().hex
    gmail, yahoo, no_mailbox = (ResultLabels(0, "news", sender, name, "") for name in ("gmail", "yahoo", ""))
    bodies = [
        *(new_body() for _ in range(5)),
        new_body(channel="push", template_id=None, variables={}, content=PUSH, category="general"),
    ]
    ids = [UUID((await gateway.post("/v1/notifications", json=one)).json()["id"]) for one in bodies]
    events = [
        *(event(one, Status.SENT, labels=gmail) for one in ids[:3]),
        event(ids[3], Status.FAILED, Reason.RECIPIENT_REFUSED, yahoo),
        event(ids[4], Status.SUPPRESSED, Reason.CATEGORY_SWITCHED_OFF, yahoo),
        event(ids[5], Status.SENT, labels=no_mailbox),
        event(ids[5], Status.DELIVERED, Reason.CLICKED),
        event(ids[0], Status.BOUNCED, Reason.HARD_BOUNCE),
        event(ids[1], Status.DELIVERED, Reason.COMPLAINED),
    ]
    await reported(workers, events, gateway, sender=sender)

    found = await results_of(gateway, sender=sender, split="mailbox_provider", by="hour")
    assert found["shares"] == {
        "sent": 3 / 5,
        "delivered": 2 / 5,
        "bounced": 2 / 5,
        "failed": 0,
        "complained": 1 / 2,
        "unsubscribed": 0,
        "seen": 1,
        "clicked": 1,
    }
    assert found["complaint_limits"] == {"warning": 0.001, "critical": 0.003}
    groups = [(one["name"], one["counts"]["total"], one["shares"]["seen"]) for one in found["groups"]]
    assert groups == [("gmail", 3, None), ("yahoo", 2, None), ("", 1, 1)]
    for whole in (found, *found["groups"]):
        assert sum(one["counts"]["total"] for one in whole["periods"]) == whole["counts"]["total"]
    await gateway.run("results")
    for split in ("template_id", "broadcast_id", "country"):
        assert (await results_of(gateway, sender=sender, split=split))["counts"] == found["counts"]
    assert (await results_of(gateway, sender=sender, mailbox_provider="yahoo"))["shares"]["bounced"] == 1


async def test_pushes_count_only_if_one_was_seen(gateway, workers, new_body):
    """A group whose push notifications report nothing, as in an app, has no shares `seen` and `clicked`."""
    sender = uuid4().hex
    app, browser = (ResultLabels(0, name, sender, "", "") for name in ("app", "browser"))
    pushes = [
        new_body(channel="push", template_id=None, variables={}, content=PUSH, category="general")
        for _ in range(4)
    ]
    bodies = [*pushes, new_body()]
    ids = [UUID((await gateway.post("/v1/notifications", json=one)).json()["id"]) for one in bodies]
    events = [
        *(event(one, Status.SENT, labels=browser) for one in ids[:2]),
        *(event(one, Status.SENT, labels=app) for one in ids[2:]),
        event(ids[0], Status.DELIVERED, Reason.DISPLAYED),
        event(ids[4], Status.DELIVERED, Reason.COMPLAINED),
    ]
    await reported(workers, events, gateway, sender=sender)

    found = await results_of(gateway, sender=sender, split="category")
    shares = {one["name"]: (one["shares"]["seen"], one["shares"]["clicked"]) for one in found["groups"]}
    assert shares == {"app": (None, None), "browser": (1 / 2, 0)}
    assert found["shares"]["seen"] == 1 / 4


async def test_results_of_test_keys(gateway, workers, trying, new_body):
    """Notifications of test keys are counted separately, and test keys see no others."""
    category = uuid4().hex
    own_id = UUID((await trying.post("/v1/notifications", json=new_body())).json()["id"])
    labels = ResultLabels(2, category, "default", "", "PT")
    events = [event(own_id, Status.SENT, labels=labels), event(own_id, Status.DELIVERED, Reason.COMPLAINED)]
    await reported(workers, events, trying, category=category)
    assert (await results_of(gateway, category=category))["counts"]["total"] == 0
    assert (await results_of(gateway, category=category, country="pt", sandbox=True))["counts"]["parts"] == 2


async def test_results_of_an_old_broadcast(gateway, workers, admin):
    """With `broadcast_id`, the default time is that of the broadcast."""
    own_id, broadcast_id = await workers.accept(), uuid4()
    hour = (now() - timedelta(days=3)).replace(minute=0, second=0, microsecond=0)
    await admin.execute(
        "update gateway.notifications set accepted_at = $2, broadcast_id = $3, status = 'sent' where id = $1",
        *(own_id, hour, broadcast_id),
    )
    found = await results_of(gateway, broadcast_id=str(broadcast_id), by="hour")
    assert [one["counts"]["sent"] for one in found["periods"]] == [1]


async def test_results_across_days(gateway, workers, admin):
    """A time that begins and ends within days contains exactly its hours, in any time zone."""
    template_id = uuid4().hex
    midnight = (now() - timedelta(days=5)).replace(hour=0, minute=0, second=0, microsecond=0)
    for hours in (4, 5, 23, 24, 47, 48, 50, 51):
        await admin.execute(
            "update gateway.notifications set accepted_at = $2, template_id = $3, status = 'sent' "
            "where id = $1",
            *(await workers.accept(), midnight + timedelta(hours=hours), template_id),
        )
    await gateway.run("results")

    async def sent(since, until, **params):
        since, until = ((midnight + timedelta(hours=one)).isoformat() for one in (since, until))
        found = await results_of(gateway, template_id=template_id, since=since, until=until, **params)
        return [one["counts"]["sent"] for one in found["periods"] or [found]]

    assert [await sent(*span) for span in ((5, 51), (0, 72), (5, 25), (5, 6))] == [[6], [8], [3], [1]]
    assert await sent(5, 51, by="day") == [2, 2, 2]
    assert await sent(5, 51, by="day", time_zone="Asia/Tokyo") == [1, 2, 3]


@pytest.mark.parametrize(
    "params",
    [
        {"split": "domain"},
        {"mailbox_provider": "example.com"},
        {"by": "hour", "since": "2020-01-01T00:00:00Z"},
    ],
)
async def test_invalid_results_requests(gateway, params):
    """Unknown groups and mailbox providers are rejected, and so are too many periods."""
    assert (await gateway.get("/v1/results", params=params)).is_client_error
