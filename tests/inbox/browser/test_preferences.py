"""The bell of a product in which people work together: workspaces, tabs, icons, mutes and preferences."""

import json
import re
from uuid import uuid4

import pytest
from playwright.async_api import Page, Route, expect

from inbox.browser.shop import Site, bell_of, focus_in, opened
from support.browsers import assert_accessible
from support.polling import eventually

AVATAR = "https://cdn.example/grace.svg"
PICTURE = '<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 1 1"><path d="M0 0h1v1H0Z"/></svg>'
ELEMENT = "document.querySelector('tidings-inbox')"


@pytest.fixture(scope="module", autouse=True)
async def _comments(installation):
    """A category with a digest."""
    category = {"name": "Comments", "digest": {"template_id": "comments", "every": "10m"}}
    (await installation.api.put("/v1/categories/comments", json=category)).raise_for_status()


async def add_addresses(site: Site) -> str:
    """Give the person a device and an email address, which get switches. Returns the address."""
    api, address = site.installation.api, f"{site.person}@example.com"
    await api.put(f"/v1/users/external/{site.person}", json={"email": address})
    await api.post(f"/v1/users/{site.person}/tokens", json={"provider": "fcm", "token": site.person})
    return address


async def in_workspace(site: Site) -> Page:
    """A page whose bell belongs to a workspace, and knows its counts."""
    page = await site.open()
    attributes = {"topic": "workspace:4/", "tabs": json.dumps({"comments": "Comments", "orders": "Orders"})}
    await page.evaluate(
        f"(all) => all.forEach((one) => {ELEMENT}.setAttribute(...one))", [*attributes.items()]
    )
    await eventually(lambda: page.evaluate(f"{ELEMENT}.inbox.getState().counts.revision >= 0"))
    return page


async def stored(site: Site, part: str) -> dict:
    """What the person's token reads."""
    token = await site.installation.token_for(site.person, preferences=True)
    async with site.installation.browser(token) as browser:
        return (await browser.get(f"/v1/inbox/{part}")).json()


async def mutes_become(site: Site, *mutes: dict) -> None:
    async def are_stored() -> bool:
        return (await stored(site, "mutes"))["mutes"] == list(mutes)

    await eventually(are_stored)


async def test_workspace_has_its_own_bell(site: Site) -> None:
    """The number, the tabs, the event and "Mark all as read" only include the messages of the workspace."""
    await site.context.route(AVATAR, lambda route: route.fulfill(body=PICTURE, content_type="image/svg+xml"))
    page = await in_workspace(site)
    await page.evaluate("""() => {
        globalThis.titles = [];
        addEventListener("tidings-message", (event) => titles.push(event.detail.item.title));
    }""")
    notify, comment = site.installation.notify, {"inbox": {"title": "Comment", "icon": AVATAR}}
    await notify(site.person, "Elsewhere", topic="workspace:5/issue:1", category="comments")
    await notify(site.person, "", topic="workspace:4/issue:1", category="comments", content=comment)
    await notify(site.person, "Order", topic="workspace:4/order:2", category="orders")
    await expect(bell_of(page)).to_have_accessible_name("Notifications. Unread: 2")
    await opened(page)
    await page.get_by_role("button", name="Comments").click()
    await expect(page.get_by_role("listitem")).to_have_count(1)
    await expect(page.get_by_role("listitem").locator("img")).to_have_attribute("src", AVATAR)
    # This token does not open preferences.
    for name in ("Preferences", "Mute this topic"):
        await expect(page.get_by_role("button", name=name)).to_have_count(0)
    await assert_accessible(page)
    await page.get_by_role("button", name="Mark all as read").click()
    await expect(bell_of(page)).to_have_accessible_name("Notifications. Unread: 1")

    async def others_are_unread() -> bool:
        return (await stored(site, "counts"))["unread"] == 2

    await eventually(others_are_unread)
    await eventually(lambda: page.evaluate("titles.length >= 2"))
    assert sorted(await page.evaluate("titles")) == ["Comment", "Order"]


async def test_tab_with_several_categories(site: Site) -> None:
    """A tab lists, follows and marks the messages of all its categories, and of no other."""
    page, notify = await site.open(), site.installation.notify
    tabs = json.dumps({"comments,offers": "Direct", "orders": "Orders"})
    await page.evaluate(f"(tabs) => {ELEMENT}.setAttribute('tabs', tabs)", tabs)
    await notify(site.person, "Order", category="orders")
    await notify(site.person, "Comment", category="comments")
    await expect(bell_of(page)).to_have_accessible_name("Notifications. Unread: 2")
    await opened(page)
    await page.get_by_role("button", name="Direct").click()
    await expect(page.get_by_role("listitem")).to_contain_text(["Comment"])
    await notify(site.person, "Offer", category="offers")
    await expect(page.get_by_role("listitem")).to_contain_text(["Offer", "Comment"])
    await expect(page.get_by_role("listitem")).to_have_count(2)
    await page.get_by_role("button", name="Mark all as read").click()
    await expect(bell_of(page)).to_have_accessible_name("Notifications. Unread: 1")
    unread = await site.installation.api.get(f"/v1/users/{site.person}/inbox?status=unread")
    assert [one["title"] for one in unread.json()["items"]] == ["Order"]


