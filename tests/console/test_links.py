"""Links into the console from other sites. They carry the session, so they must not change anything."""

import json
import re
from datetime import timedelta
from uuid import uuid4

import httpx
import pytest
from playwright.async_api import expect

from console.conftest import open_context
from console.test_dead_letters import WHOLE, die, words_of  # noqa: F401 - a fixture
from support.polling import eventually
from support.timeouts import TIMEOUT
from tidings.client.sdk import Tidings
from tidings.console.app import PAGES
from tidings.contracts.dead_letters import DeadLetterFilter
from tidings.contracts.keys import NewApiKey
from tidings.contracts.scopes import Role
from tidings.contracts.templates import TemplateContent
from tidings.contracts.users import NewUser
from tidings.kit.ids import now

TICKET = "https://tickets.example/17"
READING_POSTS = re.compile(r".*/(dry-run|preview|render|search|contents|rehearsals|contacts|participants)")
"""Calls that only read, although they are not GETs."""
DRY_RUNS = {
    ("POST", f"/v1/{path}", 200) for path in ("notifications", "dead-letters/replays", "notifications/cancel")
}
"""Calls with `dry_run` in their body. Without it, the first two get 202, and the third is audited."""


@pytest.fixture
async def key(stack):
    """An admin's key that only this test uses."""
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        return await tidings.api_keys.create(NewApiKey(name=f"Lina {uuid4().hex}", role=Role.ADMIN))


@pytest.fixture
async def tidings(stack):
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        yield tidings


async def test_link_in_a_ticket(stack, browser, tidings):
    """The link opens its page, before and after signing in. The ticket's form and frame are refused."""
    url = stack.ready["console"]["url"]
    user = await tidings.users.add(NewUser(name="Linked Lin", external_id=f"{uuid4().hex}#1"))
    html = f"""<a href="{url}/people/{user.external_id.replace("#", "%23")}">Open</a>
        <form method="post" action="{url}/sign-out"><button>Send</button></form>"""
    async with await open_context(stack, browser) as context:
        await context.route(TICKET, lambda route: route.fulfill(content_type="text/html", body=html))
        page = await context.new_page()
        person = page.get_by_role("heading", name="Linked Lin")
        await page.goto(TICKET)
        await page.get_by_role("link").click()
        await page.get_by_label("API key").fill(stack.ready["api_key"])
        await page.get_by_role("button", name="Sign in").click()
        await expect(person).to_be_visible()

        await page.goto(TICKET)
        async with page.expect_event("requestfailed") as framing:
            await page.evaluate(
                "src => document.body.append(Object.assign(document.createElement('iframe'), {src}))", url
            )
        assert "BLOCKED_BY_RESPONSE" in (await framing.value).failure
        await page.get_by_role("button").click()
        await page.get_by_text("This form was sent from another site").wait_for()

        await page.goto(TICKET)
        await page.get_by_role("link").click()
        await expect(person).to_be_visible()


