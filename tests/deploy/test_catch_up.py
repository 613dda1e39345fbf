"""The steps after a restore: pausing, requeueing, and copying changes from the old database."""

import json
import secrets
from collections import Counter
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from datetime import UTC, datetime, timedelta
from functools import partial
from types import SimpleNamespace
from typing import Any

import asyncpg
import httpx
import pytest

from deploy.installation import PORTS, Installation
from simulator.running import running, settings_in
from support.commands import folder_for_homes, run_command
from support.polling import eventually
from support.servers import create_database
from support.serving import ServiceProcess
from tidings.kit.redis.cache import open_redis
from upgrades.conftest import FIFTH_FORMAT, extract_release, process_of

pytestmark = pytest.mark.long

EMAIL = {
    "channel": "email",
    "category": "general",
    "content": {"email": {"subject": "Sale", "text": "On Monday"}},
}
EXTENDED = {"email": "extended@example.com", "reason": "manual"}
RUN = "import runpy, sys; sys.argv[1:] = ['run', '{}']; runpy.run_module('tidings.cli', run_name='__main__')"


@pytest.fixture
async def site() -> AsyncIterator[Installation]:
    """An installation whose services have not run yet. PostgreSQL is its broker."""
    with folder_for_homes() as folder:
        async with (
            running(settings_in(folder)) as simulator,
            Installation(folder, simulator, rabbitmq=False) as site,
        ):
            await site.run('tidings init secrets; tidings init database --broker --database "$ADMIN"')
            key = (folder / "secrets" / "gateway_bootstrap_api_key").read_text()
            site.http.headers["Authorization"] = f"Bearer {key}"
            yield site


@asynccontextmanager
async def serving(site: Installation, start=None) -> AsyncIterator[None]:
    """Run all services for a block. `start` starts those of another release."""
    if start is None:
        await site.start("all")
        yield
        await site.stop("all")
        return
    process = ServiceProcess(await start("all", site.settings(), site.folder / "earlier.log"))
    try:
        await site.until_ready(*PORTS)
        yield
    finally:
        await process.end()


async def call(site: Installation, method: str, path: str, body: Any = None) -> Any:
    answer = await site.http.request(method, f"/v1/{path}", json=body)
    assert answer.is_success, answer.text
    return answer.json() if answer.content else None


async def add_user(site: Installation, name: str) -> str:
    return (await call(site, "POST", "users", {"external_id": name, "email": f"{name}@example.com"}))["id"]


async def send(site: Installation, user_id: str, **fields: Any) -> str:
    request = {**EMAIL, "request_id": secrets.token_hex(8), "user_id": user_id, **fields}
    return (await call(site, "POST", "notifications", request))["id"]


async def has_status(site: Installation, notification_id: str, *statuses: str) -> bool:
    return (await call(site, "GET", f"notifications/{notification_id}"))["status"] in statuses


async def arrived(site: Installation) -> Counter[str]:
    """How often the simulator received the email of each notification."""
    messages = (await site.simulator.http.get("/api/inbox")).json()["messages"]
    return Counter(one["message_id"].strip("<>").split("@")[0] for one in messages)


async def is_valid(site: Installation, secret: str) -> bool:
    answer = await site.http.get("/v1/notifications", headers={"Authorization": f"Bearer {secret}"})
    return answer.status_code != 401


async def execute(url: str, statement: str) -> None:
    connection = await asyncpg.connect(url)
    try:
        await connection.execute(statement)
    finally:
        await connection.close()


def name_of(url: str) -> str:
    return httpx.URL(url).path.lstrip("/")


def server_of(site: Installation) -> str:
    return site.admin_url.replace(name_of(site.admin_url), "postgres")


async def take_snapshot(site: Installation) -> str:
    """Copy the database without the broker's messages, while no service runs; returns the copy's URL."""
    snapshot = await create_database(server_of(site), template=name_of(site.admin_url))
    await execute(snapshot, "truncate broker.message")
    return snapshot


