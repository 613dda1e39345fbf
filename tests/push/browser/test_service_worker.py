"""The service worker in a real browser. Push messages come through Chromium's protocol."""

from typing import Any

import pytest

from push.browser.conftest import Site
from support.answering import answering
from support.polling import eventually

# Only a real click lets a worker open a window, so the test records the request for it.
CLICK = """
(async () => {
  const [notification] = await registration.getNotifications();
  const work = [], opened = [];
  clients.openWindow = async (url) => { opened.push(url); };
  const event = Object.assign(new Event("notificationclick"), {
    notification, action: %r, waitUntil: (promise) => work.push(promise),
  });
  self.dispatchEvent(event);
  await Promise.all(work);
  return opened;
})()
"""
KEPT = "registration.getNotifications().then((shown) => shown.map((one) => [one.title, one.silent]))"
CLOSE = "registration.getNotifications().then((shown) => shown.forEach((one) => one.close()))"
PAGES = "clients.matchAll({ type: 'window', includeUncontrolled: true }).then((pages) => pages.length)"
ODD_MESSAGES = (
    "",
    "Not of Tidings",
    "null",
    "[1]",
    '{"title": 7, "body": {}, "actions": "x", "badge": -1, "data": null, "tag": []}',
    '{"title": "", "actions": [null, 1, {"id": "a"}], "badge": "many", "data": 5, "engagement_url": 1}',
    '{"body": "x", "image": "http://[", "badge": 1e400, "data": {"icon": 3}, "engagement_url": "http://["}',
)


async def shown_by(site: Site, *, number: int = 1) -> dict[str, Any]:
    """The only notification in the browser, once this `number` of them have been displayed."""
    await eventually(lambda: site.tab.displayed() >= number)
    (only,) = await site.tab.notifications()
    return only


async def ended(site: Site) -> None:
    """Wait until the browser shows no notification."""

    async def none_left() -> bool:
        return await site.tab.notifications() == []

    await eventually(none_left)


async def reported(site: Site, *bodies: dict[str, str]) -> None:
    """Wait until exactly these events were reported."""
    await eventually(lambda: site.reports() == list(bodies))


async def test_notification_has_all_fields(site: Site) -> None:
    """The texts, image, icon, buttons and the template's data reach the browser's notification."""
    await site.start_worker()
    await site.push(
        image="https://example.com/i.png",
        actions=[{"id": "track", "title": "Track it", "link": "/track"}, {"id": "later", "title": "Later"}],
        data={"order": "7", "icon": "/icon.png"},
    )
    shown = await shown_by(site)
    assert (shown["title"], shown["body"], shown["tag"]) == ("Order 7", "It is on its way", "n-7")
    assert (shown["image"], shown["icon"]) == ("https://example.com/i.png", f"{site.url}/icon.png")
    assert [(one["action"], one["title"]) for one in shown["actions"]] == [
        ("track", "Track it"),
        ("later", "Later"),
    ]
    assert shown["data"]["order"] == "7"
    assert shown["silent"] is False


async def test_displayed_notification_is_reported(site: Site) -> None:
    """The report goes to another origin, in a form that needs no preflight."""
    await site.start_worker()
    await site.push()
    await reported(site, {"event": "displayed"})
    assert "text/plain;charset=UTF-8" in site.simulator.reports.content_types


async def test_failed_report_is_repeated(site: Site) -> None:
    """If the gateway is briefly down, it gets the report a little later."""
    site.simulator.reports.refusals[site.name] = 503
    await site.start_worker()
    await site.push()
    await reported(site, {"event": "displayed"})


@pytest.mark.parametrize(
    ("action", "opened", "report"),
    [
        ("", "/orders/7", {"event": "clicked"}),
        ("track", "/track", {"event": "clicked", "action": "track"}),
        ("later", "/orders/7", {"event": "clicked", "action": "later"}),
    ],
)
async def test_click_opens_link_and_is_reported(
    site: Site, action: str, opened: str, report: dict[str, str]
) -> None:
    """The notification closes, and the link of the button or of the notification opens."""
    await site.start_worker()
    actions = [{"id": "track", "title": "Track it", "link": "/track"}, {"id": "later", "title": "Later"}]
    await site.push(link="/orders/7", actions=actions)
    await shown_by(site)
    await reported(site, {"event": "displayed"})
    assert await site.tab.in_worker(CLICK % action) == [f"{site.url}{opened}"]
    await reported(site, {"event": "displayed"}, report)
    await ended(site)


@pytest.mark.parametrize("action", ["", "later"])
async def test_click_without_link_opens_the_site(site: Site, action: str) -> None:
    """If no page of the site is open, a notification or button without a link opens the start page."""
    await site.start_worker()
    await site.push(actions=[{"id": "later", "title": "Later"}])
    await shown_by(site)
    await site.tab.visit("about:blank")

    async def is_closed() -> bool:
        return await site.tab.in_worker(PAGES) == 0

    await eventually(is_closed)
    assert await site.tab.in_worker(CLICK % action) == [f"{site.url}/demo/"]


