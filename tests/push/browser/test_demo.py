"""The demo page in a real browser, with the simulator as the push service."""

import json
from typing import Any

from push.browser.conftest import Site
from support.polling import eventually
from support.ports import free_port
from support.servers import SERVICE_SECRET, client_of
from tidings.kit.http.service import HttpApi, build_app
from tidings.kit.security.auth import Authenticator, ServiceTokens
from tidings.lab.simulator.demo.api import PushService, demo_routes

PUSH = {"title": "Order 7", "body": "It is on its way", "notification_id": "n-7", "tag": "n-7"}


async def text(site: Site, selector: str) -> str:
    """The text of an element in the page."""
    found: str = await site.tab.evaluate(f"document.querySelector({selector!r}).innerText")
    return found


async def click(site: Site, button: str) -> None:
    """Click a button as soon as the page is ready."""
    found = f"document.getElementById({button!r})"
    await site.tab.until(f"!{found}.disabled")
    await site.tab.evaluate(f"{found}.click()")


async def subscribe(site: Site) -> dict[str, Any]:
    """Subscribe at the simulator, and return the body for the registration, which the page shows."""
    await click(site, "here")
    await site.tab.until("!document.getElementById('registration').hidden")
    command = await text(site, "#command")
    body: dict[str, Any] = json.loads(command.partition("-d '")[2].removesuffix("'"))
    return body


async def test_demo_shows_and_reports_notification(site: Site) -> None:
    """A push to the subscription is displayed by the browser, listed in the page, and reported."""
    body = await subscribe(site)
    assert (body["provider"], body["platform"]) == ("webpush", "web")
    assert await text(site, "#permission") == "granted"
    site.take(body["subscription"]["endpoint"], {**PUSH, "engagement_url": site.report_url})
    await eventually(lambda: site.reports() == [{"event": "displayed"}])
    await site.tab.until("document.querySelector('td.displayed')?.innerText === 'reported'")
    assert await text(site, "td.push") == "Order 7: It is on its way"
    assert [shown["title"] for shown in await site.tab.notifications()] == ["Order 7"]


async def test_demo_shows_failed_report(site: Site) -> None:
    """The page says that a report was not accepted."""
    site.simulator.reports.refusals[site.name] = 404
    body = await subscribe(site)
    site.take(body["subscription"]["endpoint"], {**PUSH, "engagement_url": site.report_url})
    await site.tab.until("document.querySelector('td.displayed')?.innerText === 'rejected'")


async def test_demo_unsubscribes(site: Site) -> None:
    """The simulator's subscription ends, and the page returns to its first state."""
    body = await subscribe(site)
    await click(site, "stop")
    await site.tab.until("document.getElementById('registration').hidden")
    assert site.has_ended(body["subscription"]["endpoint"])
    assert await text(site, "#where") == "none"


async def test_demo_without_push_service() -> None:
    """The page names the missing setting, or the address that is not responding."""
    nowhere = f"http://127.0.0.1:{free_port()}"
    api = HttpApi(name="simulator", version="1", routes=demo_routes())
    authenticator = Authenticator(ServiceTokens("simulator", SERVICE_SECRET))
    for push_url, message in ((None, "TIDINGS_SIMULATOR_PUSH_URL"), (nowhere, nowhere)):
        app = build_app(api, authenticator=authenticator, checks={}, provides=[PushService(push_url)])
        async with client_of(app) as http:
            assert (await http.get("/demo/")).status_code == 200
            answer = await http.get("/demo/sw.js")
        assert (answer.status_code, message in answer.text) == (503, True)
