"""A recipient on a phone leaves in every way that the pages offer, in a shop and in two workspaces."""

import re
from dataclasses import dataclass
from uuid import UUID, uuid4

import pytest
from playwright.async_api import Locator, Page, expect

from support.browsers import assert_accessible, open_browser
from support.hosted import hosted_stack
from support.languages import LANGUAGES
from support.servers import SERVICE_SECRET
from support.stack import Stack
from tidings.client.internal.links import mute_path, preferences_path, unsubscribe_path

pytestmark = pytest.mark.journey

PHONE = {"viewport": {"width": 360, "height": 560}, "is_mobile": True, "has_touch": True}
MAIL = {
    "offer": {"category": "marketing", "topic": "carts/17"},
    "books offer": {"category": "marketing", "email": {"sender": "books"}},
    "books news": {"category": "books-news"},
    "stock": {"category": "general", "topic": "products/teapot"},
    "acme": {"category": "shares", "topic": "acme/doc:7", "email": {"from_name": "Acme"}},
    "acme 2": {"category": "shares", "topic": "acme/doc:8", "email": {"from_name": "Acme"}},
    "globex": {"category": "shares", "topic": "globex/doc:1", "email": {"from_name": "Globex"}},
    "receipt": {"category": "transactional"},
}
TEXT = "{{ unsubscribe_url }} {{ preferences_url }} {{ mute_url or '' }}"
ONE_CLICK = "the mail program's button"
CONTROLS = "a, button, input, label, select"
WITH_BOTH_KINDS_OF_BACK = pytest.mark.parametrize(
    "browser", [False, True], ids=["loaded", "kept"], indirect=True
)


@pytest.fixture(scope="module")
async def stack():
    """An installation that no other test shares, because these tests add a sender."""
    async with hosted_stack(TIDINGS_SERVICE_SECRET=SERVICE_SECRET) as stack:
        await call(stack, "PUT", "senders/default/brand", {"name": "Lemon Tree"})
        await call(stack, "PUT", "senders/books", {"address": "books@tidings.example", "name": "Books"})
        await call(stack, "PUT", "categories/books-news", {"name": "New books", "sender": "books"})
        await call(stack, "PUT", "categories/shares", {"name": "Shared documents"})
        for category in {one["category"] for one in MAIL.values()}:
            content = {"en": {"email": {"subject": "News", "text": TEXT}}}
            await call(stack, "POST", "templates", {"id": category, "category": category, "content": content})
        yield stack


@pytest.fixture(scope="module")
async def browser(request):
    async with open_browser(keeps_pages=getattr(request, "param", False)) as browser:
        yield browser


async def call(stack, method, path, body=None):
    response = await stack.http.request(method, f"{stack.gateway}/v1/{path}", json=body)
    assert response.is_success, response.text
    return response.json()


@dataclass
class Recipient:
    """A new user with a phone."""

    stack: Stack
    page: Page
    user_id: str
    address: str

    async def gets(self, name: str) -> bool:
        """Send one of `MAIL`; returns whether it arrives."""
        fields = dict(MAIL[name])
        template_id = fields.pop("category")
        sent = await self.stack.accept(user_id=self.user_id, template_id=template_id, variables={}, **fields)
        return {"sent": True, "suppressed": False}[(await self.stack.wait_settled(sent))["status"]]

    async def find_stopped(self) -> set[str]:
        return {name for name in MAIL if not await self.gets(name)}

    async def open(self, name: str, link: str) -> None:
        """Get one of `MAIL`, and open one of its links."""
        assert await self.gets(name)
        newest, *_ = await self.stack.inbox(to=self.address)
        links = re.findall(r"https?://\S+", newest["text"])
        await self.page.goto(links[["unsubscribe", "preferences", "mute"].index(link)])

    async def tap_twice(self, button: Locator) -> None:
        """Tap a button, and tap the same place again once the next page has loaded."""
        await button.scroll_into_view_if_needed()
        box = await button.bounding_box()
        place = (box["x"] + box["width"] / 2, box["y"] + box["height"] / 2)
        async with self.page.expect_navigation():
            await self.page.touchscreen.tap(*place)
        await expect(self.page.locator(CONTROLS).filter(visible=True)).to_have_count(0)
        await self.page.touchscreen.tap(*place)

    async def press(self, name: str) -> None:
        """Tap the button with this name twice. It may be folded away."""
        await self.unfold()
        await self.tap_twice(self.page.get_by_role("button", name=name, exact=True).first)

    async def unfold(self) -> None:
        for summary in await self.page.locator(".change:not([open]) > summary").all():
            await summary.tap()

    async def reads(self, text: str) -> None:
        await expect(self.page.get_by_text(text).first).to_be_visible()

    async def go_back(self) -> None:
        """Press Back, and wait until the earlier page has loaded again."""
        async with self.page.expect_event("load"):
            await self.page.evaluate("setTimeout(() => history.back())")


@pytest.fixture
async def ada(stack, browser):
    address = f"ada-{uuid4().hex[:8]}@example.com"
    user_id = (await call(stack, "POST", "users", {"email": address}))["id"]
    page = await browser.new_page(**PHONE)
    yield Recipient(stack, page, user_id, address)
    await page.context.close()


OFFERS = {"offer", "books offer"}
ACME = {"acme", "acme 2"}
THESE = "We will no longer send you these emails."
IN_ONE = "We will no longer send you these emails in this workspace."
IN_ALL = "We will no longer send you these emails in any workspace."
LEAVE_SHOP = "Unsubscribe from \u2068Lemon Tree\u2069"


