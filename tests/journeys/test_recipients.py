"""Recipients change their preferences from an email that they got."""

import re
from datetime import datetime, timedelta
from typing import Any
from urllib.parse import urlsplit
from uuid import uuid4
from zoneinfo import ZoneInfo

import httpx
import pytest

from support.polling import eventually
from support.stack import Stack
from support.timeouts import TIMEOUT
from users.pages import page_of

pytestmark = pytest.mark.journey

NEWS = {
    "id": "news",
    "category": "marketing",
    "content": {
        "en": {
            "email": {
                "subject": "News",
                "html": '<p>News</p><a href="{{ unsubscribe_url }}">Unsubscribe</a>',
                "text": "News\n\nUnsubscribe: {{ unsubscribe_url }}\nPreferences: {{ preferences_url }}",
            }
        }
    },
}


async def new_person(world: Stack, name: str, **fields: object) -> str:
    body = {"name": name, "email": f"{name}@example.com", **fields}
    return str((await world.http.post(f"{world.gateway}/v1/users", json=body)).json()["id"])


async def links_of_news(world: Stack, user_id: str, address: str) -> list[str]:
    """Send a newsletter; returns the links in it for recipients."""
    await world.http.put(
        f"{world.gateway}/v1/templates/news", json={key: NEWS[key] for key in ("category", "content")}
    )
    settled = await send_news(world, user_id, "news-1")
    assert settled["status"] == "sent", settled
    (email,) = await world.inbox(to=address)
    return re.findall(r"http\S+", email["text"])


async def send_news(world: Stack, user_id: str, request_id: str) -> dict[str, Any]:
    return await world.wait_settled(
        await world.accept(
            request_id=f"{request_id}-{user_id}", user_id=user_id, template_id="news", variables={}
        )
    )


@pytest.fixture
async def news(world: Stack) -> None:
    """The template of the newsletter."""
    made = await world.http.post(f"{world.gateway}/v1/templates", json=NEWS)
    assert made.status_code in {httpx.codes.CREATED, httpx.codes.CONFLICT}, made.text


@pytest.mark.usefixtures("news")
async def test_one_click_unsubscribe(world: Stack) -> None:
    """Opening the link changes nothing. The POST turns off this category's emails, and no others."""
    user_id = await new_person(world, "uma")
    unsubscribe, _ = await links_of_news(world, user_id, "uma@example.com")
    async with httpx.AsyncClient(timeout=TIMEOUT) as mail_client:
        page = await mail_client.get(unsubscribe)
        assert page.status_code == httpx.codes.OK
        assert (await send_news(world, user_id, "news-2"))["status"] == "sent"
        done = await mail_client.post(unsubscribe, data={"List-Unsubscribe": "One-Click"})
        assert done.status_code == httpx.codes.OK
    after = await send_news(world, user_id, "news-3")
    assert (after["status"], after["reason"]) == ("suppressed", "category_switched_off")
    welcome = await world.accept(request_id=f"welcome-{user_id}", user_id=user_id)
    assert (await world.wait_settled(welcome))["status"] == "sent"


@pytest.mark.usefixtures("news")
@pytest.mark.up
async def test_links_are_not_logged(world: Stack) -> None:
    """A link is a credential, so neither the gateway nor the user service logs it."""
    user_id = await new_person(world, "vera")
    links = await links_of_news(world, user_id, "vera@example.com")
    async with httpx.AsyncClient(timeout=TIMEOUT) as browser:
        for link in links:
            assert (await browser.get(link)).status_code == httpx.codes.OK
    tokens = [urlsplit(link).path.rpartition("/")[2] for link in links]
    for service in ("gateway", "users"):
        log = (world.home / "logs" / f"{service}.log").read_text()
        assert not any(token in log for token in tokens)


async def test_bounced_address_is_suppressed(world: Stack) -> None:
    """After it is removed from the suppression list, emails are sent to it again."""
    user_id = await new_person(world, "wilma")
    dead = {"provider": "smtp", "smtp_code": 550, "text": "5.1.1 no such mailbox", "times": 1}
    await world.faults(dead)
    first = await world.wait_settled(await world.accept(request_id=f"dead-1-{user_id}", user_id=user_id))
    second = await world.wait_settled(await world.accept(request_id=f"dead-2-{user_id}", user_id=user_id))
    assert (first["status"], first["reason"]) == ("failed", "recipient_refused")
    assert (second["status"], second["reason"]) == ("suppressed", "address_suppressed")

    suppressions = f"{world.gateway}/v1/suppressions"
    listed = (await world.http.get(suppressions, params={"email": "wilma@example.com"})).json()
    (entry,) = listed["suppressions"]
    assert (entry["reason"], "5.1.1" in entry["source"]) == ("hard_bounce", True)
    await world.http.delete(f"{suppressions}/{entry['id']}")
    third = await world.wait_settled(await world.accept(request_id=f"dead-3-{user_id}", user_id=user_id))
    assert third["status"] == "sent"


async def add_brand(world: Stack, brand: str) -> None:
    """A sender with a category and a newsletter of its own."""
    sender = {"address": f"{brand}@tidings.example", "name": brand.title()}
    category = {"name": f"News of {brand}", "sender": brand}
    for path, body in {f"senders/{brand}": sender, f"categories/{brand}-news": category}.items():
        (await world.http.put(f"{world.gateway}/v1/{path}", json=body)).raise_for_status()
    template = NEWS | {"id": f"{brand}-news", "category": f"{brand}-news"}
    (await world.http.post(f"{world.gateway}/v1/templates", json=template)).raise_for_status()


