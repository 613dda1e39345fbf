"""Recipients who are only known by their phone number: several channels, imported lists and broadcasts."""

import secrets

import pytest

from journeys.test_text_messages import british

pytestmark = pytest.mark.journey


@pytest.mark.parametrize("more", [{"also": ["sms"]}, {"fallback": {"channel": "sms"}}])
async def test_phone_number_and_a_second_channel(stack, more):
    """The recipient gets the text message, although the first channel needs an email address."""
    content = {"email": {"subject": "Hello", "text": "Hello"}, "sms": {"text": "Hello"}}
    request = {
        "request_id": secrets.token_hex(8),
        "channel": "email",
        "to": british(),
        "category": "general",
        "content": content,
    }
    answer = await stack.http.post(f"{stack.gateway}/v1/notifications", json=request | more)
    (text,) = answer.raise_for_status().json()["others"]
    ended = await stack.wait_settled(text["id"])
    assert (ended["channel"], ended["status"] in {"sent", "delivered"}) == ("sms", True)


async def test_marketing_to_an_imported_list(stack):
    """Customers who said no to text messages in a shop get no marketing on their phone."""
    audience = f"{stack.gateway}/v1/audiences/{(name := f'list-{secrets.token_hex(4)}')}"
    (await stack.http.put(audience, json={"name": name})).raise_for_status()
    rows = [f"{british()},{choice}" for choice in ("yes", "no", "no", "yes")]
    imported = await stack.http.post(
        f"{stack.gateway}/v1/users/import",
        params={"audience": name},
        content="\n".join(["Phone,Accepts SMS Marketing", *rows]),
        headers={"Content-Type": "text/csv"},
    )
    assert '"created":4,' in imported.text
    counted = []
    await stack.http.put(f"{stack.gateway}/v1/categories/{name}", json={"name": "Opening hours"})
    for category in ("marketing", name):
        news = {"channel": "sms", "content": {"sms": {"text": "New shoes"}}, "category": category}
        broadcast = {"audience": name, "notification": news, "dry_run": True}
        answer = await stack.http.post(f"{stack.gateway}/v1/broadcasts", json=broadcast)
        counted.append(answer.raise_for_status().json())
    assert [(one["recipients"], one["skipped"]) for one in counted] == [(2, {"opted_out": 2}), (4, {})]
