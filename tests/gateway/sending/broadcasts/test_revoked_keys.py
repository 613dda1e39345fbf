"""The broadcasts, schedules, notifications and replay jobs of an API key that is revoked."""

import json
from datetime import timedelta
from uuid import uuid4

import pytest

from gateway.conftest import TEST_API_KEY
from gateway.sending.broadcasts.conftest import NEWS, people
from tidings.kit.ids import now

pytestmark = pytest.mark.expensive

KEYS = "/v1/api-keys"
STOP = {"stop_work": "true"}


def warnings_of(response):
    assert response.status_code == 204, response.text
    return json.loads(response.headers.get("Tidings-Warning", "[]"))


def tomorrow():
    return (now() + timedelta(days=1)).isoformat()


class Key:
    """An API key that starts work."""

    def __init__(self, http, issued):
        self.http = http
        self.id = issued["id"]
        self.path = f"{KEYS}/{self.id}"
        self.headers = {"Authorization": f"Bearer {issued['key']}"}

    async def post(self, path, **body):
        response = await self.http.post(f"/v1/{path}", json=body, headers=self.headers)
        assert response.is_success, response.text
        return response.json()

    async def start_work(self, audience, user_id):
        """Start a broadcast, a schedule and a reminder; returns their ids by their paths."""
        news = {"channel": "email", "content": NEWS}
        to_user = news | {"user_id": user_id, "category": "general"}
        rule = {"name": str(uuid4()), "rrule": "FREQ=YEARLY", "time_zone": "UTC"}
        bodies = {
            "broadcasts": {"request_id": str(uuid4()), "audience": audience.id, "notification": news},
            "schedules": rule | {"start_at_local": tomorrow()[:19], "notification": to_user},
            "notifications": to_user | {"request_id": str(uuid4()), "send_at": tomorrow()},
        }
        return {path: (await self.post(path, **body))["id"] for path, body in bodies.items()}


@pytest.fixture
def new_key(caster):
    async def create(*scopes):
        wanted = {"name": "shop", "scopes": scopes or ["notifications:write", "dead-letters:write"]}
        return Key(caster.http, (await caster.http.post(KEYS, json=wanted)).json())

    return create


async def states_of(caster, work):
    return [(await caster.http.get(f"/v1/{path}/{one}")).json()["status"] for path, one in work.items()]


async def add_replay_job(admin, key):
    """A job of the key that keeps running, as one with many dead letters does."""
    job_id = uuid4()
    await admin.execute(
        """
        insert into replay_jobs
            (id, actor, sandbox, state, filter, rate, again, skip_expired, created_at, due_at)
        values ($1, $2, false, 'running', '{}', 1, false, true, now(), now() + interval '1 day')
        """,
        job_id,
        key.id,
    )
    return job_id


async def test_revoking_lists_and_stops_the_work(caster, audience, new_key, user_id, admin):
    """The work continues with warnings, until a repeated request stops it. Other keys keep theirs."""
    await audience.fill(*people(2))
    leaked = await new_key()
    other = await new_key()
    work = await leaked.start_work(audience, user_id)
    others = await other.start_work(audience, user_id)
    job_id = await add_replay_job(admin, leaked)
    await caster.created(work["broadcasts"], 2)
    await caster.created(others["broadcasts"], 2)

    warnings = warnings_of(await caster.http.delete(leaked.path))
    for warning, one in zip(warnings, [*work.values(), job_id], strict=True):
        assert (warning["code"], f": 1 ({one})" in warning["message"]) == ("work_continues", True)
    assert warnings_of(await caster.http.delete(leaked.path, params={"stop_work": "false"})) == []
    assert await states_of(caster, work) == ["running", "active", "scheduled"]

    operator = await new_key("api-keys:write")
    assert warnings_of(await caster.http.delete(leaked.path, params=STOP, headers=operator.headers)) == []
    assert await states_of(caster, work) == ["stopped", "ended", "cancelled"]
    await caster.wait_for(work["broadcasts"], "stopped", waiting=0)
    assert [one["status"] for one in await caster.notifications(work["broadcasts"])] == ["cancelled"] * 2
    assert await states_of(caster, others) == ["running", "active", "scheduled"]
    assert warnings_of(await caster.http.delete(leaked.path)) == []
    entries = (await caster.http.get("/v1/audit-log", params={"actor": operator.id})).json()["entries"]
    assert {one["action"]: one["subject"] for one in entries} == {
        "broadcast.stopped": work["broadcasts"],
        "schedule.ended": work["schedules"],
        "replay_job.cancelled": str(job_id),
        "notifications.cancelled": leaked.id,
    }


async def test_more_notifications_than_one_cancel_takes(caster, new_key, user_id):
    """They are counted, the newest are named, and one request cancels all."""
    key = await new_key()
    defaults = {"channel": "email", "content": NEWS, "category": "general", "send_at": tomorrow()}
    for size in (500, 500, 1):
        items = [{"request_id": str(uuid4()), "user_id": user_id} for _ in range(size)]
        batch = await key.post("notifications/batch", defaults=defaults, notifications=items)
    waiting = (await caster.http.get(f"{key.path}/work")).json()["notifications"]
    assert (waiting["count"], len(waiting["ids"]), waiting["ids"][0]) == (1_001, 3, batch["items"][0]["id"])
    assert warnings_of(await caster.http.delete(key.path, params=STOP)) == []
    assert (await caster.http.get(f"{key.path}/work")).json()["notifications"] == {"count": 0, "ids": []}


async def test_test_key_cannot_reach_the_work_of_a_live_key(caster, audience, new_key, user_id):
    """It can neither count nor stop that work."""
    await audience.fill(*people(1))
    key = await new_key()
    work = await key.start_work(audience, user_id)
    trying = {"Authorization": f"Bearer {TEST_API_KEY}"}
    assert (await caster.http.get(f"{key.path}/work", headers=trying)).status_code == 404
    assert (await caster.http.delete(key.path, params=STOP, headers=trying)).status_code == 403
    assert (await states_of(caster, work))[1:] == ["active", "scheduled"]
