"""The preference centre on a small phone, in a real browser."""

from uuid import UUID, uuid4

import pytest
from playwright.async_api import expect

from support.browsers import assert_accessible, open_browser
from support.connections import http_client
from support.hosted import hosted_stack
from support.servers import SERVICE_SECRET
from tidings.client.internal.links import preferences_path
from users.obstacles import obstacles_of

NEWSLETTERS = {"recipes": "Weekly recipes", "garden": "Garden tips"}
LOGO = "https://cdn.example/logo.svg"
PICTURE = """<svg xmlns="http://www.w3.org/2000/svg" width="200" height="200">
<circle cx="100" cy="100" r="100" fill="#ffd400"/></svg>"""


pytestmark = pytest.mark.journey


@pytest.fixture(scope="module")
async def users():
    """The API of an installation that no other test shares, because these tests change its brand."""
    async with (
        hosted_stack(TIDINGS_SERVICE_SECRET=SERVICE_SECRET) as stack,
        http_client(f"{stack.gateway}/v1", headers=stack.http.headers) as api,
    ):
        yield api


@pytest.fixture(scope="module")
async def browser(users):
    """A browser, and a shop with three newsletters and a colour that is too light for text."""
    brand = {"name": "Lemon Tree", "logo_url": LOGO, "color": "#ffd400"}
    (await users.put("/senders/default/brand", json=brand)).raise_for_status()
    for list_id, name in (NEWSLETTERS | {"wine": "Wine club"}).items():
        (
            await users.put(f"/audiences/{list_id}", json={"name": name, "category": list_id})
        ).raise_for_status()
    async with open_browser() as browser:
        yield browser


async def open_as_subscriber(browser, users, fields, **options):
    """Subscribe a new user to two newsletters; returns the id, and the page from an email."""
    address = f"ada-{uuid4().hex[:8]}@example.com"
    user_id = (await users.post("/users", json={"email": address, **fields})).raise_for_status().json()["id"]
    for list_id in NEWSLETTERS:
        (await users.post(f"/audiences/{list_id}/subscribe", json={"to": address})).raise_for_status()
    page = await browser.new_page(viewport={"width": 375, "height": 667}, **options)
    await page.route(LOGO, lambda route: route.fulfill(body=PICTURE, content_type="image/svg+xml"))
    path = preferences_path(SERVICE_SECRET, UUID(user_id), address=address)
    await page.goto(str(users.base_url.join(path)))
    return user_id, page


@pytest.mark.parametrize(
    ("fields", "scheme", "switches"),
    [({}, "light", 4), ({"locale": "ar"}, "dark", 4), ({"external_id": "ada"}, "light", 10)],
    ids=["guest", "guest in Arabic", "account with an inbox"],
)
async def test_choices_fit_on_one_screen(browser, users, fields, scheme, switches):
    """A subscriber sees the brand, all switches and the buttons without scrolling, and can read them."""
    _, page = await open_as_subscriber(browser, users, fields, color_scheme=scheme)
    await expect(page.get_by_role("switch")).to_have_count(switches)
    await expect(page.get_by_role("img", name="Lemon Tree")).to_be_visible()
    await expect(page.get_by_role("main")).to_have_css("border-top-color", "rgb(255, 212, 0)")
    for control in await page.get_by_role("switch").or_(page.get_by_role("button")).all():
        await expect(control).to_be_in_viewport(ratio=1)
    for summary in await page.locator("summary").all():
        await summary.click()
    await expect(page.get_by_role("group", name="Wine club").first).to_be_visible()
    await assert_accessible(page)


async def test_choosing_without_javascript(browser, users):
    """A subscriber leaves one newsletter, then everything, and comes back. Folded switches do not change."""
    user_id, page = await open_as_subscriber(browser, users, {}, java_script_enabled=False)
    await page.get_by_text("Garden tips").first.click()
    await page.get_by_role("button", name="Save").click()
    await expect(page.get_by_role("status")).to_be_visible()
    assert set(await obstacles_of(users, user_id)) == {"garden"}
    await page.get_by_text("Change your notification settings").click()
    # Only a switch that is on has a fill, because a brand's colour can be grey.
    no_fill = ("background-color", "rgba(0, 0, 0, 0)")
    await expect(page.get_by_role("switch", name="Garden tips")).to_have_css(*no_fill)
    await expect(page.get_by_role("switch", name="Weekly recipes")).not_to_have_css(*no_fill)
    await page.get_by_role("button", name="Unsubscribe from all").click()
    await expect(page.get_by_text("We will no longer send you emails")).to_be_visible()
    await page.get_by_text("Change your notification settings").click()
    await expect(page.get_by_role("switch", checked=True)).to_have_count(0)
    assert set(await obstacles_of(users, user_id)) == {*NEWSLETTERS, "wine", "general", "marketing"}
    await page.get_by_role("button", name="Subscribe again").click()
    await expect(page.get_by_text("We will no longer send you emails")).to_be_hidden()
    await page.get_by_text("Change your notification settings").click()
    await expect(page.get_by_role("switch", name="Weekly recipes")).to_be_checked()
    assert set(await obstacles_of(users, user_id)) == {"garden"}
    assert set((await obstacles_of(users, user_id, "push")).values()) == {"no_address"}