@pytest.mark.parametrize(
    ("mail", "link", "button", "words", "stopped"),
    [
        ("offer", "unsubscribe", ONE_CLICK, THESE, OFFERS),
        ("offer", "unsubscribe", "Unsubscribe", THESE, OFFERS),
        ("stock", "unsubscribe", ONE_CLICK, THESE, {"stock"}),
        ("acme", "unsubscribe", ONE_CLICK, IN_ONE, ACME),
        ("globex", "unsubscribe", "Unsubscribe only in this workspace", IN_ONE, {"globex"}),
        ("acme", "unsubscribe", "Unsubscribe in all workspaces", IN_ALL, {*ACME, "globex"}),
        ("acme", "mute", "Mute", "acme/doc:7", {"acme"}),
        ("offer", "preferences", LEAVE_SHOP, "will no longer send", {*OFFERS, *ACME, "globex", "stock"}),
    ],
)
async def test_last_page_says_what_happens(ada, *, mail, link, button, words, stopped):
    """After a double tap, the page names the emails that stop, and all others still arrive."""
    await ada.open(mail, link)
    if button == ONE_CLICK:
        (await ada.stack.http.post(ada.page.url, data={"List-Unsubscribe": "One-Click"})).raise_for_status()
        await ada.page.reload()
    else:
        await ada.press(button)
    await ada.reads(words)
    await assert_accessible(ada.page)
    assert await ada.find_stopped() == stopped


async def test_changing_ones_mind(ada):
    """A double tap also keeps an undo. It reaches the workspace that was muted before."""
    await ada.open("acme", "unsubscribe")
    await ada.press("Unsubscribe only in this workspace")
    await ada.press("Unsubscribe in all workspaces")
    await ada.press("Get these emails again, also in other workspaces")
    await ada.reads("You will get these emails again")
    assert await ada.find_stopped() == set()


@pytest.mark.parametrize("buttons", [["Save"], ["Unmute"], [LEAVE_SHOP, "Subscribe again"]])
async def test_every_button_saves_the_switches(ada, buttons):
    """A switch that was turned off stays off. The second tap removes no other mute."""
    mutes = [{"topic": "acme/"}, {"topic": "globex/"}]
    await call(ada.stack, "POST", f"users/{ada.user_id}/mutes", {"add": mutes})
    await ada.open("offer", "preferences")
    await ada.page.get_by_role("switch", name="News and offers").tap()
    for button in buttons:
        await ada.press(button)
    await ada.reads("Your settings are saved")
    assert await ada.find_stopped() == {*OFFERS, "globex", *(() if "Unmute" in buttons else ACME)}


@WITH_BOTH_KINDS_OF_BACK
async def test_back_shows_what_is_stored(ada):
    """No earlier page shows switches that are on, or claims that the emails arrive."""
    await ada.open("offer", "preferences")
    await ada.page.get_by_role("switch", name="General").tap()
    await ada.press("Save")
    await ada.unfold()
    await ada.page.get_by_role("switch", name="General").tap()
    await expect(ada.page.get_by_text("Your settings are saved")).to_be_hidden()
    await ada.press(LEAVE_SHOP)
    while await ada.page.evaluate("navigation.canGoBack"):
        await ada.go_back()
        await ada.reads("Your notification settings")
        await expect(ada.page.locator("[name=on][value$='/email']:checked")).to_have_count(0)
    await expect(ada.page.get_by_role("button", name="Subscribe again")).to_be_visible()


@WITH_BOTH_KINDS_OF_BACK
@pytest.mark.parametrize(
    ("link", "button", "words"),
    [("unsubscribe", "Unsubscribe only in this workspace", IN_ONE), ("mute", "Mute", "You have muted this")],
)
async def test_back_does_not_ask_again(ada, link, button, words):
    """The page that asked shows what holds now."""
    await ada.open("acme", link)
    await ada.press(button)
    await ada.go_back()
    await expect(ada.page).not_to_have_url(re.compile("saved"))
    await ada.reads(words)


@pytest.mark.parametrize("language", LANGUAGES)
async def test_nothing_stands_under_the_finger(ada, language):
    """In every language, the page after each button that leaves has nothing that a second tap could press."""
    await call(ada.stack, "PATCH", f"users/{ada.user_id}", {"locale": language})
    user = (SERVICE_SECRET, UUID(ada.user_id))
    in_workspace = unsubscribe_path(*user, "shares", topic="acme/doc:7")
    for path, button in [
        (unsubscribe_path(*user, "marketing"), "button"),
        (in_workspace, "button[name=workspace]"),
        (in_workspace, "button:not([name])"),
        (mute_path(*user, "globex/doc:1"), "li:first-child button"),
        (mute_path(*user, "globex/doc:1"), "li:last-child button"),
        (preferences_path(*user), ".choices > button"),
        (preferences_path(*user), ".everything button"),
    ]:
        await ada.page.goto(ada.stack.gateway + path)
        assert await ada.page.evaluate("document.documentElement.scrollWidth") <= PHONE["viewport"]["width"]
        await ada.tap_twice(ada.page.locator(button))
    opt_outs = (await call(ada.stack, "GET", f"users/{ada.user_id}"))["opt_outs"]
    mutes = (await call(ada.stack, "GET", f"users/{ada.user_id}/mutes"))["mutes"]
    assert {one["category"] for one in opt_outs} == {"general", "marketing", "shares", "sender:default"}
    assert [one["topic"] for one in mutes] == ["acme/", "globex/", "globex/doc:1"]
