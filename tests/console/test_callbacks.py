"""Callback endpoints in the console, during and after an outage of an endpoint."""

import asyncio
import re
from uuid import UUID

import pytest
from playwright.async_api import expect

from support.polling import eventually
from tidings.client.sdk import Tidings
from tidings.console.callbacks.words import arrived, not_taken, undone
from tidings.console.layout.submitting import submit
from tidings.contracts.callbacks import (
    CallbackBacklog,
    CallbackEndpointPatch,
    DeliveryStatus,
    EndpointStatus,
    EventType,
    NewCallbackEndpoint,
)
from tidings.contracts.codes import Channel


@pytest.fixture
async def tidings(stack):
    """The API, to check results."""
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        yield tidings


@pytest.mark.long
async def test_callbacks_are_sent_again(stack, page, check, receiver, tidings):
    """An endpoint is added and tested, is down for a while, and then gets the events that it missed."""
    await page.goto("/callbacks")
    await page.get_by_role("link", name="Add endpoint").first.click()
    await page.get_by_label("URL").fill("https://10.1.2.3/orders")
    await page.get_by_role("button", name="Add endpoint").click()
    await page.get_by_text("This URL cannot be a callback endpoint").wait_for()
    await page.get_by_label("URL").fill(receiver.url)
    await page.get_by_role("button", name="Add endpoint").click()
    await page.get_by_text("only shown once").wait_for()
    assert (await page.locator("#secret").inner_text()).startswith("whsec_")
    await check()
    await page.get_by_role("link", name="Open the endpoint").click()
    await page.get_by_role("button", name="Send a test event").click()
    await page.get_by_text("Test event delivered: response 200").wait_for()

    receiver.answers = 503
    for _ in range(3):
        await stack.accept()
    await page.get_by_text("No event has been delivered since").wait_for()
    await eventually(lambda: len(receiver.got) == 4)
    receiver.answers = 200
    endpoint_id = UUID(page.url.split("/")[4].split("?")[0])

    async def counted():
        return (await tidings.callbacks.backlog(endpoint_id)).waiting == 3

    await eventually(counted)
    await page.goto(f"/callbacks/{endpoint_id}")
    await check()
    await page.get_by_role("button", name="Send 3 again").click()
    await page.get_by_text("All 3 events were delivered.").wait_for()
    events = [one async for one in tidings.callbacks.deliveries(endpoint_id)]
    assert {one.status for one in events} == {DeliveryStatus.DELIVERED}
    assert [receiver.got[str(one.event_id)] for one in events] == [2, 2, 2]

    await page.get_by_role("row").filter(has_text="notification.sent").first.get_by_role("link").click()
    await page.get_by_text("no backend").wait_for()
    assert '"request_id"' in await page.get_by_role("region", name="Request").inner_text()
    await check()
    await page.get_by_role("button", name="Send again").click()
    await eventually(lambda: receiver.got[str(events[0].event_id)] == 3)
    await tidings.callbacks.delete(endpoint_id)


@pytest.mark.long
async def test_a_stopped_endpoint_is_resumed(stack, page, receiver, tidings):
    """Missed events are counted, and sent again after the endpoint is resumed."""
    endpoint = await tidings.callbacks.create(NewCallbackEndpoint(url=receiver.url))
    await tidings.callbacks.change(endpoint.id, CallbackEndpointPatch(enabled=False))
    await stack.accept()

    async def missed():
        return (await tidings.callbacks.backlog(endpoint.id)).missed == 1

    await eventually(missed)
    await page.goto(f"/callbacks/{endpoint.id}")
    await page.get_by_text("This endpoint gets no events: It was disabled by its owner.").wait_for()
    await page.get_by_role("button", name="Resume endpoint").click()
    await page.get_by_role("button", name="Send 1 again").click()
    await page.get_by_text("The event was delivered.").wait_for()
    assert (await tidings.callbacks.read(endpoint.id)).status is EndpointStatus.ACTIVE
    assert list(receiver.got.values()) == [1]
    await tidings.callbacks.delete(endpoint.id)


@pytest.mark.long
async def test_pages_warn_until_an_event_is_delivered(stack, page, check, receiver, tidings):
    """An endpoint responds with 410. No page calls it healthy, also after Resume, until it is repaired."""
    endpoint = await tidings.callbacks.create(NewCallbackEndpoint(url=receiver.url))
    own_page = f"/callbacks/{endpoint.id}"
    await page.goto("/callbacks")
    await page.get_by_text("Deliveries are confirmed for 0 of 1 endpoint.").wait_for()
    await page.goto(own_page)
    await page.get_by_text("No event has been delivered since this endpoint was added.").wait_for()
    receiver.answers = 410
    await stack.accept()
    await page.get_by_role("button", name="Resume endpoint").wait_for()  # without a reload
    await check()
    await page.goto("/callbacks")
    await page.get_by_text(f"{endpoint.host} was disabled by Tidings.").wait_for()
    await page.goto("/")
    await page.get_by_text(f"{endpoint.host}: It responded with 410 Gone").wait_for()

    await page.goto(own_page)
    await page.get_by_role("button", name="Resume endpoint").click()
    await page.locator(".badge", has_text="Failing").wait_for()
    await page.get_by_role("button", name="Send 1 again").click()
    await page.get_by_role("button", name="Resume endpoint").wait_for()
    await expect(page.locator(".note[role=status]")).to_have_text("0 of 1 event delivered.")

    receiver.answers = 200
    await page.get_by_role("button", name="Resume endpoint").click()
    await page.get_by_role("button", name="Send 1 again").click()
    await page.get_by_text("The event was delivered.").wait_for()
    await page.goto("/callbacks")
    await page.get_by_text("All endpoints are healthy.").wait_for()
    await tidings.callbacks.delete(endpoint.id)