@pytest.fixture
async def ids(stack, tidings, key, die, receiver):  # noqa: F811 - the imported fixture
    """A stored object for each parameter in the console's paths."""
    name = f"link-{uuid4().hex[:8]}"
    later = now() + timedelta(days=1)
    news = {"channel": "email", "template_id": "welcome", "variables": stack.request()["variables"]}
    offer = {"channel": "email", "content": {"email": {"subject": "Tea", "text": "{{ unsubscribe_url }}"}}}
    to_all = {"request_id": name, "audience": "everyone", "notification": offer, "send_at": later.isoformat()}
    daily = {"rrule": "FREQ=DAILY", "start_at_local": f"{later:%FT%T}", "time_zone": "UTC"}

    async def call(method, path, body=None):
        response = await stack.http.request(method, f"{stack.gateway}/v1/{path}", json=body)
        assert response.is_success, response.text
        return response.json() if response.content else None

    async def add(path, **body):
        return (await call("POST", path, body))["id"]

    async def deliveries():
        return (await call("GET", f"callback-endpoints/{endpoint}/deliveries"))["deliveries"]

    endpoint = await add("callback-endpoints", url=receiver.url)
    (letter,) = await die(name)
    await eventually(deliveries)
    await tidings.authoring.put_partial(name, "<p>Hello</p>")
    await tidings.authoring.save_draft(name, TemplateContent(content=words_of(WHOLE), category="general"))
    await call("PUT", f"senders/{name}", {"name": name, "address": f"{name}@tidings.example"})
    found = {
        "audience_id": "everyone",
        "broadcast_id": await add("broadcasts", **to_all),
        "category_id": "general",
        "count_id": await add("broadcasts/dry-runs", **to_all),
        "delivery_id": (await deliveries())[0]["id"],
        "draft_id": await add("broadcasts/drafts", values={"audience": "everyone"}),
        "endpoint_id": endpoint,
        "entry_id": await add("suppressions", email=f"gone-{name}@example.com", reason="manual"),
        "job_id": await add("dead-letters/replays", filter={"template_id": f"no-{name}"}),
        "key_id": key.id,
        "letter_id": letter.id,
        "name": name,
        "notification_id": await stack.accept(send_at=later.isoformat()),
        "other_id": await add("users", name=name),
        "schedule_id": await add(
            "schedules", **daily, notification=news | {"user_id": stack.ready["user_id"]}
        ),
        "sender_id": name,
        "template_id": name,
        "user_id": stack.ready["user_id"],
    }
    yield found
    await tidings.broadcasts.stop(found["broadcast_id"])
    await tidings.broadcast_drafts.delete(found["draft_id"])
    await tidings.schedules.end(found["schedule_id"])
    await tidings.notifications.cancel(found["notification_id"])
    await call("DELETE", f"callback-endpoints/{endpoint}")
    await call("DELETE", f"senders/{name}")
    await tidings.dead_letters.discard(DeadLetterFilter(template_id=name))


async def test_no_get_changes_anything(stack, tidings, key, ids):
    """Every page and download only makes calls that read, even with a form's fields in its address."""
    routes = {path for route in PAGES if "GET" in route.http_methods for path in route.paths}
    paths = [re.sub(r"\{(\w+):\w+\}", lambda name: str(ids[name[1]]), path) for path in routes]
    form = {
        "user": ids["user_id"],
        "template": "welcome",
        "audience": "everyone",
        "step": "check",
        "do": "send",
    }
    options = {"again": "true", "count": "yes", "view": "shown"}
    trace = uuid4().hex
    async with httpx.AsyncClient(base_url=stack.ready["console"]["url"], timeout=TIMEOUT) as client:
        await client.post("/sign-in", data={"key": key.key})
        client.headers["X-Correlation-Id"] = trace
        for path in paths:
            for query in ({}, form | options):
                async with client.stream("GET", path, params=query) as response:
                    assert response.status_code < 400, response.url
                    if not path.endswith("/events"):  # this stream has no end
                        await response.aread()
        signing_out = await client.get("/sign-out")
        assert signing_out.is_client_error

    def logged_calls():
        lines = [json.loads(line) for line in stack.output.split("\n")[:-1] if trace in line]
        return {(one["method"], one["path"], one["status"]) for one in lines if one["event"] == "request"}

    await eventually(lambda: ("GET", "/sign-out", signing_out.status_code) in logged_calls())
    calls = logged_calls()
    assert ("GET", f"/v1/users/{ids['user_id']}/export", 200) in calls
    others = {
        path for method, path, _ in calls - DRY_RUNS if method != "GET" and not READING_POSTS.fullmatch(path)
    }
    assert others == set()
    actions = [one.action async for one in tidings.audit_log.find("all", actor=str(key.id))]
    assert set(actions) <= {"session.started"}
    assert (await stack.notification(ids["notification_id"]))["status"] == "scheduled"
