"""Requests that contain their content instead of a template."""

import asyncio
from datetime import timedelta
from typing import Any

import asyncpg
import httpx
import msgspec
import pytest

from gateway.conftest import NewBody
from support.world import fresh_address
from tidings.kit.ids import now

EMAIL = {"subject": "Hello", "text": "Here it is"}
PUSH = {"title": "Hello", "badge": 3, "manner": {"urgency": "high"}, "data": {"order": "17"}}
ONE_MIB = 1024 * 1024


@pytest.fixture(scope="module")
def new_inline(new_body: NewBody) -> NewBody:
    """Makes valid requests with content instead of a template, changed as named."""

    def make(**changed: object) -> dict[str, Any]:
        own_text = {
            "template_id": None,
            "variables": None,
            "content": {"email": EMAIL},
            "category": "general",
        }
        return new_body(**own_text | changed)

    return make


async def test_repeated_request_with_content(gateway: httpx.AsyncClient, new_inline: NewBody) -> None:
    """The same content gets the first response again. Other content under the same key is refused."""
    body = new_inline()
    first, again = [await gateway.post("/v1/notifications", json=body) for _ in range(2)]
    assert (first.status_code, again.headers["Idempotent-Replayed"]) == (202, "true"), first.text
    assert first.json() == again.json()
    changed = body | {"content": {"email": EMAIL | {"text": "Here it is not"}}}
    other = await gateway.post("/v1/notifications", json=changed)
    assert (other.status_code, other.json()["code"]) == (422, "idempotency_key_reused")


async def test_address_and_content_are_enough(gateway: httpx.AsyncClient, new_inline: NewBody) -> None:
    """Neither the user nor a template has to exist before."""
    response = await gateway.post("/v1/notifications", json=new_inline(user_id=None, to=fresh_address()))
    assert response.status_code == 202, response.text


@pytest.mark.parametrize(
    ("changed", "fields"),
    [
        ({"template_id": "welcome"}, "$.template_id"),
        (
            {"template_id": "welcome", "variables": {"name": "Ada"}, "also": ["push"]},
            "$.template_id $.variables $.content.push",
        ),
        ({"content": None}, "$.template_id"),
        ({"variables": {"name": "Ada"}}, "$.variables"),
        (
            {"content": None, "template_id": "welcome", "variables": {"name": "Ada"}, "category": "news"},
            "$.category",
        ),
        ({"content": {}}, "$.content.email"),
        ({"content": {"push": {"title": "Hello"}}}, "$.content.email"),
        ({"also": ["push"]}, "$.content.push"),
        ({"content": {"email": {"subject": "Hello"}}}, "$.content.email"),
        ({"content": {"email": EMAIL | {"subject": ""}}}, "$.content.email.subject"),
        ({"content": {"email": EMAIL | {"subject": " \r\n\u2028"}}}, "$.content.email.subject"),
        ({"content": {"email": EMAIL | {"mjml": "<mjml></mjml>"}}}, "$.content.email.mjml"),
        ({"content": {"email": EMAIL | {"html": "x" * 500_001}}}, "$.content.email.html"),
        ({"content": {"email": EMAIL}, "category": "No Slug"}, "$.category"),
        (
            {"content": {"email": EMAIL, "push": {"title": "t", "data": {"google.x": "1", "googled": "2"}}}},
            "$.content.push.data.google.x",
        ),
    ],
)
async def test_invalid_content_names_its_fields(
    gateway: httpx.AsyncClient, new_inline: NewBody, changed: dict[str, Any], fields: str
) -> None:
    """A request has either a template or content, and the content has a part for each channel."""
    response = await gateway.post("/v1/notifications", json=new_inline(**changed))
    assert (response.status_code, response.json()["code"]) == (422, "invalid_request"), response.text
    assert [fault["field"] for fault in response.json()["errors"]] == fields.split()


@pytest.mark.parametrize(
    ("changed", "field"),
    [
        ({"content": {"email": EMAIL | {"subject": "Hello\0"}}}, "$.content.email.subject"),
        ({"content": {"email": {"subject": "\\u0000", "html": "Sch\\\0ön"}}}, "$.content.email.html"),
        ({"metadata": {"order\0": "7"}}, "$.metadata"),
    ],
)
async def test_nul_is_refused(gateway, new_inline, changed, field):
    """U+0000 cannot be stored, and the error names the field that contains it."""
    response = await gateway.post("/v1/notifications", json=new_inline(**changed))
    assert (response.status_code, response.json()["code"]) == (422, "invalid_request")
    assert [fault["field"] for fault in response.json()["errors"]] == [field]


