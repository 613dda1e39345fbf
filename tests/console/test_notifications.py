"""Finding notifications in the console, and reading what happened to one."""

import csv
import io
from datetime import timedelta
from urllib.parse import urlsplit
from uuid import uuid4

import httpx
from playwright.async_api import expect

from console.conftest import tab_to
from support.polling import eventually
from tidings.kit.ids import now


async def person_with(stack, **fields):
    """A new person; their id."""
    answer = await stack.http.post(f"{stack.gateway}/v1/users", json=fields)
    assert answer.status_code == httpx.codes.CREATED, answer.text
    return answer.json()["id"]


async def is_settled(stack, notification_id):
    return (await stack.notification(notification_id))["settled"]


async def search(page, text):
    """Paste a text into the search box, which `/` selects."""
    await page.keyboard.press("/")
    await page.keyboard.insert_text(text)
    await page.keyboard.press("Enter")


async def test_reason_for_a_missing_email(stack, page, check):
    """With the keyboard alone, a person gets from a request id to the reason for a notification's state."""
    user_id = await person_with(stack, name="Grace <b>Hopper</b>", external_id="customer-17")
    sent = await stack.accept(user_id=user_id, request_id="why-not")
    await eventually(lambda: is_settled(stack, sent))
    await page.goto("/")
    await search(page, "why-not")
    await page.wait_for_url(f"**/notifications/{sent}")
    await expect(page.get_by_role("heading", level=1)).to_have_text("Welcome, Ada")
    await expect(page.get_by_role("main")).to_contain_text("Email to Grace <b>Hopper</b>")
    short = page.get_by_role("region", name="Summary")
    await expect(short).to_contain_text("It was not sent: The user has no email address.")
    await expect(short.get_by_role("link", name="Change the address")).to_be_visible()
    decisions = page.get_by_role("region", name="Timeline")
    await expect(decisions.get_by_role("listitem").filter(has_text="Failed")).to_be_visible()
    await decisions.get_by_text("checks passed").press("Enter")
    await expect(decisions.get_by_text("Suppression list")).to_be_visible()
    await check()


async def test_search_by_any_id(stack, page):
    """The search box accepts an address, any id of a person, a Message-ID and a link."""
    address = "in-hand@example.com"
    user_id = await person_with(stack, email=address, external_id="in-hand")
    sent = await stack.accept(user_id=user_id, request_id="in-hand-1")
    await stack.accept(user_id=user_id, request_id="in-hand")
    found = f"/people/{user_id}"
    for text, where in {
        address: found,
        f"In Hand <{address}>": found,
        user_id: found,
        f"<{sent}@mail.example.com>": f"/notifications/{sent}",
        f"https://console.example.com/notifications/{sent}": f"/notifications/{sent}",
    }.items():
        answer = await page.request.get("/search", params={"q": text}, max_redirects=0)
        assert (answer.status, answer.headers.get("location")) == (303, where), text
    await page.goto("/search?q=in-hand")
    await expect(page.get_by_role("heading", level=2)).to_have_text(["Users", "Notifications"])
    changed = await stack.http.patch(f"{stack.gateway}/v1/users/{user_id}", json={"name": "Ada"})
    await search(page, changed.headers["x-correlation-id"])
    await expect(page.get_by_role("region", name="Changes made by the request")).to_contain_text(
        "user changed"
    )
    await search(page, "0123456789abcdef" * 2)
    await expect(page.get_by_role("heading", level=1)).to_contain_text("No results for “0123")
    await expect(page.get_by_text("correlation ID")).to_be_visible()


