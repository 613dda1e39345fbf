"""`replace_key`: for each recipient, only the latest request with the key counts."""

import asyncio
import json
from datetime import timedelta, timezone
from uuid import UUID, uuid4

import pytest

from gateway.conftest import TEST_API_KEY
from gateway.keys import add_key
from gateway.sending.cancel.conftest import Caller, in_a_while, report
from support.ledger_claims import claim_send
from support.locks import end_waiting, until_waiting
from support.polling import eventually
from support.ports import free_port
from support.world import fresh_address
from tidings.contracts.codes import Reason, Status
from tidings.contracts.messages import StatusEvent
from tidings.delivery.ledger.entries import Claim
from tidings.delivery.ledger.store import open_ledger
from tidings.kit.ids import now
from tidings.kit.redis.cache import open_redis

pytestmark = pytest.mark.background_jobs

PATH = "/v1/notifications"


class Booking:
    """A booking whose reminder has its own `replace_key`. Hours count from its creation."""

    def __init__(self, caller, user_id):
        self.caller = caller
        self.user_id = user_id
        self.key = f"table-{uuid4()}"
        self.created = now()

    def body(self, hour, **changed):
        """The request for a reminder at this hour; with None, for one that is sent immediately."""
        send_at = hour and (self.created + timedelta(hours=hour)).isoformat()
        own = {"user_id": self.user_id, "replace_key": self.key, "send_at": send_at}
        return self.caller.new_body(**own | changed)

    def named(self, hour, **changed):
        """The request with a `request_id` that is named after the booking and the time."""
        return self.body(hour, request_id=f"{self.key}-{hour}", **changed)

    def written(self, minutes_ago):
        """A value for `written_at`."""
        return (self.created - timedelta(minutes=minutes_ago)).isoformat()

    async def post(self, body, path="", key=None):
        """Send a request that succeeds; returns the body of the response."""
        headers = {"Authorization": f"Bearer {key}"} if key else {}
        response = await self.caller.http.post(PATH + path, json=body, headers=headers)
        assert response.is_success, response.text
        return response.json()

    async def waiting(self):
        """The ids of the notifications with the key that are not finished."""
        page = await self.caller.http.get(PATH, params={"replace_key": self.key})
        return {one["id"] for one in page.raise_for_status().json()["notifications"] if not one["settled"]}

    async def end(self, broker, notification_id, status, reason=None):
        """Report a state as a worker does, and wait for it."""
        known = UUID(notification_id)
        await report(
            broker, StatusEvent(notification_id=known, status=status, attempt=1, reason=reason, at=now())
        )
        await self.caller.wait_for(known, status)


@pytest.fixture
async def booking(caller, world):
    return Booking(caller, await world.add_user(email=fresh_address()))


def codes(accepted):
    return [one["code"] for one in accepted.get("warnings", ())]


async def test_reminder_moves_with_all_its_channels(booking, caller):
    """The response names the cancelled notifications, and their timelines name the new one."""
    fallback = {"channel": "push", "after_seconds": 600}
    first = await booking.post(booking.body(19, fallback=fallback, variables={"name": "Ada", "link": "/"}))
    second = await booking.post(booking.body(20))
    assert "replaced" not in first
    assert sorted(second["replaced"]) == sorted([first["id"], first["others"][0]["id"]])
    assert await booking.waiting() == {second["id"]}
    old = await caller.read(first["id"])
    assert (old["status"], old["replace_key"]) == ("cancelled", booking.key)
    assert second["id"] in old["timeline"][-1]["detail"]
    assert "replace_key" not in await caller.read(await caller.send())


@pytest.mark.parametrize("is_named", [True, False])
@pytest.mark.parametrize("by_address", [True, False])
async def test_reminder_moves_back(booking, is_named, by_address):
    """After 19:00, 20:00 and 19:00, one reminder waits, and a retry of the last request changes nothing."""
    to = {"user_id": None, "to": fresh_address()} if by_address else {}
    bodies = [(booking.named if is_named else booking.body)(hour, **to) for hour in (19, 20, 19)]
    first, second, third = [await booking.post(body) for body in bodies]
    assert third["id"] != first["id"]
    assert third["replaced"] == [second["id"]]
    assert await booking.post(bodies[-1]) == third
    assert await booking.waiting() == {third["id"]}


