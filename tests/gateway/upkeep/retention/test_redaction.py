"""Redaction deletes the content of old notifications, but not their outcomes."""

from importlib import resources
from uuid import UUID

import msgspec

from gateway.conftest import OpenGateway
from gateway.upkeep.retention.stored import Stored, days_ago, storing
from support.locks import until_waiting
from support.polling import eventually
from support.servers import PATIENCE
from tidings.contracts.callbacks import EventType, NotificationCallback, NotificationNews
from tidings.contracts.codes import Channel, Status
from tidings.contracts.messages import RecordedRecipient, StatusEvent, StatusReport
from tidings.contracts.queues import STATUS_QUEUE, topology
from tidings.kit.broker import open_broker
from tidings.kit.broker.port import Message
from tidings.kit.ids import new_id, now

OLD = days_ago(40)


async def add_callback(stored: Stored, notification_id: UUID, text: str, *, attempts: int = 1) -> None:
    """Insert a callback that its endpoint never accepted."""
    news = NotificationNews(
        id=notification_id,
        request_id="r",
        channel=Channel.EMAIL,
        user_id="somebody",
        recipient=RecordedRecipient(address=f"{text}@example.com", external_id=text),
        template_id="welcome",
        metadata={"order": text},
        sandbox=False,
        status=Status.SENT,
        detail=text,
        attempt=1,
        accepted_at=OLD,
        sequence=1,
    )
    await stored.connection.execute(
        """
        insert into callback_deliveries
            (id, endpoint_id, event_id, type, notification_id, body, status, log, created_at)
        values ($1, $1, $1, 'notification.sent', $2, $3, 'failed', $4, now())
        """,
        new_id(),
        notification_id,
        msgspec.json.encode(NotificationCallback(type=EventType.SENT, timestamp=OLD, data=news)),
        msgspec.json.encode(
            [{"at": OLD, "milliseconds": 5, "status_code": 400, "answer": text}] * attempts
        ).decode(),
    )


async def test_redacted_failure_has_no_advice_to_replay(opened: OpenGateway, stored: Stored) -> None:
    """`explain` says that a failed notification without content cannot be sent again."""
    old = await stored.notification(OLD, status="failed")
    async with opened(redact_after_days=30) as gateway:
        await gateway.run("redaction")
        assert await _nothing_secret(stored)
        explained = (await gateway.get(f"/v1/notifications/{old}/explain")).json()
    assert "cannot be sent again" in explained["advice"]


async def test_redaction_deletes_content(opened: OpenGateway, stored: Stored) -> None:
    """It deletes variables, metadata, files, responses, dead letters and callbacks, but not the timeline."""
    old = await stored.notification(OLD)
    letter_id = await stored.dead_letter(OLD, old)
    await add_callback(stored, old, "Gutenberg")
    async with opened(redact_after_days=30) as gateway:
        await gateway.run("redaction")
        assert await _nothing_secret(stored)
        found = (await gateway.get(f"/v1/notifications/{old}")).json()
        letter = (await gateway.get(f"/v1/dead-letters/{letter_id}")).json()
    assert found["redacted_at"] is not None
    assert (found["user_id"], found["status"], found["metadata"]) == ("somebody", "sent", {})
    assert [step["status"] for step in found["timeline"]] == ["accepted", "sent"]
    assert [step.get("detail") for step in found["timeline"]] == [None, None]
    assert found["timeline"][1]["provider_ref"] == "ref-1"
    assert letter["redacted_at"] is not None
    assert (letter["message"]["variables"], letter["edits"], letter["detail"]) == ({}, None, "")


async def test_redaction_of_callbacks_keeps_their_attempts(opened: OpenGateway, stored: Stored) -> None:
    """Each callback still has all its attempts, however many there were, without the responses."""
    old = await stored.notification(OLD)
    for attempts in (0, 1, 3):
        await add_callback(stored, old, "Gutenberg", attempts=attempts)
    async with opened(redact_after_days=30) as gateway:
        await gateway.run("redaction")
        assert await _is_redacted(stored, old)
    rows = await stored.connection.fetch(
        "select log from callback_deliveries where notification_id = $1", old
    )
    logs = [msgspec.json.decode(row["log"]) for row in rows]
    assert sorted(map(len, logs)) == [0, 1, 3]
    assert {tuple(attempt) for log in logs for attempt in log} == {("at", "status_code", "milliseconds")}


async def test_logs_that_earlier_releases_damaged(stored: Stored) -> None:
    """An update restores a list of attempts that redaction had replaced by its only attempt."""
    notification_id = await stored.notification(OLD)
    await add_callback(stored, notification_id, "Gutenberg")
    damage = "update callback_deliveries set log = log -> 0 where notification_id = $1"
    await stored.connection.execute(damage, notification_id)
    update = resources.files("tidings.gateway").joinpath("migrations", "0037_callback_logs.sql")
    await stored.connection.execute(update.read_text("utf-8"))
    read = "select jsonb_array_length(log) from callback_deliveries where notification_id = $1"
    assert await stored.connection.fetchval(read, notification_id) == 1


