"""API keys and people who are signed in, in the console."""

from collections.abc import AsyncIterator
from datetime import timedelta
from uuid import UUID, uuid4

import pytest

from console.conftest import open_context, sign_in
from tidings.client.http import RemoteProblem
from tidings.client.sdk import Tidings
from tidings.console.layout.words import ROLES, SCOPES
from tidings.contracts.callbacks import NewCallbackEndpoint
from tidings.contracts.keys import ApiKeyPatch, NewApiKey
from tidings.contracts.scopes import Role, Scope
from tidings.contracts.users import NewUser
from tidings.kit.ids import now


@pytest.fixture
async def tidings(stack) -> AsyncIterator[Tidings]:
    """The public API, to prepare data and to check results."""
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        yield tidings


async def test_life_of_an_api_key(page, stack, tidings, check):
    """A new key is shown once and works, gets a new secret, and is revoked. The list shows who created it."""
    name = f"billing {uuid4().hex}"
    await page.goto("/access")
    await page.get_by_role("link", name="Create API key").click()
    await check()
    await page.get_by_label("Name", exact=True).fill(name)
    await page.get_by_label("Selected scopes").check()
    await page.get_by_role("button", name="Create key").click()
    await page.get_by_role("alert").filter(has_text="Select at least one scope").wait_for()
    await page.get_by_label("notifications:read").check()
    await page.get_by_text("Emails over SMTP").click()
    await page.get_by_label("Category").select_option("marketing")
    await page.get_by_label("Priority").select_option("bulk")
    await page.get_by_label("Confidential").check()
    await page.get_by_role("button", name="Create key").click()
    await page.get_by_text("It is only shown once").wait_for()
    await check()
    first = await page.locator("#secret").inner_text()
    async with Tidings(stack.gateway, first) as billing:
        await billing.notifications.find().page(limit=1)
    await page.get_by_role("link", name="Permissions of this key").click()
    await page.get_by_text("Create new secret…").click()
    await page.get_by_label("Old secret").select_option("0")
    await check()
    await page.get_by_role("button", name="Replace the secret").click()
    await page.get_by_text("stops working immediately").wait_for()
    assert await page.locator("#secret").inner_text() != first
    await page.get_by_role("link", name="Permissions of this key").click()
    await page.get_by_text("Revoke key…").click()
    await page.get_by_role("button", name="Revoke this key").click()
    await page.get_by_text("This key was revoked").wait_for()
    await check()
    key = await tidings.api_keys.read(UUID(page.url.rpartition("/")[2]))
    assert (key.name, key.scopes, key.created_by) == (name, ["notifications:read"], "bootstrap")
    assert (key.smtp_category, key.smtp_priority, key.smtp_confidential) == ("marketing", "bulk", True)
    assert key.revoked_at is not None
    await page.get_by_role("navigation").get_by_role("link", name="Access", exact=True).click()
    await page.get_by_role("row").filter(has_text=name).get_by_text("Revoked").wait_for()
    await check()


async def test_editing_an_api_key(page, tidings, check):
    """The form shows the key as it is, notices a colleague's change, and the audit log says what changed."""
    name = f"billing {uuid4().hex}"
    until = now() + timedelta(days=30)
    scopes = [Scope.NOTIFICATIONS_WRITE, Scope.USERS_READ]
    key = await tidings.api_keys.create(
        NewApiKey(name=name, scopes=scopes, senders=["default"], expires_at=until)
    )
    await page.goto(f"/access/{key.id}")
    await page.get_by_role("link", name="Edit key").click()
    await check()
    await tidings.api_keys.change(key.id, ApiKeyPatch(name=f"{name} 2"))
    await page.get_by_role("button", name="Save key").click()
    await page.get_by_role("alert").filter(has_text="A colleague has changed this key").wait_for()
    await page.get_by_label("users:read").uncheck()
    await page.get_by_label("users:write").check()
    await page.get_by_role("button", name="Save key").click()
    await page.get_by_role("link", name="Edit key").wait_for()
    saved = await tidings.api_keys.read(key.id)
    assert (saved.name, saved.scopes) == (f"{name} 2", ["notifications:write", "users:write"])
    assert (saved.senders, saved.expires_at) == (["default"], until)
    await page.get_by_role("link", name="Edit key").click()
    await page.get_by_label("Sender of emails").select_option(label="Any sender")
    await page.get_by_label("Expires").fill("")
    await page.get_by_role("button", name="Save key").click()
    await page.get_by_role("link", name="Change history").click()
    await page.get_by_text("added scopes: users:write; removed scopes: users:read").wait_for()
    await page.get_by_text(
        f"senders: from default to all; expiry: from {until:%Y-%m-%d %H:%M} UTC to never"
    ).wait_for()
    await check()