async def go_back_to(site: Installation, snapshot: str) -> str:
    """Replace the database by a snapshot, and empty Redis; returns the old database's URL."""
    name = name_of(site.admin_url)
    await execute(server_of(site), f"alter database {name} rename to {name}_old")
    await execute(server_of(site), f"alter database {name_of(snapshot)} rename to {name}")
    async with open_redis(site.settings()["TIDINGS_CACHE_URL"]) as redis:
        await redis.flushall()
    return site.admin_url.replace(name, f"{name}_old")


async def after_restore(site: Installation, old_url: str, *options: str) -> tuple[int, str]:
    return await run_command(
        "after-restore", "--database", site.admin_url, "--old-database", old_url, *options
    )


async def migrate(url: str) -> None:
    names = [f"TIDINGS_{service}_DATABASE_URL" for service in ("GATEWAY", "USERS", "TEMPLATES")]
    code, shown = await run_command("migrate", env=dict.fromkeys(names, url))
    assert code == 0, shown


def tomorrow() -> str:
    return (datetime.now(UTC) + timedelta(days=1)).isoformat()


async def populate(site: Installation) -> SimpleNamespace:
    """Store what the backup contains."""
    api = partial(call, site)
    shop = SimpleNamespace()
    shop.ada, shop.bob, shop.cy = [await add_user(site, name) for name in ("ada", "bob", "cy")]
    shop.revoked, shop.rotated, shop.narrowed = [
        await api("POST", "api-keys", {"name": name, "role": "admin"}) for name in ("one", "two", "three")
    ]
    await api("POST", "suppressions", EXTENDED | {"expires_at": tomorrow()})
    chat = {"provider": "webhook", "address": "https://hooks.example.com/of-cy"}
    shop.destination = await api("POST", f"users/{shop.cy}/destinations", chat)
    shop.device = await api(
        "POST", f"users/{shop.cy}/tokens", {"provider": "fcm", "token": "device:" + "x" * 120}
    )
    hook = {"url": "https://hooks.example.com/events", "events": ["notification.bounced"]}
    shop.endpoint = await api("POST", "callback-endpoints", hook)
    shop.cancelled, shop.reminder = [await send(site, shop.cy, send_at=tomorrow()) for _ in range(2)]
    sale = {"audience": "everyone", "notification": EMAIL | {"category": "marketing"}, "send_at": tomorrow()}
    shop.stopped, shop.paused = [
        await api("POST", "broadcasts", sale | {"request_id": name}) for name in "ab"
    ]
    rule = {"rrule": "FREQ=DAILY", "start_at_local": tomorrow()[:19], "time_zone": "UTC"}
    shop.schedule = await api("POST", "schedules", rule | {"notification": EMAIL | {"user_id": shop.cy}})
    return shop


async def change(site: Installation, shop: SimpleNamespace, release: str | None) -> None:
    """Make the changes that come after the backup."""
    api = partial(call, site)
    await api("PATCH", f"users/{shop.ada}/preferences?by=recipient", {"email": False})
    await api("DELETE", f"users/{shop.bob}")
    await api("PATCH", f"users/{shop.cy}", {"email": "cy@example.org"})
    await api("POST", f"users/{shop.cy}/mutes", {"add": [{"topic": "acme/"}]})
    await api("DELETE", f"users/{shop.cy}/destinations/{shop.destination['id']}")
    await api("DELETE", f"users/{shop.cy}/tokens/{shop.device['id']}")
    await api("POST", "suppressions", EXTENDED)
    await api("POST", "suppressions", {"phone": "+447900900123", "reason": "stopped"})
    await api("DELETE", f"api-keys/{shop.revoked['id']}")
    shop.new_secret = await api("POST", f"api-keys/{shop.rotated['id']}/rotate", {"overlap_seconds": 0})
    shop.role = "admin" if release else "viewer"  # 1.0 cannot change keys.
    if not release:
        await api("PATCH", f"api-keys/{shop.narrowed['id']}", {"role": shop.role})
    shop.created = await api("POST", "api-keys", {"name": "ada@example.com", "role": "admin"})
    await api("DELETE", f"callback-endpoints/{shop.endpoint['id']}")
    await api("POST", f"notifications/{shop.cancelled}/cancel")
    await api("DELETE", f"broadcasts/{shop.stopped['id']}")
    await api("POST", f"schedules/{shop.schedule['id']}/pause")
    await send(site, shop.cy, send_at=tomorrow())


