"""Replaying a single dead letter, once."""

import asyncio
from datetime import timedelta
from uuid import UUID

import asyncpg
import httpx
import msgspec
import pytest

from gateway.conftest import NewBody
from gateway.queues import taking
from gateway.sending.dead_letters.letters import Letters
from support.file_server import stored_files
from support.polling import eventually
from tidings.contracts.messages import DeliveryMessage
from tidings.gateway.notifications.redaction import redact
from tidings.kit.ids import now

pytestmark = pytest.mark.background_jobs


async def test_replay_is_a_new_notification(letters: Letters) -> None:
    """It has the original content, is queued immediately, and both notifications link to each other."""
    (letter,) = await letters.die(metadata={"order": "17"})
    async with taking(letters.world.broker_url, "email.queue") as taken:
        response = await letters.replay(letter)
        made = response.json()["notification_id"]
        await eventually(lambda: made in taken.ids)
    assert response.status_code == httpx.codes.ACCEPTED
    assert response.headers["Location"] == f"/v1/notifications/{made}"
    sent = msgspec.json.decode(taken.of(made)[0].message.body, type=DeliveryMessage)
    assert (sent.variables, sent.metadata, sent.template_version) == ({"name": "Ada"}, {"order": "17"}, 1)
    (replay,) = await letters.notifications()
    assert (replay["id"], replay["replay_of"]) == (made, letter["notification_id"])
    assert [one["id"] for one in (await letters.read(letter))["replays"]] == [made]


async def test_replaying_twice_needs_again(letters: Letters) -> None:
    """A dead letter is replayed once, however many concurrent requests there are."""
    (letter,) = await letters.die()
    responses = await asyncio.gather(*(letters.replay(letter) for _ in range(5)))
    assert sorted(one.status_code for one in responses) == [202, 409, 409, 409, 409]
    refused = await letters.replay(letter)
    assert refused.json()["code"] == "already_replayed"
    assert len(await letters.notifications()) == 1
    assert (await letters.replay(letter, again=True)).status_code == httpx.codes.ACCEPTED
    assert len(await letters.notifications()) == 2


async def test_replaying_sent_notification_needs_again(letters: Letters, admin: asyncpg.Connection) -> None:
    """If a dead letter's notification was sent after all, replaying it needs `again`."""
    (letter,) = await letters.die()
    await admin.execute(
        "update notifications set status = 'delivered' where id = $1::text::uuid", letter["notification_id"]
    )
    assert (await letters.replay(letter)).json()["code"] == "already_sent"
    assert (await letters.replay(letter, again=True)).status_code == httpx.codes.ACCEPTED


async def test_replaying_cancelled_notification_needs_again(
    letters: Letters, admin: asyncpg.Connection
) -> None:
    """A dead letter whose notification was cancelled meanwhile is only sent with `again`."""
    (letter,) = await letters.die()
    await admin.execute(
        "update notifications set status = 'cancelled' where id = $1::text::uuid", letter["notification_id"]
    )
    plan = await letters.start(dry_run=True)
    assert plan["skipped"] == {"already_cancelled": 1}
    assert (await letters.replay(letter)).json()["code"] == "already_cancelled"
    assert (await letters.replay(letter, again=True)).status_code == httpx.codes.ACCEPTED


async def test_replay_contains_the_edits(letters: Letters) -> None:
    """Everything else is as in the original."""
    (letter,) = await letters.die()
    later = (now() + timedelta(hours=1)).isoformat()
    await letters.edit(letter, variables={"name": "Grace"}, locale="pt", expires_at=later)
    async with taking(letters.world.broker_url, "email.queue") as taken:
        made = (await letters.replay(letter)).json()["notification_id"]
        await eventually(lambda: made in taken.ids)
    sent = msgspec.json.decode(taken.of(made)[0].message.body, type=DeliveryMessage)
    assert (sent.variables, sent.locale) == ({"name": "Grace"}, "pt")
    assert sent.expires_at is not None


async def test_replay_uses_the_newest_template_version(letters: Letters) -> None:
    """An edit can choose another version."""
    content = {"email": {"subject": "One", "text": "One"}}
    template_id = await letters.world.add_template(f"template-{letters.user_id}", content)
    second = {"content": {"en": {"email": {"subject": "Two", "text": "Two"}}}}
    response = await letters.world.templates.http.put(f"/templates/{template_id}", json=second)
    assert response.is_success, response.text
    newest, pinned = await letters.die(2, template_id=template_id)
    await letters.edit(pinned, template_version=1)
    for letter in (newest, pinned):
        await letters.replay(letter)
    versions = {one["replay_of"]: one["template_version"] for one in await letters.notifications()}
    assert versions == {newest["notification_id"]: 2, pinned["notification_id"]: 1}


async def test_replay_that_would_fail_again(letters: Letters) -> None:
    """If the template would reject the message, the replay is rejected."""
    (letter,) = await letters.die(variables={})
    refused = await letters.replay(letter)
    assert (refused.status_code, refused.json()["code"]) == (422, "missing_variable")


@pytest.mark.parametrize("number", [1, 3])
async def test_replay_shares_attachments(
    letters: Letters, new_body: NewBody, admin: asyncpg.Connection, number: int
) -> None:
    """The replay needs no copies of the files, and they stay when the original is redacted."""
    attachments = [{"filename": f"{index}.txt", "content": "SGVsbG8="} for index in range(number)]
    body = new_body(email={"attachments": attachments})
    original = (await letters.gateway.post("/v1/notifications", json=body)).json()["id"]
    kept = await admin.fetchval("select message::text from notifications where id = $1::text::uuid", original)
    message = msgspec.json.decode(kept, type=DeliveryMessage)
    (letter,) = await letters.die(email=message.email)
    made = (await letters.replay(letter)).json()["notification_id"]
    async with admin.transaction():
        await redact(admin, [UUID(original)], erased=False)
    assert await stored_files(admin, made) == [b"Hello"] * number
    assert (
        await admin.fetchval("select count(*) from attachments where notification_id = $1", UUID(made)) == 0
    )
