"""The client names mistakes that a caller would only find in a result."""

import pickle
from uuid import uuid4

import pytest

from client.remote import Remote, Reply, problem
from clients.conftest import ACCEPTED, Both
from tidings_client import Unavailable, tidings
from tidings_client.testing import fake_tidings
from tidings_client.warning_log import MAX_LOGGED

ID = ACCEPTED.body["id"]
ADA = "ada@example.com"


def new_warning(code: str | None = None) -> dict[str, str]:
    """A warning that this process has not logged yet."""
    return {"code": code or f"code_{uuid4().hex}", "field": "$.category", "message": f"Correct {uuid4()}"}


def logged(caplog: pytest.LogCaptureFixture) -> list[str]:
    return [one.getMessage() for one in caplog.records if one.name == "tidings_client"]


@pytest.mark.parametrize(
    "path",
    ["notifications", "notifications/batch", f"notifications/{ID}/cancel", "broadcasts", "schedules"],
)
async def test_warning_is_logged_once(ask: Both, remote: Remote, caplog, path: str) -> None:
    """A repeated warning of a send or a cancel gets one line, with the id that finds the request."""
    warning = new_warning()
    result = {"id": ID, "warnings": [warning]}
    remote.replies(Reply({"items": [result, result]} if "batch" in path else result))
    for _ in range(2):
        await ask("call", f"POST /v1/{path}", body={})
    line = f"Tidings warns of {warning['code']} at $.category: {warning['message']} (id {ID})"
    assert logged(caplog) == [line]


@pytest.mark.parametrize(
    "operation",
    [
        "POST /v1/notifications/dry-run",
        "POST /v1/notifications?dry_run=true",
        f"GET /v1/broadcasts/{ID}",
    ],
)
async def test_other_warnings_are_not_logged(ask: Both, remote: Remote, caplog, operation: str) -> None:
    """The callers of dry runs and reads look at the result."""
    remote.replies(Reply({"warnings": [new_warning()]}))
    await ask("call", operation)
    assert not logged(caplog)


async def test_warning_of_a_cancel_by_key(ask: Both, remote: Remote, caplog) -> None:
    """The warning is in the result, and is logged without an id."""
    warning = new_warning()
    nothing = {"cancelled": 0, "refused": 0, "left": 0, "unknown": [], "items": []}
    remote.replies(Reply(nothing | {"warnings": [warning]}))
    result = await ask("cancel_many", filter={"replace_key": "booking-17"})
    assert [one.code for one in result.warnings] == [warning["code"]]
    assert logged(caplog) == [f"Tidings warns of {warning['code']} at $.category: {warning['message']}"]


async def test_changing_messages_hide_no_other_warning(ask: Both, remote: Remote, caplog) -> None:
    """Each code has its own limit."""
    code, other = f"code_{uuid4().hex}", new_warning()
    warnings = [*(new_warning(code) for _ in range(MAX_LOGGED + 5)), other]
    remote.replies(Reply(ACCEPTED.body | {"warnings": warnings}))
    await ask("send", ADA, "welcome")
    assert len(logged(caplog)) == MAX_LOGGED + 1
    assert other["message"] in logged(caplog)[-1]


async def test_unreadable_warnings_are_ignored(ask: Both, remote: Remote) -> None:
    """The call has succeeded, so it does not fail."""
    remote.replies(Reply({"warnings": "none"}))
    assert await ask("call", "POST /v1/schedules", body={}) == {"warnings": "none"}


def test_notifications_that_the_client_refuses_are_logged(caplog) -> None:
    """A batch that never reaches the gateway is logged too."""
    with fake_tidings():
        tidings.send_many([{"to": {"external_id": None}}], template="welcome", channel="inbox")
    (line,) = logged(caplog)
    assert "1 of a batch's 1 notifications, first at index 0 (invalid_request)" in line


@pytest.mark.parametrize("key", [None, "request_id", "dedupe_key", "replace_key"])
def test_unavailable_asks_for_a_request_id(key: str | None) -> None:
    """The advice is only given if another call could send a duplicate."""
    own = {key: "receipt-17"} if key else {}
    with fake_tidings() as fake:
        fake.be_unavailable()
        for call in (
            lambda: tidings.send(ADA, "welcome", **own),
            lambda: tidings.send_many([{"to": ADA, "request_id": "a"}, {"to": ADA, **own}], template="t"),
        ):
            with pytest.raises(Unavailable) as caught:
                call()
            assert ("`request_id`" in str(caught.value)) == (key is None)


@pytest.mark.parametrize(("status", "code"), [(503, "starting"), (429, "rate_limited")])
async def test_advice_keeps_the_error(ask: Both, remote: Remote, status: int, code: str) -> None:
    """The error keeps its fields, and can be pickled. A request over a limit was not accepted."""
    remote.replies(Reply(problem(status, code).body, status, headers={"Retry-After": "3600"}))
    with pytest.raises(Unavailable) as caught:
        await ask("send", ADA, "welcome")
    error = pickle.loads(pickle.dumps(caught.value))  # noqa: S301 - our own bytes
    assert (error.code, error.problem.status, error.retry_after) == (code, status, 3600)
    assert ("`request_id`" in str(error)) == (code == "starting")