async def check_repetition(site: Installation, shop: SimpleNamespace, old_url: str) -> None:
    """Check that decisions after the restore outlast a second copy, while the services run."""
    api = partial(call, site)
    await api("POST", f"broadcasts/{shop.paused['id']}/resume")
    await api("POST", f"schedules/{shop.schedule['id']}/resume")
    await api("PATCH", f"api-keys/{shop.narrowed['id']}", {"role": "operator"})
    newest = await api("POST", f"api-keys/{shop.rotated['id']}/rotate", {"overlap_seconds": 0})
    code, shown = await after_restore(site, old_url)
    assert code == 0, shown
    copies = (await api("GET", "audit-log?action=old_database.copied"))["entries"]
    assert [bool(one["detail"]["copied"]) for one in copies] == [False, True]
    assert len((await api("GET", "audit-log?action=backup.restored"))["entries"]) == 1
    assert (await api("GET", f"broadcasts/{shop.paused['id']}"))["status"] == "scheduled"
    assert await is_valid(site, newest["key"])


@pytest.mark.parametrize("release", [None, FIFTH_FORMAT], ids=["current", "1.0"])
async def test_protection_is_copied(site: Installation, release: str | None, tmp_path_factory) -> None:
    """Later opt-outs, suppressions, erasures, revocations and stops apply when the services start."""
    start = release and process_of(extract_release(tmp_path_factory, release) / "src", RUN)
    api = partial(call, site)
    async with serving(site, start):
        shop = await populate(site)
    snapshot = await take_snapshot(site)
    async with serving(site, start):
        await change(site, shop, release)
        suppressions = await api("GET", "suppressions")
    old_url = await go_back_to(site, snapshot)

    code, shown = await after_restore(site, old_url)
    assert code == 0, shown
    assert "1 broadcast paused" in shown
    assert "Lost: 1 notification accepted after the backup, 1 not yet sent" in shown
    assert ("user.changed" in shown, "api_key.revoked" in shown) == (True, False)
    code, listed = await after_restore(site, old_url, "--list-changes")
    changes = [json.loads(line) for line in listed.splitlines()]
    assert [one["subject"] for one in changes if one["action"] == "user.changed"] == [shop.cy]
    assert ("a…@example.com" in listed, "ada@" in listed) == (True, False)

    async with serving(site):
        assert (await api("GET", f"users/{shop.ada}"))["opt_outs"]
        assert await api("GET", "suppressions") == suppressions
        assert "acme/" in str(await api("GET", f"users/{shop.cy}/mutes"))
        assert (await api("GET", f"users/{shop.cy}/destinations"))["destinations"] == []
        assert shop.device["id"] not in str(await api("GET", f"users/{shop.cy}"))
        keys = (shop.revoked, shop.rotated, shop.new_secret, shop.created)
        assert [await is_valid(site, one["key"]) for one in keys] == [False, False, True, True]
        assert (await api("GET", f"api-keys/{shop.narrowed['id']}"))["role"] == shop.role
        states = {
            f"callback-endpoints/{shop.endpoint['id']}": "disabled",
            f"notifications/{shop.cancelled}": "cancelled",
            f"notifications/{shop.reminder}": "scheduled",
            f"broadcasts/{shop.stopped['id']}": "stopped",
            f"broadcasts/{shop.paused['id']}": "paused",
            f"schedules/{shop.schedule['id']}": "paused",
        }
        assert {path: (await api("GET", path))["status"] for path in states} == states

        async def is_erased() -> bool:
            return bool(
                (await api("GET", f"audit-log?service=all&action=user.erased&subject={shop.bob}"))["entries"]
            )

        await eventually(is_erased)
        await check_repetition(site, shop, old_url)