async def test_mutes_and_preferences(site: Site) -> None:
    """A person mutes a topic, undoes it, and changes preferences everywhere and for one workspace."""
    site.preferences, issue = True, {"topic": "workspace:4/issue:1"}
    await add_addresses(site)
    page = await in_workspace(site)
    await site.installation.notify(site.person, "Lamp", category="comments", **issue)
    await opened(page)
    await page.get_by_role("button", name="Mute this topic").press("Enter")
    await expect(page.get_by_role("listitem").get_by_text("Topic muted")).to_be_visible()
    assert await focus_in(page) == "Unmute"
    await mutes_become(site, issue)
    await page.get_by_role("button", name="Preferences").press("Enter")
    assert await focus_in(page) == "Back"
    await expect(page.get_by_role("group", name="Muted topics")).to_contain_text("Lamp")
    await page.get_by_role("button", name="Unmute").press("Enter")
    await mutes_become(site)
    assert await focus_in(page) == "Undo"
    comments = page.get_by_role("group", name="Comments")
    await expect(comments.get_by_label("How often")).to_contain_text("Default (10 min)")
    await comments.get_by_label("How often").select_option("Daily")
    await comments.get_by_label("Push").uncheck()
    await assert_accessible(page)
    await page.get_by_role("button", name="Only here").click()
    await expect(comments.get_by_label("Push")).to_be_disabled()
    await comments.get_by_label("Email").uncheck()
    await mutes_become(site, {"topic": "workspace:4/", "category": "comments", "channel": "email"})
    choice = (await stored(site, "preferences"))["categories"]["comments"]
    assert (choice["every"], choice["push"], choice.get("email")) == ("day", False, None)
    await page.keyboard.press("Escape")
    assert await focus_in(page) == "Notifications. Unread: 1"


async def test_mutes_of_ids_have_names(site: Site) -> None:
    """A mute is named by a message, also if the list does not show it. An empty tab has nothing to mark."""
    site.preferences, known, unknown = True, f"workspace:4/{uuid4()}", f"workspace:4/{uuid4()}"
    page = await in_workspace(site)
    await site.installation.notify(site.person, "Lamp", category="comments", topic=known)
    await expect(bell_of(page)).to_have_accessible_name("Notifications. Unread: 1")
    mutes = [{"topic": known}, {"topic": unknown}]
    await page.evaluate(f"(add) => {ELEMENT}.inbox.changeMutes({{ add }})", mutes)
    await opened(page)
    await page.get_by_role("button", name="Orders").click()
    await page.get_by_text("No notifications yet").wait_for()
    await expect(page.get_by_role("button", name="Mark all as read")).to_be_hidden()
    await page.get_by_role("button", name="Preferences").click()
    await page.get_by_text(re.compile(r"^Lamp · \w+ \d+, \d{4}$")).wait_for()
    await page.get_by_text(f"Topic muted …{unknown[-4:]}").wait_for()


async def test_unmuting_does_not_wait_for_names(site: Site) -> None:
    """The change is saved although the request for the name of the mute has no response."""
    site.preferences = True
    page = await in_workspace(site)
    await site.context.route(re.compile(r"/v1/inbox\?topic=.*&limit=1$"), lambda _: None)
    await page.evaluate(f"() => {ELEMENT}.inbox.changeMutes({{ add: [{{ topic: 'workspace:4/issue:1' }}] }})")
    await opened(page)
    # Without its time limit, a request stays open as long as the page.
    await page.evaluate("() => { AbortSignal.timeout = () => new AbortController().signal }")
    await page.get_by_role("button", name="Preferences").click()
    await page.get_by_role("button", name="Unmute").click()
    await mutes_become(site)