@pytest.mark.long
async def test_test_event_for_a_hanging_receiver(stack, page, check, receiver, tidings):
    """The console waits longer than the gateway, and shows its result in place of the earlier verdict."""
    endpoint = await tidings.callbacks.create(NewCallbackEndpoint(url=receiver.url))
    await stack.wait_settled(await stack.accept())
    await page.goto(f"/callbacks/{endpoint.id}")
    await page.get_by_text("The last event was delivered").wait_for()
    receiver.responds.clear()
    await page.get_by_role("button", name="Send a test event").click()
    await page.get_by_text(re.compile(r"was not delivered\. 127\.0\.0\.1\S* did not answer")).wait_for()
    await expect(page.locator("#deliveries")).not_to_contain_text("Healthy")
    await expect(page.locator("[data-every]#deliveries")).to_have_count(0)
    await check()
    await tidings.callbacks.delete(endpoint.id)


@pytest.mark.long
async def test_late_refresh_keeps_a_failed_test(page, receiver, tidings):
    """A refresh that began before a form was sent does not replace the form's result."""
    endpoint = await tidings.callbacks.create(NewCallbackEndpoint(url=receiver.url))
    await page.goto(f"/callbacks/{endpoint.id}")
    refreshes = asyncio.Queue()
    await page.route(f"/callbacks/{endpoint.id}", refreshes.put)
    refresh = await refreshes.get()
    receiver.answers = 503
    await page.get_by_role("button", name="Send a test event").click()
    failure = page.get_by_text("The test event was not delivered")
    await failure.wait_for()
    await refresh.continue_()
    await page.wait_for_function("() => !pending.size")
    assert await failure.is_visible()
    await tidings.callbacks.delete(endpoint.id)


@pytest.mark.long
async def test_endpoint_is_changed_and_deleted(page, check, receiver, tidings):
    """An admin edits an endpoint, replaces its secret, disables and deletes it. The last three ask first."""
    new = NewCallbackEndpoint(url=receiver.url, events=[EventType.BOUNCED], channels=[Channel.EMAIL])
    endpoint = await tidings.callbacks.create(new)
    await page.goto(f"/callbacks/{endpoint.id}")
    await page.get_by_role("link", name="Edit").click()
    await page.get_by_label("Description").fill("x" * 501)
    await page.get_by_role("button", name="Save endpoint").click()
    await page.get_by_text("A description can have up to 500 characters.").wait_for()
    await check()
    await page.get_by_label("Description").fill("Orders")
    await page.get_by_label("URL").fill(f"{receiver.url}/new")
    await page.get_by_role("button", name="Save endpoint").click()
    await page.get_by_role("heading", name=f"{receiver.url}/new").wait_for()
    found = await tidings.callbacks.read(endpoint.id)
    assert (found.description, found.events, found.channels) == ("Orders", new.events, new.channels)

    await page.get_by_text("Replace secret…", exact=True).click()
    await page.get_by_role("button", name="Replace the secret").click()
    await page.get_by_text("The old secret works for 24 more hours").wait_for()
    secret = await page.locator("#secret").inner_text()
    assert secret.startswith("whsec_")
    assert secret != endpoint.secret

    await page.get_by_role("link", name="Open the endpoint").click()
    await page.get_by_text("Disable…", exact=True).click()
    await page.get_by_role("button", name="Disable the endpoint").click()
    await page.get_by_text("It was disabled by its owner").wait_for()
    await page.get_by_text("Delete…", exact=True).click()
    await page.get_by_text("including all that were not delivered").wait_for()
    await check()
    assert (await tidings.callbacks.read(endpoint.id)).status is EndpointStatus.DISABLED
    await page.get_by_role("button", name="Delete the endpoint").click()
    await page.wait_for_url("**/callbacks")
    assert endpoint.id not in [one.id async for one in tidings.callbacks.find()]


@pytest.mark.long
async def test_rejections_name_no_python_types(tidings):
    """Every form words the API's message about a wrong text for people."""
    rejection = await submit(tidings.callbacks.create(NewCallbackEndpoint(url="shop")))
    assert rejection.faults()["url"].startswith("Enter a text that is an http or https URL")


def test_count_of_undelivered_events():
    """Counts are exact up to the API's limit, and the page says if there are more."""
    assert undone(CallbackBacklog(pending=3, waiting=0, failed=0, missed=0)) is None
    few = CallbackBacklog(pending=2, waiting=1, failed=0, missed=2)
    assert undone(few) == "3"
    assert not_taken(few) == (
        "3 events were not delivered: 2 missed while the endpoint was stopped, 1 waiting for a retry."
    )
    many = CallbackBacklog(pending=5_000, waiting=0, failed=7, missed=5_000)
    assert undone(many) == "all"
    assert "more than 5,000 missed while the endpoint was stopped" in not_taken(many)
    assert (arrived(10, few), arrived(9_000, many)) == (6, None)
    assert arrived(4, CallbackBacklog(pending=0, waiting=0, failed=1, missed=3)) == 0