async def test_job_runs_twice(booking, broker):
    """The same request with a new `request_id` stores nothing, before the reminder is sent and after."""
    first = await booking.post(booking.body(-1))
    again = await booking.post(booking.body(-1))
    await booking.end(broker, first["id"], Status.SENT)
    late = await booking.post(booking.body(-1))
    assert [(one["id"], one["deduplicated"]) for one in (again, late)] == [(first["id"], True)] * 2
    assert not await booking.waiting()


async def test_corrected_name_of_a_guest(booking, broker):
    """It replaces a reminder that waits, because that keeps its name. A sent one is not sent again."""
    address = fresh_address()

    def calling(name):
        return booking.body(-1, user_id=None, to={"email": address, "name": name})

    first = await booking.post(calling("Joana"))
    assert (await booking.post(calling("Joana")))["id"] == first["id"]
    corrected = await booking.post(calling("Joanna"))
    assert not corrected.get("deduplicated")
    await booking.end(broker, corrected["id"], Status.SENT)
    assert (await booking.post(calling("Dr Joanna Smith")))["id"] == corrected["id"]


@pytest.mark.parametrize("field", ["send_at", "expires_at", "metadata"])
async def test_job_runs_twice_with_other_details(booking, broker, field):
    """Other times or metadata replace a reminder that waits, but do not send a sent one again."""

    def run(number):
        value = {"send_at": booking.written(number), "expires_at": booking.written(-60 * number)}
        return booking.post(booking.body(None, **{field: value.get(field, {"run": str(number)})}))

    first, second = await run(1), await run(2)
    assert second["replaced"] == [first["id"]]
    await booking.end(broker, second["id"], Status.SENT)
    third = await run(3)
    assert (third["id"], third["deduplicated"]) == (second["id"], True)


@pytest.mark.parametrize(
    ("status", "hour", "changed"),
    [
        (Status.SENT, 19, {}),
        (Status.SENT, None, {"variables": {"name": "Ada", "link": "/new"}}),
        (Status.FAILED, -1, {}),
    ],
)
async def test_new_message_after_a_finished_one(booking, broker, status, hour, changed):
    """A future time or other variables are sent, and so is another time after a failure."""
    first = await booking.post(booking.body(None))
    await booking.end(broker, first["id"], status)
    second = await booking.post(booking.body(hour, **changed))
    assert await booking.waiting() == {second["id"]}


async def test_move_to_a_time_before_the_fallback(booking):
    """A booking that begins before the fallback is due still replaces its reminder, with a warning."""
    first = await booking.post(booking.body(19))
    fallback = {"channel": "push", "after_seconds": 86_400, "unless": "reached"}
    expires_at = (booking.created + timedelta(hours=2)).isoformat()
    variables = {"name": "Ada", "link": "https://example.com"}
    moved = await booking.post(booking.body(1, variables=variables, fallback=fallback, expires_at=expires_at))
    assert moved["replaced"] == [first["id"]]
    assert "expires_before_fallback" in [one["code"] for one in moved["warnings"]]


async def test_same_instants_with_another_offset(booking):
    """The offset of a time does not make a request another one."""

    def written_in(hours):
        at = (booking.created + timedelta(hours=19)).astimezone(timezone(timedelta(hours=hours)))
        return booking.body(None, send_at=at.isoformat(), expires_at=(at + timedelta(hours=1)).isoformat())

    first = await booking.post(written_in(0))
    assert (await booking.post(written_in(1)))["id"] == first["id"]


async def test_retry_with_another_offset(caller):
    """A used `request_id` is rejected, and the error names the notification and advises against a new key."""
    at = now() + timedelta(hours=19)
    body = caller.new_body(send_at=at.astimezone(timezone(timedelta(hours=1))).isoformat())
    first = (await caller.http.post(PATH, json=body)).json()
    problem = (await caller.http.post(PATH, json=body | {"send_at": at.isoformat()})).json()
    assert problem["code"] == "idempotency_key_reused"
    assert f"was accepted as notification {first['id']}" in problem["detail"]
    assert "do not send it again" in problem["detail"]


