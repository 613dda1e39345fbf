"""Categories in the console."""

import re
from datetime import timedelta
from uuid import UUID, uuid4

import pytest
from playwright.async_api import expect

from tidings.client.sdk import Tidings
from tidings.contracts.digests import Digest
from tidings.contracts.users import NewCategory, NewUser
from tidings.kit.ids import now

pytestmark = pytest.mark.long


async def test_adding_changing_and_deleting_a_category(stack, page, check):
    """The form names each invalid field, and keeps translations. A built-in category cannot be deleted."""
    name = f"Trips {uuid4().hex[:8]}"
    await page.goto("/")
    await page.get_by_role("link", name="Categories", exact=True).click()
    await page.get_by_role("heading", name="Categories", exact=True).wait_for()
    await check()
    await page.get_by_role("link", name="Add category").click()
    await page.get_by_role("button", name="Add category").click()
    await page.get_by_text("Enter a name").wait_for()
    await page.get_by_label("Name", exact=True).first.fill(name)
    await page.get_by_label("Push", exact=True).uncheck()
    await page.get_by_label("Users cannot turn it off").check()
    await page.get_by_label("Language", exact=True).fill("German")
    await page.locator("[name=translated_name]").fill("Reisen")
    await page.get_by_role("button", name="Add category").click()
    await page.get_by_text("A required category cannot be off by default").wait_for()
    await check()
    await page.get_by_label("Users cannot turn it off").uncheck()
    await page.get_by_role("button", name="Add category").click()
    await page.get_by_text("Saved.").wait_for()
    await check()
    await page.locator("[name=translated_name]").nth(1).fill("Voyages")
    await page.get_by_label("Language", exact=True).nth(1).fill("klingonisch")
    await page.get_by_role("button", name="Save").click()
    await page.get_by_text("There is no language klingonisch").wait_for()
    await page.get_by_label("Language", exact=True).nth(1).fill("fr")
    await page.get_by_role("button", name="Save").click()
    await page.get_by_text("Saved.").wait_for()

    category_id = name.lower().replace(" ", "-")
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        category = await tidings.categories.read(category_id)
        assert (category.email, category.push, category.required) == (True, False, False)
        assert {code: one.name for code, one in category.translations.items()} == {
            "de": "Reisen",
            "fr": "Voyages",
        }
        await tidings.categories.put(category_id, NewCategory(name=name, description="By a colleague"))
    await page.get_by_role("button", name="Save").click()
    await page.get_by_text("A colleague changed this category").wait_for()
    await page.get_by_role("button", name="Save").click()
    await page.get_by_text("Saved.").wait_for()
    await page.get_by_text("Delete category…").click()
    await page.get_by_role("button", name=f"Delete {name}").click()
    await page.wait_for_url("**/categories")
    await expect(page.get_by_role("link", name=name)).to_have_count(0)

    await page.goto("/categories/security")
    await page.get_by_text("Delete category…").click()
    await page.get_by_role("button", name="Delete").click()
    await page.get_by_text("is built in").wait_for()


async def test_making_a_category_required_asks(stack, page, check):
    """The question counts the users who have turned the category off."""
    name = f"tips-{uuid4().hex[:8]}"
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        await tidings.categories.put(name, NewCategory(name=name))
        user = await tidings.users.add(NewUser(email=f"{name}@example.com"))
        path = f"{stack.gateway}/v1/users/{user.id}/preferences"
        (await stack.http.patch(path, json={"categories": {name: {"email": False}}})).raise_for_status()
        await page.goto(f"/categories/{name}")
        await page.get_by_label("Users cannot turn it off").check()
        await page.get_by_role("button", name="Save").click()
        # Users of other tests may have turned off all emails.
        await page.get_by_text(re.compile(r"[1-9]\d* users? ha(s|ve) turned off its emails")).wait_for()
        await check()
        assert not (await tidings.categories.read(name)).required
        await page.get_by_label("Make it required anyway").check()
        await page.get_by_role("button", name="Save").click()
        await page.get_by_text("Saved.", exact=True).wait_for()
        assert (await tidings.categories.read(name)).required
        await tidings.categories.delete(name)


@pytest.mark.parametrize("title", ["Issue <b>1</b>", None])
async def test_category_of_a_scheduled_broadcast_stays(stack, page, check, title):
    """The refusal links to the broadcast by its name or subject, and to a scheduled notification."""
    name = f"tips-{uuid4().hex[:8]}"
    news = {"channel": "email", "category": name, "content": {"email": {"subject": "Tips", "text": "Tips"}}}
    later = (now() + timedelta(days=1)).isoformat()
    new = {
        "request_id": name,
        "name": title,
        "audience": "everyone",
        "notification": news,
        "send_at": later,
    }
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        await tidings.categories.put(name, NewCategory(name=name))
        sent = (await stack.http.post(f"{stack.gateway}/v1/broadcasts", json=new)).raise_for_status()
        waiting = await stack.accept(**news, template_id=None, variables=None, send_at=later)
        try:
            await page.goto(f"/categories/{name}")
            await page.get_by_text("Delete category…").click()
            await page.get_by_role("button", name=f"Delete {name}").click()
            shown = f"“{title or 'Tips'}”"
            await page.get_by_text(f"is needed by the broadcast {shown}, the scheduled").wait_for()
            await expect(page.get_by_role("link", name=waiting)).to_have_attribute(
                "href", f"/notifications/{waiting}"
            )
            await check()
            await page.get_by_role("link", name=shown).click()
            await page.wait_for_url(f"**/broadcasts/{sent.json()['id']}")
        finally:
            await tidings.notifications.cancel(UUID(waiting))
            await tidings.broadcasts.stop(sent.json()["id"])
        await tidings.categories.delete(name)


async def test_template_of_a_digest_is_not_archived(stack, page, check):
    """The template's page names the category, and archives the template once nothing needs it."""
    name = f"tips-{uuid4().hex[:8]}"

    async def archive():
        await page.goto(f"/templates/{name}")
        await page.get_by_text("Archive…").click()
        await page.get_by_role("button", name=f"Archive {name}").click()

    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        await tidings.authoring.duplicate("activity-digest", name)
        digest = Digest(template_id=name, every="week")
        await tidings.categories.put(name, NewCategory(name=name, digest=digest))
        await archive()
        await page.get_by_text(f"is needed by the digests of these categories: {name}").wait_for()
        await check()
        await tidings.categories.delete(name)
    await archive()
    await page.get_by_role("button", name="Restore", exact=True).wait_for()