async def test_shared_files_are_deleted_with_their_last_notification(
    opened: OpenGateway, stored: Stored
) -> None:
    """A file of several notifications stays until the last of them is redacted."""
    first, waiting = await stored.notification(OLD), await stored.notification(OLD, status="parked")
    file = await stored.connection.fetchval("select id from attachments where notification_id = $1", first)
    await stored.connection.execute(
        "insert into attachment_uses select unnest($1::uuid[]), $2", [first, waiting], file
    )

    async def is_there() -> bool:
        return bool(await stored.connection.fetchval("select count(*) from attachments where id = $1", file))

    async with opened(redact_after_days=30) as gateway:
        await gateway.run("redaction")
        assert await _is_redacted(stored, first)
        assert await is_there()
        await stored.connection.execute("update notifications set status = 'sent' where id = $1", waiting)
        await gateway.run("redaction")
        assert await _is_redacted(stored, waiting)
        assert not await is_there()


async def test_new_and_unfinished_notifications_are_not_redacted(opened: OpenGateway, stored: Stored) -> None:
    """Unfinished ones are redacted after they have finished."""
    young = await stored.notification(days_ago(20))
    waiting = await stored.notification(OLD, status="parked")
    old = await stored.notification(OLD)
    async with opened(redact_after_days=30) as gateway:
        await gateway.run("redaction")
        assert await _is_redacted(stored, old)
        answers = [(await gateway.get(f"/v1/notifications/{one}")).json() for one in (young, waiting)]
        assert [answer["metadata"] for answer in answers] == [{"order": "Gutenberg"}] * 2
        await stored.connection.execute("update notifications set status = 'sent' where id = $1", waiting)
        await gateway.run("redaction")
        assert await _is_redacted(stored, waiting)
    assert not await _is_redacted(stored, young)


async def test_redaction_is_off_by_default(opened: OpenGateway, stored: Stored) -> None:
    """Without `redact_after_days`, nothing is redacted."""
    old = await stored.notification(OLD)
    async with opened() as gateway:
        await gateway.run("redaction")
        found = (await gateway.get(f"/v1/notifications/{old}")).json()
    assert found["metadata"] == {"order": "Gutenberg"}


async def test_redacted_dead_letter_cannot_be_replayed(opened: OpenGateway, stored: Stored) -> None:
    """A replay is rejected with the reason, and so are edits."""
    letter_id = await stored.dead_letter(OLD, await stored.notification(OLD, status="dead_lettered"))
    job = {"filter": {"ids": [str(letter_id)]}, "dry_run": True}
    async with opened(redact_after_days=30) as gateway:
        await gateway.run("redaction")
        assert await _nothing_secret(stored)
        answers = [
            await gateway.post(f"/v1/dead-letters/{letter_id}/replay", json={}),
            await gateway.patch(f"/v1/dead-letters/{letter_id}", json={"variables": {"name": "Ada"}}),
        ]
        plan = (await gateway.post("/v1/dead-letters/replays", json=job)).json()
    assert [(one.status_code, one.json()["code"]) for one in answers] == [(422, "redacted_dead_letter")] * 2
    assert plan["skipped"] == {"redacted_dead_letter": 1}


async def test_erasure_does_not_delay_redaction(
    opened: OpenGateway, stored: Stored, database_url: str
) -> None:
    """Redaction waits for the transaction that stores an erasure, and not until its next run."""
    await stored.notification(OLD)
    async with storing(database_url) as other:
        storing_erasure = other.connection.transaction()
        await storing_erasure.start()
        await other.connection.execute("select from data_life for update")
        async with opened(background=True, redact_after_days=30):
            await until_waiting(stored.connection, "update data_life set redacted_up_to")
            await storing_erasure.rollback()
            await eventually(lambda: _nothing_secret(stored))


async def test_late_report_after_redaction(opened: OpenGateway, stored: Stored, broker_url: str) -> None:
    """It changes the state, but its provider's response is not stored."""
    old = await stored.notification(OLD)
    event = StatusEvent(notification_id=old, status=Status.BOUNCED, at=now(), detail="no such user Gutenberg")
    async with (
        opened(background=True, redact_after_days=30),
        open_broker(broker_url, topology(), publish_timeout=PATIENCE) as broker,
    ):
        await eventually(lambda: _nothing_secret(stored))
        body = msgspec.json.encode(StatusReport(events=[event]))
        await broker.publish(STATUS_QUEUE, [Message("late", body)])
        await eventually(lambda: _has_status(stored, old, "bounced"))
    assert await _nothing_secret(stored)


async def _nothing_secret(stored: Stored) -> bool:
    return not await stored.secrets()


async def _is_redacted(stored: Stored, notification_id: UUID) -> bool:
    return bool(
        await stored.connection.fetchval(
            "select redacted_at is not null from notifications where id = $1", notification_id
        )
    )


async def _has_status(stored: Stored, notification_id: UUID, status: str) -> bool:
    found = await stored.connection.fetchval(
        "select status from notifications where id = $1", notification_id
    )
    return bool(found == status)