async def test_local_time_in_a_new_time_zone(booking):
    """The same request replaces a waiting reminder if the user's time zone has changed."""
    ada = {"external_id": f"own-{uuid4()}", "email": fresh_address()}
    local = f"{booking.created + timedelta(days=3):%F}T09:00:00"
    first, same, moved = [
        await booking.post(
            booking.body(None, user_id=None, to=ada | {"time_zone": zone}, send_at_local=local)
        )
        for zone in ("Europe/Lisbon", "Europe/Lisbon", "Asia/Tokyo")
    ]
    assert (same["id"], moved["replaced"]) == (first["id"], [first["id"]])


@pytest.mark.parametrize(("hour", "is_duplicate"), [(-1, True), (None, False)])
async def test_same_request_days_later(booking, broker, admin, hour, is_duplicate):
    """Only a request that names its time is still a duplicate."""
    first = await booking.post(booking.body(hour))
    await booking.end(broker, first["id"], Status.SENT)
    await admin.execute(
        "update notifications set accepted_at = accepted_at - interval '2 days' where id = $1", first["id"]
    )
    assert (await booking.post(booking.body(hour))).get("deduplicated", False) == is_duplicate


@pytest.mark.parametrize("hours", [(None, None), (-2, -1)])
async def test_daily_message(booking, broker, admin, hours):
    """The same message is sent again on the next day, even if its job starts a little earlier."""
    first = await booking.post(booking.body(hours[0]))
    await booking.end(broker, first["id"], Status.SENT)
    await admin.execute(
        "update notifications set accepted_at = accepted_at - interval '23 hours' where id = $1", first["id"]
    )
    second = await booking.post(booking.body(hours[1]))
    assert await booking.waiting() == {second["id"]}


@pytest.mark.parametrize("path", ["", "/batch"])
async def test_late_retry_of_a_sent_request(booking, broker, admin, path):
    """A used `request_id` sends nothing, also when the same message with a new one would be sent."""
    body = booking.named(None)
    first = await booking.post(body)
    await booking.end(broker, first["id"], Status.SENT)
    await admin.execute(
        "update notifications set accepted_at = accepted_at - interval '13 hours' where id = $1", first["id"]
    )
    await booking.post({"notifications": [body]} if path else body, path)
    assert await booking.waiting() == set()


async def test_late_retry_of_a_partly_replaced_list(booking, broker, admin, world):
    """The retry counts as new for the user who had a newer request, and the other gets nothing twice."""
    other = await world.add_user(email=fresh_address())
    body = booking.named(None, user_id=None, to=[booking.user_id, other])
    first = await booking.post(body)
    await booking.end(broker, first["id"], Status.SENT)
    await admin.execute(
        "update notifications set accepted_at = accepted_at - interval '13 hours' where id = $1", first["id"]
    )
    await booking.post(booking.body(5, user_id=other))
    retried = await booking.post(body)
    assert [one["user_id"] for one in retried.get("left_out", [])] == [booking.user_id]


async def test_racing_requests(booking, other_caller):
    """Of many requests at two gateways, all are accepted and exactly one remains."""
    gateways = [booking.caller.http, other_caller.http]
    posts = [gateways[hour % 2].post(PATH, json=booking.body(hour)) for hour in range(1, 21)]
    responses = [one.raise_for_status().json() for one in await asyncio.gather(*posts)]
    replaced = [one for response in responses for one in response.get("replaced", ())]
    assert len(replaced) == 19
    assert await booking.waiting() == {one["id"] for one in responses} - set(replaced)


async def test_held_notification_is_replaced(booking, broker, ledger):
    """No worker can claim a notification that was replaced while quiet hours held it."""
    first = await booking.post(booking.body(None))
    await booking.end(broker, first["id"], Status.PARKED, Reason.QUIET_HOURS)
    assert (await booking.post(booking.body(20)))["replaced"] == [first["id"]]
    assert await claim_send(ledger, UUID(first["id"]), "email", "smtp") is Claim.CANCELLED


async def test_notification_that_is_being_sent(booking, ledger):
    """The new request is accepted, with a warning that the earlier one may arrive."""
    first = await booking.post(booking.body(None))
    assert await claim_send(ledger, UUID(first["id"]), "email", "smtp") is Claim.GRANTED
    second = await booking.post(booking.body(20))
    assert (codes(second), second.get("replaced")) == (["earlier_not_cancelled"], None)
    assert "Redis" not in second["warnings"][0]["message"]