async def test_search_suggestions_by_name(stack, page, check):
    """Ctrl K and the beginning of a name lead to a person. No page has the name in its address."""
    named = {
        name: await person_with(stack, name=name, email=f"{uuid4().hex}@example.com")
        for name in ("Rosalie Kwik", "Tom Kwik")
    }
    asked = []
    page.on("request", lambda request: asked.append(request.url))
    await page.goto("/")
    await page.keyboard.press("Control+k")
    await page.keyboard.type("kwik")
    options = page.get_by_role("listbox").get_by_role("option")
    await expect(options).to_have_count(2)
    await check()
    await page.keyboard.press("Enter")
    await expect(page.get_by_role("heading", level=1)).to_have_text("Results for kwik")
    await page.get_by_role("link", name="Tom Kwik").click()
    await page.wait_for_url(f"**/people/{named['Tom Kwik']}")
    await page.go_back()
    await expect(page.get_by_role("heading", level=1)).to_have_text("Results for kwik")
    await page.keyboard.press("/")
    await page.keyboard.type("rosalie kw")
    await expect(options).to_have_count(1)
    await page.keyboard.press("ArrowDown")
    await page.keyboard.press("Enter")
    await page.wait_for_url(f"**/people/{named['Rosalie Kwik']}")
    await page.keyboard.press("/")
    await page.keyboard.type("supp")
    await expect(options).to_contain_text(["Suppression list"])
    assert not [url for url in asked if "kw" in url.lower()]


async def test_filters_and_export_of_notifications(stack, page, check):
    """Each filter is in the address, but no person's address. The file has the same notifications."""
    user_id = await person_with(stack, name="Lise Listed", email="listed@example.com")
    for number in range(3):
        await stack.accept(user_id=user_id, request_id=f"=1+{number}")
    await stack.accept(user_id=user_id, channel="push")
    urls = []
    page.on("request", lambda request: urls.append(request.url))
    await page.goto("/notifications")
    await page.get_by_text("More filters").click()
    await page.get_by_label("User", exact=True).fill("nobody@example.com")
    await expect(page.get_by_role("alert")).to_contain_text("No user has this address or ID")
    await page.get_by_label("User", exact=True).fill("listed@example.com")
    await page.get_by_label("Channel").select_option("email")
    await expect(page.locator("#found tbody tr")).to_have_count(3)
    await page.wait_for_url("**channel=email*")
    asked = urlsplit(page.url).query
    assert {"channel=email", f"user_id={user_id}"} == set(asked.split("&"))
    assert not [url for url in urls if "example.com" in url]
    await page.reload()
    await expect(page.get_by_label("User", exact=True)).to_have_value("listed@example.com")
    assert user_id in await page.get_by_role("link", name="Download as CSV").get_attribute("href")
    await page.get_by_label("Template").fill("wel come")
    await expect(page.get_by_role("alert")).to_contain_text("Enter a text of 1 to 100 letters")
    await page.get_by_label("Template").fill("")
    await expect(page.locator("#found tbody tr")).to_have_count(3)
    await check()
    async with page.expect_download() as downloading:
        await page.get_by_role("link", name="Download as CSV").click()
    text = (await (await downloading.value).path()).read_text("utf-8-sig")
    rows = list(csv.DictReader(io.StringIO(text)))
    assert [row["request_id"] for row in rows] == ["'=1+2", "'=1+1", "'=1+0"]
    assert rows[0]["accepted_at"].endswith("Z")
    assert {(row["name"], row["email"]) for row in rows} == {("Lise Listed", "listed@example.com")}


async def test_pages_show_the_address_that_was_used(stack, page, check):
    """After a correction, page, list and file keep the mistyped address. A repeat can use the new one."""
    name = uuid4().hex
    mistyped, corrected = f"{name}@shpo.example", f"{name}@shop.example"
    sent = await stack.wait_settled(await stack.accept(user_id=None, to=mistyped))
    user_id = sent["user_id"]
    (
        await stack.http.patch(f"{stack.gateway}/v1/users/{user_id}", json={"email": corrected})
    ).raise_for_status()
    await page.goto(f"/notifications?user_id={user_id}")
    await expect(page.locator("#found tbody")).to_contain_text(mistyped)
    file = await (await page.request.get(f"/notifications.csv?user_id={user_id}")).text()
    assert [row["email"] for row in csv.DictReader(io.StringIO(file))] == [mistyped]
    await page.goto(f"/notifications/{sent['id']}?again=true")
    await expect(page.locator("#address")).to_have_text(mistyped)
    await page.get_by_label(f"current address, {corrected}").check()
    await check()
    await page.get_by_role("button", name="Send this notification again").click()
    await expect(page.locator("#address")).to_have_text(corrected)