@pytest.mark.usefixtures("news")
async def test_unsubscribing_from_one_of_two_brands(world: Stack) -> None:
    """Neither one click nor the preference centre of one brand stops the other one's own categories."""
    user_id = await new_person(world, "brenda")
    for brand in ("shop", "books"):
        await add_brand(world, brand)

    async def outcome(template_id: str, **fields: object) -> tuple[str, str | None]:
        ended = await world.wait_settled(
            await world.accept(
                request_id=str(uuid4()), user_id=user_id, template_id=template_id, variables={}, **fields
            )
        )
        return ended["status"], ended["reason"]

    assert await outcome("shop-news") == await outcome("books-news") == ("sent", None)
    emails = {email["from"]: email["text"] for email in await world.inbox(to="brenda@example.com")}
    assert set(emails) == {"Shop <shop@tidings.example>", "Books <books@tidings.example>"}
    unsubscribe, preferences = re.findall(r"http\S+", emails["Shop <shop@tidings.example>"])

    async with httpx.AsyncClient(timeout=TIMEOUT) as recipient:
        (await recipient.post(unsubscribe, data={"List-Unsubscribe": "One-Click"})).raise_for_status()
        assert await outcome("shop-news") == ("suppressed", "category_switched_off")
        assert await outcome("books-news") == ("sent", None)

        centre = page_of(await recipient.get(preferences))
        assert ("From: Shop" in centre.words, "books" in centre.words.lower()) == (True, False)
        (await recipient.post(preferences, data=centre.form(channel_email=False))).raise_for_status()
    assert await outcome("news", email={"sender": "shop"}) == ("suppressed", "channel_switched_off")
    assert await outcome("news", email={"sender": "books"}) == ("suppressed", "category_switched_off")
    assert await outcome("books-news") == ("sent", None)


@pytest.mark.usefixtures("news")
async def test_dry_run_finds_the_accounts_no_without_a_guest(world: Stack) -> None:
    """The guest whom a send would store is stopped by the account that has the address unconfirmed."""
    name = uuid4().hex
    await new_person(world, name, external_id=name)
    off = {"categories": {"marketing": {"email": False}}}
    (await world.http.patch(f"{world.gateway}/v1/users/{name}/preferences", json=off)).raise_for_status()
    content = {"email": {"subject": "News", "text": "There is news."}}
    body = {"request_id": name, "to": f"{name}@example.com", "category": "marketing", "content": content}
    result = (await world.http.post(f"{world.gateway}/v1/notifications/dry-run", json=body)).json()
    assert (result["would"], result["reason"]) == ("not_send", "category_switched_off")


@pytest.mark.usefixtures("news")
async def test_quiet_hours(world: Stack) -> None:
    """Newsletters wait and show until when; critical emails are sent."""
    user_id = await new_person(world, "xenia", time_zone="Asia/Kolkata")
    clock = datetime.now(ZoneInfo("Asia/Kolkata"))
    start, end = (f"{clock + timedelta(hours=hours):%H:%M}" for hours in (-11, 11))
    wishes = await world.http.put(
        f"{world.gateway}/v1/users/{user_id}/preferences",
        json={"quiet_hours": [{"start": start, "end": end}]},
    )
    assert wishes.status_code == httpx.codes.OK, wishes.text
    waiting = await world.accept(
        request_id=f"quiet-{user_id}", user_id=user_id, template_id="news", variables={}
    )
    sent = await world.accept(request_id=f"loud-{user_id}", user_id=user_id, priority="critical")
    assert (await world.wait_settled(sent))["status"] == "sent"
    found: dict[str, Any] = {}

    async def parked() -> bool:
        found.update(await world.notification(waiting))
        return bool(found["status"] not in {"accepted", "queued"})

    await eventually(parked)
    assert (found["status"], found["reason"]) == ("parked", "quiet_hours")
    assert found["timeline"][-1]["next_attempt_at"] > found["timeline"][-1]["at"]


async def test_template_test_emails(world: Stack) -> None:
    """A test email reaches no suppressed address, and with a test key no address at all."""
    path = f"{world.gateway}/v1/templates/{world.ready['template_id']}/test"
    variables = {"name": "Ada", "link": "https://example.com/start"}

    async def tried(to: str, key: str) -> dict[str, Any]:
        headers = {"Authorization": f"Bearer {key}"}
        answer = await world.http.post(path, json={"to": to, "variables": variables}, headers=headers)
        assert answer.status_code == httpx.codes.OK, answer.text
        return dict(answer.json())

    live, test = world.ready["api_key"], world.ready["test_api_key"]
    suppressed = {"email": "yara@example.com", "reason": "manual"}
    await world.http.post(f"{world.gateway}/v1/suppressions", json=suppressed)
    assert (await tried("Yara@example.com", live))["sent"] is False
    headers = {"Authorization": f"Bearer {test}"}
    body = {"to": "zoe@example.com", "variables": variables}
    answer = (await world.http.post(path, json=body, headers=headers)).json()
    key = (await world.http.get(f"{world.gateway}/v1/api-keys/current", headers=headers)).json()
    is_development = "*" in key["scopes"]
    assert answer.get("provider", answer.get("code")) == ("sandbox" if is_development else "missing_scope")
    assert (await tried("zoe+live@example.com", live))["sent"] is True
    assert len(await world.inbox(to="zoe+live@example.com")) == 1
    assert await world.inbox(to="yara@example.com") == await world.inbox(to="zoe@example.com") == []
