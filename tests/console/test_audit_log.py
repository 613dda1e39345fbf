"""The audit log in the console."""

import asyncio
import csv
from datetime import timedelta
from uuid import uuid4

import pytest
from playwright.async_api import expect

from console.conftest import open_context, start_session
from tidings.client.sdk import Tidings
from tidings.console.audit.words import line_of
from tidings.contracts.keys import NewApiKey
from tidings.contracts.scopes import Role
from tidings.contracts.secrets import HIDDEN
from tidings.contracts.users import NewUser, UserPatch
from tidings.kit.audit.entries import AuditEntry
from tidings.kit.ids import new_id, now


@pytest.mark.long
async def test_audit_log_shows_who_changed_a_person(page, stack, check):
    """A person's page leads to the names of those who changed them, in every service, and to a file."""
    grace = f"Grace {uuid4().hex}"
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        ada = await tidings.users.add(NewUser(name="=Ada"))
        key = await tidings.api_keys.create(NewApiKey(name=grace, role=Role.DEVELOPER))
    async with Tidings(stack.gateway, key.key) as hers:
        await hers.users.change(ada.id, UserPatch(time_zone="Europe/Lisbon"))
    await page.goto(f"/people/{ada.id}")
    await page.get_by_role("link", name="Change history").click()
    row = page.get_by_role("row").filter(has_text="changed the details of")
    await row.get_by_text("fields: time zone").wait_for()
    await check()
    await row.get_by_role("link", name=grace).click()
    await page.get_by_role("row").filter(has_text="=Ada").wait_for()
    async with page.expect_download() as begun:
        await page.get_by_role("link", name="Download as CSV").click()
    file = await (await begun.value).path()
    (line,) = csv.DictReader((await asyncio.to_thread(file.read_text, "utf-8-sig")).splitlines())
    assert (line["who"], line["what"]) == (grace, "changed the details of =Ada")
    await page.get_by_label("Who", exact=True).select_option(label="Anyone")
    await page.get_by_label("What", exact=True).select_option(label="created the API key")
    made = page.get_by_role("row").filter(has_text=grace)
    await made.get_by_text("role: developer").wait_for()
    assert "action=api_key.created" in page.url


def test_replay_has_a_link():
    """An entry about a replay leads to its page, and says each option in words."""
    entry = AuditEntry(
        id=new_id(), at=now(), actor="ada", action="replay_job.started", subject="7", detail={"again": False}
    )
    line = line_of(entry, {})
    assert (line.href, line.detail) == ("/dead-letters/replays/7", "again: no")


async def test_entries_name_their_object_and_keep_values(page, stack, browser, check):
    """The log says whose session ended, and whose messages were cancelled or withdrawn."""
    name = f"Grace {uuid4().hex}"
    topic = f"order_{uuid4().hex}"
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        key = await tidings.api_keys.create(NewApiKey(name=name, role=Role.VIEWER))
        user = await tidings.users.add(NewUser(name=name, email=f"{topic}@example.com"))
    async with await open_context(stack, browser) as context:
        await start_session(context, key.key)
    sessions = (await stack.http.get(f"{stack.gateway}/v1/sessions")).json()["sessions"]
    (await stack.http.delete(f"{stack.gateway}/v1/sessions/{sessions[0]['id']}")).raise_for_status()
    request = {"user_id": str(user.id), "topic": topic}
    await stack.accept(**request, send_at=(now() + timedelta(days=1)).isoformat())
    card = {"template_id": None, "variables": None, "content": {"inbox": {"title": "Hi", "body": "Hi"}}}
    await stack.wait_settled(await stack.accept("inbox", **request, **card, category="general"))
    cancel = {"filter": {"user_id": str(user.id), "topic": topic}, "withdraw": True}
    (await stack.http.post(f"{stack.gateway}/v1/notifications/cancel", json=cancel)).raise_for_status()
    await page.goto("/audit-log")
    await expect(page.get_by_role("row", name=f"ended the session of {name}")).to_be_visible()
    for words in ("cancelled notifications of a filter", "withdrew inbox messages"):
        row = page.get_by_role("row", name=words).first
        await expect(row).to_contain_text(f"topic: {HIDDEN}")
        await expect(row).to_contain_text(f"user: {name}")
    await check()
    rotated = await stack.http.post(f"{stack.gateway}/v1/api-keys/{key.id}/rotate", json={})
    file = await page.request.get(f"/audit-log.csv?subject={key.id}")
    assert f"prefix: {rotated.json()['prefix']}" in await file.text()
    (await stack.http.delete(f"{stack.gateway}/v1/users/{user.id}")).raise_for_status()
    await page.goto("/audit-log?action=notifications.cancelled")
    row = page.get_by_role("row", name="cancelled notifications of a filter").first
    await expect(row).to_contain_text(f"user id: {user.id}", ignore_case=True)


def test_values_stay_as_they_are():
    """A prefix, a list and a word that is usually left out are all shown unchanged."""
    detail = {"prefix": "tdg_live_-_3A", "events": ["reply_received"], "topic": "live", "mode": "live"}
    entry = AuditEntry(id=new_id(), at=now(), actor="a", action="api_key.rotated", subject="7", detail=detail)
    assert line_of(entry, {}).detail == "prefix: tdg_live_-_3A; events: reply_received; topic: live"