async def test_redis_is_down(open_gateway, own_valkey, new_body, world):
    """Requests are accepted. One that is due stays with a warning, and a scheduled one is replaced."""
    async with open_gateway(background=True, cache_url=own_valkey.url) as http:
        async with open_redis(own_valkey.url) as redis, open_ledger(redis):
            booking = Booking(Caller(http, new_body), await world.add_user(email=fresh_address()))
            due = await booking.post(booking.body(None))
        own_valkey.stop()
        second, third = [await booking.post(booking.body(hour)) for hour in (19, 20)]
        assert (codes(second), second.get("replaced")) == (["earlier_not_cancelled"], None)
        assert third["replaced"] == [second["id"]]
        assert await booking.waiting() == {due["id"], third["id"]}


async def test_commit_fails_after_the_ledger(booking, admin, ledger):
    """If the transaction ends after the ledger has barred the old notification, a retry completes it."""
    first = await booking.post(booking.body(None))
    moved = booking.named(20)
    async with admin.transaction():
        await admin.execute("lock table stored_responses in share mode")
        posting = asyncio.create_task(booking.caller.http.post(PATH, json=moved))
        await until_waiting(admin, "insert into stored_responses")
        assert await claim_send(ledger, UUID(first["id"]), "email", "smtp") is Claim.CANCELLED
        assert await end_waiting(admin, "insert into stored_responses")
    assert (await posting).status_code in {202, 503}  # the gateway may repeat the commit itself
    second = await booking.post(moved)
    assert second["replaced"] == [first["id"]]
    assert await booking.waiting() == {second["id"]}


async def test_same_request_after_a_new_version(booking, broker):
    """A template's expiry, and a new version with further channels, do not make a request another one."""
    name = f"table-{uuid4().hex}"
    content = {
        "en": {"email": {"subject": "Soon", "text": "Soon"}, "push": {"title": "Soon", "body": "Soon"}}
    }
    template = {
        "category": "general",
        "content": content,
        "channels": ["email"],
        "expires_after": {"hours": 1},
    }
    http = booking.caller.http
    created = await http.post(
        "/v1/templates", json={"id": name} | template, headers={"Idempotency-Key": name}
    )
    created.raise_for_status()
    request = {"template_id": name, "channel": None}
    first = await booking.post(booking.body(-1, **request))
    await booking.end(broker, first["id"], Status.SENT)
    changed = template | {"channels": ["email", "push"], "expires_after": {"hours": 2}}
    (await http.put(f"/v1/templates/{name}", json=changed)).raise_for_status()
    assert "others" in await booking.post(booking.body(19, **request, replace_key=None))
    again = await booking.post(booking.body(-1, **request))
    assert (again["id"], again.get("deduplicated")) == (first["id"], True)


async def test_written_at_orders_requests(booking):
    """A request that was written before the latest is stored as cancelled, and a late retry is a replay."""
    early = booking.named(19, written_at=booking.written(9))
    first = await booking.post(early)
    second = await booking.post(booking.body(20, written_at=booking.written(7)))
    assert await booking.post(early) == first
    await booking.post(booking.body(20, written_at=booking.written(3)))
    late = await booking.post(booking.body(None, written_at=booking.written(5)))
    assert (late["status"], codes(late)) == ("cancelled", ["newer_request_exists"])
    assert await booking.waiting() == {second["id"]}


@pytest.mark.parametrize(
    ("changed", "field"),
    [
        ({"replace_key": ""}, "$.replace_key"),
        ({"replace_key": " "}, "$.replace_key"),
        ({"replace_key": "k" * 256}, "$.replace_key"),
        ({"replace_key": "a\0"}, "$.replace_key"),
        ({"replace_key": ["a"]}, "$.replace_key"),
        ({"dedupe_key": "a"}, "$.replace_key"),
        ({"written_at": "0001-01-01T00:00:00+14:00"}, "$.written_at"),
        ({"template_id": "missing"}, "$.template_id"),
    ],
)
async def test_rejected_request_cancels_nothing(booking, changed, field):
    """The error names the field, and the earlier reminder stays."""
    first = await booking.post(booking.body(19))
    response = await booking.caller.http.post(PATH, json=booking.body(20, **changed))
    assert (response.status_code, response.json()["errors"][0]["field"]) == (422, field)
    assert await booking.waiting() == {first["id"]}


