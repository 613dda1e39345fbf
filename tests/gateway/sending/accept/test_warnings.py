"""Warnings about requests that are accepted, but probably contain a mistake."""

import httpx
import pytest

from gateway.conftest import NewBody
from gateway.sending.schedules.conftest import wall
from support.world import World, fresh_address
from tidings.kit.ids import new_id

SEND = "/v1/notifications"
TAG = "{{ unsubscribe_url }}"
UNFILLED = [("unfilled_unsubscribe_url", "$.content.email.html")]


def content(html: str, **fields: object) -> dict[str, object]:
    return {"content": {"email": {"subject": "News", "html": html}, **fields}}


CASES = {
    "no mistake": (content("News") | {"category": "security"}, []),
    "unknown category": (content("News") | {"category": "securty"}, [("unknown_category", "$.category")]),
    "tag": (content(TAG), UNFILLED),
    "filled tag": (content(TAG, fill_unsubscribe_url=True), []),
    "tag without spaces": (content("{{unsubscribe_url}}", fill_unsubscribe_url=True), UNFILLED),
    "encoded tag": (content("%7B%7B%20unsubscribe_url%20%7D%7D", fill_unsubscribe_url=True), UNFILLED),
}


@pytest.mark.parametrize(("changed", "expected"), CASES.values(), ids=CASES)
async def test_every_way_has_the_same_warnings(
    gateway: httpx.AsyncClient, new_body: NewBody, changed: dict[str, object], expected: list[tuple[str, str]]
) -> None:
    """Single requests, both kinds of batches, their dry runs and their repetitions agree."""
    results = []
    for together in (None, False, True):
        body = new_body(template_id=None, variables=None, user_id=None, to=fresh_address(), **changed)
        path = SEND if together is None else f"{SEND}/batch"
        sent = body if together is None else {"notifications": [body], "all_or_nothing": together}
        for dry_run in (True, False, False):
            response = await gateway.post(path, json=sent, params={"dry_run": dry_run})
            assert response.is_success, response.text
            results.append(response.json().get("items", [response.json()])[0])
    found = [[(one["code"], one["field"]) for one in result.get("warnings", [])] for result in results]
    assert found == [expected] * 9


async def test_new_schedule_has_warnings(gateway: httpx.AsyncClient, user_id: str) -> None:
    """Their fields are within its notification."""
    notification = {"channel": "email", "user_id": user_id, **content(TAG)}
    schedule = {"rrule": "FREQ=DAILY", "start_at_local": wall(days=1), "notification": notification}
    (warning,) = (await gateway.post("/v1/schedules", json=schedule)).json()["warnings"]
    assert warning["field"] == "$.notification.content.email.html"


async def test_template_with_an_unknown_category(
    gateway: httpx.AsyncClient, world: World, new_body: NewBody
) -> None:
    """The warning names the template's category, also if the request is repeated."""
    name = f"t{new_id().hex}"
    email = {"en": {"email": {"subject": "News", "text": "News"}}}
    await world.templates.add("/templates", {"id": name, "category": name, "content": email})
    body = new_body(template_id=name, user_id=None, to=fresh_address())
    first, again = [(await gateway.post(SEND, json=body)).json() for _ in range(2)]
    (warning,) = first["warnings"]
    assert (warning["code"], warning["field"], again) == ("unknown_category", "$.template_id", first)
    assert name in warning["message"]
