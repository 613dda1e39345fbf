"""Warnings about requests that are accepted, but probably contain a mistake."""

import httpx
import pytest

from gateway.conftest import NewBody
from gateway.sending.schedules.conftest import wall
from support.world import fresh_address
from tidings.kit.ids import new_id

SEND = "/v1/notifications"
TAG = "{{ unsubscribe_url }}"
TOO_LONG = {"text": f"{'x' * 100} {TAG}", "manner": {"max_parts": 1}}


def content(html: str, **fields: object) -> dict[str, object]:
    return {"content": {"email": {"subject": "News", "html": html}, **fields}, "category": "general"}


CASES = {
    "no mistake": (content("News"), []),
    "filled tag": (content(TAG, fill_unsubscribe_url=True), []),
    "kept tag": (content(TAG, fill_unsubscribe_url=False), []),
    "long link": (
        content("News", sms=TOO_LONG, fill_unsubscribe_url=True),
        [("unsubscribe_url_may_not_fit", "$.content.sms.text")],
    ),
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


@pytest.mark.parametrize("field", ["request_id", "dedupe_key", "topic"])
async def test_address_in_a_field_that_outlasts_an_erasure(gateway, new_body, field):
    """An address or a number from `to` gets a warning that does not repeat it. An own id gets none."""
    name = new_id().hex
    address = fresh_address()
    to = {"external_id": name, "email": f"Ada <{address}>", "phone": "+44 7900 900456", "confirmed": False}
    for text, count in ((address.upper(), 1), ("447900900456", 1), (name, 0)):
        body = new_body(user_id=None, to=to, **{field: f"welcome-{text}"})
        first, again = [(await gateway.post(SEND, json=body)).raise_for_status().json() for _ in range(2)]
        warnings = first.get("warnings", [])
        assert [(one["code"], one["field"]) for one in warnings] == [
            ("address_exposed", f"$.{field}")
        ] * count
        assert again == first
        assert text.lower() not in str(warnings).lower()


async def test_new_schedule_has_warnings(gateway: httpx.AsyncClient, user_id: str) -> None:
    """Their fields are within its notification."""
    notification = {"channel": "email", "user_id": user_id, **CASES["long link"][0]}
    schedule = {"rrule": "FREQ=DAILY", "start_at_local": wall(days=1), "notification": notification}
    response = await gateway.post("/v1/schedules", json=schedule | {"time_zone": "UTC"})
    (warning,) = response.json()["warnings"]
    assert warning["field"] == "$.notification.content.sms.text"
