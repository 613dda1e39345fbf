"""The public Python client with a gateway that fails."""

from typing import Any
from uuid import UUID

import pytest

from client.remote import Remote, Reply, problem
from support.commands import run_command
from tidings.client import RemoteProblem, RemoteUnavailable, Tidings
from tidings.client.http import Unsendable
from tidings.contracts.codes import Channel, Status
from tidings.contracts.notifications import NewNotification
from tidings.contracts.users import NewUser, UserPatch

ID = UUID("01990c3e-5d34-7f6e-8f50-1c3d7d1d2f5a")
MOMENT = "2026-01-31T12:00:00Z"
ACCEPTED = {"id": str(ID), "request_id": "order-17", "status": "accepted", "accepted_at": MOMENT}
NOTIFICATION = {
    "id": str(ID),
    "request_id": "order-17",
    "channel": "email",
    "user_id": "ada",
    "template_id": "welcome",
    "priority": "normal",
    "status": "sent",
    "settled": True,
    "accepted_at": MOMENT,
    "updated_at": MOMENT,
}
USER = {"id": str(ID), "preferences": {}, "created_at": MOMENT, "updated_at": MOMENT}


def welcome(request_id: str | None = None) -> NewNotification:
    return NewNotification(channel=Channel.EMAIL, user_id="ada", template_id="welcome", request_id=request_id)


def overdone(retry_after: str) -> Reply:
    body: dict[str, Any] = {"title": "x", "status": 429, "code": "rate_limited", "detail": "too many"}
    return Reply(body, 429, headers={"Retry-After": retry_after})


async def test_send_is_retried_with_one_idempotency_key(remote: Remote) -> None:
    """While the gateway is not responding, requests are repeated with the same idempotency key."""
    remote.replies(problem(503, "database_unavailable"), problem(503, "x"), Reply(ACCEPTED, 202))
    async with Tidings(remote.url, "tdg_test_1") as tidings:
        accepted = await tidings.notifications.send(welcome())
    assert (accepted.id, accepted.status) == (ID, Status.ACCEPTED)
    assert [(asked.method, asked.path) for asked in remote.asked] == [("POST", "/v1/notifications")] * 3
    assert len({asked.headers["idempotency-key"] for asked in remote.asked}) == 1
    assert remote.asked[0].headers["authorization"] == "Bearer tdg_test_1"


async def test_request_id_is_kept(remote: Remote) -> None:
    """A notification with the caller's own request id is sent unchanged."""
    remote.replies(Reply(ACCEPTED, 202))
    async with Tidings(remote.url, "tdg_test_1") as tidings:
        await tidings.notifications.send(welcome("order-17"))
    assert remote.asked[0].body["request_id"] == "order-17"
    assert "idempotency-key" not in remote.asked[0].headers


async def test_rejected_send_raises_the_problem(remote: Remote) -> None:
    """The gateway's error reaches the caller after one attempt."""
    remote.replies(problem(422, "unknown_template"))
    async with Tidings(remote.url, "tdg_test_1") as tidings:
        with pytest.raises(RemoteProblem) as caught:
            await tidings.notifications.send(welcome())
    assert caught.value.code == "unknown_template"
    assert [fault.field for fault in caught.value.errors] == ["$.name"]
    assert len(remote.asked) == 1


async def test_short_rate_limit_is_waited_for(remote: Remote) -> None:
    """The client waits for a limit that ends soon, and the notification is sent."""
    remote.replies(*[overdone("0")] * 4, Reply(ACCEPTED, 202))
    async with Tidings(remote.url, "tdg_test_1") as tidings:
        await tidings.notifications.send(welcome())
    assert len(remote.asked) == 5


async def test_long_rate_limit_is_raised(remote: Remote) -> None:
    """If a quota is used up for hours, the call fails immediately, with the wait that the gateway asks."""
    remote.replies(overdone("3600"))
    async with Tidings(remote.url, "tdg_test_1") as tidings:
        with pytest.raises(RemoteUnavailable, match="too many") as caught:
            await tidings.notifications.send(welcome())
    assert caught.value.retry_after == 3600
    assert caught.value.problem is not None
    assert caught.value.problem.code == "rate_limited"
    assert len(remote.asked) == 1


async def test_rate_limits_do_not_open_the_breaker(remote: Remote) -> None:
    """A rejected limit does not stop calls that count against another limit."""
    remote.replies(*[overdone("3600")] * 7, Reply(NOTIFICATION))
    async with Tidings(remote.url, "tdg_test_1") as tidings:
        for _ in range(7):
            with pytest.raises(RemoteUnavailable):
                await tidings.notifications.send(welcome())
        assert (await tidings.notifications.read(ID)).id == ID


