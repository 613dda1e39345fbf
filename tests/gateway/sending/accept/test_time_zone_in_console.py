"""The default time zone in the console's form for a broadcast."""

import re
from html import unescape

import httpx
import pytest

from gateway.conftest import API_KEY
from gateway.sending.schedules.conftest import wall
from support.timeouts import TIMEOUT
from support.world import WELCOME, fresh_address
from tidings.console.app import open_app
from tidings.console.settings import ConsoleSettings

pytestmark = pytest.mark.expensive


@pytest.fixture(scope="module", autouse=True)
async def _offer(world):
    """A template, and an audience whose only user has a time zone."""
    await world.add_user(email=fresh_address(), time_zone="Europe/Lisbon", attributes={"group": "zoned"})
    audience = {"name": "Zoned", "filter": {"field": "attributes.group", "is": "zoned"}}
    (await world.users.http.put("/audiences/zoned", json=audience)).raise_for_status()
    await world.templates.add(
        "/templates", {"id": "offer", "category": "marketing", "content": {"en": WELCOME}}
    )


@pytest.mark.parametrize("default", [None, "Asia/Tokyo"])
async def test_form_suggests_the_default_time_zone(gateway_url, default):
    """The form only suggests the browser's time zone without a default. An empty field means the default."""
    form = {"audience": "zoned", "template": "offer", "channel": "email"}
    form |= {"made_for": "offer", "$.variables.name": "Ada", "$.variables.link": "https://example.com"}
    times = {"start": "local", "time": wall(days=3), "late": "now", "time_zone": ""}
    async with (
        open_app(ConsoleSettings(port=0, gateway_url=gateway_url, default_time_zone=default)) as app,
        httpx.AsyncClient(
            transport=httpx.ASGITransport(app),
            base_url="http://127.0.0.1",
            headers={"Sec-Fetch-Site": "same-origin"},
            cookies={"time_zone": "Pacific/Honolulu"},
            timeout=TIMEOUT,
        ) as browser,
    ):
        await browser.post("/sign-in", data={"key": API_KEY})
        when = await browser.post("/broadcasts/new", data=form | {"do": "to when"})
        check = await browser.post("/broadcasts/new", data=form | times | {"do": "to check"})
    (field,) = re.findall(r'<input[^>]* name="time_zone"[^>]*>', when.raise_for_status().text)
    assert f'value="{default or "Pacific/Honolulu"}"' in unescape(field)
    assert re.findall(r"otherwise in ([\w/]+)", unescape(check.raise_for_status().text)) == [default] * bool(
        default
    )
