"""The outcomes of notifications come back as columns, and finished rows are deleted later."""

from uuid import uuid4

import pytest
from structlog.testing import capture_logs

from outbox.conftest import welcome
from support.world import fresh_address


async def followed(outbox, row) -> tuple[str, str | None]:
    """The status and the reason after the relay's next look."""
    await outbox.let_time_pass()
    await outbox.run("follow")
    return await outbox.state(row)


async def test_late_bounce(outbox, installation):
    """A row follows its notification, also after it has finished, until nothing can change."""
    row = await outbox.add()
    await outbox.run("send")
    [notification] = await installation.notifications(row)
    for state, is_finished, is_followed in [
        (("retrying", "provider_unavailable"), False, True),
        (("sent", None), True, True),
        (("bounced", "hard_bounce"), True, False),
    ]:
        await installation.end(notification, *state)
        assert await followed(outbox, row) == state
        columns = await outbox.row(row)
        assert (bool(columns["finished_at"]), bool(columns["check_at"])) == (is_finished, is_followed)


async def test_looks_become_rare_and_end(outbox, installation):
    """An old row is looked up rarely, and not at all a week after it has finished."""
    row = await outbox.add()
    await outbox.run("send")
    await installation.end(*await installation.notifications(row), "delivered")
    await outbox.value("update {} set accepted_at = now() - interval '1 day'")
    await followed(outbox, row)
    assert await outbox.value("select check_at > now() + interval '1 day' from {}")
    await outbox.value("update {} set finished_at = now() - interval '8 days'")
    assert await followed(outbox, row) == ("delivered", None)
    assert await outbox.value("select check_at from {}") is None


@pytest.mark.parametrize(
    ("first", "second", "state"),
    [
        (("delivered",), ("delivered",), ("delivered", None)),
        (("delivered",), ("sent",), ("sent", None)),
        (("delivered",), ("queued",), ("queued", None)),
        (("delivered",), ("bounced", "hard_bounce"), ("partly_sent", "hard_bounce")),
        (("failed", "no_push_token"), ("sent",), ("partly_sent", "no_push_token")),
        (("expired", "expired"), ("expired", "expired"), ("expired", "expired")),
        (("sent",), ("cancelled", "not_needed"), ("sent", None)),
        (("suppressed", "no_push_token"), ("sent",), ("sent", None)),
    ],
)
async def test_several_notifications(outbox, installation, first, second, state):
    """A row with several notifications is only `sent` or `delivered` if none that was needed has failed."""
    row = await outbox.add(welcome(to=[fresh_address(), fresh_address()]))
    await outbox.run("send")
    for notification, end in zip(await installation.notifications(row), (first, second), strict=True):
        await installation.end(notification, *end)
    assert await followed(outbox, row) == state
    assert sum(one["count"] for one in (await outbox.row(row))["counts"]) == 2


async def test_person_left_out(outbox, installation):
    """If a person in a list got no notification, the row says so."""
    row = await outbox.add(welcome(to=[fresh_address(), "no-such-customer"]))
    await outbox.run("send")
    await installation.end(*await installation.notifications(row), "sent")
    assert await followed(outbox, row) == ("partly_sent", "unknown_user")
    assert (await outbox.row(row))["problem"]["left_out"][0]["index"] == 1


async def test_digest(outbox, installation):
    """A row whose notification went into a digest has the digest's outcome."""
    row, other = await outbox.add(), await outbox.add()
    await outbox.run("send")
    [held], [digest] = await installation.notifications(row), await installation.notifications(other)
    await installation.end(held, "suppressed", "digested")
    await installation.admin.execute("update notifications set digest_id = $2 where id = $1", held, digest)
    await installation.end(digest, "delivered")
    assert await followed(outbox, row) == ("delivered", None)


@pytest.mark.parametrize("together", [False, True])
async def test_deduplicated_row(outbox, installation, together):
    """A row with the `dedupe_key` and the user of another one has that row's notification and outcome."""
    request = welcome(dedupe_key="order-17-shipped")
    first = await outbox.add(request)
    if not together:
        await outbox.run("send")
    second = await outbox.add(request)
    await outbox.run("send")
    [notification] = await installation.notifications(first) + await installation.notifications(second)
    await installation.end(notification, "sent")
    assert [await followed(outbox, row) for row in (first, second)] == [("sent", None)] * 2