async def test_breakers_are_separate_for_each_part(remote: Remote) -> None:
    """Failures of the user service do not stop the sending of notifications."""
    remote.replies(problem(503, "users_unavailable"))
    async with Tidings(remote.url, "tdg_test_1") as tidings:
        for _ in range(6):
            with pytest.raises(RemoteUnavailable):
                await tidings.users.add(NewUser())
        assert len(remote.asked) == 5
        remote.replies(Reply(ACCEPTED, 202))
        assert (await tidings.notifications.send(welcome())).id == ID


async def test_list_requests_one_page_at_a_time(remote: Remote) -> None:
    """A list requests further pages with the same filters, and only pages that are needed."""
    remote.replies(
        Reply({"notifications": [NOTIFICATION] * 2, "next_cursor": "c 1"}),
        Reply({"notifications": [NOTIFICATION]}),
    )
    async with Tidings(remote.url, "tdg_test_1") as tidings:
        found = tidings.notifications.find(request_id="order 17&x")
        first = [await anext(found), await anext(found)]
        assert len(remote.asked) == 1
        rest = [one async for one in found]
    assert (len(first), len(rest)) == (2, 1)
    assert [asked.query for asked in remote.asked] == [
        {"limit": "200", "request_id": "order 17&x"},
        {"limit": "200", "request_id": "order 17&x", "cursor": "c 1"},
    ]


async def test_one_page_of_a_list(remote: Remote) -> None:
    """A page contains its cursor, and the request contains the chosen limit."""
    remote.replies(Reply({"notifications": [NOTIFICATION], "next_cursor": "c 2"}))
    async with Tidings(remote.url, "tdg_live_key") as tidings:
        page = await tidings.notifications.find(user_id="ada").page(cursor="c 1", limit=1)
    assert (len(page.notifications), page.next_cursor) == (1, "c 2")
    assert remote.asked[0].query == {"user_id": "ada", "cursor": "c 1", "limit": "1"}


async def test_wait_ends_with_a_timeout(remote: Remote) -> None:
    """When the time is up, waiting ends with an error that names the notification's state."""
    remote.replies(Reply(NOTIFICATION | {"status": "retrying", "settled": False}))
    async with Tidings(remote.url, "tdg_test_1") as tidings:
        with pytest.raises(TimeoutError, match=f"{ID} is retrying after 4 s"):
            await tidings.notifications.wait(ID, seconds=4)  # enough for a first response


async def test_adding_a_user_is_not_retried(remote: Remote) -> None:
    """If a response is lost, adding a user is not repeated, but a change is."""
    remote.replies(problem(503, "database_unavailable"))
    async with Tidings(remote.url, "tdg_test_1") as tidings:
        with pytest.raises(RemoteUnavailable):
            await tidings.users.add(NewUser(name="Ada"))
        remote.replies(problem(503, "database_unavailable"), Reply(USER))
        await tidings.users.change(ID, UserPatch(name=None))
    assert [(asked.method, asked.body) for asked in remote.asked] == [
        ("POST", {"name": "Ada"}),
        ("PATCH", {"name": None}),
        ("PATCH", {"name": None}),
    ]


async def test_external_ids_are_escaped_in_paths(remote: Remote) -> None:
    """A caller's id never changes the path of a request."""
    remote.replies(Reply(USER))
    async with Tidings(remote.url, "tdg_test_1") as tidings:
        await tidings.users.put("a/../b?c#d é", NewUser())
    assert remote.asked[0].path == "/v1/users/external/a%2F..%2Fb%3Fc%23d%20%C3%A9"


async def test_number_names_a_user(remote: Remote) -> None:
    """An own id can be a number, also 0."""
    remote.replies(Reply(USER))
    async with Tidings(remote.url, "tdg_test_1") as tidings:
        await tidings.users.put(17, NewUser())
        await tidings.users.read_external(17)
        await tidings.users.erase_external(17)
        await tidings.users.read(0)
    assert [asked.path for asked in remote.asked] == ["/v1/users/external/17"] * 3 + ["/v1/users/0"]


@pytest.mark.parametrize("missing", [None, "", False])
async def test_missing_user_is_not_sent(remote: Remote, missing) -> None:
    """A failed look-up does not name the user "None", in a path or in a list."""
    async with Tidings(remote.url, "tdg_test_1") as tidings:
        for call in (
            tidings.users.erase(missing),
            tidings.users.put(missing, NewUser()),
            tidings.topics.change_followers("issue:17", add=[missing]),
            tidings.audiences.change_members("staff", remove=[missing]),
            tidings.audiences.check_member("staff", missing),
        ):
            with pytest.raises(Unsendable):
                await call
    assert remote.asked == []


async def test_command_explains_an_empty_user(remote: Remote) -> None:
    """An unset variable of the shell gives an error message, and no request."""
    target = ("--url", remote.url, "--api-key", "tdg_test_1")
    code, shown = await run_command("topics", "add", "issue:17", "", *target)
    assert (code, "Error: A user's id must be" in shown, remote.asked) == (1, True, [])
