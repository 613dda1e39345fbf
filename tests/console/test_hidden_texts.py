"""The console for colleagues who may not read the texts of notifications."""

from uuid import uuid4

import pytest
from playwright.async_api import expect

from console.conftest import open_context, start_session
from support.polling import eventually

WHY = "A colleague with the role admin can allow you to read texts"


@pytest.fixture
async def failed(stack):
    """An email that its mailbox has refused, with the `token` in its text and the id of its dead `letter`."""
    token = uuid4().hex
    address = f"{uuid4().hex[:8]}@shpo.example"
    await stack.faults({"provider": "smtp", "smtp_code": 550, "times": 1, "match": address})
    email = {"subject": "Choose a new password", "text": f"https://shop.example/reset?token={token}"}
    request = {"request_id": uuid4().hex, "to": address, "category": "transactional"}
    sent = await stack.http.post(
        f"{stack.gateway}/v1/notifications", json=request | {"content": {"email": email}}
    )
    found = await stack.wait_settled(sent.raise_for_status().json()["id"])

    async def letter_id():
        explained = await stack.http.get(f"{stack.gateway}/v1/notifications/{found['id']}/explain")
        return explained.json()["dead_letter_id"]

    await eventually(letter_id)
    return found | {"token": token, "letter": await letter_id()}


@pytest.fixture
async def page_of(stack, browser):
    """Opens a page for a colleague with a role."""
    context = await open_context(stack, browser)

    async def open_page(role):
        key = await stack.http.post(f"{stack.gateway}/v1/api-keys", json={"name": uuid4().hex, "role": role})
        await start_session(context, key.raise_for_status().json()["key"])
        return await context.new_page()

    yield open_page
    await context.close()


@pytest.mark.parametrize("role", ["viewer", "operator"])
async def test_pages_say_why_the_text_is_hidden(failed, page_of, role):
    """In place of the text, each page says who can allow reading it."""
    page = await page_of(role)
    views = [f"/notifications/{failed['id']}?view={view}" for view in ("shown", "source")]
    for path in (f"/dead-letters/{failed['letter']}", *views):
        await page.goto(path)
        await expect(page.get_by_text(WHY)).to_be_visible()
        assert failed["token"] not in await page.content()
    await expect(page.get_by_role("heading", name="Choose a new password")).to_be_visible()


async def test_replay_of_a_hidden_text(stack, failed, page_of):
    """An operator must choose between the two addresses, and the replay has the real text instead of dots."""
    corrected = failed["recipient"]["address"].replace("shpo", "shop")
    user = f"{stack.gateway}/v1/users/{failed['user_id']}"
    (await stack.http.patch(user, json={"email": corrected})).raise_for_status()
    page = await page_of("operator")
    await page.goto(f"/dead-letters/{failed['letter']}")
    await page.get_by_role("button", name="Replay").click()
    await expect(page.get_by_role("alert")).to_contain_text("Choose the address")
    await page.get_by_label(f"current address, {corrected}").check()
    await page.get_by_role("button", name="Replay").click()
    await page.wait_for_url("**/notifications/*")
    replay = await stack.wait_settled(page.url.rpartition("/")[2])
    content = await stack.http.get(f"{stack.gateway}/v1/notifications/{replay['id']}/content")
    assert (replay["recipient"]["address"], failed["token"] in content.text) == (corrected, True)
