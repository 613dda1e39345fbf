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


def email(subject: str, html: str, **fields: object) -> dict[str, object]:
    return {"content": {"email": {"subject": subject, "html": html}}, **fields}


RESET = ("Reset your password", '<a href="https://example.com/reset?token=b7c1">Reset</a>')
UNMARKED = ("unmarked_secret", "$.confidential")
OPTIONAL = ("default_category", "$.category")

CASES = {
    "first email": (email("Hello", "It works."), []),
    "reset link": (email(*RESET), [UNMARKED, OPTIONAL]),
    "marked reset link": (email(*RESET, confidential=True, category="security"), []),
    "explicit choices": (email(*RESET, confidential=False, category="general"), []),
    "receipt": (email("Your receipt for order 17", "Thank you."), [OPTIONAL]),
    "comment on an invoice": (email("New comment on your invoice", "Hello"), []),
    "required receipt": (email("Your receipt", "Thank you.", category="transactional"), []),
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


@pytest.mark.parametrize(
    ("subject", "html", "category", "is_secret"),
    [
        ("Password reset on Shop", "https://example.com/reset/MQ/c5xk2a-0f3e/", "transactional", True),
        ("Confirm your email", "https://example.com/confirm-email/MQ:1tQ:x/", "transactional", True),
        ("Neues Passwort", "https://example.com/neu?user=1&amp;token=abc", "security", True),
        ("Your sign-in code", '<p>Your code:</p> <p style="color: #333333">417 302</p>', "security", True),
        ("417302 is your verification code", "Hello", "transactional", True),
        ("New sign-in", "On 2027-01-31. Not you? https://example.com/reset-password", "security", False),
        ("Your password reset is done", '<img src="https://example.com/reset/1.png">', "security", False),
        ("Two-factor is on", "https://example.com/unsubscribe?token=abc", "security", False),
        ("A backup code was used", "The code was used on 31 January 2027.", "security", False),
        ("Spring sale", "Use the code 123456 at https://example.com/?code=123456", "marketing", False),
    ],
)
async def test_unmarked_secret(gateway, new_body, *, subject, html, category, is_secret):
    """Content about signing in only gets the warning if it has a link with a token, or a code."""
    body = new_body(template_id=None, variables=None, **email(subject, html, category=category))
    accepted = (await gateway.post(SEND, json=body)).raise_for_status().json()
    assert [one["code"] for one in accepted.get("warnings", [])] == ["unmarked_secret"] * is_secret


@pytest.mark.parametrize(
    "part", [{"sms": {"text": "Code: 417302"}}, {"push": {"title": "Sign in", "body": "PIN 4173"}}]
)
async def test_unmarked_secret_on_other_channels(open_gateway, gateway_url, new_body, part):
    """A code in the category `security` gets the warning on any channel."""
    body = new_body(channel=None, template_id=None, variables=None, content=part, category="security")
    async with open_gateway(sms_url=gateway_url) as gateway:  # accepting does not call the service
        response = await gateway.post(SEND, json=body)
    assert response.is_success, response.text
    assert [one["code"] for one in response.json()["warnings"]] == [UNMARKED[0]]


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
    notification = {"channel": "email", "user_id": user_id, **content(TAG)}
    schedule = {"rrule": "FREQ=DAILY", "start_at_local": wall(days=1), "notification": notification}
    response = await gateway.post("/v1/schedules", json=schedule | {"time_zone": "UTC"})
    (warning,) = response.json()["warnings"]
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
