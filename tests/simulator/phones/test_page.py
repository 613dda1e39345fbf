"""Phones as web pages."""

from html import unescape

from playwright.async_api import expect

from simulator.running import Simulator
from support.browsers import open_browser

PHONE = "+447900900123"


async def send(simulator: Simulator, text: str, **more: str) -> int:
    """The id of the message on the phone."""
    sms = {"to": PHONE, "from": "+447860000001", "text": text} | more
    assert (await simulator.http.post("/sms/gateway", json=sms)).json()["status"] == "accepted"
    sms_id: int = (await simulator.http.get("/api/sms")).json()["messages"][0]["id"]
    return sms_id


async def test_phone_shows_parts_and_links(simulator: Simulator) -> None:
    """The page shows the joined text with its links, and each part as an old phone shows it."""
    assert "tidings send --channel sms" in (await simulator.http.get("/phones")).text
    sms_id = await send(simulator, "Track it: https://shop.example/17. " + "a" * 140)
    page = unescape((await simulator.http.get(f"/phones/{sms_id}")).text)
    assert '<a href="https://shop.example/17" target="_blank" rel="noopener noreferrer">' in page
    assert "GSM-7, 2 parts" in page
    assert "@Track it" in page


async def test_text_cannot_inject_markup(simulator: Simulator) -> None:
    """Texts, senders and links are escaped."""
    hostile = "<script>alert(1)</script> https://x.example/'><script>alert(2)</script>"
    sms_id = await send(simulator, hostile, **{"from": "<b>Acme</b>"})
    for path in ("/phones", f"/phones/{sms_id}"):
        page = (await simulator.http.get(path)).text
        assert "<script>alert" not in page
        assert "<b>" not in page


async def test_notification_id_leads_to_phone(simulator: Simulator) -> None:
    """A notification whose id is in the sender's data is found. A deleted message has a page."""
    name = "01990c3e-5d34-7f6e-8f50-1c3d7d1d2f5a"
    sms_id = await send(simulator, "Hello", id=name)
    found = await simulator.http.get(f"/notifications/{name}", follow_redirects=False)
    assert found.headers["location"] == f"/phones/{sms_id}#message-{sms_id}"
    await simulator.http.delete("/api/sms")
    gone = await simulator.http.get(f"/phones/{sms_id}")
    assert (gone.status_code, "has been deleted" in gone.text) == (404, True)


async def test_reply_in_browser(simulator: Simulator) -> None:
    """A reply appears below the message, and so does the next message."""
    sms_id = await send(simulator, "Reply STOP to opt out")
    async with open_browser() as browser:
        page = await browser.new_page()
        await page.goto(f"{simulator.http.base_url}/phones/{sms_id}")
        await page.get_by_label("Reply").fill("STOP")
        await page.get_by_role("button", name="Send").click()
        await expect(page.locator(".answered .bubble")).to_have_text("STOP")
        await send(simulator, "You are back")
        await expect(page.locator(".received .bubble")).to_have_text(
            ["Reply STOP to opt out", "You are back"]
        )