async def test_key_belongs_to_api_key_and_recipient(booking, admin, world):
    """Keys that only send, test keys and requests to other users replace nothing of the first key."""
    other_key = await add_key(admin, "notifications:write")
    first = await booking.post(booking.body(19))
    foreign = await booking.post(booking.body(20), key=other_key)
    test = await booking.post(booking.body(21), key=TEST_API_KEY)
    other = await booking.post(booking.body(22, user_id=await world.add_user(email=fresh_address())))
    assert await booking.waiting() == {one["id"] for one in (first, foreign, test, other)}
    cancelled = await booking.post({"filter": {"replace_key": booking.key}}, "/cancel", other_key)
    assert [one["id"] for one in cancelled["items"]] == [foreign["id"]]


async def test_reader_replaces_across_api_keys(booking, admin):
    """The reminder moves between two API keys and back. A late request loses, and test keys stay apart."""
    reader = await add_key(admin, "notifications:write", "notifications:read")
    test = await booking.post(booking.body(18), key=TEST_API_KEY)
    first = await booking.post(booking.body(19))
    assert not codes(await booking.post(booking.body(20), "/dry-run", reader))
    moved = await booking.post(booking.body(20), key=reader)
    assert (codes(moved), moved["replaced"]) == ([], [first["id"]])
    back = await booking.post(booking.body(19))
    assert back["replaced"] == [moved["id"]]
    assert await booking.waiting() == {test["id"], back["id"]}


async def test_late_request_loses_to_another_api_key(booking, admin):
    """An older request, such as an outbox row, does not replace a newer one."""
    reader = await add_key(admin, "notifications:write", "notifications:read")
    first = await booking.post(booking.body(19))
    late = await booking.post(booking.body(20, written_at=booking.written(1)), key=reader)
    assert codes(late) == ["newer_request_exists"]
    assert await booking.waiting() == {first["id"]}


async def test_late_repeat_cancels_nothing_of_another_api_key(booking, admin):
    """However often an old request is repeated, the newer reminder stays."""
    body = booking.body(19, written_at=booking.written(1))
    await booking.post(body)
    newer = await booking.post(booking.body(20), key=await add_key(admin, "notifications:write"))
    for number in range(2):
        assert (await booking.post(body | {"request_id": f"{booking.key}-{number}"}))["deduplicated"]
    assert newer["id"] in await booking.waiting()


@pytest.mark.parametrize("is_test", [False, True])
async def test_reader_cancels_across_api_keys(booking, admin, is_test):
    """The cancel also stops late requests of other API keys. Live and test keys stay apart."""
    http = booking.caller.http
    scopes = ["notifications:write", "notifications:read"]
    wanted = {"name": booking.key, "scopes": scopes, "mode": "test" if is_test else "live"}
    reader = (await http.post("/v1/api-keys", json=wanted)).raise_for_status().json()
    live = await add_key(admin, "notifications:write")
    same_mode, other_mode = (TEST_API_KEY, live) if is_test else (live, TEST_API_KEY)
    found = await booking.post(booking.body(19, written_at=booking.written(2)), key=same_mode)
    await booking.post(booking.body(19, written_at=booking.written(2)), key=other_mode)
    cancelled = await booking.post({"filter": {"replace_key": booking.key}}, "/cancel", reader["key"])
    assert [one["id"] for one in cancelled["items"]] == [found["id"]]
    for key, expected in ((same_mode, ["newer_request_exists"]), (other_mode, [])):
        assert codes(await booking.post(booking.body(20, written_at=booking.written(1)), key=key)) == expected
    (await http.delete(f"/v1/api-keys/{reader['id']}")).raise_for_status()


async def test_send_warns_of_another_api_key(booking, admin, world):
    """A send and its dry run warn while another key's notification waits for the user, and hide its id."""
    new_key = await add_key(admin, "notifications:write")
    first = await booking.post(booking.body(19))
    assert not codes(await booking.post(booking.body(20), key=TEST_API_KEY))
    other_user = await world.add_user(email=fresh_address())
    assert not codes(await booking.post(booking.body(20, user_id=other_user), key=new_key))
    # The second round is a duplicate of the first.
    for path in ("/dry-run", "") * 2:
        moved = await booking.post(booking.body(20), path, new_key)
        assert codes(moved) == ["other_api_key_waits"]
        assert first["id"] not in json.dumps(moved)
    late = await booking.post(booking.body(21, written_at=booking.written(1)), key=new_key)
    assert codes(late) == ["newer_request_exists"]
    await booking.post({}, f"/{first['id']}/cancel", new_key)
    again = await booking.post(booking.body(22), key=new_key)
    assert (codes(again), again["replaced"]) == ([], [moved["id"]])


