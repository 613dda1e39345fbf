"""Callbacks for notifications that the gateway ends."""

from datetime import timedelta

from gateway.notifications.callbacks.conftest import Caller, Hooks, step
from tidings.contracts.codes import Status
from tidings.kit.ids import now


async def test_cancelling_sends_one_callback(caller: Caller, hooks: Hooks) -> None:
    """The callback contains the reason. The worker's later report causes no second one."""
    hook = hooks.new()
    await caller.add(hook)
    sent = await caller.send(send_at=(now() + timedelta(hours=1)).isoformat())
    path = f"/v1/notifications/{sent}/cancel"
    for _ in range(2):
        assert (await caller.http.post(path, json={"reason": "Withdrawn"})).status_code == 200
    await caller.report(step(sent, Status.CANCELLED, attempt=0))
    await caller.sent()
    await hook.wait_for(2)

    assert sorted(hook.types) == ["notification.cancelled", "notification.sent"]
    (event,) = (event for event in hook.events if event["type"] == "notification.cancelled")
    assert (event["data"]["id"], event["data"]["detail"]) == (str(sent), "Withdrawn")


async def test_event_without_recipients(caller: Caller, hooks: Hooks) -> None:
    """An event that no one gets is reported as suppressed."""
    hook = hooks.new()
    await caller.add(hook)
    sent = await caller.send(user_id=None, to=[])
    await hook.wait_for(1)

    (event,) = hook.events
    assert event["type"] == "notification.suppressed"
    assert (event["data"]["id"], event["data"]["reason"]) == (str(sent), "no_recipients")