async def test_cancelling_a_notification(stack, page):
    """A waiting notification is cancelled with a reason, which an open page and the audit log show."""
    later = (now() + timedelta(hours=1)).isoformat()
    waiting = await stack.accept(send_at=later)
    other = await page.context.new_page()
    for one in (page, other):
        await one.goto(f"/notifications/{waiting}")
        await expect(one.get_by_role("region", name="Summary")).to_contain_text("Scheduled")
    await page.get_by_text("Cancel notification").click()
    await page.locator("#stop").get_by_label("Reason").fill("The order was withdrawn")
    await page.get_by_role("button", name="Cancel this notification").click()
    for one in (page, other):
        short = one.get_by_role("region", name="Summary")
        await expect(short).to_contain_text("It was cancelled: The order was withdrawn.")
        await expect(one.get_by_text("Cancel notification")).to_have_count(0)
    assert (await stack.notification(waiting))["status"] == "cancelled"
    await page.get_by_role("link", name="Audit log entries").click()
    await expect(page.get_by_role("row", name=f"cancelled the notification {waiting}")).to_have_count(1)


async def test_content_of_an_email(stack, page, check):
    """The page shows the email as a preview, its source and headers, and the provider's response."""
    address = "exactly@example.com"
    user_id = await person_with(stack, email=address)
    sent = await stack.accept(user_id=user_id)
    await eventually(lambda: is_settled(stack, sent))
    await page.goto(f"/notifications/{sent}")
    views = page.get_by_role("navigation", name="Views of this notification")
    await views.get_by_role("link", name="Preview").click()
    letter = page.frame_locator("iframe")
    await expect(letter.get_by_role("link").first).to_have_attribute("href", "https://example.com/start")
    await check()
    await views.get_by_role("link", name="Source").click()
    await expect(page.get_by_role("heading", name="HTML")).to_be_visible()
    await views.get_by_role("link", name="Headers").click()
    await expect(page.get_by_role("region", name="Headers")).to_contain_text(f"<{sent}@")
    await views.get_by_role("link", name="Attempts").click()
    await expect(page.locator("tbody")).to_contain_text("250 2.0.0")
    await views.get_by_role("link", name="What happened").click()
    inbox = await page.request.get(await page.get_by_role("link", name="simulator").get_attribute("href"))
    assert address in await inbox.text()
    frame = await page.request.get(f"/notifications/{sent}/letter")
    assert frame.headers["content-security-policy"].startswith("sandbox; default-src 'none'")


async def test_sending_a_notification_again(stack, page):
    """One click, or two, send a notification again once. The new one names the original and the reason."""
    address = "again@example.com"
    user_id = await person_with(stack, email=address)
    sent = await stack.accept(user_id=user_id)
    await eventually(lambda: is_settled(stack, sent))
    await page.goto(f"/notifications/{sent}")
    await page.get_by_text("Send again").click()
    await page.get_by_label("Reason").fill("She deleted the first one")
    await page.get_by_role("button", name="Send this notification again").dblclick()
    await page.wait_for_url(lambda url: sent not in url)
    decisions = page.get_by_role("region", name="Timeline")
    await expect(decisions).to_contain_text("She deleted the first one")
    await decisions.get_by_role("link", name="Open the other notification").click()
    await page.wait_for_url(f"**/notifications/{sent}")
    repeats = await stack.http.get(f"{stack.gateway}/v1/notifications", params={"replay_of": sent})
    assert len(repeats.json()["notifications"]) == 1


async def test_sending_a_notification_again_by_keyboard(stack, page):
    """Reading an email and sending it again with a reason need no mouse."""
    sent = await stack.accept(user_id=await person_with(stack, email="by-keyboard@example.com"))
    await eventually(lambda: is_settled(stack, sent))
    await page.goto(f"/notifications/{sent}")
    await tab_to(page, "Preview")
    await page.keyboard.press("Enter")
    await expect(page.frame_locator("iframe").get_by_role("link").first).to_be_visible()
    await page.goto(f"/notifications/{sent}")
    await tab_to(page, "Send again")
    await page.keyboard.press("Enter")
    await tab_to(page, "Reason")
    await page.keyboard.type("She asked for it")
    await tab_to(page, "Send this notification again")
    await page.keyboard.press("Enter")
    await page.wait_for_url(lambda url: sent not in url)