async def test_only_unsent_notifications_are_sent(site: Installation) -> None:
    """The start sends what still waited, except to users who have been erased or have opted out."""
    await site.start("users", "templates", "gateway")
    ada, bob, cy = [await add_user(site, name) for name in ("ada", "bob", "cy")]
    sent, unsent, of_erased, unwanted = [await send(site, one) for one in (ada, ada, bob, cy)]
    inbox = await send(site, ada, channel="inbox", content={"inbox": {"title": "Sale"}})
    await site.kill()
    snapshot = await take_snapshot(site)
    # In the old database, the workers only get to two of them.
    await execute(
        site.admin_url,
        f"""
        update gateway.notifications set status = 'queued', dispatch_at = null;
        truncate broker.message;
        update gateway.notifications set dispatch_at = now() where id in ('{sent}', '{inbox}')
        """,  # noqa: S608 - ids of this test
    )
    async with serving(site):
        for one in (sent, inbox):
            await eventually(partial(has_status, site, one, "sent", "delivered"))
        await call(site, "DELETE", f"users/{bob}")
        await call(site, "PATCH", f"users/{cy}/preferences?by=recipient", {"email": False})
    old_url = await go_back_to(site, snapshot)

    code, shown = await after_restore(site, old_url)
    assert code == 0, shown
    async with serving(site):
        for one in (sent, unsent, inbox):
            await eventually(partial(has_status, site, one, "sent", "delivered"))
        for one in (of_erased, unwanted):
            await eventually(partial(has_status, site, one, "suppressed", "cancelled", "failed"))
        assert inbox in str(await call(site, "GET", f"users/{ada}/inbox"))
    assert await arrived(site) == {sent: 1, unsent: 1}


async def make_due(site: Installation, *ids: str) -> None:
    """Let the time come for those of the notifications that are still scheduled."""
    await execute(
        site.admin_url,
        "update gateway.notifications set send_at = now(), dispatch_at = now() "  # noqa: S608 - ids of this test
        f"where status = 'scheduled' and id = any('{{{','.join(ids)}}}')",
    )


async def hold_for_digest(site: Installation, user_id: str) -> list[str]:
    """Send two notifications that wait for one digest; returns their ids."""
    category = {"name": "Reviews", "digest": {"template_id": "reviews", "every": "1h"}}
    await call(site, "PUT", "categories/reviews", category)
    template = {"id": "reviews", "category": "reviews", "content": {"en": EMAIL["content"]}}
    await site.http.post("/v1/templates", json=template, headers={"Idempotency-Key": "reviews"})
    await site.stop("gateway")  # A new gateway reads the category immediately.
    await site.start("gateway")
    request = {"user_id": user_id, "template_id": "reviews"}
    items = [await call(site, "POST", "notifications", request | {"request_id": name}) for name in "ab"]
    assert [one["status"] for one in items] == ["scheduled", "scheduled"]
    return [one["id"] for one in items]


async def test_waiting_work_follows_the_old_database(site: Installation) -> None:
    """Reminders that were moved or sent, sent digests and unsure text messages are not sent again."""
    api = partial(call, site)
    await site.start("users", "templates", "gateway")
    ada, guest, account = [await add_user(site, name) for name in ("ada", "guest", "account")]
    moved = await send(site, ada, send_at=tomorrow(), replace_key="visit")
    sent, waiting, of_guest = [await send(site, one, send_at=tomorrow()) for one in (ada, ada, guest)]
    items = await hold_for_digest(site, account)
    sms = {
        "request_id": "sms",
        "channel": "sms",
        "to": "+447900900123",
        "category": "general",
        "content": {"sms": {"text": "Sale"}},
    }
    text = (await api("POST", "notifications", sms))["id"]
    await eventually(partial(has_status, site, text, "queued"))
    await site.kill()
    snapshot = await take_snapshot(site)
    await make_due(site, sent, *items)
    await site.start("users", "templates", "gateway", "email")
    move = {"send_at": tomorrow(), "replace_key": "visit", "request_id": "moved"}
    await send(site, ada, **move)
    await api("POST", f"users/{account}/merge", {"from": guest})
    await eventually(partial(has_status, site, sent, "sent"))

    async def is_digest_sent() -> bool:
        found = (await api("GET", f"notifications/{items[0]}")).get("digest_id")
        return bool(found) and await has_status(site, found, "sent")

    await eventually(is_digest_sent)
    await api("PATCH", f"users/{account}/preferences?by=recipient", {"email": False})
    await site.kill()
    before = await arrived(site)
    old_url = await go_back_to(site, snapshot)

    code, shown = await after_restore(site, old_url)
    assert code == 0, shown
    await make_due(site, moved, sent, waiting, of_guest, *items)
    async with serving(site):
        again = await send(site, ada, **move)
        states = {
            moved: "cancelled",
            sent: "sent",
            waiting: "sent",
            of_guest: "suppressed",
            again: "scheduled",
        }
        for one, status in (states | dict.fromkeys(items, "suppressed") | {text: "failed"}).items():
            await eventually(partial(has_status, site, one, status))
        assert (await api("GET", f"notifications/{text}"))["reason"] == "outcome_unknown"
    assert await arrived(site) - before == {waiting: 1}