async def test_cancel_warns_of_another_api_key(booking, admin, world):
    """A cancel by the key that finds nothing warns only if it misses a notification of another API key."""
    new_key = await add_key(admin, "notifications:write")

    async def cancel(path="/cancel", key=new_key, **more):
        return await booking.post({"filter": {"replace_key": booking.key} | more}, path, key)

    first = await booking.post(booking.body(19))
    for result in (await cancel(), await cancel("/cancel/dry-run"), await cancel(user_id=booking.user_id)):
        assert (result["cancelled"], codes(result)) == (0, ["other_api_key_waits"])
        assert first["id"] not in json.dumps(result)
    assert "warnings" not in await cancel(user_id=await world.add_user(email=fresh_address()))
    assert "warnings" not in await cancel(channel="email")
    assert "warnings" not in await cancel(key=TEST_API_KEY)
    await booking.post({}, f"/{first['id']}/cancel")
    await booking.post(booking.body(20), key=TEST_API_KEY)
    assert "warnings" not in await cancel()


async def test_booking_is_called_off_and_made_again(booking):
    """The same request schedules a cancelled reminder again, but a retry from before the cancel does not."""
    first = await booking.post(booking.named(19))
    assert (await booking.post({"filter": {"replace_key": booking.key}}, "/cancel"))["cancelled"] == 1
    assert await booking.post(booking.named(19, written_at=booking.written(1))) == first
    assert not await booking.waiting()
    again = await booking.post(booking.named(19))
    assert await booking.waiting() == {again["id"]}


@pytest.mark.parametrize("was_scheduled", [True, False])
async def test_request_from_before_a_cancel(booking, was_scheduled):
    """It loses, whether or not the cancel has found a reminder. Without `written_at`, it is a new booking."""
    written = {"written_at": booking.written(1)}
    if was_scheduled:
        await booking.post(booking.body(19, **written))
    await booking.post({"filter": {"replace_key": booking.key}}, "/cancel")
    assert (await booking.post(booking.named(19, **written), "/dry-run"))["would"] == "not_send"
    late = await booking.post(booking.named(19, **written))
    assert (late["status"], codes(late)) == ("cancelled", ["newer_request_exists"])
    assert await booking.post(booking.named(19, **written)) == late
    assert not await booking.waiting()
    again = await booking.post(booking.named(19))
    assert await booking.waiting() == {again["id"]}


@pytest.mark.parametrize("is_retry", [False, True])
async def test_recipient_changes(booking, is_retry):
    """After a cancel by the key, only the new address has a reminder, also if a client repeats its call."""
    await booking.post(booking.body(19, user_id=None, to=fresh_address()))
    assert (await booking.post({"filter": {"replace_key": booking.key}}, "/cancel"))["cancelled"] == 1
    written = {"written_at": now().isoformat()} if is_retry else {}
    corrected = await booking.post(booking.body(19, user_id=None, to=fresh_address(), **written))
    assert await booking.waiting() == {corrected["id"]}


@pytest.mark.parametrize("is_stored", [True, False])
async def test_cancel_for_one_user(booking, world, is_stored):
    """It stops only that user's late request, even if the request creates the user."""
    ada = {"external_id": f"own-{uuid4()}", "email": fresh_address()}
    if is_stored:
        await world.add_user(**ada)
    await booking.post({"filter": {"replace_key": booking.key, "user_id": ada["external_id"]}}, "/cancel")
    await booking.post(
        booking.body(19, user_id=None, to=[fresh_address(), ada], written_at=booking.written(1))
    )
    (waiting,) = await booking.waiting()
    other = await booking.post(booking.body(19, written_at=booking.written(1)))
    assert await booking.waiting() == {waiting, other["id"]}