async def test_cancelling_all_waiting_notifications(stack, page, check):
    """The page first shows the count. Then it cancels only notifications that match the filter."""
    user_id = await person_with(stack, email="stopped@example.com")
    later = (now() + timedelta(hours=1)).isoformat()
    meant = [await stack.accept(user_id=user_id, send_at=later) for _ in range(3)]
    other = await stack.accept(send_at=later)
    await page.goto(f"/notifications?user_id={user_id}")
    await page.get_by_role("link", name="Cancel waiting").click()
    await expect(page.get_by_role("heading", level=1)).to_have_text("Cancel 3 notifications?")
    await check()
    for wrong in (
        {"since": "soon"},
        {"user_id": "nobody@example.com"},
    ):  # without the invalid part, more would match
        answer = await page.request.post("/notifications/stop", form=wrong, max_redirects=0)
        assert answer.headers["location"].startswith("/notifications?")
    await page.get_by_label("Reason").fill("The shop is closed")
    await page.get_by_role("button", name="Cancel 3").click()
    await expect(page.get_by_role("status").first).to_contain_text("3 notifications cancelled")
    assert [(await stack.notification(one))["status"] for one in meant] == ["cancelled"] * 3
    assert (await stack.notification(other))["status"] == "scheduled"


async def test_cancelled_notification_leads_to_others_that_wait(stack, page):
    """The page says that the request has further recipients, and lists them for cancelling."""
    to = [await person_with(stack, email=f"one-of-two-{number}@example.com") for number in range(2)]
    sent = await stack.accept(user_id=None, to=to, send_at=(now() + timedelta(hours=1)).isoformat())
    await page.goto(f"/notifications/{sent}")
    await page.locator("#stop summary").click()
    await page.get_by_role("button", name="Cancel this notification").click()
    await page.get_by_role("link", name="Show the others to cancel them").click()
    await page.get_by_role("link", name="Cancel waiting").click()
    await expect(page.get_by_role("heading", level=1)).to_have_text("Cancel 1 notification?")


async def test_without_javascript(stack, plain_page):
    """Without scripts, links and buttons filter the list, send a notification again, and cancel one."""
    page = plain_page
    later = (now() + timedelta(hours=1)).isoformat()
    waiting = await stack.accept(send_at=later)
    await page.goto("/notifications")
    await page.get_by_label("State").select_option("Waiting")
    await page.get_by_role("button", name="Show").click()
    await page.locator(f"a[href='/notifications/{waiting}']").click()
    await page.get_by_text("Cancel notification").click()
    await page.get_by_role("button", name="Cancel this notification").click()
    await expect(page.get_by_role("region", name="Summary")).to_contain_text("It was cancelled.")
    await page.get_by_text("Send again").click()
    await page.get_by_role("button", name="Send this notification again").click()
    await page.wait_for_url(lambda url: waiting not in url)


async def test_secrets_are_typed_again(stack, page, check):
    """A one-time code is hidden. To send it again, the person types the code like a password."""
    user_id = await person_with(stack, email="code-again@example.com")
    variables = {"code": "482916", "valid_minutes": 10}
    sent = await stack.accept(user_id=user_id, template_id="one-time-code", variables=variables)
    await eventually(lambda: is_settled(stack, sent))
    await page.goto(f"/notifications/{sent}?view=source")
    await expect(page.get_by_text("Your sign-in code: ••••••")).to_be_visible()
    assert "482916" not in await page.content()
    await page.get_by_text("Send again").click()
    code = page.get_by_label("Code")
    await expect(code).to_have_attribute("type", "password")
    await check()
    await page.get_by_role("button", name="Send this notification again").click()
    await expect(page.get_by_text("This field is required")).to_be_visible()
    await code.fill("171819")
    await page.get_by_role("button", name="Send this notification again").click()
    await page.wait_for_url(lambda url: sent not in url)
    made = (await stack.http.get(f"{stack.gateway}/v1/notifications", params={"replay_of": sent})).json()
    assert len(made["notifications"]) == 1
