"""Dead letters are listed, filtered, grouped, read and deleted."""

from datetime import UTC, datetime, timedelta
from uuid import UUID, uuid4

import asyncpg
import msgspec
import pytest

from gateway.sending.dead_letters.letters import DEAD_LETTERS, Letters
from support.polling import eventually
from support.servers import PATIENCE
from tidings.contracts.codes import Reason, Status
from tidings.contracts.messages import StatusEvent, StatusReport
from tidings.contracts.queues import FAILED_QUEUE, STATUS_QUEUE, topology
from tidings.kit.broker import open_broker
from tidings.kit.broker.port import Message

pytestmark = [pytest.mark.background_jobs, pytest.mark.expensive]


async def report(letters: Letters, letter: dict[str, str], provider: str) -> None:
    """Report the failed attempt as the worker does."""
    event = StatusEvent(
        notification_id=UUID(letter["notification_id"]),
        status=Status.FAILED,
        at=datetime.now(UTC),
        attempt=1,
        reason=Reason(letter["reason"]),
        detail=letter["detail"],
        provider=provider,
    )
    body = msgspec.json.encode(StatusReport(events=[event]))
    async with open_broker(letters.world.broker_url, topology(), publish_timeout=PATIENCE) as broker:
        await broker.publish(STATUS_QUEUE, [Message(str(uuid4()), body, {})])


async def test_filters_for_dead_letters(letters: Letters) -> None:
    """Each filter returns what matches, and several together what matches all of them."""
    (plain,) = await letters.die()
    (other,) = await letters.die(reason=Reason.CONTENT_REFUSED, template_id="invoice")
    hour = timedelta(hours=1)
    recorded = datetime.fromisoformat(other["recorded_at"])
    for asked, expected in (
        ({"reason": "content_refused"}, [other]),
        ({"template_id": "welcome"}, [plain]),
        ({"channel": "email"}, [other, plain]),
        ({"channel": "push"}, []),
        ({"group": plain["group"]}, [plain]),
        ({"id": other["id"]}, [other]),
        ({"since": (recorded - hour).isoformat()}, [other, plain]),
        ({"until": (recorded - hour).isoformat()}, []),
        ({"replayed": "true"}, []),
        ({"replayed": "false", "reason": "render_failed"}, [plain]),
        ({"provider": "smtp"}, []),
    ):
        assert await letters.all(**asked) == expected, asked


async def test_invalid_filters_for_dead_letters(letters: Letters) -> None:
    """Times without an offset, invalid times and unknown groups are named."""
    for asked, status, code in (
        ({"since": "2026-01-31T12:00:00"}, 422, "naive_time"),
        ({"until": "0001-01-01T00:00:00+14:00"}, 422, "invalid_request"),
        ({"group": "everything"}, 422, "invalid_request"),
    ):
        response = await letters.gateway.get(DEAD_LETTERS, params=asked)
        assert (response.status_code, response.json()["code"]) == (status, code), asked


async def test_groups_of_dead_letters(letters: Letters) -> None:
    """A cause is one group with its count, first and last time; the group's name filters the list."""
    for address in ("ada@example.com", "bob@example.com", "eve@example.com"):
        await letters.die(reason=Reason.CONTENT_REFUSED, detail=f"550 5.7.1 <{address}>: spam")
    await letters.die(reason=Reason.CONTENT_REFUSED, detail="552 5.3.4 too large")
    groups = (await letters.ask("/groups")).json()["groups"]
    assert [(one["cause"], one["count"]) for one in groups] == [
        ("550 5.7.1 <(address)>: spam", 3),
        ("552 5.3.4 too large", 1),
    ]
    assert groups[0]["first_at"] < groups[0]["last_at"]
    members = await letters.all(group=groups[0]["group"])
    assert len(members) == 3
    assert groups[0]["example_id"] == members[0]["id"]
    assert (await letters.ask("/groups", limit="1")).json()["more"]