@pytest.mark.parametrize("together", [False, True])
async def test_dedupe_key_of_another_recipient(outbox, installation, together):
    """Rows with one `dedupe_key` for different recipients are both sent."""
    first = await outbox.add(welcome(dedupe_key="news"))
    if not together:
        await outbox.run("send")
    second = await outbox.add(welcome(dedupe_key="news"))
    await outbox.run("send")
    assert [len(await installation.notifications(row)) for row in (first, second)] == [1, 1]


async def test_warnings_stay_in_the_row(outbox, installation):
    """Content needs no `channel`. The API's warnings are in `problem`, and do not change the outcome."""
    content = {"email": {"subject": "Hello", "text": "Hello"}}
    row = await outbox.add(
        {"to": fresh_address(), "content": content, "category": "general", "actor": "nobody"}
    )
    await outbox.run("send")
    await installation.end(*await installation.notifications(row), "sent")
    assert await followed(outbox, row) == ("sent", None)
    assert [one["code"] for one in (await outbox.row(row))["problem"]["warnings"]] == ["unknown_actor"]


async def test_warnings_are_logged_once(outbox, installation):
    """The application may never read its rows again, so the relay logs a warning."""
    warning = {"code": "unknown_actor", "field": "$.actor", "message": uuid4().hex}
    items = [{"index": index, "id": str(await outbox.add()), "warnings": [warning]} for index in range(2)]
    installation.front.refusal = 202, {"accepted": 2, "refused": 0, "items": items}
    with capture_logs() as lines:
        await outbox.run("send")
    [logged] = [one for one in lines if one["event"] == "accepted_with_warning"]
    assert (logged["code"], logged["detail"]) == (warning["code"], warning["message"])


async def test_muted_person_stays_in_the_row(outbox, installation):
    """People who have muted the topic are listed in `problem`, but are not a failure."""
    row, left_out = await outbox.add(), [{"reason": "muted", "index": 1}]
    items = [{"index": 0, "id": str(row), "left_out": left_out}]
    installation.front.refusal = 202, {"accepted": 1, "refused": 0, "items": items}
    await outbox.run("send")
    assert (await outbox.row(row))["problem"] == {"left_out": left_out}


async def test_accepted_row_that_is_reset(outbox, installation):
    """An accepted row that is set to `waiting` is rejected with advice, each time."""
    row = await outbox.add()
    await outbox.run("send")
    await outbox.value("update {} set check_at = now() + interval '2 days'")
    for _ in range(2):
        await outbox.value("update {} set request = $1, status = 'waiting'", welcome())
        await outbox.run("send")
        assert await followed(outbox, row) == ("rejected", "invalid_request")
        assert "Insert a new row" in (await outbox.row(row))["problem"]["detail"]
    assert len(await installation.notifications(row)) == 1


async def test_notification_that_tidings_no_longer_has(outbox, installation):
    """If the notification is gone, a finished row keeps its outcome, and another one says `unknown`."""
    finished, lost = await outbox.add(), await outbox.add()
    await outbox.run("send")
    await installation.end(*await installation.notifications(finished), "sent")
    await followed(outbox, finished)
    await outbox.value("update {} set notification_id = gen_random_uuid()")
    assert await followed(outbox, lost) == ("unknown", "unknown_notification")
    assert await outbox.state(finished) == ("sent", None)


async def test_retention(outbox):
    """Only rows that finished longer ago than the retention are deleted."""
    await outbox.value(
        "insert into {} (request, status, created_at, finished_at) "
        "select '1', status, now() - interval '1 year', now() - days * interval '1 day' from (values "
        "('sent', 11, 600), ('rejected', 11, 1), ('delivered', 9, 1), ('parked', null, 1), "
        "('waiting', null, 1)) as kind (status, days, number), generate_series(1, number)"
    )
    await outbox.run("delete", retention_days=10)
    left = await outbox.value("select array_agg(status order by status) from {}")
    assert left == ["delivered", "parked", "waiting"]