async def test_too_long_html_does_not_delay_other_requests(
    gateway: httpx.AsyncClient, new_inline: NewBody
) -> None:
    """2 MiB of HTML are refused with the field's limit, repeatedly, while other requests are accepted."""
    large = new_inline(content={"email": {"subject": "Hello", "html": "<p>x" * (ONE_MIB // 2)}})
    refused, taken = await asyncio.gather(
        asyncio.gather(*(gateway.post("/v1/notifications", json=large) for _ in range(10))),
        asyncio.gather(*(gateway.post("/v1/notifications", json=new_inline()) for _ in range(50))),
    )
    assert {(one.status_code, one.json()["errors"][0]["field"]) for one in refused} == {
        (422, "$.content.email.html")
    }
    assert {one.status_code for one in taken} == {202}


async def test_each_channel_gets_its_part_of_the_content(
    gateway: httpx.AsyncClient, new_inline: NewBody, admin: asyncpg.Connection
) -> None:
    """The messages of a push notification and its email fallback have their own content and the category."""
    fallback = {"channel": "email", "after_seconds": 3_600}
    content = {"email": EMAIL, "push": PUSH}
    body = new_inline(channel="push", fallback=fallback, content=content, category="transactional")
    response = await gateway.post("/v1/notifications", json=body)
    assert response.status_code == 202, response.text
    rows = await admin.fetch(
        "select channel, message from notifications where group_id = $1", response.json()["id"]
    )
    contents = {row["channel"]: msgspec.json.decode(row["message"])["content"] for row in rows}
    assert contents["email"] == {"category": "transactional", "email": EMAIL | {"html": None}}
    assert contents["push"]["category"] == "transactional"
    assert "email" not in contents["push"]
    assert {name: contents["push"]["push"][name] for name in ("title", "badge", "data")} == {
        name: PUSH[name] for name in ("title", "badge", "data")
    }


@pytest.mark.parametrize(
    ("category", "confidential", "is_hidden"),
    [("security", None, True), ("security", False, False), ("general", None, False), ("general", True, True)],
)
async def test_security_content_is_confidential(gateway, new_inline, category, confidential, is_hidden):
    """Not even its sender reads content in `security`, unless the request turns `confidential` off."""
    body = new_inline(category=category, confidential=confidential)
    accepted = (await gateway.post("/v1/notifications", json=body)).raise_for_status().json()
    shown = await gateway.get(f"/v1/notifications/{accepted['id']}")
    assert (EMAIL["subject"] not in shown.raise_for_status().text) == is_hidden


async def test_batch_can_mix_templates_and_content(gateway: httpx.AsyncClient, new_inline: NewBody) -> None:
    """The template or content of a notification replaces that of the defaults."""
    own = {name: new_inline()[name] for name in ("channel", "user_id")}
    items = [
        {"request_id": new_inline()["request_id"]},
        {"request_id": new_inline()["request_id"], "template_id": "welcome", "variables": {"name": "Ada"}},
    ]
    for defaults in (
        {"content": {"email": EMAIL}, "category": "marketing"},
        {"template_id": "welcome", "variables": {"name": "Ada"}},
    ):
        items.append(new_inline(channel=None, user_id=None))
        response = await gateway.post(
            "/v1/notifications/batch", json={"defaults": own | defaults, "notifications": items}
        )
        assert response.json()["refused"] == 0, response.text
        items = []


async def test_lists_and_statistics_show_inline_content(
    gateway: httpx.AsyncClient, new_inline: NewBody
) -> None:
    """Notifications without a template are found and counted as `inline-content`."""
    accepted = (await gateway.post("/v1/notifications", json=new_inline())).json()
    asked = {"template_id": "inline-content"}
    found = (await gateway.get("/v1/notifications", params=asked)).json()["notifications"]
    assert accepted["id"] in [one["id"] for one in found]
    assert {one["template_id"] for one in found} == {"inline-content"}
    counted = await gateway.get("/v1/statistics", params=asked)
    assert counted.status_code == 200, counted.text


@pytest.mark.parametrize(("channel", "part"), [("email", EMAIL), ("push", PUSH)])
async def test_channel_of_the_content(
    gateway: httpx.AsyncClient, new_inline: NewBody, channel: str, part: object
) -> None:
    """Content with one part needs no `channel`, and is the same request as with that channel."""
    body = new_inline(channel=None, content={channel: part})
    first = (await gateway.post("/v1/notifications", json=body)).raise_for_status().json()
    assert (await gateway.get(f"/v1/notifications/{first['id']}")).json()["channel"] == channel
    assert (await gateway.post("/v1/notifications", json=body | {"channel": channel})).json() == first


async def test_channel_of_the_content_in_a_schedule(gateway: httpx.AsyncClient) -> None:
    """A schedule stores the only channel of its content."""
    start = (now() + timedelta(days=2)).strftime("%Y-%m-%dT09:00:00")
    notification = {"to": fresh_address(), "content": {"email": EMAIL}, "category": "general"}
    body = {"notification": notification, "time_zone": "UTC", "rrule": "FREQ=DAILY", "start_at_local": start}
    response = await gateway.post("/v1/schedules", json=body, headers={"Idempotency-Key": fresh_address()})
    assert response.is_success, response.text
    assert response.json()["notification"]["channel"] == "email"


@pytest.mark.parametrize(
    "changed", [{"content": {}}, {"content": {"email": EMAIL, "push": PUSH}}, {"also": ["push"]}]
)
async def test_unclear_channel(
    gateway: httpx.AsyncClient, new_inline: NewBody, changed: dict[str, Any]
) -> None:
    """Content needs a `channel` if it has no part or several, or if the request names further channels."""
    response = await gateway.post("/v1/notifications", json=new_inline(channel=None, **changed))
    assert [fault["field"] for fault in response.json()["errors"]] == ["$.channel"]