async def test_cancels_that_stop_no_late_request(booking, admin):
    """A dry run, a narrower filter and the cancels of other API keys leave a late request alone."""
    by_key = {"replace_key": booking.key}
    await booking.post({"filter": by_key, "dry_run": True}, "/cancel")
    await booking.post({"filter": by_key | {"channel": "sms"}}, "/cancel")
    for key in (TEST_API_KEY, await add_key(admin, "notifications:write")):
        await booking.post({"filter": by_key}, "/cancel", key)
    late = await booking.post(booking.body(19, written_at=booking.written(1)))
    assert await booking.waiting() == {late["id"]}


async def test_list_of_recipients(booking):
    """Each user of a list is replaced, left out as a duplicate, or kept, by their own latest request."""
    ada, bo, cy = (fresh_address() for _ in range(3))
    named = booking.named(19, user_id=None, to=[ada, bo])
    await booking.post(named)
    wider = await booking.post(booking.body(19, user_id=None, to=[bo, cy]))
    assert (wider["recipients"], [one["reason"] for one in wider["left_out"]]) == (1, ["deduplicated"])
    moved = await booking.post(booking.body(20, user_id=None, to=[bo, cy]))
    assert len(moved["replaced"]) == 2
    back = await booking.post(named)
    assert (back["recipients"], len(back["replaced"])) == (1, 1)
    assert len(await booking.waiting()) == 3


async def test_followers(booking, world):
    """A moved event replaces that of each follower. A repeat of it only reaches a new follower."""
    topic = f"talk:{uuid4()}"
    followers = f"/v1/topics/{topic}/followers"
    event = {"user_id": None, "to": {"followers": True}, "topic": topic}
    bo, cy = [await world.add_user(email=fresh_address()) for _ in range(2)]
    (await booking.caller.http.post(followers, json={"add": [booking.user_id, bo]})).raise_for_status()
    await booking.post(booking.body(19, **event))
    before = await booking.waiting()
    moved = await booking.post(booking.body(20, **event))
    assert (moved["recipients"], set(moved["replaced"])) == (2, before)
    (await booking.caller.http.post(followers, json={"add": [cy]})).raise_for_status()
    again = await booking.post(booking.body(20, **event))
    assert (again["recipients"], again.get("replaced")) == (1, None)
    assert len(await booking.waiting()) == 3


async def test_rotated_api_key(booking):
    """The new secret of an API key replaces a reminder that the old one has scheduled."""
    http = booking.caller.http
    old = (await http.post("/v1/api-keys", json={"name": "shop", "scopes": ["notifications:write"]})).json()
    first = await booking.post(booking.body(19), key=old["key"])
    new = (await http.post(f"/v1/api-keys/{old['id']}/rotate", json={})).raise_for_status().json()
    assert (await booking.post(booking.body(20), key=new["key"]))["replaced"] == [first["id"]]


async def test_merged_user(booking, world):
    """A request to the remaining user replaces the reminder of a user who was merged."""
    first = await booking.post(booking.body(19))
    remaining = await world.add_user(external_id=f"own-{uuid4()}")
    merge = await booking.caller.http.post(f"/v1/users/{remaining}/merge", json={"from": booking.user_id})
    merge.raise_for_status()
    assert (await booking.post(booking.body(20, user_id=remaining)))["replaced"] == [first["id"]]


@pytest.mark.parametrize("by_external_id", [False, True])
async def test_unconfirmed_account_replaces_the_guests_reminder(booking, by_external_id):
    """One mailbox gets one reminder. Another account at the address keeps its own."""
    email = fresh_address()

    async def sign_up():
        body = {"external_id": f"own-{uuid4()}", "email": email, "confirmed": False}
        return (await booking.caller.http.post("/v1/users/identify", json=body)).raise_for_status().json()

    of_guest = await booking.post(booking.body(19, user_id=None, to=email))
    ada, other = await sign_up(), await sign_up()
    to = {"external_id": ada["external_id"]} if by_external_id else ada["id"]
    moved = await booking.post(booking.body(20, user_id=None, to=to))
    assert moved["replaced"] == [of_guest["id"]]
    of_other = await booking.post(booking.body(21, user_id=other["id"]))
    assert await booking.waiting() == {moved["id"], of_other["id"]}