@pytest.mark.parametrize("has_scripts", [True, False])
async def test_key_gets_the_ticked_scopes(page, plain_page, tidings, has_scripts):
    """If the role is left alone, a new or a changed key gets exactly the ticked scopes."""
    page = page if has_scripts else plain_page
    await page.goto("/access/new")
    await page.get_by_label("Name", exact=True).fill("designer")
    await page.get_by_text("Select scopes").click()
    await page.get_by_label("templates:read").check()
    assert await page.get_by_role("radio", name="Selected scopes").is_checked() == has_scripts
    await page.get_by_role("button", name="Create key").click()
    await page.get_by_role("link", name="Permissions of this key").click()
    await page.get_by_role("link", name="Edit key").wait_for()
    key = await tidings.api_keys.read(UUID(page.url.rpartition("/")[2]))
    assert (key.role, key.scopes) == (None, ["templates:read"])
    key = await tidings.api_keys.create(NewApiKey(name="shop", role=Role.DEVELOPER))
    await page.goto(f"/access/{key.id}/edit")
    await page.get_by_text("Select scopes").click()
    await page.get_by_label("users:write").uncheck()
    await page.get_by_role("button", name="Save key").click()
    await page.get_by_role("link", name="Edit key").wait_for()
    saved = await tidings.api_keys.read(key.id)
    assert (saved.role, set(saved.scopes)) == (None, set(key.scopes) - {"users:write"})


@pytest.mark.parametrize("has_scripts", [True, False])
async def test_role_after_ticked_scopes(page, plain_page, tidings, has_scripts):
    """Choosing a role clears the ticks. Without scripts, the form asks which of the two is meant."""
    page = page if has_scripts else plain_page
    key = await tidings.api_keys.create(NewApiKey(name="shop", scopes=[Scope.USERS_READ]))
    await page.goto(f"/access/{key.id}/edit")
    await page.get_by_label("templates:read").check()
    await page.get_by_role("radio", name="Operator").check()
    if not has_scripts:
        await page.get_by_role("button", name="Save key").click()
        await page.get_by_role("alert").filter(has_text="both the role operator and scopes").wait_for()
        assert (await tidings.api_keys.read(key.id)).role is None
        await page.get_by_text("Select scopes").click()
        await page.get_by_label("templates:read").uncheck()
    assert not await page.get_by_label("templates:read").is_checked()
    await page.get_by_role("button", name="Save key").click()
    await page.get_by_role("link", name="Edit key").wait_for()
    assert (await tidings.api_keys.read(key.id)).role == "operator"


@pytest.mark.parametrize(("role", "lacks_texts"), [(Role.OPERATOR, True), (Role.ADMIN, False)])
async def test_export_says_what_it_leaves_out(stack, browser, tidings, role, lacks_texts):
    """The page and the file say the same: what is left out for this colleague, and who can export it."""
    user = await tidings.users.add(NewUser(email=f"{uuid4().hex}@example.com"))
    key = await tidings.api_keys.create(NewApiKey(name="support", role=role))
    async with await open_context(stack, browser) as context:
        page = await context.new_page()
        await sign_in(page, key.key)
        await page.goto(f"/people/{user.id}/details")
        card = page.locator("section.card").filter(has=page.get_by_role("link", name="Export data"))
        shown = await card.get_by_role("listitem").all_inner_texts()
        export = await (await page.request.get(f"/people/{user.id}/export")).json()
    await tidings.api_keys.revoke(key.id)  # another test needs the first key to be the only admin
    assert shown == [one.replace("`", "") for one in export["omissions"]]
    assert (
        "An admin can export them, and so can anyone with the scope content:read" in shown[0]
    ) == lacks_texts
    assert "No one can export them" in shown[-1]