async def test_muted_prefix(site: Site) -> None:
    """A muted prefix shows on its messages and switches, until the person removes it in the preferences."""
    site.preferences, prefix, issue = True, {"topic": "workspace:4/"}, {"topic": "workspace:4/issue:1"}
    await add_addresses(site)
    page = await in_workspace(site)
    await site.installation.notify(site.person, "Lamp", category="comments", **issue)
    await expect(bell_of(page)).to_have_accessible_name("Notifications. Unread: 1")
    await page.evaluate(f"(add) => {ELEMENT}.inbox.changeMutes({{ add }})", [prefix, issue])
    await opened(page)
    await page.get_by_role("button", name="Unmute").click()
    await page.get_by_role("button", name="Only here").click()
    await mutes_become(site, prefix)
    email = page.get_by_role("group", name="Comments").get_by_label("Email")
    await expect(email).not_to_be_checked()
    await expect(email).to_be_disabled()
    await page.get_by_role("button", name="Back").click()
    await expect(page.get_by_role("listitem").get_by_text("Topic muted")).to_be_visible()
    await page.get_by_role("button", name="Unmute").click()
    await page.get_by_role("group", name="Muted topics").get_by_role("button", name="Unmute").click()
    await page.get_by_role("button", name="Only here").click()
    await expect(email).to_be_checked()


async def test_preferences_during_an_outage(site: Site) -> None:
    """Preferences that cannot be loaded offer another try, and a switch that cannot be saved turns back."""

    async def fail(route: Route) -> None:
        await route.fulfill(status=503)

    site.preferences = True
    await add_addresses(site)
    await site.context.route("**/v1/inbox/choices*", fail, times=1)
    await site.context.route("**/v1/inbox/preferences", fail)
    page = await site.open()
    await opened(page)
    await page.get_by_role("button", name="Preferences").click()
    await page.get_by_role("button", name="Try again").click()
    email = page.get_by_role("group", name="Comments").get_by_label("Email")
    await email.click()
    await expect(page.get_by_text("Could not save the change")).to_be_visible()
    await expect(email).to_be_checked()


async def test_switches_show_what_arrives(site: Site) -> None:
    """A complaint locks the switches for email. The person can end an opt-out from the sender."""
    site.preferences = True
    api = site.installation.api
    address = await add_addresses(site)
    await api.post("/v1/suppressions", json={"email": address, "reason": "complaint"})
    sender_off = {"categories": {"sender:default": {"push": False}}}
    await api.patch(f"/v1/users/{site.person}/preferences?by=recipient", json=sender_off)
    page = await site.open()
    await opened(page)
    await page.get_by_role("button", name="Preferences").click()
    channels = page.get_by_role("group", name="How we can contact you")
    comments = page.get_by_role("group", name="Comments")
    await expect(page.locator('[part="hint"]').first).to_contain_text("Email: Blocked for your address")
    for group in (channels, comments):
        await expect(group.get_by_label("Email")).not_to_be_checked()
        await expect(group.get_by_label("Email")).to_be_disabled()
        await expect(group.get_by_label("Push")).not_to_be_checked()
    await comments.get_by_label("Push").click()
    await expect(comments.get_by_label("Push")).to_be_checked()
    await expect(page.get_by_role("group", name="General").get_by_label("Push")).not_to_be_checked()
    await assert_accessible(page)


async def test_newsletters_come_first(site: Site) -> None:
    """With one usable channel, each thing has one switch, and a button turns all off. Push is folded away."""
    site.preferences = True
    api = site.installation.api
    await api.put(f"/v1/users/external/{site.person}", json={})  # only the inbox reaches this person
    for name in ("weekly", "unknown"):
        await api.put(f"/v1/audiences/{name}", json={"name": name.title(), "category": name})
    subscription = {"to": {"external_id": site.person}}
    (await api.post("/v1/audiences/weekly/subscribe", json=subscription)).raise_for_status()
    page = await site.open()
    await opened(page)
    await page.get_by_role("button", name="Preferences").click()
    weekly = page.get_by_role("group", name="Weekly").get_by_role("switch")
    await expect(page.get_by_role("switch").first).to_have_accessible_name("Weekly")
    await expect(weekly).to_have_count(1)
    await expect(page.get_by_role("switch", name="Unknown")).to_have_count(0)
    await page.get_by_text("Other newsletters").click()
    await expect(page.get_by_role("switch", name="Unknown")).to_be_enabled()
    await page.get_by_role("button", name="Turn all off").click()
    await expect(page.get_by_role("switch", checked=True)).to_have_count(0)

    async def is_stored() -> bool:
        return (await stored(site, "preferences"))["inbox"] is False

    await eventually(is_stored)
    await page.get_by_role("button", name="Turn on again").click()
    await expect(weekly).to_be_checked()
    await page.get_by_text("Other ways to reach you").click()
    await expect(page.get_by_role("group", name="Weekly").get_by_role("switch", name="Push")).to_have_count(1)
    await assert_accessible(page)
