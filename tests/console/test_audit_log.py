"""The audit log in the console."""

import asyncio
import csv
from uuid import uuid4

import pytest

from docs.markdown import ROOT, table_rows
from tidings.client.sdk import Tidings
from tidings.console.audit.words import ACTIONS, line_of
from tidings.contracts.keys import NewApiKey
from tidings.contracts.scopes import Role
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


def test_every_audit_action_has_a_sentence():
    """Every entry can be shown as a sentence."""
    documented = table_rows(ROOT / "docs" / "reference/audit-log.md")
    of_earlier_releases = {"user.replaced"}
    assert {
        name for names in documented for name in names if "." in name
    } | of_earlier_releases == ACTIONS.keys()


def test_replay_has_a_link():
    """An entry about a replay leads to its page, and says each option in words."""
    entry = AuditEntry(
        id=new_id(), at=now(), actor="ada", action="replay_job.started", subject="7", detail={"again": False}
    )
    line = line_of(entry, {})
    assert (line.href, line.detail) == ("/dead-letters/replays/7", "again: no")
