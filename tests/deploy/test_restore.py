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

BACKUP, RESTORE, COPY, CHANGES, REQUEUE, *_ = (block.text for block in blocks(ROOT / "docs" / "backup.md"))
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
    for name in ("tidings.dump", "secrets.tar"):
        shutil.copy(old_folder / name, new_folder)

    async with Installation(new_folder, simulator) as new:
        assert "0 broadcasts paused" in await new.run(RESTORE)
        await new.start(*("users", "templates", "gateway", "email", "push"))
        assert "(0 rows)" in await new.run(f'OLD_ADMIN="$ADMIN" BACKUP_TIME=now\n{CHANGES}')
        shown = await new.run(
            f"export TIDINGS_GATEWAY_DATABASE_URL_FILE=secrets/gateway_database_url\n{REQUEUE}"
        )
        due = int(shown.splitlines()[-1].partition(" ")[0].replace(",", ""))
        assert due >= QUEUED, shown  # the pushes at least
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
        print(f"{len(known)} before the backup, {len(requests)} in all, {due} due again: {dict(states)}")  # noqa: T201 - the proof is to be seen, with `pytest -s`
        assert len(everything) == len(requests)


async def pasted(installation: Installation, commands: str) -> tuple[int, str]:
    """Run commands in a shell that continues after errors. Returns the last exit code, and all output."""
    shown = await installation.run(f"set +e +o pipefail; exec 2>&1\n{commands}\necho $?")
    return int(shown.splitlines()[-1]), shown


async def called(http: httpx.AsyncClient, method: str, path: str, **arguments: Any) -> Any:
    answer = await http.request(method, f"/v1/{path}", **arguments)
    assert answer.is_success, answer.text
    return answer.json()


async def restore_at_second_attempt(new: Installation, init: str) -> None:
    """Let a restore fail halfway, and repeat it as the manual says."""
    restore = RESTORE.replace("rm secrets/", "rm secrets/broker_url secrets/").replace(
        init, f"{init} --broker"
    )
    obstacle = 'psql "$ADMIN" -c "create table templates.migrations ()"'
    code, shown = await pasted(new, restore.replace("--broker", f"--broker; {obstacle}"))
    assert (code, "already exists" in shown, "paused" in shown) == (1, True, False), shown
    code, shown = await pasted(
        new, "TIDINGS_GATEWAY_DATABASE_URL_FILE=secrets/gateway_database_url tidings after-restore"
    )
    assert (code, "has not been restored" in shown) == (1, True), shown
    name = httpx.URL(new.admin_url).path.lstrip("/")
    await new.run(
        f"""psql "$ADMIN" -c '\\c postgres' -c 'drop database {name}' -c 'create database {name}'"""
    )
    assert "1 broadcast paused" in await new.run(restore.replace("--broker", "--broker --new-passwords"))


async def test_second_restore_keeps_later_opt_outs(folder: Path, simulator: Simulator) -> None:
    """A failed restore stops and can be repeated. Later opt-outs are copied, and other changes are listed."""
    (folder / "old").mkdir()
    (folder / "new").mkdir()
    init = 'tidings init database --folder secrets --database "$ADMIN"'
    async with (
        Installation(folder / "old", simulator, rabbitmq=False) as old,
        Installation(folder / "new", simulator, rabbitmq=False) as new,
    ):
        await old.run(f"tidings init secrets; {init} --broker")
        await old.start("all")
        before = partial(called, old.http)
        ada, bob, cy = [
            (await before("POST", "users", json={"external_id": name, "email": f"{name}@example.com"}))["id"]
            for name in ("ada", "bob", "cy")
        ]
        guest = (await before("POST", "users", json={"email": "ada@example.org"}))["id"]
        tomorrow = (datetime.now(UTC) + timedelta(days=1)).isoformat()
        extended = {"email": "extended@example.com", "reason": "manual"}
        await before("POST", "suppressions", json=extended | {"expires_at": tomorrow})
        await before("POST", "suppressions", json={"email": "lost@example.com", "reason": "complaint"})
        news = {"channel": "email", "content": {"email": {"subject": "Sale", "text": "On Monday"}}}
        sale = {"request_id": "sale", "audience": "everyone", "notification": news, "send_at": tomorrow}
        broadcast = await before("POST", "broadcasts", json=sale)
        await old.run(f"{BACKUP}\ncp tidings.dump secrets.tar {new.folder}")
        backup_time = datetime.now(UTC).isoformat()

        await before("POST", f"users/{ada}/merge", json={"from": guest})
        await before("PATCH", f"users/{ada}/preferences?by=recipient", json={"email": False})
        await before("PATCH", f"users/{cy}", json={"email": "cy@example.org"})
        await before("DELETE", f"broadcasts/{broadcast['id']}")
        await before("POST", "suppressions", json=extended)
        await before("POST", "suppressions", json={"phone": "+447900900123", "reason": "stopped"})
        for path, rows in {
            "users/import": "external_id,email,opt out\nbob,bob@example.com,yes\ndi,di@example.com,yes\n",
            "suppressions/import?reason=complaint": "email\nimported@example.com\n",
        }.items():
            answer = await old.http.post(f"/v1/{path}", content=rows, headers={"Content-Type": "text/csv"})
            assert answer.is_success, answer.text
        suppressions = await before("GET", "suppressions")
        assert len(suppressions["suppressions"]) == 4
        await old.kill()
        await old.run("""psql "$ADMIN" -c "delete from users.suppressions where email like 'lost@%'" """)

        await restore_at_second_attempt(new, init)

        code, shown = await pasted(new, f"OLD_ADMIN='{old.admin_url.replace('test_', 'gone_')}'\n{COPY}")
        assert code != 0, shown
        source = f"OLD_ADMIN='{old.admin_url}' BACKUP_TIME={backup_time}"
        await new.run(f"{source}\n{COPY}\n{COPY}")
        await new.start("all")
        after = partial(called, new.http)
        di = (await after("POST", "users", json={"email": "di@example.com"}))["id"]
        opted_out = [one for one in (ada, bob, cy, di) if (await after("GET", f"users/{one}"))["opt_outs"]]
        assert opted_out == [ada, bob, di]
        assert await after("GET", "suppressions") == suppressions
        changes = await new.run(f"{source}\n{CHANGES}")
        for action in ("users.imported", "user.changed", "broadcast.stopped", "preferences.changed"):
            assert action in changes
        assert f'"merged_id": "{guest}"' in changes
        await after("POST", f"users/{ada}/merge", json={"from": guest})
        assert (await after("GET", f"users/{guest}"))["opt_outs"]