async def test_restore_requeues(site: Installation) -> None:
    """A restore can be repeated without a wrong old database, and the start sends what was waiting."""
    await site.start("users", "templates", "gateway")
    ada = await add_user(site, "ada")
    queued = await send(site, ada)
    reminder = await send(site, ada, send_at=tomorrow())
    await eventually(partial(has_status, site, queued, "queued"))
    await site.run('tidings backup tidings.backup --database "$ADMIN"')
    await site.kill()
    other = await create_database(server_of(site))
    await migrate(other)
    await go_back_to(site, await create_database(server_of(site)))

    restore = 'tidings restore tidings.backup --database "$ADMIN"'
    shown = await site.run(f"{restore} --old-database '{other}' 2>&1 || echo failed")
    assert ("belongs to another installation" in shown, shown.endswith("failed\n")) == (True, True), shown
    assert "1 waiting notification requeued" in await site.run(restore)
    async with serving(site):
        await eventually(partial(has_status, site, queued, "sent"))
        assert await has_status(site, reminder, "scheduled")
        entries = (await call(site, "GET", "audit-log?action=backup.restored"))["entries"]
        assert "backup_time" in entries[0]["detail"]
    assert await arrived(site) == {queued: 1}


async def test_damaged_old_database(site: Installation) -> None:
    """Readable tables are copied. The command names the others, and the operator decides to requeue."""
    await site.start("users", "templates", "gateway")
    ada = await add_user(site, "ada")
    await send(site, ada)
    await site.kill()
    snapshot = await take_snapshot(site)
    await site.start("users", "templates", "gateway")
    await call(site, "POST", "suppressions", {"email": "ada@example.com", "reason": "manual"})
    await site.kill()
    old_url = await go_back_to(site, snapshot)
    for table in ("opt_outs", "address_salt", "audit_log"):
        await execute(old_url, f"alter table users.{table} rename to lost_{table}")

    code, shown = await after_restore(site, old_url)
    assert (code, "cannot show all opt-outs." in shown, "requeued." in shown) == (1, True, False), shown
    assert "suppressed email addresses and devices: 1" in shown
    assert "audit log of users cannot be read" in shown

    await execute(old_url, "alter table users.lost_opt_outs rename to opt_outs")
    code, shown = await after_restore(site, old_url)
    assert (code, "1 waiting notification requeued" in shown) == (0, True), shown


async def test_wrong_old_database_is_refused(site: Installation) -> None:
    """Each wrong address gets a message with its cause and without its password, and nothing is changed."""
    other = await create_database(server_of(site))
    for url in (site.admin_url, other):
        await migrate(url)
    causes = {
        site.admin_url.replace("postgresql://", "postgres://"): "is the restored database itself",
        other: "belongs to another installation",
        server_of(site): "has no tables of Tidings",
        site.admin_url.replace("/test_", "/gone_"): "does not exist",
        "postgresql://postgres:hid/den@127.0.0.1/tidings": "password",
    }
    for url, cause in causes.items():
        code, shown = await after_restore(site, url)
        assert (code, cause in shown, "hid/" in shown) == (1, True, False), shown
    assert await site.run('psql "$ADMIN" -Atc "select count(*) from gateway.audit_log"') == "0\n"
