"""Rows that lack a category or a recipient are rejected, and the upgrade's statements send them."""

import secrets
from datetime import timedelta

import pytest
from structlog.testing import capture_logs

from docs.markdown import ROOT, blocks
from outbox.conftest import welcome
from outbox.test_changed_tables import problems
from outbox.test_faults import is_sent_once
from support.world import fresh_address
from tidings.kit.ids import now

pytestmark = pytest.mark.expensive

CONTENT = {"email": {"subject": "Hello", "text": "Hello"}}


async def upgrade(outbox) -> None:
    """Run the statements of the page on upgrading."""
    [statements] = [
        one.text for one in blocks(ROOT / "docs/upgrading.md") if "update tidings_outbox" in one.text
    ]
    await outbox.sql.execute(statements.replace("tidings_outbox", outbox.table))


@pytest.fixture
async def for_followers(installation):
    """A request with only a `topic`, which has one follower."""
    topic, own_id = f"post:{secrets.token_hex(6)}", secrets.token_hex(6)
    await installation.api.put(f"/v1/users/external/{own_id}", json={"email": fresh_address()})
    (await installation.api.post(f"/v1/topics/{topic}/followers", json={"add": [own_id]})).raise_for_status()
    return {"topic": topic, "template_id": "welcome", "variables": {"name": "Ada"}}


@pytest.mark.parametrize(
    ("fields", "reason"),
    [
        ({}, "missing_category"),
        ({"category": "marketting"}, "unknown_category"),
        ({"category": "general", "to": None, "topic": "post:1"}, "missing_recipient"),
        (
            {"category": "general", "send_at_local": f"{now() + timedelta(days=2):%Y-%m-%dT09:00:00}"},
            "missing_time_zone",
        ),
    ],
)
async def test_refused_row_is_kept_and_logged(outbox, fields, reason):
    """The row keeps its whole request, and has the API's error."""
    request = {"to": fresh_address(), "content": CONTENT} | fields
    row = await outbox.add(request)
    with capture_logs() as lines:
        await outbox.run("send")
    assert await outbox.state(row) == ("rejected", reason)
    assert (await outbox.row(row))["request"] == request
    assert [one["reason"] for one in lines if one["event"] == "row_rejected"] == [reason]


@pytest.mark.parametrize("is_late", [False, True])
async def test_statements_send_the_rows(outbox, installation, for_followers, is_late):
    """They work before the relay meets the rows, and after it has rejected them."""
    rows = [await outbox.add(one) for one in ({"to": fresh_address(), "content": CONTENT}, for_followers)]
    if is_late:
        await outbox.run("send")
        assert [(await outbox.state(row))[0] for row in rows] == ["rejected"] * 2
    await upgrade(outbox)
    await outbox.run("send")
    assert [await is_sent_once(outbox, installation, row) for row in rows] == [True] * 2


async def test_statements_spare_other_rows(outbox, for_followers):
    """A row with a category, a template, a recipient or a null for its recipient keeps its request."""
    requests = [
        {"to": fresh_address(), "content": CONTENT, "category": "security"},
        welcome(content=None),
        *(for_followers | {name: value} for name in ("to", "user_id") for value in ("ada", None)),
        ["not", "an", "object"],
    ]
    rows = [await outbox.add(one) for one in requests]
    await upgrade(outbox)
    assert [(await outbox.row(row))["request"] for row in rows] == requests


async def test_accepted_row_whose_response_was_lost(outbox, installation):
    """A row that is `sending`, and that Tidings accepted without a category, is not sent again."""
    row = await outbox.add({"to": fresh_address(), "content": CONTENT, "category": "general"})
    await outbox.run("send")
    request = {"to": fresh_address(), "content": CONTENT}
    await outbox.value("update {} set status = 'sending', accepted_at = null, request = $1", request)
    await upgrade(outbox)
    await outbox.let_time_pass()
    await outbox.run("send")
    assert (await outbox.state(row))[0] == "accepted"
    assert await is_sent_once(outbox, installation, row)


async def test_doctor_counts_incomplete_rows(outbox):
    """It finds rejected rows and those that are due later, until the statements have completed them."""
    without_category = {"to": fresh_address(), "content": CONTENT}
    without_to = {"topic": "order:1", "template_id": "welcome"}
    rejected = await outbox.add(without_category)
    await outbox.run("send")
    assert await outbox.state(rejected) == ("rejected", "missing_category")
    complete = [
        without_category | {"category": "general"},
        without_to | {"user_id": "ada"},
        welcome(topic="a"),
    ]
    for request in (without_category, without_to, *complete):
        await outbox.add(request, due_in="30 days")

    async with outbox.relay() as relay:
        found = await problems(relay)
    assert "without `category` are not sent: 2 found" in found
    assert "without `to` are not sent: 1 found" in found

    await upgrade(outbox)
    async with outbox.relay() as relay:
        assert await problems(relay) == ""