async def test_invalid_links_open_the_site(site: Site) -> None:
    """Whatever a link contains, a click runs no script and does not open an unexpected page."""
    await site.start_worker()
    for number, link in enumerate(("javascript:alert(1)", "http://[", 7), start=1):
        await site.push(link=link, tag=f"link-{number}")
        await shown_by(site, number=number)
        assert set(await site.tab.in_worker(CLICK % "")) <= {f"{site.url}/demo/"}, link
        await ended(site)


async def test_unexpected_messages_are_shown(site: Site) -> None:
    """Browsers require a notification for each push, so every message is shown, with the site's name."""
    await site.start_worker()
    for number, body in enumerate(ODD_MESSAGES, start=1):
        await site.tab.push(body)
        assert (await shown_by(site, number=number))["title"] == f"{site.name}.localhost", body
        await site.tab.in_worker(CLOSE)
        await ended(site)


async def test_repeated_push_is_shown_once(site: Site) -> None:
    """A push that arrives twice is one notification."""
    await site.start_worker()
    await site.push()
    await reported(site, {"event": "displayed"})
    await site.push()
    await reported(site, {"event": "displayed"}, {"event": "displayed"})
    assert (await shown_by(site))["renotify"] is False


async def test_many_pushes_after_offline_time(site: Site) -> None:
    """If a browser gets all its pushes together, each notification stays and can be clicked."""
    await site.start_worker()
    orders = [f"order-{number}" for number in range(20)]
    for order in orders:
        await site.push(tag=order, notification_id=f"of-{order}")
    await eventually(lambda: len(site.reports()) == len(orders))
    shown = await site.tab.notifications()
    assert sorted(one["tag"] for one in shown) == sorted(orders)
    assert {one["data"]["tidings"]["notification_id"] for one in shown} == {f"of-{one}" for one in orders}


async def test_missing_image_does_not_delay_others(site: Site) -> None:
    """An image that never loads only delays its own notification."""
    await site.start_worker()
    async with answering(None) as nobody:
        await site.push(image=f"{nobody.url}/i.png", tag="slow", notification_id="n-slow")
        await site.push()
        await reported(site, {"event": "displayed"})
        assert [one["tag"] for one in await site.tab.notifications()] == ["n-7"]


async def test_collapse_key_replaces_and_alerts(site: Site) -> None:
    """A newer notification replaces the older one, and alerts the user again."""
    await site.start_worker()
    await site.push(tag="order-7")
    await reported(site, {"event": "displayed"})
    await site.push(tag="order-7", notification_id="n-8", title="Delivered")
    await reported(site, {"event": "displayed"}, {"event": "displayed"})
    shown = await shown_by(site)
    assert (shown["title"], shown["renotify"]) == ("Delivered", True)


async def test_silent_push_with_visible_page(site: Site) -> None:
    """The page gets the data, and the user sees no notification."""
    await site.start_worker()
    await site.tab.evaluate(
        "navigator.serviceWorker.addEventListener('message', ({ data }) => { window.heard = data; })"
    )
    await site.push(silent=True, data={"unread": "3"})
    await site.tab.until("window.heard")
    assert await site.tab.evaluate("[heard.type, heard.push.data.unread]") == ["tidings:push", "3"]
    assert await site.tab.notifications() == []
    assert site.reports() == []


async def test_silent_push_is_shown_in_safari(site: Site) -> None:
    """Safari ends a subscription after three invisible pushes, even with a visible page."""
    await site.start_worker()
    subscription = "{ endpoint: 'https://web.push.apple.com/Q' }"
    await site.tab.in_worker(f"registration.pushManager.getSubscription = async () => ({subscription})")
    await site.push(silent=True)
    await reported(site, {"event": "displayed"})
    assert await site.tab.in_worker(KEPT) == [["Order 7", True]]


async def test_silent_push_without_visible_page(site: Site) -> None:
    """Browsers require a notification, so it is shown without a sound."""
    await site.start_worker()
    await site.tab.visit("about:blank")

    async def nobody_looks() -> bool:
        return bool(await site.tab.in_worker(PAGES) == 0)

    await eventually(nobody_looks)
    await site.push(silent=True)
    await reported(site, {"event": "displayed"})
    assert await site.tab.in_worker(KEPT) == [["Order 7", True]]


async def test_other_notifications_of_site_are_ignored(site: Site) -> None:
    """The site's own notifications are left to its own listeners."""
    await site.start_worker()
    await site.tab.in_worker("registration.showNotification('Own')")
    assert await site.tab.in_worker(CLICK % "") == []
    assert await site.tab.in_worker(KEPT) == [["Own", False]]


async def test_changed_subscription_is_registered(site: Site) -> None:
    """The site's backend gets the new subscription, with the endpoint of the previous one."""
    backend = f"{site.name}-backend"
    await site.start_worker(f"?register=/reports/{backend}")
    await site.tab.in_worker(
        """
        self.dispatchEvent(Object.assign(new Event("pushsubscriptionchange"), {
          oldSubscription: { endpoint: "https://push.example.com/old" },
          newSubscription: { toJSON: () => ({ endpoint: "https://push.example.com/new" }) },
          waitUntil: () => {},
        }))
        """
    )
    changed = {
        "subscription": {"endpoint": "https://push.example.com/new"},
        "replaced": "https://push.example.com/old",
    }
    await eventually(lambda: site.reports(backend) == [changed])