async def test_reminder_moves_while_the_user_service_is_down(booking, open_gateway, new_body):
    """The request is accepted although the gateway cannot look up guests."""
    first = await booking.post(booking.body(19))
    async with open_gateway(users_url=f"http://127.0.0.1:{free_port()}") as http:
        moved = await Booking(Caller(http, new_body), booking.user_id).post(booking.body(20))
    assert moved["replaced"] == [first["id"]]
    assert await booking.waiting() == {moved["id"]}


async def test_erased_user(booking, admin):
    """An erasure removes the key, and a retry does not store the user again."""
    body = booking.body(19, user_id=None, to=fresh_address())
    first = await booking.post(body)
    user_id = (await booking.caller.read(first["id"]))["user_id"]
    (await booking.caller.http.delete(f"/v1/users/{user_id}")).raise_for_status()

    async def is_erased():
        query = "select replace_key is null and replace_fingerprint is null from notifications where id = $1"
        return await admin.fetchval(query, first["id"])

    await eventually(is_erased)
    assert await booking.post(body) == first


@pytest.mark.parametrize("all_or_nothing", [True, False])
async def test_batch_applies_in_order(booking, all_or_nothing):
    """The last item remains, also if the batch is sent again."""
    batch = {
        "notifications": [booking.body(hour) for hour in (None, 20, 19)],
        "all_or_nothing": all_or_nothing,
    }
    items = (await booking.post(batch, "/batch"))["items"]
    assert [one.get("replaced") for one in items] == [None, [items[0]["id"]], [items[1]["id"]]]
    assert all(one["replayed"] for one in (await booking.post(batch, "/batch"))["items"])
    assert await booking.waiting() == {items[2]["id"]}


async def test_dry_run(booking):
    """It predicts a duplicate, a replacement and a move back, and cancels nothing."""
    await booking.post(booking.named(19))
    second = await booking.post(booking.named(20))
    bodies = (
        booking.body(20),
        booking.named(20),
        booking.named(19),
        booking.body(21, written_at=booking.written(5)),
    )
    same, repeated, back, late = [await booking.post(body, "/dry-run") for body in bodies]
    assert [(one["would"], one["replay_of"]) for one in (same, repeated)] == [("not_send", second["id"])] * 2
    assert any("would cancel: 1" in step.get("detail", "") for step in back["steps"])
    assert (late["would"], codes(late)) == ("not_send", ["newer_request_exists"])
    assert await booking.waiting() == {second["id"]}


async def test_repeat_of_cancelled_notification_warns(caller):
    """Without a key, the response stays the same, and a header says that the notification is cancelled."""
    body = caller.new_body(send_at=in_a_while())
    first = await caller.http.post(PATH, json=body)
    assert "tidings-warning" not in (await caller.http.post(PATH, json=body)).headers
    await caller.cancel(first.json()["id"])
    single = await caller.http.post(PATH, json=body)
    batch = await caller.http.post(f"{PATH}/batch", json={"notifications": [caller.new_body(), body]})
    assert single.content == first.content
    warnings = [
        one for response in (single, batch) for one in json.loads(response.headers["tidings-warning"])
    ]
    assert [(one["code"], one["field"]) for one in warnings] == [
        ("repeats_cancelled", "$.request_id"),
        ("repeats_cancelled", "$.notifications[1].request_id"),
    ]


@pytest.mark.parametrize("is_event", [False, True])
async def test_duplicate_of_cancelled_notification_warns(caller, is_event):
    """A new request with a used `dedupe_key` gets the warning too, and so does its retry."""
    body = caller.new_body(send_at=in_a_while(), dedupe_key=uuid4().hex)
    if is_event:
        body["to"] = [body.pop("user_id")]
    first, waiting, late, in_batch = (body | {"request_id": uuid4().hex} for _ in range(4))
    sent = (await caller.http.post(PATH, json=first)).json()
    assert "tidings-warning" not in (await caller.http.post(PATH, json=waiting)).headers
    await caller.cancel(sent["id"])
    responses = [await caller.http.post(PATH, json=late) for _ in range(2)]
    responses.append(await caller.http.post(f"{PATH}/batch", json={"notifications": [in_batch]}))
    warnings = [one for response in responses for one in json.loads(response.headers["tidings-warning"])]
    assert [(one["code"], one["field"]) for one in warnings] == [
        ("repeats_cancelled", f"{path}.dedupe_key") for path in ("$", "$", "$.notifications[0]")
    ]
