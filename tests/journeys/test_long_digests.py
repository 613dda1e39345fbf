"""Digests that are too long for a text message."""

import secrets

import asyncpg
import pytest

from journeys.test_text_messages import british, texts_to
from support.digests import close_digest
from support.polling import eventually

pytestmark = pytest.mark.journey

LISTING = "{{ count }}:{% for event in events %} {{ event.variables.text }}{% endfor %}"


@pytest.mark.parametrize(
    ("length", "expected"),
    [(70, [f"3: {'b' * 70} {'c' * 70}"]), (159, [one * 159 for one in "abc"])],
    ids=["shorter", "singly"],
)
async def test_long_digest(stack, length, expected):
    """It lists the newest events that fit. If none does, the events are sent singly."""

    async def call(method, path, **body):
        return (
            (await stack.http.request(method, f"{stack.gateway}/v1/{path}", json=body))
            .raise_for_status()
            .json()
        )

    name, phone = f"alerts-{secrets.token_hex(4)}", british()
    await call(
        "PUT", f"categories/{name}", name="Alerts", digest={"template_id": f"{name}-all", "every": "2h"}
    )
    for template_id, text in ((name, "{{ text }}"), (f"{name}-all", LISTING)):
        content = {"en": {"sms": {"text": text, "manner": {"max_parts": 1}}}}
        await call("POST", "templates", id=template_id, category=name, content=content)
    for one in "abc":
        request = {"request_id": name + one, "to": phone, "variables": {"text": one * length}}
        event = await call("POST", "notifications", template_id=name, channel="sms", **request)
    async with asyncpg.create_pool(stack.ready["database"], min_size=1) as database:
        await close_digest(database, event["id"])

    async def has_arrived():
        return sorted(one["text"] for one in await texts_to(stack, phone)) == expected

    await eventually(has_arrived)