@pytest.mark.parametrize("is_later", [False, True])
async def test_stopping_the_work_of_a_key(page, tidings, receiver, check, is_later):
    """The page lists the key's work. A colleague stops it when revoking the key, or afterwards."""
    key = await tidings.api_keys.create(NewApiKey(name="leaked", role=Role.DEVELOPER))
    endpoint = await tidings.callbacks.create(NewCallbackEndpoint(url=receiver.url, owner=key.id))
    await page.goto(f"/access/{key.id}")
    await page.get_by_role("link", name="1 callback endpoint").wait_for()
    await page.get_by_text("Revoke key…").click()
    await page.get_by_label("Also stop all its work").set_checked(not is_later)
    await page.get_by_role("button", name="Revoke this key").click()
    await page.get_by_text("This key was revoked").wait_for()
    if is_later:
        await page.get_by_text("This work continues, although").wait_for()
        await check()
        await page.get_by_text("Stop all work…").click()
        await page.get_by_role("button", name="Stop all work").click()
    await page.get_by_role("heading", name="Ongoing work").wait_for(state="detached")
    assert (await tidings.callbacks.read(endpoint.id)).status == "disabled"
    await tidings.callbacks.delete(endpoint.id)


async def test_reading_texts_beside_a_role(page, tidings, check):
    """A checkbox adds `content:read` to a role, and removes it again."""
    choice = page.get_by_label("Also read the texts")
    await page.goto("/access/new")
    await page.get_by_label("Name", exact=True).fill("support")
    await choice.check()
    await page.get_by_role("button", name="Create key").click()
    await page.get_by_role("link", name="Permissions of this key").click()
    await page.get_by_text("This key can also read the texts").wait_for()
    await check()
    key_id = UUID(page.url.rpartition("/")[2])
    key = await tidings.api_keys.read(key_id)
    assert (key.role, "content:read" in key.scopes) == ("viewer", True)
    await page.get_by_role("link", name="Edit key").click()
    assert await choice.is_checked()
    await choice.uncheck()
    await page.get_by_role("button", name="Save key").click()
    await page.get_by_role("link", name="Edit key").wait_for()
    key = await tidings.api_keys.read(key_id)
    assert (key.role, "content:read" in key.scopes) == ("viewer", False)


async def test_making_emails_over_smtp_confidential(page, tidings):
    """The form turns the option on, keeps it through another change, and the audit log shows it."""
    key = await tidings.api_keys.create(NewApiKey(name="gitea", scopes=[Scope.NOTIFICATIONS_WRITE]))
    await page.goto(f"/access/{key.id}/edit")
    await page.get_by_text("Emails over SMTP").click()
    await page.get_by_label("Confidential").check()
    await page.get_by_role("button", name="Save key").click()
    await page.get_by_role("link", name="Edit key").click()
    await page.get_by_label("Name", exact=True).fill("forgejo")
    await page.get_by_role("button", name="Save key").click()
    await page.get_by_role("link", name="Change history").click()
    await page.get_by_text("confidential over SMTP: from no to yes").wait_for()
    assert (await tidings.api_keys.read(key.id)).smtp_confidential


async def test_revoking_the_last_key_that_can_create_keys(page, tidings):
    """The last key that can create keys is revoked only after a confirmation."""
    able = {"*", "api-keys:write"}
    keys = [key async for key in tidings.api_keys.find() if key.mode == "live" and able & {*key.scopes}]
    (last,) = [key for key in keys if key.revoked_at is None]
    await page.goto(f"/access/{last.id}")
    await page.get_by_text("Revoke key…").click()
    await page.get_by_role("button", name="Revoke").click()
    await page.get_by_text("No other live key can create keys").wait_for()
    assert not await page.get_by_label("Revoke it anyway").is_checked()
    assert (await tidings.api_keys.read(last.id)).revoked_at is None


async def test_ending_the_session_of_another_person(page, stack, tidings, browser):
    """A person whose session was ended in the list has to sign in again."""
    name = f"Grace {uuid4().hex}"
    key = await tidings.api_keys.create(NewApiKey(name=name, role=Role.VIEWER))
    context = await open_context(stack, browser)
    hers = await context.new_page()
    await sign_in(hers, key.key)
    (token,) = [one["value"] for one in await context.cookies() if "session" in one["name"]]
    await page.goto("/access")
    row = page.get_by_role("row").filter(has_text=name)
    await row.get_by_role("button", name="Sign out").click()
    await row.get_by_role("button").wait_for(state="detached")
    link = page.get_by_role("status").get_by_role("link", name="revoke their API key")
    assert await link.get_attribute("href") == f"/access/{key.id}"
    async with Tidings(stack.gateway, token) as grace:
        with pytest.raises(RemoteProblem, match="unknown_api_key"):
            await grace.sessions.current()
    await context.close()


def test_every_role_and_scope_is_explained():
    """The form for a new key explains each choice."""
    assert (ROLES.keys(), SCOPES.keys()) == ({*Role}, {*Scope})
