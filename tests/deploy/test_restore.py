"""A backup of an installation at work, restored with the manual's commands on new servers."""

import asyncio
import secrets
import shutil
from collections import Counter
from collections.abc import AsyncIterator
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path
from typing import Any

import httpx
import pytest

from deploy.installation import Installation
from docs.markdown import ROOT, blocks
from simulator.running import Simulator, running, settings_in
from support.commands import folder_for_homes
from support.polling import eventually

BACKUP, TEST, RESTORE = (
    block.text for block in blocks(ROOT / "docs" / "backup.md") if block.text.startswith("tidings ")
)
BEFORE, AFTER = 200, 40
"""How many notifications are accepted before the backup begins and after it has ended, at least."""
QUEUED = 90
"""How many pushes wait in the broker when the backup begins, at least."""

pytestmark = [
    pytest.mark.long,
]


@pytest.fixture
def folder() -> AsyncIterator[Path]:
    with folder_for_homes() as folder:
        yield folder


@pytest.fixture
async def simulator(folder: Path) -> AsyncIterator[Simulator]:
    """The outside world, which outlives the installation."""
    async with running(settings_in(folder)) as simulator:
        yield simulator


class Callers:
    """Those who send all the time. `accepted` has each request by the id of its notification, in order."""

    def __init__(self, http: httpx.AsyncClient, user_id: str) -> None:
        self.accepted: dict[str, dict[str, Any]] = {}
        self._http = http
        self._user_id = user_id

    async def send(self) -> None:
        """One email and one push after the other, until this is cancelled."""
        while True:
            for channel in ("email", "push"):
                await self.post(self._http, self._request(channel))

    async def post(self, http: httpx.AsyncClient, request: dict[str, Any]) -> None:
        answer = await http.post("/v1/notifications", json=request)
        assert answer.status_code == 202, answer.text
        self.accepted[answer.json()["id"]] = request

    def _request(self, channel: str) -> dict[str, Any]:
        return {
            "request_id": secrets.token_hex(8),
            "channel": channel,
            "user_id": self._user_id,
            "template_id": "welcome",
            "variables": {"name": "Ada", "link": "https://example.com/start"},
        }


async def new_user(http: httpx.AsyncClient) -> str:
    answer = await http.post("/v1/users", json={"name": "Ada", "email": "ada@example.com"})
    assert answer.status_code == 201, answer.text
    user_id = str(answer.json()["id"])
    token = {"provider": "fcm", "token": f"device:{secrets.token_urlsafe(100)}"}
    answer = await http.post(f"/v1/users/{user_id}/tokens", json=token)
    assert answer.status_code == 201, answer.text
    return user_id


async def pushes_are_queued(http: httpx.AsyncClient) -> bool:
    """Whether the broker has most of the pushes, and the table says so."""
    asked = {"channel": "push", "status": "queued", "limit": QUEUED}
    return len((await http.get("/v1/notifications", params=asked)).json()["notifications"]) == QUEUED


async def test_nothing_is_lost_by_a_restore(folder: Path, simulator: Simulator) -> None:
    """All that was accepted before the backup is sent, though new engines know nothing of what was queued."""
    old_folder, new_folder = folder / "old", folder / "new"
    old_folder.mkdir()
    new_folder.mkdir()
    async with Installation(old_folder, simulator) as old:
        await old.run('tidings init secrets; tidings init database --database "$ADMIN"')
        # No push service runs, so that pushes wait in RabbitMQ.
        await old.start("users", "templates", "gateway", "email")
        key = "TIDINGS_API_KEY_FILE=secrets/gateway_bootstrap_api_key"
        made = await old.run(f"{key} tidings init templates --url {old.url('gateway')}")
        assert made.count(" created") == 8
        callers = Callers(old.http, await new_user(old.http))
        sending = [asyncio.create_task(callers.send()) for _ in range(4)]
        await eventually(lambda: len(callers.accepted) >= BEFORE)
        await eventually(partial(pushes_are_queued, old.http))
        known = list(callers.accepted)
        await old.run(BACKUP)
        late = len(callers.accepted)
        await eventually(lambda: len(callers.accepted) >= late + AFTER)
        await old.kill()
        ends = await asyncio.gather(*sending, return_exceptions=True)
        assert {isinstance(end, httpx.TransportError) for end in ends} == {True}, ends
    shutil.copy(old_folder / "tidings.backup", new_folder)

    async with Installation(new_folder, simulator) as new:
        assert "0 broadcasts paused" in await new.run(RESTORE)
        await new.start(*("users", "templates", "gateway", "email", "push"))
        missing = [
            one for one in known if (await new.http.get(f"/v1/notifications/{one}")).status_code != 200
        ]
        assert missing == []
        # Callers who heard nothing of the backup repeat what came after it.
        requests = list(callers.accepted.values())
        again = Callers(new.http, "")
        for request in requests[len(known) :]:
            await again.post(new.http, request)
        everything = {*known, *again.accepted}
        states = Counter()

        async def all_settled() -> bool:
            now = [await new.http.get(f"/v1/notifications/{one}") for one in everything]
            states.clear()
            states.update(one.json()["status"] for one in now)
            return set(states) <= {"sent", "delivered"}

        await eventually(all_settled)
        print(f"{len(known)} before the backup, {len(requests)} in all: {dict(states)}")  # noqa: T201 - the proof is to be seen, with `pytest -s`
        assert len(everything) == len(requests)


async def called(http: httpx.AsyncClient, method: str, path: str, **arguments: Any) -> Any:
    answer = await http.request(method, f"/v1/{path}", **arguments)
    assert answer.is_success, answer.text
    return answer.json()


async def test_restore_on_an_empty_server(folder: Path, simulator: Simulator) -> None:
    """Users, opt-outs, keys and a waiting reminder are back, after the commands that prepare a new server."""
    (folder / "old").mkdir()
    (folder / "new").mkdir()
    prepare = 'tidings init secrets; tidings init database --broker --database "$ADMIN"'
    async with (
        Installation(folder / "old", simulator, rabbitmq=False) as old,
        Installation(folder / "new", simulator, rabbitmq=False) as new,
    ):
        await old.run(prepare)
        await old.start("all")
        before = partial(called, old.http)
        ada = (await before("POST", "users", json={"email": "ada@example.com"}))["id"]
        bob = (await before("POST", "users", json={"email": "bob@example.com"}))["id"]
        await before("PATCH", f"users/{bob}/preferences?by=recipient", json={"email": False})
        key = await before("POST", "api-keys", json={"name": "shop", "role": "admin"})
        reminder = {
            "request_id": "reminder",
            "channel": "email",
            "user_id": ada,
            "category": "transactional",
            "content": {"email": {"subject": "Your visit", "text": "On Monday"}},
            "send_at": (datetime.now(UTC) + timedelta(days=1)).isoformat(),
        }
        waiting = (await before("POST", "notifications", json=reminder))["id"]
        await old.run(f"{BACKUP}\ncp tidings.backup {new.folder}")
        shown = " ".join((await old.run(TEST)).split())
        # Bob and his address each have an opt-out.
        assert "users 2 opt-outs 2 API keys 2 waiting notifications 1 secrets fit the data" in shown
        await old.kill()

        await new.run(f"{prepare}\n{RESTORE}")
        await new.start("all")
        new.http.headers["Authorization"] = f"Bearer {key['key']}"
        after = partial(called, new.http)
        assert (await after("GET", f"users/{ada}"))["email"] == "ada@example.com"
        assert (await after("GET", f"users/{bob}"))["opt_outs"]
        assert (await after("GET", f"notifications/{waiting}"))["status"] == "scheduled"