async def test_groups_are_separated_by_provider(letters: Letters) -> None:
    """The same error from two providers results in two groups, and the list can be filtered by provider."""
    first, second = await letters.die(2, reason=Reason.CONTENT_REFUSED, detail="refused")
    assert first["group"] == second["group"]
    await report(letters, first, "smtp")
    await report(letters, second, "sendgrid")

    async def both_known() -> bool:
        return None not in [one["provider"] for one in await letters.all()]

    await eventually(both_known)
    assert [one["id"] for one in await letters.all(provider="smtp")] == [first["id"]]
    groups = (await letters.ask("/groups")).json()["groups"]
    assert {(one["provider"], one["count"]) for one in groups} == {("smtp", 1), ("sendgrid", 1)}


async def test_reading_a_dead_letter(letters: Letters) -> None:
    """The response contains the original message, each attempt and the provider's response."""
    (letter,) = await letters.die(reason=Reason.CONTENT_REFUSED, detail="550 refused")
    await report(letters, letter, "smtp")

    async def reported() -> bool:
        return "failed" in [one["status"] for one in (await letters.read(letter))["attempts"]]

    await eventually(reported)
    whole = await letters.read(letter)
    assert whole["message"]["variables"] == {"name": "Ada"}
    assert (whole["edits"], whole["body"], whole["replays"]) == (None, None, [])
    last = whole["attempts"][-1]
    assert (last["provider"], last["detail"]) == ("smtp", "550 refused")


async def test_foreign_message_is_listed(letters: Letters) -> None:
    """A message that is not from Tidings is listed with its body, and cannot be replayed."""
    text = f"who is {uuid4()}"
    async with open_broker(letters.world.broker_url, topology(), publish_timeout=PATIENCE) as broker:
        await broker.publish(FAILED_QUEUE, [Message(str(uuid4()), text.encode(), {"x-detail": text})])
    found: list[dict[str, str]] = []

    async def recorded() -> bool:
        page = (await letters.gateway.get(DEAD_LETTERS, params={"limit": "200"})).json()
        found[:] = [one for one in page["dead_letters"] if one["detail"] == text]
        return bool(found)

    await eventually(recorded)
    assert (await letters.read(found[0]))["body"] == text
    refused = await letters.replay(found[0])
    assert (refused.status_code, refused.json()["code"]) == (422, "unreadable_dead_letter")


async def test_discarding_by_filter(letters: Letters, admin: asyncpg.Connection) -> None:
    """Dead letters that match the filter are deleted, the others stay, and the audit log names the caller."""
    (gone,) = await letters.die(reason=Reason.CONTENT_REFUSED)
    (kept,) = await letters.die()
    params = {"user_id": letters.user_id, "reason": "content_refused"}
    response = await letters.gateway.delete(DEAD_LETTERS, params=params)
    assert response.json() == {"discarded": 1}
    assert await letters.all() == [kept]
    assert (await letters.gateway.get(f"{DEAD_LETTERS}/{gone['id']}")).json()["code"] == "unknown_dead_letter"
    entry = await admin.fetchval(
        "select detail from audit_log where action = 'dead_letters.discarded' order by id desc limit 1"
    )
    assert msgspec.json.decode(entry) == {"filter": params, "discarded": 1}


async def test_deleting_all_needs_confirmation(letters: Letters) -> None:
    """Without a filter, nothing is deleted."""
    response = await letters.gateway.delete(DEAD_LETTERS)
    assert (response.status_code, response.json()["code"]) == (422, "filter_required")


async def test_address_in_the_filter(letters: Letters) -> None:
    """The user's address finds their dead letters, and an unknown address finds none."""
    (letter,) = await letters.die()
    user = (await letters.gateway.get(f"/v1/users/{letters.user_id}")).json()
    assert [one["id"] for one in await letters.all(user_id=user["email"])] == [letter["id"]]
    assert await letters.all(user_id="nobody@unknown.example.com") == []
